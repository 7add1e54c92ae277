/* server/stats/writable.c: see writable.h. */
#include "server/stats/writable.h"

#include <sys/param.h>

#include "base/machine.h"
#include "server/core/container.h"
#include "server/core/server.h"
#include "server/flash/flash.h"
#include "server/settings/peak_memory.h"
#include "server/settings/settings.h"
#include "slab/headroom/memory_ceiling.h"
#include "slab/quota.h"

/* The memory of an item on flash, with a key of 20 bytes. Such items may fill 9/10 of the limit. */
#define STUB_BYTES 80u

static void
fit_to_machine(struct node_facts *own, const struct server *server, uint64_t limit, uint64_t used)
{
	const struct container_stats container = container_stats(server->container);
	const uint64_t memory = container.memory > 0 ? container.memory : machine_physical_memory();
	uint64_t fits;

	if (container.needed <= memory)
		return;
	fits = peak_memory_largest(server->settings, 0, memory, store_keeps_items(server->store));
	if (fits >= limit)
		return;
	own->memory_fits_bytes = fits;
	own->writable_bytes = MIN(own->writable_bytes, fits - MIN(used, fits));
}

/* A full memory takes new values only if it has others to move out. */
static bool
can_use_flash(const struct server *server, bool is_full)
{
	struct quota_stats s;

	for (unsigned slot = 0; slot < QUOTA_SLOTS; slot++)
		if (quota_stats(server->store, slot, &s) &&
		    store_flash_serves(server->store, slot) &&
		    (!is_full || flash_has_surplus(server->store, slot)))
			return true;
	return false;
}

/* The keys stay in memory, which limits the number of values. Their size is taken to stay. */
static uint64_t
room_on_flash(const struct flash *flash, const struct store_flash_stats *stored, uint64_t limit)
{
	const uint64_t room = flash_free_bytes(flash), most = limit / 10 * 9 / STUB_BYTES;
	double for_keys;

	if (stored->items == 0)
		return room;
	for_keys = (double)(most - MIN(stored->items, most)) * (double)stored->bytes /
	    (double)stored->items;
	return (uint64_t)MIN(for_keys, (double)room);
}

void
writable_examine(struct node_facts *own, const struct server *server, uint64_t free_bytes)
{
	const uint64_t limit = load_relaxed(&server->settings->memory_limit);
	struct store_flash_stats stored;

	fit_to_machine(own, server, limit, limit - MIN(free_bytes, limit));
	if (server->flash == NULL)
		return;
	stored = store_flash_stats(server->store);
	own->stored_flash_bytes = stored.bytes;
	/* Values move only once the limit is reached, and the machine would be full before that. */
	if (own->memory_fits_bytes == 0 && can_use_flash(server, free_bytes < limit / 8))
		own->writable_flash_bytes = room_on_flash(server->flash, &stored, limit);
}
