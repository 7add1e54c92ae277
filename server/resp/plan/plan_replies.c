/* server/resp/plan/plan_replies.c: sends the replies or the error of a finished plan (plan.h). */
#include <stdio.h>
#include <string.h>

#include "server/command/command.h"
#include "server/command/delivery.h"
#include "server/core/worker.h"
#include "server/resp/item.h"
#include "server/resp/plan/plan_impl.h"
#include "server/resp/types/pops.h"
#include "server/settings/settings.h"

bool
resp_plan_has_failed(const struct resp_plan *p)
{
	struct outcome why;

	return txn_result(p->txn, &why) != TXN_DONE || p->replies.failed;
}

bool
resp_plan_has_begun(const struct resp_plan *p)
{
	return p != NULL && p->started && (p->over || !txn_is_idle(p->txn));
}

/* Whether a reply of P may contain popped data. If several commands ran on several primaries, their
 * replies are not joined yet, so this assumes that one does. */
static bool
may_have_data(const struct resp_plan *p)
{
	const struct slice all[] = {buffer_bytes(&p->replies), txn_peek_replies(p->txn)};
	struct slice reply;

	for (unsigned i = 0; i < 2; i++)
		for (struct slice rest = all[i]; slice_take_counted(&rest, &reply);)
			if (delivery_has_data(reply))
				return true;
	for (size_t key = 0; plan_client_commands(p) > 1 && key < p->keys; key++)
		if (txn_part_of(p->txn, key) != 0)
			return true;
	return false;
}

/* Each pop of a convoy counts as a request of its own, even if it may have been skipped. */
static void
count_undelivered(const struct resp_plan *p, enum delivery_failure why)
{
	delivery_fail(p->worker, why);
	for (size_t i = 1; p->programs.is_convoy && i < plan_client_commands(p); i++)
		if (plan_command_at(p, i)->pops != POPS_NOTHING)
			delivery_fail(p->worker, why);
}

void
plan_check_delivery(const struct resp_plan *p)
{
	struct outcome why;
	enum txn_result result;

	if (!delivery_is_guarded(p->worker))
		return;
	result = txn_result(p->txn, &why);
	if (result == TXN_INTERRUPTED && p->is_move)
		return; /* see txn_secure_next: one of the keys has the element */
	if (result == TXN_INTERRUPTED || result == TXN_UNCONFIRMED)
		count_undelivered(p, p->client != NULL ? DELIVERY_FAILED : DELIVERY_CLOSED);
	else if (result == TXN_DONE && txn_has_written(p->txn) &&
	    (p->client == NULL || delivery_is_given_up(p->client, p->begun)) && may_have_data(p))
		count_undelivered(p, DELIVERY_CLOSED);
}

#define INTERRUPTED_MAX (OUTCOME_TEXT_MAX + 80)

/* Cuts "nothing was changed" from the text of WHY, because earlier writes may have been applied. */
static void
explain_interrupted(struct conn *c, const struct outcome *why, char error[INTERRUPTED_MAX])
{
	static const char claim[] = ": nothing was changed";
	char text[OUTCOME_TEXT_MAX];
	const struct slice reason = outcome_text(why, text);
	const char *end = memmem(reason.ptr, reason.len, claim, sizeof(claim) - 1);

	outcome_count(c, why->kind);
	(void)snprintf(error, INTERRUPTED_MAX,
	    "%s interrupted, and any of the writes may have been applied: %.*s",
	    c->worker->server->settings->retryable_errors && outcome_is_outage(why->kind)
		? "LOADING"
		: "ERR",
	    (int)(end != NULL ? (size_t)(end - reason.ptr) : reason.len), reason.ptr);
}

void
resp_reply_interrupted(struct conn *c, const struct outcome *why)
{
	char error[INTERRUPTED_MAX];

	explain_interrupted(c, why, error);
	resp_error(c, "%s", error);
}

void
plan_append_interrupted(struct conn *c, const struct outcome *why, struct buffer *replies)
{
	const size_t begin = buffer_begin_counted(replies);
	char error[INTERRUPTED_MAX];

	explain_interrupted(c, why, error);
	buffer_printf(replies, "-%s\r\n", error);
	buffer_end_counted(replies, begin);
}

void
resp_plan_reply_failure(struct resp_plan *p, bool is_portion)
{
	struct outcome why;
	const enum txn_result result = txn_result(p->txn, &why);

	ASSERT(p->over);
	if (result == TXN_DONE)
		why.kind = OUTCOME_NO_MEMORY;
	if (result != TXN_CONFLICT && p->client->session != NULL &&
	    p->client->session->drops_output && outcome_loses_write(why.kind))
		outcome_lose_write(p->client);
	if (result == TXN_CONFLICT)
		resp_null_array(p->client);
	else if (!is_portion && result == TXN_REFUSED && why.kind == OUTCOME_NO_MEMORY && p->writes)
		(void)item_reply_refusal(p->client, STORE_NO_MEMORY);
	else if (!is_portion && (result == TXN_REFUSED || result == TXN_UNCONFIRMED))
		outcome_reply(p->client, (struct reply_to){0}, why);
	else
		resp_reply_interrupted(p->client, &why);
}

/* Returns the next piece of the replies. Those of earlier rounds come first, then those of the last
 * round. A gathered command is always the last of its round, so its reply is made last. */
static struct slice
next_output(struct resp_plan *p)
{
	struct slice piece = SLICE_LITERAL("");

	ASSERT(p->over);
	if (p->unsent.len == 0 && plan_has_pieces(p))
		return plan_next_piece(p);
	if (p->unsent.len == 0) {
		ASSERT(p->gathering.stage != STAGE_NONE);
		buffer_fini(&p->replies);
		gathering_advance(p);
		p->unsent = buffer_bytes(&p->replies);
	}
	if (p->replies.failed || !slice_take_counted(&p->unsent, &piece))
		p->client->out.broken = true;
	return piece;
}

bool
resp_plan_reply_next(struct resp_plan *p)
{
	do {
		size_t n;

		if (p->piece.len == 0)
			p->piece = next_output(p);
		n = p->piece.len < OUTQ_BLOCK ? p->piece.len : OUTQ_BLOCK;
		resp_raw(p->client, slice_of(p->piece.ptr, n));
		slice_advance(&p->piece, n);
		if (p->piece.len == 0 && p->elements == 0)
			return true;
	} while (!conn_full(p->client));
	p->worker->yield.is_due = true;
	return false;
}

enum report_result
resp_plan_report(struct resp_plan *p)
{
	if (!resp_plan_run(p))
		return REPORT_PAUSE;
	if (!resp_plan_has_failed(p))
		return resp_plan_reply_next(p) ? REPORT_DONE : REPORT_MORE;
	resp_plan_reply_failure(p, false);
	return REPORT_DONE;
}

/* A skipped command has an empty reply. A failed plan counts as skipped if it cannot have written,
 * unless it has lost its node: its script may be what made that node fail. */
bool
resp_plan_has_skipped(struct resp_plan *p)
{
	struct outcome why;

	if (resp_plan_has_failed(p))
		return !txn_has_lost_node(p->txn) &&
		    (!p->writes || txn_result(p->txn, &why) == TXN_REFUSED);
	p->piece = next_output(p);
	return p->piece.len == 0;
}

struct slice
resp_plan_short_reply(struct resp_plan *p)
{
	return next_output(p);
}
