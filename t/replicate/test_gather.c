/* t/replicate/test_gather.c: when a worker sends its batches, what each peer gets of them, and when
 * the peers acknowledge. */
#include <criterion/criterion.h>

#define SIM_NODES 7u

#include "server/replicate/edits/log.h"
#include "t/replicate/structures.h"

#define SECOND_US UINT64_C(1000000)

static struct sim sim;
static struct slice name; /* a key of node 0, whose edit log is that of worker 0 */

static void
begin(unsigned copies, bool durable)
{
	static char room[NAME_ROOM];

	store_thread_join();
	for (unsigned i = 0; i < SIM_NODES; i++)
		sim_ids[i] = 11 * (uint64_t)(i + 1);
	sim = (struct sim){.count = SIM_NODES,
	    .copies = copies,
	    .memory = 16u << 20,
	    .backlog = 8u << 20,
	    .durable = durable};
	sim_begin(&sim);
	for (unsigned n = 0; n == 0 || sim_primary(&sim, name) != 0 ||
	     edit_log_of(sim.nodes[0].replicate, ring_hash_key(RING_NATIVE, name)) != 0;
	     n++)
		name = name_of(n, room);
}

static void
end(void)
{
	sim_stop(&sim);
	store_thread_leave();
}

static struct replicate_worker *
enter(unsigned worker)
{
	replicate_worker_enter(sim.nodes[0].workers[worker]);
	return sim.nodes[0].workers[worker];
}

static void
write_key(unsigned worker, bool is_edit)
{
	(void)enter(worker);
	if (is_edit)
		edit(&sim, 0, name, 1, seqno_at(&sim, 0, name) != 0);
	else
		put_by(&sim, 0, worker, name, 0);
}

/* Both workers of node 0 have a turn, and all answers return. Returns whether node 1 has the key's
 * last version. */
static bool
is_sent(void)
{
	sim_turn(&sim, 0, 1);
	for (unsigned to = 1; to < SIM_NODES; to++)
		copy_to(&sim, 0, to);
	return seqno_at(&sim, 1, name) == seqno_at(&sim, 0, name);
}

static bool
is_acknowledged(void)
{
	(void)is_sent();
	(void)sim_tick(&sim, 0, 1);
	sim_turn(&sim, 0, 0);
	sim_turn(&sim, 0, 1);
	return stats_of(&sim, 0, 1).lag_operations == 0;
}

/* Returns for how many milliseconds the second of two writes waits. The first must not wait. */
static unsigned
interval_ms(bool is_edit)
{
	uint32_t rest;

	sim_time += 2 * (uint64_t)GATHER_MAX_US;
	write_key(0, is_edit);
	sim_turn(&sim, 0, 0);
	write_key(0, is_edit);
	cr_assert(replicate_turn_end(enter(0)));
	rest = replicate_next_turn(enter(0));
	cr_assert_not(is_sent());
	cr_assert_neq(seqno_at(&sim, 1, name), 0);
	cr_assert_gt(stats_of(&sim, 0, 1).lag_operations, 0);
	sim_time += rest;
	cr_assert(is_sent());
	return (rest + 999) / 1000;
}

Test(gather, the_interval_grows_with_the_packets_of_a_batch)
{
	static const unsigned ms[SIM_NODES] = {0, 1, 1, 2, 3, 4, 4};

	for (unsigned copies = 1; copies < SIM_NODES; copies++)
		for (unsigned is_edit = 0; is_edit < 2; is_edit++) {
			begin(copies, false);
			cr_assert_eq(interval_ms(is_edit), ms[copies], "%u replicas", copies);
			end();
		}
}

/* Two replicas get a packet from each worker. A worker counts another's only while it is busy. */
Test(gather, the_packets_of_all_workers_count, .fini = end)
{
	begin(2, false);
	for (unsigned pauses = 0; pauses < 2; pauses++) {
		cr_assert_eq(interval_ms(false), 1);
		write_key(1, false);
		sim_turn(&sim, 0, 1);
		sim_time += pauses * SECOND_US;
		cr_assert_eq(interval_ms(false), pauses ? 1 : 3);
	}
}

static uint64_t unix_offset;

static uint64_t
unix_us(void)
{
	return sim_time + unix_offset;
}

/* Writes until a batch is sent, and returns the Unix time of that. */
static uint64_t
next_batch(void)
{
	const uint64_t begun = sim_time;

	write_key(0, false);
	while (!is_sent()) {
		cr_assert_leq(sim_time - begun, GATHER_MAX_US + 100);
		sim_time += 50;
	}
	return unix_us();
}

/* Also after Unix time has stepped, in either direction. */
Test(gather, the_longest_interval_ends_at_the_same_time_on_all_nodes, .fini = end)
{
	static struct replicate_transport transport;

	begin(5, false);
	transport = sim_transport;
	transport.unix_us = unix_us;
	sim.nodes[0].replicate->transport = &transport;
	for (unsigned step = 0; step < 8; step++) {
		uint64_t last = 0;

		unix_offset = step * UINT64_C(1300) % 5000;
		for (unsigned i = 0; i < 4; i++)
			last = next_batch();
		cr_assert_lt(last % GATHER_MAX_US, 200, "step %u", step);
		cr_assert_gt(next_batch() - last, GATHER_MAX_US - 200, "step %u", step);
	}
}

Test(gather, a_durable_cluster_keeps_the_shortest_interval, .fini = end)
{
	begin(5, true);
	cr_assert_eq(interval_ms(false), 1);
}

Test(gather, a_wait_sends_the_batch_and_shortens_the_next_ones)
{
	for (unsigned is_edit = 0; is_edit < 2; is_edit++) {
		begin(5, false);
		cr_assert_eq(interval_ms(is_edit), 4);
		write_key(is_edit, is_edit);
		cr_assert_not(is_sent());
		replicate_hurry(enter(is_edit));
		cr_assert(is_acknowledged());
		cr_assert_eq(interval_ms(is_edit), 1);
		sim_time += SECOND_US;
		cr_assert_eq(interval_ms(is_edit), 4);
		end();
	}
}

static bool
edit_is_acknowledged(void)
{
	sim_time += GATHER_MAX_US;
	write_key(1, true);
	cr_assert(is_sent());
	return is_acknowledged();
}

Test(gather, edits_of_a_busy_log_are_acknowledged_late, .fini = end)
{
	unsigned acks = 0;

	begin(1, false);
	cr_assert(edit_is_acknowledged());
	cr_assert_not(edit_is_acknowledged());
	for (unsigned i = 0; i < SIM_WORKERS; i++)
		(void)sim_tick(&sim, 1, i);
	cr_assert(is_acknowledged());

	/* These are about 170 KiB. */
	for (unsigned i = 0; i < 330; i++)
		acks += edit_is_acknowledged();
	cr_assert_eq(acks, 2);

	/* The worker that waits is not the one that has sent the edit. */
	cr_assert_not(edit_is_acknowledged());
	replicate_hurry(enter(1));
	cr_assert(is_acknowledged());
}

Test(gather, a_batch_beyond_the_sorting_arrives_whole, .fini = end)
{
	enum { WRITES = SORTING_SPANS, COPIES = 2 };

	begin(COPIES, false);
	for (unsigned i = 0; i < WRITES; i++)
		write_key(0, false);
	cr_assert(sim_settle(&sim));
	for (unsigned peer = 1; peer < SIM_NODES; peer++)
		cr_assert_eq(stats_of(&sim, 0, peer).sent, peer <= COPIES ? WRITES : 0);
}

/* The replica gets none of the batches, so each ACK is for one that later batches have followed. */
Test(gather, an_ack_is_checked_from_the_end_of_a_recent_batch, .fini = end)
{
	enum { BATCHES = GATHER_ENDS + 3, WRITES = 3, ENTRIES = BATCHES * WRITES };
	static const char no_time[sizeof(uint64_t)];
	struct frame ack = {.type = FRAME_ACK, .body = {no_time, sizeof(no_time)}};
	uint64_t ends[ENTRIES];
	struct replicate_worker *w;

	begin(1, false);
	w = enter(0);
	for (unsigned i = 0; i < ENTRIES; i++) {
		write_key(0, false);
		ends[i] = w->backlog.head;
		if ((i + 1) % WRITES == 0) {
			sim_time += GATHER_MAX_US;
			sim_turn(&sim, 0, 0);
		}
	}
	for (unsigned i = 0; i < ENTRIES; i++) {
		const unsigned batches = (i + 1) / WRITES;

		cr_assert_eq(gather_end_before(&w->gather, ends[i]),
		    batches + GATHER_ENDS > BATCHES ? ends[batches * WRITES - 1] : 0);
		ack.id = ends[i] - 8;
		cr_assert_not(replica_session_receive(w->outgoing[1], &ack));
		ack.id = ends[i];
		cr_assert(replica_session_receive(w->outgoing[1], &ack));
		cr_assert_eq(w->outgoing[1]->stream.acked, ends[i]);
	}
}

/* Each entry of the model takes 8 bytes, and has a bit for each node. */
Test(sorting, finds_the_next_entry_of_a_node_from_any_position)
{
	enum { NODES = 5, ENTRIES = 200, BEGIN = 1000 };
	static struct sorting s;
	struct random_state chance;

	random_init(&chance);
	for (unsigned round = 0; round < 50; round++) {
		const unsigned sorted = (unsigned)random_below(&chance, ENTRIES);
		unsigned bits[ENTRIES] = {0};

		sorting_begin(&s, BEGIN, NODES);
		for (uint64_t i = 0; i < ENTRIES; i++) {
			uint16_t nodes[NODES];
			unsigned n = 0;

			for (unsigned node = 0; node < NODES; node++)
				if (random_below(&chance, 1 + round) == 0) {
					bits[i] |= 1u << node;
					nodes[n++] = (uint16_t)node;
				}
			cr_assert(sorting_add(&s, BEGIN + 8 * i, BEGIN + 8 * i + 8, nodes, n));
		}
		s.end = BEGIN + 8 * sorted;
		cr_assert_eq(sorting_skip(&s, 0, BEGIN - 8), BEGIN - 8);
		for (unsigned look = 0; look < 200; look++) {
			const unsigned node = (unsigned)random_below(&chance, NODES);
			const uint64_t from = random_below(&chance, ENTRIES);
			uint64_t next = from;

			while (next < sorted && !(bits[next] >> node & 1))
				next++;
			cr_assert_eq(sorting_skip(&s, node, BEGIN + 8 * from), BEGIN + 8 * next);
		}
	}
}
