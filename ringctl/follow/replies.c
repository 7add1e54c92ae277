/* ringctl/follow/replies.c: see replies.h. */
#include "ringctl/follow/replies.h"

#include "base/number.h"

#define FIELDS_BEFORE_SLOTS 5u /* after the flags, in a line of CLUSTER NODES */

bool
replid_parse(struct slice text, struct replid *id)
{
	if (text.len != REPLID_LEN)
		return false;
	for (size_t i = 0; i < text.len; i++)
		if (text.ptr[i] <= ' ' || text.ptr[i] > '~')
			return false;
	memcpy(id->text, text.ptr, REPLID_LEN);
	id->text[REPLID_LEN] = '\0';
	return true;
}

enum psync_reply
psync_reply_parse(struct slice line, struct replid *id, uint64_t *offset)
{
	static const char *const passing[] = {"-NOMASTERLINK", "-NOPRIMARYLINK", "-LOADING",
	    "-BUSY ", "-MASTERDOWN", "-ERR BGSAVE failed", "-ERR Unable to perform background"};

	if (slice_take_prefix(&line, "+FULLRESYNC "))
		return replid_parse(slice_take_until(&line, ' '), id) &&
			number_parse_u64(line, offset) && *offset <= INT64_MAX
		    ? PSYNC_FULL
		    : PSYNC_REFUSED;
	if (slice_is(line, "+CONTINUE"))
		return PSYNC_CONTINUE;
	if (slice_take_prefix(&line, "+CONTINUE "))
		return replid_parse(line, id) ? PSYNC_CONTINUE : PSYNC_REFUSED;
	for (size_t i = 0; i < sizeof(passing) / sizeof(*passing); i++)
		if (slice_has_prefix(line, passing[i]))
			return PSYNC_LATER;
	return PSYNC_REFUSED;
}

bool
transfer_init(struct transfer *t, struct slice line)
{
	*t = (struct transfer){.has_mark = slice_take_prefix(&line, "$EOF:"), .left = EOF_MARK_LEN};
	if (!t->has_mark)
		return slice_take_prefix(&line, "$") && number_parse_u64(line, &t->left) &&
		    t->left > 0;
	if (line.len != EOF_MARK_LEN)
		return false;
	memcpy(t->mark, line.ptr, EOF_MARK_LEN);
	return true;
}

size_t
transfer_take(struct transfer *t, struct slice bytes)
{
	const size_t counted = bytes.len < t->left ? bytes.len : (size_t)t->left;
	const size_t fresh = bytes.len < EOF_MARK_LEN ? bytes.len : EOF_MARK_LEN;

	ASSERT(!t->is_done && bytes.len > 0);
	t->left -= counted;
	if (!t->has_mark) {
		t->is_done = t->left == 0;
		return counted;
	}
	memmove(t->tail, t->tail + fresh, EOF_MARK_LEN - fresh);
	memcpy(t->tail + EOF_MARK_LEN - fresh, bytes.ptr + bytes.len - fresh, fresh);
	t->is_done = t->left == 0 && memcmp(t->tail, t->mark, EOF_MARK_LEN) == 0;
	return bytes.len;
}

bool
replica_parse(struct slice value, struct url_server *server)
{
	struct slice host = SLICE_LITERAL("");
	uint32_t port = 0;

	while (value.len > 0) {
		struct slice field = slice_take_until(&value, ',');

		if (slice_take_prefix(&field, "ip="))
			host = field;
		else if (slice_take_prefix(&field, "port="))
			(void)number_parse_u32(field, &port);
	}
	server->database = 0;
	return host.len > 0 && port > 0 && port <= UINT16_MAX &&
	    url_server_init(server, host, (uint16_t)port);
}

/* RANGE is "7" or "0-5460". */
static bool
add_range(struct slots *slots, struct slice range)
{
	uint32_t first, last;

	if (!number_parse_u32(slice_take_until(&range, '-'), &first))
		return false;
	last = first;
	if ((range.len > 0 && !number_parse_u32(range, &last)) || last >= SLOT_COUNT)
		return false;
	for (uint32_t slot = first; slot <= last; slot++)
		slots->bits[slot / 8] |= (uint8_t)(1u << (slot % 8));
	return first <= last;
}

/* A line is "ID ADDRESS FLAGS PRIMARY PING PONG EPOCH LINK SLOT...". A migration is in brackets. */
bool
own_slots_parse(struct slice nodes, struct slots *slots, bool *is_migrating)
{
	*slots = (struct slots){0};
	*is_migrating = false;
	while (nodes.len > 0) {
		struct slice ended = slice_take_until(&nodes, '\n');
		struct slice line = slice_take_until(&ended, '\r');

		(void)slice_take_until(&line, ' ');
		(void)slice_take_until(&line, ' ');
		if (!slice_has_prefix(slice_take_until(&line, ' '), "myself"))
			continue;
		for (unsigned i = 0; i < FIELDS_BEFORE_SLOTS; i++)
			(void)slice_take_until(&line, ' ');
		while (line.len > 0) {
			const struct slice range = slice_take_until(&line, ' ');

			if (slice_has_prefix(range, "["))
				*is_migrating = true;
			else if (!add_range(slots, range))
				return false;
		}
		return true;
	}
	return false;
}
