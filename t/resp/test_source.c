/* t/resp/test_source.c: a slow item source (server/command/fetch.h) delays every command with a key, in
 * every protocol, and changes neither a reply nor the order. A cluster without a source is the model.
 * The requests are made from the tables of commands. */
#include "proto/binary.h"
#include "proto/resp/table.h"
#include "server/command/command.h"
#include "server/command/fetch.h"
#include "t/resp/dialogue.h"

#define TURNS    40u /* in which a reply arrives, unless something delays it */
#define WAITS    1024u
#define PIPELINE 100u

/* A ticket is the address of an entry. */
static struct fetch_wait *waits[WAITS];
static unsigned wait_count, asked;

static void
ask(struct worker *w UNUSED, struct fetch_wait *wait, const struct store_key *key UNUSED,
    unsigned needs UNUSED)
{
	asked++;
	if (wait->ticket != NULL)
		return;
	cr_assert(wait_count < WAITS);
	wait->ticket = &waits[wait_count];
	waits[wait_count++] = wait;
}

static void
cancel(void *ticket)
{
	*(struct fetch_wait **)ticket = NULL;
}

static void
nothing(struct worker *w UNUSED)
{
}

static const struct item_source slow_source = {ask, nothing, cancel, nothing};

/* Ends all waits, the latest first. */
static void
release(void)
{
	for (unsigned i = wait_count; i-- > 0;) {
		struct fetch_wait *wait = waits[i];

		if (wait == NULL)
			continue;
		waits[i] = wait->ticket = NULL;
		wait->done(wait);
	}
}

/* The outcome of one request. */
struct run {
	struct answer reply;
	unsigned rounds; /* round trips to the source */
	bool is_delayed;
};

struct request {
	char name[32];
	struct answer bytes;
	struct run runs[2]; /* without and with the source */
};

static struct request requests[1024];
static unsigned request_count;

static struct answer *
request_new(const char *name)
{
	cr_assert(request_count < sizeof(requests) / sizeof(requests[0]));
	(void)snprintf(requests[request_count].name, sizeof(requests[0].name), "%s", name);
	return &requests[request_count++].bytes;
}

/* Each @ in TEXT becomes KEY. */
static void
add(struct answer *a, const char *text, const char *key)
{
	for (; *text != '\0'; text++)
		answer_add(a, *text == '@' ? key : text, *text == '@' ? strlen(key) : 1);
}

static void
run(struct talk *t, const struct answer *bytes, struct run *r)
{
	struct speaker *s = talk_client(t, 0);
	struct store *st = s->c->worker->store;

	s->c->fd = 5; /* the look-ahead finds a client by its descriptor */
	wait_count = asked = 0;
	talk_send(s, slice_of(bytes->bytes, bytes->len));
	for (unsigned released = 0, tries = 0;; released = asked, release()) {
		const size_t received = s->received.len;

		for (unsigned i = 0; i < TURNS; i++)
			talk_turn(t);
		if (asked > released && r->rounds++ == 0)
			r->is_delayed = s->received.len == 0;
		if (asked == released && s->received.len == received && received > 0)
			break;
		cr_assert(++tries < 100);
		if (asked == released && s->received.len == 0)
			store_clock_set(st, store_clock(st) + 1); /* for a blocking command */
	}
	r->reply = s->received;
	s->received = (struct answer){0};
	talk_hang_up(s);
	t->speaker_count = 0;
}

/* A new key whose primary is NODE. */
static const char *
new_key(struct talk *t, unsigned node, char key[64])
{
	static unsigned count;
	char prefix[16];

	(void)snprintf(prefix, sizeof(prefix), "k%u-", count++);
	return talk_key_of(t, node, prefix, key);
}

/* Runs the requests that MAKE adds for keys of node 0, and of another node. */
static void
run_all(void (*make)(struct talk *t, unsigned node))
{
	for (unsigned slow = 0; slow < 2; slow++) {
		struct talk *t = talk_new(2);

		for (unsigned node = 0; node < 2; node++) {
			talk_machine(t, node)->settings.scripts = true;
			if (slow)
				exec_use_source(&talk_machine(t, node)->server, &slow_source);
			else
				make(t, node);
		}
		for (struct request *q = requests; q < requests + request_count; q++)
			run(t, &q->bytes, &q->runs[slow]);
		talk_free(t);
	}
	for (struct request *q = requests; q < requests + request_count; q++) {
		const struct answer *fast = &q->runs[0].reply, *slow = &q->runs[1].reply;

		cr_expect(fast->len > 0 && fast->len == slow->len &&
			memcmp(fast->bytes, slow->bytes, fast->len) == 0,
		    "%s: %.*s in place of %.*s", q->name, (int)slow->len, slow->bytes,
		    (int)fast->len, fast->bytes);
		cr_expect(q->runs[1].is_delayed, "%s was not delayed: %.*s", q->name,
		    (int)fast->len, fast->bytes);
		answer_free(&q->bytes);
		answer_free(&q->runs[0].reply);
		answer_free(&q->runs[1].reply);
	}
}

/* ---------------------------------------------------------------- every row */

static const char *const special[OP_COUNT] = {
    [OP_SET] = "set @ 0 0 1\r\nx",
    [OP_ADD] = "add @ 0 0 1\r\nx",
    [OP_REPLACE] = "replace @ 0 0 1\r\nx",
    [OP_APPEND] = "append @ 0 0 1\r\nx",
    [OP_PREPEND] = "prepend @ 0 0 1\r\nx",
    [OP_CAS] = "cas @ 0 0 1 1\r\nx",
    [OP_INCR] = "incr @ 1",
    [OP_DECR] = "decr @ 1",
    [OP_TOUCH] = "touch @ 1",
    [OP_GAT] = "gat 1 @",
    [OP_GATS] = "gats 1 @",
    [OP_MS] = "ms @ 1\r\nx",
    [OP_RESTORE] = "restore @ 0 0 1\r\nx",
};

static void
make_memcached(struct talk *t, unsigned node)
{
	static const struct {
		uint8_t code, extras;
		enum opcode op;
	} opcodes[] = {
#define OPCODE(code, symbol, command, flags, extras) {code, extras, OP_##command},
#include "proto/tbl/opcodes.h"
#undef OPCODE
	};
	static const char noop[BINARY_HEADER_SIZE] = {(char)PROTO_BINARY_MAGIC, BINARY_NOOP};
	char key[64];

	for (enum opcode op = 0; op < OP_COUNT; op++) {
		const struct command_info *info = &command_infos[op];
		struct answer *a;

		if (command_rows[op].protocol != PROTOCOL_TEXT || !(info->flags & CMD_KEY) ||
		    (node > 0 && (info->flags & CMD_UNFORWARDED)))
			continue;
		a = request_new(info->name);
		add(a, special[op] != NULL ? special[op] : info->name, new_key(t, node, key));
		add(a, special[op] != NULL ? "\r\n" : " @\r\n", key);
	}
	for (size_t i = 0; i < sizeof(opcodes) / sizeof(opcodes[0]); i++) {
		const struct command_info *info = &command_infos[opcodes[i].op];
		char head[BINARY_HEADER_SIZE + 32] = {
		    (char)PROTO_BINARY_MAGIC, (char)opcodes[i].code};
		struct answer *a;

		if (!(info->flags & CMD_KEY))
			continue;
		a = request_new(info->name);
		head[3] = (char)strlen(new_key(t, node, key));
		head[4] = (char)opcodes[i].extras;
		head[11] = (char)(head[3] + head[4]);
		answer_add(a, head, BINARY_HEADER_SIZE + opcodes[i].extras);
		add(a, "@", key);
		answer_add(a, noop, sizeof(noop));
	}
}

Test(source, delays_every_memcached_command)
{
	run_all(make_memcached);
	cr_assert_gt(request_count, 70);
}

#define RETURN_SHA "63143b6f8007b98c53ca2149822777b3566f9241" /* of the script "return" */

/* Commands for which a 1 in every place will not do. */
static const char *const redis_requests[] = {"blpop @ 0.001", "brpop @ 0.001", "bzpopmin @ 0.001",
    "bzpopmax @ 0.001", "eval return 1 @", "eval_ro return 1 @", "evalsha " RETURN_SHA " 1 @",
    "evalsha_ro " RETURN_SHA " 1 @", "fcall f 1 @", "fcall_ro f 1 @", "lmove @ @ LEFT LEFT",
    "blmove @ @ LEFT LEFT 0.001", "brpoplpush @ @ 0.001", "lmpop 1 @ LEFT", "zmpop 1 @ MIN",
    "blmpop 0.001 1 @ LEFT", "bzmpop 0.001 1 @ MIN", "xread STREAMS @ 0",
    "xreadgroup GROUP g c STREAMS @ 0", "bitop NOT @ @",
    "geosearchstore @ @ FROMMEMBER a BYRADIUS 1 m"};

static void
add_redis(struct answer *a, const struct resp_row *row, const char *key)
{
	const size_t len = strlen(row->name);
	const int arity = abs(row->arity), last = row->last < 0 ? arity + row->last : row->last;
	int i = 1;

	for (size_t r = 0; r < sizeof(redis_requests) / sizeof(redis_requests[0]); r++)
		if (strncmp(redis_requests[r], row->name, len) == 0 &&
		    redis_requests[r][len] == ' ') {
			add(a, redis_requests[r], key);
			return;
		}
	for (const char *p = row->name; *p != '\0'; i += *p++ == '|')
		answer_add(a, *p == '|' ? " " : p, 1);
	for (; i < arity; i++)
		add(a,
		    i == row->first || (i > row->first && i <= last && row->step == 1) ||
			    (i == 3 && row->last == RESP_DEST_NUMKEYS)
			? " @"
			: " 1",
		    key);
}

static void
make_redis(struct talk *t, unsigned node)
{
	char key[64];

	for (unsigned op = RESP_OP_FIRST; op < RESP_OP_END; op++) {
		const struct resp_row *row = resp_row(op);
		struct answer *a;

		if (row->first == 0 || (row->flags & (RESP_CHANNELS | RESP_INTERNAL)))
			continue;
		a = request_new(row->name);
		add(a, "*0\r\n", ""); /* selects the protocol */
		add_redis(a, row, new_key(t, node, key));
		add(a, "\r\n", "");
	}
}

Test(source, delays_every_redis_command)
{
	run_all(make_redis);
	cr_assert_gt(request_count, 300);
}

/* ---------------------------------------------------------------- pipelines */

static void
make_pipelines(struct talk *t, unsigned node)
{
	struct answer *text = request_new("text"), *redis = request_new("redis");
	char keys[4][64];

	for (unsigned i = 0; i < 4; i++)
		(void)new_key(t, (node + i) % 2, keys[i]);
	add(redis, "*0\r\n", "");
	for (unsigned i = 0; i < 6; i++) {
		add(text, "add @ 0 0 1\r\n1\r\nappend @ 0 0 1\r\n2\r\nincr @ 1\r\nget @",
		    keys[i % 2]);
		add(text, " @\r\n", keys[!(i % 2)]);
		add(redis, "APPEND @ a\r\nMULTI\r\nAPPEND @ b\r\n", keys[2 + i % 2]);
		add(redis, "APPEND @ c\r\nEXEC\r\nMGET @", keys[2 + !(i % 2)]);
		add(redis, " @\r\n", keys[2 + i % 2]);
	}
}

Test(source, keeps_the_order_of_a_pipeline)
{
	run_all(make_pipelines);
}

static void
make_misses(struct talk *t, unsigned node)
{
	struct answer *text = request_new("get"), *redis = request_new("GET");
	char key[64];

	add(redis, "*0\r\n", "");
	for (unsigned i = 0; i < PIPELINE; i++) {
		add(text, "get @\r\n", new_key(t, node, key));
		add(redis, "GET @\r\n", key);
	}
}

/* Flow control between nodes lets a connection's first requests go in two batches. */
Test(source, pipelined_misses_share_round_trips)
{
	run_all(make_misses);
	for (unsigned i = 0; i < request_count; i++)
		cr_expect_eq(requests[i].runs[1].rounds, i < 2 ? 1 : 2, "request %u", i);
}
