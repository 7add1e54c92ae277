/* server/near/stats.c: `stats near` and `stats nearkeys`. */
#include "server/stats/stats.h"

#include "proto/escape.h"
#include "server/near/impl.h"
#include "server/settings/settings.h"

#define LISTED_MAX  100u
#define VISITED_MAX 2000u

void
near_sum_reads(const struct near *n, uint64_t *hits, uint64_t *misses)
{
	*hits = *misses = 0;
	for (uint32_t i = 0; i < n->worker_count; i++) {
		*hits += load_relaxed(&n->workers[i].hits);
		*misses += load_relaxed(&n->workers[i].misses);
	}
}

struct totals {
	uint64_t hits, misses, items, bytes, limit, leases;
	uint64_t invalidations, fetches, refusals, evictions;
};

static struct totals
totals_of(struct near *n)
{
	const uint64_t now = answer_clock();
	struct totals t = {.limit = near_limit(n)};

	near_sum_reads(n, &t.hits, &t.misses);
	lock_take(&n->lock);
	for (uint32_t i = 0; i < n->session_count; i++) {
		t.items += n->sessions[i].items;
		t.leases += read_lease_covers(read_lease_until(&n->sessions[i].lease), now);
	}
	t.bytes = n->bytes;
	t.invalidations = n->invalidations;
	t.fetches = n->fetches;
	t.refusals = n->refusals;
	t.evictions = n->evictions;
	lock_release(&n->lock);
	return t;
}

void
near_tell_stats(struct conn *c, struct stats_sink *sink)
{
	const struct near_worker *nw = c->worker->near;
	const struct totals t = nw != NULL ? totals_of(nw->near) : (struct totals){0};
	const struct stats_label *label = NULL;

	STAT(hits, COUNTER, "keys", t.hits, "reads answered from a cached copy");
	STAT(misses, COUNTER, "keys", t.misses,
	    "reads forwarded because no cached copy could be used");
	STAT(items, GAUGE, "items", t.items, "cached copies on this node");
	STAT(bytes, GAUGE, "bytes", t.bytes, "memory used by the near cache");
	STAT(
	    limit_bytes, GAUGE, "bytes", t.limit, "memory limit of the near cache; 0 if it is off");
	STAT(invalidations, COUNTER, "items", t.invalidations,
	    "cached copies invalidated by their primary");
	STAT(fetches, COUNTER, "keys", t.fetches, "cached copies requested from primaries");
	STAT(refusals, COUNTER, "keys", t.refusals, "requests for a cached copy that were refused");
	STAT(evictions, COUNTER, "items", t.evictions, "cached copies evicted for lack of memory");
	STAT(leases, GAUGE, "nodes", t.leases, "primaries from which this node has a read lease");
}

/* The entry stays valid until the turn ends. */
struct listed {
	const struct near_entry *entry;
	unsigned node;
	uint32_t size;
};

static unsigned
list_keys(struct near *n, const struct topology *t, struct listed list[LISTED_MAX])
{
	unsigned count = 0, visited = 0, node;
	const struct near_entry *e;

	lock_take(&n->lock);
	TAILQ_FOREACH(e, &n->entries, age) {
		const struct near_copy *copy = near_copy_of(e);

		if (copy != NULL && topology_find_id(t, e->session->node_id, &node))
			list[count++] = (struct listed){e, node, copy->size};
		if (count == LISTED_MAX || ++visited == VISITED_MAX)
			break;
	}
	lock_release(&n->lock);
	return count;
}

void
near_tell_keys(struct conn *c, struct stats_sink *sink)
{
	const struct worker *w = c->worker;
	struct listed list[LISTED_MAX];
	unsigned count;

	ASSERT(worker_is_own(w));
	if (w->near == NULL || !load_relaxed(&w->server->settings->dump_enabled))
		return;
	count = list_keys(w->near->near, w->cluster->topology, list);
	for (unsigned i = 0; i < count; i++) {
		char number[NUMBER_U64_MAX_LEN], name[ESCAPED_MAX(STORE_KEY_MAX)];
		const struct stats_label rank = stats_label_number("rank", i + 1, number),
					 *label = &rank;
		const char *end =
		    escape_key(name, slice_of(list[i].entry->key, list[i].entry->len));

		STAT_TEXT(key, TEXT, "", slice_of(name, (size_t)(end - name)),
		    "a cached key, URI-encoded");
		STAT_TEXT(primary, TEXT, "",
		    topology_node(w->cluster->topology, list[i].node)->name,
		    "the node that has granted the cached copy");
		STAT(bytes, GAUGE, "bytes", list[i].size, "size of the cached value");
	}
}
