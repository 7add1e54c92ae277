/* server/region/stream/wire.c: see wire.h. */
#include "server/region/stream/wire.h"

#include <endian.h>

#include "base/key_name.h"
#include "server/region/record.h"

/* A negative level leaves out entropy coding, which costs the source most of its CPU time here. */
#define PACK_LEVEL (-1)

enum { AT_NUMBER = 1, AT_VALUE = 9, AT_LENGTH = 17 };

/* ---------------------------------------------------------------- messages */

void
region_message_head(char head[MESSAGE_HEAD], const struct region_message *m)
{
	const uint64_t number = htole64(m->number), value = htole64(m->value);
	const uint32_t length = htole32((uint32_t)m->body.len);

	head[0] = (char)m->type;
	memcpy(head + AT_NUMBER, &number, sizeof(number));
	memcpy(head + AT_VALUE, &value, sizeof(value));
	memcpy(head + AT_LENGTH, &length, sizeof(length));
}

void
region_message_write(struct buffer *to, const struct region_message *m)
{
	char *head = buffer_extend(to, MESSAGE_HEAD);

	if (head != NULL)
		region_message_head(head, m);
	buffer_append(to, m->body);
}

static size_t
body_max(enum region_message_type type)
{
	if (type == MESSAGE_GREETING || type == MESSAGE_SUBSCRIBE)
		return MESSAGE_RANGES_MAX;
	return type == MESSAGE_RECORDS ? MESSAGE_RECORDS_MAX : 0;
}

enum region_take
region_message_take(struct slice *from, bool is_from_source, struct region_message *m)
{
	struct slice rest = *from;
	uint32_t length;

	if (rest.len < MESSAGE_HEAD)
		return MESSAGE_INCOMPLETE;
	m->type = (uint8_t)rest.ptr[0];
	memcpy(&length, rest.ptr + AT_LENGTH, sizeof(length));
	slice_advance(&rest, AT_NUMBER);
	if (!slice_take_u64(&rest, &m->number) || !slice_take_u64(&rest, &m->value) ||
	    m->type < MESSAGE_GREETING || m->type > MESSAGE_PING ||
	    is_from_source != (m->type < MESSAGE_SUBSCRIBE) || m->value > MESSAGE_VALUE_MAX ||
	    le32toh(length) > body_max(m->type))
		return MESSAGE_INVALID;
	if (!slice_take_counted(&rest, &m->body))
		return MESSAGE_INCOMPLETE;
	*from = rest;
	return MESSAGE_TAKEN;
}

/* ---------------------------------------------------------------- records */

bool
region_records_pack(struct region_message *m, ZSTD_CCtx *packer, struct buffer *space)
{
	const size_t room = m->body.len - m->body.len / 8;
	char *to = buffer_extend(space, room);
	size_t len;

	if (to == NULL)
		return false;
	len = ZSTD_compressCCtx(packer, to, room, m->body.ptr, m->body.len, PACK_LEVEL);
	if (ZSTD_isError(len))
		return false;
	m->value = m->body.len;
	m->body = slice_of(to, len);
	return true;
}

/* Decompression in one call allocates no window, whatever the frame asks for. */
static bool
unpack(const struct region_message *m, ZSTD_DCtx *unpacker, struct buffer *to)
{
	char *plain;

	if (m->value == 0) {
		buffer_append(to, m->body);
		return !to->failed;
	}
	if (m->value > MESSAGE_RECORDS_MAX || (plain = buffer_extend(to, (size_t)m->value)) == NULL)
		return false;
	return ZSTD_decompressDCtx(unpacker, plain, (size_t)m->value, m->body.ptr, m->body.len) ==
	    m->value;
}

bool
region_records_unpack(
    const struct region_message *m, ZSTD_DCtx *unpacker, struct buffer *to, uint64_t *latest)
{
	struct region_record record;

	ASSERT(to->len == 0);
	*latest = 0;
	if (!unpack(m, unpacker, to))
		return false;
	for (struct slice rest = buffer_bytes(to); rest.len > 0;) {
		if (!region_record_read(&rest, &record))
			return false;
		if (record.stamp.time > *latest)
			*latest = record.stamp.time;
	}
	return true;
}

/* ---------------------------------------------------------------- fields */

void
region_text_copy(char *to, size_t size, struct slice text)
{
	const size_t len = text.len < size ? text.len : size - 1;

	for (size_t i = 0; i < len; i++)
		to[i] = (char)(text.ptr[i] >= ' ' && text.ptr[i] <= '~' ? text.ptr[i] : '?');
	to[len] = '\0';
}

static void
put_text(struct buffer *to, const char *text)
{
	buffer_append_counted(to, slice_of_string(text));
}

static bool
take_text(struct slice *from, char *to, size_t size)
{
	struct slice text;

	if (!slice_take_counted(from, &text) || text.len >= size)
		return false;
	region_text_copy(to, size, text);
	return true;
}

static bool
take_up_to(struct slice *from, uint32_t max, uint32_t *number)
{
	uint64_t wide;

	if (!slice_take_u64(from, &wide) || wide > max)
		return false;
	*number = (uint32_t)wide;
	return true;
}

static bool
take_kind(struct slice *from, uint32_t *kind)
{
	return take_up_to(from, ((uint32_t)RING_GROUPED << KEY_LOW_DATABASES) - 1, kind) &&
	    (*kind & (RING_SINGLE - 1)) < RING_KINDS;
}

static void
put_times(struct buffer *to, const struct ring_times *t)
{
	for (size_t i = 0; i < t->count; i++) {
		buffer_append_u64(to, t->steps[i].end);
		buffer_append_u64(to, t->steps[i].time);
	}
}

/* Reads all of FROM. */
static bool
read_times(struct slice from, struct ring_times *t)
{
	for (uint64_t begin = 0, end, time; from.len > 0; begin = end) {
		if (!slice_take_u64(&from, &end) || !slice_take_u64(&from, &time) || end <= begin ||
		    end > RING_SPACE || (time > MESSAGE_VALUE_MAX && time != RING_TIME_NONE) ||
		    !ring_times_append(t, end, time)) {
			ring_times_fini(t);
			return false;
		}
	}
	return true;
}

/* ---------------------------------------------------------------- greetings and subscriptions */

void
region_member_write(struct buffer *to, const struct topology_node *node)
{
	buffer_append_u64(to, node->id);
	buffer_append_counted(to, node->host);
	buffer_append_u64(to, node->port);
}

bool
region_member_take(struct slice *from, struct region_member *member)
{
	uint32_t port;

	if (!slice_take_u64(from, &member->id) ||
	    !take_text(from, member->host, sizeof(member->host)) ||
	    !take_up_to(from, UINT16_MAX, &port))
		return false;
	member->port = (uint16_t)port;
	return member->id != 0 && member->host[0] != '\0';
}

static bool
are_members(struct slice members)
{
	struct region_member member;

	for (unsigned count = 0; members.len > 0; count++)
		if (count == TOPOLOGY_NODES_MAX || !region_member_take(&members, &member))
			return false;
	return true;
}

void
region_greeting_write(struct buffer *to, const struct region_greeting *g)
{
	put_text(to, g->region);
	put_text(to, g->node_name);
	buffer_append_u64(to, g->node);
	buffer_append_u64(to, g->cluster);
	buffer_append_u64(to, g->epoch);
	buffer_append_u64(to, g->kind);
	buffer_append_counted(to, slice_of(g->pool.prefix, g->pool.prefix_len));
	buffer_append_u64(to, g->pool.share);
	buffer_append_u64(to, g->pool.follows);
	for (unsigned i = 0; i < g->pool.follows; i++)
		put_text(to, g->pool.follow[i]);
	buffer_append_counted(to, g->members);
	put_times(to, &g->ranges);
}

static bool
take_pool(struct slice *from, struct quota_pool *pool)
{
	struct slice prefix;
	uint32_t share, follows;

	if (!slice_take_counted(from, &prefix) || prefix.len > sizeof(pool->prefix) ||
	    !take_up_to(from, QUOTA_SHARE_VALUES, &share) || share == QUOTA_SHARE_NONE ||
	    !take_up_to(from, QUOTA_FOLLOW_MAX, &follows))
		return false;
	memcpy(pool->prefix, prefix.ptr, prefix.len);
	pool->prefix_len = (unsigned)prefix.len;
	pool->share = share;
	pool->follows = follows;
	for (unsigned i = 0; i < follows; i++)
		if (!take_text(from, pool->follow[i], sizeof(pool->follow[i])))
			return false;
	return true;
}

bool
region_greeting_read(struct slice body, struct region_greeting *g)
{
	*g = (struct region_greeting){0};
	return take_text(&body, g->region, sizeof(g->region)) &&
	    take_text(&body, g->node_name, sizeof(g->node_name)) &&
	    slice_take_u64(&body, &g->node) && g->node != 0 && slice_take_u64(&body, &g->cluster) &&
	    slice_take_u64(&body, &g->epoch) && take_kind(&body, &g->kind) &&
	    take_pool(&body, &g->pool) && slice_take_counted(&body, &g->members) &&
	    are_members(g->members) && read_times(body, &g->ranges);
}

void
region_subscription_write(struct buffer *to, const struct region_subscription *s)
{
	buffer_append_u64(to, s->kind);
	buffer_append_u64(to, s->redelete);
	put_times(to, &s->since);
}

bool
region_subscription_read(struct slice body, struct region_subscription *s)
{
	*s = (struct region_subscription){0};
	return take_kind(&body, &s->kind) && take_up_to(&body, QUOTA_REDELETE_MAX, &s->redelete) &&
	    read_times(body, &s->since);
}
