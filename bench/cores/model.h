/* bench/cores/model.h: records the memory accesses of threads, and replays them on simulated cores.
 *
 * record.c stands in for the runtime of the thread sanitizer. Only one thread runs at a time.
 * t/bench/simulated.c plays the threads.
 */
#ifndef BENCH_CORES_MODEL_H
#define BENCH_CORES_MODEL_H

#include <stdbool.h>
#include <stdint.h>

#define CORES_MAX 64u

enum access { PREFETCH, READ, PREFETCH_WRITE, WRITE, ATOMIC, TAKE, RELEASE };

struct event {
	uint32_t place;      /* TAKE and RELEASE: of a lock; otherwise of a cache line */
	uint32_t site;       /* the code, as an offset into the program */
	uint32_t steps : 28; /* accesses since the last event */
	uint32_t access : 3;
	uint32_t is_transfer : 1; /* the replay sets it */
};

/* The first WARM events only fill the simulated cache. */
struct trace {
	struct event *events;
	uint32_t count, warm, steps;
};

/* A cache line or a lock. */
struct place {
	uintptr_t address;
	uint32_t rank, line; /* of a lock */

	/* For the recorder. */
	const struct trace *last;
	uint64_t stamp; /* of the last event */
	bool is_written, is_shared;
};

struct recording {
	struct trace traces[CORES_MAX];
	struct place *places; /* from 1 on */
	uint32_t place_count;
};

struct costs {
	double transfer; /* ns */
	double scale;    /* of all time that a single core would need too */
};

extern struct recording recording;

/* The calling thread's accesses go to this trace, or nowhere. */
extern _Thread_local struct trace *record_trace;

void record_init(void);

/* Replays CORES traces, and prints the counts after their warm events as JSON members. */
void replay(unsigned cores, struct costs costs);

#endif
