/* bench/cores/replay.c: the simulated cores. See model.h; bench/README.md describes the model.
 *
 * The core with the earliest clock executes its next event. All times are in nanoseconds.
 */
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "bench/cores/model.h"

/* Fitted to one real thread. */
#define STEP_NS   0.3
#define ATOMIC_NS 3.0
#define MISS_NS   30.0

#define CACHE_LINES 16384u /* of each core, direct-mapped */
#define HOT_SHARE   2000u  /* a hot line has more than one in so many of all transfers */

struct core {
	struct trace *trace;
	uint32_t next; /* event */
	bool is_releasing;
	double now, began;
	double stored;       /* when its writes so far are complete */
	struct core *behind; /* in the queue of a lock */
	struct slot {
		uint32_t line;
		double ready;
	} cache[CACHE_LINES];
};

struct state {
	/* A line. */
	uint64_t holders;    /* a bit for each core whose copy is valid, if it still has it */
	struct core *writer; /* the holder, if it has written the line */
	double busy_until;
	uint32_t transfers;

	/* A lock. */
	struct core *owner, *first_waiter, *last_waiter;
	double taken_at, held, waited;
	uint32_t takes, site;
};

static struct core cores[CORES_MAX];
static struct state *states;
static struct costs costs;

/* The cores that can run, as a binary heap by their clocks. */
static struct core *heap[CORES_MAX + 1];
static unsigned heap_size;

static void
heap_push(struct core *c)
{
	unsigned i = ++heap_size;

	for (; i > 1 && heap[i / 2]->now > c->now; i /= 2)
		heap[i] = heap[i / 2];
	heap[i] = c;
}

static struct core *
heap_pop(void)
{
	struct core *first = heap[1], *last = heap[heap_size--];
	unsigned i = 1;

	for (unsigned child = 2; child <= heap_size; i = child, child *= 2) {
		child += child < heap_size && heap[child + 1]->now < heap[child]->now;
		if (heap[child]->now >= last->now)
			break;
		heap[i] = heap[child];
	}
	heap[i] = last;
	return first;
}

static bool
is_counted(const struct core *c)
{
	return c->next >= c->trace->warm;
}

static bool
is_cached(uint64_t holders, uint32_t line)
{
	for (; holders != 0; holders &= holders - 1)
		if (cores[__builtin_ctzll(holders)].cache[line % CACHE_LINES].line == line)
			return true;
	return false;
}

/* Returns when C has LINE. A written line moves as a whole, even to a reader. */
static double
fetch(struct core *c, struct event *e, uint32_t line, bool writes)
{
	const uint64_t self = UINT64_C(1) << (c - cores);
	struct state *s = &states[line];
	struct slot *slot = &c->cache[line % CACHE_LINES];
	const bool has_copy = is_cached(s->holders & self, line);
	const bool takes = writes || s->writer != NULL;

	if (takes && is_cached(s->holders & ~self, line)) {
		slot->ready = s->busy_until = fmax(c->now, s->busy_until) + costs.transfer;
		e->is_transfer = is_counted(c);
		s->transfers += is_counted(c);
		s->writer = NULL;
	} else if (!has_copy) {
		slot->ready = c->now + MISS_NS * costs.scale;
		s->writer = NULL;
	}
	slot->line = line;
	s->holders = takes ? self : s->holders | self;
	if (writes)
		s->writer = c;
	return fmax(c->now, slot->ready);
}

/* Prefetches and plain writes do not stall a core, but an atomic operation waits for the writes. */
static void
touch(struct core *c, struct event *e, uint32_t line)
{
	const double ready = fetch(c, e, line, e->access >= PREFETCH_WRITE);

	if (e->access == READ)
		c->now = ready;
	else if (e->access == WRITE)
		c->stored = fmax(c->stored, ready);
	else if (e->access > WRITE)
		c->now = fmax(c->stored, ready) + ATOMIC_NS * costs.scale;
}

/* False if C has to wait. */
static bool
take(struct core *c, struct event *e)
{
	struct state *lock = &states[e->place];

	if (lock->owner != NULL && lock->owner != c) {
		*(lock->first_waiter != NULL ? &lock->last_waiter->behind : &lock->first_waiter) =
		    c;
		lock->last_waiter = c;
		c->behind = NULL;
		return false;
	}
	lock->owner = c;
	lock->taken_at = c->now;
	lock->takes += is_counted(c);
	lock->site = e->site;
	touch(c, e, recording.places[e->place].line);
	return true;
}

static void
release(struct core *c, struct event *e)
{
	struct state *lock = &states[e->place];
	struct core *next = lock->first_waiter;

	ASSERT(lock->owner == c);
	lock->held += is_counted(c) ? c->now - lock->taken_at : 0;
	lock->owner = next;
	if (next == NULL)
		return;
	lock->first_waiter = next->behind;
	lock->waited += is_counted(next) ? c->now - next->now : 0;
	next->now = c->now;
	heap_push(next);
}

/* False if C waits for a lock. */
static bool
step(struct core *c)
{
	struct event *e = &c->trace->events[c->next];

	if (e->access == TAKE && !take(c, e))
		return false;
	if (e->access < TAKE)
		touch(c, e, e->place);
	if (e->access == RELEASE && !c->is_releasing) {
		/* The lock is free only after the writes under it, and others may come meanwhile. */
		touch(c, e, recording.places[e->place].line);
		return c->is_releasing = true;
	}
	if (e->access == RELEASE)
		release(c, e);
	c->is_releasing = false;
	if (++c->next == c->trace->warm)
		c->began = c->now;
	c->now += e[1].steps * STEP_NS * costs.scale;
	return true;
}

/* ---------------------------------------------------------------- results */

static int
compare_keys(const void *a, const void *b)
{
	return (*(const uint64_t *)a > *(const uint64_t *)b) -
	    (*(const uint64_t *)a < *(const uint64_t *)b);
}

/* Prints [line, site, transfers]. The line is 0 unless it is hot. */
static void
print_transfers(unsigned count)
{
	size_t total = 0, n = 0;
	uint64_t *keys;

	for (uint32_t id = 1; id <= recording.place_count; id++)
		total += states[id].transfers;
	ASSERT((keys = calloc(total + 1, sizeof(*keys))) != NULL);
	for (const struct trace *t = recording.traces; t < recording.traces + count; t++)
		for (const struct event *e = t->events; e < t->events + t->count; e++) {
			const uint64_t line =
			    e->access >= TAKE ? recording.places[e->place].line : e->place;

			if (e->is_transfer)
				keys[n++] =
				    (states[line].transfers > total / HOT_SHARE ? line << 32 : 0) |
				    e->site;
		}
	qsort(keys, n, sizeof(*keys), compare_keys);
	printf("\"transfers\": [");
	for (size_t i = 0, first = 0; i < n; i++) {
		if (keys[i] == keys[i + 1])
			continue;
		printf("%s[%u, %u, %zu]", first > 0 ? ", " : "", (uint32_t)(keys[i] >> 32),
		    (uint32_t)keys[i], i + 1 - first);
		first = i + 1;
	}
	printf("], ");
	free(keys);
}

/* Prints [rank, site, takes, time held, time waited]. */
static void
print_locks(void)
{
	const char *comma = "";

	printf("\"locks\": [");
	for (uint32_t id = 1; id <= recording.place_count; id++) {
		const struct state *s = &states[id];

		if (s->takes == 0)
			continue;
		printf("%s[%u, %u, %u, %.0f, %.0f]", comma, recording.places[id].rank, s->site,
		    s->takes, s->held, s->waited);
		comma = ", ";
	}
	printf("], ");
}

void
replay(unsigned count, struct costs given)
{
	double time = 0;

	costs = given;
	ASSERT((states = calloc(recording.place_count + 1, sizeof(*states))) != NULL);
	for (unsigned i = 0; i < count; i++) {
		cores[i].trace = &recording.traces[i];
		heap_push(&cores[i]);
	}
	while (heap_size > 0) {
		struct core *c = heap_pop();

		if (step(c) && c->next < c->trace->count)
			heap_push(c);
	}
	for (const struct core *c = cores; c < cores + count; c++) {
		ASSERT(c->next == c->trace->count);
		time += (c->now - c->began) / count;
	}
	/* The cores count at slightly different times, which must not beat a line or a lock. */
	for (const struct state *s = states; s <= states + recording.place_count; s++)
		time = fmax(time, fmax(s->held, s->transfers * costs.transfer));
	print_transfers(count);
	print_locks();
	printf("\"ns\": %.0f", time);
	free(states);
}
