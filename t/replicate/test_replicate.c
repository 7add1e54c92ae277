/* t/replicate/test_replicate.c: scenes in which a change or a copy could get lost: topologies that
 * follow each other, rounds of anti-entropy that are cut off, records that overtake each other.
 * test_converge.c has the same nodes under random load.
 */
#include "base/progress.h"
#include "cluster/ring.h"
#include "server/replicate/anti_entropy.h"
#include "server/replicate/placement.h"
#include "t/lib/rounds.h"
#include "t/replicate/steps.h"

/* What a node has under NAME, as a command would find it there. */
static struct found
ask(struct sim *sim, unsigned node, struct slice name)
{
	static char value[VALUE_MAX];
	struct sim_node *n = &sim->nodes[node];
	struct store_key key = store_key(n->store, name.ptr, name.len);

	replicate_worker_enter(n->workers[1]);
	replicate_remove_if_stale(n->workers[1], &key);
	return look(sim, node, name, value);
}

/* Primaries that have the last topology have the items of the last change (FLAGS 2,
 * even keys), or nothing. */
static void
nothing_is_old(struct sim *sim)
{
	char name[NAME_ROOM];

	for (unsigned n = 0; n < KEYS; n++) {
		struct slice key = name_of(n, name);
		unsigned node = sim_primary(sim, key);
		struct found f;

		if (sim->nodes[node].placement.epoch != sim_epoch)
			continue;
		f = ask(sim, node, key);
		assert_true(!f.there || (f.flags == 2 && n % 2 == 0));
	}
}

/* Keys move from node to node and back to the first. At the second node each is changed or deleted.
 * The first node may lack that change, but must never show what it had before. */
static void
with_keys_that_come_back(void **state)
{
	struct random_state seed;

	(void)state;
	random_init(&seed);
	for (unsigned round = 0; round < SIZED(30, 200); round++) {
		struct sim sim = {.count = 3, .copies = 1, .memory = 16u << 20, .backlog = 1 << 16};
		unsigned moves = 3 + (unsigned)random_below(&seed, 4);
		char name[NAME_ROOM];

		sim.chance.state = random_next(&seed);
		sim_start(&sim);
		for (unsigned n = 0; n < KEYS; n++)
			put(&sim, sim_primary(&sim, name_of(n, name)), name_of(n, name), 1);
		assert_true(sim_settle(&sim));
		for (unsigned move = 0; move < moves; move++) {
			unsigned steps = (unsigned)random_below(&seed, 60);

			sim_publish(&sim, move > 0 && random_below(&seed, 3) == 0);
			for (unsigned i = 0; i < sim.count && move == 0; i++)
				sim_take_topology(&sim, i);
			for (unsigned i = 0; i < steps; i++)
				sim_step(&sim);
			for (unsigned n = 0; move == 0 && n < KEYS; n++) {
				struct slice key = name_of(n, name);
				struct sim_node *node = &sim.nodes[sim_primary(&sim, key)];
				struct store_key k = store_key(node->store, key.ptr, key.len);

				replicate_worker_enter(node->workers[n % 2]);
				if (n % 2 == 0)
					put(&sim, sim_primary(&sim, key), key, 2);
				else
					(void)store_delete(node->store, &k);
			}
			nothing_is_old(&sim);
		}
		assert_true(sim_settle(&sim));
		nothing_is_old(&sim);
		sim_stop(&sim);
	}
}

/* A worker that reports no progress for a lease is failed over. */
static void
with_a_long_backlog(void **state)
{
	struct sim sim = {.count = 2, .copies = 2, .memory = 16u << 20, .backlog = 1 << 20};
	uint64_t before;
	char name[NAME_ROOM];

	(void)state;
	sim_begin(&sim);
	for (unsigned n = 0; n < 8000; n++)
		put(&sim, sim_primary(&sim, name_of(n, name)), name_of(n, name), 1);
	before = progress_count;
	assert_true(sim_settle(&sim));
	assert_true(progress_count - before >= 16 * PROGRESS_STEP);
	sim_stop(&sim);
}

/* The primary has acknowledged a change and sent it. Before it arrives, all nodes take a topology
 * in which the primary does not hold the key. */
static void
with_changes_on_their_way(void **state)
{
	struct sim sim = {.count = 3, .copies = 1, .memory = 16u << 20, .backlog = 1 << 16};
	char name[NAME_ROOM];

	(void)state;
	sim_begin(&sim);
	for (unsigned round = 0; round < 20; round++) {
		for (unsigned n = 0; n < KEYS; n++)
			put(&sim, sim_primary(&sim, name_of(n, name)), name_of(n, name), round);
		for (unsigned i = 0; i < sim.count; i++)
			for (unsigned w = 0; w < SIM_WORKERS; w++)
				sim_turn(&sim, i, w);
		sim_move(&sim);
		assert_true(sim_settle(&sim));
		for (unsigned n = 0; n < KEYS; n++) {
			struct slice key = name_of(n, name);
			struct found f = ask(&sim, sim_primary(&sim, key), key);

			assert_true(f.there && f.flags == round);
		}
	}
	sim_stop(&sim);
}

/* The replicas' acknowledgements are lost with the links, so the stream from node 0 to node 1 sends
 * its entries again when the links are up. Meanwhile the keys have moved away and back, and node 0
 * does not have them yet. That must not count as a deletion. */
static void
with_a_stream_that_waits(void **state)
{
	struct sim sim = {.count = 3, .copies = 1, .memory = 16u << 20, .backlog = 1 << 16};
	char name[NAME_ROOM];

	(void)state;
	sim_begin(&sim);
	for (unsigned n = 0; n < KEYS; n++)
		put(&sim, sim_primary(&sim, name_of(n, name)), name_of(n, name), 7);
	for (unsigned i = 0; i < sim.count; i++)
		for (unsigned w = 0; w < SIM_WORKERS; w++)
			sim_turn(&sim, i, w);
	for (unsigned i = 0; i < SIM_LINKS; i++) {
		struct sim_link *link = &sim.links[i];

		while (sim_deliver(&sim, link, 0))
			;
		if (link->used && link->side[0].node + link->side[1].node == 1)
			sim_link_down(&sim, link);
	}
	sim.shift++;
	sim_epoch++;
	assert_true(sim_go_on(&sim));
	sim.shift += sim.count - 1;
	sim_epoch++;
	assert_true(sim_settle(&sim));
	for (unsigned n = 0; n < KEYS; n++) {
		struct slice key = name_of(n, name);
		struct found f = ask(&sim, sim_primary(&sim, key), key);

		assert_true(f.there && f.flags == 7);
	}
	sim_stop(&sim);
}

/* Changes are sent together, once in a millisecond. Those for which the link had no room go as soon as it has some. */
static void
changes_wait_for_others_or_for_room(void **state)
{
	struct sim sim = {.count = 2, .copies = 1, .memory = 16u << 20, .backlog = 1 << 16};
	const struct sim_side *side = &sim.links[0].side[0];
	struct replicate_worker *w;
	char name[NAME_ROOM];
	struct slice key;

	(void)state;
	sim_begin(&sim);
	w = sim.nodes[0].workers[0];
	key = name_of_primary(&sim, 0, name);
	sim_time += 1000;
	put(&sim, 0, key, 1);
	(void)replicate_turn_end(w);
	assert_true(sim_deliver(&sim, &sim.links[0], 0) && STAILQ_EMPTY(&side->sent));
	put(&sim, 0, key, 2);
	(void)replicate_turn_end(w);
	assert_true(STAILQ_EMPTY(&side->sent));
	sim_time += 1000;
	sim_unsent_extra = 1u << 30;
	sim_turn(&sim, 0, 0);
	assert_true(STAILQ_EMPTY(&side->sent));
	sim_unsent_extra = 0;
	sim_turn(&sim, 0, 0);
	assert_false(STAILQ_EMPTY(&side->sent));
	sim_stop(&sim);
}

/* Whether M is of TYPE and belongs to a round; of COMPARED frames only the last of the round counts. */
static bool
is_of_round(const struct sim_message *m, enum frame_type type)
{
	return m->frame.type == type && (type != FRAME_COMPARED || m->frame.body.ptr[0] == 2) &&
	    (type != FRAME_REPLICATE || (m->frame.flags & DATA_ANTI_ENTROPY));
}

/* A tick and a turn, which begin and continue rounds. */
static void
tick_and_turn(struct sim *sim, unsigned node, unsigned worker)
{
	(void)sim_tick(sim, node, worker);
	sim_turn(sim, node, worker);
}

/* Runs a round of anti-entropy between nodes 0 and 1 over the first link, until the next frame from
 * node 0 is of TYPE and belongs to the round. */
static void
run_round_until(struct sim *sim, enum frame_type type)
{
	struct sim_link *link = &sim->links[0];

	assert_true(link->side[0].node == 0 && link->side[1].node == 1);
	anti_entropy_request(link->side[0].session->peer, "a test");
	for (unsigned i = 0; i < 1000; i++) {
		const struct sim_message *m;

		tick_and_turn(sim, 0, 0);
		while ((m = STAILQ_FIRST(&link->side[0].sent)) != NULL) {
			if (is_of_round(m, type))
				return;
			(void)sim_deliver(sim, link, 0);
		}
		tick_and_turn(sim, 1, link->side[1].worker);
		while (sim_deliver(sim, link, 1))
			;
	}
	fail();
}

static void
touch_by(struct sim *sim, unsigned node, unsigned worker, struct slice name, uint32_t exptime)
{
	struct store *st = sim->nodes[node].store;
	struct store_key key = store_key(st, name.ptr, name.len);
	struct store_entry entry;

	replicate_worker_enter(sim->nodes[node].workers[worker]);
	store_enter(st, &key, &entry);
	assert_true(entry.found);
	store_entry_touch(&entry, exptime);
	store_leave(&entry);
}

/* The touch by one worker arrives before the set by another one, at the end of a round of
 * anti-entropy. The replica asks for the item. The question is no part of the round, and must not
 * be lost when the round ends. */
static void
with_a_touch_that_overtakes(void **state)
{
	struct sim sim = {.count = 2, .copies = 1, .memory = 16u << 20, .backlog = 1 << 16};
	struct sim_link *link = &sim.links[0];
	char name[NAME_ROOM];
	struct slice key;

	(void)state;
	sim_begin(&sim);
	key = name_of_primary(&sim, 0, name);
	run_round_until(&sim, FRAME_COMPARED);
	put_by(&sim, 0, 1, key, 1);
	sim_turn(&sim, 0, 1);
	touch_by(&sim, 0, 0, key, 5000);
	sim_turn(&sim, 0, 0);
	while (sim_deliver(&sim, link, 0))
		;
	tick_and_turn(&sim, 1, link->side[1].worker);
	while (sim_deliver(&sim, link, 1))
		;
	sim_unsent_extra = (size_t)2 << 20;
	tick_and_turn(&sim, 0, 0);
	sim_unsent_extra = 0;
	assert_true(sim_settle(&sim));
	assert_int_equal(ask(&sim, 0, key).expiry, 5000);
	assert_int_equal(ask(&sim, 1, key).expiry, 5000);
	sim_stop(&sim);
}

/* The last frames that one node sends in a round are lost with the link. That node takes the round
 * for complete, the other must not. */
static void
with_a_round_cut_at_its_end(void **state)
{
	struct sim sim = {.count = 2, .copies = 1, .memory = 16u << 20, .backlog = 4096};
	struct sim_link *link = &sim.links[0];
	char name[NAME_ROOM], other[NAME_ROOM];
	struct slice key;

	(void)state;
	random_init(&sim.chance);
	sim_start(&sim);
	key = name_of_primary(&sim, 0, name);
	put(&sim, 0, key, 1);
	for (unsigned n = KEYS; n < 2 * KEYS; n++)
		put(&sim, sim_primary(&sim, name_of(n, other)), name_of(n, other), 1);
	assert_true(sim_settle(&sim));
	sim_restart(&sim, 1);
	sim_link_up(&sim, link);
	while (sim_deliver(&sim, link, 0) || sim_deliver(&sim, link, 1))
		;
	run_round_until(&sim, FRAME_REPLICATE);
	for (unsigned i = 0; i < 10; i++) {
		tick_and_turn(&sim, 1, link->side[1].worker);
		while (sim_deliver(&sim, link, 1))
			;
		tick_and_turn(&sim, 0, 0);
	}
	sim_link_down(&sim, link);
	assert_true(sim_settle(&sim));
	assert_true(ask(&sim, 0, key).there && ask(&sim, 1, key).there);
	sim_stop(&sim);
}

/* Nodes 0 and 1 have their turns, and the first frame that each has sent over the first link arrives. Returns how many
 * bytes are on their way then. */
static size_t
exchange(struct sim *sim)
{
	struct sim_link *link = &sim->links[0];

	for (unsigned i = 0; i < 2; i++) {
		sim_turn(sim, link->side[i].node, link->side[i].worker);
		(void)sim_deliver(sim, link, i);
	}
	return link->side[0].unsent + link->side[1].unsent;
}

static void
count_item(void *context, const struct store_key *key, const struct store_view *view, int id)
{
	unsigned *items = context;

	(void)key;
	(void)view;
	(void)id;
	++*items;
}

static unsigned
items_of(struct store *st)
{
	uint64_t cursor = 0;
	unsigned items = 0;

	while (store_walk(st, &cursor, count_item, &items))
		;
	return items;
}

/* A round goes on from turn to turn: worker 0 begins it at a tick, and no other tick is needed. However much is missing,
 * little is on its way at a time, though the frames arrive slowly. */
static void
with_a_round_between_ticks(void **state)
{
	struct sim sim = {.count = 2, .copies = 1, .memory = 64u << 20, .backlog = 4096};
	struct store *empty;
	char name[NAME_ROOM];
	const unsigned keys = 30000;

	(void)state;
	random_init(&sim.chance);
	sim_start(&sim);
	for (unsigned n = 0; n < keys; n++)
		put(&sim, 0, name_of(n, name), 1);
	sim_restart(&sim, 1);
	sim_link_up(&sim, &sim.links[0]);
	empty = sim.nodes[1].store;
	(void)sim_tick(&sim, 0, 0);
	for (unsigned i = 0; i < 100000 && (i % 100 != 0 || items_of(empty) < keys); i++)
		assert_in_range(exchange(&sim), 0, 2u << 20);
	assert_int_equal(items_of(empty), keys);
	sim_stop(&sim);
}

/* Changes that are not for a peer count as acknowledged, also those behind the last acknowledgement. */
static void
with_changes_for_others(void **state)
{
	struct sim sim = {.count = 3, .copies = 1, .memory = 16u << 20, .backlog = 1 << 16};
	char own[NAME_ROOM], other[NAME_ROOM];
	struct slice mine, theirs;

	(void)state;
	sim_begin(&sim);
	mine = name_of_primary(&sim, 0, own);
	theirs = name_of_primary(&sim, 1, other);
	put(&sim, 0, mine, 1);
	sim_turn(&sim, 0, 0);
	put(&sim, 0, theirs, 1);
	assert_true(sim_settle(&sim));
	put(&sim, 0, theirs, 2);
	assert_true(sim_settle(&sim));
	assert_false(replicate_is_behind(sim.nodes[0].workers[0]));
	sim_stop(&sim);
}

/* The old primary of a key does not have the new topology yet, but knows its versions. Old and new
 * primary both change the key. In the end all nodes have the same item. */
static void
with_two_primaries(void **state)
{
	struct sim sim = {.count = 3, .copies = 2, .memory = 16u << 20, .backlog = 1 << 16};
	char name[NAME_ROOM];

	(void)state;
	sim_begin(&sim);
	for (unsigned n = 0; n < 20; n++) {
		struct slice key = name_of(n, name);
		unsigned old = sim_primary(&sim, key), new = (old + 1) % sim.count;
		unsigned third = (old + 2) % sim.count;
		struct found first;

		sim.shift++;
		sim_epoch++;
		sim_take_topology(&sim, new);
		store_seqno_raise(sim.nodes[old].store, sim_epoch << 40);
		put(&sim, old, key, 1);
		put(&sim, new, key, 2);
		arrive(&sim, new, third);
		store_seqno_raise(sim.nodes[old].store, (sim_epoch << 40) + 100);
		arrive(&sim, old, third);
		assert_true(sim_settle(&sim));
		first = ask(&sim, new, key);
		for (unsigned i = 0; i < sim.count; i++)
			assert_int_equal(ask(&sim, i, key).flags, first.flags);
	}
	sim_stop(&sim);
}

/* Every node holds every key. One has an unsent write, and skips the topology that moves its keys.
 * It must not send that write as if it were still the primary. */
static void
with_a_skipped_topology(void **state)
{
	struct sim sim = {.count = 3, .copies = 2, .memory = 16u << 20, .backlog = 1 << 16};
	char name[NAME_ROOM];
	struct slice key;

	(void)state;
	sim_begin(&sim);
	key = name_of_primary(&sim, 0, name);
	put(&sim, 0, key, 1);
	sim.shift++;
	sim_same[++sim_epoch] = false;
	for (unsigned i = 1; i < sim.count; i++)
		sim_take_topology(&sim, i);
	/* The node knows the skipped topology from its peers' history, but its workers never take it. */
	sim.nodes[0].placement.epoch = sim_epoch;
	sim.nodes[0].placement.own_since = sim_epoch;
	sim_same[++sim_epoch] = true;
	for (unsigned i = 0; i < sim.count; i++)
		sim_take_topology(&sim, i);
	copy_to(&sim, 0, 1);
	assert_false(ask(&sim, 1, key).there);
	sim_stop(&sim);
}

/* The last value of an item expires before it was sent, and a new topology comes. The replica must
 * not keep the value before. */
static void
with_a_value_that_expires_unsent(void **state)
{
	struct sim sim = {.count = 3, .copies = 1, .memory = 16u << 20, .backlog = 1 << 16};
	char name[NAME_ROOM];
	struct slice key;

	(void)state;
	sim_begin(&sim);
	key = name_of_primary(&sim, 0, name);
	put(&sim, 0, key, 1);
	assert_true(sim_settle(&sim));
	assert_true(ask(&sim, 1, key).there);
	put(&sim, 0, key, 2);
	touch_by(&sim, 0, 0, key, 150);
	for (unsigned i = 0; i < sim.count; i++)
		store_clock_set(sim.nodes[i].store, 200);
	sim_epoch++;
	assert_true(sim_settle(&sim));
	assert_false(ask(&sim, 0, key).there);
	assert_false(ask(&sim, 1, key).there);
	sim_stop(&sim);
}

/* Three nodes hold all keys, and the last one has lost them. Its links are up again. The others have changed a few keys so often
 * that all others are forgotten in their backlogs. */
static void
begin_with_an_empty_node(struct sim *sim)
{
	char name[NAME_ROOM];

	*sim = (struct sim){.count = 3, .copies = 2, .memory = 16u << 20, .backlog = 1 << 12};
	sim_begin(sim);
	for (unsigned n = KEYS; n-- > 0;)
		for (unsigned times = n < 10 ? 200 : 1; times > 0; times--)
			put(sim, sim_primary(sim, name_of(n, name)), name_of(n, name), n);
	assert_true(sim_settle(sim));
	sim_restart(sim, 2);
	for (unsigned i = 0; i < SIM_LINKS; i++)
		if (sim->links[i].used && !sim->links[i].up)
			sim_link_up(sim, &sim->links[i]);
}

static void
last_node_has_all(struct sim *sim)
{
	char name[NAME_ROOM];

	for (unsigned n = 0; n < KEYS; n++) {
		struct found f = ask(sim, 2, name_of(n, name));

		assert_true(f.there);
		assert_int_equal(f.flags, n);
	}
}

/* How many items NODE has sent to the last one because that lacked them. */
static uint64_t
sent_to_last(struct sim *sim, unsigned node)
{
	struct replicate_stats stats;

	replicate_stats(sim->nodes[node].replicate, sim_ids[2], &stats);
	return stats.compared_sent;
}

/* No item comes twice, and none from its owner where another node has a copy. */
static void
copies_come_from_replicas(void **state)
{
	struct sim sim;
	char name[NAME_ROOM];
	unsigned owned[SIM_NODES] = {0};
	uint64_t before[2];

	(void)state;
	begin_with_an_empty_node(&sim);
	for (unsigned i = 0; i < 2; i++)
		before[i] = sent_to_last(&sim, i);
	assert_true(sim_go_on(&sim));
	last_node_has_all(&sim);
	for (unsigned n = 0; n < KEYS; n++)
		owned[sim_primary(&sim, name_of(n, name))]++;
	/* Some come twice where both sides have begun to compare. */
	assert_in_range(sent_to_last(&sim, 0) - before[0], 1, owned[1] * 3 / 2);
	assert_in_range(sent_to_last(&sim, 1) - before[1], 1, (owned[0] + owned[2]) * 3 / 2);
	sim_stop(&sim);
}

/* Each slice of a resync is over before it has begun. */
static void
with_a_slow_machine(void **state)
{
	struct sim sim;

	(void)state;
	begin_with_an_empty_node(&sim);
	sim_slowness = PACE_SLICE_US;
	assert_true(sim_go_on(&sim));
	sim_slowness = 0;
	last_node_has_all(&sim);
	sim_stop(&sim);
}

/* The node that was to send items is lost before it has: the other one sends them. */
static void
with_a_replica_lost_while_it_sends(void **state)
{
	(void)state;
	for (unsigned round = 0; round < 40; round++) {
		struct sim sim;

		begin_with_an_empty_node(&sim);
		for (unsigned steps = round * 20; steps > 0; steps--)
			sim_step(&sim);
		for (unsigned i = 0; i < SIM_LINKS; i++)
			if (sim.links[i].up &&
			    (sim.links[i].side[0].node == round % 2 ||
				sim.links[i].side[1].node == round % 2))
				sim_link_down(&sim, &sim.links[i]);
		assert_true(sim_go_on(&sim));
		last_node_has_all(&sim);
		sim_stop(&sim);
	}
}

/* The cache of points has the right point for each key, also where keys share a place, and after a
 * change of the kind of ring. */
static void
points_are_remembered(void **state)
{
	enum { MANY = 200000 };
	struct sim sim = {.count = 2, .copies = 1, .memory = 16u << 20, .backlog = 1 << 16};
	struct replicate_placement placement;
	struct replicate_worker *w;

	(void)state;
	random_init(&sim.chance);
	sim_start(&sim);
	w = sim.nodes[0].workers[0];
	placement = sim.nodes[0].placement;
	replicate_worker_enter(w);
	for (unsigned kind = 0; kind < 2; kind++) {
		placement.kind = kind == 0 ? placement.kind : RING_KETAMA100;
		placement.topology = points_of(placement.kind);
		replicate_set_placement(w, &placement);
		for (unsigned n = 0; n < 2 * MANY; n++) {
			char text[NAME_ROOM];
			struct slice name = name_of(n % 7 == 0 ? n / 7 : n % MANY, text);
			struct store_key key = store_key(sim.nodes[0].store, name.ptr, name.len);

			assert_int_equal(
			    placement_point_cached(w, &key), ring_hash_key(placement.kind, name));
		}
	}
	sim_stop(&sim);
}

/* A write that was placed under the previous topology must reach the key's new replica. */
static void
no_holder_is_skipped(void **state)
{
	struct sim sim = {.count = 3, .copies = 1, .memory = 16u << 20, .backlog = 1 << 16};
	const struct slice key = SLICE_LITERAL("key");
	const struct backlog_entry *e;
	struct replicate_worker *w;
	uint64_t position;
	unsigned primary;

	(void)state;
	random_init(&sim.chance);
	sim_start(&sim);
	primary = sim_primary(&sim, key);
	w = sim.nodes[primary].workers[0];
	replicate_worker_enter(w);
	position = w->backlog.head;
	e = backlog_append(&w->backlog, BACKLOG_SET, key, 1, 0);
	placement_place_entries(w, position);
	assert_false(placement_skips(w, e, position, (primary + 1) % 3));
	assert_true(placement_skips(w, e, position, (primary + 2) % 3));
	sim_move(&sim);
	sim_take_topology(&sim, primary);
	assert_false(placement_skips(w, e, position, (primary + 2) % 3));
	sim_stop(&sim);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(no_holder_is_skipped),
	    cmocka_unit_test(with_keys_that_come_back),
	    cmocka_unit_test(with_a_long_backlog),
	    cmocka_unit_test(with_changes_on_their_way),
	    cmocka_unit_test(with_a_stream_that_waits),
	    cmocka_unit_test(changes_wait_for_others_or_for_room),
	    cmocka_unit_test(with_a_touch_that_overtakes),
	    cmocka_unit_test(with_a_round_cut_at_its_end),
	    cmocka_unit_test(with_a_round_between_ticks),
	    cmocka_unit_test(with_changes_for_others),
	    cmocka_unit_test(with_two_primaries),
	    cmocka_unit_test(with_a_skipped_topology),
	    cmocka_unit_test(with_a_value_that_expires_unsent),
	    cmocka_unit_test(copies_come_from_replicas),
	    cmocka_unit_test(with_a_replica_lost_while_it_sends),
	    cmocka_unit_test(points_are_remembered),
	    cmocka_unit_test(with_a_slow_machine),
	};

	return cmocka_run_group_tests(tests, sim_join, sim_leave);
}
