/* t/bench/simulated.c: records a workload and replays it on simulated cores, for bench/sharing.
 *
 *	simulated TRANSFER_NS SCALE WORKLOAD [SERVER OPTION...]
 *
 * The workers are threads that take turns in a fixed order, on a virtual clock. After each turn, the
 * same thread does the work of the background threads, which is not recorded. Of two nodes, only
 * the first is recorded.
 */
#include <malloc.h>
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <time.h>

#include "base/monotonic.h"
#include "bench/cores/model.h"
#include "bench/cores/rig.h"
#include "server/journal/impl.h"

#define TURN_NS   (WORKLOAD_DEPTH * 200u)
#define SECOND_NS 1000000000u

/* Turns that are counted: of each worker, and of all together. As many are recorded before them. */
#define TURNS_EACH 32u
#define TURNS_ALL  1024u

#define SETTLE_ROUNDS 256u

static struct rig rig;
static unsigned turns;
static uint64_t now_ns = SECOND_NS, maintenance_ms;
static sem_t batons[RIG_WORKERS_MAX], finished;

/* Replace the functions of libc. Some work goes on until its time is over, so the clock never rests. */
int
clock_gettime(clockid_t clock, struct timespec *now) /* NOLINT */
{
	struct trace *trace = record_trace;

	record_trace = NULL;
	(void)clock;
	now_ns++;
	*now = (struct timespec){
	    1800000000 + (time_t)(now_ns / SECOND_NS), (long)(now_ns % SECOND_NS)};
	record_trace = trace;
	return 0;
}

ssize_t
getrandom(void *to, size_t n, unsigned flags) /* NOLINT */
{
	(void)flags;
	memset(to, 'r', n);
	return (ssize_t)n;
}

static void
wake_maintenance(void *context)
{
	(void)context;
	maintenance_ms = 0;
}

static void
work_in_background(void)
{
	const bool is_due = monotonic_ms() >= maintenance_ms;
	struct journal *j = rig.nodes[0].server.journal;

	while (j != NULL && (writer_step(j) || syncer_step(j)))
		continue;
	store_thread_resume();
	for (unsigned i = rig.node_count; is_due && i-- > 0;) {
		store_clock_set(rig.nodes[i].server.store, clock_tick(&rig.nodes[i].clock));
		maintenance_ms = monotonic_ms() + store_maintenance(rig.nodes[i].server.store);
	}
	store_thread_pause();
}

/* A run lasts less than a second, which is too short for the ghost table to reach its size. */
static void
settle(void)
{
	for (unsigned round = 0; round < SETTLE_ROUNDS; round++) {
		maintenance_ms = 0;
		work_in_background();
	}
}

static void
record_turn(unsigned id)
{
	for (unsigned i = 0; i < rig.node_count; i++) {
		struct seat *seat = &rig.nodes[i].seats[id];
		struct buffer requests = {0};

		client_add_batch(&seat->client, &requests);
		record_trace = i == 0 ? &recording.traces[id] : NULL;
		rig_turn(seat, buffer_bytes(&requests));
		record_trace = NULL;
		buffer_fini(&requests);
	}
}

static void *
worker_main(void *baton)
{
	const unsigned id = (unsigned)((sem_t *)baton - batons), warm = rig_warm_turns(&rig);

	for (unsigned turn = 0; turn < warm + 2 * turns; turn++) {
		ASSERT(sem_wait(baton) == 0);
		if (turn == 0) {
			store_thread_join();
			store_thread_pause();
		}
		if (turn == warm - turns && id == 0)
			settle();
		if (turn == warm + turns)
			recording.traces[id].warm = recording.traces[id].count;
		if (turn < warm)
			rig_warm(&rig, id);
		else
			record_turn(id);
		now_ns += TURN_NS;
		work_in_background();
		ASSERT(sem_post(&batons[(id + 1) % rig.settings.threads]) == 0);
	}
	ASSERT(sem_post(&finished) == 0);
	for (;;)
		(void)pause(); /* its thread-local state stays in use */
}

int
main(int argc, char **argv)
{
	pthread_t thread;

	/* As on a machine with so many cores, no two workers share an arena. */
	ASSERT(mallopt(M_ARENA_MAX, 2 * RIG_WORKERS_MAX) == 1);
	rig_init(&rig, argc > 3 ? argv[3] : NULL, argv + (argc > 3 ? 4 : argc));
	record_init();
	turns = TURNS_ALL / rig.settings.threads;
	turns = turns > TURNS_EACH ? turns : TURNS_EACH;
	for (unsigned i = 0; i < rig.node_count; i++)
		store_waker_set(rig.nodes[i].server.store, wake_maintenance, NULL);
	ASSERT(sem_init(&finished, 0, 0) == 0);
	for (unsigned i = 0; i < rig.settings.threads; i++)
		ASSERT(sem_init(&batons[i], 0, 0) == 0 &&
		    pthread_create(&thread, NULL, worker_main, &batons[i]) == 0);
	ASSERT(sem_post(&batons[0]) == 0);
	for (unsigned i = 0; i < rig.settings.threads; i++)
		ASSERT(sem_wait(&finished) == 0);
	printf("{\"requests\": %u, ", turns * WORKLOAD_DEPTH * rig.settings.threads);
	replay(rig.settings.threads, (struct costs){strtod(argv[1], NULL), strtod(argv[2], NULL)});
	printf("}\n");
	return 0;
}
