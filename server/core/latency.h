/* server/core/latency.h: how long clients wait: from the moment at which a worker finds their bytes until it hands their answers to the
 * kernel. What waits in the kernel before that is not in it.
 *
 * Executors count what they answer in the tally of their worker, a few instructions for a whole pipeline. When answers leave, the tally goes
 * into histograms, with the time of this turn. Requests that other nodes answer have a time of their own.
 *
 * Times are ticks of the processor's counter, which runs evenly and is read without a call (Intel SDM vol. 3, "Invariant TSC"; Arm ARM,
 * CNTVCT_EL0). Each second a thread compares it with the clock of the system, and copies the histograms, so that those of the last seconds can be
 * told apart.
 */
#ifndef SERVER_CORE_LATENCY_H
#define SERVER_CORE_LATENCY_H

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#include "base/atomics.h"
#include "base/monotonic.h"

enum latency_kind {
#define LATENCY(symbol, name, text) LATENCY_##symbol,
#include "server/core/tbl/latencies.h"
#undef LATENCY
	LATENCY_KINDS
};

enum latency_protocol {
	LATENCY_TEXT,
	LATENCY_META,
	LATENCY_BINARY,
	LATENCY_RESP,
	LATENCY_PROTOCOLS
};

/* What is counted apart: a kind of a protocol. */
#define LATENCY_CLASSES ((unsigned)LATENCY_PROTOCOLS * (unsigned)LATENCY_KINDS)
#define LATENCY_CLASS(protocol, kind)                                                              \
	((unsigned)(protocol) * (unsigned)LATENCY_KINDS + (unsigned)(kind))

/* Each class has a histogram, a *row*. The sampled reads of each pool (server/stats/pools.h) have one
 * too, and are counted like a class. */
#define LATENCY_POOLS      17u
#define LATENCY_POOL(slot) (LATENCY_CLASSES + (slot))
#define LATENCY_ROWS       (LATENCY_CLASSES + LATENCY_POOLS)

/* Answers that are about to leave. The worker's thread alone.
 *
 * The counters of the worker tell how many keys were read: HITS and MISSED are what they were when answers last left, and READS is the class of those
 * since then. All else is in COUNTS. */
struct latency_tally {
	uint64_t begun; /* when the worker found what it works on, in ticks */

	/* For the slow log. A request that takes more than LIMIT ticks is told there (front_hooks.slow); MARK is when the worker was done with
	 * what it did last, and OPEN says for how many connections it is in the middle of a request. */
	int64_t limit; /* atomic: latency_set_limit writes it */
	uint64_t mark;
	uint32_t open;

	uint64_t hits, missed;
	unsigned reads;     /* class of the hits; that of the misses is the next one */
	uint64_t *hits_row; /* the histogram of READS */
	uint64_t classes;   /* a bit for each that COUNTS has any of */
	uint32_t counts[LATENCY_ROWS];
};

/* Each doubling of a time is cut into so many equal buckets. */
#define LATENCY_SUB_BITS 3u
#define LATENCY_SUB      (1u << LATENCY_SUB_BITS)
#define LATENCY_BUCKETS  (64u * LATENCY_SUB)

/* The histograms of a worker. Its thread writes them, others read them. */
struct latencies {
	uint64_t used; /* atomic: a bit for each class that may have any */
	uint64_t counts[LATENCY_ROWS][LATENCY_BUCKETS]; /* atomic */
};

static inline uint64_t
latency_ticks(void)
{
#if defined(__x86_64__)
	return __builtin_ia32_rdtsc(); /* as __rdtsc(), without the 0.3 seconds that <x86intrin.h> takes to compile */
#elif defined(__aarch64__)
	uint64_t ticks;

	__asm__ volatile("mrs %0, cntvct_el0" : "=r"(ticks));
	return ticks;
#else
	return monotonic_ns();
#endif
}

/* Exponent and first bits of the fraction of a number (IEEE 754, binary32) are its bucket: few instructions find them. A time below 0, which counters
 * of two processors may give, counts as if it was above. */
static inline uint32_t
latency_bucket(uint64_t ticks)
{
	const uint32_t bias = 127, fraction = 23;
	float number = (float)(int64_t)ticks;
	uint32_t bits;

	memcpy(&bits, &number, sizeof(bits));
	return ((bits >> (fraction - LATENCY_SUB_BITS)) - (bias << LATENCY_SUB_BITS)) %
	    LATENCY_BUCKETS;
}

/* The middle of a bucket, in ticks. */
static inline double
latency_middle(uint32_t bucket)
{
	return (1 + (bucket % LATENCY_SUB + 0.5) / LATENCY_SUB) *
	    (double)(UINT64_C(1) << bucket / LATENCY_SUB);
}

/* N requests of CLASS are answered. */
static inline void
latency_count(struct latency_tally *t, unsigned class, uint32_t n)
{
	t->counts[class] += n;
	t->classes |= UINT64_C(1) << class;
}

/* The answers that T counts leave after so many ticks as BUCKET says. */
void latency_note_counts(struct latencies *l, struct latency_tally *t, uint32_t bucket);

/* N answers of CLASS leave, which were asked for at BEGUN, in an earlier turn. */
static inline void
latency_note_late(struct latencies *l, unsigned class, uint64_t begun, uint32_t n)
{
	uint64_t *count = &l->counts[class][latency_bucket(latency_ticks() - begun)];

	store_relaxed(&l->used, load_relaxed(&l->used) | UINT64_C(1) << class);
	bump_relaxed(count, n);
}

/* ---------------------------------------------------------------- what is known of the last seconds */

/* The times that are told, in seconds; 0 = since the start. */
enum latency_window { LATENCY_ALL, LATENCY_1, LATENCY_10, LATENCY_60, LATENCY_WINDOWS };

/* What is told of a class: nanoseconds, to an eighth of the value. */
struct latency_figures {
	uint64_t count;
	uint64_t p50, p90, p99, p999, p9999;
	uint64_t total; /* of all requests */
};

struct latency_history;
struct worker;

/* NULL where memory is out. */
struct latency_history *latency_history_new(void);
void latency_history_free(struct latency_history **history);

/* There are COUNT workers from now on; 0 = they are about to end. */
void latency_watch(struct latency_history *h, struct worker *const *workers, uint32_t count);

/* Requests are slow that take more than so many microseconds; 0: none is. With 1, all are, because
 * it stands for Redis' threshold of 0. Any thread. */
void latency_set_limit(struct latency_history *h, uint32_t microseconds);

/* Returns how long so many ticks are, in microseconds. Any thread. */
uint64_t latency_microseconds(const struct latency_history *h, uint64_t ticks);

/* Calls CALL with the worker NUMBER of those, which does not end meanwhile. False where there is none of that number. For the
 * maintenance thread, which begins before the workers and ends after them. Calls never overlap. */
bool latency_with_worker(struct latency_history *h, uint32_t number,
    void (*call)(void *context, struct worker *w), void *context);

/* A second has passed: the maintenance thread alone. */
void latency_second(struct latency_history *h);

/* Tells of CLASS in a window; COUNT is 0 where there was nothing. Any thread. */
void latency_figures(struct latency_history *h, unsigned class, enum latency_window window,
    struct latency_figures *f);

/* The same for several ROWS together, with a bit for each. */
void latency_figures_of(struct latency_history *h, uint64_t rows, enum latency_window window,
    struct latency_figures *f);

/* Returns the p99 of the last ten seconds in nanoseconds, or 0 if there were no requests. It leaves
 * out the class of `stats`, so that monitoring does not measure itself. Any thread. */
uint64_t latency_recent_p99(struct latency_history *h);

/* The pool GENERATION has SLOT. If another pool had it, empties its windows but LATENCY_ALL. Any
 * thread. */
void latency_assign_pool(struct latency_history *h, unsigned slot, uint64_t generation);

#endif
