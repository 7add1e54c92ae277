/* server/region/values/saved.c: the histories of keys across a clean restart. Without them, each
 * change from the downtime would be below the horizon, and delete its key. */
#include "server/region/restart/saved.h"

#include <sys/param.h>

#include "server/region/values/impl.h"

#define RECORD_BYTES ((size_t)32 << 10)

static void
save_stamp(void *saving, uint64_t hash, const struct region_stamp *stamp)
{
	struct saving *s = saving;

	if (stamp->time < s->since || s->file.error != 0)
		return;
	saving_add(s, hash);
	saving_add(s, stamp->time);
	saving_add(s, stamp->base);
	saving_add(s, stamp->author);
	if (s->file.body.len >= RECORD_BYTES)
		saving_end_record(s, SAVED_STAMPS);
}

/* RULE(SAVED_ENTRIES) */
void
values_save_stamps(struct saving *s)
{
	if (s->region->values->table == NULL)
		return;
	recent_changes_visit(s->region->values->table, save_stamp, s);
	saving_end_record(s, SAVED_STAMPS);
}

bool
values_load_stamps(struct region *r, unsigned slot UNUSED, struct slice body)
{
	while (body.len > 0) {
		struct region_stamp stamp;
		uint64_t hash;

		if (!slice_take_u64(&body, &hash) || !slice_take_u64(&body, &stamp.time) ||
		    !slice_take_u64(&body, &stamp.base) || !slice_take_u64(&body, &stamp.author))
			return false;
		key_history_note(r, hash, &stamp);
	}
	return true;
}

/* The next table may have other buckets, so the pool takes the highest of their horizons. */
void
values_save_pool(struct saving *s)
{
	struct region *r = s->region;
	const struct values_pool *pool = &r->values->pools[s->slot];

	if (r->values->table == NULL || r->pools[s->slot].settings.share != QUOTA_SHARE_VALUES)
		return;
	saving_add(s, MAX(values_horizon(r, s->slot), s->since));
	saving_add(s, pool->void_until);
	saving_add(s, pool->author);
	saving_add(s, r->values->lost);
	saving_end_record(s, SAVED_HORIZON);
}

bool
values_load_horizon(struct region *r, unsigned slot, struct slice body)
{
	struct values_pool *pool = &r->values->pools[slot];

	return slice_take_u64(&body, &pool->horizon) && slice_take_u64(&body, &pool->void_until) &&
	    slice_take_u64(&body, &pool->author) && slice_take_u64(&body, &r->values->lost);
}
