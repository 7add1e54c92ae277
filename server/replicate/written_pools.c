/* server/replicate/written_pools.c: see written_pools.h. */
#include "server/replicate/written_pools.h"

#include <stdlib.h>
#include <string.h>

#include "server/core/conn.h"
#include "server/core/worker.h"
#include "server/link/cluster.h"
#include "server/replicate/state.h"

static bool
grow(struct written_pools *t, size_t count)
{
	uint32_t *bits = realloc(t->bits, count * sizeof(*bits));

	if (bits == NULL)
		return false;
	memset(bits + t->count, 0, (count - t->count) * sizeof(*bits));
	t->bits = bits;
	t->count = count;
	return true;
}

void
written_pools_note(const struct conn *c, const struct quota_rules *rules, uint32_t bits)
{
	struct written_pools *t = &c->worker->cluster->replicate->written_pools;
	const size_t i = (size_t)c->fd;

	if (t->serial != rules->serial)
		t->count = 0;
	t->serial = rules->serial;
	if (c->fd < 0 || (i >= t->count && !grow(t, 2 * i + 1)))
		return;
	if (c->links_written == 0 || bits == WRITTEN_POOLS_UNKNOWN)
		t->bits[i] = bits;
	else if (t->bits[i] != WRITTEN_POOLS_UNKNOWN)
		t->bits[i] |= bits;
}

uint64_t
written_pools_of(const struct conn *c)
{
	const struct written_pools *t = &c->worker->cluster->replicate->written_pools;
	const struct quota_rules *rules = quota_rules(c->worker->store);

	if (rules == NULL || rules->serial != t->serial || c->fd < 0 || (size_t)c->fd >= t->count ||
	    t->bits[c->fd] == WRITTEN_POOLS_UNKNOWN)
		return POOL_SET_ALL;
	return pool_set_from(rules, t->bits[c->fd]);
}
