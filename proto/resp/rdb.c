/* proto/resp/rdb.c: see rdb.h.
 *
 * Each step reads a few fields. If their bytes have not all arrived, rdb_next undoes the step. A
 * step therefore changes only r->at before it has taken its last field. */
#include "proto/resp/rdb.h"

#include <math.h>

#include "proto/resp/double.h"

enum stage { TYPE, BODY, GROUPS, PENDINGS, CONSUMERS, OWNED, RELEASED, PRODUCERS, RECORDS, DONE };

enum { NODE_PLAIN = 1, NODE_PACKED };           /* of a quicklist */
enum { MESSAGE_DELETED = 1, MESSAGE_SHARES };   /* flags */
enum { SCORE_NAN = 253, SCORE_MAX, SCORE_MIN }; /* in place of a text's length */

static const struct layout {
	enum rdb_family family;
	enum rdb_pack_kind pack;
	bool has_count; /* of members or packs; otherwise it is one pack */
} layouts[RDB_TYPES] = {
    [RDB_TYPE_LIST] = {RDB_LIST, RDB_UNPACKED, true},
    [RDB_TYPE_SET] = {RDB_SET, RDB_UNPACKED, true},
    [RDB_TYPE_ZSET_TEXT] = {RDB_ZSET, RDB_UNPACKED, true},
    [RDB_TYPE_HASH] = {RDB_HASH, RDB_UNPACKED, true},
    [RDB_TYPE_ZSET] = {RDB_ZSET, RDB_UNPACKED, true},
    [RDB_TYPE_HASH_ZIPMAP] = {RDB_HASH, RDB_ZIPMAP, false},
    [RDB_TYPE_LIST_ZIPLIST] = {RDB_LIST, RDB_ZIPLIST, false},
    [RDB_TYPE_SET_INTSET] = {RDB_SET, RDB_INTSET, false},
    [RDB_TYPE_ZSET_ZIPLIST] = {RDB_ZSET, RDB_ZIPLIST, false},
    [RDB_TYPE_HASH_ZIPLIST] = {RDB_HASH, RDB_ZIPLIST, false},
    [RDB_TYPE_QUICKLIST] = {RDB_LIST, RDB_ZIPLIST, true},
    [RDB_TYPE_STREAM] = {RDB_STREAM, RDB_LISTPACK, true},
    [RDB_TYPE_HASH_LISTPACK] = {RDB_HASH, RDB_LISTPACK, false},
    [RDB_TYPE_ZSET_LISTPACK] = {RDB_ZSET, RDB_LISTPACK, false},
    [RDB_TYPE_QUICKLIST_2] = {RDB_LIST, RDB_LISTPACK, true},
    [RDB_TYPE_STREAM_2] = {RDB_STREAM, RDB_LISTPACK, true},
    [RDB_TYPE_SET_LISTPACK] = {RDB_SET, RDB_LISTPACK, false},
    [RDB_TYPE_STREAM_3] = {RDB_STREAM, RDB_LISTPACK, true},
    [RDB_TYPE_HASH_DEADLINES] = {RDB_HASH, RDB_UNPACKED, true},
    [RDB_TYPE_HASH_TIMES] = {RDB_HASH, RDB_UNPACKED, true},
    [RDB_TYPE_HASH_LISTPACK_TIMES] = {RDB_HASH, RDB_LISTPACK, false},
    [RDB_TYPE_HASH_OFFSETS] = {RDB_HASH, RDB_UNPACKED, true},
    [RDB_TYPE_HASH_LISTPACK_DEADLINES] = {RDB_HASH, RDB_LISTPACK, false},
    [RDB_TYPE_STREAM_4] = {RDB_STREAM, RDB_LISTPACK, true},
    [RDB_TYPE_STREAM_5] = {RDB_STREAM, RDB_LISTPACK, true},
};

/* ---------------------------------------------------------------- strings */

/* Decodes STRING into r->strings[WHICH]. */
static struct slice
keep(struct rdb_reader *r, struct rdb_input *in, struct dump_string string, unsigned which)
{
	char *to;

	if (in->status != RDB_OK)
		return SLICE_LITERAL("");
	r->strings[which].len = 0;
	r->decoded += string.size;
	if ((to = buffer_extend(&r->strings[which], string.size + 1)) == NULL)
		in->status = RDB_NO_MEMORY;
	else
		rdb_require(in, dump_decode(&string, to), RDB_BAD);
	return in->status == RDB_OK ? slice_of(to, string.size) : SLICE_LITERAL("");
}

static struct slice
decode(struct rdb_reader *r, struct rdb_input *in, struct dump_string string, unsigned which)
{
	return string.encoding == DUMP_PLAIN ? string.bytes : keep(r, in, string, which);
}

static struct dump_string
take_string(const struct rdb_reader *r, struct rdb_input *in)
{
	return rdb_take_string(in, r->string_max);
}

/* Takes the usual string, which is plain and has a length of one byte. False if the next is not. */
static inline bool
take_short(const struct rdb_reader *r, struct rdb_input *in, struct slice *to)
{
	const size_t len = in->bytes.len > 0 ? (unsigned char)in->bytes.ptr[0] : SIZE_MAX;

	if (len >= RDB_LENGTH_14 || len >= in->bytes.len || len > r->string_max ||
	    in->status != RDB_OK)
		return false;
	*to = slice_of(in->bytes.ptr + 1, len);
	slice_advance(&in->bytes, 1 + len);
	return true;
}

static void
read_pack(struct rdb_reader *r, struct rdb_input *in)
{
	const struct slice bytes = keep(r, in, take_string(r, in), 0);

	if (in->status == RDB_OK)
		r->pack = rdb_pack_open(layouts[r->type].pack, bytes);
}

/* ---------------------------------------------------------------- members */

static double
parse_score(struct rdb_input *in, struct slice text)
{
	double score = 0;

	rdb_require(in, resp_parse_double(text, &score), RDB_BAD);
	return score;
}

static double
take_score(const struct rdb_reader *r, struct rdb_input *in)
{
	const uint64_t bits = rdb_take_little(in, r->type == RDB_TYPE_ZSET ? 8 : 1);
	double score;

	if (r->type == RDB_TYPE_ZSET) {
		memcpy(&score, &bits, sizeof(score));
		rdb_require(in, !isnan(score), RDB_BAD);
		return score;
	}
	if (bits >= SCORE_MAX)
		return bits == SCORE_MAX ? HUGE_VAL : -HUGE_VAL;
	rdb_require(in, bits != SCORE_NAN, RDB_BAD);
	return parse_score(in, rdb_take(in, bits));
}

/* In an event, the deadline 0 means none. */
static int64_t
take_deadline(struct rdb_input *in)
{
	const int64_t deadline = rdb_take_signed(in, 8);

	rdb_require(in, deadline >= -1, RDB_BAD);
	return deadline > 0 ? deadline : deadline + 1;
}

static int64_t
take_offset(const struct rdb_reader *r, struct rdb_input *in)
{
	const uint64_t offset = rdb_take_length(in);
	int64_t deadline = 0;

	if (offset > 0)
		rdb_require(in,
		    !__builtin_add_overflow(r->base_ms, offset - 1, &deadline) && deadline > 0,
		    RDB_BAD);
	return deadline;
}

static void
read_member(struct rdb_reader *r, struct rdb_input *in, struct rdb_event *e)
{
	struct dump_string name;
	bool is_short;

	if (r->type == RDB_TYPE_HASH_OFFSETS || r->type == RDB_TYPE_HASH_TIMES)
		e->n.time_ms = take_offset(r, in);
	is_short = take_short(r, in, &e->name);
	if (!is_short)
		name = take_string(r, in);
	if (r->family == RDB_HASH && !take_short(r, in, &e->value))
		e->value = decode(r, in, take_string(r, in), 1);
	if (r->family == RDB_ZSET)
		e->n.score = take_score(r, in);
	if (r->type == RDB_TYPE_HASH_DEADLINES)
		e->n.time_ms = take_deadline(in);
	if (!is_short)
		e->name = decode(r, in, name, 0);
	e->kind = RDB_MEMBER;
}

static void
unpack_member(struct rdb_reader *r, struct rdb_event *e)
{
	e->kind = RDB_MEMBER;
	e->name = rdb_pack_take(&r->pack, r->texts[0]);
	if (r->family == RDB_HASH)
		e->value = rdb_pack_take(&r->pack, r->texts[1]);
	else if (r->family == RDB_ZSET)
		e->n.score = parse_score(&r->pack.in, rdb_pack_take(&r->pack, r->texts[1]));
	if (r->type == RDB_TYPE_HASH_LISTPACK_DEADLINES ||
	    r->type == RDB_TYPE_HASH_LISTPACK_TIMES) {
		e->n.time_ms = rdb_pack_take_integer(&r->pack);
		rdb_require(&r->pack.in, e->n.time_ms >= 0, RDB_BAD);
	}
}

static void
read_node(struct rdb_reader *r, struct rdb_input *in, struct rdb_event *e)
{
	const uint64_t node = r->type == RDB_TYPE_QUICKLIST_2 ? rdb_take_length(in) : NODE_PACKED;

	rdb_require(in, node == NODE_PLAIN || node == NODE_PACKED, RDB_BAD);
	if (node == NODE_PLAIN || layouts[r->type].pack == RDB_UNPACKED)
		read_member(r, in, e);
	else
		read_pack(r, in);
}

/* ---------------------------------------------------------------- the messages of a stream
 *
 *	pack      live, deleted, n, n shared fields, 0, messages
 *	message   flags, ms and seq above the pack's ID, (n values | m, m fields and values), length
 */

static struct rdb_id
take_raw_id(struct rdb_input *in)
{
	const uint64_t ms = rdb_take_big(in, 8);

	return (struct rdb_id){ms, rdb_take_big(in, 8)};
}

static struct rdb_id
take_id(struct rdb_input *in)
{
	const uint64_t ms = rdb_take_length(in);

	return (struct rdb_id){ms, rdb_take_length(in)};
}

static void
read_messages(struct rdb_reader *r, struct rdb_input *in)
{
	const struct dump_string id = take_string(r, in);
	struct rdb_pack *p = &r->pack;

	rdb_require(in, id.size == sizeof(struct rdb_id), RDB_BAD);
	read_pack(r, in);
	if (in->status != RDB_OK)
		return;
	r->base = take_raw_id(&(struct rdb_input){.bytes = decode(r, in, id, 1)});
	(void)rdb_pack_take_integer(p);
	(void)rdb_pack_take_integer(p);
	r->shared_count = (uint64_t)rdb_pack_take_integer(p);
	r->shared = *p;
	for (uint64_t i = 0; i < r->shared_count && p->in.status == RDB_OK; i++)
		(void)rdb_pack_take(p, r->texts[0]);
	rdb_require(&p->in, rdb_pack_take_integer(p) == 0, RDB_BAD);
}

static void
unpack_message(struct rdb_reader *r, struct rdb_event *e)
{
	struct rdb_pack *p = &r->pack;

	if (!r->is_amid_message) {
		r->flags = (uint64_t)rdb_pack_take_integer(p);
		r->id.ms = r->base.ms + (uint64_t)rdb_pack_take_integer(p);
		r->id.seq = r->base.seq + (uint64_t)rdb_pack_take_integer(p);
		r->fields = r->flags & MESSAGE_SHARES ? r->shared_count
						      : (uint64_t)rdb_pack_take_integer(p);
		r->names = r->shared;
	}
	if ((r->is_amid_message = r->fields > 0)) {
		r->fields--;
		e->name = rdb_pack_take(r->flags & MESSAGE_SHARES ? &r->names : p, r->texts[0]);
		e->value = rdb_pack_take(p, r->texts[1]);
	} else {
		(void)rdb_pack_take_integer(p);
		e->n.id = r->id;
	}
	if (!(r->flags & MESSAGE_DELETED))
		e->kind = r->is_amid_message ? RDB_FIELD : RDB_MESSAGE;
}

/* ---------------------------------------------------------------- the rest of a stream */

static void
read_meta(struct rdb_reader *r, struct rdb_input *in, struct rdb_event *e)
{
	e->kind = RDB_META;
	e->n.count = e->n.added = rdb_take_length(in);
	e->n.id = take_id(in);
	if (r->type != RDB_TYPE_STREAM) {
		(void)take_id(in); /* the first */
		e->n.deleted_id = take_id(in);
		e->n.added = rdb_take_length(in);
	}
	r->at = (struct rdb_place){.stage = GROUPS, .left = rdb_take_length(in)};
}

static void
end_groups(struct rdb_reader *r, struct rdb_input *in)
{
	rdb_require(in, r->type >= RDB_TYPE_STREAM_4, RDB_END);
	(void)rdb_take_length(in); /* how long a producer's records are kept */
	(void)rdb_take_length(in); /* and how many */
	r->at = (struct rdb_place){.stage = PRODUCERS, .left = rdb_take_length(in)};
}

static void
read_group(struct rdb_reader *r, struct rdb_input *in, struct rdb_event *e)
{
	struct dump_string name;

	if (r->at.left-- == 0) {
		end_groups(r, in);
		return;
	}
	name = take_string(r, in);
	e->kind = RDB_GROUP;
	e->n.id = take_id(in);
	e->n.count = r->type != RDB_TYPE_STREAM ? rdb_take_length(in) : 0;
	r->at.ids = rdb_take_length(in);
	r->at.stage = PENDINGS;
	e->name = decode(r, in, name, 0);
}

static void
read_pending(struct rdb_reader *r, struct rdb_input *in, struct rdb_event *e)
{
	if (r->at.ids-- == 0) {
		r->at.consumers = rdb_take_length(in);
		r->at.stage = CONSUMERS;
		return;
	}
	e->kind = RDB_PENDING;
	e->n.id = take_raw_id(in);
	e->n.time_ms = rdb_take_signed(in, 8);
	e->n.count = rdb_take_length(in);
}

static void
end_consumers(struct rdb_reader *r, struct rdb_input *in, struct rdb_event *e)
{
	r->at.ids = r->type == RDB_TYPE_STREAM_5 ? rdb_take_length(in) : 0;
	r->at.stage = RELEASED;
	if (r->at.ids > 0) {
		e->kind = RDB_CONSUMER;
		r->dropped |= RDB_DROPPED_RELEASES;
	}
}

static void
read_consumer(struct rdb_reader *r, struct rdb_input *in, struct rdb_event *e)
{
	struct dump_string name;

	if (r->at.consumers-- == 0) {
		end_consumers(r, in, e);
		return;
	}
	name = take_string(r, in);
	e->kind = RDB_CONSUMER;
	e->n.time_ms = rdb_take_signed(in, 8);
	e->n.active_ms = r->type >= RDB_TYPE_STREAM_3 ? rdb_take_signed(in, 8) : e->n.time_ms;
	r->at.ids = rdb_take_length(in);
	r->at.stage = OWNED;
	e->name = decode(r, in, name, 0);
}

static void
read_owned(struct rdb_reader *r, struct rdb_input *in, struct rdb_event *e)
{
	if (r->at.ids-- == 0) {
		r->at.stage = r->at.stage == OWNED ? CONSUMERS : GROUPS;
		return;
	}
	e->kind = RDB_OWNED;
	e->n.id = take_raw_id(in);
}

static void
read_producer(struct rdb_reader *r, struct rdb_input *in, struct rdb_event *e UNUSED)
{
	if (r->at.left-- == 0) {
		(void)rdb_take_length(in); /* how many records were added */
		(void)rdb_take_length(in); /* and how many duplicates refused */
		r->at.stage = DONE;
		return;
	}
	(void)take_string(r, in);
	r->at.ids = rdb_take_length(in);
	r->at.stage = RECORDS;
}

static void
read_record(struct rdb_reader *r, struct rdb_input *in, struct rdb_event *e UNUSED)
{
	if (r->at.ids-- == 0) {
		r->at.stage = PRODUCERS;
		return;
	}
	(void)take_string(r, in);
	(void)take_id(in);
	r->dropped |= RDB_DROPPED_RECORDS;
}

static void
read_nothing(struct rdb_reader *r UNUSED, struct rdb_input *in, struct rdb_event *e UNUSED)
{
	in->status = RDB_END;
}

/* ---------------------------------------------------------------- objects */

enum rdb_family
rdb_family_of(unsigned type)
{
	return type < RDB_TYPES ? layouts[type].family : RDB_OTHER;
}

static void
read_type(struct rdb_reader *r, struct rdb_input *in, struct rdb_event *e UNUSED)
{
	const uint64_t type = rdb_take_big(in, 1);

	r->type = type < RDB_TYPES ? (enum rdb_type)type : RDB_TYPE_STRING;
	r->family = layouts[r->type].family;
	rdb_require(in, r->family != RDB_OTHER, RDB_UNSUPPORTED);
	if (r->type == RDB_TYPE_HASH_OFFSETS || r->type == RDB_TYPE_HASH_LISTPACK_DEADLINES)
		r->base_ms = rdb_take_signed(in, 8);
	else
		r->base_ms = 1; /* an offset is then the deadline itself */
	r->at.left = layouts[r->type].has_count ? rdb_take_length(in) : 1;
	r->at.stage = BODY;
	r->announced = r->type == RDB_TYPE_HASH || r->type == RDB_TYPE_SET ? r->at.left : 0;
}

static void
read_body(struct rdb_reader *r, struct rdb_input *in, struct rdb_event *e)
{
	const bool is_in_pack = r->pack.in.bytes.len > 0 || r->is_amid_message;

	if (r->family == RDB_STREAM) {
		if (is_in_pack)
			unpack_message(r, e);
		else if (r->at.left-- > 0)
			read_messages(r, in);
		else
			read_meta(r, in, e);
	} else if (is_in_pack) {
		unpack_member(r, e);
	} else if (r->at.left-- > 0) {
		read_node(r, in, e);
	} else {
		in->status = RDB_END;
	}
	rdb_require(in, r->pack.in.status == RDB_OK, RDB_BAD);
}

enum rdb_status
rdb_next(struct rdb_reader *r, struct slice *input, struct rdb_event *event)
{
	static void (*const steps[])(
	    struct rdb_reader *, struct rdb_input *, struct rdb_event *) = {
	    [TYPE] = read_type,
	    [BODY] = read_body,
	    [GROUPS] = read_group,
	    [PENDINGS] = read_pending,
	    [CONSUMERS] = read_consumer,
	    [OWNED] = read_owned,
	    [RELEASED] = read_owned,
	    [PRODUCERS] = read_producer,
	    [RECORDS] = read_record,
	    [DONE] = read_nothing,
	};
	const struct rdb_place before = r->at;
	struct rdb_input in = {.bytes = *input};

	*event = (struct rdb_event){.name = {"", 0}, .value = {"", 0}};
	steps[r->at.stage](r, &in, event);
	if (in.status == RDB_OK)
		slice_advance(input, input->len - in.bytes.len);
	else
		r->at = before;
	return in.status;
}

void
rdb_reader_fini(struct rdb_reader *r)
{
	buffer_fini(&r->strings[0]);
	buffer_fini(&r->strings[1]);
}
