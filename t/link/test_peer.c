/* t/link/test_peer.c: another node knows the secret and breaks the protocol: the link ends, or the client gets an
 * error, and this node goes on. The test plays the other node. */
#include "t/lib/unit.h"

#include <endian.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "server/forward/impl.h"
#include "server/forward/origin.h"
#include "server/forward/request.h"
#include "server/forward/route.h"
#include "server/io/drivers.h"
#include "server/replicate/replicate.h"
#include "t/lib/announcing.h"
#include "t/lib/nodes.h"

/* The test's end of a link of the node. */
struct far_end {
	struct conn *conn; /* NULL: the node has ended it */
	struct frame_lane to, from;
	struct answer bytes;
	size_t at;
};

struct scene {
	struct nodes ns;
	struct far_end outgoing; /* the node sends requests here */
	struct far_end incoming; /* the test does */
};

static void
far_end_init(struct far_end *p, struct nodes *ns, bool outgoing)
{
	uint64_t out = ++ns->keys, in = ++ns->keys;

	*p = (struct far_end){
	    .conn = adopt(ns, 0, 1, outgoing, out, in), .to.key = in, .from.key = out};
}

static struct scene *
scene_new(void)
{
	const struct topology_options options = {
	    .cluster = SLICE_LITERAL("test"), .epoch = 2, .replicas = 1};
	struct scene *s = calloc(1, sizeof(*s));
	struct topology *t;

	assert_non_null(s);
	s->ns = (struct nodes){.count = 1, .now = 1000};
	random_init(&s->ns.r);
	node_init(&s->ns, 0, "a=x:1,b=x:2");
	assert_int_equal(topology_parse(&t, &options, SLICE_LITERAL("a=x:1,b=x:2")), TOPOLOGY_OK);
	node_take(&s->ns, 0, t);
	far_end_init(&s->outgoing, &s->ns, true);
	far_end_init(&s->incoming, &s->ns, false);
	return s;
}

static void
scene_free(struct scene *s)
{
	answer_free(&s->outgoing.bytes);
	answer_free(&s->incoming.bytes);
	nodes_fini(&s->ns);
	free(s);
}

/* Sends a frame to the node, with CREDIT in its head. */
static void
send_credit(struct scene *s, struct far_end *p, enum frame_type type, uint8_t flags, uint64_t id,
    uint16_t credit, struct slice body)
{
	const struct frame frame = {
	    .type = (uint8_t)type, .flags = flags, .id = id, .epoch = 2, .credit = credit};
	char *bytes = malloc(FRAME_HEAD + body.len);

	assert_non_null(bytes);
	memcpy(bytes + FRAME_HEAD, body.ptr, body.len);
	frame_seal(&p->to, bytes, &frame, body.len);
	conn_input(p->conn, bytes, FRAME_HEAD + body.len);
	free(bytes);
	if (conn_want(p->conn) == CONN_WANT_CLOSE)
		conn_free(&p->conn);
	node_turn(&s->ns, 0);
}

static void
send_frame(struct scene *s, struct far_end *p, enum frame_type type, uint8_t flags, uint64_t id,
    struct slice body)
{
	send_credit(s, p, type, flags, id, 0, body);
}

/* Returns the next frame of TYPE that the node has sent. */
static struct frame
receive(struct scene *s, struct far_end *p, enum frame_type type)
{
	struct frame frame = {0};

	node_turn(&s->ns, 0);
	(void)machine_take(p->conn, &p->bytes, SIZE_MAX);
	do {
		size_t used;

		assert_int_equal(
		    frame_parse(&p->from, slice_of(p->bytes.bytes + p->at, p->bytes.len - p->at),
			&frame, &used),
		    FRAME_WHOLE);
		p->at += used;
	} while (frame.type != type);
	return frame;
}

static void
client_sends(struct scene *s, struct conn *c, const char *text)
{
	conn_input(c, text, strlen(text));
	node_turn(&s->ns, 0);
}

static void
client_gets(struct scene *s, struct conn *c, const char *text)
{
	struct answer said = {0};

	for (unsigned i = 0; i < 3; i++)
		nodes_turn(&s->ns, 20);
	(void)machine_take(c, &said, SIZE_MAX);
	assert_int_equal(said.len, strlen(text));
	assert_memory_equal(said.bytes, text, said.len);
	answer_free(&said);
}

/* Finds a key of which the node is the primary (OURS), or the test. */
static void
key_of(struct scene *s, bool ours, char key[16])
{
	struct worker *w = node_worker(&s->ns, 0);

	for (unsigned i = 0;; i++) {
		struct store_key k;

		(void)snprintf(key, 16, "key%u", i);
		k = store_key(w->store, key, strlen(key));
		if ((route(w, &k, false) == ROUTE_LOCAL) == ours)
			return;
	}
}

static void
test_bytes_behind_the_last_key(void **state)
{
	static const char answer[] = "\5\0\0\0END\r\nmore";
	struct scene *s = scene_new();
	struct conn *c = machine_conn(&s->ns.nodes[0].m);
	char key[16], line[32];

	(void)state;
	key_of(s, false, key);
	(void)snprintf(line, sizeof(line), "get %s\r\n", key);
	client_sends(s, c, line);
	send_frame(s, &s->outgoing, FRAME_REPLY, 0, receive(s, &s->outgoing, FRAME_KEYS).id,
	    slice_of(answer, sizeof(answer) - 1));
	client_gets(s, c, "END\r\n");
	conn_free(&s->outgoing.conn);
	client_gets(s, c, "");
	conn_free(&c);
	scene_free(s);
}

/* A client may wait for an answer before it goes on with a long value. */
static void
test_answers_before_half_a_value(void **state)
{
	struct scene *s = scene_new();
	struct conn *c = machine_conn(&s->ns.nodes[0].m);
	char ours[16], theirs[16], line[96];

	(void)state;
	key_of(s, true, ours);
	key_of(s, false, theirs);
	(void)snprintf(line, sizeof(line), "get %s\r\nset %s 0 0 900000\r\nxxx", ours, theirs);
	client_sends(s, c, line);
	(void)receive(s, &s->outgoing, FRAME_STREAM_BEGIN);
	assert_true(conn_want(c) & CONN_WANT_OUTPUT);
	client_gets(s, c, "END\r\n");
	conn_free(&c);
	scene_free(s);
}

/* The primary refuses a write without its lease, and executes the next one with it. */
static void
test_a_refused_write_does_not_undo_the_next(void **state)
{
	struct scene *s = scene_new();
	struct conn *c = machine_conn(&s->ns.nodes[0].m);
	char key[16], line[96];
	uint64_t first, second;

	(void)state;
	key_of(s, false, key);
	/* Writes are pipelined only to a peer that has shown the same epoch. */
	send_frame(s, &s->outgoing, FRAME_REPLY, FRAME_LAST, 0, SLICE_LITERAL(""));
	(void)snprintf(line, sizeof(line), "ms %s 3\r\nold\r\nmd %s\r\n", key, key);
	client_sends(s, c, line);
	first = receive(s, &s->outgoing, FRAME_COMMAND).id;
	second = receive(s, &s->outgoing, FRAME_COMMAND).id;
	send_frame(
	    s, &s->outgoing, FRAME_REPLY, FRAME_LAST | FRAME_NOT_MINE, first, SLICE_LITERAL(""));
	client_gets(s, c, "");
	send_frame(s, &s->outgoing, FRAME_REPLY, FRAME_LAST, second, SLICE_LITERAL("HD\r\n"));
	client_gets(
	    s, c, "SERVER_ERROR peer b does not own this key: the cluster is changing\r\nHD\r\n");
	conn_free(&c);
	scene_free(s);
}

/* The primary is silent, so the read is taken back. Then it wakes up, the key moves, and the write
 * is refused. */
static void
test_a_retried_read_stays_behind_its_write(void **state)
{
	const struct topology_options options = {
	    .cluster = SLICE_LITERAL("test"), .epoch = 3, .replicas = 1};
	struct scene *s = scene_new();
	struct conn *c = machine_conn(&s->ns.nodes[0].m);
	char key[16], line[96];
	struct topology *t;
	uint64_t write;

	(void)state;
	key_of(s, false, key);
	send_frame(s, &s->outgoing, FRAME_REPLY, FRAME_LAST, 0, SLICE_LITERAL(""));
	(void)snprintf(line, sizeof(line), "ms %s 3\r\nnew\r\nmg %s v\r\n", key, key);
	client_sends(s, c, line);
	write = receive(s, &s->outgoing, FRAME_COMMAND).id;
	for (unsigned i = 0; i < 3; i++)
		client_gets(s, c, "");
	send_frame(s, &s->outgoing, FRAME_REPLY, FRAME_LAST, 0, SLICE_LITERAL(""));
	assert_int_equal(topology_parse(&t, &options, SLICE_LITERAL("a=x:1,b=x:2~")), TOPOLOGY_OK);
	node_take(&s->ns, 0, t);
	client_gets(s, c, "");
	send_frame(
	    s, &s->outgoing, FRAME_REPLY, FRAME_LAST | FRAME_NOT_MINE, write, SLICE_LITERAL(""));
	client_gets(s, c, "HD\r\nVA 3\r\nnew\r\n");
	conn_free(&c);
	scene_free(s);
}

/* This node, the key's replica, stays in its epoch for one and a half peer timeouts. */
static void
test_a_read_outwaits_a_slow_move(void **state)
{
	struct scene *s = scene_new();
	struct conn *c = machine_conn(&s->ns.nodes[0].m);
	const uint64_t end = s->ns.now + 1500;
	char key[16], line[48];

	(void)state;
	key_of(s, false, key);
	(void)snprintf(line, sizeof(line), "mg %s v\r\n", key);
	client_sends(s, c, line);
	while (s->ns.now < end) {
		send_frame(s, &s->outgoing, FRAME_REPLY,
		    FRAME_LAST | FRAME_NOT_MINE | FORWARD_MOVING,
		    receive(s, &s->outgoing, FRAME_COMMAND).id, SLICE_LITERAL(""));
		client_gets(s, c, "");
	}
	send_frame(s, &s->outgoing, FRAME_REPLY, FRAME_LAST,
	    receive(s, &s->outgoing, FRAME_COMMAND).id, SLICE_LITERAL("VA 3\r\nnew\r\n"));
	client_gets(s, c, "VA 3\r\nnew\r\n");
	conn_free(&c);
	scene_free(s);
}

static void
test_acknowledgement_of_half_an_entry(void **state)
{
	struct scene *s = scene_new();
	struct conn *c = machine_conn(&s->ns.nodes[0].m);
	char key[16], line[48];

	(void)state;
	key_of(s, true, key);
	(void)snprintf(line, sizeof(line), "set %s 0 0 1\r\n1\r\n", key);
	client_sends(s, c, line);
	client_gets(s, c, "STORED\r\n");
	send_frame(s, &s->outgoing, FRAME_ACK, 0, receive(s, &s->outgoing, FRAME_REPLICATE).id - 3,
	    SLICE_LITERAL("\0\0\0\0\0\0\0\0"));
	assert_null(s->outgoing.conn);
	client_sends(s, c, line);
	client_gets(s, c, "STORED\r\n");
	conn_free(&c);
	scene_free(s);
}

static void
test_commands_of_no_key(void **state)
{
	static const char *const lines[] = {"flush_all\r\n", "get key1 key2 key3 key4\r\n",
	    "stats cluster\r\n", "watch\r\n", "wait 1 10\r\n", "shutdown\r\n", "quit\r\n"};
	struct scene *s = scene_new();

	(void)state;
	for (unsigned i = 0; i < sizeof(lines) / sizeof(lines[0]); i++) {
		send_frame(
		    s, &s->incoming, FRAME_COMMAND, 0, i, slice_of(lines[i], strlen(lines[i])));
		assert_int_equal(
		    receive(s, &s->incoming, FRAME_REPLY).flags, FRAME_LAST | FRAME_NOT_MINE);
	}
	scene_free(s);
}

/* An origin that is cut, or names no protocol, ends the link. */
static void
test_bad_origins(void **state)
{
	const struct slice origins[] = {
	    SLICE_LITERAL("\0\1"), SLICE_LITERAL("\0\1\5user"), SLICE_LITERAL("\177\1\0mn\r\n")};

	(void)state;
	for (unsigned i = 0; i < sizeof(origins) / sizeof(origins[0]); i++) {
		struct scene *s = scene_new();

		send_frame(s, &s->incoming, FRAME_COMMAND, FORWARD_FLAG_ORIGIN, 1, origins[i]);
		assert_null(s->incoming.conn);
		scene_free(s);
	}
}

static void
test_bad_announcements(void **state)
{
	static const struct {
		unsigned node;
		int64_t offset;
		uint64_t port;
		const char *host;
		size_t cut;
	} cases[] = {{1, -1, 7000, "::1", 0}, /* the only good one */
	    {0, 0, 7000, "", 0}, {1, 65536, 7000, "", 0}, {1, INT64_MIN, 7000, "", 0},
	    {1, 0, 65535, "", 0}, {1, 0, 7000, "a b", 0}, {1, 0, 7000, "a\r\n", 0},
	    {1, 0, 7000, "host", 1}, {1, 0, 7000, "", 5}};

	(void)state;
	for (unsigned i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		struct scene *s = scene_new();
		struct buffer body = {0};

		announcement_append(&body,
		    topology_node(s->ns.nodes[0].cluster.topology, cases[i].node)->id,
		    cases[i].offset, cases[i].port, cases[i].host);
		send_frame(s, &s->incoming, FRAME_ANNOUNCE, 0, 0,
		    slice_of(body.data, body.len - cases[i].cut));
		assert_int_equal(s->incoming.conn != NULL, i == 0);
		buffer_fini(&body);
		scene_free(s);
	}
}

static void
test_requests_on_an_outgoing_link(void **state)
{
	static const enum frame_type types[] = {FRAME_COMMAND, FRAME_KEYS, FRAME_STREAM_BEGIN,
	    FRAME_STREAM_DATA, FRAME_STREAM_END, FRAME_FLUSH, FRAME_STATS, FRAME_WAIT,
	    FRAME_CREDIT};

	(void)state;
	for (unsigned i = 0; i < sizeof(types) / sizeof(types[0]); i++) {
		struct scene *s = scene_new();

		send_frame(s, &s->outgoing, types[i], 0, 1, SLICE_LITERAL("mn\r\n\0\0\0\0"));
		assert_null(s->outgoing.conn);
		scene_free(s);
	}
}

#define UNIT FRAME_CREDIT_UNIT

/* The next frame must be a REPLY of N bytes, behind which LEFT units wait; nothing is behind it. */
static void
expect_part(struct scene *s, uint64_t id, size_t n, uint16_t left)
{
	struct far_end *p = &s->incoming;
	struct frame frame = receive(s, p, FRAME_REPLY);

	assert_int_equal(frame.id, id);
	assert_int_equal(frame.body.len, n);
	assert_int_equal(frame.credit, left);
	assert_int_equal(frame.flags, left > 0 ? FRAME_WAITS : FRAME_LAST);
	node_turn(&s->ns, 0);
	(void)machine_take(p->conn, &p->bytes, SIZE_MAX);
	assert_int_equal(p->bytes.len, p->at);
}

#define LINE_MAX_LONG 64

/* Stores SIZE bytes under a key of this node. LINE becomes the command that reads them. */
static void
store_long(struct scene *s, struct conn *c, int size, char line[LINE_MAX_LONG])
{
	static char value[20000];
	char key[16];

	assert_true((size_t)size < sizeof(value));
	key_of(s, true, key);
	memset(value, 'v', (size_t)size);
	value[size] = '\0';
	(void)snprintf(line, LINE_MAX_LONG, "set %s 0 0 %d\r\n", key, size);
	client_sends(s, c, line);
	client_sends(s, c, value);
	client_sends(s, c, "\r\n");
	client_gets(s, c, "STORED\r\n");
	(void)snprintf(line, LINE_MAX_LONG, "mg %s v\r\n", key);
}

/* The node keeps what goes beyond the credit of a request, until the test gives more or gives up the rest. */
static void
test_replies_wait_for_credit(void **state)
{
	enum { SIZE = 15000, ANSWER = SIZE + sizeof("VA 15000\r\n\r\n") - 1 };
	struct scene *s = scene_new();
	struct conn *c = machine_conn(&s->ns.nodes[0].m);
	size_t *waiting = &node_worker(&s->ns, 0)->cluster->forward->waiting;
	char line[LINE_MAX_LONG];

	(void)state;
	store_long(s, c, SIZE, line);
	for (uint64_t id = 1; id <= 3; id++) {
		send_credit(s, &s->incoming, FRAME_COMMAND, 0, id, 2, slice_of(line, strlen(line)));
		expect_part(s, id, 2 * UNIT, (ANSWER - 2 * UNIT) / UNIT + 1);
	}
	assert_true(*waiting >= 3 * (ANSWER - 2 * UNIT));
	send_credit(s, &s->incoming, FRAME_CREDIT, 0, 1, 7, SLICE_LITERAL(""));
	expect_part(s, 1, 7 * UNIT, (ANSWER - 9 * UNIT) / UNIT + 1);
	send_credit(s, &s->incoming, FRAME_CREDIT, 0, 2, 1000, SLICE_LITERAL(""));
	expect_part(s, 2, ANSWER - 2 * UNIT, 0);
	for (uint64_t id = 1; id <= 4; id++)
		send_credit(s, &s->incoming, FRAME_CREDIT, 0, id, 0, SLICE_LITERAL(""));
	assert_int_equal(*waiting, 0);
	send_credit(s, &s->incoming, FRAME_CREDIT, 0, 1, 7, SLICE_LITERAL(""));
	send_credit(s, &s->incoming, FRAME_COMMAND, 0, 9, 1000, slice_of(line, strlen(line)));
	expect_part(s, 9, ANSWER, 0);
	send_credit(s, &s->incoming, FRAME_COMMAND, 0, 10, 1, slice_of(line, strlen(line)));
	send_credit(s, &s->incoming, FRAME_CREDIT, 0, 10, 1, SLICE_LITERAL("?"));
	assert_null(s->incoming.conn);
	assert_int_equal(*waiting, 0);
	conn_free(&c);
	scene_free(s);
}

/* The node keeps so much of blocked replies, and refuses commands beyond that. */
static void
test_blocked_replies_are_bounded(void **state)
{
	enum { SIZE = 15000, MOST = 256 << 20 };
	struct scene *s = scene_new();
	struct conn *c = machine_conn(&s->ns.nodes[0].m);
	size_t *waiting = &node_worker(&s->ns, 0)->cluster->forward->waiting;
	unsigned refused = 0;
	char line[LINE_MAX_LONG];

	(void)state;
	store_long(s, c, SIZE, line);
	for (uint64_t id = 1; id <= 2 * MOST / SIZE; id++) {
		send_credit(s, &s->incoming, FRAME_COMMAND, 0, id, 1, slice_of(line, strlen(line)));
		refused +=
		    receive(s, &s->incoming, FRAME_REPLY).flags == (FRAME_LAST | FORWARD_SHED);
	}
	assert_true(*waiting > MOST / 2 && *waiting < MOST + (MOST >> 4));
	assert_true(refused > 0);
	conn_free(&c);
	conn_free(&s->incoming.conn);
	assert_int_equal(*waiting, 0);
	scene_free(s);
}

/* The node gives credit as its client reads, and gives up the rest when the client disconnects. */
static void
test_credit_is_given(void **state)
{
	static char answer[UNIT];
	struct scene *s = scene_new();
	struct conn *c = machine_conn(&s->ns.nodes[0].m);
	struct frame asked;
	char key[16], line[64];
	uint64_t second;

	(void)state;
	key_of(s, false, key);
	(void)snprintf(line, sizeof(line), "mg %s v\r\nmg %s v\r\n", key, key);
	client_sends(s, c, line);
	asked = receive(s, &s->outgoing, FRAME_COMMAND);
	assert_true(asked.credit > 0);
	second = receive(s, &s->outgoing, FRAME_COMMAND).id;
	send_credit(s, &s->outgoing, FRAME_REPLY, FRAME_WAITS, second, 3, slice_of(answer, UNIT));
	send_credit(s, &s->outgoing, FRAME_REPLY, FRAME_WAITS, asked.id, 2, slice_of(answer, UNIT));
	asked = receive(s, &s->outgoing, FRAME_CREDIT);
	assert_true(asked.credit == 2 && asked.id != second);
	conn_free(&c);
	asked = receive(s, &s->outgoing, FRAME_CREDIT);
	assert_true(asked.credit == 0 && asked.id == second);
	/* No call has this id. */
	send_credit(s, &s->outgoing, FRAME_REPLY, FRAME_WAITS, 77, 1, slice_of(answer, UNIT));
	asked = receive(s, &s->outgoing, FRAME_CREDIT);
	assert_true(asked.credit == 0 && asked.id == 77);
	scene_free(s);
}

/* A reply says that it is blocked if and only if it says how much is left, and it is not the last part then. */
static void
test_credit_that_makes_no_sense(void **state)
{
	static const struct {
		uint8_t flags;
		uint16_t room;
	} cases[] = {{FRAME_WAITS, 0}, {0, 1}, {FRAME_LAST, 1}, {FRAME_LAST | FRAME_WAITS, 1}};

	(void)state;
	for (unsigned i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		struct scene *s = scene_new();

		send_credit(s, &s->outgoing, FRAME_REPLY, cases[i].flags, 1, cases[i].room,
		    SLICE_LITERAL("x"));
		assert_null(s->outgoing.conn);
		scene_free(s);
	}
}

/* Nothing more of a blocked reply may come without new credit; and a request without a limit cannot have a blocked
 * reply. */
static void
test_a_blocked_reply_is_silent(void **state)
{
	struct scene *s = scene_new();
	struct conn *c = machine_conn(&s->ns.nodes[0].m);
	char key[16], line[300], many[120000] = "";
	struct frame asked;
	size_t n = 0;

	(void)state;
	key_of(s, false, key);
	for (unsigned i = 0; i < 3; i++)
		n += (size_t)snprintf(line + n, sizeof(line) - n, "mg %s v\r\n", key);
	client_sends(s, c, line);
	asked = receive(s, &s->outgoing, FRAME_COMMAND);
	asked = receive(s, &s->outgoing, FRAME_COMMAND);
	send_credit(s, &s->outgoing, FRAME_REPLY, FRAME_WAITS, asked.id, 100, slice_of(many, UNIT));
	assert_non_null(s->outgoing.conn);
	send_frame(s, &s->outgoing, FRAME_REPLY, 0, asked.id, slice_of(many, UNIT));
	assert_null(s->outgoing.conn);
	conn_free(&c);
	scene_free(s);
	s = scene_new();
	c = machine_conn(&s->ns.nodes[0].m);
	client_sends(s, c, "flush_all\r\n");
	send_credit(s, &s->outgoing, FRAME_REPLY, FRAME_WAITS,
	    receive(s, &s->outgoing, FRAME_FLUSH).id, 1, SLICE_LITERAL("x"));
	assert_null(s->outgoing.conn);
	conn_free(&c);
	scene_free(s);
}

/* The node lets so many requests of one link wait for copies, and answers any more at once: no replica is known to
 * have the change. */
static void
test_waiters_are_bounded(void **state)
{
	enum { MOST = 16384 };
	const uint32_t body[2] = {htole32(1), htole32(1000000)};
	struct slice wait = {(const char *)body, sizeof(body)};
	struct scene *s = scene_new();
	struct frame frame;
	char key[16], line[64];

	(void)state;
	replicate_worker_enter(node_worker(&s->ns, 0)->cluster->replicate);
	key_of(s, true, key);
	(void)snprintf(line, sizeof(line), "set %s 0 0 1\r\n1\r\n", key);
	send_frame(s, &s->incoming, FRAME_COMMAND, 0, 1, slice_of(line, strlen(line)));
	assert_int_equal(receive(s, &s->incoming, FRAME_REPLY).id, 1);
	for (uint64_t id = 2; id <= MOST + 2; id++)
		send_frame(s, &s->incoming, FRAME_WAIT, 0, id, wait);
	frame = receive(s, &s->incoming, FRAME_REPLY);
	assert_int_equal(frame.id, MOST + 2);
	assert_int_equal(frame.body.len, 4);
	assert_memory_equal(frame.body.ptr, "\0\0\0\0", 4);
	conn_free(&s->incoming.conn);
	assert_true(LIST_EMPTY(&node_worker(&s->ns, 0)->cluster->waiters));
	scene_free(s);
}

/* The node can still give versions after another has named the highest of all. */
static void
test_versions_at_the_end(void **state)
{
	enum { FLUSH_TELL = 2 }; /* of the flags of a FLUSH frame: it tells of a flush_all */
	/* The last flush; no flush_all is due. */
	const uint64_t last[3] = {htole64(STORE_SEQNO_MAX)};
	struct scene *s = scene_new();
	struct worker *w = node_worker(&s->ns, 0);

	(void)state;
	send_frame(s, &s->incoming, FRAME_FLUSH, FLUSH_TELL, 1,
	    slice_of((const char *)last, sizeof(last)));
	assert_non_null(s->incoming.conn);
	for (unsigned i = 0; i < 3; i++)
		store_seqno_raise(w->store, store_seqno_take(w->store));
	scene_free(s);
}

/* The driver has received half a frame. The rest waits in the socket, which the peer has closed. */
static void
test_a_busy_link_is_read_further(void **state)
{
	enum { PINGS = 100, RECEIVED = FRAME_HEAD / 2 };
	struct scene *s = scene_new();
	struct conn *c = s->incoming.conn;
	char bytes[PINGS * FRAME_HEAD];
	const int fd = c->fd;
	int pair[2];

	(void)state;
	for (size_t i = 0; i < PINGS; i++)
		frame_seal(&s->incoming.to, bytes + i * FRAME_HEAD,
		    &(struct frame){.type = FRAME_PING, .id = i, .epoch = 2}, 0);
	assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, pair), 0);
	c->fd = pair[0];
	conn_input(c, bytes, RECEIVED);
	io_read_link(c); /* must not wait for input */
	assert_int_equal(
	    write(pair[1], bytes + RECEIVED, sizeof(bytes) - RECEIVED), sizeof(bytes) - RECEIVED);
	(void)close(pair[1]);
	io_read_link(c);
	io_read_link(c);
	(void)close(pair[0]);
	c->fd = fd;
	for (size_t i = 0; i < PINGS; i++)
		assert_int_equal(receive(s, &s->incoming, FRAME_PONG).id, i);
	scene_free(s);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_bytes_behind_the_last_key),
	    cmocka_unit_test(test_answers_before_half_a_value),
	    cmocka_unit_test(test_a_refused_write_does_not_undo_the_next),
	    cmocka_unit_test(test_a_retried_read_stays_behind_its_write),
	    cmocka_unit_test(test_a_read_outwaits_a_slow_move),
	    cmocka_unit_test(test_acknowledgement_of_half_an_entry),
	    cmocka_unit_test(test_commands_of_no_key),
	    cmocka_unit_test(test_bad_origins),
	    cmocka_unit_test(test_bad_announcements),
	    cmocka_unit_test(test_requests_on_an_outgoing_link),
	    cmocka_unit_test(test_replies_wait_for_credit),
	    cmocka_unit_test(test_blocked_replies_are_bounded),
	    cmocka_unit_test(test_credit_is_given),
	    cmocka_unit_test(test_credit_that_makes_no_sense),
	    cmocka_unit_test(test_a_blocked_reply_is_silent),
	    cmocka_unit_test(test_waiters_are_bounded),
	    cmocka_unit_test(test_versions_at_the_end),
	    cmocka_unit_test(test_a_busy_link_is_read_further),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
