/* server/resp/types/algebra/result.c: collects the members of a result, sorts them, and replies. */
#include "proto/resp/number.h"
#include "server/resp/types/algebra/algebra.h"

/* ---------------------------------------------------------------- collecting */

static void
collect(struct algebra *a, struct scored m)
{
	const uint32_t len = (uint32_t)m.member.len;
	const size_t head = sizeof(len) + (a->command->type == STORE_ZSET ? sizeof(m.score) : 0);
	char *to = buffer_extend(&a->members, head + len);

	if (to == NULL)
		return;
	memcpy(to, &len, sizeof(len));
	if (a->command->type == STORE_ZSET)
		memcpy(to + sizeof(len), &m.score, sizeof(m.score));
	bytes_copy(to + head, m.member.ptr, len);
}

void
algebra_add(struct algebra *a, struct scored m)
{
	a->count++;
	if (a->command->type != STORE_ZSET)
		m.score = 0; /* an empty value */
	if (a->sends_members)
		batch_add(&a->members, m);
	else if (a->command->output != ALGEBRA_COUNT)
		collect(a, m);
}

/* ---------------------------------------------------------------- sorting */

static bool
collected_precedes(const void *context, size_t a, size_t b)
{
	return zset_compare_members(algebra_collected(context, &a).member,
		   algebra_collected(context, &b).member) < 0;
}

static uint64_t
order_of(const struct algebra *a, struct scored m)
{
	int64_t n = 0;

	if (a->order == ALGEBRA_BY_SCORE)
		return zset_order(m.score);
	if (a->order == ALGEBRA_BY_HASH)
		return members_hash(m.member);
	(void)resp_parse_integer(m.member, &n);
	return (uint64_t)n - (uint64_t)INT64_MIN;
}

static bool
sort_members(struct algebra *a)
{
	const size_t most = a->work + ALGEBRA_STAGE_WORK;

	while (a->offset < a->members.len && a->work < most) {
		const size_t id = a->offset;
		const struct scored m = algebra_collected(a, &a->offset);

		sorter_add(&a->sorter, order_of(a, m), id, m.member.len);
		algebra_work(a, m.member);
	}
	if (a->offset < a->members.len)
		return true;
	sorter_close(&a->sorter);
	return algebra_go(a, a->after_sort);
}

static bool
were_added_in(const struct algebra *a, enum algebra_order order)
{
	if (order == ALGEBRA_BY_HASH)
		return a->reads_by_hash;
	if (order == ALGEBRA_BY_SCORE)
		return a->command->operation == ALGEBRA_RANGE;
	return order == ALGEBRA_AS_ADDED;
}

bool
algebra_sort(struct algebra *a, enum algebra_order order, algebra_stage *then)
{
	a->order = order;
	a->offset = a->written = 0;
	a->after_sort = then;
	a->uses_sorter = !were_added_in(a, order);
	sorter_begin(&a->sorter, collected_precedes, a);
	return algebra_go(a, a->uses_sorter ? sort_members : then);
}

/* ---------------------------------------------------------------- replies */

static bool
reply_members(struct algebra *a)
{
	const size_t most = a->work + ALGEBRA_STAGE_WORK;
	struct conn *c = a->program->conn;

	while (a->written < a->count && a->work < most) {
		const struct scored m = algebra_take(a);

		if (a->with_scores && resp_is_3(c))
			resp_array(c, 2);
		resp_bulk(c, m.member);
		if (a->with_scores)
			resp_double(c, m.score);
	}
	return a->written < a->count;
}

bool
algebra_reply_count(struct algebra *a)
{
	resp_integer(a->program->conn, (int64_t)a->count);
	return false;
}

/* ---------------------------------------------------------------- for the other stages */

bool
algebra_begin_result(struct algebra *a)
{
	if (a->command->output == ALGEBRA_STORE)
		return algebra_begin_store(a);
	return algebra_go(a, a->produce);
}

bool
algebra_pass_result(struct algebra *a)
{
	if (a->command->output == ALGEBRA_STORE)
		return algebra_pass_store(a);
	return algebra_go(a, a->produce);
}

bool
algebra_end_result(struct algebra *a)
{
	struct conn *c = a->program->conn;

	if (a->command->output == ALGEBRA_STORE)
		return algebra_end_store(a);
	if (a->command->output == ALGEBRA_COUNT)
		return algebra_reply_count(a);
	if (a->command->type != STORE_ZSET) {
		resp_set(c, a->count);
		return algebra_sort(a, ALGEBRA_AS_ADDED, reply_members);
	}
	resp_array(c, a->with_scores && !resp_is_3(c) ? 2 * a->count : a->count);
	return algebra_sort(a, ALGEBRA_BY_SCORE, reply_members);
}
