/* server/command/gate.h: the check that a key's primary makes before it changes the item.
 *
 * It covers every change that a client makes to one item, with or without a cluster: commands in
 * all protocols, forwarded or not, and the removal that follows a refused set. It does not cover
 * replicated writes, evictions, expiry and flushes.
 *
 * The worker that executes the change calls all functions.
 */
#ifndef SERVER_COMMAND_GATE_H
#define SERVER_COMMAND_GATE_H

#include <stdbool.h>

#include "proto/command.h"
#include "server/command/outcome.h"
#include "server/core/worker.h"
#include "server/settings/settings.h"

enum gate_change {
	GATE_WRITE, /* a command that stores, changes or deletes */
	GATE_POP,   /* a write whose reply has what it removes: see delivery.h */
	GATE_TOUCH, /* a read that may change more than the item's heat: gat, mg with T, N, R or E */
	GATE_UNLINK /* the item is removed because a new value for it was refused */
};

/* Why CHANGE must not be made to KEY, which this node owns; OUTCOME_OK if it may be made. */
enum outcome_kind gate_refusal(
    struct worker *w, enum gate_change change, const struct store_key *key);

/* With --durable: whether a write of KEY should wait for the disk or the replicas to catch up
 * (key_wait_delay). Ask this first: gate_refusal reports these faults only after a deadline. */
bool gate_delays(struct worker *w, enum gate_change change, const struct store_key *key);

/* Whether writes wait for the next sync, so that a long command had better stay in its socket
 * (await_delay). */
bool gate_is_crowded(struct worker *w);

/* Has the delayed writes try again: after a sync, or in a cluster at each tick. */
void gate_check(struct worker *w);

/* Whether CMD may be executed for KEY. If not, answers it, or has it wait (command_waits).
 * Commands that change nothing always pass. */
bool gate_passes(struct conn *c, const struct command *cmd, const struct store_key *key);

/* Whether all writes pass at this moment and are answered at once, so that a run of sets need not ask for each key. */
static inline bool
gate_is_open(const struct worker *w)
{
	return likely(!w->gates_writes &&
	    (w->cluster == NULL || (w->server->settings->min_replicas | w->checks_room) == 0));
}

/* Whether writes need replicas, which a standalone server never has. The importer's need none. */
bool gate_lacks_cluster(const struct worker *w);

#endif
