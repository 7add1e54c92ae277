/* t/near/test_near.c: when a holder serves a cached copy, and what it tells the primary.
 *
 * Node 0 is the holder. Node 1 answers forwarded reads with the value "P", while the test plays its
 * end of the session and grants copies with the value "C". So each reply shows where it came from.
 */
#include <criterion/criterion.h>

#include "server/forward/route.h"
#include "server/near/impl.h"
#include "t/lib/nodes.h"

#define COPY    "VALUE # 0 1\r\nC\r\nEND\r\n"
#define PRIMARY "VALUE # 0 1\r\nP\r\nEND\r\n"

static struct nodes ns;
static struct link_hooks hooks;
static struct conn *client;
static struct answer got;
static char hot[16], cold[16]; /* keys of node 1 */
static unsigned next_key;

static struct {
	struct link *link;
	struct near_message answer; /* to each FETCH */
	uint64_t lease, acked;
	unsigned seen[NEAR_KINDS];
} primary;

int __real_clock_gettime(clockid_t id, struct timespec *now); /* NOLINT */
int __wrap_clock_gettime(clockid_t id, struct timespec *now); /* NOLINT */

int
__wrap_clock_gettime(clockid_t id, struct timespec *now) /* NOLINT */
{
	if (id != CLOCK_BOOTTIME)
		return __real_clock_gettime(id, now);
	*now = (struct timespec){(time_t)(ns.now / 1000), (long)(ns.now % 1000 * NEAR_MS)};
	return 0;
}

static void
tell(struct near_message m)
{
	char *p = link_frame(primary.link, near_wire_size(&m));

	cr_assert_not_null(p);
	link_frame_end(primary.link, FRAME_NEAR, 0, 0, near_wire_put(p, &m));
}

static bool
play_primary(struct link *l, const struct frame *frame)
{
	struct slice body = frame->body;
	struct near_message m;

	primary.link = l;
	while (body.len > 0) {
		cr_assert(near_wire_take(&body, &m));
		primary.seen[m.kind] += m.kind != NEAR_HEAT || m.number == 0;
		primary.answer.asked_at = m.asked_at;
		primary.answer.key = m.key;
		if (m.kind == NEAR_FETCH)
			tell(primary.answer);
		else if (m.kind == NEAR_RENEW)
			tell((struct near_message){
			    .kind = NEAR_LEASE, .asked_at = m.asked_at, .length = primary.lease});
		else if (m.kind == NEAR_ACK)
			primary.acked = m.number;
	}
	return true;
}

/* Delivers everything, while no time passes. */
static void
settle(void)
{
	for (unsigned i = 0; i < 30; i++) {
		nodes_turn(&ns, 0);
		machine_settle(client, &got, SIZE_MAX);
	}
}

static void
pass(unsigned ms)
{
	struct worker *w = node_worker(&ns, 0);

	for (unsigned i = 0; i < ms; i += 20) {
		nodes_turn(&ns, 20);
		w->now = CLOCK_BEGIN + (uint32_t)(ns.now / 1000);
		near_tick(w);
		settle();
	}
}

/* Returns TEXT with the hot key for '#' and the cold key for '@'. */
static struct slice
expand(const char *text)
{
	static char bytes[512];
	char *p = bytes;

	for (; *text != '\0'; text++) {
		const char *key = *text == '#' ? hot : *text == '@' ? cold : NULL;

		p = key != NULL ? mempcpy(p, key, strlen(key)) : mempcpy(p, text, 1);
	}
	return slice_of(bytes, (size_t)(p - bytes));
}

static void
request(const char *text)
{
	const struct slice bytes = expand(text);

	cr_assert(machine_receive(client, bytes.ptr, bytes.len));
}

static void
expect(const char *wanted)
{
	settle();
	cr_assert(got.len > 0 && slice_equal(slice_of(got.bytes, got.len), expand(wanted)),
	    "got %.*s instead of %s", (int)got.len, got.bytes, wanted);
	got.len = 0;
}

static void
say(const char *text, const char *wanted)
{
	request(text);
	expect(wanted);
}

static void
new_key(char name[16])
{
	struct worker *w = node_worker(&ns, 0);
	struct store_key key;

	do
		key = store_key(w->store, name, (size_t)snprintf(name, 16, "k%u", next_key++));
	while (route(w, &key, false) != 1);
}

/* RATE 0 gives node 0 the near cache of a sidecar. */
static void
start(uint32_t rate)
{
	struct settings *settings = &ns.nodes[0].m.settings;
	struct random_state r;

	random_init(&r);
	nodes_init(&ns, 2, r);
	settings->hot_keys = rate > 0;
	settings->sidecar = rate == 0;
	settings->hot_keys_rate = rate;
	settings->memory_limit = (size_t)1 << 20;
	cr_assert(near_start(&ns.nodes[0].cluster));
	settings->sidecar = false;
	near_worker_init(node_worker(&ns, 0));
	hooks = *ns.nodes[1].cluster.hooks;
	hooks.frames[FRAME_NEAR] = play_primary;
	ns.nodes[1].cluster.hooks = &hooks;
	primary.answer = (struct near_message){.kind = NEAR_COPY, .value = SLICE_LITERAL("C")};
	primary.lease = READ_LEASE_MAX;
	client = machine_conn(&ns.nodes[0].m);
	new_key(hot);
	new_key(cold);
	pass(20);
	say("set # 0 0 1\r\nP\r\n", "STORED\r\n");
}

static void
miss_then_hit(void)
{
	say("get #\r\n", PRIMARY);
	say("get #\r\n", COPY);
}

static void
tear_down(void)
{
	conn_free(&client);
	answer_free(&got);
	nodes_fini(&ns);
	near_stop(&ns.nodes[0].cluster);
}

TestSuite(near, .fini = tear_down);

/* ---------------------------------------------------------------- freshness */

Test(near, invalidation_and_reset_drop_the_copy)
{
	start(1);
	miss_then_hit();
	tell((struct near_message){
	    .kind = NEAR_INVALIDATE, .number = 1, .key = slice_of_string(hot)});
	settle();
	cr_assert_eq(primary.acked, 1);
	miss_then_hit();
	tell((struct near_message){.kind = NEAR_RESET, .number = 2});
	settle();
	cr_assert_eq(primary.acked, 2);
	miss_then_hit();
}

Test(near, no_hit_without_a_lease)
{
	start(1);
	miss_then_hit();
	primary.lease = 0;
	pass(80);
	say("get #\r\n", COPY);
	pass(20);
	say("get #\r\n", PRIMARY);
}

Test(near, a_copy_survives_an_idle_period)
{
	unsigned renewals;

	start(0);
	miss_then_hit();
	pass(3100);
	renewals = primary.seen[NEAR_RENEW];
	pass(200);
	cr_assert_eq(primary.seen[NEAR_RENEW], renewals);
	miss_then_hit();
	cr_assert_eq(primary.seen[NEAR_FETCH], 1);
}

Test(near, a_new_link_starts_empty)
{
	start(1);
	miss_then_hit();
	link_break(primary.link, "test");
	settle();
	nodes_link(&ns, 0, 1);
	say("get @\r\n", "END\r\n"); /* brings a new lease */
	miss_then_hit();
}

Test(near, a_copy_ends_before_its_item)
{
	start(1);
	primary.answer.ttl_ms = 1100;
	miss_then_hit();
	say("mg # t v\r\n", "VA 1 t2\r\nC\r\n");
	pass(200);
	say("mg # t v\r\n", "VA 1 t1\r\nC\r\n");
	pass(900);
	say("get #\r\n", PRIMARY);
}

Test(near, a_malformed_structure_breaks_the_link)
{
	start(1);
	primary.answer.type = STORE_HASH;
	say("get #\r\n", PRIMARY);
	cr_assert_not(link_up(link_to(node_worker(&ns, 0), 1)));
}

Test(near, an_old_peer_is_not_asked)
{
	ns.version = FRAME_VERSION_WARM;
	start(1);
	say("get #\r\n", PRIMARY);
	pass(200);
	say("get #\r\n", PRIMARY);
	cr_assert_null(primary.link);
}

/* ---------------------------------------------------------------- pipelines */

Test(near, no_hit_behind_a_write)
{
	start(1);
	miss_then_hit();
	say("delete @ noreply\r\nget @\r\nget #\r\n", "END\r\n" PRIMARY);
	say("delete @\r\nmg @ h\r\nmg # v\r\n", "NOT_FOUND\r\nEN\r\nVA 1\r\nP\r\n");
	say("get #\r\n", COPY);
}

Test(near, no_hit_behind_a_read_of_the_key)
{
	start(1);
	miss_then_hit();
	say("mg @ h\r\nget #\r\n", "EN\r\n" COPY);
	say("mg # h\r\nget #\r\n", "HD h1\r\n" PRIMARY);
}

Test(near, a_pipeline_pauses_once_to_get_hits)
{
	start(1);
	miss_then_hit();
	say("mg # h\r\nmg # v\r\nget #\r\n", "HD h1\r\nVA 1\r\nP\r\n" COPY);
}

/* ---------------------------------------------------------------- admission */

Test(near, a_key_is_cached_while_it_is_hot)
{
	start(20);
	for (unsigned i = 0; i < 2 * 19; i++) {
		say("get #\r\n", PRIMARY);
		pass(i == 18 ? 1000 : 0);
	}
	miss_then_hit();
	for (unsigned i = 0; i < 20; i++)
		say("get #\r\n", COPY);
	pass(2000);
	cr_assert(primary.seen[NEAR_HEAT] == 1 && primary.seen[NEAR_DROP] == 0);
	pass(2000);
	cr_assert_eq(primary.seen[NEAR_DROP], 1);
	say("get #\r\n", PRIMARY);
	say("get #\r\n", PRIMARY);
}

Test(near, refusals_slow_the_fetches)
{
	start(1);
	primary.answer.kind = NEAR_REFUSED;
	primary.answer.why = NEAR_REFUSED_WRITTEN;
	for (unsigned i = 0; i < 50; i++) {
		say("get #\r\n", PRIMARY);
		pass(20);
	}
	cr_assert_eq(primary.seen[NEAR_FETCH], 3);
	primary.answer.kind = NEAR_COPY;
	pass(1000);
	miss_then_hit();
}

Test(near, a_full_sidecar_admits_keys_seen_twice)
{
	static const char large[20000];
	const struct near *n;

	start(0);
	n = ns.nodes[0].cluster.near;
	miss_then_hit();
	primary.answer.value = slice_of(large, sizeof(large));
	for (unsigned i = 0; i < 100; i++) {
		new_key(cold);
		say("get @\r\n", "END\r\n");
	}
	cr_assert(primary.seen[NEAR_FETCH] < 50 && n->evictions == 0);
	for (unsigned i = 0; i < 100; i++) {
		new_key(cold);
		say("get @ @\r\nget #\r\n", "END\r\n" COPY);
		pass(20);
	}
	cr_assert(n->bytes <= near_limit(n));
	cr_assert(n->evictions > 90 && primary.seen[NEAR_DROP] == n->evictions);
}

/* Small keys that stay in use lie between large ones that come and go. */
Test(near, gaps_count_towards_the_limit)
{
	static const char large[30000];
	char kept[80][sizeof(cold)];
	const struct near *n;

	start(0);
	n = ns.nodes[0].cluster.near;
	for (unsigned i = 0; i < 80; i++) {
		new_key(cold);
		memcpy(kept[i], cold, sizeof(cold));
		primary.answer.value = SLICE_LITERAL("C");
		say("get @\r\n", "END\r\n");
		primary.answer.value = slice_of(large, sizeof(large));
		say("get #\r\n", PRIMARY);
		tell((struct near_message){
		    .kind = NEAR_INVALIDATE, .number = 1 + i, .key = slice_of_string(hot)});
		pass(20);
		cr_assert(n->index_bytes + n->closed.bytes <= near_limit(n));
	}
	for (unsigned i = 0; i < 80; i++) {
		memcpy(cold, kept[i], sizeof(cold));
		say("get @\r\n", "VALUE @ 0 1\r\nC\r\nEND\r\n");
		tell((struct near_message){
		    .kind = NEAR_INVALIDATE, .number = 100 + i, .key = slice_of_string(cold)});
		settle();
		say("get @\r\n", "END\r\n");
		primary.answer.value = SLICE_LITERAL("D");
	}
}
