/* server/forward/split.c: splits the keys of a command by primary, and merges the replies in the
 * order of the keys. It also has the table forward_routes (server/command/routes.h).
 *
 * Keys of this node are answered at once. Consecutive keys of another node share a reply slot, and
 * each node is asked once for all of its keys (keys.c).
 */
#include "server/command/routes.h"
#include "server/core/durable.h"
#include "server/forward/answer.h"
#include "server/forward/cached.h"
#include "server/forward/impl.h"
#include "server/forward/kinds.h"
#include "server/forward/pop_gate.h"
#include "server/forward/readers.h"
#include "server/forward/request.h"
#include "server/forward/route.h"
#include "server/forward/share.h"
#include "server/forward/sync.h"
#include "server/forward/unavailable.h"
#include "server/replicate/admission.h"
#include "server/replicate/replicate.h"
#include "server/replicate/reserve.h"
#include "server/replicate/wait.h"

/* Who answers a read of C for KEY, which OWNER owns: another node, or this one, ROUTE_LOCAL. */
static int
other_reader(struct conn *c, struct store_key *key, int owner)
{
	if (!c->inner)
		return reader_of(c, key, owner);
	return reader_may_answer(c->worker, key, reader_right_of(c)) ? ROUTE_LOCAL : owner;
}

/* ---------------------------------------------------------------- gets */

/* In place of a node: the near cache. */
enum { ROUTE_CACHED = ROUTE_LOCAL - 1 };

/* Answers the first of N keys of this node; returns how many: 0 if the first is locked. */
static ALWAYS_INLINE unsigned
answer_run(struct conn *c, struct store_key *keys, unsigned n, const struct key_plan *how)
{
	const unsigned done =
	    n > 1 && how->runs != NULL ? how->runs->reads(c, how->form, keys, n) : 0;

	return done == 0 ? command_key_here(c, keys, how) : done;
}

/* Opens *SLOT for the first of N keys of another node; returns for how many the output has room. */
static ALWAYS_INLINE unsigned
reserve_run(struct conn *c, unsigned n, size_t weight, struct segment **slot)
{
	while (unlikely(outq_bytes(&c->out) + (n - 1) * weight > CONN_OUTPUT_LIMIT) && n > 1 &&
	    !c->unthrottled)
		n--;
	*slot = outq_slot(&c->out, &c->worker->source, n * weight);
	return n;
}

/* Answers the first of N reads, as far as this node has the items and these show that it owns them: so most reads of an owner
 * ask neither the table of routes nor the ring. Returns how many; the others may be anybody's. */
static ALWAYS_INLINE unsigned
answer_own(struct conn *c, const struct store_key *keys, unsigned n, const struct key_plan *how)
{
	/* A single one has been looked for by the fast path. */
	if (n == 1 || unlikely(!route_is_marked(c->worker)))
		return 0;
	return how->runs->reads_own(c, how->form, keys, n);
}

/* Asks other nodes for those of KEYS whose bits are set in REMOTE: each node once. */
static ALWAYS_INLINE void
ask_nodes(struct conn *c, const struct store_key *keys, uint32_t remote, const int *nodes,
    const struct key_plan *how, struct segment *const *slots)
{
	while (remote != 0) {
		int node = nodes[__builtin_ctz(remote)];
		uint32_t mask = 0;

		for (uint32_t left = remote; left != 0; left &= left - 1)
			mask |= (uint32_t)(nodes[__builtin_ctz(left)] == node)
			    << __builtin_ctz(left);
		keys_ask(c, keys, mask, (unsigned)node, how, slots);
		remote &= ~mask;
	}
}

/* Answers up to N keys, here or at their NODES; returns how many. The CPU cannot predict a key's
 * node, so runs of keys with one node are found by bit operations. CACHED may be NULL. */
static ALWAYS_INLINE unsigned
answer_routed(struct conn *c, struct store_key *keys, unsigned n, const int *nodes,
    const struct key_plan *how, const struct cached_batch *cached)
{
	const size_t weight = forward_weight(c);
	struct segment *slots[WORKER_BATCH];
	uint32_t ends_run = UINT32_C(1) << (n - 1), remote = 0;
	unsigned i = 0, done;

	for (unsigned j = 1; j < n; j++) {
		ends_run |= (uint32_t)(nodes[j - 1] != nodes[j]) << (j - 1);
		slots[j] = NULL;
	}
	do {
		const unsigned run = (unsigned)__builtin_ctz(ends_run >> i) + 1;

		if (nodes[i] == ROUTE_LOCAL) {
			done = answer_run(c, keys + i, run, how);
		} else if (cached != NULL && nodes[i] == ROUTE_CACHED) {
			done = cached_answer(cached, c, keys, i, run, how);
		} else {
			done = reserve_run(c, run, weight, &slots[i]);
			if (unlikely(slots[i] == NULL))
				return n;
			remote |= (uint32_t)((UINT64_C(1) << done) - 1) << i;
		}
		i += done;
	} while (i < n && done > 0 && !conn_full(c));
	ask_nodes(c, keys, remote, nodes, how, slots);
	return i;
}

static void
set_nodes(int *nodes, uint32_t mask, int node)
{
	for (; mask != 0; mask &= mask - 1)
		nodes[__builtin_ctz(mask)] = node;
}

/* Answers up to N reads on a node with a near cache. NODES are their primaries. */
static __attribute__((noinline)) unsigned
answer_near(
    struct conn *c, struct store_key *keys, unsigned n, int *nodes, const struct key_plan *how)
{
	struct cached_batch cached;

	cached_begin(&cached, c, keys, nodes, n);
	if (cached.hits == (UINT64_C(1) << n) - 1)
		return cached_answer(&cached, c, keys, 0, n, how);
	set_nodes(nodes, cached.hits, ROUTE_LOCAL); /* they need no reader */
	if (!command_reads_primary(c))
		readers_of(c, keys, n, nodes);
	set_nodes(nodes, cached.hits, ROUTE_CACHED);
	n = answer_routed(c, keys, n, nodes, how, &cached);
	cached_end(&cached, c);
	return n;
}

/* command_routes.split. */
static unsigned
dispatch_gets(struct conn *c, struct store_key *keys, unsigned n, const struct key_plan *how)
{
	const unsigned own = how->runs != NULL ? answer_own(c, keys, n, how) : 0;
	const bool any = keys_only_read(how->op) && !command_reads_primary(c);
	int nodes[WORKER_BATCH];

	if (own == n || (own > 0 && conn_full(c)))
		return own;
	route_all(c->worker, keys + own, n - own, any, nodes);
	if (unlikely(c->worker->near != NULL) && keys_only_read(how->op))
		return own + answer_near(c, keys + own, n - own, nodes, how);
	if (any)
		readers_of(c, keys + own, n - own, nodes);
	return own + answer_routed(c, keys + own, n - own, nodes, how, NULL);
}

/* ---------------------------------------------------------------- the table */

/* Whether the replicas of a durable cluster block a write of KEY, FOR_TOO_LONG or not. */
static bool
is_blocked(struct worker *w, const struct store_key *key, bool for_too_long)
{
	uint64_t waited;

	if (!DURABLE_TOPOLOGY(ADMISSION, w->cluster->topology) ||
	    !admission_is_closed(w->cluster->replicate, key, &waited))
		return false;
	replicate_want_replica(w);
	return (waited >= w->server->settings->failover_wait) == for_too_long;
}

static bool
awaits_replicas(struct worker *w, const struct store_key *key)
{
	return is_blocked(w, key, false);
}

static bool
lacks_replicas(struct worker *w, const struct store_key *key)
{
	if (!replicate_refuses(w->cluster->replicate, key))
		return is_blocked(w, key, true);
	replicate_want_replica(w);
	return true;
}

static enum pool_room
room(struct worker *w, const struct store_key *key, bool anywhere)
{
	return reserve_room(w->cluster->replicate, key, anywhere);
}

static struct route_view
view_of(const struct worker *w)
{
	const struct cluster_worker *cw = w->cluster;

	return (struct route_view){
	    topology_epoch(cw->topology), cw->next, (uint8_t)cw->standing, cw->given};
}

const struct command_routes forward_routes = {
    .view = view_of,
    .prepare = route_prepare,
    .primary = route,
    .reader = other_reader,
    .answers = link_node_answers,
    .is_marked = route_is_marked,
    .forward = forward_request,
    .forward_value = relay_begin,
    .forward_unlink = keys_unlink,
    .split = dispatch_gets,
    .execute_cached = cached_execute,
    .read_cached = cached_read,
    .lacks_replicas = lacks_replicas,
    .room = room,
    .awaits_replicas = awaits_replicas,
    .delays_pop = pop_gate_delays,
    .refuses_pop = pop_gate_refuses,
    .is_durable = unavailable_is_error,
    .refused_silently = replicate_fail_conn,
    .execute_replicated = sync_execute,
    .win_begin = sync_win_begin,
    .win_end = sync_win_end,
    .has_won = sync_has_won,
    .share = &forward_share_ops,
};
