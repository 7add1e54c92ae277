/* server/forward/hold.c: writes whose owner is lost wait for another owner, or for its return.
 *
 *	owner lost                                        --failover-wait later
 *	   |  writes wait; each tick looks for an owner      |  error; what comes later gets it at once
 *
 * The time counts from the loss of the link, not from the command, so that no client waits for a node that others have
 * waited for. What was sent and may be executed is not held: it ends with an error (ask.c). A waiting write keeps its
 * connection from being read, so there is one for each connection, beside those that were under way.
 */
#include "base/assert.h"
#include "base/atomics.h"
#include "server/core/dismiss.h"
#include "server/forward/impl.h"
#include "server/forward/request.h"
#include "server/settings/settings.h"

/* All writes that wait may have such a part of the memory for items. */
#define HELD_PART 16u

uint64_t
forward_node_awaited(struct worker *w, unsigned node, uint64_t otherwise)
{
	const struct link *l = link_to(w, node);
	uint64_t end;

	ASSERT(worker_is_own(w));
	if (node >= TOPOLOGY_NODES_MAX && w->cluster->standing != CLUSTER_ANSWERS) {
		end = w->cluster->lapsed + w->server->settings->failover_wait;
		return link_now(w) < end ? end : 0;
	}
	if (l != NULL && topology_node(w->cluster->topology, node)->awaited)
		return 0;
	if (l == NULL || link_lost(l) == 0)
		return forward_node_timed_out(w, node) ? 0 : otherwise;
	end = link_lost(l) + w->server->settings->failover_wait;
	return link_now(w) < end ? end : 0;
}

/* Counts the memory of F, unless too much is held already. */
static bool
count(struct forward *f)
{
	struct worker *w = f->conn->worker;
	struct forward_worker *fw = w->cluster->forward;
	size_t most =
	    load_relaxed(&w->server->settings->memory_limit) / HELD_PART / w->server->worker_count;

	if (f->held)
		return true;
	if (fw->held + f->capacity > most)
		return false;
	fw->held += f->capacity;
	f->held = true;
	return true;
}

void
forward_hold(struct forward *f)
{
	struct worker *w = f->conn->worker;
	uint64_t end = forward_node_awaited(w, f->node, f->deadline);

	ASSERT(f->state == FORWARD_IDLE && !f->reads);
	if (!f->resendable || end == 0 || conn_is_dismissed(f->conn)) {
		forward_fail_later(f, OUTCOME_PEER_DOWN);
	} else if (!count(f)) {
		forward_fail_later(f, OUTCOME_PEER_CROWDED);
	} else {
		f->deadline = end;
		forward_retry_later(f, OUTCOME_PEER_DOWN);
	}
}

void
forward_unhold(struct forward *f)
{
	struct forward_worker *fw = f->conn->worker->cluster->forward;

	ASSERT(f->held && fw->held >= f->capacity);
	fw->held -= f->capacity;
	f->held = false;
	f->deadline = 0;
}
