/* ringctl/commands/forecast.c: see forecast.h. */
#include "ringctl/commands/forecast.h"

#include <math.h>

#include "base/assert.h"

/* Pages are never filled exactly, so writes fail a little below a limit. */
#define USABLE 0.98

/* ---------------------------------------------------------------- limits */

static enum store_eviction
policy_of(const struct forecast_node *n, unsigned i)
{
	return n->table->pools[i].has_eviction ? n->table->pools[i].eviction : n->eviction;
}

static void
evict(struct forecast *f, const struct forecast_node *n, unsigned i, double bytes)
{
	if (bytes <= 0)
		return;
	ASSERT(n->pools[i].bytes > 0);
	f->evicted += n->pools[i].items * bytes / n->pools[i].bytes;
	f->is_upper_bound |= !eviction_takes_any(policy_of(n, i));
}

static void
check_room(struct forecast *f, unsigned pool, struct forecast_content fixed, uint64_t limit)
{
	const double missing = fixed.bytes - USABLE * (double)limit;

	if (missing <= f->missing)
		return;
	f->missing = missing;
	f->pool = pool;
	f->pool_limit = limit;
	f->pool_items = fixed.items;
	f->pool_bytes = fixed.bytes;
}

struct forecast
forecast_of(const struct forecast_node *n)
{
	double spare[QUOTA_POOLS_MAX] = {0}, all_spare = 0, excess = -(double)n->limit;
	struct forecast_content fixed = {0};
	struct forecast f = {0};

	for (unsigned i = 0; i < n->table->count; i++) {
		const uint64_t max = quota_pool_max(&n->table->pools[i], n->limit);
		const uint64_t min = quota_pool_min(&n->table->pools[i], n->limit);
		const bool evicts = policy_of(n, i) != STORE_EVICT_NONE;
		double kept = n->pools[i].bytes;

		if (evicts || n->pools[i].has_newcomers)
			kept = fmin(kept, (double)max);
		evict(&f, n, i, n->pools[i].bytes - kept);
		excess += kept;
		if (evicts) {
			spare[i] = fmax(kept - (double)min, 0);
			all_spare += spare[i];
		} else {
			check_room(&f, i, n->pools[i], max);
			fixed.items += n->pools[i].items;
			fixed.bytes += kept;
		}
	}
	check_room(&f, 0, fixed, n->limit);
	for (unsigned i = 0; all_spare > 0 && i < n->table->count; i++)
		evict(&f, n, i, spare[i] * fmin(excess / all_spare, 1));
	return f;
}

/* ---------------------------------------------------------------- prefixes */

static bool
covers(const struct quota_pool *p, const struct quota_pool *other)
{
	return p->prefix_len <= other->prefix_len &&
	    memcmp(p->prefix, other->prefix, p->prefix_len) == 0;
}

/* Returns the pool of T, other than EXCEPT, that gets the keys with the prefix of P. */
static unsigned
owner_in(const struct quota_table *t, const struct quota_pool *p, const struct quota_pool *except)
{
	unsigned best = 0;

	for (unsigned i = 1; i < t->count; i++)
		if (&t->pools[i] != except && covers(&t->pools[i], p) &&
		    t->pools[i].prefix_len > t->pools[best].prefix_len)
			best = i;
	return best;
}

const struct quota_pool *
forecast_new_prefix(const struct quota_table *now, const struct quota_table *next)
{
	for (unsigned i = 1; i < next->count; i++) {
		const struct quota_pool *p = &next->pools[i];
		const struct quota_pool *was = quota_table_find(now, slice_of_string(p->name));

		if (was == NULL || !covers(was, p) || !covers(p, was))
			return p;
	}
	return NULL;
}

static void
add_share(struct forecast_content *to, struct forecast_content from, double share)
{
	to->items += share * from.items;
	to->bytes += share * from.bytes;
}

/* FRESH takes BYTES from the pool with the next shorter prefix, less what longer prefixes have. */
static void
fill_fresh(struct forecast_node *n, const struct quota_pool *fresh, double bytes)
{
	struct forecast_content *to = &n->pools[fresh - n->table->pools];
	struct forecast_content *from = &n->pools[owner_in(n->table, fresh, fresh)];
	double share;

	for (unsigned i = 1; i < n->table->count; i++)
		if (covers(fresh, &n->table->pools[i]))
			bytes -= n->pools[i].bytes;
	if (bytes <= 0 || from->bytes <= 0)
		return;
	share = fmin(bytes / from->bytes, 1);
	add_share(to, *from, share);
	add_share(from, *from, -share);
	to->has_newcomers = true;
}

void
forecast_regroup(struct forecast_node *n, const struct quota_table *next, double matching)
{
	const struct quota_pool *fresh = forecast_new_prefix(n->table, next);
	const struct forecast_node before = *n;
	double bytes = 0;

	memset(n->pools, 0, sizeof(n->pools));
	n->table = next;
	for (unsigned i = 0; i < before.table->count; i++) {
		const struct quota_pool *p = &before.table->pools[i];
		const unsigned to = owner_in(next, p, NULL);

		add_share(&n->pools[to], before.pools[i], 1);
		if (before.pools[i].items > 0 && strcmp(p->name, next->pools[to].name) != 0)
			n->pools[to].has_newcomers = true;
		bytes += before.pools[i].bytes;
	}
	if (fresh != NULL)
		fill_fresh(n, fresh, matching * bytes);
}
