/* server/resp/types/object/write.c: writes a structure as an object. See object.h.
 *
 * Each step writes a few fields, and returns the next stage. */
#include "proto/resp/rdb_writer.h"
#include "server/resp/types/object/object.h"
#include "server/resp/types/zset/zset.h"

/* Redis' defaults for the messages of one pack. */
#define PACK_MESSAGES 100u
#define PACK_BYTES    4096u

#define STEP_EFFORT  30u
#define STEP_MEMBERS 64u

enum stage { HEAD, MEMBERS, COUNTING, MESSAGES, GROUPS, PENDINGS, CONSUMERS, OWNED, DONE };

static struct object_ranks
ranks_of(struct stream_span span)
{
	return (struct object_ranks){span.rank, span.rank + span.count};
}

/* Writes the length of SPAN. */
static struct object_ranks
announce(struct buffer *out, struct stream_span span)
{
	rdb_put_length(out, span.count);
	return ranks_of(span);
}

static bool
is_over(struct object_ranks ranks)
{
	return ranks.next == ranks.end;
}

static uint8_t
usual_type(const struct structure *s, bool is_for_dump)
{
	const uint8_t types[STORE_TYPES] = {[STORE_HASH] = RDB_TYPE_HASH,
	    [STORE_SET_TYPE] = RDB_TYPE_SET,
	    [STORE_LIST] = RDB_TYPE_LIST,
	    [STORE_ZSET] = RDB_TYPE_ZSET,
	    [STORE_STREAM] = is_for_dump ? RDB_TYPE_STREAM_2 : RDB_TYPE_STREAM_3,
	    [STORE_EXPIRING_HASH] = RDB_TYPE_HASH_DEADLINES};

	return types[s->type];
}

static bool
has_active_times(struct structure *s)
{
	for (struct object_ranks g = ranks_of(stream_groups(s)); !is_over(g); g.next++) {
		const uint64_t group = stream_group_at(s, g.next).number;

		for (struct object_ranks c = ranks_of(stream_consumers(s, group)); !is_over(c);
		     c.next++) {
			const struct stream_consumer consumer = stream_consumer_at(s, c.next);

			if (consumer.active_ms != consumer.seen_ms)
				return true;
		}
	}
	return false;
}

enum rdb_type
object_oldest_type(struct structure *s, bool is_for_valkey)
{
	struct stream_meta meta;

	if (deadlines_exist(s) && !is_for_valkey)
		return RDB_TYPE_HASH_OFFSETS;
	if (s->type != STORE_STREAM)
		return usual_type(s, false);
	if (stream_groups(s).count > 0)
		return has_active_times(s) ? RDB_TYPE_STREAM_3 : RDB_TYPE_STREAM_2;
	meta = stream_meta(s);
	if (meta.entries_added != meta.length ||
	    !stream_id_equal(meta.max_deleted_id, STREAM_ID_MIN))
		return RDB_TYPE_STREAM_2;
	return RDB_TYPE_STREAM;
}

static enum stage
write_head(struct object_cursor *at, struct structure *s, struct buffer *out)
{
	if (at->type == 0) {
		at->type = usual_type(s, at->is_for_dump);
		buffer_append(out, slice_of((const char *)&at->type, 1));
	}
	if (at->type == RDB_TYPE_HASH_OFFSETS) {
		at->base_ms = deadlines_times(s).first;
		buffer_append_u64(out, at->base_ms);
	}
	if (s->type == STORE_STREAM) {
		at->members = ranks_of(stream_messages(s, STREAM_ALL));
		return COUNTING;
	}
	rdb_put_length(out, members_count_living(s));
	at->members = (struct object_ranks){0, members_count(s)};
	return is_over(at->members) ? DONE : MEMBERS;
}

static void
write_member(const struct object_cursor *at, struct structure *s, uint32_t rank, struct buffer *out)
{
	const uint64_t deadline = deadlines_exist(s) ? deadlines_get(s, members_at(s, rank)) : 0;
	uint64_t bits;
	double score;

	if (at->type == RDB_TYPE_HASH_OFFSETS)
		rdb_put_length(out, deadline != 0 ? deadline - at->base_ms + 1 : 0);
	if (s->type == STORE_ZSET) {
		rdb_put_string(out, zset_at(s, rank, &score));
		memcpy(&bits, &score, sizeof(bits));
		buffer_append_u64(out, bits);
	} else {
		rdb_put_string(
		    out, s->type == STORE_LIST ? structure_key(s, rank) : members_at(s, rank));
	}
	if (store_type_family(s->type) == STORE_HASH)
		rdb_put_string(out, structure_value(s, rank));
	if (at->type == RDB_TYPE_HASH_DEADLINES)
		buffer_append_u64(out, deadline != 0 ? deadline : UINT64_MAX);
}

/* Asking for the order moves a tree's finger to its end, so one step writes many members. */
static enum stage
write_members(struct object_cursor *at, struct structure *s, struct buffer *out)
{
	const bool has_order = members_have_order(s);
	const size_t full = out->len + PACK_BYTES;

	for (unsigned n = 0; n < STEP_MEMBERS && out->len < full && !is_over(at->members); n++) {
		const uint32_t i = at->members.next++;
		const uint32_t rank = has_order ? members_rank_in_order(s, i) : i;

		if (!members_is_expired(s, rank))
			write_member(at, s, rank, out);
		structure_spend(s, STEP_EFFORT);
	}
	return is_over(at->members) ? DONE : MEMBERS;
}

/* ---------------------------------------------------------------- the messages of a stream */

static void
add_id(struct buffer *out, struct stream_id id)
{
	rdb_put_length(out, id.ms);
	rdb_put_length(out, id.seq);
}

static void
add_raw_id(struct buffer *out, struct stream_id id)
{
	buffer_append_u64(out, __builtin_bswap64(id.ms));
	buffer_append_u64(out, __builtin_bswap64(id.seq));
}

/* How many of MESSAGES make the next pack. */
static uint32_t
pack_length(struct structure *s, struct object_ranks messages)
{
	uint32_t n = 0;

	for (size_t bytes = 0;
	     n < PACK_MESSAGES && bytes < PACK_BYTES && messages.next + n < messages.end; n++)
		bytes += structure_value_len(s, messages.next + n);
	structure_spend(s, (uint64_t)n * STEP_EFFORT);
	return n;
}

static enum stage
count_pack(struct object_cursor *at, struct structure *s, struct buffer *out)
{
	if (is_over(at->members)) {
		rdb_put_length(out, at->packs);
		at->members = ranks_of(stream_messages(s, STREAM_ALL));
		return MESSAGES;
	}
	at->members.next += pack_length(s, at->members);
	at->packs++;
	return COUNTING;
}

/* proto/resp/rdb.c shows the layout. The messages share no fields. */
static void
add_message(struct listpack_writer *pack, struct structure *s, uint32_t rank, struct stream_id base)
{
	const struct stream_id id = stream_id_at(s, rank);
	struct slice words = structure_value(s, rank), word;
	const uint64_t before = pack->count;

	listpack_add_integer(pack, 0);
	listpack_add_integer(pack, (int64_t)(id.ms - base.ms));
	listpack_add_integer(pack, (int64_t)(id.seq - base.seq));
	listpack_add_integer(pack, (int64_t)stream_count_words(words) / 2);
	while (stream_take_word(&words, &word))
		listpack_add(pack, word);
	listpack_add_integer(pack, (int64_t)(pack->count - before));
}

static void
add_pack(struct object_ranks *messages, struct structure *s, struct buffer *out)
{
	const struct stream_id base = stream_id_at(s, messages->next);
	const uint32_t n = pack_length(s, *messages);
	struct listpack_writer pack;

	rdb_put_length(out, sizeof(base));
	add_raw_id(out, base);
	pack = listpack_begin(out);
	listpack_add_integer(&pack, n);
	for (int i = 0; i < 3; i++)
		listpack_add_integer(&pack, 0);
	for (uint32_t i = 0; i < n; i++)
		add_message(&pack, s, messages->next++, base);
	listpack_end(&pack);
}

static enum stage
write_messages(struct object_cursor *at, struct structure *s, struct buffer *out)
{
	struct stream_meta meta;

	if (!is_over(at->members)) {
		add_pack(&at->members, s, out);
		return MESSAGES;
	}
	meta = stream_meta(s);
	rdb_put_length(out, meta.length);
	add_id(out, meta.last_id);
	if (at->type != RDB_TYPE_STREAM) {
		add_id(out, meta.first_id);
		add_id(out, meta.max_deleted_id);
		rdb_put_length(out, meta.entries_added);
	}
	at->groups = announce(out, stream_groups(s));
	return GROUPS;
}

/* ---------------------------------------------------------------- groups */

static enum stage
write_group(struct object_cursor *at, struct structure *s, struct buffer *out)
{
	struct stream_group group;

	if (is_over(at->groups))
		return DONE;
	group = stream_group_at(s, at->groups.next);
	rdb_put_string(out, stream_name_at(s, at->groups.next++));
	add_id(out, group.last_id);
	rdb_put_length(out, (uint64_t)group.entries_read);
	at->group = group.number;
	at->ids = announce(out, stream_pendings(s, group.number, STREAM_ALL));
	return PENDINGS;
}

static enum stage
write_pending(struct object_cursor *at, struct structure *s, struct buffer *out)
{
	struct stream_pending pending;

	if (is_over(at->ids)) {
		at->consumers = announce(out, stream_consumers(s, at->group));
		return CONSUMERS;
	}
	pending = stream_pending_at(s, at->group, at->ids.next++);
	add_raw_id(out, pending.id);
	buffer_append_u64(out, (uint64_t)pending.delivered_ms);
	rdb_put_length(out, pending.deliveries);
	return PENDINGS;
}

static enum stage
write_consumer(struct object_cursor *at, struct structure *s, struct buffer *out)
{
	struct stream_consumer consumer;

	if (is_over(at->consumers))
		return GROUPS;
	consumer = stream_consumer_at(s, at->consumers.next);
	rdb_put_string(out, stream_name_at(s, at->consumers.next++));
	buffer_append_u64(out, (uint64_t)consumer.seen_ms);
	if (at->type == RDB_TYPE_STREAM_3)
		buffer_append_u64(out, (uint64_t)consumer.active_ms);
	at->ids = announce(out, stream_pendings(s, consumer.number, STREAM_ALL));
	return OWNED;
}

static enum stage
write_owned(struct object_cursor *at, struct structure *s, struct buffer *out)
{
	if (is_over(at->ids))
		return CONSUMERS;
	add_raw_id(out, stream_id_at(s, at->ids.next++));
	return OWNED;
}

/* The effort of each byte includes the checksum of DUMP. */
bool
object_write(struct object_cursor *at, struct structure *s, uint64_t budget, struct buffer *out)
{
	static enum stage (*const steps[])(
	    struct object_cursor *, struct structure *, struct buffer *) = {
	    [HEAD] = write_head,
	    [MEMBERS] = write_members,
	    [COUNTING] = count_pack,
	    [MESSAGES] = write_messages,
	    [GROUPS] = write_group,
	    [PENDINGS] = write_pending,
	    [CONSUMERS] = write_consumer,
	    [OWNED] = write_owned,
	};

	while (at->stage != DONE && (s->effort <= budget || !s->is_tree)) {
		const size_t before = out->len;

		at->stage = steps[at->stage](at, s, out);
		structure_spend(s, STEP_EFFORT + (out->len - before) * (at->is_for_dump ? 3 : 1));
	}
	return at->stage == DONE;
}
