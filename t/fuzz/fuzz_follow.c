/* t/fuzz/fuzz_follow.c: any replies of a primary. The first line also announces a snapshot, which the
 * other bytes are, in pieces. */
#include <stdint.h>

#include "ringctl/follow/replies.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* The transfer ends at its length, or with the first piece that ends with the mark. */
static void
check_transfer(struct slice line, struct slice bytes, size_t step)
{
	struct transfer t;
	uint64_t length;

	if (!transfer_init(&t, line))
		return;
	length = t.left;
	for (size_t done = 0; done < bytes.len && !t.is_done;) {
		done += transfer_take(&t,
		    slice_of(bytes.ptr + done, bytes.len - done < step ? bytes.len - done : step));
		if (t.has_mark)
			ASSERT(t.is_done ==
			    (done >= EOF_MARK_LEN &&
				memcmp(bytes.ptr + done - EOF_MARK_LEN, t.mark, EOF_MARK_LEN) ==
				    0));
		else
			ASSERT(done <= length && t.is_done == (done == length));
	}
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct slice all = slice_of((const char *)data, size);
	struct slice rest = all;
	const struct slice line = slice_take_until(&rest, '\n');
	struct url_server server;
	struct replid id = {0};
	struct slots slots;
	bool is_migrating;
	uint64_t offset;

	if (psync_reply_parse(line, &id, &offset) == PSYNC_FULL)
		ASSERT(strlen(id.text) == REPLID_LEN && offset <= INT64_MAX);
	if (replica_parse(line, &server))
		ASSERT(server.port > 0 && strstr(server.name, server.host) != NULL);
	if (own_slots_parse(all, &slots, &is_migrating) && is_migrating)
		ASSERT(memchr(data, '[', size) != NULL);
	for (size_t step = 1; step < 100; step = 3 * step + 1)
		check_transfer(line, rest, step);
	return 0;
}
