/* t/forward/test_long.c: long values pass to the owners of their keys in pieces, while keys move and links break. */
#include "t/lib/unit.h"

#include <stdlib.h>
#include <string.h>

#include "server/forward/impl.h"
#include "t/lib/clients.h"

/* The key gets another owner in the middle of its value: the value is stored there, or the client gets an error and
 * it is stored nowhere. */
static void
test_a_key_moves_in_its_value(void **state)
{
	static const unsigned long long size = 900000;
	struct nodes *ns = calloc(1, sizeof(*ns));
	struct answer asked = {0};
	struct random_state r;
	struct client client;
	unsigned errors = 0;

	(void)state;
	random_init(&r);
	assert_non_null(ns);
	nodes_init(ns, 3, r);
	for (unsigned i = 0; i < 3; i++)
		node_take(ns, i, topology_weighted(2, 100, 1, 1));
	client = client_of(ns, 0);
	for (unsigned n = 0; n < 20; n++) {
		asked.len = 0;
		add(&asked, "set moved:%u 0 0 %llu\r\n", n, size);
		for (unsigned long long i = 0; i < size / 2; i += 8)
			answer_add(&asked, "abcdefgh", 8);
		client.received.len = 0;
		client_send(ns, &client, &asked);
		assert_int_equal(client.received.len, 0);
		for (unsigned i = 0; i < 3; i++)
			node_take(ns, i,
			    n % 2 ? topology_weighted(3 + n, 100, 1, 1)
				  : topology_weighted(3 + n, 1, 100, 100));
		asked.len = 0;
		for (unsigned long long i = 0; i < size / 2; i += 8)
			answer_add(&asked, "abcdefgh", 8);
		add(&asked, "\r\nget moved:%u\r\nmn\r\n", n);
		client_send(ns, &client, &asked);
		for (unsigned turn = 0; turn < 2000; turn++) {
			nodes_turn(ns, 1);
			(void)client_serve(&client);
			answer_add(&client.received, "", 1);
			client.received.len--;
			if (strstr(client.received.bytes, "MN\r\n") != NULL)
				break;
		}
		errors += strncmp(client.received.bytes, "SERVER_ERROR ", 13) == 0;
		if (strncmp(client.received.bytes, "STORED\r\n", 8) == 0)
			assert_memory_equal(client.received.bytes + 8, "VALUE ", 6);
		else
			assert_non_null(strstr(client.received.bytes, "\r\nEND\r\nMN\r\n"));
	}
	/* A value for a key that was the asking node's at first has no copy to be sent. */
	assert_true(errors <= 10);
	client_free(&client);
	answer_free(&asked);
	nodes_fini(ns);
	free(ns);
}

/* The link breaks while a long value passes: the value is sent once more. */
static void
test_long_values_outlive_links(void **state)
{
	static const size_t size = 600000;
	unsigned stored = 0, errors = 0;
	struct nodes *ns = calloc(1, sizeof(*ns));
	struct random_state r;

	(void)state;
	random_init(&r);
	assert_non_null(ns);
	nodes_init(ns, 3, r);
	for (unsigned n = 0; n < 60; n++) {
		struct client client = client_of(ns, n % 3);
		struct answer half = {0}, rest = {0};
		char *value = malloc(size + 100);

		assert_non_null(value);
		(void)value_of(n, (unsigned)size, value);
		value[size] = '\0';
		add(&half, "set long:%u 0 0 %zu\r\n", n, size);
		answer_add(&half, value, size / 2);
		answer_add(&rest, value + size / 2, size - size / 2);
		add(&rest, "\r\nget long:%u\r\n", n);
		client_send(ns, &client, &half);
		for (unsigned turn = 0; turn < 4; turn++) {
			links_break(ns, turn);
			nodes_turn(ns, 1);
		}
		client_send(ns, &client, &rest);
		for (unsigned turn = 0; conn_want(client.c) != CONN_WANT_CLOSE; turn++) {
			assert_true(turn < 1000);
			links_break(ns, n % 2 ? turn : 100 + turn);
			nodes_turn(ns, 20);
			if (client_serve(&client) == CONN_WANT_INPUT)
				conn_eof(client.c);
		}
		answer_add(&client.received, "", 1);
		stored += strncmp(client.received.bytes, "STORED\r\nVALUE long:", 19) == 0 &&
		    strstr(client.received.bytes, value) != NULL;
		errors += strncmp(client.received.bytes, "SERVER_ERROR peer ", 18) == 0;
		assert_int_equal(stored + errors, n + 1);
		free(value);
		answer_free(&half);
		answer_free(&rest);
		client_free(&client);
	}
	print_message("%u stored, %u errors\n", stored, errors);
	assert_true(stored > 40);
	for (unsigned i = 0; i < ns->count; i++)
		assert_int_equal(node_worker(ns, i)->cluster->forward->kept, 0);
	nodes_fini(ns);
	free(ns);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_a_key_moves_in_its_value),
	    cmocka_unit_test(test_long_values_outlive_links),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
