/* t/membership/whole_routes.c: empties the route caches of simulated nodes (whole.h) cheaply.
 * Zeroing a whole cache at each start and each topology would slow the simulations down. */
#include "server/forward/route.h"
#include "t/membership/whole.h"
#include "t/membership/whole_wrap.h"

/* Empty caches of the processes that have ended. */
static struct route_cache *spare[WHOLE_NODES];

WRAP(void, route_cache_clear, (struct route_cache * cache))
{
	if (world->key_count == 0) {
		__real_route_cache_clear(cache);
		return;
	}
	for (unsigned i = 0; i < world->key_count; i++) {
		const char *key = world->keys[i];
		uint64_t hash = store_key(world->current->m.server.store, key, strlen(key)).hash;

		cache->sets[hash % ROUTE_SETS] = (struct route_set){{0}};
	}
}

WRAP(struct route_cache *, route_cache_new, (void))
{
	struct route_cache *cache = spare[world->current->index];

	spare[world->current->index] = NULL;
	return cache != NULL ? cache : __real_route_cache_new();
}

WRAP(void, route_cache_free, (struct route_cache * *cache))
{
	__wrap_route_cache_clear(*cache);
	spare[world->current->index] = *cache;
	*cache = NULL;
}
