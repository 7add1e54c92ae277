/* t/membership/test_settle.c: a node that has marked itself owns its keys again, whatever lists others make at the same time. */
#include "server/keeper/page.h"
#include "server/replicate/apply_context.h"
#include "server/replicate/shortfall.h"
#include "t/membership/scene.h"

/* Node A has the list of EPOCH, in which it is marked. Nobody else lives. */
static void
mark(struct scene *s, uint64_t epoch)
{
	const struct topology_options options = {
	    .cluster = SLICE_LITERAL("test"), .epoch = epoch, .replicas = 1};
	struct topology *t;

	assert_int_equal(
	    topology_parse(&t, &options, SLICE_LITERAL("a=x:1~,b=x:2,c=x:3")), TOPOLOGY_OK);
	node_take(&s->nodes, 0, t);
	publish_taken(node_worker(&s->nodes, 0)->cluster);
}

static void
begin(struct scene *s)
{
	scene_begin(s, 3, 1);
	s->thread.settle = (struct settle){.state = SETTLE_MARKED, .marked = 2, .fd = -1};
	for (unsigned i = 1; i < 3; i++) {
		s->nodes.nodes[i].stands = true;
		link_break(link_to(node_worker(&s->nodes, 0), i), "the test breaks it");
		known_outcome(&s->thread.known, topology_node(s->cluster->topology, i)->id, NULL,
		    KNOWN_UNREACHABLE);
	}
	/* Without it the links do not ask to be connected again. */
	s->cluster->thread = NULL;
	nodes_turn(&s->nodes, 0);
	s->cluster->thread = &s->thread;
	mark(s, 2);
}

static bool
owns(const struct scene *s)
{
	return topology_node(s->cluster->topology, 0)->eligible;
}

static void
the_mark_goes_again_where_it_comes_back(void **state)
{
	struct scene s;

	(void)state;
	begin(&s);
	settle_tick(&s.thread);
	assert_true(owns(&s));
	scene_take(&s);
	mark(&s, 4);
	settle_tick(&s.thread);
	assert_true(owns(&s));
	assert_int_equal(s.thread.settle.state, SETTLE_MARKED);
	s.thread.settle.unmarked = 1; /* a long time ago */
	settle_tick(&s.thread);
	assert_int_equal(s.thread.settle.state, SETTLE_DONE);
	scene_end(&s);
}

/* A node that joins before it has settled must not refuse its new keys for STAND_MS. */
static void
a_new_node_answers_before_it_has_keys(void **state)
{
	struct scene s;

	(void)state;
	begin(&s);
	s.thread.settle.state = SETTLE_LEARNS;
	s.cluster->settled = false;
	settle_join(&s.thread);
	assert_false(owns(&s));
	assert_true(s.cluster->settled);
	assert_int_equal(s.thread.settle.state, SETTLE_MARKED);
	scene_end(&s);
}

/* By its previous topology, a worker would serve misses and delete the items that it refuses. */
static void
a_node_answers_only_when_its_workers_have_the_topology(void **state)
{
	struct topology *next;
	struct scene s;

	(void)state;
	begin(&s);
	s.thread.settle.state = SETTLE_LEARNS;
	s.cluster->settled = false;
	assert_int_equal(topology_renew(&next, s.cluster->topology, 3), TOPOLOGY_OK);
	thread_publish_own(&s.thread, next);
	settle_tick(&s.thread);
	assert_int_equal(s.thread.settle.state, SETTLE_DONE);
	assert_false(s.cluster->settled);
	scene_take(&s);
	settle_tick(&s.thread);
	assert_true(s.cluster->settled);
	scene_end(&s);
}

static void
a_slow_start_does_not_count_as_silence_of_the_peers(void **state)
{
	struct scene s;

	(void)state;
	begin(&s);
	known_fini(&s.thread.known);
	known_init(&s.thread.known, s.cluster);
	s.thread.settle.state = SETTLE_LEARNS;
	nodes_microseconds += 5000000;
	settle_tick(&s.thread);
	assert_int_equal(s.thread.settle.state, SETTLE_LEARNS);
	s.thread.settle.begun = 1;
	settle_tick(&s.thread);
	assert_int_equal(s.thread.settle.state, SETTLE_DONE);
	scene_end(&s);
}

/* A resync brings A one of its own items in vain. Returns whether A tells B to delete it. */
static bool
refusal_deletes(struct scene *s, enum structure_result why)
{
	const struct record record = {.key = SLICE_LITERAL("key"), .seqno = 5};
	const struct apply_context ctx = {
	    .session = node_worker(&s->nodes, 0)->cluster->replicate->outgoing[1],
	    .record = &record,
	    .key = store_key(s->cluster->server->store, record.key.ptr, record.key.len),
	    .anti_entropy = true,
	    .self_is_primary = true};
	const size_t before = link_unsent(ctx.session->link);

	apply_note_refused(&ctx, why);
	return link_unsent(ctx.session->link) > before;
}

static void
only_a_primary_that_serves_deletes_what_it_cannot_store(void **state)
{
	struct scene s;

	(void)state;
	scene_begin(&s, 3, 1);
	assert_true(refusal_deletes(&s, STRUCTURE_ENTRY_TOO_LARGE));
	s.cluster->settled = false;
	assert_false(refusal_deletes(&s, STRUCTURE_ENTRY_TOO_LARGE));
	s.cluster->settled = true;
	node_worker(&s.nodes, 0)->cluster->standing = CLUSTER_WAITS;
	assert_false(refusal_deletes(&s, STRUCTURE_ENTRY_TOO_LARGE));
	assert_false(refusal_deletes(&s, STRUCTURE_NO_MEMORY));
	scene_end(&s);
}

static void
begin_without_room(struct scene *s)
{
	scene_begin(s, 3, 1);
	s->thread.settle = (struct settle){.begun = 1, .fd = -1};
	s->cluster->settled = false;
	shortfall_sideline(s->cluster->replicate, true);
}

static void
a_node_without_room_gives_the_voters_time_to_drain_it(void **state)
{
	struct scene s;

	(void)state;
	begin_without_room(&s);
	assert_false(room_refuses_keys(s.cluster));
	s.thread.settle.begun = monotonic_ms();
	s.cluster->lease = UINT64_C(600) * 1000000000;
	assert_true(room_refuses_keys(s.cluster));
	shortfall_sideline(s.cluster->replicate, false);
	assert_false(room_refuses_keys(s.cluster));
	scene_end(&s);
}

static void
a_node_without_room_waits_to_hear_whether_there_are_voters(void **state)
{
	static struct keeper_page page = {.rule = KEEPER_UNKNOWN};
	struct scene s;

	(void)state;
	begin_without_room(&s);
	s.cluster->keeper.page = &page;
	settle_tick(&s.thread);
	assert_int_equal(s.thread.settle.state, SETTLE_LEARNS);
	page.rule = KEEPER_VOTES;
	settle_tick(&s.thread);
	assert_true(s.cluster->settled);
	s.cluster->keeper.page = NULL;
	scene_end(&s);
}

/* Others own A's keys: they get the list first, and A takes it when they have. */
static void
the_keys_are_released_first(void **state)
{
	const struct session met = {0};
	struct topology *next;
	struct scene s;
	uint64_t b;

	(void)state;
	begin(&s);
	b = topology_node(s.cluster->topology, 1)->id;
	known_outcome(&s.thread.known, b, &met, REFUSAL_NONE);
	assert_int_equal(topology_with_mark(&next, s.cluster->topology, 0, true), TOPOLOGY_OK);
	thread_publish_own(&s.thread, next);
	assert_false(owns(&s));
	assert_int_equal(s.cluster->offered, 3);
	assert_non_null(s.thread.postponed);
	known_told(&s.thread.known, b, 3);
	thread_take_offer(&s.thread, b, topology_encode(s.thread.postponed));
	assert_true(owns(&s));
	scene_end(&s);
}

/* The list of an operator in which the mark is. */
static void
heed(struct scene *s, const char *list)
{
	const struct topology_options options = {
	    .cluster = SLICE_LITERAL("test"), .epoch = 9, .replicas = 1};
	struct topology *t;

	assert_int_equal(topology_parse(&t, &options, slice_of_string(list)), TOPOLOGY_OK);
	settle_heed(&s->thread, t);
	topology_free(&t);
}

/* It may come along in a list that changes something else. */
static void
an_operator_may_mean_the_mark(void **state)
{
	struct scene s;

	(void)state;
	begin(&s);
	heed(&s, "a=x:1~,b=x:2");
	heed(&s, "a=x:1,b=x:2,c=x:3");
	assert_int_equal(s.thread.settle.state, SETTLE_MARKED);
	heed(&s, "a=x:1~,b=x:2,c=x:3");
	assert_int_equal(s.thread.settle.state, SETTLE_DONE);
	scene_end(&s);

	begin(&s);
	settle_tick(&s.thread);
	heed(&s, "a=x:1~,b=x:2");
	assert_int_equal(s.thread.settle.state, SETTLE_DONE);
	scene_end(&s);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(the_mark_goes_again_where_it_comes_back),
	    cmocka_unit_test(a_new_node_answers_before_it_has_keys),
	    cmocka_unit_test(a_node_answers_only_when_its_workers_have_the_topology),
	    cmocka_unit_test(a_slow_start_does_not_count_as_silence_of_the_peers),
	    cmocka_unit_test(only_a_primary_that_serves_deletes_what_it_cannot_store),
	    cmocka_unit_test(a_node_without_room_gives_the_voters_time_to_drain_it),
	    cmocka_unit_test(a_node_without_room_waits_to_hear_whether_there_are_voters),
	    cmocka_unit_test(the_keys_are_released_first),
	    cmocka_unit_test(an_operator_may_mean_the_mark),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
