/* server/command/outcome.c: see outcome.h. */
#include "server/command/outcome.h"

#include <stdio.h>

#include "base/assert.h"
#include "server/command/routes.h"
#include "server/core/protocol.h"

static const struct {
	bool of_peer;
	const char *text;
} outcomes[] = {
#define OUTCOME(symbol, of_peer, text) [OUTCOME_##symbol] = {of_peer, text},
#include "server/command/tbl/outcomes.h"
#undef OUTCOME
};

struct slice
outcome_text(const struct outcome *outcome, char text[OUTCOME_TEXT_MAX])
{
	ASSERT(outcome->kind < sizeof(outcomes) / sizeof(outcomes[0]));
	if (outcome->kind == OUTCOME_REFUSED)
		return slice_of(outcome->why.ptr,
		    outcome->why.len < OUTCOME_TEXT_MAX ? outcome->why.len : OUTCOME_TEXT_MAX);
	if (outcome->kind == OUTCOME_NO_NODE && outcome->peer.len > 0) {
		(void)snprintf(text, OUTCOME_TEXT_MAX, "%s: waiting for %.*s",
		    outcomes[OUTCOME_NO_NODE].text, (int)outcome->peer.len, outcome->peer.ptr);
		return slice_of_string(text);
	}
	if (!outcomes[outcome->kind].of_peer)
		return slice_of_string(outcomes[outcome->kind].text);
	if (outcome->peer.len == 0)
		return slice_of_string(outcomes[OUTCOME_NO_NODE].text);
	(void)snprintf(text, OUTCOME_TEXT_MAX, "peer %.*s %s", (int)outcome->peer.len,
	    outcome->peer.ptr, outcomes[outcome->kind].text);
	return slice_of_string(text);
}

bool
outcome_loses_write(enum outcome_kind kind)
{
	return kind != OUTCOME_OK && kind != OUTCOME_REPLICAS && kind != OUTCOME_NOT_PERMITTED &&
	    kind != OUTCOME_NOT_REPLICATED && kind != OUTCOME_NOT_SYNCED &&
	    kind != OUTCOME_REPLY_TOO_LARGE;
}

bool
outcome_is_outage(enum outcome_kind kind)
{
	return (outcomes[kind].of_peer && kind != OUTCOME_PEER_TOO_OLD) ||
	    kind == OUTCOME_KEY_MOVED || kind == OUTCOME_NO_QUORUM || kind == OUTCOME_NO_NODE ||
	    kind == OUTCOME_NO_HOME || kind == OUTCOME_KEY_LOCKED || kind == OUTCOME_LOCKS_EXPIRED;
}

void
outcome_count(const struct conn *c, enum outcome_kind kind)
{
	if (kind == OUTCOME_TOO_FEW_REPLICAS || kind == OUTCOME_DISK_BEHIND ||
	    kind == OUTCOME_DISK_FULL || kind == OUTCOME_DISK_FAILED)
		counter_add(c->worker, gate_refusals, 1);
	else if (outcome_is_outage(kind) || kind == OUTCOME_NOT_SYNCED ||
	    kind == OUTCOME_NOT_INVALIDATED || kind == OUTCOME_TOO_MANY_MARKS)
		counter_add(c->worker, outage_errors, 1);
}

static _Thread_local const struct conn *loser;

bool
outcome_take_loss(const struct conn *c)
{
	const bool has_lost = loser == c;

	loser = NULL;
	return has_lost;
}

void
outcome_lose_write(struct conn *c)
{
	if (c->worker->cluster != NULL)
		command_routes(c->worker)->refused_silently(c);
	else
		c->unconfirmed = true;
}

void
outcome_reply(struct conn *c, struct reply_to to, struct outcome outcome)
{
	char reply[OUTCOME_REPLY_MAX];
	const char *end;

	outcome_count(c, outcome.kind);
	outcome.client = c;
	end = protocol_of(c)->write_outcome(reply, &to, &outcome);
	if (end > reply)
		outq_append_slice(
		    &c->out, &c->worker->source, slice_of(reply, (size_t)(end - reply)));
	if (!outcome_loses_write(outcome.kind))
		return;
	if (end > reply)
		loser = c;
	else
		outcome_lose_write(c);
}
