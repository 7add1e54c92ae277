/* server/resp/types/algebra/result.c: stores, replies or counts the members of a result.
 *
 * For a destination, a->members is the next batch. For a reply, it has all members, each counted
 * (buffer.h) and followed by its score if that is asked for.
 */
#include "server/resp/types/algebra/algebra.h"
#include "server/resp/types/transfer.h"

/* ---------------------------------------------------------------- replies */

/* Reads the member at *OFFSET, and moves past it. */
static struct scored
kept_member(const struct algebra *a, size_t *offset)
{
	struct slice rest = buffer_bytes(&a->members);
	struct scored m = {0};

	slice_advance(&rest, *offset);
	(void)slice_take_counted(&rest, &m.member);
	if (a->with_scores) {
		memcpy(&m.score, rest.ptr, sizeof(m.score));
		slice_advance(&rest, sizeof(m.score));
	}
	*offset = a->members.len - rest.len;
	return m;
}

static bool
kept_precedes(const void *context, size_t a, size_t b)
{
	return zset_compare_members(
		   kept_member(context, &a).member, kept_member(context, &b).member) < 0;
}

static void
keep_member(struct algebra *a, struct scored m)
{
	const size_t offset = a->members.len;

	buffer_append_counted(&a->members, m.member);
	if (a->with_scores)
		buffer_append(&a->members, slice_of((const char *)&m.score, sizeof(m.score)));
	if (a->command->type == STORE_ZSET && !a->members.failed)
		heap_push(&a->sorted, zset_order(m.score), offset);
}

static bool
reply_member(struct algebra *a)
{
	struct conn *c = a->program->conn;
	struct scored m;

	if (a->written++ == a->count)
		return false;
	if (a->command->type == STORE_ZSET)
		a->offset = heap_pop(&a->sorted);
	m = kept_member(a, &a->offset);
	if (a->with_scores && resp_is_3(c))
		resp_array(c, 2);
	resp_bulk(c, m.member);
	if (a->with_scores)
		resp_double(c, m.score);
	algebra_work(a, m.member);
	return algebra_go(a, reply_member);
}

static bool
reply_count(struct algebra *a)
{
	resp_integer(a->program->conn, (int64_t)a->count);
	return false;
}

/* ---------------------------------------------------------------- the destination */

static bool
send_batch(struct algebra *a, struct transfer_put put)
{
	put.type = a->command->type;
	put.event = a->command->event;
	put.is_members = true;
	put.entries = buffer_bytes(&a->members);
	transfer_put(a->program, a->program->call->argv[1], &put);
	a->members.len = 0;
	a->written = a->count;
	return algebra_await(a, put.is_last ? reply_count : a->produce);
}

/* ---------------------------------------------------------------- for the other stages */

void
algebra_add(struct algebra *a, struct scored m)
{
	a->count++;
	if (a->command->type != STORE_ZSET)
		m.score = 0; /* an empty value */
	if (a->command->output == ALGEBRA_STORE)
		batch_add(&a->members, m);
	else if (a->command->output == ALGEBRA_REPLY)
		keep_member(a, m);
}

/* The draft begins before any member is read, so that a later flush removes the result too. */
bool
algebra_begin_result(struct algebra *a)
{
	if (a->command->output == ALGEBRA_STORE)
		return send_batch(a, (struct transfer_put){.is_first = true});
	a->sorted = (struct heap){.precedes = kept_precedes, .context = a};
	return algebra_go(a, a->produce);
}

bool
algebra_pass_result(struct algebra *a)
{
	if (a->command->output == ALGEBRA_STORE &&
	    (a->count - a->written >= BATCH_MEMBERS || a->members.len >= TRANSFER_PIECE))
		return send_batch(a, (struct transfer_put){0});
	return algebra_go(a, a->produce);
}

bool
algebra_end_result(struct algebra *a)
{
	struct conn *c = a->program->conn;

	if (a->command->output == ALGEBRA_STORE)
		return send_batch(a, (struct transfer_put){.is_last = true});
	if (a->command->output == ALGEBRA_COUNT)
		return reply_count(a);
	if (a->command->type == STORE_ZSET)
		resp_array(c, a->with_scores && !resp_is_3(c) ? 2 * a->count : a->count);
	else
		resp_set(c, a->count);
	return algebra_go(a, reply_member);
}
