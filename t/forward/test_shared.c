/* t/forward/test_shared.c: identical reads share a forwarded request (shared_read.h). */
#include "proto/rest.h"
#include "server/forward/impl.h"
#include "server/forward/request.h"
#include "slab/quota.h"
#include "t/resp/dialogue.h"

#define CLIENTS 8u
#define LARGE   300000

static struct talk *t;
static struct worker *w;                    /* of the readers' node */
static struct speaker *s[CLIENTS], *writer; /* WRITER is a client of the primary */
static char key[64];

/* Returns TEXT with the key in place of each @, until the next call. */
static const char *
keyed(const char *text)
{
	static char line[512];
	char *p = line;

	for (; *text != '\0'; text++)
		p = *text == '@' ? stpcpy(p, key) : (char *)mempcpy(p, text, 1);
	*p = '\0';
	return line;
}

static void
tell(struct speaker *client, const char *text)
{
	talk_send(client, slice_of_string(keyed(text)));
}

static void
all_tell(const char *text)
{
	for (unsigned i = 0; i < CLIENTS; i++)
		tell(s[i], text);
}

static void
hear_from(unsigned first, const char *text)
{
	for (unsigned i = first; i < CLIENTS; i++)
		HEAR(s[i], keyed(text));
}

static void
start(void)
{
	t = talk_new_replicated(3, 1);
	w = talk_machine(t, 0)->worker;
	for (unsigned i = 0; i < CLIENTS; i++)
		s[i] = talk_client(t, 0);
	writer = talk_client(t, 1);
	(void)talk_key_of(t, 1, "key", key);
	tell(writer, "ms @ 3\r\nold\r\n");
	HEAR(writer, "HD\r\n");
	w->cluster->forward->shared.engaged = 100;
}

static void
stop(void)
{
	talk_free(t);
}

TestSuite(shared, .init = start, .fini = stop);

Test(shared, sampling_finds_a_stampede_unless_the_option_is_off)
{
	w->cluster->forward->shared.engaged = 0;
	for (unsigned on = 0; on < 2; on++) {
		talk_machine(t, 0)->settings.share_reads = on;
		for (unsigned i = 0; i < 20; i++) {
			all_tell("get @\r\n");
			hear_from(0, "VALUE @ 0 3\r\nold\r\nEND\r\n");
		}
		cr_assert(on ? w->counters.shared_reads > 80 : w->counters.shared_reads == 0);
	}
	cr_assert(w->counters.shared_reads + w->counters.forwarded_out == 40 * CLIENTS);
}

/* The primary executes the requests, and its replies stay there. */
static void
deliver_requests(void)
{
	node_turn(&t->ns, 0);
	for (unsigned round = 0; round < 100; round++)
		for (struct wire *wire = t->ns.wires; wire < t->ns.wires + t->ns.wire_count; wire++)
			if (wire->from == link_conn(link_to(w, 1)))
				wire_carry(&t->ns, wire);
}

Test(shared, the_winner_keeps_its_win_if_replies_are_lost)
{
	tell(writer, "md @\r\n");
	all_tell("mg @ N30\r\nmg @ N30\r\n");
	deliver_requests();
	link_break(link_to(w, 1), "test");
	nodes_turn(&t->ns, 1);
	nodes_link(&t->ns, 0, 1);
	HEAR(s[0], "HD W\r\nHD Z\r\n");
	hear_from(1, "HD Z\r\nHD Z\r\n");
}

Test(shared, a_repeated_mg_does_not_take_a_later_win)
{
	tell(writer, "md @\r\n");
	tell(s[0], "mg @ N30\r\n");
	deliver_requests();
	link_break(link_to(w, 1), "test");
	tell(writer, "md @\r\nmg @ N30\r\n");
	HEAR(writer, "HD\r\nHD\r\nHD W\r\n");
	nodes_turn(&t->ns, 1);
	nodes_link(&t->ns, 0, 1);
	HEAR(s[0], "HD Z\r\n");
}

Test(shared, a_lost_mg_is_repeated_only_once)
{
	all_tell("mg @ N30\r\n");
	for (unsigned i = 0; i < 2; i++) {
		deliver_requests();
		link_break(link_to(w, 1), "test");
		nodes_turn(&t->ns, 1);
		nodes_link(&t->ns, 0, 1);
		forward_work_retries(w, true);
	}
	hear_from(0, "SERVER_ERROR peer b did not answer");
}

Test(shared, without_failover_an_mg_that_times_out_is_not_repeated)
{
	t->ns.nodes[1].stands = true;
	all_tell("mg @ N30\r\n");
	hear_from(0, "SERVER_ERROR peer b did not answer");
	cr_assert(w->counters.forwarded_out == CLIENTS);
}

Test(shared, followers_count_as_hits_and_misses)
{
	struct quota_stats pool;

	all_tell("get @ @\r\nmg @\r\n");
	hear_from(0, "VALUE @ 0 3\r\nold\r\nVALUE @ 0 3\r\nold\r\nEND\r\nHD\r\n");
	tell(writer, "md @\r\n");
	all_tell("get @\r\nmg @ q\r\nmn\r\n");
	hear_from(0, "END\r\nMN\r\n");
	cr_assert(w->counters.get_hits == w->counters.shared_reads - w->counters.get_misses);
	cr_assert(w->counters.get_hits == 3 * (CLIENTS - 1) && w->counters.get_misses > 0);
	cr_assert(quota_stats(w->store, 0, &pool));
	cr_assert(pool.hits == w->counters.get_hits && pool.misses == w->counters.get_misses);
}

static void
all_say(const char *command, const char *reply)
{
	for (unsigned i = 0; i < CLIENTS; i++)
		talk_ask(s[i], "%s", keyed(command));
	hear_from(0, reply);
}

Test(shared, a_missing_field_is_a_hit_and_a_missing_hash_is_a_miss)
{
	SAY(s[0], keyed("DEL @"), ":1\r\n");
	all_say("HGET @ other", "$-1\r\n");
	cr_assert(w->counters.get_hits == 0 && w->counters.get_misses == CLIENTS - 1);
	SAY(s[0], keyed("HSET @ field 1"), ":1\r\n");
	all_say("HGET @ other", "$-1\r\n");
	all_say("TTL @", ":-1\r\n");
	cr_assert(w->counters.get_hits == CLIENTS - 1 && w->counters.get_misses == CLIENTS - 1);
}

static void
all_get_by_rest(void)
{
	struct rest_request request = {.op = OP_REST_GET, .key_len = (uint8_t)strlen(key)};
	char bytes[REST_HEAD + PROTO_KEY_MAX];
	size_t len;

	memcpy(request.key, key, request.key_len);
	len = (size_t)(rest_write_request(bytes, &request) - bytes);
	for (unsigned i = 0; i < CLIENTS; i++) {
		s[i]->c->protocol = PROTOCOL_REST;
		s[i]->received.len = 0;
		talk_send(s[i], slice_of(bytes, len));
	}
	for (unsigned i = 0; i < TALK_TURNS && s[CLIENTS - 1]->received.len == 0; i++)
		talk_turn(t);
}

Test(shared, rest_followers_count_as_hits_and_misses)
{
	all_get_by_rest();
	cr_assert(w->counters.get_hits == CLIENTS - 1 && w->counters.get_misses == 0);
	tell(writer, "md @\r\n");
	all_get_by_rest();
	cr_assert(w->counters.get_hits == CLIENTS - 1 && w->counters.get_misses == CLIENTS - 1);
}

Test(shared, a_request_that_has_left_is_not_joined)
{
	tell(s[0], "mg @ v\r\n");
	deliver_requests();
	tell(writer, "ms @ 3\r\nnew\r\n");
	tell(s[1], "mg @ v\r\n");
	HEAR(s[0], "VA 3\r\nold\r\n");
	HEAR(s[1], "VA 3\r\nnew\r\n");
}

Test(shared, a_pipeline_keeps_its_order)
{
	tell(s[0], "mg @ v\r\n");
	tell(s[1], "mg @ v\r\nmd @\r\n");
	tell(s[2], "ms @ 3\r\nnew\r\nmg @ v\r\n");
	tell(s[3], "ms @ 4\r\nlast\r\n");
	tell(s[4], "mg @ s\r\nmg @ v\r\n");
	HEAR(s[1], "VA 3\r\nold\r\nHD\r\n");
	HEAR(s[2], "HD\r\nVA 3\r\nnew\r\n");
	HEAR(s[4], "HD s4\r\nVA 4\r\nlast\r\n");
	cr_assert(w->counters.shared_reads == 1);
}

Test(shared, only_one_client_wins_a_stale_item)
{
	tell(writer, "md @ I\r\n");
	all_tell("mg @ v\r\n");
	talk_hang_up(s[0]);
	HEAR(s[1], "VA 3 X W\r\nold\r\n");
	hear_from(2, "VA 3 Z X\r\nold\r\n");
	cr_assert(w->counters.forwarded_out == 1);
}

Test(shared, binary_clients_get_their_own_opaque)
{
	const char len = (char)strlen(key);

	for (unsigned i = 0; i < CLIENTS; i++) {
		const char head[24] = {'\x80', [3] = len, [11] = len, 1, 2, 3, (char)i};

		talk_send(s[i], slice_of(head, sizeof(head)));
		tell(s[i], "@");
	}
	for (unsigned i = 0; i < CLIENTS; i++) {
		const char head[16] = {'\x81', [4] = 4, [11] = 7, 1, 2, 3, (char)i};

		cr_assert(talk_receives(s[i], slice_of(head, sizeof(head))));
	}
	cr_assert(w->counters.forwarded_out == 1 && w->counters.get_hits == CLIENTS - 1);
}

Test(shared, redis_clients_share_within_a_database_and_not_random_members)
{
	SAY(s[0], "SELECT 1", "+OK\r\n");
	for (unsigned i = 0; i < CLIENTS; i++)
		talk_ask(s[i], "STRLEN %s", key);
	HEAR(s[0], ":0\r\n");
	hear_from(1, ":3\r\n");
	for (unsigned i = 0; i < CLIENTS; i++)
		talk_ask(s[i], "GET %s", key);
	HEAR(s[0], "$-1\r\n");
	hear_from(1, "$3\r\nold\r\n");
	tell(writer, "md @\r\n");
	for (unsigned i = 0; i < CLIENTS; i++)
		talk_ask(s[i], "SRANDMEMBER %s", key);
	hear_from(0, "$-1\r\n");
	cr_assert(w->counters.shared_reads == 2 * (CLIENTS - 2));
	cr_assert(w->counters.get_hits == CLIENTS - 2);
}

Test(shared, a_tracked_read_is_not_shared)
{
	SAY(s[1], "CLIENT TRACKING on", "+OK\r\n");
	for (unsigned i = 0; i < CLIENTS; i++)
		talk_ask(s[i], "GET %s", key);
	hear_from(0, "$3\r\nold\r\n");
	cr_assert(w->counters.forwarded_out == 2);
}

Test(shared, a_leader_that_does_not_read_a_large_value_delays_nobody)
{
	static char value[LARGE];
	struct conn *stuck = machine_conn(talk_machine(t, 0));
	const struct slice read = slice_of_string(keyed("mg @ v\r\n"));

	conn_input(stuck, read.ptr, read.len);
	all_tell("mg @ v\r\nmg @ s\r\nmn\r\n");
	cr_assert(w->counters.forwarded_out == 2);
	memset(value, 'v', sizeof(value));
	t->ns.nodes[0].stands = true;
	tell(writer, "ms @ 300000\r\n");
	talk_send(writer, slice_of(value, sizeof(value)));
	tell(writer, "\r\n");
	HEAR(writer, "HD\r\n");
	t->ns.nodes[0].stands = false;
	hear_from(0, "VA 300000\r\n");
	for (unsigned i = 0; i < CLIENTS; i++)
		cr_assert(talk_receives(s[i], slice_of(value, sizeof(value))));
	hear_from(0, "\r\nHD s300000\r\nMN\r\n");
	conn_free(&stuck);
}

/* The large reply makes the second client repeat all three reads, behind the third's write. */
Test(shared, repeated_reads_do_not_go_back_in_time)
{
	static const char zeros[LARGE];
	char other[64];

	talk_ask(s[2], "SETRANGE %s %d x", talk_key_of(t, 1, "other", other), LARGE);
	HEAR(s[2], ":300001\r\n");
	talk_ask(s[0], "GETRANGE %s 0 -2", other);
	talk_ask(s[1], "GETRANGE %s 0 -2", other);
	talk_ask(s[1], "MGET %s %s", key, other);
	talk_ask(s[1], "STRLEN %s", key);
	talk_ask(s[2], "SET %s newer", key);
	HEAR(s[1], "$300000\r\n");
	cr_assert(talk_receives(s[1], slice_of(zeros, LARGE)));
	HEAR(s[1], "\r\n*2\r\n$5\r\nnewer\r\n$300001\r\n");
	cr_assert(talk_receives(s[1], slice_of(zeros, LARGE)));
	HEAR(s[1], "x\r\n:5\r\n");
}

/* The large reply makes the second client repeat its mg, which has won. HEIR follows that mg. */
static void
repeat_a_win(struct speaker *heir)
{
	static const char zeros[LARGE];

	tell(writer, "ms @ 300000\r\n");
	talk_send(writer, slice_of(zeros, LARGE));
	tell(writer, "\r\nmd @ I\r\n");
	HEAR(writer, "HD\r\nHD\r\n");
	tell(s[0], "get @\r\n");
	tell(s[1], "get @\r\nmg @\r\n");
	if (heir != NULL)
		tell(heir, "mg @\r\n");
	HEAR(s[1], keyed("VALUE @ 0 300000\r\n"));
	cr_assert(talk_receives(s[1], slice_of(zeros, LARGE)));
	HEAR(s[1], "\r\nEND\r\n");
}

Test(shared, an_mg_behind_a_large_get_keeps_its_win)
{
	repeat_a_win(NULL);
	HEAR(s[1], "HD X W\r\n");
}

Test(shared, an_mg_that_leaves_its_call_to_a_follower_leaves_the_win_too)
{
	repeat_a_win(s[2]);
	HEAR(s[1], "HD Z X\r\n");
	HEAR(s[2], "HD X W\r\n");
}

static void
replicate_key(void)
{
	for (unsigned i = 0; i < 50; i++)
		nodes_turn(&t->ns, 20);
}

Test(shared, all_are_retried_if_the_link_breaks)
{
	replicate_key();
	all_tell("get @\r\n");
	talk_hang_up(s[1]);
	talk_hang_up(s[0]);
	link_break(link_to(w, 1), "test");
	hear_from(2, "VALUE @ 0 3\r\nold\r\nEND\r\n");
}

Test(shared, all_are_retried_if_the_primary_refuses)
{
	replicate_key();
	t->ns.nodes[1].cluster.settled = false;
	all_tell("mg @ v\r\n");
	hear_from(0, "VA 3\r\nold\r\n");
}

/* The read begins right after the write, but ends only when the primary has been silent for 100 ms. */
Test(shared, a_replica_can_lack_the_last_write_of_a_silent_primary)
{
	uint64_t begin;

	replicate_key();
	tell(writer, "ms @ 3\r\nnew\r\n");
	t->ns.nodes[1].stands = true;
	HEAR(writer, "HD\r\n");
	begin = t->ns.now;
	tell(s[0], "mg @ v\r\n");
	HEAR(s[0], "VA 3\r\nold\r\n");
	cr_assert(t->ns.now - begin >= 100 && w->counters.fallback_reads == 1);
}

Test(shared, all_leave_a_silent_primary_unless_they_insist)
{
	replicate_key();
	t->ns.nodes[1].stands = true;
	tell(s[0], "read_from primary\r\n");
	all_tell("get @\r\n");
	hear_from(1, "VALUE @ 0 3\r\nold\r\nEND\r\n");
	HEAR(s[0], "OK\r\nSERVER_ERROR peer b ");
}
