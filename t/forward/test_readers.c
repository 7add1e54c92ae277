/* t/forward/test_readers.c: several nodes in one thread, of which one is down or stands still. The others answer reads of its
 * keys from their copies, byte for byte as a node without a cluster does. */
#include "t/lib/unit.h"

#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "proto/binary.h"
#include "server/core/lease.h"
#include "server/forward/impl.h"
#include "server/forward/readers.h"
#include "server/forward/route.h"
#include "server/keeper/page.h"
#include "server/link/impl.h"
#include "server/replicate/state.h"
#include "t/lib/clients.h"

#define KEYS 60u
#define LOST 2u /* the node that is lost */

/* Replicas go stale by the real clock, so no test may outlast a lease. */
#define LONG_LEASE_NS (UINT64_C(600) * 1000000000)

/* A cluster, and a node without one that has the same items. */
struct scene {
	struct nodes ns;
	struct machine alone;
	bool unread[NODES_MAX]; /* the keys that these nodes own are not read */
	bool overtaking;        /* reads may overtake reads: nobody asks which was the first */
};

static void
add_set(struct answer *asked, unsigned key, const char *what)
{
	add(asked, "set k%u %u 0 %zu\r\n%s%u\r\n", key, key,
	    strlen(what) + (size_t)snprintf(NULL, 0, "%u", key), what, key);
}

/* Has a node without a cluster answer ASKED. */
static void
ask_alone(struct scene *s, const struct answer *asked, struct answer *answered)
{
	struct conn *c = machine_conn(&s->alone);

	assert_true(machine_receive(c, asked->bytes, asked->len));
	machine_settle(c, answered, SIZE_MAX);
	conn_free(&c);
}

static unsigned
owner_of(struct scene *s, unsigned key)
{
	struct worker *w = node_worker(&s->ns, 0);
	char text[16];
	struct store_key k =
	    store_key(w->store, text, (size_t)snprintf(text, sizeof(text), "k%u", key));
	int node = route(w, &k, false);

	return node == ROUTE_LOCAL ? 0 : (unsigned)node;
}

/* Whether a node has all that PEER has, and no round is under way or due. */
static bool
is_compared(const struct replicate_peer *peer)
{
	return load_relaxed(&peer->caught_up) != 0 && load_relaxed(&peer->compared) != 0 &&
	    load_relaxed(&peer->rounds) == 0;
}

/* Whether all copies are where they belong, and the nodes know it. */
static bool
is_copied(struct scene *s)
{
	bool copied = true;

	for (unsigned i = 0; i < s->ns.count; i++) {
		struct replicate_worker *w = node_worker(&s->ns, i)->cluster->replicate;

		copied &=
		    !replicate_is_behind(w) && !load_relaxed(&w->replicate->background_pending);
		for (unsigned n = 0; n < s->ns.count; n++)
			copied &= n == i || is_compared(w->outgoing[n]->peer);
	}
	return copied;
}

/* Makes COUNT nodes with REPLICAS copies of each of KEYS items. The node by itself gets the same ones, or with KEPT only those
 * that LOST does not own. */
static struct scene *
scene_new(unsigned count, unsigned replicas, uint32_t version, bool kept)
{
	struct scene *s = calloc(1, sizeof(*s));
	struct answer asked = {0}, same = {0}, ignored = {0};
	struct random_state r;
	struct client client;

	assert_non_null(s);
	random_init(&r);
	s->ns.replicas = replicas;
	s->ns.version = version;
	nodes_init(&s->ns, count, r);
	store_thread_leave();
	machine_init(&s->alone, (size_t)64 << 20);
	for (unsigned key = 0; key < KEYS; key++) {
		add_set(&asked, key, "value ");
		if (!kept || owner_of(s, key) != LOST)
			add_set(&same, key, "value ");
	}
	ask_alone(s, &same, &ignored);
	client = client_of(&s->ns, 0);
	client_send(&s->ns, &client, &asked);
	client_finish(&s->ns, &client, &asked);
	client_free(&client);
	for (unsigned turn = 0; replicas > 0 && !is_copied(s); turn++) {
		assert_true(turn < 10000);
		nodes_turn(&s->ns, 20);
	}
	for (unsigned i = 0; i < count; i++)
		s->ns.nodes[i].cluster.lease = LONG_LEASE_NS;
	answer_free(&asked);
	answer_free(&same);
	answer_free(&ignored);
	return s;
}

static void
scene_free(struct scene *s)
{
	machine_fini(&s->alone);
	store_thread_join();
	nodes_fini(&s->ns);
	free(s);
}

/* Ends all links of NODE. */
static void
cut_off(struct nodes *ns, unsigned node)
{
	for (unsigned i = 0; i < ns->wire_count; i++)
		if (ns->wires[i].from != NULL && ns->wires[i].to != NULL &&
		    (ns->wires[i].from->worker == node_worker(ns, node) ||
			ns->wires[i].to->worker == node_worker(ns, node))) {
			conn_free(&ns->wires[i].from);
			wires_look(ns);
		}
}

/* NODE is down from now on. */
static void
lose(struct scene *s, unsigned node)
{
	cut_off(&s->ns, node);
	s->ns.nodes[node].stands = true;
}

/* Forgets what NODE holds, and with whom it has compared: it is as if it had just started. */
static void
start_anew(struct scene *s, unsigned node)
{
	struct worker *w = node_worker(&s->ns, node);

	for (unsigned n = 0; n < s->ns.count; n++)
		if (n != node)
			store_relaxed(&w->cluster->replicate->outgoing[n]->peer->caught_up, false);
	for (unsigned i = 0; i < KEYS; i++) {
		char text[16];
		struct store_key key =
		    store_key(w->store, text, (size_t)snprintf(text, sizeof(text), "k%u", i));
		struct store_entry entry;

		store_enter_from(w->store, &key, &entry, STORE_FROM_PEER);
		if (entry.found)
			store_entry_delete(&entry);
		store_leave(&entry);
	}
}

/* Gives all copies another value than their owners have. */
static void
spoil_copies(struct scene *s)
{
	const struct store_head head = {.size = 3};

	for (unsigned i = 0; i < s->ns.count * KEYS; i++) {
		struct store *st = node_worker(&s->ns, i / KEYS)->store;
		char text[16];
		struct store_key key =
		    store_key(st, text, (size_t)snprintf(text, sizeof(text), "k%u", i % KEYS));
		struct store_entry entry;
		struct store_pending old;
		bool copy;

		store_enter(st, &key, &entry);
		copy = entry.found && (entry.view.marks & STORE_COPY);
		store_leave(&entry);
		if (!copy)
			continue;
		assert_int_equal(store_alloc(st, &old, &key, &head), STORE_OK);
		assert_int_equal(store_pending_write(st, &old, "old", head.size), STORE_OK);
		store_enter_from(st, &key, &entry, STORE_FROM_PEER);
		assert_true(store_entry_put(&entry, &old, 0, STORE_COPY));
		store_leave(&entry);
	}
}

/* ---------------------------------------------------------------- reads */

static void
add_text_reads(struct scene *s, struct answer *asked)
{
	for (unsigned key = 0; key < KEYS; key++)
		if (!s->unread[owner_of(s, key)])
			add(asked, "get k%u\r\nmg k%u v k f\r\nmg k%u v q\r\nmg k%u s t%s Oabc\r\n",
			    key, key, key, key, s->overtaking ? "" : " h");
	for (unsigned first = 0; first < KEYS; first += 20) {
		add(asked, "get none");
		for (unsigned key = first; key < first + 20; key++)
			if (!s->unread[owner_of(s, key)])
				add(asked, " k%u", key);
		add(asked, "\r\n");
	}
	add(asked, "mn\r\n");
}

static void
add_binary_reads(struct scene *s, struct answer *asked)
{
	static const unsigned char opcodes[] = {0x00, 0x09, 0x0c, 0x0d};

	for (unsigned i = 0; i < 4 * KEYS; i++) {
		char key[8];
		size_t n = (size_t)snprintf(key, sizeof(key), "k%u", i / 4);
		const unsigned char head[BINARY_HEADER_SIZE] = {PROTO_BINARY_MAGIC, opcodes[i % 4],
		    0, (unsigned char)n, [11] = (unsigned char)n, [12] = (unsigned char)i};

		if (s->unread[owner_of(s, i / 4)])
			continue;
		answer_add(asked, head, sizeof(head));
		answer_add(asked, key, n);
	}
}

/* Zeroes the tokens in binary answers: each store gives its own. */
static void
forget_tokens(struct answer *a)
{
	for (size_t at = 0; at + BINARY_HEADER_SIZE <= a->len;) {
		const unsigned char *head = (const unsigned char *)a->bytes + at;

		memset(a->bytes + at + 16, 0, 8);
		at += BINARY_HEADER_SIZE + ((size_t)head[10] << 8 | head[11]);
	}
}

/* Asks NODE for all keys. The answers are those of the node by itself, and come within LIMIT milliseconds. */
static void
read_all(struct scene *s, unsigned node, bool binary, uint64_t limit)
{
	struct client client = client_of(&s->ns, node);
	struct answer asked = {0}, wanted = {0};
	uint64_t begun;

	if (binary)
		add_binary_reads(s, &asked);
	else
		add_text_reads(s, &asked);
	ask_alone(s, &asked, &wanted);
	begun = s->ns.now;
	assert_true(machine_receive(client.c, asked.bytes, asked.len));
	while (client.received.len < wanted.len && s->ns.now - begun <= limit) {
		nodes_turn(&s->ns, 1);
		(void)client_serve(&client);
	}
	if (binary) {
		forget_tokens(&client.received);
		forget_tokens(&wanted);
	}
	compare(&client.received, &wanted);
	client_free(&client);
	answer_free(&asked);
	answer_free(&wanted);
}

static void
read_everywhere(struct scene *s, uint64_t limit)
{
	for (unsigned node = 0; node < s->ns.count; node++)
		for (unsigned binary = 0; binary < 2 && !s->ns.nodes[node].stands; binary++)
			read_all(s, node, binary, limit);
}

/* ---------------------------------------------------------------- tests */

static void
test_copies_answer_for_a_node_that_is_down(void **state)
{
	struct scene *s = scene_new(3, 1, 0, false);

	(void)state;
	lose(s, LOST);
	read_everywhere(s, 60);
	scene_free(s);
}

/* The first reads wait for 100 ms of silence, later ones for nothing. When the node goes on it is asked again. */
static void
test_copies_answer_for_a_node_that_stands_still(void **state)
{
	struct scene *s = scene_new(3, 1, 0, false);
	uint64_t before;

	(void)state;
	s->ns.nodes[LOST].stands = true;
	read_all(s, 0, false, 150);
	read_all(s, 1, true, 150);
	read_everywhere(s, 60);
	s->ns.nodes[LOST].stands = false;
	for (unsigned turn = 0; turn < 10; turn++)
		nodes_turn(&s->ns, 20);
	before = node_worker(&s->ns, LOST)->counters.forwarded_in;
	read_everywhere(s, 60);
	assert_true(node_worker(&s->ns, LOST)->counters.forwarded_in > before + KEYS);
	scene_free(s);
}

/* Nodes that wait less for each other turn to copies sooner: no read ends with an error. Those that have waited for the owner go
 * to the copy at the next tick, and others may be there before them. */
static void
test_copies_answer_before_a_short_timeout(void **state)
{
	struct scene *s = scene_new(3, 1, 0, false);

	(void)state;
	/* The link ends 1.5 timeouts after the peer was last heard, so fix that moment. */
	read_all(s, 0, true, 60);
	s->ns.nodes[LOST].stands = true;
	nodes_turn(&s->ns, 20);
	for (unsigned i = 0; i < s->ns.count; i++)
		s->ns.nodes[i].m.settings.peer_timeout = 60;
	s->overtaking = true;
	read_everywhere(s, 100);
	scene_free(s);
}

/* A busy node answers late, but it answers: nobody may read older values elsewhere for that. */
static void
test_a_node_that_is_heard_is_not_silent(void **state)
{
	struct scene *s = scene_new(2, 1, 0, false);
	struct link *l = link_to(node_worker(&s->ns, 0), 1);

	(void)state;
	for (unsigned turn = 0; turn < 200; turn++) {
		struct client client = client_of(&s->ns, 0);
		struct answer asked = {0};

		add_text_reads(s, &asked);
		assert_true(machine_receive(client.c, asked.bytes, asked.len));
		s->ns.nodes[1].stands = turn % 4 != 0;
		nodes_turn(&s->ns, 20);
		assert_true(link_answers(l));
		client_free(&client);
		answer_free(&asked);
	}
	scene_free(s);
}

/* A node that has quorum must not turn to stale replicas because a peer pauses. */
static void
test_a_short_silence_is_no_loss_of_quorum(void **state)
{
	struct scene *s = scene_new(3, 1, 0, false);
	struct worker *w = node_worker(&s->ns, 0);
	struct client client = client_of(&s->ns, 0);
	struct answer asked = {0};

	(void)state;
	s->ns.nodes[0].m.settings.minority = MINORITY_READONLY;
	s->ns.nodes[0].cluster.lease = UINT64_C(800) * 1000000;
	lose(s, LOST);
	w->cluster->replicate->outgoing[LOST]->peer->freshness.complete_at = 0;
	assert_false(reader_trusts(w, LOST));
	s->ns.nodes[1].stands = true;
	s->unread[0] = s->unread[LOST] = true;
	add_text_reads(s, &asked);
	assert_true(machine_receive(client.c, asked.bytes, asked.len));
	for (unsigned turn = 0; link_answers(link_to(w, 1)); turn++) {
		assert_true(turn < 100);
		nodes_turn(&s->ns, 20);
	}
	assert_false(reader_trusts(w, LOST));
	for (unsigned turn = 0; turn < 40; turn++)
		nodes_turn(&s->ns, 20);
	assert_true(reader_trusts(w, LOST));
	client_free(&client);
	answer_free(&asked);
	scene_free(s);
}

/* With automatic failover, a replica answers a read or leaves it to the primary. It never misses,
 * even if its freshness ends in the middle of that choice. */
static void
test_no_miss_as_a_replica_goes_stale(void **state)
{
	struct scene *s = scene_new(3, 1, 0, false);
	struct worker *w = node_worker(&s->ns, 0);
	struct freshness *f = &w->cluster->replicate->outgoing[LOST]->peer->freshness;
	struct client client = client_of(&s->ns, 0);
	const uint64_t lease = 1000000;
	struct store_key key;
	char text[16];

	(void)state;
	for (unsigned i = 0;; i++) {
		assert_true(i < KEYS);
		key = store_key(w->store, text, (size_t)snprintf(text, sizeof(text), "k%u", i));
		if (owner_of(s, i) == LOST && replicate_has_copy(w->cluster->replicate, &key))
			break;
	}
	s->ns.nodes[LOST].stands = true;
	read_all(s, 0, false, 150);
	w->cluster->votes = true;
	assert_int_equal(reader_of(client.c, &key, LOST), ROUTE_LOCAL);
	s->ns.nodes[0].cluster.lease = lease;
	for (unsigned left_ns = 0; left_ns < 20000; left_ns += 20) {
		struct store_key asked = key;

		f->complete_at = answer_clock() + left_ns - 2 * lease;
		(void)reader_of(client.c, &asked, LOST);
	}
	assert_int_equal(w->counters.stale_replica_misses, 0);
	f->complete_at = answer_clock() - 2 * lease;
	assert_int_equal(reader_of(client.c, &key, LOST), LOST);
	client_free(&client);
	scene_free(s);
}

/* A node that has just started owns keys by the list, and refuses until it has their items. */
static void
test_copies_answer_for_a_node_that_has_just_started(void **state)
{
	struct scene *s = scene_new(3, 1, 0, false);

	(void)state;
	start_anew(s, LOST);
	s->ns.nodes[LOST].cluster.settled = false;
	read_all(s, 0, false, 500);
	read_all(s, 1, true, 500);
	scene_free(s);
}

/* Without copies the reads wait for the node, in case that it comes back at once. Then they are misses, and the other keys of
 * each get are answered. */
static void
test_without_copies_keys_are_missed(void **state)
{
	struct scene *s = scene_new(3, 0, 0, true);

	(void)state;
	lose(s, LOST);
	read_all(s, 0, false, 1100);
	read_all(s, 1, true, 1100);
	read_everywhere(s, 60);
	scene_free(s);
}

/* Nodes 0 and 1 have just started and lack all items. While node 3 is there it answers for them; then they say what they have. */
static void
test_who_has_not_compared_is_not_believed(void **state)
{
	struct scene *s = scene_new(4, 3, 0, false);
	struct answer flush = {0}, ignored = {0};

	(void)state;
	s->unread[0] = s->unread[1] = true;
	lose(s, LOST);
	start_anew(s, 0);
	start_anew(s, 1);
	read_everywhere(s, 200);
	lose(s, 3);
	add(&flush, "flush_all\r\n");
	ask_alone(s, &flush, &ignored);
	read_everywhere(s, 200);
	answer_free(&flush);
	answer_free(&ignored);
	scene_free(s);
}

/* As during a join without voters: the only replica has nothing yet, and the primary stalls. */
static void
test_an_empty_replica_outwaits_a_stall(void **state)
{
	struct scene *s = scene_new(3, 1, 0, false);
	struct client client = client_of(&s->ns, 0);
	struct answer asked = {0}, wanted = {0};

	(void)state;
	s->unread[0] = s->unread[1] = s->overtaking = true;
	s->ns.nodes[LOST].stands = true;
	start_anew(s, 0);
	start_anew(s, 1);
	add_text_reads(s, &asked);
	ask_alone(s, &asked, &wanted);
	assert_true(machine_receive(client.c, asked.bytes, asked.len));
	for (unsigned turn = 0; turn < 100 && client.received.len < wanted.len; turn++) {
		s->ns.nodes[LOST].stands = turn < 20;
		nodes_turn(&s->ns, 20);
		(void)client_serve(&client);
	}
	compare(&client.received, &wanted);
	client_free(&client);
	answer_free(&asked);
	answer_free(&wanted);
	scene_free(s);
}

/* Each attempt of a read takes the primary TURNS, and no replica can answer. PAGE shows progress. */
static void
read_from_busy_primary(unsigned turns, struct keeper_page *page)
{
	struct scene *s = scene_new(2, 1, 0, false);
	struct worker *w = node_worker(&s->ns, 0);
	struct client client = client_of(&s->ns, 0);
	struct answer asked = {0}, wanted = {0};
	const int fd = socket(AF_INET, SOCK_STREAM, 0); /* for TCP_INFO */
	struct link *l = link_to(w, 1);
	unsigned key = 0;

	while (owner_of(s, key) != 1)
		key++;
	start_anew(s, 0);
	add(&asked, "mg k%u v\r\n", key);
	ask_alone(s, &asked, &wanted);
	assert_true(machine_receive(client.c, asked.bytes, asked.len));
	for (unsigned turn = 1; turn < 9 * turns && client.received.len < wanted.len; turn++) {
		s->ns.nodes[1].stands = turn % turns != 0;
		if (page != NULL) {
			page->running[0] = (struct keeper_time){l->node_id, answer_clock()};
			s->ns.nodes[0].cluster.keeper.page = page;
			w->cluster->votes = true;
			l->conn->fd = fd;
			w->cluster->now = link_time(w, s->ns.now += 20);
			links_tick(w);
			forward_tick(w);
			l->conn->fd = -1;
			w->cluster->votes = false;
			s->ns.nodes[0].cluster.keeper.page = NULL;
		}
		for (int i = page != NULL ? 20 : 1; i > 0; i--) /* one turn may carry no byte */
			nodes_turn(&s->ns, page != NULL ? 0 : 20);
		(void)client_serve(&client);
	}
	compare(&client.received, &wanted);
	assert_int_equal(close(fd), 0);
	client_free(&client);
	answer_free(&asked);
	answer_free(&wanted);
	scene_free(s);
}

static void
test_a_read_that_stalls_its_primary_is_answered(void **state)
{
	(void)state;
	read_from_busy_primary(10, NULL);
	read_from_busy_primary(300, &(struct keeper_page){0});
}

static void
test_an_empty_replica_misses_if_the_stall_lasts(void **state)
{
	struct scene *s = scene_new(3, 1, 0, true);

	(void)state;
	s->unread[0] = s->unread[1] = s->overtaking = true;
	s->ns.nodes[LOST].stands = true;
	start_anew(s, 0);
	start_anew(s, 1);
	read_all(s, 0, false, 1700);
	read_all(s, 0, true, 1700);
	read_all(s, 0, false, 200);
	scene_free(s);
}

static void
test_a_resyncing_replica_answers_if_the_stall_lasts(void **state)
{
	struct scene *s = scene_new(3, 1, 0, false);

	(void)state;
	s->unread[0] = s->unread[1] = s->overtaking = true;
	s->ns.nodes[LOST].stands = true;
	node_worker(&s->ns, 1)->cluster->replicate->outgoing[LOST]->peer->caught_up = 0;
	read_all(s, 0, false, 1700);
	scene_free(s);
}

/* A read that stands behind a write of the same client sees it, however long the owner is away: with DOWN without links, else
 * because it stands still. */
static void
write_and_read(bool down)
{
	struct scene *s = scene_new(3, 1, 0, false);
	struct client client = client_of(&s->ns, 0);
	struct answer asked = {0}, wanted = {0};

	if (down)
		cut_off(&s->ns, LOST);
	s->ns.nodes[LOST].stands = !down;
	for (unsigned key = 0; key < KEYS; key++) {
		add_set(&asked, key, "later ");
		add(&asked, "get k%u\r\nmg k%u v\r\n", key, key);
	}
	ask_alone(s, &asked, &wanted);
	assert_true(machine_receive(client.c, asked.bytes, asked.len));
	for (unsigned turn = 0; turn < 20; turn++)
		nodes_turn(&s->ns, 20);
	s->ns.nodes[LOST].stands = false;
	links_mend(&s->ns);
	for (unsigned turn = 0; turn < 1000 && client.received.len < wanted.len; turn++) {
		nodes_turn(&s->ns, 20);
		(void)client_serve(&client);
	}
	compare(&client.received, &wanted);
	client_free(&client);
	answer_free(&asked);
	answer_free(&wanted);
	scene_free(s);
}

/* The primary has acknowledged a write, and pauses in the middle of the reply to the next read. Its
 * replica may lack the write, so the read waits. */
static void
test_a_read_behind_a_write_stays_with_the_primary(void **state)
{
	static const char value[900000];
	struct scene *s = scene_new(3, 1, 0, false);
	struct client client = client_of(&s->ns, 0);
	struct answer asked = {0}, wanted = {0};
	unsigned key = 0;

	(void)state;
	while (owner_of(s, key) != LOST)
		key++;
	add(&asked, "set k%u 0 0 %zu\r\n", key, sizeof(value));
	answer_add(&asked, value, sizeof(value));
	add(&asked, "\r\nget k%u\r\n", key);
	ask_alone(s, &asked, &wanted);
	assert_true(machine_receive(client.c, asked.bytes, asked.len));
	for (unsigned turn = 0; turn < 1000 && client.received.len == 0; turn++) {
		nodes_turn(&s->ns, 1);
		(void)client_serve(&client);
	}
	s->ns.nodes[LOST].stands = true;
	for (unsigned turn = 0; turn < 20; turn++) {
		nodes_turn(&s->ns, 20);
		(void)client_serve(&client);
	}
	s->ns.nodes[LOST].stands = false;
	client_finish(&s->ns, &client, &wanted);
	compare(&client.received, &wanted);
	client_free(&client);
	answer_free(&asked);
	answer_free(&wanted);
	scene_free(s);
}

static void
test_reads_do_not_overtake_writes(void **state)
{
	(void)state;
	write_and_read(true);
	write_and_read(false);
}

/* With --read-replicas a node answers from its copies only when it has them: until then the owners answer. */
static void
test_copies_are_read_when_they_are_there(void **state)
{
	struct scene *s = scene_new(3, 2, 0, false);
	struct worker *w = node_worker(&s->ns, 0);
	uint64_t before;

	(void)state;
	s->unread[0] = true;
	s->ns.nodes[0].m.settings.read_replicas = true;
	start_anew(s, 0);
	route_cache_clear(w->cluster->forward->routes);
	read_all(s, 0, false, 200);
	before = w->counters.forwarded_out;
	read_all(s, 0, true, 200);
	assert_true(w->counters.forwarded_out > before);
	scene_free(s);

	s = scene_new(3, 2, 0, false);
	w = node_worker(&s->ns, 0);
	s->ns.nodes[0].m.settings.read_replicas = true;
	for (unsigned turn = 0; turn < 50; turn++)
		nodes_turn(&s->ns, 20);
	route_cache_clear(w->cluster->forward->routes);
	before = w->counters.forwarded_out;
	read_all(s, 0, true, 200);
	assert_int_equal(w->counters.forwarded_out, before);
	scene_free(s);
}

/* Reads in a row are answered together by their items (exec_reads_own): only where these are no copies. */
static void
test_runs_are_not_answered_from_copies(void **state)
{
	static const char *const flags[] = {"", " v", " v k"};
	struct scene *s = scene_new(3, 1, 0, false);
	struct answer asked = {0}, wanted = {0};

	(void)state;
	for (unsigned turn = 0; turn < 100; turn++)
		nodes_turn(&s->ns, 20);
	spoil_copies(s);
	for (unsigned i = 0; i < 3 * KEYS; i++)
		add(&asked, "%s k%u%s\r\n", i < KEYS ? "get" : "mg", i % KEYS, flags[i / KEYS]);
	add(&asked, "get");
	for (unsigned key = 0; key < KEYS; key++)
		add(&asked, " k%u", key);
	add(&asked, "\r\nmn\r\n");
	ask_alone(s, &asked, &wanted);
	for (unsigned node = 0; node < s->ns.count; node++) {
		struct worker *w = node_worker(&s->ns, node);
		struct client client = client_of(&s->ns, node);
		uint64_t misses = w->counters.route_misses;

		assert_true(route_is_marked(w));
		client_send(&s->ns, &client, &asked);
		client_finish(&s->ns, &client, &wanted);
		assert_true(w->counters.route_misses - misses < KEYS);
		compare(&client.received, &wanted);
		client_free(&client);
	}
	answer_free(&asked);
	answer_free(&wanted);
	scene_free(s);
}

/* Nodes of version 0.1.0 do not know that they may answer from copies: they are not asked, and their links hold. This node has
 * its own copies all the same. */
static void
test_older_nodes_are_not_asked_for_copies(void **state)
{
	struct scene *s = scene_new(3, 1, FRAME_VERSION, false);
	struct worker *w = node_worker(&s->ns, 0);
	uint32_t generation = link_generation(link_to(w, 1));
	struct answer gone = {0}, ignored = {0};

	(void)state;
	for (unsigned i = 0; i < KEYS; i++) {
		char text[16];
		struct store_key key =
		    store_key(w->store, text, (size_t)snprintf(text, sizeof(text), "k%u", i));

		if (owner_of(s, i) == LOST && !replicate_has_copy(w->cluster->replicate, &key))
			add(&gone, "delete k%u\r\n", i);
	}
	assert_true(gone.len > 0);
	ask_alone(s, &gone, &ignored);
	lose(s, LOST);
	read_all(s, 0, false, 1100);
	read_all(s, 0, true, 60);
	assert_int_equal(link_generation(link_to(w, 1)), generation);
	answer_free(&gone);
	answer_free(&ignored);
	scene_free(s);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_copies_answer_for_a_node_that_is_down),
	    cmocka_unit_test(test_copies_answer_for_a_node_that_stands_still),
	    cmocka_unit_test(test_copies_answer_before_a_short_timeout),
	    cmocka_unit_test(test_a_node_that_is_heard_is_not_silent),
	    cmocka_unit_test(test_a_short_silence_is_no_loss_of_quorum),
	    cmocka_unit_test(test_no_miss_as_a_replica_goes_stale),
	    cmocka_unit_test(test_copies_answer_for_a_node_that_has_just_started),
	    cmocka_unit_test(test_without_copies_keys_are_missed),
	    cmocka_unit_test(test_who_has_not_compared_is_not_believed),
	    cmocka_unit_test(test_an_empty_replica_outwaits_a_stall),
	    cmocka_unit_test(test_a_read_that_stalls_its_primary_is_answered),
	    cmocka_unit_test(test_an_empty_replica_misses_if_the_stall_lasts),
	    cmocka_unit_test(test_a_resyncing_replica_answers_if_the_stall_lasts),
	    cmocka_unit_test(test_reads_do_not_overtake_writes),
	    cmocka_unit_test(test_a_read_behind_a_write_stays_with_the_primary),
	    cmocka_unit_test(test_copies_are_read_when_they_are_there),
	    cmocka_unit_test(test_runs_are_not_answered_from_copies),
	    cmocka_unit_test(test_older_nodes_are_not_asked_for_copies),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
