/* server/resp/types/algebra/source.c: see source.h. These run at the primary of an input. */
#include "server/resp/types/algebra/source.h"

#include <math.h>

#include "base/number.h"
#include "server/resp/types/algebra/batch.h"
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

double
source_probe(struct structure *s, struct slice member)
{
	uint32_t entry;

	if (!members_find(s, member, &entry))
		return (double)NAN;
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

static void
read_body(struct collection *k, void *state)
{
	const struct reading *r = state;
	struct batch batch = {0};

	if (!begin_reply(k, 2))
		return;
	batch_read(&batch, &k->s, r->by_hash, r->rank, r->count);
	for (; batch.next != batch.end; batch.next++)
		batch_add(k->notes, batch.next->scored);
	k->notes->failed |= batch_has_failed(&batch);
	batch_fini(&batch);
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

	if (!begin_reply(k, 2))
		return;
	for (uint32_t i = 0; i < BATCH_MEMBERS && batch_take(&batch, &m); i++) {
		m.score = source_probe(&k->s, m.member);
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
