/* t/fuzz/fuzz_brief.c: any brief record. One that is accepted is also valid in the long form, and stays
 * the same when it is written again. */
#include <stdint.h>
#include <string.h>

#include "base/assert.h"
#include "server/replicate/edits/brief.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct slice
long_form(char *to, const struct record *record)
{
	const char *end = mempcpy(record_write(to, record), record->value.ptr, record->value.len);

	return slice_of(to, (size_t)(end - to));
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char brief[BRIEF_MAX], first[RECORD_HEAD + BRIEF_MAX], second[RECORD_HEAD + BRIEF_MAX];
	struct record record, again;
	uint64_t epoch, epoch_again;
	struct slice bytes;

	if (size > BRIEF_MAX || !brief_read(slice_of((const char *)data, size), &record, &epoch))
		return 0;
	size = brief_write(brief, &record, epoch);
	ASSERT(brief_read(slice_of(brief, size), &again, &epoch_again) && epoch_again == epoch);
	bytes = long_form(first, &record);
	ASSERT(slice_equal(bytes, long_form(second, &again)));
	ASSERT(record_read(&bytes, &again) && bytes.len == 0);
	return 0;
}
