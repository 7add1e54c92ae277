/* server/stats/pools.c: `stats pools`. The store counts everything but latency; see pools.h. */
#include "server/stats/pools.h"

#include <stdio.h>

#include "server/settings/flash_pools.h"
#include "server/settings/settings.h"
#include "server/stats/impl.h"
#include "slab/flash/stubs.h"
#include "slab/quota.h"

static_assert(LATENCY_POOLS == QUOTA_SLOTS, "each pool has a histogram");

#define RATIO_SIZE 32u

/* ---------------------------------------------------------------- latency */

static __attribute__((noinline)) void
sample_by_pool(struct conn *c, const struct store_key *keys, unsigned n, uint64_t missed)
{
	struct worker *w = c->worker;
	struct hotkeys *h = &w->hotkeys;

	ASSERT(h->skip < 0 && h->distance > 0);
	for (unsigned i = n - (unsigned)-h->skip; i < n; i += h->distance)
		latency_count(&w->tally, LATENCY_POOL(quota_slot(w->store, &keys[i])), h->distance);
	hotkeys_sample(h, keys, n, HOTKEYS_READ, missed);
}

/* Both calls are tail calls, so a server without pools saves no register here. */
__attribute__((noinline)) void
pools_sample_reads(struct conn *c, const struct store_key *keys, unsigned n, uint64_t missed)
{
	struct worker *w = c->worker;

	if (likely(quota_rules(w->store) == NULL) || c->inner)
		hotkeys_sample(&w->hotkeys, keys, n, HOTKEYS_READ, missed);
	else
		sample_by_pool(c, keys, n, missed);
}

void
pools_sample_forwarded(struct worker *w, struct slice key, uint64_t begun, uint32_t reads)
{
	const struct quota_rules *rules = quota_rules(w->store);

	if (rules != NULL)
		latency_note_late(
		    w->latencies, LATENCY_POOL(quota_match(rules, key)), begun, reads);
}

void
pools_second(struct server *server)
{
	struct quota_stats pool;

	for (unsigned slot = 1; slot < QUOTA_SLOTS; slot++)
		if (quota_stats(server->store, slot, &pool))
			latency_assign_pool(server->latency, slot, pool.generation);
}

static uint64_t
rows_of_all_reads(void)
{
	uint64_t rows = 0;

	for (unsigned protocol = 0; protocol < LATENCY_PROTOCOLS; protocol++)
		rows |= UINT64_C(1) << LATENCY_CLASS(protocol, LATENCY_GET_HIT) |
		    UINT64_C(1) << LATENCY_CLASS(protocol, LATENCY_GET_MISS) |
		    UINT64_C(1) << LATENCY_CLASS(protocol, LATENCY_FORWARDED_READ);
	return rows;
}

/* Without a table, nothing is sampled: all reads belong to the default pool. */
static struct latency_figures
latency_of(const struct server *server, unsigned slot, uint64_t generation)
{
	const bool is_sampled = quota_rules(server->store) != NULL;
	struct latency_figures f;

	if (slot > 0)
		latency_assign_pool(server->latency, slot, generation);
	latency_figures_of(server->latency,
	    is_sampled ? UINT64_C(1) << LATENCY_POOL(slot) : rows_of_all_reads(), LATENCY_60, &f);
	return f;
}

/* ---------------------------------------------------------------- stats pools */

/* PART / WHOLE with so many DIGITS; 0 if WHOLE is 0. */
static struct slice
ratio(char text[RATIO_SIZE], uint64_t part, uint64_t whole, int digits)
{
	(void)snprintf(
	    text, RATIO_SIZE, "%.*f", digits, whole > 0 ? (double)part / (double)whole : 0.0);
	return slice_of_string(text);
}

static struct slice
setting(char text[QUOTA_VALUE_SIZE], const struct quota_pool *pool, enum quota_setting which)
{
	const size_t len = quota_setting_print(pool, which, text);

	return slice_of(len > 0 ? text : NULL, len);
}

static void
tell_pool(struct stats_sink *sink, const struct server *server, unsigned slot,
    const struct quota_stats *s)
{
	const struct stats_label name = {"pool", slice_of_string(s->pool.name)}, *label = &name;
	const struct latency_figures latency = latency_of(server, slot, s->generation);
	struct quota_pool pool = s->pool;
	char text[QUOTA_VALUE_SIZE];

	pool.has_eviction = true;
	pool.eviction = s->eviction;
#include "server/stats/tbl/stats_pools.h"
	if (server->flash == NULL)
		return;
	STAT(flash, GAUGE, "flag", flash_pool_is_eligible(&pool, s->eviction),
	    "1 if the pool moves values to flash");
	STAT(flash_items, GAUGE, "items", store_stubs_in(server->store, slot),
	    "items of the pool whose values are on flash");
}

void
stats_pools(struct conn *c, struct stats_sink *sink)
{
	struct quota_stats s;

	ASSERT(worker_is_own(c->worker));
	for (unsigned slot = 0; slot < QUOTA_SLOTS; slot++)
		if (quota_stats(c->worker->store, slot, &s))
			tell_pool(sink, c->worker->server, slot, &s);
}
