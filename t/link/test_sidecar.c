/* t/link/test_sidecar.c: a sidecar knows its secret and breaks the rules. The test plays the sidecar. */
#include "t/lib/unit.h"

#include <sys/mman.h>
#include <unistd.h>

#include "server/core/logins.h"
#include "server/forward/request.h"
#include "server/link/sidecar.h"
#include "server/resp/call.h"
#include "server/resp/resp.h"
#include "server/txn/impl.h"
#include "slab/flush.h"
#include "t/lib/nodes.h"

static struct {
	struct nodes ns;
	struct worker *w;
	struct conn *conn; /* NULL: the node has ended the link */
	enum handshake_role role;
	struct frame_lane to, from;
	struct answer bytes;
} s;

static void
attach_as(enum handshake_role role)
{
	struct link_start *start = malloc(sizeof(*start));

	assert_non_null(start);
	*start =
	    (struct link_start){.fd = -1, .role = (uint8_t)role, .version = FRAME_VERSION_ACCEPTED};
	link_adopt(s.w, start);
	s.role = role;
	s.conn = newest(s.w);
	s.to = s.from = (struct frame_lane){0};
}

static void
attach(void)
{
	attach_as(HANDSHAKE_SIDECAR);
}

/* Only the first of PEERS runs. */
static int
set_up_with(const char *peers, const char *users)
{
	const int fd = memfd_create("users", 0);
	char path[32];

	memset(&s, 0, sizeof(s));
	random_init(&s.ns.r);
	nodes_init(&s.ns, 0, s.ns.r);
	node_init(&s.ns, s.ns.count++, peers);
	s.w = node_worker(&s.ns, 0);
	(void)snprintf(path, sizeof(path), "/proc/self/fd/%d", fd);
	assert_int_equal(write(fd, users, strlen(users)), strlen(users));
	assert_true(logins_new(&s.w->server->logins, LOGINS_USERS, path));
	assert_true(resp_init(s.w->server));
	s.w->users = logins_take(s.w->server->logins);
	s.w->server->auth_required = true;
	attach();
	return close(fd);
}

static int
set_up(void **state UNUSED)
{
	return set_up_with("a=x:1", "* write open:\nops all\n");
}

static int
set_up_pair(void **state UNUSED)
{
	return set_up_with("a=x:1,b=x:2", "* read,write open:\n");
}

static int
set_up_reader(void **state UNUSED)
{
	return set_up_with("a=x:1", "* read,write open:\n");
}

static int
tear_down(void **state UNUSED)
{
	struct logins *logins = s.w->server->logins;

	answer_free(&s.bytes);
	nodes_fini(&s.ns);
	resp_fini(&s.ns.nodes[0].m.server);
	logins_free(&logins);
	return 0;
}

/* Sends a frame with a far later epoch. Returns the reply, or a zeroed frame. */
static struct frame
ask(enum frame_type type, uint8_t flags, struct slice body)
{
	struct frame frame = {.type = (uint8_t)type, .flags = flags, .id = 1, .epoch = 1000},
		     reply = {0};
	char bytes[1024];
	size_t used;

	memcpy(bytes + FRAME_HEAD, body.ptr, body.len);
	frame_seal(&s.to, bytes, &frame, body.len);
	conn_input(s.conn, bytes, FRAME_HEAD + body.len);
	if (s.conn->state == CONN_CLOSING) {
		conn_free(&s.conn);
		return reply;
	}
	for (unsigned i = 0; i < 3; i++)
		nodes_turn(&s.ns, 1);
	s.bytes.len = 0;
	(void)machine_take(s.conn, &s.bytes, SIZE_MAX);
	for (size_t at = 0; at < s.bytes.len; at += used) {
		assert_int_equal(frame_parse(&s.from,
				     slice_of(s.bytes.bytes + at, s.bytes.len - at), &frame, &used),
		    FRAME_WHOLE);
		assert_true(frame.type == FRAME_REPLY || frame.type == FRAME_SIDECAR ||
		    s.role != HANDSHAKE_SIDECAR);
		if (frame.type == FRAME_REPLY && reply.id == 0)
			reply = frame;
	}
	return reply;
}

static void
assert_ends_link(enum frame_type type, uint8_t flags, struct slice body)
{
	(void)ask(type, flags, body);
	if (s.conn != NULL)
		fail_msg("frame type %u with flags %u and %zu bytes was accepted", type, flags,
		    body.len);
	attach();
}

static void
test_frames_of_nodes_and_operators(void **state UNUSED)
{
	static const enum frame_type types[] = {FRAME_PONG, FRAME_REPLY, FRAME_FLUSH,
	    FRAME_REPLICATE, FRAME_ACK, FRAME_WALL_CLOCK, FRAME_HEAT, FRAME_DIGESTS, FRAME_DIFFER,
	    FRAME_LIST, FRAME_WANT, FRAME_GONE, FRAME_COMPARED, FRAME_VOTE, FRAME_JOB, FRAME_WARM,
	    FRAME_COMPAT, FRAME_SUBSCRIPTIONS, FRAME_PUBLISH, FRAME_MISSED, FRAME_NOTIFY_SETTING,
	    FRAME_FLUSH_MARKS};
	static const char body[48] = {99};

	for (size_t i = 0; i < sizeof(types) / sizeof(types[0]); i++)
		for (uint8_t flags = 0; flags <= 4; flags++)
			for (size_t len = 0; len <= sizeof(body); len += 8)
				assert_ends_link(types[i], flags, slice_of(body, len));
	assert_ends_link(FRAME_TOPOLOGY, 0, topology_encode(s.w->cluster->topology));
	assert_ends_link(FRAME_SIDECAR, SIDECAR_STATUS, slice_of(body, sizeof(body)));
	assert_int_equal(store_flushed(s.w->store), 0);
	assert_int_equal(s.w->cluster->cluster->sidecars.links, 1);
}

static void
test_no_administration(void **state UNUSED)
{
	assert_true(ask(FRAME_STATS, 0, SLICE_LITERAL("config")).flags & FORWARD_FORBIDDEN);
	assert_true(slice_has_prefix(ask(FRAME_COMMAND, 0, SLICE_LITERAL("flush_all\r\n")).body,
	    "CLIENT_ERROR not permitted"));
	assert_ends_link(FRAME_SIDECAR, SIDECAR_RUN,
	    SLICE_LITERAL("\0\0\0\0\0\0\0\0CONFIG SET maxmemory 1\r\n"));
	assert_ends_link(
	    FRAME_SIDECAR, SIDECAR_RUN, SLICE_LITERAL("\0\0\0\0\0\0\0\0SUBSCRIBE open:1\r\n"));
	assert_ends_link(FRAME_WAKE, 0, SLICE_LITERAL("\0\0\0\0\0\0\0\0\0\1k"));
}

static void
test_a_name_proves_nothing(void **state UNUSED)
{
	(void)ask(FRAME_SIDECAR, SIDECAR_USERS,
	    SLICE_LITERAL("\3\0\0\0ops\40\0\0\0thirty-two bytes that are wrong."));
	assert_true(slice_has_prefix(
	    ask(FRAME_COMMAND, FORWARD_FLAG_ORIGIN, SLICE_LITERAL("\0\377\3opsmg k v\r\n")).body,
	    "CLIENT_ERROR not permitted"));
	assert_true(slice_has_prefix(
	    ask(FRAME_COMMAND, 0, SLICE_LITERAL("set auth 0 0 5\r\nops x\r\n")).body,
	    "CLIENT_ERROR not permitted"));
	assert_true(slice_is(
	    ask(FRAME_COMMAND, 0, SLICE_LITERAL("set open:1 0 0 1\r\nx\r\n")).body, "STORED\r\n"));
}

/* Locks KEYS with a claim to all permissions, and runs STEP. Returns the answer. */
static struct slice
transact(struct slice keys, struct slice step)
{
	const char origin[] = {PROTOCOL_RESP - PROTOCOL_FIRST, (char)USER_ALL, 1, '*'};
	struct buffer b = {0};
	struct slice answer;

	buffer_append_u64(&b, 1);
	buffer_append(&b, slice_of(origin, sizeof(origin)));
	buffer_append_u64(&b, 0);
	buffer_append_counted(&b, keys);
	buffer_append_counted(&b, step);
	answer = ask(FRAME_TXN, TXN_BEGINS | ASK_WAIT | ASK_END, buffer_bytes(&b)).body;
	buffer_fini(&b);
	return answer;
}

static bool
has(struct slice answer, const char *text)
{
	return answer.len > 0 && memmem(answer.ptr, answer.len, text, strlen(text)) != NULL;
}

static void
test_steps_that_nodes_need_not_authorize(void **state UNUSED)
{
	const struct slice key = SLICE_LITERAL("\1\6open:1");
	const char forbidden[] = {VERDICT_FORBIDDEN, 0};
	char quiet[] = "\0\0GET open:1\r\n";

	quiet[1] = (char)RESP_DIALECT_QUIET;
	assert_true(has(transact(key, SLICE_LITERAL("\0\0SET open:1 v\r\n")), "+OK"));
	assert_true(has(transact(key, slice_of(quiet, sizeof(quiet) - 1)), "NOPERM"));
	assert_true(has(transact(key, SLICE_LITERAL("\1\0\1\0\0\0\0\0\0\0\0open:1")), "NOPERM"));
	assert_true(slice_is(transact(SLICE_LITERAL("\1\1k"), SLICE_LITERAL("")), forbidden));
	assert_true(slice_is(transact(SLICE_LITERAL("\10\1k"), SLICE_LITERAL("")), forbidden));
}

/* A node never forwards what it was sent. Some of these keys belong to the other node. */
static void
test_several_keys_in_a_command(void **state UNUSED)
{
	const struct slice line =
	    SLICE_LITERAL("get open:1 open:2 open:3 open:4 open:5 open:6 open:7 open:8\r\n");

	assert_true(ask(FRAME_COMMAND, 0, line).flags & FRAME_NOT_MINE);
}

/* Stores a few entries that no command would make. */
static struct slice
put_random_structure(unsigned type)
{
	char step[256] = "\0\0*4\r\n$4\r\n_put\r\n$6\r\nopen:1\r\n$6\r\n";
	const char head[6] = {(char)type, (char)random_below(&s.ns.r, 2), 1, 1};
	char entries[160], *e = entries, *p = mempcpy(strchr(step + 2, '\0'), head, sizeof(head));

	for (uint64_t n = 1 + random_below(&s.ns.r, 3); n > 0; n--) {
		const uint64_t key = random_below(&s.ns.r, 19), value = random_below(&s.ns.r, 19);

		*e++ = (char)(2 * key + 1);
		*e++ = (char)value;
		for (uint64_t i = 0; i < key + value; i++)
			*e++ = (char)(random_below(&s.ns.r, 5) - 1);
	}
	p += snprintf(p, 16, "\r\n$%d\r\n", (int)(e - entries));
	p = mempcpy(mempcpy(p, entries, (size_t)(e - entries)), "\r\n", 2);
	return transact(SLICE_LITERAL("\1\6open:1"), slice_of(step, (size_t)(p - step)));
}

static void
test_no_raw_structures(void **state UNUSED)
{
	const struct slice key = SLICE_LITERAL("\1\6open:1");
	char change[19 + 48 + 4] =
	    "\2\0\1\0\0\6\0\0\0open:1"; /* a STEP_CHANGE, its item, one entry */

	change[19 + 32] = STORE_HASH;
	change[19 + 48] = 3;
	change[19 + 49] = 1;
	assert_true(has(put_random_structure(STORE_HASH), "NOPERM"));
	assert_true(has(transact(key, slice_of(change, sizeof(change))), "NOPERM"));
	attach_as(HANDSHAKE_PEER);
	assert_true(has(transact(key, slice_of(change, sizeof(change))), "+OK"));
}

static void
test_no_locks_between_messages(void **state UNUSED)
{
	char message[] = "\1\0\0\0\0\0\0\0?\0\0\0\0\0\0\0\0\0\0\10\0\0\0\1\6open:1";
	const struct slice body = {message, sizeof(message) - 1};

	message[8] = PROTOCOL_RESP - PROTOCOL_FIRST;
	assert_int_equal(ask(FRAME_TXN, TXN_BEGINS | ASK_END, body).body.len, 1);
	assert_ends_link(FRAME_TXN, TXN_BEGINS, body);
}

/* Only a faulty node can store these. */
static void
test_malformed_structures(void **state UNUSED)
{
	static const char *const commands[][2] = {{"HGETALL", ""}, {"HSET", "a b"},
	    {"HRANDFIELD", "2"}, {"HSCAN", "0"}, {"SMEMBERS", ""}, {"SPOP", ""}, {"SSCAN", "0"},
	    {"LRANGE", "0 -1"}, {"LPOP", ""}, {"ZRANGE", "0 -1 WITHSCORES"}, {"ZSCAN", "0"},
	    {"ZADD", "1 a"}, {"ZPOPMIN", ""}, {"ZREMRANGEBYRANK", "0 0"}, {"XRANGE", "- +"},
	    {"XINFO STREAM", "FULL"}, {"XADD", "* a b"}, {"XTRIM", "MAXLEN 0"},
	    {"XREVRANGE", "+ -"}, {"XGROUP CREATE", "g 0"}, {"ZPOPMAX", "3"}, {"ZRANDMEMBER", "2"},
	    {"ZREMRANGEBYSCORE", "-1 1"}, {"ZREMRANGEBYLEX", "- +"}, {"ZREM", "a"}, {"DUMP", ""},
	    {"HSETEX", "EX 100 FIELDS 1 a b"}, {"HPERSIST", "FIELDS 1 a"}, {"HDEL", "a"}};
	char step[64] = {0};

	attach_as(HANDSHAKE_PEER);
	for (unsigned round = 0; round < 1000; round++) {
		(void)put_random_structure(round % (STORE_TYPES + 1));
		for (unsigned i = 0; i < 20; i++) {
			const char *const *words =
			    commands[random_below(&s.ns.r, sizeof(commands) / sizeof(commands[0]))];
			const int n = snprintf(
			    step + 2, sizeof(step) - 2, "%s open:1 %s\r\n", words[0], words[1]);

			assert_true(
			    transact(SLICE_LITERAL("\1\6open:1"), slice_of(step, 2 + (size_t)n))
				.len > 1);
		}
	}
}

static void
test_no_reads_without_quorum(void **state UNUSED)
{
	s.w->cluster->standing = CLUSTER_READS;
	assert_true(ask(FRAME_COMMAND, 0, SLICE_LITERAL("mg open:1 v\r\n")).flags & FRAME_NOT_MINE);
	assert_int_equal(ask(FRAME_TOPOLOGY, 0, SLICE_LITERAL("")).id, 0);
}

/* Mostly zeros, so that numbers and lengths are often valid. */
static void
test_random_messages(void **state UNUSED)
{
	for (unsigned round = 0; round < 5000; round++) {
		char body[48] = {0};

		for (unsigned i = 0; i < 4; i++)
			body[4 * random_below(&s.ns.r, sizeof(body) / 4)] =
			    (char)random_below(&s.ns.r, 5);
		(void)ask(FRAME_SIDECAR, (uint8_t)random_below(&s.ns.r, SIDECAR_STATUS + 2),
		    slice_of(body, random_below(&s.ns.r, sizeof(body))));
		if (s.conn == NULL)
			attach();
	}
	assert_int_equal(store_flushed(s.w->store), 0);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
	    TEST(test_frames_of_nodes_and_operators),
	    TEST(test_no_administration),
	    TEST(test_a_name_proves_nothing),
	    TEST(test_steps_that_nodes_need_not_authorize),
	    TEST(test_no_raw_structures),
	    TEST(test_no_locks_between_messages),
	    TEST(test_no_reads_without_quorum),
	    TEST(test_random_messages),
	    cmocka_unit_test_setup_teardown(test_malformed_structures, set_up_reader, tear_down),
	    cmocka_unit_test_setup_teardown(test_several_keys_in_a_command, set_up_pair, tear_down),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
