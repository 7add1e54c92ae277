/* t/resp/dialogue.h: Redis clients of one server, or of several nodes, in one thread.
 *
 *	struct talk *t = talk_new(3);
 *	struct speaker *s = talk_client(t, 0);
 *
 *	SAY(s, "SET k \"two words\"", "+OK\r\n");
 *	talk_free(t);
 *
 * A command is written like an inline command, and sent as an array.
 */
#ifndef T_RESP_DIALOGUE_H
#define T_RESP_DIALOGUE_H

#include <criterion/criterion.h>
#include <stdarg.h>

#include "proto/resp/parse.h"
#include "proto/resp/write.h"
#include "server/command/routes.h"
#include "server/resp/resp.h"
#include "t/lib/nodes.h"

#define TALK_CLIENTS 32u
#define TALK_TURNS   20000u /* in which a reply must arrive; each is a millisecond for the nodes */

struct speaker {
	struct talk *talk;
	struct conn *c;         /* NULL after talk_hang_up */
	struct answer received; /* all that has arrived and was not expected yet */
};

struct talk {
	struct nodes ns; /* a standalone server is ns.nodes[0].m, and ns.count is 0 */
	struct speaker speakers[TALK_CLIENTS];
	unsigned speaker_count;
};

static inline struct machine *
talk_machine(struct talk *t, unsigned node)
{
	return &t->ns.nodes[node].m;
}

/* A cluster of NODES with REPLICAS replicas of each key, or a standalone server if NODES is 0. */
static inline struct talk *
talk_new_on_ring(unsigned nodes, unsigned replicas, enum ring_kind kind)
{
	struct talk *t = calloc(1, sizeof(*t));

	cr_assert_not_null(t);
	t->ns.replicas = replicas;
	t->ns.kind = kind;
	if (nodes > 0) {
		nodes_init(&t->ns, nodes, (struct random_state){1});
	} else {
		machine_init(talk_machine(t, 0), (size_t)64 << 20);
		talk_machine(t, 0)->worker->driver = &memory_driver;
	}
	for (unsigned i = 0; i == 0 || i < nodes; i++)
		cr_assert(resp_init(&talk_machine(t, i)->server));
	return t;
}

static inline struct talk *
talk_new_replicated(unsigned nodes, unsigned replicas)
{
	return talk_new_on_ring(nodes, replicas, RING_NATIVE);
}

static inline struct talk *
talk_new(unsigned nodes)
{
	return talk_new_replicated(nodes, 0);
}

/* A new connection to NODE. It may also speak a memcached protocol, by talk_send. */
static inline struct speaker *
talk_client(struct talk *t, unsigned node)
{
	struct speaker *s = &t->speakers[t->speaker_count++];

	cr_assert(t->speaker_count <= TALK_CLIENTS);
	*s = (struct speaker){.talk = t, .c = machine_conn(talk_machine(t, node))};
	return s;
}

static inline void
talk_hang_up(struct speaker *s)
{
	if (s->c != NULL)
		conn_free(&s->c);
	answer_free(&s->received);
}

static inline void
talk_free(struct talk *t)
{
	for (unsigned i = 0; i < t->speaker_count; i++)
		talk_hang_up(&t->speakers[i]);
	if (t->ns.count > 0)
		nodes_fini(&t->ns);
	else
		machine_fini(talk_machine(t, 0));
	for (unsigned i = 0; i == 0 || i < t->ns.count; i++)
		resp_fini(&talk_machine(t, i)->server);
	free(t);
}

/* Does what a worker does when another thread has woken it. */
static inline void
talk_wake(struct worker *w)
{
	w->awake = true;
	w->server->front->woken(w);
	w->awake = false;
}

/* One turn of all nodes, after which all clients read. */
static inline void
talk_turn(struct talk *t)
{
	for (unsigned i = 0; i == 0 || i < t->ns.count; i++)
		if (!t->ns.nodes[i].stands)
			talk_wake(talk_machine(t, i)->worker);
	if (t->ns.count > 0)
		nodes_turn(&t->ns, 1);
	for (struct speaker *s = t->speakers; s < t->speakers + t->speaker_count; s++)
		for (unsigned i = 0; s->c != NULL && i < 64; i++) {
			const unsigned want = conn_want(s->c);

			if (want & CONN_WANT_OUTPUT)
				(void)machine_take(s->c, &s->received, SIZE_MAX);
			else if (want & CONN_WANT_TURN)
				conn_resume(s->c);
		}
}

/* Sends raw BYTES. The nodes get turns only while the connection takes no input. */
static inline void
talk_send(struct speaker *s, struct slice bytes)
{
	for (unsigned turns = 0; bytes.len > 0 && s->c->state != CONN_CLOSING;) {
		size_t room;
		char *to;

		if (!(conn_want(s->c) & CONN_WANT_INPUT)) {
			cr_assert(++turns < TALK_TURNS, "the server takes no input");
			talk_turn(s->talk);
		} else if ((to = conn_receive_buffer(s->c, &room)) != NULL) {
			room = room < bytes.len ? room : bytes.len;
			memcpy(to, bytes.ptr, room);
			conn_received(s->c, room);
			slice_advance(&bytes, room);
		}
	}
}

/* Appends ARGV to A as an array of bulk strings. */
static inline void
talk_encode(struct answer *a, const struct slice *argv, size_t argc)
{
	char head[RESP_HEAD_MAX];

	answer_add(a, head, (size_t)(resp_write_head(head, '*', argc) - head));
	for (size_t i = 0; i < argc; i++) {
		answer_add(a, head, (size_t)(resp_write_head(head, '$', argv[i].len) - head));
		answer_add(a, argv[i].ptr, argv[i].len);
		answer_add(a, "\r\n", 2);
	}
}

static inline void
talk_send_words(struct speaker *s, const struct slice *argv, size_t argc)
{
	struct answer a = {0};

	talk_encode(&a, argv, argc);
	talk_send(s, slice_of(a.bytes, a.len));
	answer_free(&a);
}

/* Sends a command of up to 64 words, and does not wait for its reply. */
static inline void __attribute__((format(printf, 2, 3)))
talk_ask(struct speaker *s, const char *format, ...)
{
	const struct resp_limits limits = {.command_max = RESP_INLINE_MAX};
	char line[8192], text[sizeof(line)];
	struct resp_reader reader;
	struct parse_error error;
	struct slice argv[64];
	struct command cmd;
	va_list arguments;
	size_t n;

	va_start(arguments, format);
	n = (size_t)vsnprintf(line, sizeof(line), format, arguments);
	va_end(arguments);
	cr_assert(n < sizeof(line));
	line[n++] = '\n';
	cr_assert(resp_parse(slice_of(line, n), &limits, NULL, &cmd, &error) == PARSE_COMMAND);
	cr_assert(cmd.resp.argc <= 64);
	reader = resp_reader_of(cmd.resp.bytes, text);
	for (uint32_t i = 0; i < cmd.resp.argc; i++)
		argv[i] = resp_read(&reader);
	talk_send_words(s, argv, cmd.resp.argc);
}

/* Waits until WANTED has arrived, and takes it off s->received. False if other bytes arrive. */
static inline bool
talk_receives(struct speaker *s, struct slice wanted)
{
	struct answer *got = &s->received;

	for (unsigned i = 0; got->len < wanted.len && i < TALK_TURNS; i++)
		talk_turn(s->talk);
	if (got->len < wanted.len || !slice_equal(slice_of(got->bytes, wanted.len), wanted))
		return false;
	got->len -= wanted.len;
	if (got->len > 0)
		memmove(got->bytes, got->bytes + wanted.len, got->len);
	return true;
}

/* Whether the server has closed the connection, after it has sent all replies. */
static inline bool
talk_is_closed(struct speaker *s)
{
	talk_turn(s->talk);
	return conn_want(s->c) == CONN_WANT_CLOSE;
}

/* Writes a key to KEY that begins with PREFIX and whose primary is NODE, in database 0. */
static inline const char *
talk_key_of(struct talk *t, unsigned node, const char *prefix, char key[64])
{
	struct worker *w = talk_machine(t, node)->worker;

	for (unsigned i = 0; i < 10000; i++) {
		const size_t len = (size_t)snprintf(key, 64, "%s%u", prefix, i);
		const struct store_key k = store_key(w->store, key, len);

		if (w->cluster == NULL || command_routes(w)->primary(w, &k, false) == ROUTE_LOCAL)
			return key;
	}
	panic("node %u has no keys", node);
}

/* A function, because hundreds of expansions of cr_assert take long to compile. */
static inline void
talk_hear(struct speaker *s, const char *wanted, const char *file, int line)
{
	const bool heard = talk_receives(s, slice_of_string(wanted));

	cr_assert(heard, "%s:%d: got \"%.*s\", wanted \"%.400s\"", file, line,
	    (int)(s->received.len < 400 ? s->received.len : 400),
	    s->received.len > 0 ? s->received.bytes : "", wanted);
}

#define HEAR(s, wanted) talk_hear(s, wanted, __FILE__, __LINE__)

#define SAY(s, command, wanted)                                                                    \
	do {                                                                                       \
		talk_ask(s, "%s", command);                                                        \
		HEAR(s, wanted);                                                                   \
	} while (0)

#endif
