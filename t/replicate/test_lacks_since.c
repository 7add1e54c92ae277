/* t/replicate/test_lacks_since.c: a handover's check covers the streams of all workers. Node 0 is
 * the primary. */
#include <criterion/criterion.h>

#include "server/replicate/state.h"
#include "t/replicate/steps.h"

#define UNKNOWN 0
#define NOTHING UINT64_MAX

static struct sim sim;
static char room[NAME_ROOM];
static struct slice name;

static uint64_t
lacks_since(void)
{
	return replicate_lacks_since(sim.nodes[0].replicate, sim_ids[1]);
}

static struct sim_link *
link_of(unsigned worker)
{
	struct sim_link *link = &sim.links[worker];

	cr_assert(link->side[0].node == 0 && link->side[0].worker == worker);
	return link;
}

/* WORKER's frames arrive, and the replica answers. Returns the ACK, which has not arrived yet. */
static struct frame *
acknowledge(unsigned worker)
{
	struct sim_link *link = link_of(worker);
	struct sim_message *m;

	for (unsigned round = 0; round < 10 && STAILQ_EMPTY(&link->side[1].sent); round++) {
		sim_time += 2000;
		sim_turn(&sim, 0, worker);
		while (sim_deliver(&sim, link, 0))
			;
		(void)sim_tick(&sim, 1, link->side[1].worker);
		sim_turn(&sim, 1, link->side[1].worker);
	}
	m = STAILQ_FIRST(&link->side[1].sent);
	cr_assert(m != NULL && m->frame.type == FRAME_ACK);
	return &m->frame;
}

static void
take_ack(unsigned worker)
{
	cr_assert(sim_deliver(&sim, link_of(worker), 1));
	sim_turn(&sim, 0, worker);
}

static void
start(void)
{
	(void)sim_join(NULL);
	sim = (struct sim){.count = 2, .copies = 1, .memory = 16u << 20, .backlog = 1u << 16};
	sim_begin(&sim);
	name = name_of_primary(&sim, 0, room);
	cr_assert_eq(lacks_since(), NOTHING);
}

static void
stop(void)
{
	cr_assert(sim_settle(&sim));
	cr_assert_eq(lacks_since(), NOTHING);
	sim_stop(&sim);
	(void)sim_leave(NULL);
}

TestSuite(lacks_since, .init = start, .fini = stop);

Test(lacks_since, the_oldest_write_of_any_worker_counts)
{
	uint64_t between;

	put_by(&sim, 0, 1, name, 1);
	sim_turn(&sim, 0, 1);
	between = sim_clock();
	put_by(&sim, 0, 0, name, 2);
	sim_turn(&sim, 0, 0);
	cr_assert(lacks_since() != UNKNOWN && lacks_since() < between);
	(void)acknowledge(1);
	take_ack(1);
	cr_assert(lacks_since() != NOTHING && lacks_since() > between);
}

Test(lacks_since, one_stream_is_down)
{
	sim_link_down(&sim, link_of(1));
	cr_assert_eq(lacks_since(), UNKNOWN);
}

/* The oldest entry that is left is newer than the oldest write that the replica lacks. */
Test(lacks_since, one_stream_has_overrun_its_backlog)
{
	const struct backlog *backlog = &sim.nodes[0].workers[1]->backlog;
	const uint64_t head = backlog->head;

	for (uint32_t i = 0; i < 100000 && backlog->head - head <= 2 * sim.backlog; i++)
		put_by(&sim, 0, 1, name, i);
	replicate_publish_lag(sim.nodes[0].workers[1]);
	cr_assert_eq(lacks_since(), UNKNOWN);
}

/* Another worker's late ACK clears the flag of the peer, but not that of this stream. */
Test(lacks_since, one_stream_is_unfit)
{
	const uint8_t ack_unfit = 2;

	for (unsigned worker = 0; worker < SIM_WORKERS; worker++) {
		put_by(&sim, 0, worker, name, worker);
		acknowledge(worker)->flags |= ack_unfit;
		take_ack(worker);
	}
	put_by(&sim, 0, 0, name, 2);
	(void)acknowledge(0);
	take_ack(0);
	cr_assert_not(replicate_would_drop(sim.nodes[0].replicate, sim_ids[1]));
	cr_assert_eq(lacks_since(), UNKNOWN);
	put_by(&sim, 0, 1, name, 3);
}
