/* server/resp/types/algebra/source.c: see source.h. These run at the primary of an input. */
#include "server/resp/types/algebra/source.h"

#include <math.h>
#include <stdlib.h>

#include "base/number.h"
#include "server/resp/types/collection.h"
#include "server/resp/types/zset/range.h"

#define ANY_TYPE STORE_STRING /* see structure_init */

/* Begins a reply of N elements with the length. False if it has replied with an error. */
static bool
begin_reply(struct collection *k, size_t n)
{
	if (k->s.count > 0 && k->s.type != STORE_SET_TYPE && k->s.type != STORE_ZSET) {
		resp_error(k->conn, RESP_WRONG_TYPE);
		return false;
	}
	resp_array(k->conn, n);
	resp_integer(k->conn, members_count(&k->s));
	return true;
}

static double
score_at(struct structure *s, uint32_t entry)
{
	return s->type == STORE_ZSET ? zset_score_of(structure_value(s, entry)) : 1;
}

/* ---------------------------------------------------------------- _length and _span */

static void
length_body(struct collection *k, void *state UNUSED)
{
	(void)begin_reply(k, 1);
}

void
resp_exec_source_length(const struct resp_call *call)
{
	collection_read(
	    call, slice_is(call->argv[2], "set") ? STORE_SET_TYPE : ANY_TYPE, length_body, NULL, 0);
}

static void
span_body(struct collection *k, void *state)
{
	const struct zset_span span = zset_range_find(state, &k->s);

	(void)begin_reply(k, 3);
	resp_integer(k->conn, span.first);
	resp_integer(k->conn, span.count);
}

void
resp_exec_source_span(const struct resp_call *call)
{
	struct zset_range range = {.by = ZSET_BY_RANK};

	if (zset_range_parse(&range, call, ZSET_OPTION_BY | ZSET_OPTION_REV))
		collection_read(call, STORE_ZSET, span_body, &range, sizeof(range));
}

/* ---------------------------------------------------------------- _read */

struct reading {
	bool by_hash;
	uint32_t rank, count;
};

struct hashed {
	uint32_t hash, entry;
};

static int
compare_hashed(const void *left, const void *right, void *structure)
{
	const struct hashed *a = left, *b = right;
	char copy[STRUCTURE_PACKED_BYTES];
	struct slice member;

	if (a->hash != b->hash)
		return a->hash < b->hash ? -1 : 1;
	member = members_at(structure, a->entry);
	member.ptr = memcpy(copy, member.ptr, member.len);
	return zset_compare_members(member, members_at(structure, b->entry));
}

static struct scored
member_of(struct structure *s, uint32_t entry)
{
	return (struct scored){members_at(s, entry), score_at(s, entry)};
}

static void
read_packed_by_hash(struct structure *s, struct buffer *batch)
{
	struct hashed all[STRUCTURE_PACKED_ENTRIES];
	const uint32_t count = s->count;

	ASSERT(count <= STRUCTURE_PACKED_ENTRIES);
	for (uint32_t i = 0; i < count; i++)
		all[i] = (struct hashed){members_hash(members_at(s, i)), i};
	qsort_r(all, count, sizeof(all[0]), compare_hashed, s);
	for (uint32_t i = 0; i < count; i++)
		batch_add(batch, member_of(s, all[i].entry));
}

static void
read_in_order(struct structure *s, const struct reading *r, struct buffer *batch)
{
	for (uint32_t i = r->rank; i < members_count(s) && i - r->rank < r->count; i++) {
		struct scored m;

		if (s->type == STORE_ZSET && !r->by_hash)
			m.member = zset_at(s, i, &m.score);
		else
			m = member_of(s, i);
		batch_add(batch, m);
		if (batch->len >= r->count * BATCH_MEMBER_BYTES)
			break;
	}
}

static void
read_body(struct collection *k, void *state)
{
	const struct reading *r = state;

	if (!begin_reply(k, 2))
		return;
	if (r->by_hash && !k->s.is_tree)
		read_packed_by_hash(&k->s, k->notes);
	else
		read_in_order(&k->s, r, k->notes);
	resp_bulk(k->conn, buffer_bytes(k->notes));
}

void
resp_exec_source_read(const struct resp_call *call)
{
	struct reading r = {.by_hash = slice_is(call->argv[2], "hash")};

	if (number_parse_u32(call->argv[3], &r.rank) && number_parse_u32(call->argv[4], &r.count) &&
	    r.count <= BATCH_MEMBERS)
		collection_read(call, ANY_TYPE, read_body, &r, sizeof(r));
	else
		resp_syntax_error(call->conn);
}

/* ---------------------------------------------------------------- _probe */

static void
probe_body(struct collection *k, void *state UNUSED)
{
	struct slice batch = k->call->argv[2];
	struct scored m;
	uint32_t entry;

	if (!begin_reply(k, 2))
		return;
	for (uint32_t i = 0; i < BATCH_MEMBERS && batch_take(&batch, &m); i++) {
		m.score =
		    members_find(&k->s, m.member, &entry) ? score_at(&k->s, entry) : (double)NAN;
		m.member.len = 0;
		batch_add(k->notes, m);
	}
	resp_bulk(k->conn, buffer_bytes(k->notes));
}

void
resp_exec_source_probe(const struct resp_call *call)
{
	collection_read(call, ANY_TYPE, probe_body, NULL, 0);
}
