/* t/forward/test_order.c: a pipeline keeps its order on each key while keys move
 * (server/forward/order.h). */
#include "t/lib/unit.h"

#include "cluster/agreement/map.h"
#include "cluster/ring.h"
#include "t/lib/clients.h"

enum { A, B, C };

static struct nodes ns;

static struct topology *
next_topology(void)
{
	return topology_weighted(2, 10, 1, 30);
}

static unsigned
primary_of(const struct topology *t, const char *key)
{
	return map_roles_of(t, ring_hash_key(topology_kind(t), slice_of_string(key))).owner;
}

/* Finds a key whose primary is FROM, and TO in the next topology. */
static void
find_key(char key[16], unsigned from, unsigned to)
{
	struct topology *next = next_topology();
	unsigned n = 0;

	do {
		assert_true(n < 100000);
		(void)snprintf(key, 16, "k%u", n++);
	} while (
	    primary_of(ns.nodes[A].cluster.topology, key) != from || primary_of(next, key) != to);
	topology_free(&next);
}

static void
run(struct client *client, unsigned milliseconds)
{
	for (unsigned i = 0; i < milliseconds; i++) {
		nodes_turn(&ns, 1);
		(void)client_serve(client);
	}
}

/* Has the node receive all of REQUEST at once, and frees it. */
static void
send_whole(struct client *client, struct answer *request)
{
	conn_input(client->c, request->bytes, request->len);
	answer_free(request);
}

static void
expect(struct client *client, const char *wanted)
{
	run(client, 200);
	answer_add(&client->received, "", 1);
	assert_string_equal(client->received.bytes, wanted);
	client->received.len = 0;
}

static struct client
start(void)
{
	struct random_state r;
	struct client client;

	random_init(&r);
	nodes_init(&ns, 3, r);
	client = client_of(&ns, A);
	conn_input(client.c, "mn\r\n", 4); /* the first command does not take the fast path */
	expect(&client, "MN\r\n");
	return client;
}

static void
finish(struct client *client)
{
	client_free(client);
	nodes_fini(&ns);
}

/* The gets share a frame. Node b refuses it for the second key, and would accept the set. */
static void
test_a_refused_get_does_not_see_a_later_set(void **state UNUSED)
{
	for (unsigned size = 1; size <= 100000; size *= 100000) {
		struct client client = start();
		struct answer request = {0};
		char stays[16], moves[16];

		find_key(stays, B, B);
		find_key(moves, B, C);
		add(&request, "get %s\r\nget %s\r\nset %s 0 0 %u\r\n", stays, moves, stays, size);
		for (unsigned i = 0; i < size; i++)
			add(&request, "v");
		add(&request, "\r\n");
		ns.nodes[B].stands = true;
		send_whole(&client, &request);
		run(&client, 10);
		for (unsigned node = A; node <= C; node++)
			node_take(&ns, node, next_topology());
		ns.nodes[B].stands = false;
		expect(&client, "END\r\nEND\r\nSTORED\r\n");
		finish(&client);
	}
}

/* The new primary is the client's node, or a third. */
static void
test_a_write_does_not_overtake_a_read_at_the_old_primary(void **state UNUSED)
{
	for (unsigned to = A; to <= C; to += C) {
		struct client client = start();
		struct answer request = {0};
		char key[16];

		find_key(key, B, to);
		add(&request, "mg %s v\r\n", key);
		send_whole(&client, &request);
		for (unsigned node = A; node <= C; node++)
			node_take(&ns, node, next_topology());
		add(&request, "ms %s 1\r\nv\r\nmg %s v\r\n", key, key);
		client_send(&ns, &client, &request);
		answer_free(&request);
		expect(&client, "EN\r\nHD\r\nVA 1\r\nv\r\n");
		finish(&client);
	}
}

static void
test_other_keys_do_not_wait(void **state UNUSED)
{
	struct client client = start(), other = client_of(&ns, A);
	struct answer request = {0};
	char slow[16], fast[16];

	find_key(slow, B, B);
	find_key(fast, C, C);
	ns.nodes[B].stands = true;
	add(&request, "mg %s\r\nmd %s\r\nms %s 1\r\nv\r\n", slow, slow, fast);
	send_whole(&client, &request);
	add(&request, "mg %s v\r\n", fast);
	send_whole(&other, &request);
	expect(&other, "VA 1\r\nv\r\n");
	client_free(&other);
	finish(&client);
}

/* The multi-get waits for the set. Another client writes Y meanwhile, and the last read must not
 * return an older state of Y than the multi-get. */
static void
test_a_read_does_not_overtake_a_deferred_read(void **state UNUSED)
{
	struct client client = start(), other = client_of(&ns, A);
	struct answer request = {0};
	char x[16], y[16], wanted[128];

	find_key(x, B, B);
	find_key(y, B, C);
	ns.nodes[B].stands = true;
	add(&request, "mg %s\r\nmd %s\r\nget %s %s %s\r\nmg %s s\r\n", x, x, x, x, y, y);
	send_whole(&client, &request);
	run(&client, 10);
	add(&request, "ms %s 1\r\nv\r\n", y);
	send_whole(&other, &request);
	run(&other, 10);
	ns.nodes[B].stands = false;
	(void)snprintf(
	    wanted, sizeof(wanted), "EN\r\nNF\r\nVALUE %s 0 1\r\nv\r\nEND\r\nHD s1\r\n", y);
	expect(&client, wanted);
	client_free(&other);
	finish(&client);
}

/* The next primary may have accepted writes already. */
static void
test_a_batch_does_not_read_keys_that_were_handed_over(void **state UNUSED)
{
	struct client client = start();
	struct worker *w = node_worker(&ns, A);
	struct topology *next = next_topology();
	struct answer request = {0};
	char key[16];

	find_key(key, A, C);
	add(&request, "ms %s 1\r\nv\r\n", key);
	send_whole(&client, &request);
	expect(&client, "HD\r\n");
	ns.nodes[A].cluster.replicate->marked_epoch = 1;
	w->cluster->next = next;
	w->cluster->given = w->cluster->votes = true;
	forward_on_release(w);
	add(&request, "mg %s v\r\nmg %s v\r\n", key, key);
	send_whole(&client, &request);
	(void)client_serve(&client);
	assert_int_equal(client.received.len, 0);
	finish(&client);
	topology_free(&next);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_a_refused_get_does_not_see_a_later_set),
	    cmocka_unit_test(test_a_write_does_not_overtake_a_read_at_the_old_primary),
	    cmocka_unit_test(test_other_keys_do_not_wait),
	    cmocka_unit_test(test_a_read_does_not_overtake_a_deferred_read),
	    cmocka_unit_test(test_a_batch_does_not_read_keys_that_were_handed_over),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
