/* t/membership/judge_health.c: what the cluster must be able to do during and after faults. See
 * judge.h. */
#include "cluster/agreement/ballots.h"
#include "server/replicate/state.h"
#include "t/membership/judge.h"

#include "cluster/holders.h"

/* A client pauses this long before it repeats requests that have failed. */
#define RETRY_MS 100u

/* All nodes have their keys back this long after the last fault is healed. */
#define FAIL_BACK (30 * SECOND)

/* After several failures, a key with a complete holder is served within this time. */
#define HELD_MS (4 * JUDGE_WRITABLE_MS)

/* A replica has a write this long after its acknowledgement. */
#define REPLICATED (2 * SECOND)

static bool
is_pending(const struct judge *j, uint32_t keys)
{
	for (unsigned key = 0; key < JUDGE_KEYS; key++)
		if ((keys >> key & 1) && j->clients[key].begun > 0)
			return true;
	return false;
}

/* Returns the KEYS for which the request has not succeeded. */
static uint32_t
attempt(struct judge *j, unsigned node, uint32_t keys, enum judge_request request,
    unsigned milliseconds)
{
	uint64_t end = j->all->now + milliseconds * MILLISECOND;
	bool last;

	do {
		last = j->all->now >= end;
		judge_send(j, node, keys, request);
		while (is_pending(j, keys))
			judge_step(j, NEVER);
		for (unsigned key = 0; key < JUDGE_KEYS; key++)
			keys &= ~((uint32_t)j->clients[key].succeeded << key);
		if (keys == 0)
			return 0;
		judge_run(j, RETRY_MS);
	} while (!last);
	return keys;
}

static void
expect_none(struct judge *j, uint32_t keys, enum judge_request request, unsigned milliseconds)
{
	if (keys == 0)
		return;
	judge_fail(j, (unsigned)__builtin_ctz(keys),
	    "unavailable: k%d cannot be %s at %c for %u ms", __builtin_ctz(keys),
	    request == JUDGE_GET ? "read" : "written",
	    'a' + j->clients[__builtin_ctz(keys)].connection.node, milliseconds);
}

void
judge_insist(struct judge *j, unsigned node, uint32_t keys, enum judge_request request,
    unsigned milliseconds)
{
	expect_none(j, attempt(j, node, keys, request, milliseconds), request, milliseconds);
}

/* ---------------------------------------------------------------- during faults */

static bool
is_up(const struct whole_node *n)
{
	return whole_is_running(n) && n->phase <= WHOLE_SERVES && n->pause_for == 0;
}

/* Whether NODE reaches a majority of the voters that it knows, and every node that those reach. */
static bool
has_majority(const struct whole *a, unsigned node)
{
	const struct map *map = a->nodes[node].keeper.agreement.voter.vote.map;
	unsigned reached = 0;

	for (unsigned i = 0; i < a->options.count; i++) {
		const struct whole_node *n = &a->nodes[i];

		if (!is_up(n) || whole_is_apart(a, node, i))
			continue;
		for (unsigned k = 0; k < a->options.count; k++)
			if (is_up(&a->nodes[k]) && !whole_is_apart(a, i, k) &&
			    whole_is_apart(a, node, k))
				return false;
		/* A node that has lost its file is not the voter that it was. */
		for (unsigned v = 0; v < map->voter_count; v++)
			reached += map->voters[v].node == n->id &&
			    map->voters[v].id == n->keeper.agreement.voter.vote.id;
	}
	return 2 * reached > map->voter_count;
}

/* Under -M a set may fail for lack of memory. */
static enum judge_request
probe_of(const struct judge *j)
{
	return j->all->options.no_eviction ? JUDGE_DELETE : JUDGE_SET;
}

bool
judge_check_writable(struct judge *j, unsigned milliseconds)
{
	struct whole *a = j->all;
	unsigned first = (unsigned)random_below(&a->r, a->options.count);

	for (unsigned i = 0; i < a->options.count; i++) {
		unsigned node = (first + i) % a->options.count;

		if (!is_up(&a->nodes[node]) || !has_majority(a, node))
			continue;
		whole_note(a, "%c has a majority, so it must accept writes", 'a' + node);
		judge_insist_after_failure(j, node, JUDGE_HOT, JUDGE_SET_PLAIN, milliseconds);
		return true;
	}
	return false;
}

/* Whether NODE can rely on HOLDER. */
static bool
is_serving(const struct judge *j, unsigned node, const struct topology_node *holder)
{
	const unsigned i = (unsigned)(holder->name.ptr[0] - 'a');

	return holder->eligible && is_up(&j->all->nodes[i]) && !whole_is_apart(j->all, node, i) &&
	    !(j->refusing >> i & 1);
}

static uint32_t
keys_with_holder(const struct judge *j, unsigned node)
{
	const struct topology *t = j->all->nodes[node].cluster->topology;
	uint32_t keys = 0;
	unsigned out = 0;

	/* An incomplete holder can prevent the drain of a node whose disk fails. */
	for (unsigned i = 0; i < j->all->options.count; i++)
		if (j->all->nodes[i].disk.failing != 0 && (j->refusing & ~(1u << i)) != 0)
			return 0;
	for (unsigned i = 0; i < topology_count(t); i++)
		out += !is_serving(j, node, topology_node(t, i)) || topology_node(t, i)->awaited;
	for (unsigned key = 0; key < JUDGE_KEYS && out <= 2; key++) {
		uint16_t holders[TOPOLOGY_HOLDERS_MAX];

		(void)topology_copies(t, j->points[key], holders);
		for (unsigned i = 0; i < topology_regular_copies(t, j->points[key]); i++)
			keys |= (uint32_t)is_serving(j, node, topology_node(t, holders[i])) << key;
	}
	return keys;
}

/* A holder can refuse a write meanwhile. */
static void
insist_on_held(struct judge *j, unsigned node, uint32_t keys, enum judge_request request)
{
	const unsigned refusing = j->refusing;

	keys = attempt(j, node, keys, request, HELD_MS);
	if (j->refusing != refusing)
		keys &= keys_with_holder(j, node);
	expect_none(j, keys, request, HELD_MS);
}

void
judge_insist_after_failure(struct judge *j, unsigned node, uint32_t keys,
    enum judge_request request, unsigned milliseconds)
{
	keys = attempt(j, node, keys, request, milliseconds);
	if (keys != 0 && j->refusing != 0 && __builtin_popcount(j->refusing | j->failed) > 1)
		insist_on_held(j, node, keys & keys_with_holder(j, node), request);
	else
		expect_none(j, keys, request, milliseconds);
}

void
judge_check_held_keys(struct judge *j)
{
	for (unsigned node = 0; node < j->all->options.count; node++) {
		if (!is_up(&j->all->nodes[node]) || !has_majority(j->all, node))
			continue;
		insist_on_held(j, node, keys_with_holder(j, node), JUDGE_GET);
		insist_on_held(j, node, keys_with_holder(j, node) & JUDGE_HOT, JUDGE_SET_PLAIN);
		return;
	}
}

/* ---------------------------------------------------------------- after faults */

/* Just after a partition or a disk fault, the voters may still be about to fail N over. */
static bool
may_fail_over(struct whole *a, const struct whole_node *n)
{
	for (unsigned i = 0; i < a->options.count; i++) {
		struct keeper_process *k = &a->nodes[i].keeper;

		if (k->checked < agreement_peer(&k->agreement, n->id)->unfit_until)
			return true;
	}
	return votes_figures(n->cluster).lease_us * 1000 < n->cluster->lease / 4;
}

/* Whether a voter has accepted a topology that takes keys from the node INDEX, and awaits the
 * decision. If another voter fails now, the rest must assume that it has accepted too. */
static bool
is_voted_out(const struct whole *a, unsigned index)
{
	for (unsigned i = 0; i < a->options.count; i++) {
		const struct voter *v = &a->nodes[i].keeper.agreement.voter;

		if (v->vote.proposal != NULL && map_set_has(&v->losers, index))
			return true;
	}
	return false;
}

/* Whether all nodes are ready, and own keys by the same topology. */
static bool
is_calm(struct whole *a)
{
	const struct topology *first = a->nodes[0].cluster->topology;

	for (unsigned i = 0; i < a->options.count; i++) {
		const struct whole_node *n = &a->nodes[i];
		const struct topology *t = n->cluster->topology;

		if (!n->ready || (a->options.replicas > 0 && !votes_rule(n->cluster)) ||
		    topology_epoch(t) != topology_epoch(first) ||
		    topology_count(t) != a->options.count || !topology_node(t, i)->eligible ||
		    is_voted_out(a, i) ||
		    (a->options.durable &&
			(topology_replaced(t) > 0 || n->cluster->thread->settle.lost ||
			    replicate_has_refused(n->cluster->replicate) || may_fail_over(a, n))) ||
		    !settle_has_caught_up(n->cluster->thread))
			return false;
	}
	return true;
}

/* Whether `ringctl status` advises the operator to free memory. */
static bool
asks_for_room(const struct cluster *cl)
{
	const struct room *room = &cl->thread->room;

	return room->is_awaited || (room->reason != NULL && replicate_has_refused(cl->replicate));
}

void
judge_make_room(struct judge *j)
{
	if (j->all->options.large_list)
		return;
	for (unsigned i = 0; i < j->all->options.count; i++) {
		const struct cluster *cl = j->all->nodes[i].cluster;

		if (cl == NULL || !asks_for_room(cl))
			continue;
		judge_insist(j, JUDGE_ANY_NODE, JUDGE_ALL, JUDGE_GET, JUDGE_WRITABLE_MS);
		if (j->all->options.durable)
			judge_insist(
			    j, JUDGE_ANY_NODE, JUDGE_HOT, JUDGE_SET_PLAIN, JUDGE_WRITABLE_MS);
		judge_send_flush(j, JUDGE_ANY_NODE);
		judge_run(j, 500);
	}
}

void
judge_await_calm(struct judge *j)
{
	uint64_t end = j->all->now + FAIL_BACK;

	while (!is_calm(j->all) || judge_placement_is_pending(j)) {
		if (j->all->now >= end)
			judge_fail(j, JUDGE_KEYS, "unsettled: not all nodes have their keys back");
		if (j->all->options.durable || j->placement.due != NEVER)
			judge_make_room(j);
		judge_run(j, 40);
	}
	j->refusing = 0;
	j->calm_epoch = topology_epoch(j->all->nodes[0].cluster->topology);
}

/* Whether the nodes that have an item of KEY have the same, and are as many as they should be. */
static bool
is_replicated(const struct judge *j, unsigned key)
{
	const struct whole_options *o = &j->all->options;
	uint64_t first = 0;
	unsigned copies = 0;

	for (unsigned i = 0; i < o->count; i++) {
		char value[16];
		uint64_t version = judge_peek(j, i, key, value);

		if (version != 0 && first != 0 && version != first)
			return false;
		copies += version != 0;
		first = version != 0 ? version : first;
	}
	/* Whether the key may be missing is for the next read to judge. */
	if (copies <= o->replicas)
		return copies == 0 || o->small_memory != 0;
	return copies <= o->replicas + 1 + topology_stand_ins(j->all->nodes[0].cluster->topology);
}

static void
await_replicas(struct judge *j, uint32_t keys)
{
	uint64_t end = j->all->now + REPLICATED;

	for (unsigned key = 0; key < JUDGE_KEYS; key++)
		while ((keys >> key & 1) && !is_replicated(j, key)) {
			if (j->all->now >= end)
				judge_fail(j, key, "unsettled: the replicas of k%u differ", key);
			judge_run(j, 10);
		}
}

static void
await_clients(struct judge *j)
{
	for (size_t i = 0; i < sizeof(j->clients) / sizeof(j->clients[0]); i++)
		while (j->clients[i].begun > 0)
			judge_step(j, NEVER);
	for (unsigned i = 0; i < WHOLE_NODES; i++)
		while (j->pipelines[i].client.begun > 0)
			judge_step(j, NEVER);
}

void
judge_settle(struct judge *j)
{
	whole_note(j->all, "all faults are healed");
	/* A write needs a replica that has resynced. */
	if (j->all->options.durable)
		judge_await_calm(j);
	judge_insist(j, JUDGE_ANY_NODE, JUDGE_HOT, JUDGE_GET, JUDGE_WRITABLE_MS);
	judge_insist(j, JUDGE_ANY_NODE, JUDGE_HOT, JUDGE_SET_PLAIN, JUDGE_WRITABLE_MS);
	judge_insist(j, JUDGE_ANY_NODE, JUDGE_ALL, JUDGE_GET, JUDGE_WRITABLE_MS);
	judge_await_calm(j);
	j->rests = true;
	await_clients(j);
	write_history_settle(&j->history, judge_now(j));
	judge_insist(j, JUDGE_ANY_NODE, JUDGE_ALL, JUDGE_GET, JUDGE_WRITABLE_MS);
	j->undrained = 0;
	/* Under -M, nodes may have had no memory to replace the lost replicas. */
	if (!j->all->options.no_eviction) {
		j->failed = 0;
		j->disorderly = false;
	}
	judge_insist(j, JUDGE_ANY_NODE, JUDGE_HOT, probe_of(j), JUDGE_WRITABLE_MS);
	await_replicas(j, JUDGE_HOT);
	judge_insist(j, JUDGE_ANY_NODE, JUDGE_HOT, JUDGE_GET, JUDGE_WRITABLE_MS);
	j->rests = false;
	judge_queues_settle(j);
	if (j->all->options.large_list) {
		judge_list_expect_pops(j, 0, JUDGE_WRITABLE_MS);
		judge_list_audit(j);
	}
}
