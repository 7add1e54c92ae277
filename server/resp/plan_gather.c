/* server/resp/plan_gather.c: the rounds of a gathered command in a plan (plan.h). */
#include <stdlib.h>

#include "server/resp/plan_impl.h"
#include "server/resp/tally.h"

void
gathering_end(struct gathering *g)
{
	if (g->stage == STAGE_NONE)
		return;
	resp_call_fini(&g->parsed.call);
	free(g->items);
	buffer_fini(&g->reply);
	g->stage = STAGE_NONE;
}

static void
gathering_read(struct resp_plan *p)
{
	struct gathering *g = &p->gathering;

	g->stage = STAGE_READ;
	for (uint32_t i = 0; g->items != NULL && i < g->command->keys; i++)
		step_add_read(p->txn, part_of(p, g->command, i), &g->items[i],
		    gather_needs_value(g->command->op, i));
}

void
gathering_begin(struct resp_plan *p, const struct planned *command)
{
	struct gathering *g = &p->gathering;

	if (!plan_parse(p, command, &g->parsed))
		return;
	g->command = command;
	g->failed = false;
	if ((g->items = gather_items(&g->parsed.call)) == NULL)
		txn_lacks_memory(p->txn);
	gathering_read(p);
}

static void
gathering_fail(struct gathering *g, struct slice reply)
{
	if (g->failed)
		return;
	g->failed = true;
	buffer_fini(&g->reply);
	buffer_append(&g->reply,
	    is_error(reply) ? reply : SLICE_LITERAL("-ERR a peer sent an invalid reply\r\n"));
}

static bool
has_step(const struct gathering *g, enum stage stage, uint32_t item)
{
	return stage == STAGE_READ ||
	    g->items[item].change == (stage == STAGE_PUT ? ITEM_PUT : ITEM_DELETE);
}

/* The first stage after AFTER that has steps, or STAGE_NONE. */
static enum stage
next_stage(const struct gathering *g, enum stage after)
{
	for (unsigned stage = after + 1u; stage <= STAGE_DELETE; stage++)
		for (uint32_t i = 0; i < g->command->keys; i++)
			if (has_step(g, (enum stage)stage, i))
				return (enum stage)stage;
	return STAGE_NONE;
}

void
gathering_advance(struct resp_plan *p)
{
	struct gathering *g = &p->gathering;
	enum stage next;

	for (uint32_t i = 0; i < g->command->keys; i++) {
		struct slice reply;

		if (!has_step(g, g->stage, i))
			continue;
		reply = txn_next_reply(p->txn, part_of(p, g->command, i));
		if (g->stage == STAGE_READ ? !step_take_item(reply, &g->items[i]) : is_error(reply))
			gathering_fail(g, reply);
	}
	if (g->stage == STAGE_READ && !g->failed)
		gather_decide(&g->parsed.call, g->items, &g->reply);
	if (g->stage == STAGE_PUT && g->failed)
		gather_cancel(g->command->op, g->items, g->command->keys);
	if (g->stage == STAGE_PUT && gather_has_more(g->items, g->command->keys)) {
		txn_forget_reply(p->txn, g->items[0].value.len);
		gather_next_piece(g->items);
		gathering_read(p);
		return;
	}
	if ((next = next_stage(g, g->stage)) == STAGE_NONE) {
		buffer_append_counted(&p->replies, buffer_bytes(&g->reply));
		p->replies.failed |= g->reply.failed;
		p->joined++;
		if (!(g->command->dialect & RESP_DIALECT_QUIET))
			resp_tally_composed(
			    p->worker, g->command->op, p->begun, is_error(buffer_bytes(&g->reply)));
		gathering_end(g);
		return;
	}
	g->stage = next;
	if (p->is_move)
		txn_secure_next(
		    p->txn, next == STAGE_PUT && !gather_has_more(g->items, g->command->keys));
	for (uint32_t i = 0; i < g->command->keys; i++)
		if (has_step(g, next, i))
			step_add_change(p->txn, part_of(p, g->command, i), &g->items[i]);
}

bool
gathering_needs_round(const struct gathering *g)
{
	if (g->stage != STAGE_PUT)
		return g->stage == STAGE_READ;
	return gather_takes_back(g->command->op) || gather_has_more(g->items, g->command->keys) ||
	    next_stage(g, g->stage) != STAGE_NONE;
}
