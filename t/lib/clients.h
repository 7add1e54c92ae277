/* t/lib/clients.h: clients of several nodes in one thread (t/lib/nodes.h), and what disturbs them: links that break,
 * keys that move. */
#ifndef T_LIB_CLIENTS_H
#define T_LIB_CLIENTS_H

#include "t/lib/unit.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "t/lib/nodes.h"

#define TEXT_MAX  4096u
#define TURNS_MAX 20000u /* in which a client must have all its answers */

/* A client of one node, with all that the node has sent to it. */
struct client {
	struct conn *c;
	struct answer received;
	size_t reads; /* bytes a turn; 0 = all */
};

static inline struct client
client_of(struct nodes *ns, unsigned node)
{
	return (struct client){.c = machine_conn(&ns->nodes[node].m)};
}

static inline void
client_free(struct client *client)
{
	conn_free(&client->c);
	answer_free(&client->received);
}

/* Does what a driver does at the end of a turn: takes output. Returns what the connection wants. */
static inline unsigned
client_serve(struct client *client)
{
	unsigned want;

	(void)machine_take(
	    client->c, &client->received, client->reads > 0 ? client->reads : SIZE_MAX);
	want = conn_want(client->c);
	if (want & CONN_WANT_TURN)
		worker_queue_turn(client->c->worker, client->c);
	return want;
}

static inline void
compare(const struct answer *got, const struct answer *wanted)
{
	size_t at = 0;

	if (got->len == wanted->len &&
	    (got->len == 0 || memcmp(got->bytes, wanted->bytes, got->len) == 0))
		return;
	while (at < got->len && at < wanted->len && got->bytes[at] == wanted->bytes[at])
		at++;
	fail_msg("%zu bytes in place of %zu; at %zu:\n%.*s\nin place of:\n%.*s", got->len,
	    wanted->len, at, (int)(got->len - at < 200 ? got->len - at : 200), got->bytes + at,
	    (int)(wanted->len - at < 200 ? wanted->len - at : 200), wanted->bytes + at);
}

/* CLIENT sends no more: runs the nodes until they have answered all and closed the connection. WANTED is for the
 * message where they do not. */
static inline void
client_finish(struct nodes *ns, struct client *client, const struct answer *wanted)
{
	for (unsigned i = 0; i < TURNS_MAX; i++) {
		nodes_turn(ns, 0);
		if (client_serve(client) == CONN_WANT_INPUT)
			conn_eof(client->c);
		if (conn_want(client->c) == CONN_WANT_CLOSE)
			return;
	}
	print_message("no more comes\n");
	compare(&client->received, wanted);
	fail();
}

/* Sends all of BYTES in random pieces. Each turn takes a millisecond. */
static inline void
client_send(struct nodes *ns, struct client *client, const struct answer *bytes)
{
	size_t at = 0;

	for (unsigned i = 0; at < bytes->len; i++) {
		size_t n =
		    random_below(&ns->r, 4) == 0 ? bytes->len : random_below(&ns->r, 3000) + 1;

		assert_true(i < TURNS_MAX);
		if (n > bytes->len - at)
			n = bytes->len - at;
		if (client_serve(client) == CONN_WANT_CLOSE)
			return;
		if (conn_want(client->c) & CONN_WANT_INPUT) {
			size_t room;
			char *p = conn_receive_buffer(client->c, &room);

			assert_non_null(p);
			n = n < room ? n : room;
			memcpy(p, bytes->bytes + at, n);
			conn_received(client->c, n);
			at += n;
			if (random_below(&ns->r, 3) != 0)
				continue;
		}
		nodes_turn(ns, 1);
	}
}

static inline void __attribute__((format(printf, 2, 3)))
add(struct answer *a, const char *format, ...)
{
	char line[TEXT_MAX];
	va_list args;
	int n;

	va_start(args, format);
	n = vsnprintf(line, sizeof(line), format, args);
	va_end(args);
	assert_true(n >= 0 && (size_t)n < sizeof(line));
	answer_add(a, line, (size_t)n);
}

/* Writes a value of at least SIZE bytes that names KEY; returns its size. */
static inline size_t
value_of(unsigned key, unsigned size, char *value)
{
	const size_t unit = (size_t)snprintf(value, 16, "<%u>", key);
	const size_t total = (size + unit - 1) / unit * unit;

	for (size_t n = unit; n < total; n *= 2)
		memcpy(value + n, value, n < total - n ? n : total - n);
	value[total] = '\0';
	return total;
}

/* Connects all links that are down. */
static inline void
links_mend(struct nodes *ns)
{
	for (unsigned i = 0; i < ns->count; i++)
		for (unsigned j = 0; j < ns->count; j++)
			if (i != j && !link_up(link_to(node_worker(ns, i), j)))
				nodes_link(ns, i, j);
}

/* In the first 20 turns breaks a random link now and then, in the middle of whatever it carries. */
static inline void
links_break(struct nodes *ns, unsigned turn)
{
	struct wire *wire = &ns->wires[random_below(&ns->r, ns->wire_count)];

	if (turn < 20 && random_below(&ns->r, 2) == 0 && wire->from != NULL) {
		conn_free(&wire->from);
		wires_look(ns);
	}
	if (turn < 20 || turn % 5 == 0)
		links_mend(ns);
}

static inline struct topology *
topology_weighted(unsigned epoch, unsigned a, unsigned b, unsigned c)
{
	const struct topology_options options = {.cluster = SLICE_LITERAL("test"), .epoch = epoch};
	struct topology *t;
	char list[64];
	int n = snprintf(list, sizeof(list), "a=x:1*%u,b=x:2*%u,c=x:3*%u", a, b, c);

	assert_int_equal(topology_parse(&t, &options, slice_of(list, (size_t)n)), TOPOLOGY_OK);
	return t;
}

#endif
