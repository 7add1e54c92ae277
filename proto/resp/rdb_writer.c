/* proto/resp/rdb_writer.c: see rdb_writer.h. rdb.c shows the layout of a stream's packs. */
#include "proto/resp/rdb_writer.h"

#include "base/assert.h"

/* Redis' defaults for one pack of a stream. A count below 128 takes one byte there. */
#define PACK_MESSAGES 100
#define PACK_BYTES    4096u

void
rdb_put_length(struct buffer *out, uint64_t n)
{
	char bytes[DUMP_LENGTH_MAX];

	buffer_append(out, slice_of(bytes, (size_t)(dump_write_length(bytes, n) - bytes)));
}

void
rdb_put_string(struct buffer *out, struct slice string)
{
	char *p;

	if (string.len == 0 || string.len >= RDB_LENGTH_14) {
		rdb_put_length(out, string.len);
		buffer_append(out, string);
	} else if ((p = buffer_extend(out, 1 + string.len)) != NULL) {
		*p = (char)string.len;
		memcpy(p + 1, string.ptr, string.len);
	}
}

/* Appends a count of 0, and returns where its four bytes are. */
static size_t
open_count(struct rdb_writer *w)
{
	static const char zero[5] = {(char)RDB_LENGTH_32};

	buffer_append(&w->out, slice_of(zero, sizeof(zero)));
	return w->out.len - 4;
}

static void
increment(struct rdb_writer *w, size_t count)
{
	if (!w->out.failed) {
		char *p = w->out.data + count;
		struct rdb_input in = {.bytes = slice_of(p, 4)};

		(void)dump_write_big(p, rdb_take_big(&in, 4) + 1, 4);
	}
}

static void
add_member(struct rdb_writer *w, const struct rdb_event *e)
{
	const enum rdb_type type = w->at.type;
	uint64_t bits;

	increment(w, w->at.members);
	if (type == RDB_TYPE_HASH_OFFSETS)
		rdb_put_length(
		    &w->out, e->n.time_ms == 0 ? 0 : (uint64_t)(e->n.time_ms - w->at.base_ms) + 1);
	rdb_put_string(&w->out, e->name);
	if (type == RDB_TYPE_ZSET) {
		memcpy(&bits, &e->n.score, sizeof(bits));
		buffer_append_u64(&w->out, bits);
	} else if (type != RDB_TYPE_LIST && type != RDB_TYPE_SET) {
		rdb_put_string(&w->out, e->value);
	}
	if (type == RDB_TYPE_HASH_DEADLINES)
		buffer_append_u64(&w->out, e->n.time_ms == 0 ? UINT64_MAX : (uint64_t)e->n.time_ms);
}

/* ---------------------------------------------------------------- streams */

static void
put_id(struct buffer *out, struct rdb_id id)
{
	rdb_put_length(out, id.ms);
	rdb_put_length(out, id.seq);
}

static void
put_raw_id(struct buffer *out, struct rdb_id id)
{
	buffer_append_u64(out, __builtin_bswap64(id.ms));
	buffer_append_u64(out, __builtin_bswap64(id.seq));
}

static void
open_pack(struct rdb_writer *w, struct rdb_id base)
{
	increment(w, w->at.members);
	rdb_put_length(&w->out, sizeof(base));
	put_raw_id(&w->out, base);
	w->at.base = base;
	w->at.pack = listpack_begin(&w->out);
	w->at.pack_count = w->out.len;
	for (int i = 0; i < 4; i++)
		listpack_add_integer(&w->at.pack, 0);
}

static void
close_pack(struct rdb_writer *w)
{
	if (w->at.pack_count != 0)
		listpack_end(&w->at.pack);
	w->at.pack_count = 0;
}

static void
add_message(struct rdb_writer *w, struct rdb_id id)
{
	struct listpack_writer *pack = &w->at.pack;
	struct slice fields = buffer_bytes(&w->fields), word;

	if (!w->at.has_messages)
		w->at.first = id;
	w->at.has_messages = true;
	if (w->at.pack_count == 0)
		open_pack(w, id);
	listpack_add_integer(pack, 0);
	listpack_add_integer(pack, (int64_t)(id.ms - w->at.base.ms));
	listpack_add_integer(pack, (int64_t)(id.seq - w->at.base.seq));
	listpack_add_integer(pack, (int64_t)w->at.field_count);
	while (slice_take_counted(&fields, &word))
		listpack_add(pack, word);
	listpack_add_integer(pack, (int64_t)(4 + 2 * w->at.field_count));
	w->out.failed |= w->fields.failed;
	w->at.field_count = w->fields.len = 0;
	if (!w->out.failed &&
	    (++w->out.data[w->at.pack_count] == PACK_MESSAGES ||
		w->out.len - w->at.pack_count >= PACK_BYTES))
		close_pack(w);
}

static void
add_meta(struct rdb_writer *w, const struct rdb_event *e)
{
	close_pack(w);
	rdb_put_length(&w->out, e->n.count);
	put_id(&w->out, e->n.id);
	if (w->at.type != RDB_TYPE_STREAM) {
		put_id(&w->out, w->at.first);
		put_id(&w->out, e->n.deleted_id);
		rdb_put_length(&w->out, e->n.added);
	}
	w->at.members = open_count(w);
}

/* The count of a group's consumers follows its pending entries. */
static void
close_pendings(struct rdb_writer *w)
{
	if (w->at.has_groups && w->at.consumers == 0)
		w->at.consumers = open_count(w);
}

static void
add_group(struct rdb_writer *w, const struct rdb_event *e)
{
	close_pendings(w);
	increment(w, w->at.members);
	rdb_put_string(&w->out, e->name);
	put_id(&w->out, e->n.id);
	if (w->at.type != RDB_TYPE_STREAM)
		rdb_put_length(&w->out, e->n.count);
	w->at.has_groups = true;
	w->at.ids = open_count(w);
	w->at.consumers = 0;
}

static void
add_consumer(struct rdb_writer *w, const struct rdb_event *e)
{
	ASSERT(w->at.has_groups);
	close_pendings(w);
	increment(w, w->at.consumers);
	rdb_put_string(&w->out, e->name);
	buffer_append_u64(&w->out, (uint64_t)e->n.time_ms);
	if (w->at.type == RDB_TYPE_STREAM_3)
		buffer_append_u64(&w->out, (uint64_t)e->n.active_ms);
	w->at.ids = open_count(w);
}

static void
add_pending(struct rdb_writer *w, const struct rdb_event *e)
{
	ASSERT(w->at.has_groups);
	increment(w, w->at.ids);
	put_raw_id(&w->out, e->n.id);
	if (e->kind == RDB_PENDING) {
		buffer_append_u64(&w->out, (uint64_t)e->n.time_ms);
		rdb_put_length(&w->out, e->n.count);
	}
}

/* ---------------------------------------------------------------- objects */

void
rdb_writer_begin(struct rdb_writer *w, enum rdb_type type, int64_t base_ms)
{
	const char first = (char)type;

	buffer_clear(&w->out);
	buffer_clear(&w->fields);
	w->at = (struct rdb_writer_state){.type = type, .base_ms = base_ms};
	buffer_append(&w->out, slice_of(&first, 1));
	if (type == RDB_TYPE_HASH_OFFSETS)
		buffer_append_u64(&w->out, (uint64_t)base_ms);
	w->at.members = open_count(w);
}

void
rdb_writer_add(struct rdb_writer *w, const struct rdb_event *e)
{
	switch (e->kind) {
	case RDB_MEMBER:
		add_member(w, e);
		break;
	case RDB_FIELD:
		buffer_append_counted(&w->fields, e->name);
		buffer_append_counted(&w->fields, e->value);
		w->at.field_count++;
		break;
	case RDB_MESSAGE:
		add_message(w, e->n.id);
		break;
	case RDB_META:
		add_meta(w, e);
		break;
	case RDB_GROUP:
		add_group(w, e);
		break;
	case RDB_CONSUMER:
		add_consumer(w, e);
		break;
	case RDB_PENDING:
	case RDB_OWNED:
		add_pending(w, e);
		break;
	default:
		break;
	}
}

struct slice
rdb_writer_end(struct rdb_writer *w)
{
	close_pendings(w);
	return buffer_bytes(&w->out);
}

void
rdb_writer_fini(struct rdb_writer *w)
{
	buffer_fini(&w->out);
	buffer_fini(&w->fields);
}
