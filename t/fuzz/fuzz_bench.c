/* t/fuzz/fuzz_bench.c: each input is ringbench's --command, the replies to such commands, and a
 * reply to CLUSTER SLOTS. */
#include <ctype.h>
#include <hiredis/hiredis.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "bench/pattern.h"
#include "bench/primaries.h"
#include "bench/scan.h"

/* hiredis allocates an array before it has read the elements. */
#define COUNT_DIGITS_MAX 4u

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Returns how many requests the scanner finds in BYTES, if each has COMMANDS replies. */
static unsigned
count_requests(struct slice bytes, unsigned commands)
{
	struct scanner scanner;
	struct scan_item item;
	enum scan_event event;
	unsigned count = 0;

	scan_init(&scanner, WIRE_RESP, false);
	scanner.commands = commands;
	while ((event = scan_next(&scanner, &bytes, &item)) != SCAN_MORE && event != SCAN_BAD)
		count += event == SCAN_DONE;
	return count;
}

/* A command is an array of strings, so the scanner can read it like a reply. */
static void
check_pattern(struct slice input)
{
	static const struct content content;
	const struct op op = {.key = 7, .key_size = 250, .value_size = (uint32_t)(input.len % 300)};
	char *text = strndup(input.ptr, input.len);
	struct pattern pattern;

	ASSERT(text != NULL);
	if (pattern_parse(&pattern, text)) {
		const size_t bound = pattern_bound(&pattern, &op);
		char *bytes = malloc(bound);
		size_t len;

		ASSERT(bytes != NULL);
		len = (size_t)(pattern_encode(&pattern, &content, bytes, &op) - bytes);
		ASSERT(len <= bound && count_requests(slice_of(bytes, len), 1) == pattern.commands);
		ASSERT(count_requests(slice_of(bytes, len), pattern.commands) == 1);
		free(bytes);
	}
	free(text);
}

static bool
has_huge_array(struct slice input)
{
	for (size_t i = 0; i < input.len; i++) {
		size_t digits = 0;

		while (input.ptr[i] == '*' && i + 1 + digits < input.len &&
		    (isdigit((unsigned char)input.ptr[i + 1 + digits]) ||
			input.ptr[i + 1 + digits] == '+'))
			digits++;
		if (digits > COUNT_DIGITS_MAX)
			return true;
	}
	return false;
}

static void
check_slots(struct slice input)
{
	static struct primaries p;
	redisReader *reader = redisReaderCreate();
	void *reply = NULL;

	ASSERT(reader != NULL);
	if (redisReaderFeed(reader, input.ptr, input.len) == REDIS_OK &&
	    redisReaderGetReply(reader, &reply) == REDIS_OK && reply != NULL) {
		if (primaries_read(&p, reply, "seed") == NULL)
			for (unsigned slot = 0; slot < SLOT_COUNT; slot++)
				ASSERT(p.of_slot[slot] < p.count);
		freeReplyObject(reply);
	}
	redisReaderFree(reader);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct slice input = slice_of((const char *)data, size);

	if (size == 0)
		return 0;
	check_pattern(input);
	ASSERT(count_requests(input, 1) / 3 == count_requests(input, 3));
	if (!has_huge_array(input))
		check_slots(input);
	return 0;
}
