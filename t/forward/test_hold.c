/* t/forward/test_hold.c: writes whose owner is lost wait for another one (server/forward/hold.c): as long as --failover-wait
 * says, in memory that has a bound, and in nobody's way. */
#include "t/lib/unit.h"

#include <stdlib.h>
#include <string.h>

#include "server/forward/impl.h"
#include "server/forward/request.h"
#include "server/forward/route.h"
#include "t/lib/clients.h"

#define WAIT    2000u /* the --failover-wait of t/lib/nodes.h, in ms */
#define TURN    20u
#define LOST    "SERVER_ERROR peer c cannot be reached\r\n"
#define CROWDED "SERVER_ERROR peer c cannot be reached, and too many writes wait for it\r\n"

/* Three nodes, and a key for each that it owns; with two replicas all have all items. */
struct scene {
	struct nodes ns;
	char keys[3][16];
};

static struct scene *
scene_new(void)
{
	struct scene *s = calloc(1, sizeof(*s));
	struct random_state r;
	unsigned found = 0;

	assert_non_null(s);
	random_init(&r);
	nodes_init(&s->ns, 3, r);
	for (unsigned n = 0; found != 7; n++) {
		struct worker *w = node_worker(&s->ns, 0);
		char key[16];
		struct store_key k =
		    store_key(w->store, key, (size_t)snprintf(key, sizeof(key), "k%u", n));
		int node = route(w, &k, false);
		unsigned owner = node == ROUTE_LOCAL ? 0 : (unsigned)node;

		memcpy(s->keys[owner], key, sizeof(key));
		found |= 1u << owner;
	}
	return s;
}

static void
scene_free(struct scene *s)
{
	for (unsigned i = 0; i < 3; i++)
		assert_int_equal(node_worker(&s->ns, i)->cluster->forward->held, 0);
	nodes_fini(&s->ns);
	free(s);
}

/* Node c is dead from now on. */
static void
lose(struct scene *s)
{
	s->ns.nodes[2].stands = true;
	for (unsigned i = 0; i < 2; i++)
		link_break(link_to(node_worker(&s->ns, i), 2), "the test breaks it");
	nodes_turn(&s->ns, 0);
}

/* The next holders own c's keys from now on. */
static void
fail_over(struct scene *s)
{
	const struct topology_options options = {
	    .cluster = SLICE_LITERAL("test"), .epoch = 2, .replicas = 2};

	for (unsigned i = 0; i < 2; i++) {
		struct topology *t;

		assert_int_equal(
		    topology_parse(&t, &options, SLICE_LITERAL("a=x:1,b=x:2,c=x:3~")), TOPOLOGY_OK);
		node_take(&s->ns, i, t);
	}
}

/* A client of node a that sends a set of SIZE bytes for KEY, at first without the last REST of them: node a reads no more of a
 * value that waits. */
static struct client
writer(struct scene *s, const char *key, unsigned size, unsigned rest)
{
	struct client client = client_of(&s->ns, 0);
	struct answer asked = {0};

	add(&asked, "set %s 0 0 %u\r\n", key, size);
	for (unsigned i = rest; i < size; i++)
		answer_add(&asked, "v", 1);
	if (rest == 0)
		add(&asked, "\r\n");
	client_send(&s->ns, &client, &asked);
	answer_free(&asked);
	return client;
}

static void
write_rest(struct scene *s, struct client *client, unsigned rest)
{
	struct answer more = {0};

	for (unsigned i = 0; i < rest; i++)
		answer_add(&more, "v", 1);
	add(&more, "\r\n");
	client_send(&s->ns, client, &more);
	answer_free(&more);
}

/* Lets MILLISECONDS pass, or fewer where CLIENT has an answer before; returns how many. */
static unsigned
pass(struct scene *s, struct client *client, unsigned milliseconds)
{
	unsigned passed = 0;

	(void)client_serve(client);
	while (passed < milliseconds && client->received.len == 0) {
		nodes_turn(&s->ns, TURN);
		(void)client_serve(client);
		passed += TURN;
	}
	return passed;
}

static void
expect(struct client *client, const char *wanted)
{
	compare(&client->received,
	    &(struct answer){.bytes = (char *)(uintptr_t)wanted, .len = strlen(wanted)});
	client_free(client);
}

/* Short and long values alike; and those of other nodes go on. */
static void
test_they_go_to_the_next_owner(void **state)
{
	(void)state;
	for (unsigned rest = 0; rest <= 300000; rest += 300000) {
		struct scene *s = scene_new();
		struct client held, other;

		lose(s);
		held = writer(s, s->keys[2], rest + 10, rest);
		assert_int_equal(pass(s, &held, WAIT - 200), WAIT - 200);
		other = writer(s, s->keys[1], rest + 10, 0);
		assert_true(pass(s, &other, 1000) <= 25 * TURN);
		expect(&other, "STORED\r\n");
		fail_over(s);
		if (rest > 0)
			write_rest(s, &held, rest);
		assert_true(pass(s, &held, 1000) <= 25 * TURN);
		expect(&held, "STORED\r\n");
		scene_free(s);
	}
}

/* The time counts from the loss of the node. */
static void
test_they_wait_once(void **state)
{
	struct scene *s = scene_new();
	struct client first, late, later;

	(void)state;
	lose(s);
	first = writer(s, s->keys[2], 10, 0);
	assert_int_equal(pass(s, &first, WAIT / 2), WAIT / 2);
	late = writer(s, s->keys[2], 10, 0);
	assert_in_range(pass(s, &late, 2 * WAIT), WAIT / 2 - 5 * TURN, WAIT / 2 + 5 * TURN);
	(void)client_serve(&first);
	expect(&first, LOST);
	expect(&late, LOST);
	for (unsigned size = 10; size < 1000000; size *= 1000) {
		later = writer(s, s->keys[2], size, 0);
		assert_true(pass(s, &later, WAIT) <= 2 * TURN);
		expect(&later, LOST);
	}
	scene_free(s);
}

/* It counts from the latest loss, also in the turn in which the link breaks. */
static void
test_an_earlier_loss_does_not_count(void **state)
{
	struct scene *s = scene_new();
	struct link *l = link_to(node_worker(&s->ns, 0), 2);

	(void)state;
	link_break(l, "the test breaks it");
	for (unsigned passed = 0; passed < 2 * WAIT; passed += TURN)
		nodes_turn(&s->ns, TURN);
	nodes_link(&s->ns, 0, 2);
	assert_true(link_up(l));
	link_break(l, "the test breaks it again");
	assert_int_not_equal(forward_node_awaited(node_worker(&s->ns, 0), 2, 0), 0);
	nodes_turn(&s->ns, TURN);
	scene_free(s);
}

/* A gat of several keys answers for those whose owners live. */
static void
test_a_gat_answers_what_it_can(void **state)
{
	struct scene *s = scene_new();
	struct client client = client_of(&s->ns, 0);
	struct answer asked = {0}, wanted = {0};

	(void)state;
	for (unsigned i = 0; i < 3; i++) {
		add(&asked, "set %s 0 0 1\r\n%u\r\n", s->keys[i], i);
		add(&wanted, "STORED\r\n");
	}
	client_send(&s->ns, &client, &asked);
	(void)pass(s, &client, 0);
	for (unsigned i = 0; client.received.len < wanted.len && i < 50; i++) {
		nodes_turn(&s->ns, TURN);
		(void)client_serve(&client);
	}
	lose(s);
	answer_free(&asked);
	for (unsigned i = 0; i < 2; i++) {
		add(&asked, "gat 100 %s %s %s %s\r\n", s->keys[2], s->keys[0], s->keys[2],
		    s->keys[1]);
		add(&wanted, "VALUE %s 0 1\r\n0\r\nVALUE %s 0 1\r\n1\r\nEND\r\n", s->keys[0],
		    s->keys[1]);
	}
	add(&asked, "gat 100 %s\r\n", s->keys[2]);
	add(&wanted, LOST);
	client_send(&s->ns, &client, &asked);
	for (unsigned i = 0; client.received.len < wanted.len && i < 2 * WAIT / TURN; i++) {
		nodes_turn(&s->ns, TURN);
		(void)client_serve(&client);
	}
	compare(&client.received, &wanted);
	client_free(&client);
	answer_free(&asked);
	answer_free(&wanted);
	scene_free(s);
}

static void
test_their_memory_has_a_bound(void **state)
{
	struct scene *s = scene_new();
	const struct forward_worker *fw = node_worker(&s->ns, 0)->cluster->forward;
	struct client writers[100];
	unsigned stored = 0;

	(void)state;
	s->ns.nodes[0].m.settings.memory_limit = 1 << 20;
	lose(s);
	for (unsigned i = 0; i < 100; i++) {
		writers[i] = writer(s, s->keys[2], 1000, 0);
		(void)pass(s, &writers[i], i == 99 ? TURN : 0);
		assert_in_range(fw->held, 1000, (1 << 20) / 16);
	}
	for (unsigned i = 0; i < 100; i++)
		(void)client_serve(&writers[i]);
	assert_int_equal(writers[0].received.len, 0);
	fail_over(s);
	for (unsigned i = 0; i < 100; i++) {
		bool held = writers[i].received.len == 0;

		(void)pass(s, &writers[i], 1000);
		expect(&writers[i], held ? "STORED\r\n" : CROWDED);
		stored += held;
	}
	assert_in_range(stored, 10, 90);
	scene_free(s);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_they_go_to_the_next_owner),
	    cmocka_unit_test(test_they_wait_once),
	    cmocka_unit_test(test_an_earlier_loss_does_not_count),
	    cmocka_unit_test(test_a_gat_answers_what_it_can),
	    cmocka_unit_test(test_their_memory_has_a_bound),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
