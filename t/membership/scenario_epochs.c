/* t/membership/scenario_epochs.c: the scenarios (scenarios.c) in which the node C stays a primary
 * while it misses an epoch, or becomes one while it is behind. Its workers hear nothing meanwhile, so
 * no resync hides a drop. */
#include "base/losses.h"
#include "server/replicate/replicate.h"
#include "t/membership/faults.h"

enum { A, B, C, D, E };

#define NODE(i) (1u << (i))

static const struct topology *
topology_at(const struct round *r, unsigned node)
{
	return r->all.nodes[node].cluster->topology;
}

static void
stall_links(struct round *r, bool stalled)
{
	struct whole_end *e;

	LIST_FOREACH(e, &r->all.nodes[C].ends, entry)
		e->stalled = stalled;
	r->all.nodes[C].worker_due = 0;
}

static void
run_stalled(struct round *r, unsigned milliseconds)
{
	while (milliseconds-- > 0) {
		stall_links(r, true);
		judge_run(&r->judge, 1);
	}
}

/* Has the voters decide a topology with the first COUNT nodes. */
static void
decide(struct round *r, size_t count)
{
	const struct topology *present = topology_at(r, A);
	struct topology_options options = *topology_options(present);
	struct topology_node nodes[WHOLE_NODES];
	struct topology *next;

	options.epoch++;
	for (unsigned i = 0; i < count; i++)
		nodes[i] = *topology_node(present, i);
	ASSERT(topology_of_nodes(&next, &options, nodes, count) == TOPOLOGY_OK);
	membership_thread_offer(r->all.nodes[A].cluster->thread, 0, topology_encode(next));
	topology_free(&next);
	for (unsigned ms = 0; topology_epoch(topology_at(r, A)) < options.epoch; ms++) {
		ASSERT(ms < 200);
		run_stalled(r, 1);
	}
}

static void
block(struct round *r, bool both_ways, bool blocked)
{
	for (unsigned i = 0; i < r->all.options.count; i++) {
		if (i == C)
			continue;
		whole_block(&r->all, C, i, blocked);
		if (both_ways)
			whole_block(&r->all, i, C, blocked);
	}
}

/* C's keeper gets no lease for two epochs. If it IS_DEAF, it does not even hear of them. */
static void
miss_two_epochs(struct round *r, size_t count, bool is_deaf)
{
	r->judge.rests = true;
	judge_run(&r->judge, 200);
	block(r, is_deaf, true);
	decide(r, count);
	decide(r, count);
	block(r, is_deaf, false);
}

static void
expect_items(struct round *r)
{
	char value[16];

	for (unsigned key = 0; key < JUDGE_KEYS; key++)
		if (((r->judge.nodes[C].keys & JUDGE_COLD) >> key & 1) &&
		    judge_peek(&r->judge, C, key, value) == 0)
			judge_fail(&r->judge, key, "lost: its primary has dropped it");
}

static void
expect_last_epoch(struct round *r)
{
	if (topology_epoch(topology_at(r, C)) != topology_epoch(topology_at(r, A)))
		judge_fail(&r->judge, JUDGE_KEYS, "unsettled: c lacks the last topology");
}

/* The keeper knows the missed topology, so the server needs no peer. */
void
keeper_skips_epoch(struct round *r)
{
	miss_two_epochs(r, r->all.options.count, false);
	run_stalled(r, 400);
	expect_last_epoch(r);
	expect_items(r);
	stall_links(r, false);
}

/* The server waits until a peer has sent the missed topology. */
void
keeper_misses_epoch(struct round *r)
{
	miss_two_epochs(r, r->all.options.count, true);
	run_stalled(r, 400);
	stall_links(r, false);
	for (unsigned ms = 0; ms < 300; ms++) {
		expect_items(r);
		judge_run(&r->judge, 1);
	}
	expect_last_epoch(r);
}

/* No peer sends the missed topology in time, so C drops its items. Returns the reported loss. */
static uint64_t
drop_after_unknown_epoch(struct round *r, size_t count)
{
	judge_note_failure(&r->judge, NODE(C), JUDGE_UNNOTICED);
	miss_two_epochs(r, count, true);
	losses_reset();
	run_stalled(r, 1300);
	stall_links(r, false);
	await_failover(r);
	return losses_total().items;
}

/* The first time, the replicas have the items. Then a dead one is removed in the missed epoch. */
void
missed_epoch_costs_last_copies(struct round *r)
{
	judge_fill(&r->judge, A, 500, 10);
	judge_run(&r->judge, 300);
	if (drop_after_unknown_epoch(r, WHOLE_NODES) > 0)
		judge_fail(&r->judge, JUDGE_KEYS, "lost: items that a replica has");
	judge_settle(&r->judge);
	act_kill(r, NODE(E), false);
	if (drop_after_unknown_epoch(r, E) == 0)
		judge_fail(&r->judge, JUDGE_KEYS, "lost: c has dropped last copies in silence");
	r->all.options.count = E;
}

/* C takes over from A, and drops items that B still has. Returns their keys. */
static uint32_t
promote_while_behind(struct round *r)
{
	const uint32_t own = r->judge.nodes[C].keys;
	const uint64_t epoch = r->judge.nodes[C].epoch;

	/* A primary takes back no item that is older than a deletion that it has forgotten. */
	r->judge.rests = true;
	judge_run(&r->judge, 200);
	judge_insist(&r->judge, A, JUDGE_ALL, JUDGE_SET, JUDGE_WRITABLE_MS);
	judge_fill(&r->judge, A, 500, 10);
	judge_run(&r->judge, 300);
	losses_reset();
	judge_note_failure(&r->judge, NODE(C), JUDGE_UNNOTICED);
	replicate_doubt(
	    r->all.nodes[C].cluster->replicate, r->all.nodes[A].cluster->node_id, SOURCE_BEHIND);
	act_kill(r, NODE(A), false);
	for (unsigned ms = 0; r->judge.nodes[C].epoch == epoch; ms++) {
		ASSERT(ms < 5000);
		run_stalled(r, 1);
	}
	return r->judge.nodes[C].keys & ~own & JUDGE_COLD;
}

static void
expect_loss_after_refill(struct round *r, unsigned items)
{
	stall_links(r, false);
	await_failover(r);
	expect_items(r);
	if (losses_total().items != items)
		judge_fail(&r->judge, JUDGE_KEYS, "lost: %u items, but %u are counted", items,
		    (unsigned)losses_total().items);
	act_start(r, NODE(A), KEEP_FILES);
}

void
dropped_items_return(struct round *r)
{
	(void)promote_while_behind(r);
	expect_loss_after_refill(r, 0);
}

/* Clients miss the dropped keys and create them again, which replaces B's copies. */
void
writes_precede_refill(struct round *r)
{
	const uint32_t keys = promote_while_behind(r);

	judge_send(&r->judge, C, keys, JUDGE_GET);
	run_stalled(r, 30);
	judge_send(&r->judge, C, keys, JUDGE_SET_PLAIN);
	run_stalled(r, 30);
	expect_loss_after_refill(r, (unsigned)__builtin_popcount(keys));
}

/* The replica B refuses writes, and releases its keys for a drain that the primary has proposed. The
 * primary then dies, and its failover needs a second release from B. */
void
primary_dies_in_drain(struct round *r)
{
	const struct agreement *a = &r->all.nodes[A].keeper.agreement;
	struct agreement *b = &r->all.nodes[B].keeper.agreement;

	act_fill_memory(r, A);
	for (unsigned ms = 0; ms < 6000 && (b->released == 0 || a->phase != AGREEMENT_PLANS); ms++)
		run_stalled(r, 1);
	act_kill(r, NODE(A), false);
	stall_links(r, false);
	/* B asks for a new epoch two leases after its release. Let the failover become due first. */
	judge_run(&r->judge, 1000);
	b->released_at += 900 * MILLISECOND;
	judge_check_held_keys(&r->judge);
	act_start(r, NODE(A), KEEP_FILES);
}

/* Confirmations do not wait for the drained C. So its failback must, even for the writes that A
 * makes in the millisecond in which it releases their keys. */
void
write_precedes_release(struct round *r)
{
	const uint32_t keys = r->judge.nodes[C].keys;

	r->judge.rests = true;
	for (unsigned turn = 0; turn < 8; turn++) {
		whole_mark(&r->all, B, C, false);
		judge_run(&r->judge, 200);
		/* These writes wait until C's keys are re-replicated. */
		judge_insist(&r->judge, A, keys, JUDGE_SET, JUDGE_WRITABLE_MS);
		judge_run(&r->judge, 1000);
		ASSERT(r->judge.nodes[C].keys == 0);
		judge_send(&r->judge, A, keys & r->judge.nodes[A].keys, JUDGE_SET_PLAIN);
		act_pause(r, A, false, WHOLE_EXECUTES);
		whole_mark(&r->all, B, C, true);
		judge_run(&r->judge, 30);
		whole_resume(&r->all, A);
		run_stalled(r, 50);
		stall_links(r, false);
		judge_await_calm(&r->judge);
		judge_insist(&r->judge, C, keys, JUDGE_GET, JUDGE_WRITABLE_MS);
	}
}

static uint64_t
replica_reads(const struct round *r)
{
	uint64_t sum = 0;

	for (unsigned node = A; node <= C; node++)
		sum += r->all.nodes[node].m.worker->counters.fallback_reads;
	return sum;
}

/* Every node is up while C is drained and fails back. A replica can lack the last writes of the
 * old primary and the first writes of the new one, so no replica may answer a read. */
void
reads_meet_handover(struct round *r)
{
	const uint32_t keys = r->judge.nodes[C].keys;
	const uint64_t before = replica_reads(r);

	r->judge.rests = true;
	for (unsigned turn = 0; turn < 6; turn++) {
		const bool is_eligible = turn % 2 == 1;

		whole_mark(&r->all, B, C, is_eligible);
		for (unsigned ms = 0; ms < 100; ms++) {
			for (unsigned node = A; node <= C; node++)
				judge_send(&r->judge, node, keys, JUDGE_GET);
			judge_run(&r->judge, 1);
		}
		judge_run(&r->judge, 1000);
		ASSERT((r->judge.nodes[C].keys != 0) == is_eligible);
	}
	if (replica_reads(r) != before)
		judge_fail(&r->judge, JUDGE_KEYS, "stale: a replica has answered in a handover");
}
