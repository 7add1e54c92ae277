/* server/resp/plan/plan_split.c: a command such as MSET or DEL becomes one step for each key, and the
 * replies of these steps become its reply. */
#include "proto/resp/encode.h"
#include "proto/resp/write.h"
#include "server/resp/plan/plan_impl.h"

void
plan_split(struct resp_plan *p, const struct planned *command)
{
	struct stored_call parsed;
	const struct resp_call *call = &parsed.call;

	if (!plan_parse(p, command, &parsed))
		return;
	for (uint32_t i = 0; i < command->keys; i++) {
		const struct slice *key = &call->argv[resp_key_index(call, i)];
		const unsigned n = call->row->step == 1 ? 2 : 3;
		const struct slice words[] = {call->argv[0], key[0], key[n - 2]};
		char *to = step_add_command(p->txn, part_of(p, command, i), command->dialect,
		    words_size(words, n), command->op);

		if (to != NULL)
			write_words(to, words, n);
	}
	resp_call_fini(&parsed.call);
}

/* The head of the array, and then its elements. Each step has answered with an array of one element,
 * with the element alone, or with an error. */
struct slice
plan_next_element(struct resp_plan *p, const struct planned *command)
{
	const uint32_t taken = p->elements;
	struct slice reply;

	p->elements = taken < command->keys ? taken + 1 : 0;
	if (taken == 0)
		return slice_of(p->number,
		    (size_t)(resp_write_head(p->number, '*', command->keys) - p->number));
	reply = txn_next_reply(p->txn, part_of(p, command, taken - 1));
	(void)slice_take_prefix(&reply, "*1\r\n");
	return reply;
}

/* Each reply is 0, 1, OK or an error. The first error counts. */
struct slice
plan_join_counts(struct resp_plan *p, const struct planned *command)
{
	struct slice joined = SLICE_LITERAL("");
	int64_t sum = 0;

	for (uint32_t i = 0; i < command->keys; i++) {
		const struct slice reply = txn_next_reply(p->txn, part_of(p, command, i));

		sum += slice_is(reply, ":1\r\n");
		joined = is_error(joined) ? joined : reply;
	}
	if (joined.len == 0 || joined.ptr[0] != ':')
		return joined;
	return slice_of(p->number, (size_t)(resp_write_integer(p->number, sum) - p->number));
}
