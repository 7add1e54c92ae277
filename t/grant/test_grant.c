/* t/grant/test_grant.c: node 0 is the primary, and the test plays a holder on the link of node 1.
 * Time passes only with the turns, a millisecond each. */
#include "cluster/agreement/read_lease.h"
#include "cluster/near_wire.h"
#include "proto/rest.h"
#include "server/grant/grant.h"
#include "t/grant/leased.h"
#include "t/resp/dialogue.h"

#define COPIED NEAR_REFUSALS
#define LARGE  300000u

static struct talk *t;
static struct worker *primary;
static struct speaker *text[3], *redis[3]; /* by node */
static char key[64], far[64];              /* of nodes 0 and 2 */

/* What the holder has received. */
static struct {
	unsigned count[NEAR_KINDS];
	struct near_message last[NEAR_KINDS];
	char value[NEAR_VALUE_MAX], invalidated[256];
	uint64_t number;
} got;

int __real_clock_gettime(clockid_t clock, struct timespec *now);
int __wrap_clock_gettime(clockid_t clock, struct timespec *now);

int
__wrap_clock_gettime(clockid_t clock, struct timespec *now)
{
	const uint64_t ms = t != NULL ? t->ns.now : 1000;

	if (clock != CLOCK_MONOTONIC && clock != CLOCK_BOOTTIME)
		return __real_clock_gettime(clock, now);
	*now = (struct timespec){(time_t)(ms / 1000), (long)(ms % 1000) * 1000000};
	return 0;
}

static bool
on_near(struct link *l UNUSED, const struct frame *frame)
{
	struct near_message m;

	for (struct slice body = frame->body; body.len > 0;) {
		cr_assert(near_wire_take(&body, &m));
		got.count[m.kind]++;
		got.last[m.kind] = m;
		got.number = m.number != 0 ? m.number : got.number;
		if (m.kind == NEAR_COPY)
			memcpy(got.value, m.value.ptr, m.value.len);
		if (m.kind == NEAR_INVALIDATE)
			*(char *)mempcpy(got.invalidated, m.key.ptr, m.key.len) = '\0';
	}
	return true;
}

static void
turns(unsigned n)
{
	while (n-- > 0)
		talk_turn(t);
}

static struct link *
holder_link(void)
{
	return link_to(node_worker(&t->ns, 1), 0);
}

static void
post(struct near_message m)
{
	char bytes[NEAR_HEAD_MAX];

	cr_assert(link_write(holder_link(), FRAME_NEAR, 0, 0,
	    slice_of(bytes, (size_t)(near_wire_put(bytes, &m) - bytes))));
}

/* Waits for the next message of kind A or B, and returns it. */
static const struct near_message *
next_of(enum near_kind a, enum near_kind b)
{
	const unsigned as = got.count[a], bs = got.count[b];

	for (unsigned i = 0; got.count[a] == as && got.count[b] == bs; i++, turns(1))
		cr_assert_lt(i, 50, "no message of kind %d for %s", a, key);
	return &got.last[got.count[a] != as ? a : b];
}

static unsigned
fetch(const char *name)
{
	const struct near_message *m;

	post((struct near_message){.kind = NEAR_FETCH, .key = slice_of_string(name)});
	m = next_of(NEAR_COPY, NEAR_REFUSED);
	return m->kind == NEAR_COPY ? COPIED : m->why;
}

static uint64_t
renew(void)
{
	post((struct near_message){.kind = NEAR_RENEW, .hits = 7, .misses = 3});
	return next_of(NEAR_LEASE, NEAR_LEASE)->length;
}

static void
acknowledge(void)
{
	post((struct near_message){.kind = NEAR_ACK, .number = got.number});
	turns(8);
}

/* In LINES, @ stands for the key, & for the other node's, and a semicolon for a line end. */
static void
ask(struct speaker *s, const char *lines)
{
	char bytes[1024], *p = bytes;

	for (const char *at = lines; *at != '\0'; at++)
		if (strchr("@&;", *at) != NULL)
			p = stpcpy(p, *at == '@' ? key : *at == '&' ? far : "\r\n");
		else
			*p++ = *at;
	talk_send(s, slice_of(bytes, (size_t)(p - bytes)));
}

static void
set_large(struct speaker *s, size_t size)
{
	static char value[4 * LARGE];
	char line[64];

	(void)snprintf(line, sizeof(line), "set @ 0 0 %zu;", size);
	ask(s, line);
	memset(value, 'v', size);
	talk_send(s, slice_of(value, size));
	ask(s, ";");
}

/* Makes KEY a new key with the value 1. */
static void
new_key(void)
{
	static unsigned keys;
	char prefix[16];

	(void)snprintf(prefix, sizeof(prefix), "k%u-", keys++);
	(void)talk_key_of(t, 0, prefix, key);
	ask(text[0], "set @ 5 0 1;1;");
	HEAR(text[0], "STORED\r\n");
}

static void
hold_key(void)
{
	cr_assert_eq(fetch(key), COPIED);
	cr_assert_eq(renew(), READ_LEASE_MAX);
}

static void
start(void)
{
	static struct link_hooks hooks;

	t = talk_new(3);
	primary = node_worker(&t->ns, 0);
	node_give_lease(&t->ns, 0);
	hooks = *t->ns.nodes[1].cluster.hooks;
	hooks.frames[FRAME_NEAR] = on_near;
	t->ns.nodes[1].cluster.hooks = &hooks;
	for (unsigned i = 0; i < 3; i++) {
		talk_machine(t, i)->settings.scripts = true;
		text[i] = talk_client(t, i);
		redis[i] = talk_client(t, i);
		SAY(redis[i], "PING", "+PONG\r\n");
	}
	(void)talk_key_of(t, 2, "far", far);
	new_key();
	hold_key();
}

static void
stop(void)
{
	t->ns.now += 200;
	talk_free(t);
	t = NULL;
}

TestSuite(grant, .init = start, .fini = stop);

/* ---------------------------------------------------------------- writes */

/* Whether the primary still has the item of new_key under NAME. A client's read could wait. */
static bool
is_unchanged(const char *name)
{
	struct store_key k = store_key(primary->store, name, strlen(name));
	struct store_view view;

	return store_read_begin(primary->store, &k, STORE_READ_META, &view) &&
	    store_read_end(primary->store, &view) && view.flags == 5;
}

/* S has sent WHAT, a write of the key. It is neither applied nor answered before the ACK. */
static void
expect_wait(struct speaker *s, const char *what, const char *reply)
{
	turns(25);
	cr_assert_str_eq(got.invalidated, key, "%s invalidates nothing", what);
	cr_assert_lt(s->received.len, strlen(reply), "%s does not wait", what);
	ask(text[2], "mg @ v t;");
	HEAR(text[2], "VA 1 t-1\r\n1\r\n");
	cr_assert_eq(fetch(key), NEAR_REFUSED_BUSY);
	acknowledge();
	HEAR(s, reply);
	turns(5);
	s->received.len = 0;
	cr_assert_eq(primary->counters.grant_lease_timeouts, 0);
	new_key();
	hold_key();
}

Test(grant, every_write_waits)
{
	static const char *const writes[][2] = {
	    {"set @ 5 0 1;2;", "STORED"},
	    {"set @ 0 0 2;22;", "STORED"},
	    {"append @ 0 0 1;2;", "STORED"},
	    {"incr @ 1;", "2"},
	    {"delete @;", "DELETED"},
	    {"touch @ 9;", "TOUCHED"},
	    {"gat 9 @;", "VALUE"},
	    {"gat 9 & @;", "VALUE"},
	    {"mg @ T9;", "HD"},
	    {"md @ I;", "HD"},
	    {"ms @ 1;2;", "HD"},
	    {"ma @;", "HD"},
	    {"SET @ 2;", "+OK"},
	    {"INCR @;", ":2"},
	    {"GETDEL @;", "$1"},
	    {"GETEX @ EX 9;", "$1"},
	    {"PEXPIRE @ 9000;", ":1"},
	    {"SETBIT @ 0 1;", ":0"},
	    {"DEL @ @;", ":1"},
	    {"MSET @ 2 & 2;", "+OK"},
	    {"COPY & @ REPLACE;", ":1"},
	    {"RENAME @ &;", "+OK"},
	    {"SUNIONSTORE @ none;", ":0"},
	    {"MULTI;INCR @;EXEC;", "+OK\r\n+QUEUED\r\n*1\r\n:2"},
	    {"EVAL \"return redis.call('incr',KEYS[1])\" 1 @;", ":2"},
	    {"EVAL \"return redis.call('incr','@')\" 0;", ":2"},
	};

	for (unsigned node = 0; node < 2; node++) {
		for (size_t i = 0; i < sizeof(writes) / sizeof(writes[0]); i++) {
			struct speaker *s = writes[i][0][0] >= 'a' ? text[node] : redis[node];

			ask(s, writes[i][0]);
			expect_wait(s, writes[i][0], writes[i][1]);
		}
		talk_ask(redis[node], "SET %s 2", key);
		expect_wait(redis[node], "the fast path of SET", "+OK");
		set_large(text[node], LARGE);
		expect_wait(text[node], "a large set", "STORED");
		ask(redis[2], "DEL &;");
		HEAR(redis[2], ":1\r\n");
	}
}

Test(grant, restore_and_rest_wait)
{
	ask(text[0], "restore @ 0 0 0 d;;");
	expect_wait(text[0], "restore", "HD");
	for (unsigned i = 0; i < 4; i++) {
		struct rest_request r = {
		    .op = i < 2 ? OP_REST_PUT : OP_REST_DELETE, .key_len = (uint8_t)strlen(key)};
		struct speaker *s = talk_client(t, i % 2);
		char bytes[REST_HEAD + PROTO_KEY_MAX];

		memcpy(r.key, key, r.key_len);
		s->c->protocol = PROTOCOL_REST;
		talk_send(s, slice_of(bytes, (size_t)(rest_write_request(bytes, &r) - bytes)));
		turns(25);
		cr_assert(s->received.len == 0 && is_unchanged(key));
		acknowledge();
		cr_assert(s->received.len == REST_HEAD && !is_unchanged(key));
		new_key();
		hold_key();
	}
}

/* The turns ring no alarms, and a flush polls its barrier by one. */
static void
ring_first_alarm(void)
{
	struct alarm *alarm = primary->alarms.first;

	if (alarm == NULL)
		return;
	alarm_cancel(primary, alarm);
	alarm->ring(alarm);
}

Test(grant, nothing_overtakes_a_silent_write)
{
	static const char *const pipelines[][2] = {
	    {"set @ 0 0 1 noreply;2;wait 0 0;", "W"},
	    {"ms @ 1 q;2;mn;", "M"},
	    {"CLIENT REPLY SKIP;SET @ 2;WAIT 0 0;", ":"},
	    {"CLIENT REPLY SKIP;SET @ 2;PUBLISH c m;", ":"},
	    {"CLIENT REPLY SKIP;SET @ 2;MULTI;SET & 2;EXEC;", "+OK\r\n+QUEUED\r\n*"},
	    {"set @ 0 0 1 noreply;2;flush_all;get @;", "OK\r\nEND"},
	};

	for (unsigned i = 0; i < 2 * sizeof(pipelines) / sizeof(pipelines[0]); i++) {
		const char *const *p = pipelines[i / 2];
		struct speaker *s = p[0][0] >= 'a' ? text[i % 2] : redis[i % 2];

		ask(text[2], "set & 5 0 1;1;");
		HEAR(text[2], "STORED\r\n");
		ask(s, p[0]);
		turns(25);
		cr_assert(s->received.len < strlen(p[1]) && is_unchanged(key), "%s", p[0]);
		ask(text[2], "mg & v;");
		HEAR(text[2], "VA 1\r\n1\r\n");
		for (unsigned n = 0; n < 8; n++) { /* a flush sends a RESET too */
			acknowledge();
			ring_first_alarm();
		}
		HEAR(s, p[1]);
		s->received.len = 0;
		new_key();
		hold_key();
	}
}

Test(grant, reads_invalidate_nothing)
{
	for (unsigned node = 0; node < 2; node++) {
		ask(text[node], "mg @ v N30;");
		HEAR(text[node], "VA 1\r\n1\r\n");
		ask(redis[node], "STRLEN @;EXISTS @ @;MGET @ &;WATCH @;MULTI;TTL @;EXEC;");
		HEAR(redis[node],
		    ":1\r\n:2\r\n*2\r\n$1\r\n1\r\n$-1\r\n+OK\r\n+OK\r\n+QUEUED\r\n*1\r\n:-1\r\n");
	}
	cr_assert_eq(primary->counters.grant_invalidations, 0);
}

/* Node 2 accepts the size, so that only the primary refuses it. */
Test(grant, the_error_of_a_refused_set_waits)
{
	talk_machine(t, 2)->server.limits.item_size_max *= 2;
	for (unsigned node = 0; node < 3; node++) {
		if (node == 2)
			set_large(text[node], (size_t)4 * LARGE);
		else
			ask(text[node], "set @ 0 0 1200000;");
		turns(40);
		cr_assert_str_eq(got.invalidated, key);
		cr_assert_eq(text[node]->received.len, 0, "node %u", node);
		acknowledge();
		HEAR(text[node], "SERVER_ERROR object too large");
		text[node] = talk_client(t, node);
		new_key();
		hold_key();
	}
}

Test(grant, the_error_of_a_short_set_waits_with_synchronous_writes)
{
	talk_machine(t, 0)->server.limits.item_size_max = 1024;
	primary->holds_writes = primary->gates_writes = true;
	set_large(text[2], 2000);
	turns(40);
	cr_assert_eq(text[2]->received.len, 0);
	acknowledge();
	HEAR(text[2], "SERVER_ERROR object too large");
	cr_assert_not(is_unchanged(key));
}

Test(grant, the_refill_of_an_evicted_key_waits)
{
	const struct store_key k = store_key(primary->store, key, strlen(key));

	(void)store_unlink_older(
	    primary->store, &k, STORE_SEQNO_MAX, STORE_EVENT_EVICT, STORE_FROM_SELF);
	ask(text[2], "mg @ N30;");
	HEAR(text[2], "HD W\r\n");
	ask(text[2], "ms @ 1;2;");
	turns(20);
	cr_assert_eq(text[2]->received.len, 0);
	acknowledge();
	HEAR(text[2], "HD\r\n");
}

Test(grant, the_delete_of_an_evicted_key_waits)
{
	const struct store_key k = store_key(primary->store, key, strlen(key));

	(void)store_unlink_older(
	    primary->store, &k, STORE_SEQNO_MAX, STORE_EVENT_EVICT, STORE_FROM_SELF);
	(void)next_of(NEAR_INVALIDATE, NEAR_INVALIDATE);
	ask(text[0], "delete @;");
	turns(20);
	cr_assert_eq(text[0]->received.len, 0);
	acknowledge();
	HEAR(text[0], "NOT_FOUND\r\n");
}

/* The ACK arrives behind the writes, on the same link. */
Test(grant, a_pipeline_keeps_its_order)
{
	struct buffer burst = {0}, replies = {0};

	for (unsigned i = 2; i < 2000; i++) {
		buffer_printf(&burst, "incr %s 1\r\n", key);
		buffer_printf(&replies, "%u\r\n", i);
		if (i != 9)
			continue;
		buffer_printf(&burst, "get %s\r\nmg %s v f\r\n", key, key);
		buffer_printf(&replies, "VALUE %s 5 1\r\n9\r\nEND\r\nVA 1 f5\r\n9\r\n", key);
	}
	conn_input(text[1]->c, burst.data, burst.len);
	turns(20);
	acknowledge();
	cr_assert(talk_receives(text[1], buffer_bytes(&replies)));
	cr_assert_eq(primary->counters.grant_lease_timeouts, 0);
	buffer_fini(&burst);
	buffer_fini(&replies);
}

/* A delete of FAR from node 1 waits, and a read of both keys queues behind it. */
static void
queue_a_read(void)
{
	ask(redis[1], "DEL &;");
	turns(5);
	ask(text[1], "get & @;mg @ v f;");
	turns(10);
	acknowledge();
}

static void
hold_two_keys(void)
{
	memcpy(far, key, sizeof(key));
	new_key();
	hold_key();
}

Test(grant, a_read_stays_behind_a_queued_read)
{
	hold_two_keys();
	ask(text[0], "delete @;");
	queue_a_read();
	HEAR(text[1], "END\r\nEN\r\n");
}

Test(grant, a_queued_read_invalidates_nothing)
{
	hold_two_keys();
	queue_a_read();
	HEAR(text[1], "VALUE");
	cr_assert_eq(got.count[NEAR_INVALIDATE], 1);
}

Test(grant, pipelined_writes_share_a_round_trip)
{
	for (unsigned node = 0; node < 2; node++, new_key(), hold_key()) {
		hold_two_keys();
		ask(text[node], "delete &;delete @;");
		turns(10);
		cr_assert_eq(got.count[NEAR_INVALIDATE], 2 + 2 * node);
		acknowledge();
		HEAR(text[node], "DELETED\r\nDELETED\r\n");
	}
}

/* FAR is held. KEY is not, and has the same primary. */
Test(grant, forwarded_writes_of_different_keys_keep_their_order)
{
	static const char *const pipelines[] = {"delete &;", "delete &;set @ 0 0 1;2;",
	    "delete &;gat -1 @;", "get &;delete &;delete @;", "SET & 2;DEL @;", "SET & 2;"};
	struct speaker *other = talk_client(t, 2);
	char unrelated[64];

	(void)talk_key_of(t, 0, "other", unrelated);
	for (size_t i = 0; i < sizeof(pipelines) / sizeof(pipelines[0]); i++) {
		struct speaker *s = pipelines[i][0] >= 'a' ? text[2] : redis[2];

		memcpy(far, key, sizeof(key));
		new_key();
		ask(s, pipelines[i]);
		if (i == 0)
			set_large(s, LARGE);
		if (i == 5)
			talk_ask(s, "SET %s 2", key);
		turns(25);
		talk_ask(other, "SET %s 2", unrelated);
		HEAR(other, "+OK\r\n");
		cr_assert(is_unchanged(far) && is_unchanged(key), "%s", pipelines[i]);
		acknowledge();
		cr_assert(!is_unchanged(far) && !is_unchanged(key), "%s", pipelines[i]);
		new_key();
		hold_key();
	}
}

/* ---------------------------------------------------------------- faults */

/* Returns the milliseconds that a write takes. */
static uint64_t
time_write(void)
{
	const uint64_t begun = t->ns.now;

	ask(text[0], "set @ 0 0 1;2;");
	HEAR(text[0], "STORED\r\n");
	return t->ns.now - begun;
}

Test(grant, a_silent_holder_delays_once)
{
	char other[64];

	memcpy(other, key, sizeof(key));
	new_key();
	hold_key();
	ask(text[2], "delete @;");
	turns(30);
	cr_assert_eq(renew(), 0);
	HEAR(text[2], "DELETED\r\n");
	cr_assert_eq(primary->counters.grant_write_waits_over_50ms, 1);
	cr_assert_leq(primary->counters.grant_write_wait_us, 110000);
	cr_assert_eq(renew(), 0);
	memcpy(key, other, sizeof(key));
	cr_assert_lt(time_write(), 5);
	cr_assert_eq(fetch(key), NEAR_REFUSED_NO_LEASES);
	t->ns.now += 10000;
	hold_key();
}

Test(grant, a_broken_link_is_no_acknowledgement)
{
	link_break(holder_link(), "test");
	turns(3);
	cr_assert_geq(time_write(), 90);
	cr_assert_eq(t->ns.nodes[0].cluster.grant.session_count, 0);
	nodes_link(&t->ns, 1, 0);
	cr_assert_eq(fetch(key), NEAR_REFUSED_NO_LEASES);
}

Test(grant, an_idle_holder_delays_nothing)
{
	turns(120);
	cr_assert_lt(time_write(), 5);
	cr_assert_eq(renew(), READ_LEASE_MAX);
	cr_assert_str_eq(got.invalidated, key);
}

Test(grant, barriers_overlap)
{
	struct cluster *cl = &t->ns.nodes[0].cluster;
	struct grant_barrier first = {0}, second = {0};

	grant_barrier_begin(cl, &first);
	cr_assert(renew() == 0 && got.count[NEAR_RESET] == 1);
	grant_barrier_begin(cl, &second);
	turns(5);
	cr_assert_not(
	    grant_barrier_has_passed(cl, &first) || grant_barrier_has_passed(cl, &second));
	acknowledge();
	cr_assert(grant_barrier_has_passed(cl, &first) && grant_barrier_has_passed(cl, &second));
	cr_assert_eq(cl->grant.holds, 0);
	grant_barrier_end(cl, &first);
	cr_assert_eq(fetch(key), NEAR_REFUSED_BUSY);
	grant_barrier_end(cl, &second);
	hold_key();
}

Test(grant, a_barrier_passes_without_the_worker)
{
	const struct store_key k = store_key(primary->store, key, strlen(key));
	struct cluster *cl = &t->ns.nodes[0].cluster;
	struct grant_barrier b = {0};

	grant_barrier_begin(cl, &b);
	t->ns.now += 110;
	cr_assert(grant_barrier_has_passed(cl, &b));
	(void)store_delete(primary->store, &k);
	grant_barrier_end(cl, &b);
	cr_assert(renew() > 0 && got.count[NEAR_RESET] == 1 && got.count[NEAR_INVALIDATE] == 0);
}

Test(grant, a_copy_behind_a_reset_keeps_its_hold)
{
	struct grant_barrier b = {0};

	grant_barrier_begin(&t->ns.nodes[0].cluster, &b);
	grant_barrier_end(&t->ns.nodes[0].cluster, &b);
	hold_key();
	acknowledge();
	cr_assert_geq(time_write(), 80);
}

/* ---------------------------------------------------------------- what is granted */

Test(grant, items_that_fit)
{
	const struct near_message *copy = &got.last[NEAR_COPY];

	cr_assert(copy->flags == 5 && copy->ttl_ms == 0 && got.value[0] == '1');
	cr_assert_eq(fetch(far), NEAR_REFUSED_NOT_MINE);
	turns(120);
	for (unsigned more = 0; more < 2; more++) {
		set_large(text[0], NEAR_VALUE_MAX + more);
		HEAR(text[0], "STORED\r\n");
		cr_assert_eq(fetch(key), more ? NEAR_REFUSED_UNFIT : COPIED);
		cr_assert_eq(got.value[NEAR_VALUE_MAX - 1], 'v');
	}
	ask(text[0], "ms @ 1;1;md @ I;");
	HEAR(text[0], "HD\r\nHD\r\n");
	cr_assert_eq(fetch(key), NEAR_REFUSED_UNFIT);
	ask(redis[0], "DEL @;");
	cr_assert_eq(fetch(key), NEAR_REFUSED_MISSING);
	ask(redis[0], "HSET @ f v;PEXPIRE @ 5000;");
	HEAR(redis[0], ":1\r\n:1\r\n:1\r\n");
	cr_assert_eq(fetch(key), COPIED);
	cr_assert(copy->type == STORE_HASH && copy->value.len == 4 && copy->ttl_ms - 1 < 5000);
}

Test(grant, keys_that_are_written_often)
{
	for (unsigned i = 0; i < 30; i++) {
		t->ns.now += 110;
		(void)time_write();
		cr_assert_eq(fetch(key), COPIED);
	}
	for (unsigned i = 0; i < 30; i++, t->ns.now += 50)
		(void)time_write();
	cr_assert_eq(fetch(key), NEAR_REFUSED_WRITTEN);
	t->ns.now += 1000;
	cr_assert_eq(fetch(key), COPIED);
}

Test(grant, a_full_table_invalidates_its_oldest)
{
	char oldest[64];

	memcpy(oldest, key, sizeof(key));
	talk_machine(t, 0)->settings.held_keys_max = 3;
	for (unsigned i = 0; i < 3; i++) {
		new_key();
		hold_key();
	}
	new_key();
	cr_assert_eq(fetch(key), NEAR_REFUSED_BUSY);
	cr_assert(got.count[NEAR_INVALIDATE] == 1 && strcmp(got.invalidated, oldest) == 0);
	acknowledge();
	cr_assert_eq(fetch(key), COPIED);
}

Test(grant, a_drop_ends_the_hold)
{
	ask(text[0], "stats holders;");
	HEAR(text[0],
	    "STAT write_waits 0\r\nSTAT write_wait_us 0\r\nSTAT lease_timeouts 0\r\n"
	    "STAT 1:name b\r\nSTAT 1:kind node\r\nSTAT 1:keys 1\r\nSTAT 1:hits 7\r\n"
	    "STAT 1:misses 3\r\nEND\r\n");
	post((struct near_message){.kind = NEAR_DROP, .key = slice_of_string(key)});
	(void)next_of(NEAR_INVALIDATE, NEAR_INVALIDATE);
	acknowledge();
	cr_assert_eq(t->ns.nodes[0].cluster.grant.holds, 0);
}
