/* t/fuzz/fuzz_backup_reply.c: any bytes as a node's reply to `backup`: ITEM, LEAD, VOID and PART.
 *
 * No reply may end the program or leak memory, and all bytes of an item must be readable.
 */
#include "ringctl/backup/item_reader.h"
#include "ringctl/upstream/spool.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct slice unread;

/* ---------------------------------------------------------------- in place of ringctl */

bool
session_fail(struct session *s, const char *why)
{
	s->why = why;
	unread.len = 0;
	return false;
}

/* The copy shows each use of bytes after the next call, or beyond their end. */
bool
session_bytes(struct session *s, size_t n, struct slice *bytes)
{
	if (n > unread.len)
		return session_fail(s, "the reply is truncated");
	free(s->input.data);
	s->input.data = memcpy(allocated(malloc(n)), unread.ptr, n);
	*bytes = slice_of(s->input.data, n);
	slice_advance(&unread, n);
	return true;
}

bool
session_line(struct session *s, struct slice *line)
{
	struct slice rest = unread;

	if (!session_bytes(s, slice_take_until(&rest, '\n').len + 1, line))
		return false;
	if (--line->len > 0 && line->ptr[line->len - 1] == '\r')
		line->len--;
	return true;
}

void
die(enum status status, const char *format, ...)
{
	panic("exit status %d: %s", (int)status, format);
}

void *
allocated(void *memory)
{
	ASSERT(memory != NULL);
	return memory;
}

int
spool_open_file(void)
{
	return -1;
}

const char *
spool_directory(void)
{
	return "nowhere";
}

/* ---------------------------------------------------------------- the target */

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct session session = {0};
	struct item_reader reader = {.session = &session};
	enum item_reader_result result;
	struct logfile_record item;
	struct buffer copy = {0};
	struct slice line;

	unread = slice_of((const char *)data, size);
	while ((result = item_reader_next(&reader, &item, &line)) == ITEM_READER_ITEM) {
		ASSERT(item.key.len > 0 && item.key.len <= LOGFILE_KEY_MAX);
		buffer_put(&copy, item.key.ptr, item.key.len);
		buffer_put(&copy, item.value.ptr, item.value.len);
	}
	ASSERT((result == ITEM_READER_FAILED) == (session.why != NULL));
	ASSERT(result != ITEM_READER_END || reader.parts.in_memory == 0);
	item_reader_fini(&reader);
	buffer_fini(&copy);
	free(session.input.data);
	return 0;
}
