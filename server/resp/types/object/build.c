/* server/resp/types/object/build.c: builds a structure from an object. See object.h. */
#include <assert.h>
#include <sys/param.h>

#include "server/resp/types/list/list.h"
#include "server/resp/types/object/object.h"
#include "server/resp/types/stream/common.h"
#include "server/resp/types/zset/zset.h"

#define EVENT_EFFORT 100u
#define BATCH_BYTES  ((size_t)16 << 10) /* of members that are appended together */

/* A pack holds an element of the largest size, and others. */
#define PACK_ALLOWANCE ((size_t)1 << 20)

static_assert((int)RDB_HASH == STORE_HASH && (int)RDB_SET == STORE_SET_TYPE &&
	(int)RDB_LIST == STORE_LIST && (int)RDB_ZSET == STORE_ZSET &&
	(int)RDB_STREAM == STORE_STREAM,
    "a family is a type");
static_assert(MEMBERS_ORDERED_MAX >= STRUCTURE_PACKED_ENTRIES, "a large structure is a tree");

void
object_builder_init(
    struct object_builder *b, struct store *st, const struct store_key *key, struct slice tail)
{
	*b = (struct object_builder){.store = st,
	    .key = key,
	    .tail = tail,
	    .reader.string_max = 2 * store_item_max(st) + PACK_ALLOWANCE};
}

void
object_builder_fini(struct object_builder *b)
{
	structure_draft_free(&b->draft);
	rdb_reader_fini(&b->reader);
	buffer_fini(&b->words);
}

/* ---------------------------------------------------------------- events
 *
 * These functions return false if the event contradicts an earlier one. */

/* So many members make a tree, and a hash that does not keep their order. */
static bool
is_large(const struct object_builder *b)
{
	return b->reader.announced > MEMBERS_ORDERED_MAX;
}

static void
flush_members(struct object_builder *b)
{
	structure_import(b->draft, buffer_bytes(&b->words));
	b->words.len = b->queued = 0;
}

/* DUMP writes a large structure in the order of its hashes. Such members need no search. */
static bool
add_to_large(struct object_builder *b, struct slice member, struct slice value)
{
	const uint32_t hash = members_hash(member);
	const bool is_last = hash > b->top_hash;
	char prefix[MEMBERS_PREFIX];

	b->top_hash = MAX(b->top_hash, hash);
	if (!is_last || member.len + value.len > BATCH_BYTES) {
		flush_members(b);
		return members_put(b->draft, member, value);
	}
	structure_encode_entry(&b->words, members_prefix(prefix, member), member, value);
	if (b->words.len >= BATCH_BYTES)
		flush_members(b);
	return true;
}

/* Whether the packed draft surely lacks MEMBER, which saves a linear search. Notes MEMBER. */
static bool
is_new(struct object_builder *b, struct slice member)
{
	const uint32_t hash = members_hash(member);
	uint64_t *word = &b->hashes[hash / 64 % (sizeof(b->hashes) / sizeof(b->hashes[0]))];
	const uint64_t before = *word;

	*word |= UINT64_C(1) << hash % 64;
	return *word != before;
}

/* Whether E only follows the members of a packed draft, and leaves it packed. */
static bool
can_queue(const struct object_builder *b, const struct rdb_event *e)
{
	const struct structure *s = b->draft;

	return s->type == STORE_HASH && e->n.time_ms == 0 &&
	    s->count + b->queued < STRUCTURE_PACKED_ENTRIES &&
	    structure_stays_packed(s, b->words.len + e->name.len + e->value.len);
}

static bool
add_member(struct object_builder *b, const struct rdb_event *e)
{
	struct structure *s = b->draft;
	bool is_absent;

	if (is_large(b))
		return add_to_large(b, e->name, e->value);
	if (s->type == STORE_ZSET)
		return zset_put(s, e->name, e->n.score);
	if (s->type == STORE_LIST) {
		list_insert(s, s->count, e->name);
		return true;
	}
	is_absent = !s->is_tree && !deadlines_exist(s) && is_new(b, e->name);
	if (is_absent && can_queue(b, e)) {
		structure_encode_entry(&b->words, SLICE_LITERAL(""), e->name, e->value);
		b->queued++;
		return true;
	}
	if (b->queued > 0)
		flush_members(b);
	if (is_absent)
		members_insert(s, s->count, e->name, e->value);
	else if (!members_put(s, e->name, e->value))
		return false;
	if (e->n.time_ms != 0)
		deadlines_set(s, e->name, (uint64_t)e->n.time_ms);
	return true;
}

static struct stream_id
id_of(struct rdb_id id)
{
	return (struct stream_id){id.ms, id.seq};
}

static bool
add_message(struct object_builder *b, const struct rdb_event *e)
{
	const struct slice words = buffer_bytes(&b->words);

	b->words.len = 0;
	return stream_build_message(&b->stream, b->draft, id_of(e->n.id), words);
}

/* Early releases of Redis 5 could miscount the messages after XTRIM. */
static bool
add_meta(struct object_builder *b, const struct rdb_event *e)
{
	const uint32_t found = stream_meta(b->draft).length;
	const uint64_t length = b->reader.type == RDB_TYPE_STREAM && found > 0 ? found : e->n.count;

	return length <= UINT32_MAX &&
	    stream_build_meta(&b->stream, b->draft,
		(struct stream_meta){.length = (uint32_t)length,
		    .last_id = id_of(e->n.id),
		    .max_deleted_id = id_of(e->n.deleted_id),
		    .entries_added = e->n.added});
}

/* Before Redis 7, a group did not count the entries that it had read. */
static bool
add_group(struct object_builder *b, const struct rdb_event *e)
{
	const struct stream_meta meta = stream_meta(b->draft);
	struct stream_group group = {
	    .last_id = id_of(e->n.id), .entries_read = (int64_t)e->n.count};

	if (b->reader.type == RDB_TYPE_STREAM)
		group.entries_read = stream_position(&meta, group.last_id);
	return group.entries_read >= STREAM_UNKNOWN &&
	    stream_build_group(&b->stream, b->draft, e->name, group);
}

static bool
add_event(struct object_builder *b, const struct rdb_event *e)
{
	struct stream_builder *stream = &b->stream;
	struct structure *s = b->draft;

	switch (e->kind) {
	case RDB_MEMBER:
		return add_member(b, e);
	case RDB_FIELD:
		stream_add_word(&b->words, e->name);
		stream_add_word(&b->words, e->value);
		return true;
	case RDB_MESSAGE:
		return add_message(b, e);
	case RDB_META:
		return add_meta(b, e);
	case RDB_GROUP:
		return add_group(b, e);
	case RDB_PENDING:
		return e->n.time_ms >= 0 &&
		    stream_build_pending(stream, s,
			(struct stream_pending){.id = id_of(e->n.id),
			    .delivered_ms = e->n.time_ms,
			    .deliveries = e->n.count});
	case RDB_CONSUMER:
		return e->n.time_ms >= 0 && e->n.active_ms >= STREAM_UNKNOWN &&
		    stream_build_consumer(stream, s, e->name,
			(struct stream_consumer){
			    .seen_ms = e->n.time_ms, .active_ms = e->n.active_ms});
	case RDB_OWNED:
		return stream_build_owned(stream, s, id_of(e->n.id));
	default:
		return true;
	}
}

/* ---------------------------------------------------------------- objects */

static enum structure_result
take_event(struct object_builder *b, const struct rdb_event *e)
{
	bool fits;

	if (b->draft == NULL)
		b->draft = structure_draft_new(
		    b->store, b->key, b->tail, (enum store_type)b->reader.family, is_large(b));
	if (b->draft == NULL || b->words.failed)
		return STRUCTURE_NO_MEMORY;
	fits = add_event(b, e);
	progress_add((EVENT_EFFORT + b->reader.decoded) * STRUCTURE_WORK_PER_EFFORT);
	b->effort += EVENT_EFFORT + b->draft->effort + b->reader.decoded;
	b->draft->effort = b->reader.decoded = 0;
	return fits || structure_has_failed(b->draft) ? b->draft->failure : STRUCTURE_INVALID;
}

/* The reader has stopped with STATUS, before REST. */
static enum structure_result
take_status(struct object_builder *b, enum rdb_status status, struct slice rest)
{
	if (status == RDB_END && (is_large(b) || b->queued > 0)) {
		flush_members(b);
		if (b->words.failed)
			return STRUCTURE_NO_MEMORY;
		if (structure_has_failed(b->draft))
			return b->draft->failure;
	}
	b->is_unsupported = status == RDB_UNSUPPORTED;
	b->is_complete = status == RDB_END && rest.len == 0 && b->draft->count > 0 &&
	    (b->reader.family != RDB_STREAM || stream_build_is_complete(&b->stream));
	if (b->is_complete && deadlines_exist(b->draft)) {
		deadlines_settle(b->draft);
		return b->draft->failure;
	}
	if (b->is_complete || status == RDB_MORE)
		return STRUCTURE_OK;
	if (status == RDB_TOO_LARGE)
		return STRUCTURE_ENTRY_TOO_LARGE;
	return status == RDB_NO_MEMORY ? STRUCTURE_NO_MEMORY : STRUCTURE_INVALID;
}

bool
object_build(struct object_builder *b, struct slice *input, uint64_t budget)
{
	enum rdb_status status = RDB_OK;
	struct rdb_event e;

	for (b->effort = 0; status == RDB_OK && b->failure == STRUCTURE_OK;) {
		if (b->effort > budget)
			return true;
		status = rdb_next(&b->reader, input, &e);
		b->failure = status == RDB_OK ? take_event(b, &e) : take_status(b, status, *input);
	}
	if (b->failure != STRUCTURE_OK)
		structure_draft_free(&b->draft);
	return false;
}

enum structure_result
object_verdict(const struct object_builder *b)
{
	return b->failure != STRUCTURE_OK || b->is_complete ? b->failure : STRUCTURE_INVALID;
}

bool
object_has_deadlines(const struct object_builder *b)
{
	return object_verdict(b) == STRUCTURE_OK && deadlines_exist(b->draft);
}

static bool
is_vacant(void *context UNUSED, const struct store_entry *entry)
{
	return !entry->found;
}

enum structure_result
object_link(struct object_builder *b, const struct store_head *head, enum store_mode mode)
{
	if (object_verdict(b) != STRUCTURE_OK)
		return object_verdict(b);
	b->draft->stamp.exptime = head->exptime;
	b->draft->stamp.ms = head->ms;
	return structure_draft_link(b->draft, mode == STORE_ADD ? is_vacant : NULL, NULL);
}
