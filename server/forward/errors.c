/* server/forward/errors.c: requests that end without an answer: the client gets an error in its place, which names
 * the node. If the client wants no reply to a write, its next `wait` reports the failure. */
#include "base/assert.h"
#include "base/log.h"
#include "base/log_limit.h"
#include "server/command/delivery.h"
#include "server/core/protocol.h"
#include "server/core/worker.h"
#include "server/forward/request.h"
#include "server/forward/unavailable.h"
#include "server/link/write_tracking.h"

void
forward_fail_slot(struct forward *f, struct segment *slot, struct slice error, unsigned times)
{
	struct conn *c = f->conn;
	struct outq_source *src = &c->worker->source;

	ASSERT(f->state == FORWARD_IDLE && !f->partial);
	outq_slot_empty(src, slot);
	while (error.len > 0 && times-- > 0)
		(void)outq_fill(&c->out, src, slot, error.ptr, error.len);
	outq_slot_close(&c->out, src, slot);
}

void
forward_fail_one(struct forward *f, struct slice error)
{
	forward_fail_slot(f, f->slot, error, 1);
}

struct outcome
forward_outcome(const struct forward *f, enum outcome_kind error)
{
	return (struct outcome){.kind = error,
	    .peer = f->name != NULL ? forward_name_text(f->name) : SLICE_LITERAL(""),
	    .client = f->conn};
}

void
forward_trace(const struct forward *f, const char *decision, enum outcome_kind why)
{
	struct outcome outcome = {.kind = why};
	char text[OUTCOME_TEXT_MAX];
	const char *kind = "write";
	struct slice reason;

	if (!log_limit_admits((uintptr_t)decision + why))
		return;
	if (f != NULL) {
		outcome = forward_outcome(f, why);
		kind = f->reads ? "read" : "write";
	}
	reason = outcome_text(&outcome, text);
	log_debug("forwarding: %s %s: %.*s", kind, decision, (int)reason.len, reason.ptr);
}

static bool
may_have_run(const struct forward *f, enum outcome_kind error)
{
	return f->partial || error == OUTCOME_PEER_SILENT || error == OUTCOME_NOT_REPLICATED ||
	    error == OUTCOME_NOT_SYNCED;
}

void
forward_fail(struct forward *f, enum outcome_kind error)
{
	struct conn *c = f->conn;
	const struct outcome outcome = unavailable_explain(c->worker, forward_outcome(f, error));
	char reply[OUTCOME_REPLY_MAX];
	const char *end =
	    f->silent ? reply : protocol_of(c)->write_outcome(reply, &f->reply_to, &outcome);

	ASSERT(worker_is_own(c->worker));
	forward_trace(f, "fails", error);
	outcome_count(c, error);
	f->error = (uint8_t)error;
	if (error != OUTCOME_PEER_TOO_OLD) /* the front end asks again in another protocol */
		counter_add(c->worker, forward_errors, 1);
	if (!f->reads && outcome_loses_write(error) &&
	    (end == reply || (f->slot != NULL && outq_slot_discards(f->slot))))
		write_tracking_lose(c);
	if (delivery_is_pop(f->reply_to.op) && may_have_run(f, error))
		delivery_fail(c->worker, DELIVERY_FAILED);
	if (f->partial) {
		forward_break(c);
		return;
	}
	forward_withdraw(f);
	forward_rewind(f);
	f->ops->fail(f, slice_of(reply, (size_t)(end - reply)));
	if (c->out.broken)
		forward_break(c);
	else
		forward_end(f);
}
