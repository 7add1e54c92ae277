/* t/membership/scenarios.c: directed scenarios, each of which is the shortest way to a stale value
 * or a lost write of one kind. All keys are set before a scenario, and the judge reads them after
 * it. See faults.h. */
#include "server/link/link.h"
#include "server/replicate/replicate.h"
#include "t/membership/faults.h"

enum { A, B, C };

#define NODE(i) (1u << (i))

/* A node that starts is ready within this time, unless it waits for a node that is partitioned. */
#define READY_MS 3000u

static void
insist(struct round *r, unsigned node, enum judge_request request)
{
	judge_insist(&r->judge, node, JUDGE_COLD, request, JUDGE_WRITABLE_MS);
}

static void
restart_cleanly(struct round *r, unsigned nodes)
{
	act_stop(r, nodes);
	act_start(r, nodes, KEEP_FILES);
	act_await_ready(r, nodes, READY_MS);
}

/* ---------------------------------------------------------------- stale values */

/* A paused node misses writes that have expired by the time of its resync. */
static void
overwrites_expire(struct round *r)
{
	act_pause(r, C, true, WHOLE_WAITS);
	await_failover(r);
	insist(r, A, JUDGE_SET_BRIEF);
	act_overflow_backlog(r, A);
	judge_run(&r->judge, 2000);
	whole_resume(&r->all, C);
}

/* A primary loses the link to one replica, and fails over only when it has lost the other link. */
static void
links_die_in_turn(struct round *r)
{
	act_partition(r, NODE(B), NODE(C), true);
	judge_send(&r->judge, B, r->judge.nodes[B].keys & JUDGE_COLD, JUDGE_SET_PLAIN);
	judge_run(&r->judge, 1700 + random_below(&r->all.r, 150));
	act_partition(r, NODE(B), NODE(A), true);
	await_failover(r);
	insist(r, C, JUDGE_GET);
	act_heal(r, NODE(B), NODE(A) | NODE(C), true);
}

/* A primary and its replica stop together, and clients use both until they have exited. */
static void
last_nodes_stop(struct round *r)
{
	act_pause(r, C, true, WHOLE_WAITS);
	judge_run(&r->judge, 800);
	judge_note_failure(&r->judge, NODE(A) | NODE(B), JUDGE_NOTICED);
	whole_stop(&r->all, A);
	whole_stop(&r->all, B);
	while (r->all.nodes[A].phase != WHOLE_DOWN && r->all.nodes[B].phase != WHOLE_DOWN &&
	    r->all.now < 30 * SECOND) {
		judge_run(&r->judge, 1);
		judge_pipelines_start(&r->judge);
	}
	act_kill(r, NODE(A) | NODE(B), false);
	act_start(r, NODE(A) | NODE(B), KEEP_FILES);
	whole_resume(&r->all, C);
}

static bool
is_re_replicated(const struct round *r, unsigned at)
{
	return topology_replaced(r->all.nodes[at].cluster->topology) > 0;
}

/* An extra replica is paused while it is dismissed. The other nodes write, and restart without
 * their state before its lease has ended. */
static void
dismissal_is_forgotten(struct round *r)
{
	act_pause(r, A, true, WHOLE_WAITS);
	while (!is_re_replicated(r, C) && r->all.now < 20 * SECOND)
		insist(r, B, JUDGE_SET);
	r->judge.rests = true;
	judge_run(&r->judge, 500);
	whole_resume(&r->all, A);
	judge_run(&r->judge, 100);
	while (r->judge.nodes[A].keys == 0 && r->all.now < 20 * SECOND)
		judge_run(&r->judge, 1);
	judge_run(&r->judge, 50);
	act_pause(r, C, true, WHOLE_WAITS);
	judge_run(&r->judge, 150);
	judge_send(&r->judge, A, JUDGE_COLD, JUDGE_SET);
	judge_run(&r->judge, 50);
	act_kill(r, NODE(A) | NODE(B), true);
	act_start(r, NODE(A) | NODE(B), KEEP_FILES);
	whole_resume(&r->all, C);
}

/* Every process that knew of the deletes ends while a node is partitioned. */
static void
deletes_are_forgotten(struct round *r)
{
	unsigned others = all_nodes(r) & ~NODE(A);

	act_partition(r, NODE(A), others, true);
	await_failover(r);
	insist(r, B, JUDGE_DELETE);
	for (unsigned i = B; i < r->all.options.count; i++)
		restart_cleanly(r, NODE(i));
	act_heal(r, NODE(A), others, true);
}

/* A memory file holds items that were deleted after it was saved. */
static void
memory_file_is_old(struct round *r)
{
	act_stop(r, NODE(C));
	insist(r, A, JUDGE_DELETE);
	judge_run(&r->judge, 500);
	restart_cleanly(r, all_nodes(r));
}

/* Every process that knew of a flush crashes while a node is down with its memory file. */
static void
flush_is_forgotten(struct round *r)
{
	act_stop(r, NODE(C));
	await_failover(r);
	judge_send_flush(&r->judge, A);
	await_failover(r);
	act_kill(r, NODE(A) | NODE(B), false);
	judge_run(&r->judge, 100);
	act_start(r, all_nodes(r), KEEP_FILES);
}

/* A replica cannot reach its primary, and both reach the third node. */
static void
replica_is_unreachable(struct round *r)
{
	act_partition(r, NODE(A), NODE(B), true);
	await_failover(r);
	judge_insist(&r->judge, C, JUDGE_ALL, JUDGE_SET_PLAIN, JUDGE_WRITABLE_MS);
	await_failover(r);
	for (unsigned node = A; node <= B; node++) {
		judge_send(&r->judge, node, JUDGE_ALL, JUDGE_GET);
		await_failover(r);
	}
	act_heal(r, NODE(A), NODE(B), true);
}

/* A partitioned node is asked to flush. */
static void
minority_flushes(struct round *r)
{
	act_partition(r, NODE(C), NODE(A) | NODE(B), true);
	await_failover(r);
	insist(r, A, JUDGE_SET);
	judge_send_flush(&r->judge, C);
	await_failover(r);
	act_heal(r, NODE(C), NODE(A) | NODE(B), true);
}

/* A node is asked to flush before it has noticed that its links are dead. */
static void
flush_meets_silence(struct round *r)
{
	act_partition(r, NODE(A), NODE(B) | NODE(C), true);
	judge_send_flush(&r->judge, A);
	await_failover(r);
	judge_send(&r->judge, B, JUDGE_COLD, JUDGE_GET);
	await_failover(r);
	act_heal(r, NODE(A), NODE(B) | NODE(C), true);
}

/* A paused node finds the first round of a flush in its socket, behind writes that followed it. */
static void
flush_arrives_late(struct round *r)
{
	struct whole_end *e;

	r->judge.rests = true;
	judge_run(&r->judge, 100);
	act_pause(r, B, true, WHOLE_WAITS);
	while (topology_node(r->all.nodes[C].cluster->topology, B)->eligible &&
	    r->all.now < 20 * SECOND)
		judge_run(&r->judge, 1);
	judge_run(&r->judge, 20);
	judge_send_flush(&r->judge, C);
	judge_run(&r->judge, 300);
	insist(r, A, JUDGE_SET_PLAIN); /* Psync=2 must fail while B is paused */

	/* A new link from C would replace the one with the frame. */
	act_pause(r, C, true, WHOLE_WAITS);
	LIST_FOREACH(e, &r->all.nodes[B].ends, entry)
		e->stalled = true;
	whole_resume(&r->all, B);
	judge_run(&r->judge, 150);
	LIST_FOREACH(e, &r->all.nodes[B].ends, entry)
		e->stalled = false;
	judge_run(&r->judge, 50);
	whole_resume(&r->all, C);
}

/* A primary owes a client's node nothing but the answer to a wait, because its replica is cut off. */
static void
primary_awaits_replica(struct round *r)
{
	const uint32_t keys = r->judge.nodes[B].keys & JUDGE_COLD, first = keys & -keys;

	r->judge.rests = true;
	act_partition(r, NODE(B), NODE(C), true);
	judge_insist(&r->judge, B, keys, JUDGE_SET_PLAIN, 0);
	judge_send(&r->judge, A, first, JUDGE_SET);
	for (unsigned milliseconds = 90; milliseconds < 140; milliseconds++) {
		judge_run(&r->judge, milliseconds == 90 ? 90 : 1);
		if (!link_answers(link_to(r->all.nodes[A].m.worker, B)))
			judge_fail(
			    &r->judge, JUDGE_KEYS, "stale: a asks a replica although b answers");
	}
	act_heal(r, NODE(B), NODE(C), true);
}

/* A majority loses its state but keeps its highest version, and raises its epoch to match. */
static void
majority_counts_again(struct round *r)
{
	/* With a re-replication, c's topology differs from the majority's in the same epoch. */
	if (random_below(&r->all.r, 2) == 0) {
		act_kill(r, NODE(A), false);
		insist(r, B, JUDGE_SET);
	}
	act_partition(r, NODE(C), NODE(A) | NODE(B), true);
	act_start(r, NODE(A), KEEP_FILES);
	await_failover(r);
	judge_send(&r->judge, B, JUDGE_COLD & 0x555555, JUDGE_DELETE);
	judge_run(&r->judge, 1200);
	for (unsigned node = A; node <= B; node++) {
		act_kill(r, NODE(node), false);
		act_start(r, NODE(node), KEEP_FILES);
		judge_run(&r->judge, 2);
	}
	judge_run(&r->judge, 500);
	act_heal(r, NODE(C), NODE(A) | NODE(B), true);
}

/* ---------------------------------------------------------------- lost writes */

/* Memory files bring a flush of a late epoch into a cluster that bootstraps again. */
static void
flush_outlives_epochs(struct round *r)
{
	for (unsigned i = A; i <= C; i++)
		restart_cleanly(r, NODE(i));
	judge_send_flush(&r->judge, A);
	judge_run(&r->judge, 100);
	restart_cleanly(r, all_nodes(r));
}

/* All nodes stop and start with all of their files. */
static void
all_keep_their_files(struct round *r)
{
	restart_cleanly(r, all_nodes(r));
}

/* Replicas have no memory for writes that clients wait for, and then a primary is killed. */
static void
replica_is_full(struct round *r)
{
	act_fill_memory(r, C);
	r->judge.large = 100;
	judge_send(&r->judge, A, JUDGE_COLD, JUDGE_SET);
	judge_run(&r->judge, 1200);
	act_kill(r, NODE(C), false);
	insist(r, A, JUDGE_GET);
	act_start(r, NODE(C), KEEP_FILES);
}

/* The majority forgets the topology while a node with high versions is partitioned. */
static void
majority_forgets(struct round *r)
{
	restart_cleanly(r, NODE(A));
	insist(r, A, JUDGE_SET);
	act_partition(r, NODE(C), NODE(A) | NODE(B), true);
	restart_cleanly(r, NODE(A) | NODE(B));
	await_failover(r);
	judge_send(&r->judge, A, JUDGE_COLD, JUDGE_SET);
	await_failover(r);
	act_heal(r, NODE(C), NODE(A) | NODE(B), true);
}

/* A primary crashes in the moment that it hands keys back to a node that has restarted. */
static void
crash_in_handover(struct round *r)
{
	const struct agreement *voting = &r->all.nodes[A].keeper.agreement;

	act_kill(r, NODE(B), false);
	judge_insist(&r->judge, A, JUDGE_ALL, JUDGE_SET, JUDGE_WRITABLE_MS);
	act_start(r, NODE(B), KEEP_FILES);
	while (voting->released == 0) {
		if (r->all.now > 20 * SECOND)
			judge_fail(&r->judge, JUDGE_KEYS, "unsettled: a does not release keys");
		judge_step(&r->judge, r->all.now + MILLISECOND);
	}
	/* b has caught up, so this is a single failure. */
	r->judge.failed = 0;
	act_kill(r, NODE(A), false);
	insist(r, C, JUDGE_GET);
	act_start(r, NODE(A), KEEP_FILES);
}

static bool
is_eligible_at_c(const struct round *r, unsigned node)
{
	const struct topology *t = r->all.nodes[C].cluster->topology;
	unsigned index;

	return topology_find_id(t, r->all.nodes[node].id, &index) &&
	    topology_node(t, index)->eligible;
}

/* A dead link heals while clients wait for replicas, and then one of its ends crashes. */
static void
crash_follows_dead_link(struct round *r)
{
	const unsigned end = (unsigned)random_below(&r->all.r, 2);

	act_partition(r, NODE(A), NODE(B), true);
	await_failover(r);
	act_heal(r, NODE(A), NODE(B), true);
	insist(r, C, JUDGE_SET);
	for (uint64_t ms = random_below(&r->all.r, 4000); ms > 0 && !is_re_replicated(r, C); ms--)
		judge_run(&r->judge, 1);
	/* The link works again, so this is a single failure. */
	r->judge.failed = 0;
	act_kill(r, NODE(end), false);
	insist(r, C, JUDGE_GET);
	act_start(r, NODE(end), KEEP_FILES);
}

/* The relay between two nodes is paused, so that it hears neither, and then votes on them. */
static void
relay_is_paused(struct round *r)
{
	act_partition(r, NODE(B), NODE(C), true);
	await_failover(r);
	act_pause(r, A, true, WHOLE_WAITS);
	judge_run(&r->judge, 900 + random_below(&r->all.r, 200));
	whole_resume(&r->all, A);
	act_heal(r, NODE(B), NODE(C), true);
	for (unsigned ms = 0; ms < 1200; ms += 10) {
		judge_run(&r->judge, 10);
		if (!is_eligible_at_c(r, B) || !is_eligible_at_c(r, C))
			judge_fail(
			    &r->judge, JUDGE_KEYS, "unavailable: a live node has failed over");
	}
}

static void
fail_back_b(struct round *r)
{
	do {
		judge_run(&r->judge, 100);
		whole_mark(&r->all, C, B, true);
	} while (!is_eligible_at_c(r, B) && r->all.now < 30 * SECOND);
}

/* An operator fails a drained node back while the only primary resumes from its memory file. */
static void
failback_meets_resume(struct round *r)
{
	whole_mark(&r->all, A, B, false);
	judge_run(&r->judge, 200);
	insist(r, A, JUDGE_SET);
	act_stop(r, NODE(C));
	act_stop(r, NODE(A));
	act_start(r, NODE(C), KEEP_FILES);
	/* In some rounds the operator is there before the primary. */
	for (unsigned n = (unsigned)random_below(&r->all.r, 2) * 20; n > 0; n--) {
		judge_run(&r->judge, 100);
		whole_mark(&r->all, B, B, true);
	}
	act_start(r, NODE(A), KEEP_FILES);
	fail_back_b(r);
}

/* A voter stops with the only copies of some keys, and is replaced before --recover-wait is over. */
static void
new_voter_awaits_file(struct round *r)
{
	r->judge.rests = true;
	whole_mark(&r->all, A, B, false);
	judge_run(&r->judge, 100);
	act_stop(r, NODE(A));
	judge_run(&r->judge, 9400);
	act_start(r, NODE(A), KEEP_FILES);
	fail_back_b(r);
}

/* All nodes but one stop cleanly. A replica is back and has its own keys before its primary starts. */
static void
replica_resumes_first(struct round *r)
{
	act_stop(r, all_nodes(r) & ~NODE(A));
	act_start(r, NODE(B) | NODE(C), KEEP_FILES);
	judge_run(&r->judge, 3000);
	act_start(r, all_nodes(r), KEEP_FILES);
}

/* The servers of all nodes are paused, with or without their KEEPERS. Then all resume, except
 * for the nodes HUNG. Nothing may be lost. */
static void
stall_all(struct round *r, bool keepers, unsigned hung)
{
	r->judge.rests = true;
	judge_run(&r->judge, 100);
	for (unsigned i = 0; i < r->all.options.count; i++) {
		whole_pause(&r->all, i, keepers, WHOLE_WAITS, 60000);
		judge_run(&r->judge, random_below(&r->all.r, 50));
	}
	judge_run(&r->judge, 800 + random_below(&r->all.r, 4000));
	for (unsigned i = 0; i < r->all.options.count; i++) {
		if (!(hung & NODE(i)))
			whole_resume(&r->all, i);
		judge_run(&r->judge, random_below(&r->all.r, 50));
	}
}

static void
all_servers_stall(struct round *r)
{
	stall_all(r, false, 0);
}

static void
all_machines_stall(struct round *r)
{
	stall_all(r, true, 0);
}

static void
one_server_stays_hung(struct round *r)
{
	stall_all(r, false, NODE(B));
	judge_note_failure(&r->judge, NODE(B), JUDGE_UNNOTICED);
	await_failover(r);
	insist(r, A, JUDGE_GET);
	whole_resume(&r->all, B);
}

/* A partition of all nodes heals link by link. The last node has the only current items. */
static void
partition_heals_unevenly(struct round *r)
{
	const struct vote *vote = &r->all.nodes[A].keeper.agreement.voter.vote;

	act_partition(r, NODE(C), NODE(A) | NODE(B), true);
	act_partition(r, NODE(A), NODE(B), true);
	await_failover(r);
	await_failover(r);
	act_heal(r, NODE(A), NODE(B), true);
	for (unsigned ms = 0; ms < 2000; ms += 10) {
		if (ms == 400)
			act_heal(r, NODE(C), NODE(A) | NODE(B), true);
		judge_run(&r->judge, 10);
		if (!topology_node(vote->map->topology, C)->eligible)
			judge_fail(
			    &r->judge, JUDGE_KEYS, "lost: c fails over as the partition heals");
	}
}

/* While the failover of b waits, b misses writes of a. It returns just after a has died. */
static void
spared_node_inherits(struct round *r)
{
	act_partition(r, NODE(B), NODE(A) | NODE(C), true);
	r->all.current = &r->all.nodes[C];
	replicate_doubt(r->all.current->cluster->replicate, r->all.nodes[B].id, SOURCE_BEHIND);
	r->all.current = NULL;
	judge_send(&r->judge, A, r->judge.nodes[A].keys & JUDGE_COLD, JUDGE_SET_PLAIN);
	judge_run(&r->judge, 3000);
	act_kill(r, NODE(A), random_below(&r->all.r, 2) == 0);
	if (random_below(&r->all.r, 2) == 0) {
		act_kill(r, NODE(C), true);
		act_start(r, NODE(C), KEEP_FILES);
	}
	judge_run(&r->judge, 300);
	act_heal(r, NODE(B), NODE(C), true);
	await_failover(r);
	await_failover(r);
	insist(r, B, JUDGE_GET);
	act_heal(r, NODE(B), NODE(A), true);
	act_start(r, NODE(A), KEEP_FILES);
}

/* A primary loses the link to a replica, and is then partitioned or hung for two seconds. */
static void
lagged_primary_returns(struct round *r)
{
	const bool hangs = random_below(&r->all.r, 2) == 0;

	act_partition(r, NODE(B), NODE(C), true);
	for (unsigned ms = 0; ms < 2000; ms++) {
		whole_break(&r->all, B, C);
		judge_run(&r->judge, 1);
	}
	if (hangs)
		act_pause(r, B, false, WHOLE_WAITS);
	else
		act_partition(r, NODE(B), NODE(A), true);
	for (unsigned ms = 0; ms < 5000; ms += 10) {
		if (ms == 2000) {
			act_heal(r, NODE(B), hangs ? NODE(C) : NODE(A) | NODE(C), true);
			whole_resume(&r->all, B);
		}
		judge_run(&r->judge, 10);
	}
	for (unsigned key = 0; key < JUDGE_KEYS; key++)
		if (((r->judge.nodes[B].keys & JUDGE_COLD) >> key & 1) &&
		    judge_peek(&r->judge, B, key, (char[16]){0}) == 0)
			judge_fail(&r->judge, key, "lost: b is back without its items");
}

/* Waiting writes ask for a new replica while the node with the only copies is saving them. */
static void
replica_is_wanted_in_shutdown(struct round *r)
{
	r->judge.rests = true;
	act_stop(r, NODE(A));
	judge_note_failure(&r->judge, NODE(B), JUDGE_ORDERLY);
	whole_stop(&r->all, B);
	judge_run(&r->judge, 900);
	while (r->all.nodes[B].phase != WHOLE_DOWN && r->all.now < 30 * SECOND) {
		judge_send(&r->judge, JUDGE_ANY_NODE, JUDGE_HOT, JUDGE_SET);
		judge_run(&r->judge, 100);
	}
	judge_run(&r->judge, 500);
	act_start(r, NODE(A) | NODE(B), KEEP_FILES);
}

/* ---------------------------------------------------------------- journals */

static void
stop_in_turn(struct round *r)
{
	for (unsigned i = 0; i < r->all.options.count; i++) {
		act_stop(r, NODE(i));
		judge_send(&r->judge, r->all.options.count - 1, JUDGE_HOT, JUDGE_SET);
		judge_run(&r->judge, 300 + random_below(&r->all.r, 200));
	}
}

/* Waiting writes start a re-replication, and the next node stops before the copy has ended. */
static void
nodes_stop_in_turn(struct round *r)
{
	stop_in_turn(r);
	act_start(r, all_nodes(r), KEEP_FILES);
}

/* The node that stopped last starts after --recover-wait. The judge accepts any miss then, but b's
 * journal is current. */
static void
last_node_is_late(struct round *r)
{
	const uint32_t keys = r->judge.nodes[B].keys & JUDGE_COLD;
	char value[16];

	stop_in_turn(r);
	act_start(r, NODE(A) | NODE(B), KEEP_FILES);
	judge_run(&r->judge, 15000);
	act_start(r, NODE(C), KEEP_FILES);
	judge_settle(&r->judge);
	for (unsigned key = 0; key < JUDGE_KEYS; key++)
		if ((keys >> key & 1) && judge_peek(&r->judge, B, key, value) == 0)
			judge_fail(&r->judge, key, "lost: b has dropped k%u of its journal", key);
}

/* Only c has synced the last writes. The primary reloads some ranges from b, which lacks those. */
static void
replicas_differ_after_crash(struct round *r)
{
	judge_run(&r->judge, 400);
	for (unsigned i = A; i <= B; i++) {
		r->all.nodes[i].disk_busy = r->all.now + 100 * MILLISECOND;
		judge_send(&r->judge, A, r->judge.nodes[A].keys, JUDGE_SET);
		judge_run(&r->judge, 40);
	}
	act_kill(r, all_nodes(r), false);
	act_start(r, all_nodes(r), KEEP_FILES);
}

/* Replicas have writes that their primaries lose, and a last failover may be decided. */
static void
crashes_interrupt_writes(struct round *r)
{
	judge_run(&r->judge, 400);
	for (unsigned i = r->all.options.count; i-- > 0;) {
		r->all.nodes[i].disk_busy = r->all.now + 50 * MILLISECOND;
		judge_send(&r->judge, i, r->judge.nodes[i].keys, JUDGE_SET);
		judge_run(&r->judge, 40);
		act_kill(r, NODE(i), i != C);
	}
	act_start(r, all_nodes(r), KEEP_FILES);
}

/* The replica's failover is due while the primary, whose lease has yet to end, reloads from it. */
static void
source_crashes_in_refill(struct round *r)
{
	judge_run(&r->judge, 400);
	r->all.nodes[A].disk_busy = r->all.now + 50 * MILLISECOND;
	judge_send(&r->judge, A, r->judge.nodes[A].keys, JUDGE_SET);
	judge_run(&r->judge, 40);
	act_kill(r, NODE(A), true);
	act_start(r, NODE(A), KEEP_FILES);
	judge_run(&r->judge, 40);
	act_kill(r, NODE(B), false);
	judge_run(&r->judge, 300);
	act_start(r, NODE(B), KEEP_FILES);
}

/* A rolling restart that waits for no node. */
static void
restarts_do_not_wait(struct round *r)
{
	for (unsigned i = 0; i < r->all.options.count; i++) {
		act_stop(r, NODE(i));
		judge_run(&r->judge, random_below(&r->all.r, 500));
		act_start(r, NODE(i), KEEP_FILES);
		judge_run(&r->judge, random_below(&r->all.r, 100));
	}
}

/* LAGGARD lacks the last transactions of the failed primary. It is then cut off from the other replica,
 * which may be the new primary, for longer than the time limit in edits/mend.h. A slow resync would
 * exceed that limit by itself. */
static void
fail_over_and_partition(struct round *r, unsigned primary, unsigned laggard)
{
	const unsigned heir = A + B + C - primary - laggard;
	const uint64_t epoch = r->judge.nodes[heir].epoch;

	act_partition(r, NODE(primary), NODE(laggard), true);
	judge_run(&r->judge, 100);
	act_partition(r, NODE(primary), NODE(heir), true);
	for (unsigned ms = 0; r->judge.nodes[heir].epoch == epoch && ms < 5000; ms++)
		judge_run(&r->judge, 1);
	judge_run(&r->judge, random_below(&r->all.r, 100));
	act_partition(r, NODE(heir), NODE(laggard), true);
	judge_run(&r->judge, 550);
	act_heal(r, NODE(heir), NODE(laggard), true);
	judge_run(&r->judge, 300);
	act_heal(r, NODE(primary), NODE(heir) | NODE(laggard), true);
	judge_await_calm(&r->judge);
}

static void
second_replica_falls_silent(struct round *r)
{
	for (unsigned primary = A; primary <= C; primary++)
		for (unsigned step = 1; step <= 2; step++)
			fail_over_and_partition(r, primary, (primary + step) % 3);
}

/* ---------------------------------------------------------------- outages */

/* The keeper of a hung node cannot reach one voter, and keeps opening ballots against it. */
static void
hung_node_has_dead_link(struct round *r)
{
	act_pause(r, A, false, WHOLE_WAITS);
	act_partition(r, NODE(A), NODE(B), true);
	judge_run(&r->judge, 1000);
	insist(r, B, JUDGE_SET_PLAIN);
	act_heal(r, NODE(A), NODE(B), true);
	whole_resume(&r->all, A);
}

/* A primary resumes from its memory file while a partitioned node asks for its keys back. */
static void
resume_meets_failback(struct round *r)
{
	act_partition(r, NODE(A), NODE(B) | NODE(C), true);
	judge_run(&r->judge, 70);
	act_stop(r, NODE(C));
	judge_run(&r->judge, 400);
	act_start(r, NODE(C), KEEP_FILES);
	judge_run(&r->judge, 100);
	act_heal(r, NODE(A), NODE(B) | NODE(C), true);
}

/* Reads arrive while a relayed link becomes direct again. Their primary is up, so no replica answers. */
static void
relay_ends(struct round *r)
{
	struct worker *w = r->all.nodes[A].m.worker;
	uint64_t before;

	r->judge.rests = true;
	act_partition(r, NODE(A), NODE(B), true);
	await_failover(r);
	act_heal(r, NODE(A), NODE(B), true);
	for (unsigned ms = 0; !link_was_retired(link_to(w, B)); ms++) {
		ASSERT(ms < 20000);
		judge_run(&r->judge, 1);
	}
	before = w->counters.fallback_reads;
	insist(r, A, JUDGE_GET);
	if (w->counters.fallback_reads != before)
		judge_fail(&r->judge, JUDGE_KEYS, "stale: a replica has answered for b");
}

#define THREE    .count = 3, .replicas = 1
#define JOURNALS .journal = true, .slow_resync = true
#define RECEIPTS .durable = true, .single = true, .structures = true

const struct scenario scenarios[] = {
    {"expired-overwrite", overwrites_expire, {THREE}},
    {"links-in-turn", links_die_in_turn, {THREE}},
    {"last-nodes-stop", last_nodes_stop,
	{.count = 3, .replicas = 2, .memory_file = true, .state_dir = true}},
    {"forgotten-dismissal", dismissal_is_forgotten, {THREE, .refuses = true}},
    {"forgotten-delete", deletes_are_forgotten, {.count = 5, .replicas = 1}},
    {"old-memory-file", memory_file_is_old, {THREE, .memory_file = true}},
    {"forgotten-flush", flush_is_forgotten, {.count = 3, .memory_file = true}},
    {"unreachable-replica", replica_is_unreachable, {THREE, .refuses = true}},
    {"minority-flush", minority_flushes, {THREE}},
    {"silent-flush", flush_meets_silence, {.count = 3}},
    {"late-flush", flush_arrives_late, {.count = 3, .replicas = 2, .durable = true}},
    {"slow-replica", primary_awaits_replica, {THREE}},
    {"counted-again", majority_counts_again, {THREE, .refuses = true}},
    {"old-flush-mark", flush_outlives_epochs, {THREE, .memory_file = true}},
    {"full-restart", all_keep_their_files, {THREE, .memory_file = true, .state_dir = true}},
    {"full-replica", replica_is_full,
	{THREE, .small_memory = NODE(A) | NODE(B), .no_eviction = true}},
    {"forgotten-topology", majority_forgets, {THREE}},
    {"handover-crash", crash_in_handover, {THREE}},
    {"dead-link-crash", crash_follows_dead_link, {THREE}},
    {"paused-relay", relay_is_paused, {THREE}},
    {"relay-ends", relay_ends, {THREE}},
    {"stall-in-drain", drained_node_stalls, {THREE}},
    {"failback-resume", failback_meets_resume, {THREE, .memory_file = true, .state_dir = true}},
    {"new-voter", new_voter_awaits_file,
	{.count = 4, .replicas = 1, .memory_file = true, .state_dir = true}},
    {"replica-first", replica_resumes_first,
	{.count = 4, .replicas = 1, .memory_file = true, .state_dir = true}},
    {"general-stall", all_servers_stall, {.count = 5, .replicas = 1}},
    {"general-freeze", all_machines_stall, {.count = 5, .replicas = 1}},
    {"uneven-heal", partition_heals_unevenly, {THREE}},
    {"lagged-primary", lagged_primary_returns, {THREE}},
    {"spared-heir", spared_node_inherits, {THREE, .state_dir = true, .refuses = true}},
    {"stall-then-hang", one_server_stays_hung, {THREE}},
    {"replica-in-shutdown", replica_is_wanted_in_shutdown,
	{THREE, .memory_file = true, .state_dir = true}},
    {"stop-in-turn", nodes_stop_in_turn, {THREE, JOURNALS}},
    {"five-stop-in-turn", nodes_stop_in_turn, {.count = 5, .replicas = 1, JOURNALS}},
    {"last-node-late", last_node_is_late, {THREE, JOURNALS}},
    {"source-fails-over", crashes_interrupt_writes, {.count = 4, .replicas = 1, .journal = true}},
    {"replicas-differ", replicas_differ_after_crash, {.count = 3, .replicas = 2, .journal = true}},
    {"source-crashes", source_crashes_in_refill, {THREE, JOURNALS}},
    {"single-source-crashes", source_crashes_in_refill, {THREE, JOURNALS, .single = true}},
    {"hasty-restart", restarts_do_not_wait, {THREE, JOURNALS}},
    {"late-wait", wait_comes_after_failover, {THREE}},
    {"hung-voter", hung_node_has_dead_link, {THREE}},
    {"resume-first", resume_meets_failback,
	{.count = 3, .replicas = 2, .memory_file = true, .state_dir = true}},
    {"lease-end-stats", monitor_stays_connected, {THREE}},
    {"lease-end-pipeline", client_stays_connected, {THREE}},
    {"promoted-receipt", promoted_node_frees_receipt, {THREE, RECEIPTS}},
    {"logged-retry", retry_is_logged, {THREE, RECEIPTS}},
    {"skipped-epoch", keeper_skips_epoch, {THREE}},
    {"missed-epoch", keeper_misses_epoch, {THREE}},
    {"unknown-epoch", missed_epoch_costs_last_copies, {.count = 5, .replicas = 1}},
    {"refilled-drop", dropped_items_return, {.count = 3, .replicas = 2}},
    {"refilled-hashes", dropped_items_return, {.count = 5, .replicas = 2, .structures = true}},
    {"overwritten-drop", writes_precede_refill, {.count = 3, .replicas = 2}},
    {"silent-mend", second_replica_falls_silent,
	{.count = 3, .replicas = 2, .queues = true, .sync_second = true, .fast_resync = true}},
    {"death-in-drain", primary_dies_in_drain,
	{.count = 3, .replicas = 2, .durable = true, .single = true, .small_memory = NODE(B)}},
    {"last-write", write_precedes_release, {THREE, .durable = true, .short_sleeps = true}},
    {"handover-reads", reads_meet_handover, {THREE}},
    {.name = NULL},
};
