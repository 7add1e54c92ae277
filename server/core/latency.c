/* server/core/latency.c: see latency.h.
 *
 * The history has the sums of all workers at the end of each of the last ten seconds, and of each tenth second of the last minute. A lock guards
 * it: the maintenance thread adds to it once a second, and workers that tell figures read it. */
#include "server/core/latency.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/lock.h"
#include "base/monotonic.h"
#include "server/core/worker.h"

#define SECONDS 11u /* the last ten, and where they begin */
#define TENS    7u  /* the same of the last minute */

static_assert(LATENCY_ROWS <= 64, "a bit for each row");

/* Counts wrap around; differences do not, as long as a minute has fewer answers than a 32-bit number. */
struct sums {
	uint32_t counts[LATENCY_ROWS][LATENCY_BUCKETS];
};

/* The figures of ROWS. They change only once a second, and are asked for more often. */
struct known_figures {
	uint64_t rows;
	struct latency_figures figures;
};

struct latency_history {
	struct lock lock;
	struct worker *const *workers GUARDED_BY(lock);
	uint32_t worker_count GUARDED_BY(lock); /* 0: they are not there yet, or end */
	uint64_t passed GUARDED_BY(lock);       /* seconds since the start */
	double tick GUARDED_BY(lock);           /* nanoseconds; 0 = not known yet */
	uint32_t limit GUARDED_BY(lock);        /* see latency_set_limit */
	uint64_t summed GUARDED_BY(lock);       /* a bit for each row that may have counts */
	uint64_t first_ticks, first_ns;         /* both clocks at the start */
	uint64_t generations[LATENCY_POOLS] GUARDED_BY(lock);         /* see latency_assign_pool */
	uint64_t all[LATENCY_ROWS][LATENCY_BUCKETS] GUARDED_BY(lock); /* since the start */
	struct sums seconds[SECONDS] GUARDED_BY(lock);                /* by second modulo SECONDS */
	struct sums tens[TENS] GUARDED_BY(lock); /* by tenth second modulo TENS */
	struct known_figures known[LATENCY_WINDOWS] GUARDED_BY(lock); /* the last of each window */
};

struct latency_history *
latency_history_new(void)
{
	struct latency_history *h = calloc(1, sizeof(*h));

	if (h == NULL)
		return NULL;
	lock_init(&h->lock, LOCK_LATENCY);
	h->first_ticks = latency_ticks();
	h->first_ns = monotonic_ns();
	return h;
}

void
latency_history_free(struct latency_history **history)
{
	struct latency_history *h = *history;

	*history = NULL;
	if (h == NULL)
		return;
	lock_fini(&h->lock);
	free(h);
}

/* The length of a tick in nanoseconds, by all that has passed since the start. */
static double
measure_tick(const struct latency_history *h)
{
	uint64_t ticks = latency_ticks() - h->first_ticks, ns = monotonic_ns() - h->first_ns;

	return ticks > 0 && ns > 0 ? (double)ns / (double)ticks : 1;
}

/* Tells the workers the limit in ticks. */
static void
tell_limit(struct latency_history *h) REQUIRES(h->lock)
{
	int64_t ticks = h->limit > 0 ? (int64_t)(1000.0 * h->limit / measure_tick(h)) : INT64_MAX;

	if (h->limit == 1)
		ticks = 0;
	for (uint32_t i = 0; i < h->worker_count; i++)
		store_relaxed(&h->workers[i]->tally.limit, ticks);
}

void
latency_watch(struct latency_history *h, struct worker *const *workers, uint32_t count)
{
	lock_take(&h->lock);
	h->workers = workers;
	h->worker_count = count;
	tell_limit(h);
	lock_release(&h->lock);
}

void
latency_set_limit(struct latency_history *h, uint32_t microseconds)
{
	lock_take(&h->lock);
	h->limit = microseconds;
	tell_limit(h);
	lock_release(&h->lock);
}

uint64_t
latency_microseconds(const struct latency_history *h, uint64_t ticks)
{
	return (uint64_t)((double)ticks * measure_tick(h) / 1000);
}

bool
latency_with_worker(struct latency_history *h, uint32_t number,
    void (*call)(void *context, struct worker *w), void *context)
{
	bool known;

	lock_take(&h->lock);
	known = number < h->worker_count;
	if (known)
		call(context, h->workers[number]);
	lock_release(&h->lock);
	return known;
}

/* ---------------------------------------------------------------- workers */

void
latency_note_counts(struct latencies *l, struct latency_tally *t, uint32_t bucket)
{
	store_relaxed(&l->used, load_relaxed(&l->used) | t->classes);
	while (t->classes != 0) {
		unsigned class = (unsigned)__builtin_ctzll(t->classes);

		bump_relaxed(&l->counts[class][bucket], t->counts[class]);
		t->counts[class] = 0;
		t->classes &= t->classes - 1;
	}
}

/* ---------------------------------------------------------------- each second */

/* Adds up what the workers have counted of CLASS. SUMS are the last digits of that. */
static void
sum_class(struct latency_history *h, unsigned class, uint32_t sums[LATENCY_BUCKETS])
    REQUIRES(h->lock)
{
	h->summed |= UINT64_C(1) << class;
	memset(h->known, 0, sizeof(h->known));
	for (uint32_t b = 0; b < LATENCY_BUCKETS; b++) {
		uint64_t sum = 0;

		for (uint32_t i = 0; i < h->worker_count; i++)
			sum += load_relaxed(&h->workers[i]->latencies->counts[class][b]);
		h->all[class][b] = sum;
		sums[b] = (uint32_t)sum;
	}
}

void
latency_second(struct latency_history *h)
{
	uint32_t sums[LATENCY_BUCKETS];
	uint64_t used = 0;

	lock_take(&h->lock);
	if (h->worker_count == 0) {
		lock_release(&h->lock);
		return;
	}
	h->passed++;
	memset(h->known, 0, sizeof(h->known));
	for (uint32_t i = 0; i < h->worker_count; i++)
		used |= load_relaxed(&h->workers[i]->latencies->used);
	h->tick = measure_tick(h);
	tell_limit(h);
	for (unsigned class = 0; class < LATENCY_ROWS; class ++) {
		/* The rest of the memory is never touched. */
		if ((used >> class & 1) == 0)
			continue;
		sum_class(h, class, sums);
		memcpy(h->seconds[h->passed % SECONDS].counts[class], sums, sizeof(sums));
		if (h->passed % 10 == 0)
			memcpy(h->tens[h->passed / 10 % TENS].counts[class], sums, sizeof(sums));
	}
	lock_release(&h->lock);
}

/* Makes all windows of ROW begin now. */
static void
forget(struct latency_history *h, unsigned row) REQUIRES(h->lock)
{
	uint32_t sums[LATENCY_BUCKETS];

	sum_class(h, row, sums);
	for (unsigned i = 0; i < SECONDS; i++)
		memcpy(h->seconds[i].counts[row], sums, sizeof(sums));
	for (unsigned i = 0; i < TENS; i++)
		memcpy(h->tens[i].counts[row], sums, sizeof(sums));
}

uint64_t
latency_recent_p99(struct latency_history *h)
{
	const uint64_t classes = (UINT64_C(1) << LATENCY_CLASSES) - 1;
	struct latency_figures f;

	latency_figures_of(h,
	    classes & ~(UINT64_C(1) << LATENCY_CLASS(LATENCY_TEXT, LATENCY_OTHER)), LATENCY_10, &f);
	return f.count > 0 ? f.p99 : 0;
}

void
latency_assign_pool(struct latency_history *h, unsigned slot, uint64_t generation)
{
	ASSERT(slot < LATENCY_POOLS);
	lock_take(&h->lock);
	if (h->generations[slot] != generation)
		forget(h, LATENCY_POOL(slot));
	h->generations[slot] = generation;
	lock_release(&h->lock);
}

/* ---------------------------------------------------------------- telling */

/* Where a window begins; NULL = at the start of the server. Sums from before the start are 0. */
static const struct sums *
begin_of(const struct latency_history *h, enum latency_window window) REQUIRES(h->lock)
{
	if (window == LATENCY_1)
		return &h->seconds[(h->passed + SECONDS - 1) % SECONDS];
	if (window == LATENCY_10)
		return &h->seconds[(h->passed + SECONDS - 10) % SECONDS];
	if (window == LATENCY_60)
		return &h->tens[(h->passed / 10 + TENS - 6) % TENS];
	return NULL;
}

/* Adds to COUNTS what was counted of CLASS in a window that ends with the last second that is over. */
static void
count_window(const struct latency_history *h, unsigned class, enum latency_window window,
    uint64_t counts[LATENCY_BUCKETS]) REQUIRES(h->lock)
{
	const uint32_t *end = h->seconds[h->passed % SECONDS].counts[class];
	const struct sums *begin = begin_of(h, window);

	for (uint32_t b = 0; b < LATENCY_BUCKETS; b++)
		counts[b] +=
		    begin != NULL ? (uint32_t)(end[b] - begin->counts[class][b]) : h->all[class][b];
}

static void
set_quantiles(struct latency_figures *f, const uint64_t counts[LATENCY_BUCKETS], double tick)
{
	static const double shares[] = {0.5, 0.9, 0.99, 0.999, 0.9999};
	uint64_t *const quantiles[] = {&f->p50, &f->p90, &f->p99, &f->p999, &f->p9999};
	uint64_t seen = counts[0];
	uint32_t b = 0;

	for (size_t i = 0; i < sizeof(shares) / sizeof(shares[0]); i++) {
		while (b < LATENCY_BUCKETS - 1 && (double)seen < shares[i] * (double)f->count)
			seen += counts[++b];
		*quantiles[i] = (uint64_t)(latency_middle(b) * tick);
	}
}

void
latency_figures(struct latency_history *h, unsigned class, enum latency_window window,
    struct latency_figures *f)
{
	ASSERT(class < LATENCY_CLASSES);
	latency_figures_of(h, UINT64_C(1) << class, window, f);
}

static struct latency_figures
compute_figures(const struct latency_history *h, uint64_t rows, enum latency_window window)
    REQUIRES(h->lock)
{
	uint64_t counts[LATENCY_BUCKETS] = {0};
	struct latency_figures f = {0};
	double ticks = 0;

	for (uint64_t rest = rows; rest != 0; rest &= rest - 1)
		count_window(h, (unsigned)__builtin_ctzll(rest), window, counts);
	for (uint32_t b = 0; rows != 0 && b < LATENCY_BUCKETS; b++) {
		if (counts[b] == 0)
			continue;
		f.count += counts[b];
		ticks += (double)counts[b] * latency_middle(b);
	}
	if (f.count == 0)
		return f;
	f.total = ticks * h->tick < 0x1p64 ? (uint64_t)(ticks * h->tick) : UINT64_MAX;
	set_quantiles(&f, counts, h->tick);
	return f;
}

void
latency_figures_of(
    struct latency_history *h, uint64_t rows, enum latency_window window, struct latency_figures *f)
{
	ASSERT(rows >> LATENCY_ROWS == 0 && window < LATENCY_WINDOWS);
	lock_take(&h->lock);
	rows &= h->summed;
	if (h->known[window].rows != rows)
		h->known[window] = (struct known_figures){rows, compute_figures(h, rows, window)};
	*f = h->known[window].figures;
	lock_release(&h->lock);
}
