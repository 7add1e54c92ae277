/* server/settings/flash_pools.c: see flash_pools.h. */
#include "server/settings/flash_pools.h"

#include <stdio.h>

#include "slab/flash/stubs.h"
#include "slab/quota.h"

static enum store_eviction
eviction_of(const struct quota_pool *p, enum store_eviction of_node)
{
	return p->has_eviction ? p->eviction : of_node;
}

bool
flash_pool_is_eligible(const struct quota_pool *p, enum store_eviction eviction)
{
	return p->flash != QUOTA_OFF && eviction_takes_any(eviction_of(p, eviction));
}

bool
flash_setting_is_used(const struct quota_table *t)
{
	for (unsigned i = 0; i < t->count; i++)
		if (t->pools[i].flash != QUOTA_INHERIT)
			return true;
	return false;
}

void
flash_pools_init(struct flash_pools *f, struct store *st, enum store_eviction eviction)
{
	struct quota_stats s;
	char *end = f->names;

	*f = (struct flash_pools){.eviction = eviction};
	for (unsigned slot = 0; slot < QUOTA_SLOTS; slot++)
		if (store_stubs_in(st, slot) > 0 && quota_stats(st, slot, &s) &&
		    flash_pool_is_eligible(&s.pool, s.eviction))
			end += snprintf(end, QUOTA_NAME_MAX + 2, "%s,", s.pool.name);
}

bool
flash_pools_permit(
    const struct flash_pools *f, const struct quota_table *next, char error[QUOTA_ERROR_SIZE])
{
	for (struct slice rest = slice_of_string(f->names); rest.len > 0;) {
		const struct quota_pool *p = quota_table_find(next, slice_take_until(&rest, ','));

		if (p == NULL || flash_pool_is_eligible(p, f->eviction))
			continue;
		(void)snprintf(error, QUOTA_ERROR_SIZE,
		    "pool %s has values on flash, so it cannot get %s%s. Delete its keys with ringctl %s, "
		    "and repeat the change; or put the keys that must stay in memory into a new pool",
		    p->name, p->flash == QUOTA_OFF ? "flash=" : "the policy ",
		    p->flash == QUOTA_OFF ? "no" : store_eviction_name(eviction_of(p, f->eviction)),
		    p->prefix_len > 0 ? "flush-prefix" : "flush-all");
		return false;
	}
	return true;
}

bool
flash_permits_eviction(struct store *st, enum store_eviction eviction, char error[QUOTA_ERROR_SIZE])
{
	struct quota_table table;
	struct flash_pools f;

	flash_pools_init(&f, st, eviction);
	(void)quota_installed(st, &table);
	return flash_pools_permit(&f, &table, error);
}
