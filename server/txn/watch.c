/* server/txn/watch.c: watched keys: a client's list of them, and their interests at a primary.
 *
 * A key is known by its place in the client's list. A transaction names the places that it expects
 * at each primary. A primary that lacks one has lost the watch, with a link or by a failover.
 */
#include <stdlib.h>

#include "base/assert.h"
#include "server/txn/impl.h"

/* txn_watch_has looks at no more names than this. */
#define RECENT 64u

/* ---------------------------------------------------------------- at a primary */

struct watched {
	struct store_interest interest; /* the first member */
	struct watch_set *set;
	struct watched *next;
	uint64_t place;
};

/* Any thread. The stripe's lock orders this before the check, which takes that lock too. */
static void
on_changed(struct store_interest *interest, enum store_event event)
{
	(void)event;
	store_relaxed(&((struct watched *)interest)->set->changed, true);
}

bool
watch_set_add(struct worker *w, struct watch_set *set, const struct store_key *key, uint64_t place)
{
	struct watched *one = malloc(sizeof(*one));

	if (one == NULL)
		return false;
	*one = (struct watched){.interest.changed = on_changed, .set = set, .place = place};
	if (set->first == NULL)
		set->epoch = cluster_epoch_of(w);
	*(set->first == NULL ? &set->first : &set->last->next) = one;
	set->last = one;
	store_interest_add(w->store, key, &one->interest);
	return true;
}

bool
watch_set_find(struct watched **cursor, uint64_t place)
{
	while (*cursor != NULL && (*cursor)->place != place)
		*cursor = (*cursor)->next;
	if (*cursor == NULL)
		return false;
	*cursor = (*cursor)->next;
	return true;
}

/* Under another topology a key may have been changed at another primary, and have come back. */
bool
watch_set_holds(const struct worker *w, const struct watch_set *set)
{
	return !load_relaxed(&set->changed) && set->epoch == cluster_epoch_of(w);
}

void
watch_set_clear(struct worker *w, struct watch_set *set)
{
	struct watched *one;

	while ((one = set->first) != NULL) {
		set->first = one->next;
		store_interest_remove(w->store, &one->interest);
		free(one);
	}
}

/* ---------------------------------------------------------------- at the client's node */

struct txn_watch *
txn_watch_new(struct worker *w)
{
	struct txn_watch *watch = calloc(1, sizeof(*watch));

	if (watch == NULL)
		return NULL;
	watch->worker = w;
	watch->number = w->cluster != NULL ? ++w->cluster->txn->numbers : 1;
	return watch;
}

void
txn_watch_free(struct txn_watch **watch)
{
	struct txn_watch *it = *watch;
	struct slice nodes;
	uint64_t id;

	*watch = NULL;
	if (it == NULL || it->borrowers-- > 0)
		return;
	for (nodes = buffer_bytes(&it->nodes); slice_take_u64(&nodes, &id);)
		txn_tell(it->worker, id, TXN_UNWATCH, it->number);
	watch_set_clear(it->worker, &it->here);
	buffer_fini(&it->nodes);
	buffer_fini(&it->names);
	free(it);
}

size_t
txn_watch_count(const struct txn_watch *watch)
{
	return watch->count;
}

void
txn_watch_break(struct txn_watch *watch)
{
	watch->broken = true;
}

bool
txn_watch_has(const struct txn_watch *watch, struct slice name)
{
	struct slice names = buffer_bytes(&watch->names), one;

	slice_advance(&names, watch->recent);
	while (slice_take_counted(&names, &one))
		if (slice_equal(one, name))
			return true;
	return false;
}

void
watch_add_name(struct txn_watch *watch, struct slice name)
{
	if (watch->count++ % RECENT == 0)
		watch->recent = watch->names.len;
	buffer_append_counted(&watch->names, name);
	watch->broken |= watch->names.failed;
}

void
watch_add_node(struct txn_watch *watch, uint64_t node_id)
{
	struct slice nodes = buffer_bytes(&watch->nodes);
	uint64_t id;

	while (slice_take_u64(&nodes, &id))
		if (id == node_id)
			return;
	buffer_append_u64(&watch->nodes, node_id);
}
