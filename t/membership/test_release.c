/* t/membership/test_release.c: a handover waits for every write that precedes the release. */
#include "server/membership/epochs/release.h"
#include "server/replicate/attach.h"
#include "server/replicate/state.h"
#include "t/membership/scene.h"

/* Sets a key of the first node, and does not end the turn. */
static void
write_own_key(struct scene *s, struct conn *c)
{
	const struct topology *t = s->cluster->topology;
	char key[16], command[48];
	unsigned number = 0;

	do
		(void)snprintf(key, sizeof(key), "k%u", number++);
	while (!cluster_owns(s->cluster, t, topology_point(t, slice_of_string(key))));
	(void)snprintf(command, sizeof(command), "set %s 0 0 1 noreply\r\nx\r\n", key);
	replicate_on_turn_begin(c->worker);
	assert_true(machine_receive(c, command, strlen(command)));
	replicate_current = NULL; /* the nodes share this thread */
}

static struct topology *
without_first_node(const struct scene *s)
{
	const struct topology *t = s->cluster->topology;
	struct topology_node nodes[] = {*topology_node(t, 0), *topology_node(t, 1)};
	struct topology *next;

	nodes[0].eligible = false;
	assert_int_equal(topology_with_nodes(&next, t, nodes, scene_epoch(s) + 1), TOPOLOGY_OK);
	return next;
}

static void
run_turns(struct scene *s)
{
	for (unsigned i = 0; i < 200; i++)
		nodes_turn(&s->nodes, 5);
}

/* Deferred commands run when replication has ended its turn, and the next turn begins with the release. */
static void
a_write_between_two_turns_counts(void **state)
{
	struct topology *next;
	struct worker *w;
	struct scene s;
	struct conn *c;
	uint64_t released_at;

	(void)state;
	scene_begin(&s, 2, 1);
	w = node_worker(&s.nodes, 0);
	c = machine_conn(&s.nodes.nodes[0].m);
	next = without_first_node(&s);
	run_turns(&s);
	assert_true(release_is_done(s.cluster, next, nodes_clock()));

	write_own_key(&s, c);
	s.cluster->next = next;
	release_take(w);
	assert_ptr_equal(w->cluster->next, next);
	released_at = nodes_clock();
	assert_false(release_is_done(s.cluster, next, released_at));
	(void)membership_turn_end(w);
	assert_false(release_is_done(s.cluster, next, released_at));
	run_turns(&s);
	assert_true(release_is_done(s.cluster, next, released_at));

	s.cluster->next = w->cluster->next = NULL;
	conn_free(&c);
	topology_free(&next);
	scene_end(&s);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(a_write_between_two_turns_counts),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
