/* t/membership/faults.c: the families of random faults. See faults.h. */
#include "t/membership/faults.h"

#include <stdio.h>

#include "cluster/agreement/job.h"
#include "server/replicate/replicate.h"

/* The default of --recover-wait. */
#define RECOVER_WAIT_MS 10000u

/* Peers detect an old copy of a durable journal if its node has run on for so long. */
#define OLD_COPY_MS        200u
#define OLD_COPY_SECOND_MS 3000u

/* A job waits for nodes that are down, but ends within this time. */
#define JOB_TIMEOUT (60 * SECOND)

/* ---------------------------------------------------------------- chance */

static unsigned
below(struct round *r, unsigned n)
{
	return (unsigned)random_below(&r->all.r, n);
}

static bool
maybe(struct round *r)
{
	return below(r, 2) == 0;
}

static unsigned
any_node(struct round *r)
{
	return below(r, r->all.options.count);
}

static unsigned
any_other(struct round *r, unsigned node)
{
	return (node + 1 + below(r, r->all.options.count - 1)) % r->all.options.count;
}

static unsigned
any_two(struct round *r)
{
	unsigned node = any_node(r);

	return 1u << node | 1u << any_other(r, node);
}

static uint32_t
some_keys(struct round *r)
{
	return below(r, JUDGE_ALL + 1);
}

/* ---------------------------------------------------------------- what faults share */

/* Sends writes that are under way, or just acknowledged, when the fault begins. */
static void
write_just_before(struct round *r)
{
	judge_send(&r->judge, JUDGE_ANY_NODE, some_keys(r) & some_keys(r), JUDGE_ANY_CHANGE);
	judge_run(&r->judge, below(r, 5));
}

/* Whether a range may wait for the only node that has its items in a memory file. */
static bool
may_await_files(const struct round *r)
{
	return (r->all.options.memory_file || r->all.options.journal) &&
	    (unsigned)__builtin_popcount(r->judge.failed) > r->all.options.replicas;
}

/* A durable cluster promises full service only after one failure from full redundancy. */
static bool
may_await_holder(struct round *r)
{
	return r->all.options.durable && (r->faults > 1 || __builtin_popcount(r->judge.failed) > 1);
}

/* A fault lasts: often beyond a lease, and sometimes beyond two. Meanwhile clients change and read
 * keys, and another fault may come and go. */
static void
endure(struct round *r)
{
	static const unsigned longest[] = {100, 1200, 1200, 2400};
	const struct family *overlap = r->overlap;

	r->overlap = NULL;
	judge_run(&r->judge, below(r, longest[below(r, 4)]));
	if (below(r, 3) == 0 && !may_await_holder(r))
		(void)judge_check_writable(
		    &r->judge, JUDGE_WRITABLE_MS + (may_await_files(r) ? RECOVER_WAIT_MS : 0));
	judge_send(&r->judge, JUDGE_ANY_NODE, some_keys(r), JUDGE_ANY_CHANGE);
	judge_run(&r->judge, below(r, 100));
	if (overlap != NULL)
		fault_happen(r, overlap);
	judge_send(&r->judge, JUDGE_ANY_NODE, some_keys(r), JUDGE_GET);
	judge_run(&r->judge, below(r, 100));
}

/* Ends NODES: cleanly or not, at once or one after the other. */
static void
take_down(struct round *r, unsigned nodes)
{
	bool clean = below(r, 4) < (r->all.options.memory_file ? 3u : 1u + r->all.options.journal),
	     at_once = maybe(r);
	unsigned first = any_node(r);

	write_just_before(r);
	for (unsigned i = 0; i < r->all.options.count; i++) {
		unsigned now = at_once ? nodes : nodes & 1u << (first + i) % r->all.options.count;

		if (now == 0)
			continue;
		if (clean)
			act_stop(r, now);
		else
			act_kill(r, now, maybe(r));
		nodes &= ~now;
		if (nodes != 0) {
			write_just_before(r);
			judge_run(&r->judge, below(r, 200));
		}
	}
}

/* Starts NODES in any order. Some have lost a file. */
static void
bring_up(struct round *r, unsigned nodes)
{
	unsigned first = any_node(r), pause = maybe(r) ? 1 : 600;

	for (unsigned i = 0; i < r->all.options.count; i++) {
		unsigned now = nodes & 1u << (first + i) % r->all.options.count;

		act_start(r, now,
		    below(r, 6) == 0 && !r->all.options.durable ? 1 + below(r, 3) : KEEP_FILES);
		nodes &= ~now;
		if (now != 0 && nodes != 0)
			judge_run(&r->judge, below(r, pause));
	}
}

static void
restart(struct round *r, unsigned nodes)
{
	take_down(r, nodes);
	endure(r);
	bring_up(r, nodes);
}

static void
restart_in_turn(struct round *r, unsigned nodes)
{
	for (unsigned i = 0; i < r->all.options.count; i++) {
		if (!(nodes >> i & 1))
			continue;
		take_down(r, 1u << i);
		bring_up(r, 1u << i);
		act_await_ready(r, 1u << i, below(r, 1000));
	}
}

static void
partition(struct round *r, unsigned nodes, unsigned others, bool both_ways)
{
	write_just_before(r);
	act_partition(r, nodes, others, both_ways);
	endure(r);
	act_heal(r, nodes, others, both_ways);
}

/* ---------------------------------------------------------------- processes */

static void
one_restarts(struct round *r)
{
	restart(r, 1u << any_node(r));
}

static void
two_restart(struct round *r)
{
	restart(r, any_two(r));
}

static void
all_restart(struct round *r)
{
	unsigned early = r->all.options.memory_file && maybe(r) ? 1u << any_node(r) : 0;

	/* One memory file may be older than a flush. */
	if (early != 0) {
		take_down(r, early);
		endure(r);
		judge_send_flush(&r->judge, JUDGE_ANY_NODE);
		endure(r);
	}
	take_down(r, all_nodes(r) & ~early);
	endure(r);
	bring_up(r, all_nodes(r));
}

static void
rolling_restart(struct round *r)
{
	restart_in_turn(r, all_nodes(r));
}

static void
one_is_paused(struct round *r)
{
	unsigned node = any_node(r);

	write_just_before(r);
	act_pause(r, node, maybe(r), (enum whole_part)below(r, 3));
	endure(r);
	whole_resume(&r->all, node);
}

static void
backlog_overflows(struct round *r)
{
	unsigned node = any_node(r);

	act_pause(r, node, maybe(r), WHOLE_WAITS);
	endure(r);
	act_overflow_backlog(r, any_other(r, node));
	whole_resume(&r->all, node);
}

/* ---------------------------------------------------------------- durable clusters */

/* Nodes end and start in any order, with pauses that outlast every timer. */
static void
nodes_come_and_go(struct round *r)
{
	static const unsigned longest[] = {50, 500, 500, 3000, 3000, 2 * RECOVER_WAIT_MS};

	for (unsigned steps = 3 + below(r, 8); steps > 0; steps--) {
		const unsigned node = any_node(r);

		if (r->all.nodes[node].phase == WHOLE_DOWN)
			act_start(r, 1u << node, KEEP_FILES);
		else
			take_down(r, 1u << node | (below(r, 4) == 0 ? below(r, all_nodes(r)) : 0));
		judge_run(&r->judge, below(r, longest[below(r, 6)]));
		judge_send(&r->judge, JUDGE_ANY_NODE, some_keys(r), JUDGE_GET);
	}
	judge_run(&r->judge, 100);
	judge_check_held_keys(&r->judge);
	bring_up(r, all_nodes(r));
}

/* A restart turns the mode off, and a second one turns it on. In between, writes of the weaker form
 * would be confirmed without a sync. */
static void
mode_is_toggled(struct round *r)
{
	const unsigned node = 1u << any_node(r);

	for (unsigned turn = 0;
	     turn < 2 && !r->all.options.sync_second && !r->all.options.no_eviction; turn++) {
		r->all.options.turns_off = turn == 0;
		r->judge.queues.are_void = true;
		act_stop(r, node);
		act_start(r, node, KEEP_FILES);
		judge_settle(&r->judge);
		judge_run(&r->judge, 2000);
		if (topology_is_durable(r->all.nodes[0].cluster->topology) == (turn == 0))
			judge_fail(&r->judge, JUDGE_KEYS, "unsettled: the mode has not changed");
	}
}

/* Ends NODE alone, or all nodes within a moment. Returns whether it was alone. */
static bool
lose_node(struct round *r, unsigned node)
{
	const bool alone = maybe(r);

	write_just_before(r);
	act_kill(r, 1u << (alone ? node : any_node(r)), maybe(r));
	if (!alone) {
		judge_run(&r->judge, maybe(r) ? 0 : below(r, 400));
		act_kill(r, all_nodes(r), maybe(r));
	}
	return alone;
}

/* The loss of a disk is survived unless another holder is incomplete. Then it takes an operator. */
static bool
may_lose_disk(const struct round *r, unsigned node)
{
	return (r->judge.refusing & ~(1u << node)) == 0;
}

static void
node_dies_for_good(struct round *r)
{
	const unsigned node = any_node(r);
	const unsigned wait = JUDGE_WRITABLE_MS + (lose_node(r, node) ? 0 : 2 * RECOVER_WAIT_MS);

	bring_up(r, all_nodes(r) & ~(1u << node));
	judge_insist_after_failure(&r->judge, any_other(r, node), JUDGE_ALL, JUDGE_GET, wait);
	judge_insist_after_failure(&r->judge, any_other(r, node), JUDGE_HOT | some_keys(r),
	    JUDGE_SET_PLAIN, JUDGE_WRITABLE_MS);
	act_start(
	    r, 1u << node, may_lose_disk(r, node) ? LOSE_VOTE_FILE | LOSE_MEMORY_FILE : KEEP_FILES);
}

/* The node returns without its journal, or with a damaged one, and may crash once more. */
static void
disk_is_lost(struct round *r)
{
	const unsigned node = any_node(r);
	struct sim_file *oldest;

	(void)lose_node(r, node);
	bring_up(r, below(r, all_nodes(r)) & ~(1u << node));
	judge_run(&r->judge, maybe(r) ? 0 : below(r, 1200));
	oldest = sim_disk_nth(&r->all.nodes[node].disk, 0);
	if (!may_lose_disk(r, node)) {
		act_start(r, 1u << node, KEEP_FILES);
	} else if (maybe(r)) {
		whole_note(&r->all, "the journal of %c is damaged", 'a' + node);
		sim_file_flip(oldest, below(r, (unsigned)oldest->size / 2 + 1));
		act_start(r, 1u << node, KEEP_FILES);
	} else {
		act_start(r, 1u << node, LOSE_MEMORY_FILE | (maybe(r) ? LOSE_VOTE_FILE : 0));
	}
	judge_run(&r->judge, below(r, 1500));
	if (maybe(r))
		act_kill(r, 1u << node, maybe(r));
	bring_up(r, all_nodes(r));
}

/* The node returns with a copy of its journal from before some confirmed writes. */
static void
journal_is_old(struct round *r)
{
	static struct sim_disk copy;
	const unsigned node = any_node(r);

	sim_disk_copy(&copy, &r->all.nodes[node].disk);
	if (maybe(r)) {
		one_restarts(r);
		judge_settle(&r->judge);
	}
	judge_send(&r->judge, JUDGE_ANY_NODE, JUDGE_ALL, JUDGE_ANY_CHANGE);
	judge_run(&r->judge, r->all.options.sync_second ? OLD_COPY_SECOND_MS : OLD_COPY_MS);
	(void)lose_node(r, node);
	if (may_lose_disk(r, node)) {
		whole_note(&r->all, "%c gets an old journal", 'a' + node);
		sim_disk_fini(&r->all.nodes[node].disk);
		r->all.nodes[node].disk = copy;
	} else {
		sim_disk_fini(&copy);
	}
	bring_up(r, all_nodes(r));
}

/* The last complete holder of some keys starts once without its volume. A node that is no such
 * holder can fail back. If its new disk may then have the only complete copy, the volume is not
 * mounted again. */
static void
volume_is_unmounted(struct round *r)
{
	static struct sim_disk volume;
	const unsigned node = any_node(r), other = any_other(r, node);
	const struct judge_node *seen = &r->judge.nodes[node];

	act_kill(r, 1u << other, false);
	judge_run(&r->judge, 50);
	act_kill(r, 1u << node, maybe(r));
	sim_disk_copy(&volume, &r->all.nodes[node].disk);
	act_start(r, 1u << node, LOSE_MEMORY_FILE);
	judge_run(&r->judge, below(r, 5000));
	if (seen->answers && seen->keys != 0 &&
	    (r->all.options.replicas == 1 || r->judge.refusing != 0)) {
		whole_note(&r->all, "%c keeps its new disk", 'a' + node);
		sim_disk_fini(&volume);
	} else {
		act_kill(r, 1u << node, false);
		sim_disk_fini(&r->all.nodes[node].disk);
		r->all.nodes[node].disk = volume;
	}
	bring_up(r, all_nodes(r));
}

/* Writes and syncs fail on some disks, perhaps until a crash. */
static void
disks_fail(struct round *r)
{
	const unsigned nodes = maybe(r) ? 1u << any_node(r) : 1 + below(r, all_nodes(r));

	write_just_before(r);
	judge_note_failure(&r->judge, nodes, JUDGE_UNNOTICED);
	for (unsigned i = 0; i < r->all.options.count; i++) {
		if (!(nodes >> i & 1))
			continue;
		whole_note(&r->all, "the disk of %c fails", 'a' + i);
		r->all.nodes[i].disk.failing = 1 + below(r, SIM_ALL_CHANGES);
	}
	endure(r);
	act_kill(r, maybe(r) ? 0 : below(r, all_nodes(r) + 1), maybe(r));
	for (unsigned i = 0; i < r->all.options.count; i++)
		r->all.nodes[i].disk.failing = 0;
	bring_up(r, all_nodes(r));
}

/* ---------------------------------------------------------------- the network */

/* One node, or two of five, lose the others in one direction or in both. */
static void
minority_is_cut_off(struct round *r)
{
	unsigned nodes = r->all.options.count == 5 && maybe(r) ? any_two(r) : 1u << any_node(r);
	unsigned others = all_nodes(r) & ~nodes;

	if (maybe(r))
		partition(r, nodes, others, true);
	else if (maybe(r))
		partition(r, nodes, others, false);
	else
		partition(r, others, nodes, false);
}

/* Two nodes lose each other for longer than two leases, and both reach all others. */
static void
link_is_dead(struct round *r)
{
	unsigned node = any_node(r), other = any_other(r, node);
	bool both_ways = below(r, 4) > 0;

	write_just_before(r);
	act_partition(r, 1u << node, 1u << other, both_ways);
	judge_run(&r->judge, 1200 + below(r, 2000));
	endure(r);
	act_heal(r, 1u << node, 1u << other, both_ways);
}

static void
others_restart_behind_partition(struct round *r)
{
	unsigned node = 1u << any_node(r), others = all_nodes(r) & ~node;

	act_partition(r, node, others, true);
	endure(r);
	restart_in_turn(r, others);
	judge_send(&r->judge, JUDGE_ANY_NODE, some_keys(r), JUDGE_ANY_CHANGE);
	judge_run(&r->judge, below(r, 300));
	act_heal(r, node, others, true);
}

/* Keepers hear each other late, twice or not at all, and links break. */
static void
network_is_lossy(struct round *r)
{
	r->all.lost = below(r, 30);
	r->all.twice = below(r, 30);
	r->all.delay = below(r, 100) * MILLISECOND;
	whole_note(&r->all, "keepers lose %u %% of their mail", r->all.lost);
	for (unsigned n = below(r, 6); n < 6; n++) {
		unsigned node = any_node(r), other = any_other(r, node);

		write_just_before(r);
		judge_note_failure(&r->judge, JUDGE_NETWORK, JUDGE_UNNOTICED);
		judge_note_lost_links(&r->judge, 1u << node | 1u << other);
		whole_break(&r->all, node, other);
		judge_run(&r->judge, below(r, 300));
	}
	endure(r);
	r->all.lost = r->all.twice = 0;
	r->all.delay = MILLISECOND;
}

/* ---------------------------------------------------------------- clients and operators */

static void
client_flushes(struct round *r)
{
	write_just_before(r);
	judge_send_flush(&r->judge, JUDGE_ANY_NODE);
	endure(r);
}

/* The cluster as the running node with the latest topology knows it. */
static struct cluster *
latest(struct round *r)
{
	struct cluster *found = NULL;

	for (unsigned i = 0; i < r->all.options.count; i++) {
		struct cluster *cl = r->all.nodes[i].cluster;

		if (cl != NULL &&
		    (found == NULL ||
			topology_epoch(cl->topology) > topology_epoch(found->topology)))
			found = cl;
	}
	ASSERT(found != NULL);
	return found;
}

static bool
is_drained(struct round *r, unsigned node)
{
	const struct topology *t = latest(r)->topology;
	unsigned index;

	return topology_find_id(t, r->all.nodes[node].id, &index) &&
	    !topology_node(t, index)->eligible;
}

/* What `ringctl failback` waits for, unless it is forced: NODE has resynced with all that are up. */
static bool
may_fail_back(struct round *r, unsigned node)
{
	const uint64_t epoch = topology_epoch(latest(r)->topology);
	const struct whole_node *n = &r->all.nodes[node];
	struct replicate_stats ours, theirs;

	if (n->cluster == NULL || topology_epoch(n->cluster->topology) != epoch)
		return false;
	for (unsigned i = 0; i < r->all.options.count; i++) {
		const struct whole_node *other = &r->all.nodes[i];

		if (i == node || other->cluster == NULL)
			continue;
		replicate_stats(n->cluster->replicate, other->id, &ours);
		replicate_stats(other->cluster->replicate, n->id, &theirs);
		if (ours.compared != epoch || theirs.compared != epoch)
			return false;
	}
	return true;
}

/* An operator drains a node, and then asks for the fail-back until it has happened. */
static void
operator_drains(struct round *r)
{
	unsigned node = any_node(r);
	uint64_t end;

	write_just_before(r);
	/* The node's keys have one holder less, as after a failure. */
	judge_note_failure(&r->judge, 1u << node, JUDGE_ORDERLY);
	whole_mark(&r->all, any_node(r), node, false);
	endure(r);
	end = r->all.now + JOB_TIMEOUT;
	do {
		if (r->all.options.durable)
			judge_make_room(&r->judge);
		if (may_fail_back(r, node))
			whole_mark(&r->all, any_node(r), node, true);
		judge_run(&r->judge, 100 + below(r, 200));
	} while (is_drained(r, node) && r->all.now < end);
}

/* Returns at least three of the nodes of HOME with any weights, or ALL of them as they were. */
static struct topology *
draw_goal(struct round *r, const struct topology *home, bool all)
{
	struct topology_node nodes[WHOLE_NODES];
	struct topology_options options = *topology_options(latest(r)->topology);
	unsigned count = r->all.options.count, first = any_node(r), n = 0;
	struct topology *goal;

	for (unsigned i = 0; i < count; i++) {
		if (!all && count - i + n > 3 && maybe(r))
			continue;
		nodes[n] = *topology_node(home, (first + i) % count);
		nodes[n++].weight = all || r->all.options.single || maybe(r) ? 1 : 2;
	}
	options.epoch++;
	ASSERT(topology_of_nodes(&goal, &options, nodes, n) == TOPOLOGY_OK);
	return goal;
}

static void
ask_for_job(struct round *r, const struct topology *home, bool all)
{
	struct topology *goal = draw_goal(r, home, all);

	whole_ask_for_job(&r->all, any_node(r), topology_encode(goal));
	topology_free(&goal);
}

static void
await_job(struct round *r, uint64_t end)
{
	do {
		if (r->all.now >= end)
			judge_fail(
			    &r->judge, JUDGE_KEYS, "unsettled: a membership change does not end");
		judge_make_room(&r->judge);
		judge_run(&r->judge, 100);
	} while (job_board_runs(&latest(r)->job));
}

/* Whether all nodes of T have applied it and have resynced. */
static bool
is_step_complete(struct round *r, const struct topology *t)
{
	unsigned index;

	for (unsigned i = 0; i < r->all.options.count; i++) {
		const struct cluster *cl = r->all.nodes[i].cluster;

		if (topology_find_id(t, r->all.nodes[i].id, &index) &&
		    (topology_epoch(cl->topology) != topology_epoch(t) ||
			!settle_has_caught_up(cl->thread)))
			return false;
	}
	return true;
}

/* Takes the steps to GOAL, and frees it, as ringctl does without voters. */
static void
change_in_steps(struct round *r, struct topology *goal)
{
	const uint64_t end = r->all.now + JOB_TIMEOUT;
	const struct topology *present = latest(r)->topology;
	struct topology *now, *next;
	struct map_set moving = {{UINT64_MAX}};

	ASSERT(topology_renew(&now, present, topology_epoch(present)) == TOPOLOGY_OK);
	while (job_next_unvoted(now, goal, &moving, &next) == JOB_GOES_ON) {
		topology_free(&now);
		now = next;
		whole_note(&r->all, "an operator publishes %s", topology_encode(now).ptr);
		for (unsigned good = 0; good < 2; good = is_step_complete(r, now) ? good + 1 : 0) {
			if (r->all.now >= end)
				judge_fail(&r->judge, JUDGE_KEYS, "unsettled: a step does not end");
			for (unsigned i = 0; i < r->all.options.count; i++)
				membership_thread_offer(
				    r->all.nodes[i].cluster->thread, 0, topology_encode(now));
			judge_run(&r->judge, 50);
		}
	}
	if (!job_is_reached(now, goal))
		judge_fail(&r->judge, JUDGE_KEYS, "unsettled: no step leads to the goal");
	topology_free(&now);
	topology_free(&goal);
}

/* Frees HOME. */
static void
add_all_again(struct round *r, struct topology *home)
{
	const uint64_t end = r->all.now + JOB_TIMEOUT;

	await_job(r, end);
	do {
		ask_for_job(r, home, true);
		await_job(r, end);
	} while (topology_count(latest(r)->topology) < r->all.options.count);
	topology_free(&home);
}

/* Nodes leave and get other weights, unless the job is cancelled. Then all are added again. */
static void
membership_changes(struct round *r)
{
	struct topology *home;
	char body[32];

	ASSERT(topology_renew(&home, latest(r)->topology, 1) == TOPOLOGY_OK);
	if (r->all.options.replicas == 0) {
		/* Nothing fails meanwhile, so the judge accepts no miss. */
		change_in_steps(r, draw_goal(r, home, false));
		change_in_steps(r, draw_goal(r, home, true));
		topology_free(&home);
		return;
	}
	ask_for_job(r, home, false);
	/* Only a single node fails meanwhile: a majority that has lost its files forgets the job. */
	if (r->overlap != NULL)
		r->overlap = &families[0];
	endure(r);
	if (maybe(r)) {
		(void)snprintf(body, sizeof(body), "cancel %" PRIu64, latest(r)->job.id);
		whole_ask_for_job(&r->all, any_node(r), slice_of_string(body));
	}
	add_all_again(r, home);
}

static void
node_dies_in_change(struct round *r)
{
	const unsigned node = any_node(r);
	struct topology *home;

	ASSERT(topology_renew(&home, latest(r)->topology, 1) == TOPOLOGY_OK);
	ask_for_job(r, home, false);
	judge_run(&r->judge, below(r, 600));
	act_kill(r, 1u << node, maybe(r));
	judge_run(&r->judge, 3000);
	judge_check_held_keys(&r->judge);
	act_start(r, 1u << node, KEEP_FILES);
	add_all_again(r, home);
}

const struct family families[] = {
    {"restart", one_restarts, 5, .overlaps = true},
    {"two-down", two_restart, 2, .overlaps = true},
    {"all-down", all_restart, 3, .overlaps = false},
    {"rolling", rolling_restart, 1, .overlaps = false},
    {"pause", one_is_paused, 4, .overlaps = true},
    {"overflow", backlog_overflows, 1, .overlaps = false},
    {"partition", minority_is_cut_off, 4, .overlaps = true},
    {"dead-link", link_is_dead, 2, .overlaps = true},
    {"left-behind", others_restart_behind_partition, 1, .overlaps = false},
    {"lossy", network_is_lossy, 2, .overlaps = false},
    {"flush", client_flushes, 2, .overlaps = true},
    {"drain", operator_drains, 1, .needs_votes = true},
    {"change", membership_changes, 1, .overlaps = false},
    {"come-and-go", nodes_come_and_go, 8, .needs_durable = true},
    {"death", node_dies_for_good, 3, .needs_durable = true},
    {"lost-disk", disk_is_lost, 3, .needs_durable = true},
    {"old-journal", journal_is_old, 2, .needs_durable = true},
    {"disk-fault", disks_fail, 2, .needs_durable = true},
    {"toggle", mode_is_toggled, 1, .needs_durable = true},
    {"unmounted", volume_is_unmounted, 1, .needs_durable = true},
    {"death-in-change", node_dies_in_change, 1, .needs_durable = true},
    {"list-holder", list_holder_fails, 20, .needs_list = true},
    {"limits", limits_change, 6, .needs_list = true},
    {"low-ceiling", ceiling_is_low, 14, .needs_list = true},
    {"list-crash", all_crash_with_list, 10, .needs_list = true},
    {.name = NULL},
};

void
fault_happen(struct round *r, const struct family *f)
{
	whole_note(&r->all, "FAULT %s", f->name);
	r->counts[f - families]++;
	r->faults++;
	f->happen(r);
}
