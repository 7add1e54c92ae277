/* t/agreement/test_rules.c: tries the rules of agreement (cluster/agreement/tbl/rules.h) in many orders of events of small clusters,
 * and shows what goes wrong without some of them. t/long/test_rules.c disables each rule. */
#include "t/agreement/search.h"
#include "t/lib/rounds.h"

int
main(int argc, char **argv)
{
	return search_rules(argc, argv, 0.1, SIZED(false, true));
}
