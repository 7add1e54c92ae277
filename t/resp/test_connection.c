/* t/resp/test_connection.c: the Redis front end: recognition, connection commands, forwarding, long
 * commands, reading ahead and the fast path. */
#include <sys/socket.h>
#include <unistd.h>

#include "base/key_name.h"
#include "server/command/await.h"
#include "server/core/input_budget.h"
#include "server/resp/session.h"
#include "t/resp/dialogue.h"

#define TEXT(s) slice_of_string(s)

static bool has_profile;

/* A new connection gets REQUEST byte by byte, and another gets it at once. */
static void
expect_first(const char *request, const char *reply, bool closes)
{
	struct talk *t = talk_new(0);
	struct speaker *slow = talk_client(t, 0), *fast = talk_client(t, 0);

	talk_machine(t, 0)->settings.profile = has_profile ? PROFILE_REDIS : PROFILE_CACHE;
	for (size_t i = 0; request[i] != '\0'; i++)
		talk_send(slow, slice_of(request + i, 1));
	HEAR(slow, reply);
	talk_send(fast, TEXT(request));
	HEAR(fast, reply);
	cr_assert(talk_is_closed(slow) == closes && talk_is_closed(fast) == closes, "%s", request);
	cr_assert(slow->received.len == 0 && fast->received.len == 0, "%s", request);
	talk_free(t);
}

Test(connection, recognition)
{
	expect_first("*1\r\n$4\r\nPING\r\n", "+PONG\r\n", false);
	expect_first("ping\n\r\nget k\n", "+PONG\r\n$-1\r\n", false);
	expect_first("\xef\xbb\xbfSET k 'a b'\r\nGET \"\\x6b\"\r\n", "+OK\r\n$3\r\na b\r\n", false);
	expect_first("ECHO x\r\nQUIT\r\nPING\r\n", "$1\r\nx\r\n+OK\r\n", true);
	expect_first("get k\r\nPING\r\n", "END\r\nERROR\r\n", false);
	expect_first("GET k\r\nmn\r\n", "ERROR\r\nMN\r\n", false);
	expect_first("SET k 0 0 1\r\nmn\r\n", "ERROR\r\nMN\r\n", false);
	expect_first("INCR c\r\nDEL c\r\n", ":1\r\n:1\r\n", false);
	expect_first("DECR c \r\nDEL c\r\n", ":-1\r\n:1\r\n", false);
	expect_first("APPEND k ab\r\nDEL k\r\n", ":2\r\n:1\r\n", false);
	expect_first("PFADD h\r\nDEL h\r\n", ":1\r\n:1\r\n", false);
	expect_first("INCR c 1\r\nmn\r\n", "ERROR\r\nMN\r\n", false);
	expect_first("INCR \r\nmn\r\n", "ERROR\r\nMN\r\n", false);
	expect_first("APPEND k 0 0 1\r\nmn\r\n", "ERROR\r\nMN\r\n", false);
	expect_first("incr c\r\nmn\r\n", "CLIENT_ERROR bad command line format\r\nMN\r\n", false);
	expect_first("set a 1\r\nmn\r\n", "CLIENT_ERROR bad command line format\r\nMN\r\n", false);
	expect_first("del a\r\nmn\r\n", "ERROR\r\nMN\r\n", false);
	expect_first("echo x\r\n", "ERROR\r\n", false);
	expect_first("PINGS\r\n", "ERROR\r\n", false);
}

Test(connection, recognition_under_the_profile)
{
	static const char *const dialogues[][2] = {
	    {"set a 1\nget a\n", "+OK\r\n$1\r\n1\r\n"},
	    {"set a 1 ex 10\r\n", "+OK\r\n"},
	    {"set \"a 1 2 3\" v\r\n", "+OK\r\n"},
	    {"\xef\xbb\xbf\r\n\n  Set\ta 1\r\n", "+OK\r\n"},
	    {"\"set\" \"a\" \"1\"\r\n", "+OK\r\n"},
	    {"\r\n*1\r\n$4\r\nPING\r\n", "+PONG\r\n"},
	    {"hset h f v\r\ndel h\r\n", ":1\r\n:1\r\n"},
	    {"incr c\r\ndel c\r\n", ":1\r\n:1\r\n"},
	    {"append k 12\r\ndel k\r\n", ":2\r\n:1\r\n"},
	    {"touch a b\r\n", ":0\r\n"},
	    {"sort_ro a\r\n", "*0\r\n"},
	    {"watch a\r\n", "+OK\r\n"},
	    {"config get nothing\r\n", "*0\r\n"},
	    {"GET k\r\n", "$-1\r\n"},
	    {"get k\r\nPING\r\n", "END\r\nERROR\r\n"},
	    {"set k 0 -1 4\r\nping\r\n", "STORED\r\n"},
	    {"set k 0 0 2000000000\r\nping\r\n", "SERVER_ERROR object too large for cache\r\n"},
	    {"append k 0 0 1 noreply\r\nx\r\nmn\r\n", "MN\r\n"},
	    {"incr c 18446744073709551615\r\n", "NOT_FOUND\r\n"},
	    {"touch a 10\r\n", "NOT_FOUND\r\n"},
	    {"config get cluster\r\nmn\r\n", "ERROR\r\nMN\r\n"},
	    {"delete a\r\n", "NOT_FOUND\r\n"},
	    {"nonsense\r\n", "ERROR\r\n"},
	};

	has_profile = true;
	for (size_t i = 0; i < sizeof(dialogues) / sizeof(dialogues[0]); i++)
		expect_first(dialogues[i][0], dialogues[i][1], false);
	expect_first("quit\r\n", "", true);
	expect_first("GET / HTTP/1.1\r\n\r\nPING\r\n", "", true);
	has_profile = false;
}

Test(connection, http_executes_nothing)
{
	expect_first("POST / HTTP/1.1\r\nHost: x\r\n\r\nPING\r\n", "", true);
	expect_first("SET /k HTTP/1.1\r\n\r\nPING\r\n", "", true);
	expect_first("PING\r\nGET / HTTP/1.0\r\n\r\nPING\r\n", "+PONG\r\n", true);
	expect_first("PING\r\nhost: x\r\n\r\nPING\r\n", "+PONG\r\n", true);
}

Test(connection, errors)
{
	static char key[KEY_BYTES_MAX + 1];
	struct talk *t = talk_new(0);
	struct speaker *s = talk_client(t, 0);

	SAY(s, "nope \"a\\r\\nb\" c",
	    "-ERR unknown command 'nope', with args beginning with: 'a  b' 'c' \r\n");
	SAY(s, "GET", "-ERR wrong number of arguments for 'get' command\r\n");
	SAY(s, "PING a b", "-ERR wrong number of arguments for 'ping' command\r\n");
	SAY(s, "SELECT 16", "-ERR DB index is out of range\r\n");
	SAY(s, "SELECT 01", "-ERR value is not an integer or out of range\r\n");
	SAY(s, "HELLO 4", "-NOPROTO unsupported protocol version\r\n");
	SAY(s, "HELLO 3 AUTH x", "-ERR Syntax error in HELLO option 'AUTH'\r\n");
	SAY(s, "HELLO 3 AUTH x y",
	    "-WRONGPASS invalid username-password pair or user is disabled.\r\n");
	SAY(s, "AUTH default y", "+OK\r\n");
	talk_send_words(s, (struct slice[]){TEXT("GET"), {key, sizeof(key)}}, 2);
	HEAR(s, "-ERR key is longer than 65536 bytes\r\n");
	talk_send_words(s, (struct slice[]){TEXT("GET"), {key, sizeof(key) - 1}}, 2);
	HEAR(s, "$-1\r\n");
	talk_send(s, TEXT("*1\r\n$600000000\r\n"));
	HEAR(s, "-ERR Protocol error: invalid bulk length\r\n");
	cr_assert_not(talk_is_closed(s), "the client can finish its write");
	conn_end_of_input(s->c);
	cr_assert(talk_is_closed(s));
	talk_free(t);
}

static void
skip_hello(struct speaker *s, const char *begin)
{
	static const char end[] = "modules\r\n*0\r\n";
	const char *found;

	HEAR(s, begin);
	found = memmem(s->received.bytes, s->received.len, end, strlen(end));
	cr_assert_not_null(found);
	cr_assert(talk_receives(
	    s, slice_of(s->received.bytes, (size_t)(found - s->received.bytes) + strlen(end))));
}

Test(connection, reset)
{
	struct talk *t = talk_new(0);
	struct speaker *s = talk_client(t, 0);

	talk_ask(s, "HELLO 3 SETNAME me");
	skip_hello(s, "%7\r\n$6\r\nserver\r\n$5\r\nredis\r\n");
	cr_assert_str_eq(s->c->session->name, "me");
	SAY(s, "SELECT 1", "+OK\r\n");
	SAY(s, "GET k", "_\r\n");
	SAY(s, "SET k v", "+OK\r\n");
	SAY(s, "RESET", "+RESET\r\n");
	SAY(s, "GET k", "$-1\r\n");
	cr_assert_null(s->c->session->name);
	talk_free(t);
}

/* ---------------------------------------------------------------- forwarding */

Test(connection, database_and_version_are_forwarded)
{
	struct talk *t = talk_new(3);
	struct speaker *s = talk_client(t, 0), *other = talk_client(t, 1);

	SAY(s, "SELECT 5", "+OK\r\n");
	talk_ask(other, "HELLO 3");
	skip_hello(other, "%7\r\n");
	for (unsigned i = 0; i < 20; i++) {
		talk_ask(s, "SET k%u v", i);
		HEAR(s, "+OK\r\n");
		talk_ask(other, "SELECT 0");
		talk_ask(other, "GET k%u", i);
		talk_ask(other, "SELECT 5");
		talk_ask(other, "GET k%u", i);
		HEAR(other, "+OK\r\n_\r\n+OK\r\n$1\r\nv\r\n");
	}
	talk_free(t);
}

static struct topology *
topology_of(const char *list)
{
	const struct topology_options options = {.cluster = SLICE_LITERAL("test"), .epoch = 2};
	struct topology *t;

	cr_assert_eq(topology_parse(&t, &options, TEXT(list)), TOPOLOGY_OK);
	return t;
}

/* The writes are refused by their old primary, and run on node 0 after the client has changed its
 * database. */
Test(connection, a_retry_keeps_its_database)
{
	struct talk *t = talk_new(2);
	struct speaker *s = talk_client(t, 0);

	SAY(s, "SELECT 1", "+OK\r\n");
	SAY(s, "SET first v", "+OK\r\n");
	for (unsigned i = 0; i < 20; i++)
		talk_ask(s, "SET k%u v", i);
	talk_ask(s, "SELECT 2");
	cr_assert(!LIST_EMPTY(&s->c->forwards));
	for (unsigned i = 0; i < 2; i++)
		node_take(&t->ns, i, topology_of("a=x:1*100,b=x:2*1"));
	for (unsigned i = 0; i < 21; i++)
		HEAR(s, "+OK\r\n");
	SAY(s, "SELECT 1", "+OK\r\n");
	for (unsigned i = 0; i < 20; i++) {
		talk_ask(s, "GET k%u", i);
		HEAR(s, "$1\r\nv\r\n");
	}
	talk_free(t);
}

Test(connection, a_write_waits_for_its_primary)
{
	struct talk *t = talk_new(2);
	struct speaker *s = talk_client(t, 0);
	char key[64];

	talk_ask(s, "SET %s old", talk_key_of(t, 1, "k", key));
	HEAR(s, "+OK\r\n");
	for (unsigned i = 0; i < t->ns.wire_count; i++) {
		if (t->ns.wires[i].from != NULL)
			conn_free(&t->ns.wires[i].from);
		wires_look(&t->ns);
	}
	talk_ask(s, "SET %s new", key);
	for (unsigned i = 0; i < 500; i++)
		talk_turn(t);
	cr_assert_eq(s->received.len, 0);
	HEAR(s, "-ERR peer b cannot be reached\r\n");
	talk_free(t);
}

/* Node 0 is the primary, node 1 its replica. The client asks either of them. */
Test(connection, replicas_delay_writes_and_answer_reads)
{
	struct talk *t = talk_new_replicated(2, 1);
	struct speaker *s = talk_client(t, 0), *other = talk_client(t, 1);
	char key[64];

	talk_ask(s, "SET %s old", talk_key_of(t, 0, "k", key));
	HEAR(s, "+OK\r\n");
	for (unsigned i = 0; i < 500; i++)
		talk_turn(t);
	talk_machine(t, 0)->settings.sync_replicas = 1;
	talk_machine(t, 0)->worker->holds_writes = true;
	talk_machine(t, 0)->worker->gates_writes = true;
	t->ns.nodes[1].stands = true;
	replicate_current = talk_machine(t, 0)->worker->cluster->replicate; /* as in its thread */
	talk_ask(s, "SET %s new PX 9000000", key);
	replicate_current = NULL;
	for (unsigned i = 0; i < 50; i++)
		talk_turn(t);
	cr_assert_eq(s->received.len, 0);
	t->ns.nodes[1].stands = false;
	HEAR(s, "+OK\r\n");

	talk_machine(t, 1)->settings.read_replicas = true;
	talk_ask(other, "GET %s", key);
	cr_assert(LIST_EMPTY(&other->c->forwards));
	HEAR(other, "$3\r\nnew\r\n");
	talk_free(t);
}

Test(connection, a_wait_without_timeout_ends_when_its_client_has_left)
{
	struct talk *t = talk_new_replicated(2, 1);
	struct speaker *s = talk_client(t, 0);
	char key[64];
	int ends[2];

	cr_assert_eq(socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);
	s->c->fd = ends[0];
	t->ns.nodes[1].stands = true;
	replicate_current = talk_machine(t, 0)->worker->cluster->replicate; /* as in its thread */
	talk_ask(s, "SET %s v", talk_key_of(t, 0, "k", key));
	replicate_current = NULL;
	talk_ask(s, "WAIT 1 0");
	HEAR(s, "+OK\r\n");
	for (unsigned i = 0; i < 2500; i++)
		talk_turn(t);
	cr_assert_eq(s->received.len, 0);
	(void)close(ends[1]);
	HEAR(s, ":0\r\n");
	talk_free(t);
	(void)close(ends[0]);
}

static char large[1000000];

static void
send_set(struct speaker *s, const char *key, size_t size)
{
	talk_send_words(s, (struct slice[]){TEXT("SET"), TEXT(key), {large, size}}, 3);
}

static void
hear_value(struct speaker *s, size_t size)
{
	char head[32];

	(void)snprintf(head, sizeof(head), "$%zu\r\n", size);
	HEAR(s, head);
	cr_assert(talk_receives(s, slice_of(large, size)));
	HEAR(s, "\r\n");
}

Test(connection, long_commands_are_relayed)
{
	struct talk *t = talk_new(2);
	struct speaker *s = talk_client(t, 0);
	const size_t sizes[] = {20000, (96 << 10) - 35, (96 << 10) - 31, 96 << 10, sizeof(large)};
	char key[64];

	for (size_t i = 0; i < sizeof(large); i++)
		large[i] = (char)(i % 251);
	for (unsigned i = 0; i < 2 * sizeof(sizes) / sizeof(sizes[0]); i++) {
		send_set(s, talk_key_of(t, i % 2, "k", key), sizes[i / 2]);
		talk_ask(s, "GET %s", key);
		HEAR(s, "+OK\r\n");
		hear_value(s, sizes[i / 2]);
	}
	cr_assert_eq(talk_machine(t, 0)->server.input_held, 0);
	talk_free(t);
}

static void
never_granted(struct key_wait *wait UNUSED)
{
	cr_assert_fail("the key was not free");
}

Test(connection, a_relayed_command_waits_for_a_locked_key)
{
	struct talk *t = talk_new(2);
	struct speaker *s = talk_client(t, 0);
	struct worker *w = talk_machine(t, 1)->worker;
	char key[64];
	const size_t len = strlen(talk_key_of(t, 1, "k", key));
	struct store_lock lock = {.note.hash = store_key(w->store, key, len).hash};
	struct key_wait wait = {.claim = {.locks = &lock, .count = 1}, .granted = never_granted};

	cr_assert(key_wait_begin(w, &wait));
	send_set(s, key, 200000);
	for (unsigned i = 0; i < 300; i++)
		talk_turn(t);
	cr_assert_eq(s->received.len, 0);
	cr_assert_eq(w->counters.cmd_set, 0);
	key_wait_end(&wait);
	HEAR(s, "+OK\r\n");
	talk_ask(s, "GET %s", key);
	hear_value(s, 200000);
	talk_free(t);
}

/* ---------------------------------------------------------------- memory for input */

Test(connection, long_commands_take_turns_over_the_budget)
{
	struct talk *t = talk_new(0);
	struct speaker *stalled = talk_client(t, 0), *next = talk_client(t, 0);
	struct machine *m = talk_machine(t, 0);
	struct answer set = {0};

	talk_encode(&set, (struct slice[]){TEXT("SET"), TEXT("k"), {large, 600000}}, 3);
	m->server.input_held += MEMORY_BUDGET_MIN;
	talk_send(stalled, slice_of(set.bytes, 300000));
	cr_assert_eq(conn_want(stalled->c), CONN_WANT_INPUT);
	cr_assert(!machine_receive(next->c, set.bytes, set.len));
	cr_assert(next->c->paused && next->c->in.len <= 3 * POOL_LARGEST);

	m->worker->now += 10;
	talk_send(next, slice_of(set.bytes + next->c->in.len, set.len - next->c->in.len));
	HEAR(next, "+OK\r\n");
	HEAR(stalled, "-OOM the request has arrived too slowly");
	cr_assert(talk_is_closed(stalled));
	talk_hang_up(stalled);
	cr_assert_eq(m->server.input_held, MEMORY_BUDGET_MIN);
	answer_free(&set);
	talk_free(t);
}

/* Sends ECHOs, and reads nothing, until the server takes no more. Returns how many bytes it took. */
static size_t
flood(struct speaker *s, struct slice echo)
{
	size_t sent = 0, room;

	for (unsigned want; (want = conn_want(s->c)) & (CONN_WANT_INPUT | CONN_WANT_TURN);) {
		const size_t at = sent % echo.len;
		char *to = want & CONN_WANT_INPUT ? conn_receive_buffer(s->c, &room) : NULL;

		if (to == NULL) {
			conn_resume(s->c);
			continue;
		}
		room = room < echo.len - at ? room : echo.len - at;
		memcpy(to, echo.ptr + at, room);
		conn_received(s->c, room);
		sent += room;
	}
	return sent;
}

Test(connection, reading_ahead_is_bounded)
{
	struct talk *t = talk_new(0);
	struct speaker *s = talk_client(t, 0), *starved = talk_client(t, 0);
	struct server *server = &talk_machine(t, 0)->server;
	struct answer echo = {0};
	size_t sent;

	talk_encode(&echo, (struct slice[]){TEXT("ECHO"), {large, 50000}}, 2);
	sent = flood(s, slice_of(echo.bytes, echo.len));
	cr_assert(sent > INPUT_AHEAD_MAX - (1 << 20) && sent < INPUT_AHEAD_MAX + (1 << 20));
	cr_assert(outq_bytes(&s->c->out) < 2 * CONN_OUTPUT_LIMIT);

	server->input_held += MEMORY_BUDGET_MIN - (1 << 20);
	cr_assert(flood(starved, slice_of(echo.bytes, echo.len)) < 1 << 20);
	talk_hang_up(s);
	talk_wake(server->workers[0]);
	cr_assert(starved->c->queued && (conn_want(starved->c) & CONN_WANT_INPUT));
	answer_free(&echo);
	talk_free(t);
}

static void
let_seconds_pass(struct talk *t, unsigned seconds)
{
	struct machine *m = talk_machine(t, 0);

	latency_watch(m->server.latency, m->server.workers, 1);
	for (; seconds > 0; seconds--) {
		input_budget_second(&m->server);
		talk_wake(m->worker);
	}
	latency_watch(m->server.latency, NULL, 0);
}

/* Reads all replies. The last is ERROR, and the server then closes the connection. */
static void
hear_last(struct speaker *s, const char *error)
{
	cr_assert(talk_is_closed(s));
	cr_assert_geq(s->received.len, strlen(error));
	cr_assert(slice_is(
	    slice_of(s->received.bytes + s->received.len - strlen(error), strlen(error)), error));
}

Test(connection, a_client_that_never_reads_gets_an_error)
{
	struct talk *t = talk_new(0);
	struct speaker *s = talk_client(t, 0);
	struct answer echo = {0};

	talk_encode(&echo, (struct slice[]){TEXT("ECHO"), {large, 50000}}, 2);
	(void)flood(s, slice_of(echo.bytes, echo.len));
	for (unsigned i = 0; i < 3; i++) {
		let_seconds_pass(t, INPUT_STALL_SECONDS);
		(void)machine_take(s->c, &s->received, 1);
	}
	cr_assert_eq(conn_want(s->c), CONN_WANT_OUTPUT, "a slow reader is not refused");
	let_seconds_pass(t, INPUT_STALL_SECONDS + 1);
	for (unsigned i = 0; i < 10; i++) {
		cr_assert(conn_want(s->c) & CONN_WANT_INPUT, "the client can finish its write");
		conn_input(s->c, echo.bytes, echo.len);
	}
	cr_assert_eq(talk_machine(t, 0)->server.input_held, 0);
	cr_assert_not(talk_is_closed(s), "a close with unread input would destroy the replies");
	talk_machine(t, 0)->worker->now += 2;
	let_seconds_pass(t, 1);
	hear_last(s,
	    "\r\n-ERR the pipeline is too long: read replies while you send; "
	    "the remaining commands were not executed\r\n");
	answer_free(&echo);
	talk_free(t);
}

Test(connection, a_stalled_client_keeps_its_memory_only_while_there_is_room)
{
	struct talk *t = talk_new(0);
	struct speaker *s = talk_client(t, 0), *idle = talk_client(t, 0);
	struct server *server = &talk_machine(t, 0)->server;
	struct answer set = {0};

	SAY(idle, "PING", "+PONG\r\n");
	talk_encode(&set, (struct slice[]){TEXT("SET"), TEXT("k"), {large, 600000}}, 3);
	talk_send(s, slice_of(set.bytes, 300000));
	let_seconds_pass(t, 3 * INPUT_STALL_SECONDS);
	cr_assert_not(talk_is_closed(s));
	server->input_held += MEMORY_BUDGET_MIN - 1;
	let_seconds_pass(t, 1);
	cr_assert(input_budget_has_room(server));
	hear_last(s,
	    "-OOM the client has stalled, and other clients are waiting for memory; "
	    "the remaining commands were not executed\r\n");
	SAY(idle, "PING", "+PONG\r\n");
	answer_free(&set);
	talk_free(t);
}

Test(connection, a_client_without_a_password_cannot_use_up_the_budget)
{
	struct talk *t = talk_new(0);
	struct speaker *s = talk_client(t, 0);

	s->c->authenticated = false;
	cr_assert_lt(flood(s, TEXT("*2\r\n$3\r\nGET\r\n$1\r\nk\r\n")), 1 << 20);

	/* The clock stands, so this client seems to go on writing. */
	let_seconds_pass(t, 2 * INPUT_STALL_SECONDS + 1);
	cr_assert_eq(conn_want(s->c), CONN_WANT_CLOSE);
	talk_free(t);
}

/* The buffer is consumed at its front while it grows at its end. */
Test(connection, a_slow_reader_loses_no_reply)
{
	struct talk *t = talk_new(0);
	struct speaker *s = talk_client(t, 0);
	struct answer echo = {0};
	struct random_state r;

	random_init(&r);
	talk_encode(&echo, (struct slice[]){TEXT("ECHO"), {large, 50000}}, 2);
	for (unsigned i = 0; i < 200; i++) {
		if (conn_want(s->c) & CONN_WANT_INPUT)
			conn_input(s->c, echo.bytes, echo.len);
		else
			talk_send(s, slice_of(echo.bytes, echo.len));
		(void)machine_take(s->c, &s->received, random_below(&r, 80000) + 1);
		conn_resume(s->c);
	}
	conn_end_of_input(s->c);
	for (unsigned i = 0; i < 10; i++)
		talk_turn(t);
	cr_assert_eq(s->received.len, 200 * (strlen("$50000\r\n\r\n") + 50000));
	answer_free(&echo);
	talk_free(t);
}

/* ---------------------------------------------------------------- the fast path */

static void
add_random_command(struct answer *a, struct random_state *r)
{
	static const size_t key_sizes[] = {0, 1, 2, 3, 246, 247, 250, 251};
	static const size_t value_sizes[] = {0, 1, 32, 999, 1000, 16384, 16385};
	static const char *const ttls[] = {"9000000", "999999999999", "0", "-1", "010", "x"};
	const struct slice key = {large + random_below(r, 3), key_sizes[random_below(r, 8)]};
	const struct slice value = {large + random_below(r, 99), value_sizes[random_below(r, 7)]};
	const struct slice ttl = TEXT(ttls[random_below(r, 6)]);
	const struct slice commands[][5] = {{TEXT("GET"), key}, {TEXT("get"), key},
	    {TEXT("Set"), key, value}, {TEXT("SET"), key, value, TEXT("EX"), ttl},
	    {TEXT("set"), key, value, TEXT("px"), ttl}, {TEXT("SETEX"), key, ttl, value},
	    {TEXT("psetex"), key, ttl, value}, {TEXT("mGet"), {large + 1, 2}, key, ttl, {large, 3}},
	    {TEXT("SELECT"), TEXT(random_below(r, 2) ? "0" : "3")}};
	static const size_t counts[] = {2, 2, 3, 5, 5, 4, 4, 5, 2};
	const size_t i = random_below(r, 9);

	talk_encode(a, commands[i], counts[i]);
}

/* `stats detail` turns the fast path off. */
static struct answer
replies_to(const struct answer *requests, unsigned nodes, bool fast)
{
	struct talk *t = talk_new(nodes);
	struct speaker *s = talk_client(t, 0);
	struct answer replies;

	for (unsigned i = 0; i == 0 || i < nodes; i++)
		talk_machine(t, i)->settings.detail_enabled = !fast;
	talk_send(s, slice_of(requests->bytes, requests->len));
	talk_ask(s, "QUIT");
	for (unsigned i = 0; !talk_is_closed(s); i++)
		cr_assert(i < TALK_TURNS);
	replies = s->received;
	s->received = (struct answer){0};
	talk_free(t);
	return replies;
}

Test(connection, the_fast_path_replies_like_the_executors)
{
	struct answer requests = {0}, wanted;
	struct random_state r;

	random_init(&r);
	for (size_t i = 0; i < 20000; i++)
		large[i] = (char)(i < 3 ? KEY_MAGIC[i] : (char)random_below(&r, 256));
	for (unsigned i = 0; i < 1000; i++)
		add_random_command(&requests, &r);
	wanted = replies_to(&requests, 0, false);
	for (unsigned nodes = 0; nodes <= 3; nodes += 3) {
		struct answer got = replies_to(&requests, nodes, true);

		cr_assert(
		    slice_equal(slice_of(got.bytes, got.len), slice_of(wanted.bytes, wanted.len)),
		    "with %u nodes", nodes);
		answer_free(&got);
	}
	answer_free(&wanted);
	answer_free(&requests);
}

/* The SET ends at the offset where the parser had to wait for the last key of the MGET. */
Test(connection, a_long_mget_in_pieces_does_not_stall_the_next_command)
{
	struct talk *t = talk_new(0);
	struct speaker *s = talk_client(t, 0);
	struct slice words[257] = {TEXT("MGET")};
	struct answer mget = {0};
	size_t last_key;

	for (unsigned i = 1; i <= 256; i++)
		words[i] = slice_of(large, 250);
	talk_encode(&mget, words, 257);
	last_key = mget.len - strlen("$250\r\n\r\n") - 250;
	talk_send(s, slice_of(mget.bytes, mget.len - 1));
	talk_send(s, TEXT("\n"));
	HEAR(s, "*256\r\n");
	for (unsigned i = 0; i < 256; i++)
		HEAR(s, "$-1\r\n");
	words[0] = TEXT("SET");
	words[1] = TEXT("k");
	words[2].len = last_key - strlen("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$65000\r\n\r\n");
	talk_send_words(s, words, 3);
	HEAR(s, "+OK\r\n");
	answer_free(&mget);
	talk_free(t);
}
