/* server/txn/wake/census.c: counts the distinct keys that this node's clients wait for. */
#include <search.h>
#include <stdlib.h>

#include "server/txn/wake/impl.h"

/* Under wake_node.table_lock. The hash is enough to tell keys apart for a statistic. */
struct census_key {
	uint64_t hash;
	struct wake_census waits;
};

static int
compare_keys(const void *left, const void *right)
{
	const struct census_key *a = left, *b = right;

	return (a->hash > b->hash) - (a->hash < b->hash);
}

static struct census_key *
find_or_add(struct wake_node *node, uint64_t hash)
{
	const struct census_key wanted = {.hash = hash};
	void **found = tfind(&wanted, &node->census_keys, compare_keys);
	struct census_key *k;

	if (found != NULL)
		return *found;
	if ((k = malloc(sizeof(*k))) == NULL)
		return NULL;
	*k = wanted;
	if (tsearch(k, &node->census_keys, compare_keys) != NULL)
		return k;
	free(k);
	return NULL;
}

struct census_key *
census_add(struct worker *w, const struct wake_target *target)
{
	const uint64_t hash = store_key(w->store, target->name.ptr, target->name.len).hash;
	struct wake_node *node = w->server->wake;
	struct census_key *k;

	lock_take(&node->table_lock);
	if ((k = find_or_add(node, hash)) != NULL) {
		node->census.all += k->waits.all++ == 0;
		if (target->ends_with_key)
			node->census.ending += k->waits.ending++ == 0;
	}
	lock_release(&node->table_lock);
	return k;
}

void
census_remove(struct worker *w, const struct wake_target *target, struct census_key *k)
{
	struct wake_node *node = w->server->wake;

	if (k == NULL)
		return;
	lock_take(&node->table_lock);
	if (target->ends_with_key)
		node->census.ending -= --k->waits.ending == 0;
	if (--k->waits.all == 0) {
		node->census.all--;
		(void)tdelete(k, &node->census_keys, compare_keys);
		free(k);
	}
	lock_release(&node->table_lock);
}

uint32_t
wake_sleepers_of(struct worker *w, struct slice name)
{
	const struct census_key wanted = {.hash = store_key(w->store, name.ptr, name.len).hash};
	struct wake_node *node = w->server->wake;
	struct census_key **found;
	uint32_t count;

	lock_take(&node->table_lock);
	found = tfind(&wanted, &node->census_keys, compare_keys);
	count = found != NULL ? (*found)->waits.all : 0;
	lock_release(&node->table_lock);
	return count;
}

struct wake_census
wake_census(const struct server *server)
{
	struct wake_census census;

	lock_take(&server->wake->table_lock);
	census = server->wake->census;
	lock_release(&server->wake->table_lock);
	return census;
}
