/* t/fuzz/fuzz_until.c: any argument of --until. An accepted time is read back as ringctl prints it. */
#include <time.h>

#include "ringctl/parsers/until.h"

#define NOW 1772373900u

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct until until, again;
	struct tm parts;
	char text[32];
	time_t when;

	if (until_parse(slice_of((const char *)data, size), NOW, &until) != NULL)
		return 0;
	ASSERT(until.number > 0);
	when = until.time;
	ASSERT(strftime(text, sizeof(text), "%F %T UTC", gmtime_r(&when, &parts)) > 0);
	ASSERT(until_parse(slice_of_string(text), NOW, &again) == NULL);
	ASSERT(again.kind == UNTIL_TIME && again.time == until.time);
	return 0;
}
