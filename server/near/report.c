/* server/near/report.c: a primary sees no reads of a cached key. So each worker reports its hottest
 * keys, and they stay in the primary's `stats hotkeys`. */
#include "server/near/impl.h"

#define PERIOD_MS 250u
#define RATE_MIN  20u /* reads per second */

static void
report_key(struct worker *w, const struct hotkeys_key *key, uint64_t ms)
{
	const uint64_t hash = store_key(w->store, key->name, key->len).hash;
	struct near *n = w->near->near;

	lock_take(&n->lock);
	for (const struct near_entry *e = n->buckets[hash & n->mask]; e != NULL; e = e->next)
		if (e->hash == hash && near_copy_of(e) != NULL)
			near_note(e, NEAR_HEAT, key->reads * ms / 1000);
	lock_release(&n->lock);
}

void
near_report(struct worker *w)
{
	struct near_worker *nw = w->near;
	const uint64_t ms = link_now(w) - nw->reported_at, hits = nw->hits - nw->reported_hits;
	struct hotkeys_key top[HOTKEYS_TOP];
	struct ranking *ranking;
	unsigned count;

	ASSERT(worker_is_own(w));
	if (ms < PERIOD_MS)
		return;
	nw->reported_at += ms;
	nw->reported_hits += hits;
	if (hits * 1000 / ms < RATE_MIN || (ranking = ranking_new(1, monotonic_ms())) == NULL)
		return;
	ranking_add(ranking, &w->hotkeys);
	count = ranking_top(ranking, top);
	ranking_free(&ranking);
	for (unsigned i = 0; i < count; i++)
		if (top[i].reads >= RATE_MIN)
			report_key(w, &top[i], ms);
}
