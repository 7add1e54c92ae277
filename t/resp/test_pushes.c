/* t/resp/test_pushes.c: a pipelined push takes effect after the earlier writes of its connection
 * (server/forward/order.h). Clients use node A. SEED=n repeats a run of the model. */
#include "cluster/ring.h"
#include "t/resp/dialogue.h"

enum { A, B, C, NODES };

static struct talk *t;

static void
begin(enum ring_kind kind)
{
	t = talk_new_on_ring(NODES, 0, kind);
	for (unsigned i = 0; i < 10; i++)
		talk_turn(t);
}

static void
end(void)
{
	talk_free(t);
}

static void
turns(unsigned n)
{
	while (n-- > 0)
		talk_turn(t);
}

/* Whether a write has created KEY, on whichever node. */
static bool
exists(const char *key)
{
	for (unsigned i = 0; i < NODES; i++) {
		struct store *st = talk_machine(t, i)->worker->store;
		const struct store_key k = store_key(st, key, strlen(key));
		struct store_view view;

		if (store_read_begin(st, &k, STORE_READ_ANY, &view))
			return store_read_end(st, &view);
	}
	return false;
}

static uint64_t
forwarded(void)
{
	return talk_machine(t, A)->worker->counters.forwarded_out;
}

/* With each epoch, another node loses most of its keys. */
static struct topology *
topology_at(unsigned epoch)
{
	const struct topology_options options = {.cluster = SLICE_LITERAL("test"), .epoch = epoch};
	struct topology *next;
	char list[64];
	const int n = snprintf(list, sizeof(list), "a=x:1*%u,b=x:2*%u,c=x:3*%u",
	    epoch % 3 == 1 ? 3 : 10, epoch % 3 == 2 ? 3 : 10, epoch % 3 == 0 ? 3 : 10);

	cr_assert_eq(topology_parse(&next, &options, slice_of(list, (size_t)n)), TOPOLOGY_OK);
	return next;
}

static const struct write {
	const char *name, *arguments, *reply;
	bool is_push;
} writes[] = {
    {"SET", "v", "+OK\r\n", false},
    {"HSET", "f v", ":1\r\n", false},
    {"LPUSH", "v", ":1\r\n", true},
    {"RPUSH", "v", ":1\r\n", true},
    {"ZADD", "1 v", ":1\r\n", true},
    {"XADD", "1-1 f v", "$3\r\n1-1\r\n", true},
};

#define WRITES (sizeof(writes) / sizeof(writes[0]))

static void
ask(struct speaker *s, const struct write *w, const char *key)
{
	talk_ask(s, "%s %s %s", w->name, key, w->arguments);
}

Test(pushes, wait_for_data_of_any_type_on_a_paused_node)
{
	struct speaker *s;

	begin(RING_NATIVE);
	s = talk_client(t, A);
	for (unsigned i = 0; i < 2 * WRITES * WRITES; i++) {
		const struct write *first = &writes[i % WRITES],
				   *push = &writes[i / WRITES % WRITES];
		char prefix[16], data[64], queue[64];

		if (!push->is_push)
			continue;
		(void)snprintf(prefix, sizeof(prefix), "%u:", i);
		t->ns.nodes[B].stands = true;
		ask(s, first, talk_key_of(t, B, prefix, data));
		ask(s, push, talk_key_of(t, i < WRITES * WRITES ? A : C, prefix, queue));
		turns(30);
		cr_assert(!exists(queue), "%s has passed %s", push->name, first->name);
		t->ns.nodes[B].stands = false;
		HEAR(s, first->reply);
		HEAR(s, push->reply);
		cr_assert(exists(queue));
	}
	end();
}

Test(pushes, a_push_that_needs_several_frames_waits_too)
{
	static char value[200000];
	char data[64], queue[64];
	struct speaker *s;

	begin(RING_NATIVE);
	s = talk_client(t, A);
	t->ns.nodes[B].stands = true;
	talk_ask(s, "RPUSH %s v", talk_key_of(t, B, "data", data));
	talk_send_words(s,
	    (struct slice[]){SLICE_LITERAL("LPUSH"),
		slice_of_string(talk_key_of(t, C, "queue", queue)), slice_of(value, sizeof(value))},
	    3);
	turns(50);
	cr_assert(!exists(queue));
	t->ns.nodes[B].stands = false;
	HEAR(s, ":1\r\n:1\r\n");
	end();
}

Test(pushes, those_for_one_node_travel_together_and_others_pass_them)
{
	char data[64], queue[64], beside[64], more[64];
	struct speaker *s;

	begin(RING_NATIVE);
	s = talk_client(t, A);
	t->ns.nodes[B].stands = t->ns.nodes[C].stands = true;
	talk_ask(s, "SET %s v", talk_key_of(t, B, "data", data));
	talk_ask(s, "RPUSH %s v", talk_key_of(t, B, "more", more));
	talk_ask(s, "RPUSH %s v", more);
	cr_assert_eq(forwarded(), 3);
	talk_ask(s, "LPUSH %s 1", talk_key_of(t, C, "queue", queue));
	talk_ask(s, "SET %s v", talk_key_of(t, C, "beside", beside));
	talk_ask(s, "SET %s w", data);
	talk_ask(s, "LPUSH %s 2", queue);
	talk_ask(s, "LLEN %s", queue);
	turns(10);
	cr_assert_eq(forwarded(), 4, "only the second write of the data has passed");
	t->ns.nodes[B].stands = false;
	turns(20);
	cr_assert_eq(forwarded(), 8);
	t->ns.nodes[C].stands = false;
	HEAR(s, "+OK\r\n:1\r\n:2\r\n:1\r\n+OK\r\n+OK\r\n:2\r\n:2\r\n");
	end();
}

Test(pushes, a_push_that_has_waited_runs_once_and_keeps_its_mute)
{
	char data[64], queue[64];
	struct speaker *s;

	begin(RING_NATIVE);
	s = talk_client(t, A);
	(void)talk_key_of(t, B, "data", data);
	for (unsigned node = A; node <= C; node += C) {
		talk_ask(s, "SET %s v", data);
		talk_ask(s, "CLIENT REPLY SKIP");
		talk_ask(s, "LPUSH %s 1", talk_key_of(t, node, "queue", queue));
		talk_ask(s, "LLEN %s", queue);
		HEAR(s, "+OK\r\n:1\r\n");
	}
	end();
}

/* Each round trip releases one reply. They leave once a tick, however long the pipeline takes. */
Test(pushes, the_replies_of_a_long_pipeline_share_packets)
{
	enum { LENGTH = 30, TURNS_PER_TICK = 20 };
	char keys[NODES][64];
	unsigned packets = 0;
	struct speaker *s;

	begin(RING_NATIVE);
	s = talk_client(t, A);
	for (unsigned i = 0; i < LENGTH; i++)
		talk_ask(s, "ZADD %s 1 %u", talk_key_of(t, B + i % 2, "k", keys[B + i % 2]), i);
	for (unsigned i = 0; s->received.len < LENGTH * strlen(":1\r\n"); i++) {
		const size_t before = s->received.len;

		cr_assert(i < TALK_TURNS);
		nodes_turn(&t->ns, i % TURNS_PER_TICK == 0);
		if (conn_want(s->c) & CONN_WANT_OUTPUT)
			(void)machine_take(s->c, &s->received, SIZE_MAX);
		packets += s->received.len != before;
	}
	cr_assert(packets > 1 && packets < LENGTH / 2, "%u packets", packets);
	end();
}

/* Finds a key of B whose primary in NEXT is TO. */
static void
find_key(const struct topology *next, unsigned to, char key[64])
{
	char prefix[16];
	unsigned n = 0;

	do {
		cr_assert(n < 1000);
		(void)snprintf(prefix, sizeof(prefix), "%u:", n++);
		(void)talk_key_of(t, B, prefix, key);
	} while (ring_owner(topology_ring(next), topology_point(next, slice_of_string(key))) != to);
}

/* B refuses the data, and would accept the push. The EXPIRE must not make the push fail. */
Test(pushes, a_push_does_not_pass_data_whose_key_has_moved)
{
	for (unsigned db = 0; db < 2; db++) {
		struct topology *next = topology_at(2);
		char data[64], queue[64];
		struct speaker *s;

		begin(RING_NATIVE);
		s = talk_client(t, A);
		if (db > 0) { /* a dialect shares the origin with the token */
			talk_ask(s, "CLIENT NO-TOUCH ON");
			HEAR(s, "+OK\r\n");
		}
		find_key(next, C, data);
		find_key(next, B, queue);
		t->ns.nodes[C].stands = true;
		talk_ask(s, "SET %s v", data);
		talk_ask(s, "LPUSH %s v", queue);
		talk_ask(s, "EXPIRE %s 100", queue);
		node_take(&t->ns, B, next);
		turns(10);
		node_take(&t->ns, A, topology_at(2));
		node_take(&t->ns, C, topology_at(2));
		turns(40);
		cr_assert(!exists(queue));
		t->ns.nodes[C].stands = false;
		HEAR(s, "+OK\r\n:1\r\n:1\r\n");
		end();
	}
}

/* ---------------------------------------------------------------- the model */

#define PRODUCERS 4u
#define DEPTH     16u
#define PIPELINES 40u

struct producer {
	struct speaker *speaker;
	const struct write *writes[DEPTH];
	char keys[DEPTH][32];
	struct answer expected;
};

static void
produce(struct producer *p, struct random_state *r, unsigned number)
{
	struct answer pipeline = {0};

	for (unsigned i = 0; i < DEPTH; i++) {
		const struct write *w = p->writes[i] = &writes[random_below(r, WRITES)];
		char line[80];

		(void)snprintf(p->keys[i], sizeof(p->keys[i]), "%u:%u", number, i);
		answer_add(&pipeline, line,
		    (size_t)snprintf(
			line, sizeof(line), "%s %s %s\r\n", w->name, p->keys[i], w->arguments));
		answer_add(&p->expected, w->reply, strlen(w->reply));
	}
	talk_send(p->speaker, slice_of(pipeline.bytes, pipeline.len));
	answer_free(&pipeline);
}

/* Returns whether P has all of its replies. */
static bool
check(struct producer *p)
{
	const struct answer *got = &p->speaker->received;
	const char *missing = NULL;

	for (unsigned i = 0; i < DEPTH; i++)
		if (!exists(p->keys[i]))
			missing = p->keys[i];
		else if (missing != NULL && p->writes[i]->is_push)
			cr_assert_fail("%s has arrived before %s", p->keys[i], missing);
	return got->len >= p->expected.len;
}

/* Pauses and resumes nodes. With MOVES they also take new topologies, each at a time of its own. */
static void
disturb(struct random_state *r, bool moves, unsigned epochs[NODES])
{
	const unsigned node = (unsigned)random_below(r, NODES);
	const bool agree = epochs[A] == epochs[B] && epochs[B] == epochs[C];
	const bool is_behind =
	    epochs[node] < epochs[(node + 1) % NODES] || epochs[node] < epochs[(node + 2) % NODES];

	t->ns.nodes[node].stands = node != A && random_below(r, 4) == 0;
	if (moves && (agree ? random_below(r, 40) == 0 : is_behind && random_below(r, 4) == 0))
		node_take(&t->ns, node, topology_at(++epochs[node]));
}

static void
run_model(enum ring_kind kind, bool moves)
{
	struct producer producers[PRODUCERS] = {0};
	unsigned epochs[NODES] = {1, 1, 1};
	struct random_state r;

	random_init(&r);
	begin(kind);
	for (unsigned i = 0; i < PRODUCERS; i++)
		producers[i].speaker = talk_client(t, A);
	for (unsigned round = 0; round < PIPELINES; round++) {
		unsigned done = 0;

		for (unsigned i = 0; i < PRODUCERS; i++)
			produce(&producers[i], &r, round * PRODUCERS + i);
		for (unsigned turn = 0; done < PRODUCERS; turn++) {
			cr_assert(turn < TALK_TURNS);
			disturb(&r, moves, epochs);
			talk_turn(t);
			done = 0;
			for (unsigned i = 0; i < PRODUCERS; i++)
				done += check(&producers[i]);
		}
		for (struct producer *p = producers; p < producers + PRODUCERS; p++) {
			answer_add(&p->expected, "", 1);
			HEAR(p->speaker, p->expected.bytes);
			answer_free(&p->expected);
		}
	}
	end();
}

Test(pushes, none_passes_a_write_while_nodes_pause)
{
	run_model(RING_SLOTS | RING_HASH_TAGS, false);
}

Test(pushes, none_passes_a_write_while_keys_move)
{
	run_model(RING_NATIVE, true);
}
