/* server/resp/slots/redirect.c: see redirect.h. */
#include "server/resp/slots/redirect.h"

#include <stdlib.h>

#include "server/command/await.h"
#include "server/command/outcome.h"
#include "server/command/routes.h"
#include "server/link/link.h"
#include "server/resp/announce.h"
#include "server/resp/impl.h"
#include "server/resp/plan/multi.h"
#include "server/resp/slots/local.h"
#include "server/settings/settings.h"

/* session->moved: the slots that were redirected since the client's input last ran empty. The client
 * will send those commands again, and no later command of the pipeline may pass them. */
struct moved_slots {
	uint64_t bits[SLOT_COUNT / 64];
	uint16_t watched; /* the slot of a WATCH among those commands */
	bool has_watch;   /* and the MULTI that it guards has not come yet */
};

/* Two of Redisson's polls for the slot map. */
#define UNKNOWN_PRIMARY_MS 10000u

enum verdict { STAYS, MOVES, MUST_FOLLOW };

/* Unless the verdict is STAYS. PRIMARY is set only with MOVES. */
struct target {
	unsigned slot;
	struct announced primary;
};

/* ---------------------------------------------------------------- the target */

/* With --minority=serve a node answers without a lease, but the majority may have another map. */
static bool
trusts_own_map(const struct cluster_worker *cw)
{
	return cw->standing == CLUSTER_ANSWERS && load_relaxed(&cw->cluster->settled) &&
	    !cluster_lacks_quorum(cw->cluster);
}

/* Whether C's client may be unable to follow a redirect to the node of L. Redisson forgets a node
 * without slots, and a MOVED to it stalls until the next poll. Redisson does not give its name, but
 * begins each connection with PING. A node without keys may be about to exit, so it keeps no client. */
static bool
may_not_know(const struct conn *c, const struct link *l)
{
	if (!c->session->has_pinged || c->session->library != NULL || link_promoted(l) == 0)
		return false;
	return cluster_has_keys(c->worker->cluster) &&
	    link_now(c->worker) - link_promoted(l) < UNKNOWN_PRIMARY_MS;
}

/* Whether a client may be sent to the primary of T's slot, which it then fills in. A node that had
 * this node's epoch serves the slot, or has a later epoch by now. So epochs rise along a chain of
 * redirects, and the chain has no cycle. */
static bool
find_primary(const struct conn *c, struct target *t)
{
	struct worker *w = c->worker;
	const unsigned node = topology_slot_primary(w->cluster->topology, t->slot);
	struct link *l = link_to(w, node);

	if (l == NULL || !trusts_own_map(w->cluster) || !link_confirms_epoch(l) ||
	    may_not_know(c, l))
		return false;
	announced_node(c, node, &t->primary);
	return t->primary.ports[PORT_CLUSTER] != 0;
}

/* A client would go on reading stale values here, although the others have quorum and it knows them.
 * So --minority=readonly applies to these ports only if an operator has chosen it. */
static bool
refuses_reads(const struct worker *w)
{
	return unlikely(w->cluster->standing == CLUSTER_READS) &&
	    !w->server->settings->given[SETTING_minority];
}

unsigned
redirect_count_staying(struct conn *c, const struct store_key *keys, unsigned n)
{
	if (refuses_reads(c->worker))
		return 0;
	for (unsigned i = 0; i < n; i++) {
		const struct slice name = slice_of(keys[i].data, keys[i].len);
		struct target t;

		t.slot = slot_of_key(key_name_parse(name).head);
		if (find_primary(c, &t))
			return i;
	}
	return n;
}

/* ---------------------------------------------------------------- the verdict */

/* False if routing does not show it. The name of a long key has KEY_NAME_MAX bytes. */
static bool
is_own_slot(const struct resp_call *call)
{
	struct worker *w = call->conn->worker;

	return redirect_follows_routes(call->conn) && call->key->len < KEY_NAME_MAX &&
	    command_routes(w)->primary(w, call->key, false) == ROUTE_LOCAL;
}

/* Whether CALL belongs to a transaction that has begun here. Its watches would not follow a client
 * to another node, where the transaction would run unguarded. */
static bool
is_pinned(const struct resp_call *call)
{
	const struct resp_multi *m = call->session->multi;

	return m != NULL && (m->watch != NULL || m->has_key);
}

/* Whether CALL is the first command with a key in a MULTI whose WATCH was redirected. */
static bool
follows_moved_watch(const struct resp_call *call)
{
	const struct resp_session *s = call->session;

	return s->moved != NULL && s->moved->has_watch && s->divert != NULL;
}

static bool
reads_from_replica(const struct resp_call *call)
{
	return local_is_full_replica(call->conn) && !(call->row->flags & CMD_WRITE);
}

static bool
was_moved(const struct resp_session *s, unsigned slot)
{
	return s->moved != NULL && (s->moved->bits[slot / 64] >> slot % 64 & 1);
}

static enum verdict
judge(const struct resp_call *call, struct target *t)
{
	const struct resp_session *s = call->session;
	const struct conn *c = call->conn;

	if (call->key == NULL || c->worker->cluster == NULL || s->was_paused ||
	    command_has_waited(c))
		return STAYS;
	/* ioredis repeats a transaction only if all of its errors are equal. */
	if (s->multi != NULL && s->multi->has_moved) {
		t->slot = s->multi->slot;
		return find_primary(c, t) ? MOVES : STAYS;
	}
	if (likely(s->moved == NULL) && (is_pinned(call) || is_own_slot(call)))
		return STAYS;
	if (follows_moved_watch(call)) {
		t->slot = s->moved->watched;
		return find_primary(c, t) ? MOVES : MUST_FOLLOW;
	}
	t->slot = slot_of_key(call->argv[resp_key_index(call, 0)]);
	if (was_moved(s, t->slot))
		return !is_pinned(call) && find_primary(c, t) ? MOVES : MUST_FOLLOW;
	return !is_pinned(call) && !reads_from_replica(call) && find_primary(c, t) ? MOVES : STAYS;
}

bool
redirect_would_admit(const struct resp_call *call)
{
	struct target t;

	return judge(call, &t) == STAYS;
}

/* ---------------------------------------------------------------- its effects */

static bool
ends_input(const struct resp_call *call)
{
	return call->cmd->resp.is_last && !call->conn->worker->more_input;
}

/* False if memory is out. */
static bool
remember(const struct resp_call *call, unsigned slot)
{
	struct resp_session *s = call->session;

	if (s->moved == NULL && (s->moved = calloc(1, sizeof(*s->moved))) == NULL)
		return false;
	s->moved->bits[slot / 64] |= UINT64_C(1) << slot % 64;
	if (call->cmd->op == OP_RESP_WATCH && s->divert == NULL) {
		s->moved->watched = (uint16_t)slot;
		s->moved->has_watch = true;
	}
	return true;
}

static void
note_queued(struct resp_session *s, enum verdict verdict, const struct target *t)
{
	s->multi->has_key = true;
	if (verdict == MOVES) {
		s->multi->has_moved = true;
		s->multi->slot = (uint16_t)t->slot;
	}
	if (s->moved != NULL)
		s->moved->has_watch = false;
}

/* A muted client does not see the error, so its next WAIT reports the lost write. */
static void
refuse(const struct resp_call *call, enum verdict verdict, const struct target *t)
{
	struct conn *c = call->conn;

	if (verdict == MOVES) {
		counter_add(c->worker, redirects, 1);
		(void)resp_refuse(call, "MOVED %u %s:%u", t->slot, t->primary.host,
		    (unsigned)t->primary.ports[PORT_CLUSTER]);
	} else {
		(void)resp_refuse(call,
		    "TRYAGAIN an earlier command of this pipeline was redirected: nothing was changed");
	}
	if (call->session->drops_output && (call->row->flags & CMD_WRITE))
		outcome_lose_write(c);
}

bool
redirect_admit(const struct resp_call *call)
{
	struct resp_session *s = call->session;
	struct target t;
	enum verdict verdict = judge(call, &t);

	redirect_end_wait(call->conn);
	s->has_pinged |= call->cmd->op == OP_RESP_PING;
	if (call->key != NULL && call->conn->worker->cluster != NULL &&
	    refuses_reads(call->conn->worker) && !(call->row->flags & CMD_WRITE))
		return resp_refuse(call, "CLUSTERDOWN this node has no quorum");
	if (verdict != STAYS && !ends_input(call) && !remember(call, t.slot))
		verdict = STAYS;
	if (s->divert != NULL && call->key != NULL)
		note_queued(s, verdict, &t);
	if (unlikely(verdict != STAYS))
		refuse(call, verdict, &t);
	return verdict == STAYS;
}

void
redirect_pass(const struct resp_call *call)
{
	if (!ends_input(call))
		return;
	free(call->session->moved);
	call->session->moved = NULL;
}
