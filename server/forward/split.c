/* server/forward/split.c: splits the keys of a command by primary, and merges the replies in the
 * order of the keys. It also has the table forward_routes (server/command/routes.h).
 *
 * Keys of this node are answered at once. Consecutive keys of another node share a reply slot, and
 * each node is asked once for all of its keys (keys.c).
 */
#include "server/command/routes.h"
#include "server/forward/answer.h"
#include "server/forward/impl.h"
#include "server/forward/kinds.h"
#include "server/forward/readers.h"
#include "server/forward/request.h"
#include "server/forward/route.h"
#include "server/forward/share.h"
#include "server/forward/sync.h"
#include "server/replicate/replicate.h"
#include "server/replicate/wait.h"

/* Who answers a read of C for KEY, which OWNER owns: another node, or this one, ROUTE_LOCAL. */
static __attribute__((noinline)) int
other_reader(struct conn *c, struct store_key *key, int owner)
{
	if (!c->inner)
		return reader_of(c, key, owner);
	return reader_may_answer(c->worker, key, reader_right_of(c)) ? ROUTE_LOCAL : owner;
}

/* Who executes a command of C for KEY. With READS it changes nothing. */
static ALWAYS_INLINE int
executor_of(struct conn *c, struct store_key *key, bool reads)
{
	int owner = route(c->worker, key, reads);

	return likely(owner == ROUTE_LOCAL) || !reads ? owner : other_reader(c, key, owner);
}

/* ---------------------------------------------------------------- gets */

/* Answers keys of this node, the first of up to N; returns how many: 0 if the first is locked. NODES says whose they are. */
static unsigned
answer_run(struct conn *c, struct store_key *keys, const int *nodes, unsigned n,
    const struct key_plan *how)
{
	unsigned run = 1, done = 0;

	while (run < n && nodes[run] == ROUTE_LOCAL)
		run++;
	if (run > 1 && how->runs != NULL)
		done = how->runs->reads(c, how->form, keys, run);
	return done == 0 ? command_key_here(c, keys, how) : done;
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
static void
ask_nodes(struct conn *c, const struct store_key *keys, uint32_t remote, const int *nodes,
    const struct key_plan *how, struct segment *const *slots)
{
	while (remote != 0) {
		int node = nodes[__builtin_ctz(remote)];
		uint32_t mask = 0;

		for (uint32_t left = remote; left != 0; left &= left - 1)
			if (nodes[__builtin_ctz(left)] == node)
				mask |= left & -left;
		keys_ask(c, keys, mask, (unsigned)node, how, slots);
		remote &= ~mask;
	}
}

/* Answers up to N (at least 1) keys of gets, here or elsewhere; returns how many, which is fewer where the output
 * became full. */
static unsigned
dispatch_gets(struct conn *c, struct store_key *keys, unsigned n, const struct key_plan *how)
{
	struct worker *w = c->worker;
	struct segment *slots[WORKER_BATCH];
	int nodes[WORKER_BATCH], last = ROUTE_LOCAL;
	size_t weight = forward_weight(c), total = 0;
	bool reads = keys_only_read(how->op);
	uint32_t remote = 0;
	unsigned i = 0;

	if (how->runs != NULL)
		i = answer_own(c, keys, n, how);
	if (n - i > 1)
		route_prepare(w, keys + i, n - i);
	for (unsigned j = i; j < n; j++)
		nodes[j] = executor_of(c, &keys[j], reads);
	while (i < n && (i == 0 || !conn_full(c))) {
		if (nodes[i] == ROUTE_LOCAL) {
			const unsigned done = answer_run(c, keys + i, nodes + i, n - i, how);

			if (unlikely(done == 0))
				break;
			i += done;
			last = ROUTE_LOCAL;
			continue;
		}
		if (nodes[i] == last) {
			slots[i] = slots[i - 1];
			outq_slot_weigh(&c->out, slots[i], total += weight);
		} else {
			slots[i] = outq_slot(&c->out, &w->source, total = weight);
			if (slots[i] == NULL)
				return n;
		}
		remote |= UINT32_C(1) << i;
		last = nodes[i++];
	}
	ask_nodes(c, keys, remote, nodes, how, slots);
	return i;
}

/* ---------------------------------------------------------------- the table */

static bool
lacks_replicas(struct worker *w, const struct store_key *key)
{
	if (!replicate_refuses(w->cluster->replicate, key))
		return false;
	replicate_want_replica(w);
	return true;
}

static void
refused_silently(struct worker *w)
{
	replicate_fail_writer(w->cluster->replicate);
}

const struct command_routes forward_routes = {
    .prepare = route_prepare,
    .primary = route,
    .reader = other_reader,
    .is_marked = route_is_marked,
    .forward = forward_request,
    .forward_value = relay_begin,
    .forward_unlink = keys_unlink,
    .split = dispatch_gets,
    .lacks_replicas = lacks_replicas,
    .refused_silently = refused_silently,
    .execute_replicated = sync_execute,
    .share = &forward_share_ops,
};
