/* bench/cores/real.c: runs a workload on real cores, for bench/scaling.
 *
 *	real ROUNDS WORKLOAD [SERVER OPTION...]
 *
 * Prints a line of JSON for each round. A virtual machine's cores move, so the time of a line
 * transfer between the first two threads is measured before and after each round.
 */
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/monotonic.h"
#include "base/number.h"
#include "bench/cores/rig.h"
#include "server/flash/flash.h"
#include "server/journal/journal.h"
#include "server/main/maintenance.h"

/* A round of one thread. */
#define TURNS_MAX 4096u
#define BYTES_MAX ((size_t)32 << 20)

#define SAMPLES      9u
#define SAMPLE_TRIPS 200u

static struct rig rig;
static uint32_t rounds;
static cpu_set_t cores;
static pthread_barrier_t barrier;
static uint64_t requests_served; /* atomic */
static struct {
	_Alignas(64) uint64_t word; /* atomic: thread 0 makes it odd, and thread 1 even */
} ball;

/* The N-th of the cores that this process may use; after the last, the first is next. */
static void
pin_to(unsigned n)
{
	cpu_set_t one;

	n %= (unsigned)CPU_COUNT(&cores);
	CPU_ZERO(&one);
	for (unsigned cpu = 0; cpu < CPU_SETSIZE; cpu++) {
		if (CPU_ISSET(cpu, &cores) && n-- == 0)
			CPU_SET(cpu, &one);
	}
	ASSERT(pthread_setaffinity_np(pthread_self(), sizeof(one), &one) == 0);
}

static void
meet(void)
{
	(void)pthread_barrier_wait(&barrier);
}

/* For thread 0, the nanoseconds of a transfer in the fastest sample; 0 without a second core. */
static double
time_transfer(unsigned id)
{
	static _Thread_local uint64_t trips;
	uint64_t best = UINT64_MAX;

	if (id > 1 || rig.settings.threads < 2 || CPU_COUNT(&cores) < 2)
		return 0;
	for (unsigned sample = 0; sample < SAMPLES; sample++) {
		uint64_t time = monotonic_ns();

		for (unsigned i = 0; i < SAMPLE_TRIPS; i++, trips++)
			while (!__sync_bool_compare_and_swap(
			    &ball.word, 2 * trips + id, 2 * trips + id + 1))
				continue;
		time = monotonic_ns() - time;
		best = time < best ? time : best;
	}
	return (double)best / (2 * SAMPLE_TRIPS);
}

static void
run_round(unsigned id)
{
	struct buffer requests = {0};
	size_t ends[TURNS_MAX + 1] = {0};
	unsigned turns = 0;
	uint64_t time;
	double before;

	for (; turns < TURNS_MAX && requests.len < BYTES_MAX; ends[++turns] = requests.len)
		client_add_batch(&rig.nodes[turns % rig.node_count].seats[id].client, &requests);
	(void)add_relaxed(&requests_served, turns * WORKLOAD_DEPTH);
	meet();
	before = time_transfer(id);
	time = monotonic_ns();
	for (unsigned i = 0; i < turns; i++)
		rig_turn(&rig.nodes[i % rig.node_count].seats[id],
		    slice_of(requests.data + ends[i], ends[i + 1] - ends[i]));
	meet();
	time = monotonic_ns() - time;
	if (id == 0)
		printf("{\"rate\": %.0f, \"transfer_ns\": [%.1f, %.1f]}\n",
		    (double)__atomic_exchange_n(&requests_served, 0, __ATOMIC_RELAXED) /
			(double)time * 1e9,
		    before, time_transfer(id));
	else
		(void)time_transfer(id);
	meet();
	buffer_fini(&requests);
}

static void *
worker_main(void *seat)
{
	const unsigned id = ((struct seat *)seat)->worker->id;

	pin_to(id);
	store_thread_join();
	store_thread_pause();
	for (unsigned turn = 0; turn < rig_warm_turns(&rig); turn++) {
		rig_warm(&rig, id);
		if (turn % 64 == 0)
			meet();
	}
	for (unsigned round = 0; round < rounds; round++)
		run_round(id);
	store_thread_resume();
	store_thread_leave();
	return NULL;
}

int
main(int argc, char **argv)
{
	struct server *server = &rig.nodes[0].server;
	pthread_t threads[RIG_WORKERS_MAX];
	struct maintain *maintain;
	unsigned count;

	rig_init(&rig, argc > 2 ? argv[2] : NULL, argv + (argc > 2 ? 3 : argc));
	count = rig.settings.threads;
	ASSERT(number_parse_u32(slice_of_string(argv[1]), &rounds));
	ASSERT(sched_getaffinity(0, sizeof(cores), &cores) == 0);
	ASSERT(pthread_barrier_init(&barrier, NULL, count) == 0);
	for (struct rig_node *n = rig.nodes; n < rig.nodes + rig.node_count; n++)
		ASSERT(maintenance_start(&maintain, n->server.store, &n->clock, NULL, NULL) == 0);
	ASSERT(server->journal == NULL || journal_start(server->journal) == 0);
	ASSERT(server->flash == NULL || flash_start(server->flash, server) == 0);
	for (unsigned i = 0; i < count; i++)
		ASSERT(pthread_create(&threads[i], NULL, worker_main, &rig.nodes[0].seats[i]) == 0);
	for (unsigned i = 0; i < count; i++)
		ASSERT(pthread_join(threads[i], NULL) == 0);
	(void)fflush(stdout);
	_Exit(0); /* the background threads still run */
}
