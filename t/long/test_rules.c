/* t/long/test_rules.c: the rules of agreement in more orders of events than t/agreement/test_rules.c tries. */
#include "t/agreement/search.h"

int
main(int argc, char **argv)
{
	return search_rules(argc, argv, 20, true);
}
