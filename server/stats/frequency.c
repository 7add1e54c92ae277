/* server/stats/frequency.c: see frequency.h.
 *
 * A key has one of the WAYS counters of its set. A key without a counter wears down the lowest, and
 * takes it over at 0, so a flood of rare keys does not displace a busy one.
 *
 *	counter   [the first half of the key's hash 32][count 32]
 *
 * latency_with_worker runs one writer at a time. Readers need only one whole counter.
 */
#include "server/stats/frequency.h"

#include <stdlib.h>
#include <sys/param.h>

#include "server/core/server.h"
#include "server/core/worker.h"

#define SETS      1024u
#define WAYS      4u
#define HALF_LIFE 60u /* seconds */

struct frequencies {
	uint32_t halved_at;            /* on the store's clock */
	uint64_t counters[SETS][WAYS]; /* atomic */
};

struct frequencies *
frequencies_new(void)
{
	return calloc(1, sizeof(struct frequencies));
}

void
frequencies_free(struct frequencies **frequencies)
{
	free(*frequencies);
	*frequencies = NULL;
}

static uint32_t
count_of(uint64_t counter)
{
	return (uint32_t)counter;
}

static bool
is_for(uint64_t counter, uint64_t hash)
{
	return counter >> 32 == hash >> 32;
}

/* A key's first sample may be chance, so it counts once, however many USES it stands for. */
static void
add_sample(void *context, uint64_t hash, uint32_t uses)
{
	struct frequencies *f = context;
	uint64_t *set = f->counters[hash % SETS], *lowest = set;

	for (unsigned i = 0; i < WAYS; i++) {
		if (is_for(set[i], hash)) {
			store_relaxed(&set[i], set[i] + MIN(uses, UINT32_MAX - count_of(set[i])));
			return;
		}
		if (count_of(set[i]) < count_of(*lowest))
			lowest = &set[i];
	}
	store_relaxed(lowest, count_of(*lowest) > uses ? *lowest - uses : hash >> 32 << 32 | 1);
}

static void
halve(struct frequencies *f)
{
	for (unsigned set = 0; set < SETS; set++)
		for (uint64_t *c = f->counters[set]; c < f->counters[set] + WAYS; c++)
			store_relaxed(c, *c - count_of(*c) + count_of(*c) / 2);
}

static void
add_worker(void *context, struct worker *w)
{
	struct frequencies *f = context;
	const uint32_t now = store_clock(w->store);

	if (now - f->halved_at >= HALF_LIFE) {
		halve(f);
		f->halved_at = now;
	}
	hotkeys_uses(&w->hotkeys, add_sample, f);
}

void
frequencies_update(struct server *server)
{
	uint32_t number = 0;

	while (latency_with_worker(server->latency, number, add_worker, server->frequencies))
		number++;
}

uint32_t
frequencies_count(const struct frequencies *f, uint64_t hash)
{
	for (unsigned i = 0; i < WAYS; i++) {
		const uint64_t counter = load_relaxed(&f->counters[hash % SETS][i]);

		if (is_for(counter, hash))
			return count_of(counter);
	}
	return 0;
}
