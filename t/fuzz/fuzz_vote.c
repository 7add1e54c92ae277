/* t/fuzz/fuzz_vote.c: any bytes as the message or the file of a voter, with a check that is right or not: the first byte
 * says. */
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "base/assert.h"
#include "cluster/agreement/vote.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define CHECK 8u /* where a file has its check, which covers all behind it */

static void
free_map(const struct map *map)
{
	struct map *own = (struct map *)(uintptr_t)map;

	map_free(&own);
}

/* What was read is written as the same bytes. */
static void
try_message(struct slice bytes)
{
	static char again[VOTE_MESSAGE_MAX];
	struct vote_message m;

	if (!vote_message_decode(&m, bytes))
		return;
	ASSERT(slice_equal(slice_of(again, vote_message_encode(&m, again)), bytes));
	free_map(m.map);
}

static void
try_file(char *bytes, size_t n, bool repair)
{
	static char again[VOTE_FILE_MAX];
	struct vote vote;

	if (repair && n >= VOTE_FILE_HEAD) {
		uint64_t check = XXH3_64bits(bytes + CHECK + 8, n - CHECK - 8);

		memcpy(bytes + CHECK, &check, sizeof(check));
	}
	if (!vote_file_decode(&vote, slice_of(bytes, n)))
		return;
	ASSERT(slice_equal(slice_of(again, vote_file_encode(&vote, again)), slice_of(bytes, n)));
	free_map(vote.map);
	free_map(vote.proposal);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char *bytes;

	if (size < 2)
		return 0;
	bytes = malloc(size - 1);
	ASSERT(bytes != NULL);
	memcpy(bytes, data + 1, size - 1);
	if (data[0] % 4 < 2)
		try_message(slice_of(bytes, size - 1));
	else
		try_file(bytes, size - 1, data[0] % 4 == 2);
	free(bytes);
	return 0;
}
