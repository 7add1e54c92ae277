/* t/forward/test_gate.c: while the gate (server/command/gate.h) is closed, no command of any protocol changes an item,
 * neither at its owner nor through another node. Reads pass.
 *
 * The gate is closed by --min-replicas, as there are no replicas. The commands come from the tables of proto/: a new
 * one without a row here fails the test. Each is sent to node a, for a key that a owns and for one that b owns.
 */
#include "t/lib/unit.h"

#include <endian.h>
#include <stdlib.h>
#include <string.h>

#include "proto/binary.h"
#include "proto/reply.h"
#include "server/command/command.h"
#include "server/forward/route.h"
#include "t/lib/clients.h"

#define REFUSED "SERVER_ERROR too few replicas: nothing was changed\r\n"
#define OPAQUE  0x01020304u

struct scene {
	struct nodes ns;
	char keys[2][16]; /* owned by a, by b */
};

static void
gate_set(struct scene *s, bool closed)
{
	for (unsigned i = 0; i < s->ns.count; i++)
		s->ns.nodes[i].m.settings.min_replicas = closed ? 1 : 0;
}

/* Finds a key that NODE owns, from number *NUMBER on, and moves *NUMBER behind it. */
static void
key_of(struct scene *s, int node, unsigned *number, char key[16])
{
	struct worker *w = node_worker(&s->ns, 0);
	struct store_key k;

	do {
		int n = snprintf(key, 16, "k%u", (*number)++);

		k = store_key(w->store, key, (size_t)n);
	} while (route(w, &k, false) != node);
}

/* Sends ASKED to node a and frees it; returns all that a answers. */
static struct answer
answer_to(struct scene *s, struct answer *asked)
{
	struct client client = client_of(&s->ns, 0);
	char none[1] = "";
	const struct answer nothing = {.bytes = none};

	client_send(&s->ns, &client, asked);
	client_finish(&s->ns, &client, &nothing);
	answer_free(asked);
	conn_free(&client.c);
	return client.received;
}

static void
expect(struct scene *s, struct answer *asked, const void *wanted, size_t n)
{
	struct answer got = answer_to(s, asked);

	compare(&got, &(struct answer){.bytes = (char *)(uintptr_t)wanted, .len = n});
	answer_free(&got);
}

static void
expect_text(struct scene *s, struct answer *asked, const char *wanted)
{
	expect(s, asked, wanted, strlen(wanted));
}

/* Asks for value, flags, expiry, version and size of KEY. */
static struct answer
state_of(struct scene *s, const char *key)
{
	struct answer asked = {0};

	add(&asked, "mg %s v f t c s\r\n", key);
	return answer_to(s, &asked);
}

/* Node a must answer ASKED with the N bytes at WANTED, and KEY's item must stay as it is. */
static void
expect_no_change(
    struct scene *s, const char *key, struct answer *asked, const void *wanted, size_t n)
{
	struct answer before = state_of(s, key), after;

	assert_true(before.len > 4);
	expect(s, asked, wanted, n);
	after = state_of(s, key);
	compare(&after, &before);
	answer_free(&before);
	answer_free(&after);
}

/* Makes two nodes, stores a number under each key, and closes the gate. */
static struct scene *
scene_new(void)
{
	struct scene *s = calloc(1, sizeof(*s));
	struct random_state r;
	unsigned number = 0;

	assert_non_null(s);
	random_init(&r);
	s->ns.min_replicas = 1;
	nodes_init(&s->ns, 2, r);
	key_of(s, ROUTE_LOCAL, &number, s->keys[0]);
	key_of(s, 1, &number, s->keys[1]);
	gate_set(s, false);
	for (unsigned i = 0; i < 2; i++) {
		struct answer asked = {0};

		add(&asked, "set %s 7 0 2\r\n42\r\n", s->keys[i]);
		expect_text(s, &asked, "STORED\r\n");
	}
	gate_set(s, true);
	return s;
}

static void
scene_free(struct scene *s)
{
	nodes_fini(&s->ns);
	free(s);
}

static bool
changes(enum opcode op)
{
	unsigned flags = command_infos[op].flags;

	return (flags & CMD_WRITE) && (flags & CMD_KEY) && !(flags & CMD_READ);
}

/* What stands behind the key of a text command. */
static const char *const behind_key[OP_COUNT] = {
    [OP_SET] = " 0 0 1\r\nx\r\n",
    [OP_ADD] = " 0 0 1\r\nx\r\n",
    [OP_REPLACE] = " 0 0 1\r\nx\r\n",
    [OP_APPEND] = " 0 0 1\r\nx\r\n",
    [OP_PREPEND] = " 0 0 1\r\nx\r\n",
    [OP_CAS] = " 0 0 1 1\r\nx\r\n",
    [OP_INCR] = " 1\r\n",
    [OP_DECR] = " 1\r\n",
    [OP_TOUCH] = " 100\r\n",
    [OP_DELETE] = "\r\n",
    [OP_MS] = " 1 T0\r\nx\r\n",
    [OP_MD] = "\r\n",
    [OP_MA] = " v\r\n",
    [OP_RESTORE] = " 0 0 1\r\nx\r\n",
};

static void
test_text_commands_change_nothing(void **state)
{
	struct scene *s = scene_new();

	(void)state;
	for (unsigned i = 0; i < 2 * OP_COUNT; i++) {
		enum opcode op = (enum opcode)(i / 2);
		const struct command_info *info = &command_infos[op];
		struct answer asked = {0};

		if (!changes(op) || command_rows[op].protocol != PROTOCOL_TEXT)
			continue;
		if (i % 2 == 1 && (info->flags & CMD_UNFORWARDED))
			continue;
		if (behind_key[op] == NULL)
			fail_msg("%s is not tested", info->name);
		add(&asked, "%s %s%s", info->name, s->keys[i % 2], behind_key[op]);
		expect_no_change(s, s->keys[i % 2], &asked, REFUSED, sizeof(REFUSED) - 1);
	}
	scene_free(s);
}

/* Runs of sets take a shorter way than single ones. */
static void
test_runs_and_noreply_change_nothing(void **state)
{
	struct scene *s = scene_new();

	(void)state;
	for (unsigned i = 0; i < 2; i++) {
		const char *key = s->keys[i];
		struct answer asked = {0};

		for (unsigned n = 0; n < 3; n++)
			add(&asked, "set %s 0 0 1\r\n%u\r\n", key, n);
		expect_no_change(
		    s, key, &asked, REFUSED REFUSED REFUSED, 3 * (sizeof(REFUSED) - 1));
		add(&asked, "set %s 0 0 1 noreply\r\nx\r\ndelete %s noreply\r\nmn\r\n", key, key);
		expect_no_change(s, key, &asked, "MN\r\n", 4);
		add(&asked, "ms %s 1 q\r\nx\r\nmd %s q\r\nmn\r\n", key, key);
		expect_no_change(
		    s, key, &asked, REFUSED REFUSED "MN\r\n", 2 * (sizeof(REFUSED) - 1) + 4);
	}
	scene_free(s);
}

struct opcode_row {
	uint8_t code;
	enum opcode op;
	uint8_t extras;
};

static const struct opcode_row opcodes[] = {
#define OPCODE(code, symbol, command, flags, extras) {code, OP_##command, extras},
#include "proto/tbl/opcodes.h"
#undef OPCODE
};

#define OPCODES (sizeof(opcodes) / sizeof(opcodes[0]))

/* Adds the request of ROW for KEY, with zeros as extras and SIZE bytes of value if it takes one. */
static void
add_binary(struct answer *a, const struct opcode_row *row, const char *key, size_t size)
{
	static const char zeros[32], value[32 << 10];
	size_t key_len = strlen(key);
	uint32_t body, opaque = htobe32(OPAQUE);
	char head[BINARY_HEADER_SIZE] = {[0] = (char)PROTO_BINARY_MAGIC, [1] = (char)row->code};

	size = command_infos[row->op].flags & CMD_VALUE ? size : 0;
	assert_true(size <= sizeof(value));
	body = htobe32((uint32_t)(row->extras + key_len + size));
	head[3] = (char)key_len;
	head[4] = (char)row->extras;
	memcpy(head + 8, &body, sizeof(body));
	memcpy(head + 12, &opaque, sizeof(opaque));
	answer_add(a, head, sizeof(head));
	answer_add(a, zeros, row->extras);
	answer_add(a, key, key_len);
	answer_add(a, value, size);
}

/* The request of ROW, with a value of SIZE bytes, must be refused for both keys. */
static void
expect_binary_refusal(struct scene *s, const struct opcode_row *row, size_t size)
{
	const struct binary_request request = {.opaque = OPAQUE, .opcode = row->code};
	char wanted[128], *end;

	end = reply_binary_failure(wanted, &request, BINARY_STATUS_TEMPORARY,
	    SLICE_LITERAL("too few replicas: nothing was changed"));
	for (unsigned i = 0; i < 2; i++) {
		struct answer asked = {0};

		add_binary(&asked, row, s->keys[i], size);
		expect_no_change(s, s->keys[i], &asked, wanted, (size_t)(end - wanted));
	}
}

static void
test_binary_commands_change_nothing(void **state)
{
	struct scene *s = scene_new();
	unsigned refused = 0;

	(void)state;
	for (unsigned i = 0; i < OPCODES; i++)
		if (changes(opcodes[i].op)) {
			expect_binary_refusal(s, &opcodes[i], 1);
			refused++;
		}
	assert_true(refused >= 17);
	scene_free(s);
}

/* Long values are written into the store as they arrive, and pass to other nodes piece by piece. */
static void
test_long_values_change_nothing(void **state)
{
	static const char value[20000];
	static const struct opcode_row set = {BINARY_SET, OP_BIN_SET, 8};
	struct scene *s = scene_new();

	(void)state;
	for (unsigned i = 0; i < 2; i++) {
		struct answer asked = {0};

		add(&asked, "set %s 0 0 %zu\r\n", s->keys[i], sizeof(value));
		answer_add(&asked, value, sizeof(value));
		add(&asked, "\r\nms %s %zu\r\n", s->keys[i], sizeof(value));
		answer_add(&asked, value, sizeof(value));
		add(&asked, "\r\n");
		expect_no_change(s, s->keys[i], &asked, REFUSED REFUSED, 2 * (sizeof(REFUSED) - 1));
	}
	expect_binary_refusal(s, &set, sizeof(value));
	scene_free(s);
}

/* Sends ASKED[0] with the gate open and ASKED[1] with the gate closed: node a must answer both alike. */
static void
expect_same(struct scene *s, struct answer asked[2])
{
	struct answer open, closed;

	gate_set(s, false);
	open = answer_to(s, &asked[0]);
	gate_set(s, true);
	closed = answer_to(s, &asked[1]);
	assert_true(open.len > 4);
	compare(&closed, &open);
	answer_free(&open);
	answer_free(&closed);
}

static void
test_reads_pass(void **state)
{
	static const char *const reads[][2] = {{"get", ""}, {"gets", ""}, {"gat 0", ""},
	    {"gats 0", ""}, {"me", ""}, {"mg", " v f t"}, {"mg", " v k T0"}, {"mg", " s R30"}};
	struct scene *s = scene_new();

	(void)state;
	for (unsigned i = 0; i < 2; i++) {
		struct answer asked[2] = {{0}, {0}};

		for (unsigned j = 0; j < sizeof(reads) / sizeof(reads[0]); j++) {
			for (unsigned k = 0; k < 2; k++)
				add(&asked[k], "%s %s%s\r\n", reads[j][0], s->keys[i], reads[j][1]);
			expect_same(s, asked);
		}
		for (unsigned j = 0; j < OPCODES; j++) {
			if (!(command_infos[opcodes[j].op].flags & CMD_READ))
				continue;
			for (unsigned k = 0; k < 2; k++)
				add_binary(&asked[k], &opcodes[j], s->keys[i], 0);
			expect_same(s, asked);
		}
	}
	scene_free(s);
}

/* A read that sets the expiry, or creates an item, does so. The touch command does not pass. */
static void
test_reads_that_touch_pass(void **state)
{
	struct scene *s = scene_new();
	unsigned number = 1000;
	char new[16];

	(void)state;
	for (unsigned i = 0; i < 2; i++) {
		const char *key = s->keys[i];
		struct answer asked = {0}, wanted = {0};

		add(&asked, "gat 100 %s\r\nmg %s t\r\n", key, key);
		add(&asked, "mg %s T200\r\nmg %s t\r\n", key, key);
		add(&asked, "touch %s 300\r\nmg %s t\r\n", key, key);
		key_of(s, i == 0 ? ROUTE_LOCAL : 1, &number, new);
		add(&asked, "mg %s s N30\r\nmg %s s t\r\n", new, new);
		add(&wanted, "VALUE %s 7 2\r\n42\r\nEND\r\nHD t100\r\nHD\r\nHD t200\r\n", key);
		add(&wanted, REFUSED "HD t200\r\nHD s0 W\r\nHD s0 t30 Z\r\n");
		expect(s, &asked, wanted.bytes, wanted.len);
		answer_free(&wanted);
	}
	scene_free(s);
}

/* A set that is too large removes the old value: no client shall read that for the new one. */
static void
test_refused_sets_remove(void **state)
{
	static const char value[2000000];
	struct scene *s = scene_new();

	(void)state;
	for (unsigned i = 0; i < 2; i++) {
		struct answer asked = {0};

		add(&asked, "set %s 0 0 %zu\r\n", s->keys[i], sizeof(value));
		answer_add(&asked, value, sizeof(value));
		add(&asked, "\r\nget %s\r\n", s->keys[i]);
		expect_text(s, &asked, "SERVER_ERROR object too large for cache\r\nEND\r\n");
	}
	scene_free(s);
}

/* Breaks the link from node a to node b for good. */
static void
link_break_forever(struct scene *s)
{
	const struct link *l = link_to(node_worker(&s->ns, 0), 1);
	struct conn *c = (struct conn *)(uintptr_t)link_conn(l);

	assert_non_null(c);
	conn_free(&c);
	wires_look(&s->ns);
}

/* Takes node b out of a's topology: a owns all keys. */
static void
a_takes_all(struct scene *s)
{
	const struct topology_options options = {.cluster = SLICE_LITERAL("test"), .epoch = 2};
	struct topology *t;

	assert_int_equal(topology_parse(&t, &options, SLICE_LITERAL("a=x:1")), TOPOLOGY_OK);
	node_take(&s->ns, 0, t);
}

/* Requests of each kind wait for the link to node b, which owns their key. Then node a becomes the owner: its gate
 * is asked. */
static void
test_keys_that_become_ours(void **state)
{
	enum { COMMAND, BINARY, RELAY, KEYS, UNLINK, KINDS };
	static const char value[20000];
	static const struct opcode_row increment = {BINARY_INCREMENT, OP_BIN_INCREMENT, 20};
	const struct binary_request request = {.opaque = OPAQUE, .opcode = BINARY_INCREMENT};
	struct scene *s = scene_new();
	struct client clients[KINDS];
	struct answer asked[KINDS] = {{0}}, wanted[KINDS] = {{0}};
	const char *key = s->keys[1];
	char refusal[128], *end;

	(void)state;
	add(&asked[COMMAND], "incr %s 1\r\n", key);
	add(&wanted[COMMAND], REFUSED);
	add_binary(&asked[BINARY], &increment, key, 0);
	end = reply_binary_failure(refusal, &request, BINARY_STATUS_TEMPORARY,
	    SLICE_LITERAL("too few replicas: nothing was changed"));
	answer_add(&wanted[BINARY], refusal, (size_t)(end - refusal));
	add(&asked[RELAY], "set %s 0 0 %zu\r\n", key, sizeof(value));
	add(&wanted[RELAY], REFUSED);
	add(&asked[KEYS], "gat 100 %s\r\n", key);
	add(&wanted[KEYS], "END\r\n");
	add(&asked[UNLINK], "set %s 0 0 2000000\r\n", key);
	add(&wanted[UNLINK], "SERVER_ERROR object too large for cache\r\n");
	link_break_forever(s);
	for (unsigned i = 0; i < KINDS; i++) {
		clients[i] = client_of(&s->ns, 0);
		client_send(&s->ns, &clients[i], &asked[i]);
		assert_int_equal(clients[i].received.len, 0);
	}
	a_takes_all(s);
	nodes_turn(&s->ns, 20);
	asked[RELAY].len = 0;
	answer_add(&asked[RELAY], value, sizeof(value));
	add(&asked[RELAY], "\r\n");
	client_send(&s->ns, &clients[RELAY], &asked[RELAY]);
	for (unsigned i = 0; i < KINDS; i++) {
		client_finish(&s->ns, &clients[i], &wanted[i]);
		compare(&clients[i].received, &wanted[i]);
		client_free(&clients[i]);
		answer_free(&asked[i]);
		answer_free(&wanted[i]);
	}
	add(&asked[0], "get %s\r\n", key);
	expect_text(s, &asked[0], "END\r\n");
	scene_free(s);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_text_commands_change_nothing),
	    cmocka_unit_test(test_runs_and_noreply_change_nothing),
	    cmocka_unit_test(test_binary_commands_change_nothing),
	    cmocka_unit_test(test_long_values_change_nothing),
	    cmocka_unit_test(test_reads_pass),
	    cmocka_unit_test(test_reads_that_touch_pass),
	    cmocka_unit_test(test_refused_sets_remove),
	    cmocka_unit_test(test_keys_that_become_ours),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
