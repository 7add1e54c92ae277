/* server/resp/plan/receipt_recovery.c: repeats a convoy whose members have different points.
 *
 * Suppose that node A sends INCR x and INCR y to their primary B in one convoy, and B crashes
 * before it replies. Node C takes over x and node D takes over y, and each may or may not have B's
 * write. So A repeats each member as a separate plan, a *piece*, with the receipt that it had in
 * the convoy. The pieces run one after another, which keeps the order of the pipeline. The convoy
 * expects replies for its first members only, and runs the rest again. So once a member is skipped
 * or would block, or the replies are long, the later pieces only look for their receipts. If such a
 * piece has run after all, the unanswered members before it get an error, because they can no
 * longer run before it.
 */
#include <stdlib.h>

#include "proto/resp/take.h"
#include "server/resp/convoy/write_convoy_impl.h"
#include "server/resp/plan/receipt_impl.h"

struct recovery {
	struct resp_plan *piece; /* of the current member; NULL if it has none yet */
	unsigned member;         /* its number */
	size_t first;            /* its first command */

	size_t answered; /* commands of the plan that have a reply */
};

bool
receipt_recovery_begin(struct resp_plan *p)
{
	ASSERT(p->receipt.count > 1 && p->receipt.recovery == NULL);
	if (p->client == NULL || !txn_is_in_doubt(p->txn) ||
	    (p->receipt.recovery = calloc(1, sizeof(*p->receipt.recovery))) == NULL)
		return false;
	txn_log(p->txn, "may have run, but its receipts allow a retry of each member");
	buffer_clear(&p->replies);
	if (p->client->paused)
		conn_wake(p->client);
	return true;
}

void
receipt_recovery_end(struct resp_plan *p)
{
	resp_plan_free(&p->receipt.recovery->piece);
	free(p->receipt.recovery);
	p->receipt.recovery = NULL;
}

/* ---------------------------------------------------------------- pieces */

static bool
copy_command(struct resp_plan *piece, const struct resp_plan *p, size_t number)
{
	const struct planned *command = plan_command_at(p, number);
	struct conn *c = p->client;
	const uint16_t own = c->dialect;
	struct stored_call s;
	bool is_parsed;

	store_relaxed(&c->dialect, command->dialect);
	is_parsed = stored_call_init(&s, c, slice_of(p->bytes.data + command->at, command->len));
	if (is_parsed) {
		resp_plan_add(piece, &s.call, command->dialect);
		plan_place_last(piece, (enum convoy_place)command->place);
		resp_call_fini(&s.call);
	}
	store_relaxed(&c->dialect, own);
	c->out.broken |= !is_parsed; /* its error has passed the earlier replies */
	return is_parsed;
}

/* NULL if memory is out. */
static struct resp_plan *
make_piece(const struct resp_plan *p, const struct recovery *r)
{
	const size_t end = convoy_member_end(p, r->first);
	struct resp_plan *piece = resp_plan_new(p->client);
	bool good = piece != NULL;

	for (size_t i = r->first; good && i < end; i++)
		good = copy_command(piece, p, i);
	if (!good || !copy_command(piece, p, plan_client_commands(p) + r->member) ||
	    piece->bytes.failed || piece->commands.failed || !convoy_claim_plan(p->client, piece)) {
		resp_plan_free(&piece);
		return NULL;
	}
	piece->programs.selects_in_block = p->programs.selects_in_block;
	plan_forgo_room(piece);
	receipt_continue(piece, p, r->answered == r->first && p->replies.len <= TXN_SHARE_FREE);
	return piece;
}

/* ---------------------------------------------------------------- replies */

static void
fail_commands(struct resp_plan *p, size_t count, const struct outcome *why)
{
	while (count-- > 0)
		plan_append_interrupted(p->client, why, &p->replies);
}

/* Whether REPLY, the first of a member, shows that the member was skipped or has to block. */
static bool
is_unanswered(const struct planned *command, struct slice reply)
{
	struct resp_element head;

	if (reply.len == 0)
		return true;
	return is_attempt(command) && resp_take(&reply, &head) && head.type == '_';
}

/* The piece of R is over, or could not be made. Appends its replies to those of P. */
static void
take_replies(struct resp_plan *p, struct recovery *r)
{
	const size_t end = convoy_member_end(p, r->first);
	const bool has_failed = r->piece == NULL || resp_plan_has_failed(r->piece);
	struct outcome why = {.kind = OUTCOME_NO_MEMORY};
	struct slice reply = {0};

	if (r->piece != NULL && txn_result(r->piece->txn, &why) == TXN_REFUSED) {
		ASSERT(r->piece->receipt.is_withdrawn); /* and it has found no receipt */
		return;
	}
	if (!has_failed) {
		reply = resp_plan_short_reply(r->piece);
		if (is_unanswered(plan_command_at(p, r->first), reply))
			return;
	}
	fail_commands(p, r->first - r->answered, &(struct outcome){.kind = OUTCOME_PEER_CHANGING});
	r->answered = end;
	if (has_failed) {
		fail_commands(p, end - r->first, &why);
		return;
	}
	buffer_append_counted(&p->replies, reply);
	for (size_t i = r->first + 1; i < end; i++)
		buffer_append_counted(&p->replies, resp_plan_short_reply(r->piece));
}

bool
receipt_recovery_run(struct resp_plan *p)
{
	struct recovery *r = p->receipt.recovery;

	ASSERT(r != NULL && p->client != NULL && !p->over);
	for (; r->member < p->receipt.count; r->member++) {
		if (r->piece == NULL)
			r->piece = make_piece(p, r);
		if (r->piece != NULL && !resp_plan_run(r->piece))
			return false;
		take_replies(p, r);
		resp_plan_free(&r->piece);
		r->first = convoy_member_end(p, r->first);
	}
	ASSERT(r->first == plan_client_commands(p));
	p->planned = r->answered;
	plan_skip_rest(p);
	p->joined = p->planned;
	txn_note_recovered(p->txn);
	receipt_recovery_end(p);
	return true;
}
