/* ringctl/import/fit.c: see fit.h. */
#include "ringctl/import/fit.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "cluster/arcs.h"
#include "cluster/durable_headroom.h"
#include "proto/escape.h"
#include "ringctl/progress.h"

#define ITEM_HEAD    28u /* bytes of memory for an item, beyond its key and value */
#define PADDING_PART 16u /* size classes and pages waste up to this part of an item's size */
#define POOLS_MAX    17u /* with the default pool; keys of further pools would count for that one */

#define INDEX_BYTES 12u /* for an item */
#define INDEX_PART  12u /* the index may take this part of the limit on top of it */

struct pool_table {
	unsigned count;
	struct named_pool {
		char name[64], prefix[KEY_HEAD_MAX];
		size_t prefix_len;
		bool is_plain;    /* a node does not compress it */
		uint64_t key_max; /* bytes; 0: unknown */
	} pools[POOLS_MAX];       /* the first is the default pool, which has no prefix */
};

/* In bytes. The rooms are what was free at the start. */
struct node {
	json_t *stats, *pools; /* its answers, until fit_new returns */
	bool is_known;
	uint64_t room, expected;
	uint64_t pool_room[POOLS_MAX];
	atomic_uint_least64_t charged[POOLS_MAX]; /* relaxed: it publishes nothing */

	bool is_overfull;                    /* it holds more than it would accept again */
	uint64_t used, pool_used[POOLS_MAX]; /* at the start, with padding */
	uint64_t credited[POOLS_MAX];
};

struct fit {
	const struct fleet *fleet;
	bool will_flush;
	struct pool_table table;
	struct node nodes[TOPOLOGY_NODES_MAX];
};

static uint64_t
minus(uint64_t a, uint64_t b)
{
	return a > b ? a - b : 0;
}

/* ---------------------------------------------------------------- the room */

static void
ask_node(void *fit, unsigned i)
{
	const struct fleet *fleet = ((struct fit *)fit)->fleet;
	struct node *n = &((struct fit *)fit)->nodes[i];
	const struct address address = fleet_address(fleet, i);
	const char *why;

	if (fleet_has_keys(fleet, i))
		n->stats = client_group_at(fleet->o, &address, "", "limit_maxbytes", &why);
	if (n->stats != NULL)
		n->pools = client_group_at(fleet->o, &address, "pools", NULL, &why);
}

/* Takes the named pools from the lines "pools:NAME:prefix" of STATS. */
static void
read_pools(struct pool_table *t, json_t *stats)
{
	for (void *at = json_object_iter(stats); at != NULL && t->count < POOLS_MAX;
	     at = json_object_iter_next(stats, at)) {
		struct slice line = slice_of_string(json_object_iter_key(at)), name;
		const char *prefix = json_string_value(json_object_iter_value(at));
		struct named_pool pool = {0};

		(void)slice_take_prefix(&line, "pools:");
		name = slice_take_until(&line, ':');
		if (!slice_is(line, "prefix") || prefix == NULL || name.len >= sizeof(pool.name))
			continue;
		memcpy(pool.name, name.ptr, name.len);
		pool.prefix_len =
		    unescape_key(pool.prefix, sizeof(pool.prefix), slice_of_string(prefix));
		if (pool.prefix_len > 0)
			t->pools[t->count++] = pool;
	}
}

/* Returns NULL if the node has not reported FIELD. */
static const char *
pool_text(const struct node *n, const struct named_pool *pool, const char *field)
{
	char name[128];
	const char *text;

	(void)snprintf(name, sizeof(name), "pools:%s:%s", pool->name, field);
	text = text_in(n->pools, name);
	return text != NULL ? text : text_in(n->pools, name + strlen("pools:"));
}

static uint64_t
pool_figure(const struct node *n, const struct named_pool *pool, const char *field)
{
	return figure_unsigned(pool_text(n, pool, field), 0);
}

/* Only a pool that can evict any item may borrow the minimums of the other pools. */
static uint64_t
room_of_pool(const struct fit *f, const struct node *n, unsigned index, uint64_t limit)
{
	const struct named_pool *pool = &f->table.pools[index];
	const char *eviction = pool_text(n, pool, "eviction");
	const bool borrows = eviction != NULL && pool_figure(n, pool, "evicts") != 0 &&
	    !slice_has_prefix(slice_of_string(eviction), "volatile");

	for (unsigned i = 0; i < f->table.count && !borrows; i++)
		if (i != index)
			limit = minus(limit, pool_figure(n, &f->table.pools[i], "min_bytes"));
	limit = MIN(limit, figure_unsigned(pool_text(n, pool, "max_bytes"), limit));
	return minus(limit, f->will_flush ? 0 : pool_figure(n, pool, "bytes"));
}

static bool
keeps_headroom(const struct fit *f, const struct node *n)
{
	const struct topology *t = f->fleet->topology;

	for (unsigned i = 0; i < f->table.count; i++)
		if (pool_figure(n, &f->table.pools[i], "evicts") != 0)
			return false;
	return t != NULL && topology_is_durable(t) && topology_members(t) > 1;
}

static void
measure(const struct fit *f, struct node *n)
{
	const uint64_t limit = figure_unsigned(text_in(n->stats, "limit_maxbytes"), 0);
	const uint64_t ceiling = figure_unsigned(text_in(n->stats, "memory_ceiling_bytes"), 0);
	const uint64_t used = f->will_flush ? 0 : figure_unsigned(text_in(n->stats, "bytes"), 0);
	uint64_t usable = limit;

	if (keeps_headroom(f, n))
		usable = minus(MIN(limit, MAX(limit, ceiling) - durable_headroom(limit)),
		    figure_unsigned(text_in(n->stats, "hash_bytes"), 0));
	n->is_known = true;
	n->room = minus(usable, used);
	for (unsigned i = 0; i < f->table.count; i++)
		n->pool_room[i] = room_of_pool(f, n, i, limit);
}

uint64_t
fit_with_index(uint64_t bytes, uint64_t items)
{
	return bytes + minus(items * INDEX_BYTES, bytes / INDEX_PART);
}

static uint64_t
own_figure(const struct node *n, const char *name)
{
	return figure_unsigned(text_in(n->stats, name), 0);
}

static void
note_contents(struct fit *f, struct node *n)
{
	const uint64_t bytes = own_figure(n, "bytes");
	const bool has_ceiling = own_figure(n, "memory_ceiling_bytes") > 0;

	n->used = fit_with_index(bytes + bytes / PADDING_PART, own_figure(n, "curr_items"));
	n->is_overfull = bytes > n->room || own_figure(n, "memory_above_limit_bytes") > 0 ||
	    own_figure(n, "reserve_used_bytes") > 0;
	for (unsigned i = 0; i < f->table.count; i++) {
		struct named_pool *pool = &f->table.pools[i];
		const uint64_t used = pool_figure(n, pool, "bytes");
		uint64_t key_max = pool_figure(n, pool, "max_bytes");

		n->pool_used[i] = used + used / PADDING_PART;
		n->is_overfull |= used > n->pool_room[i];
		pool->is_plain |= pool_figure(n, pool, "compress") == 0;
		if (!has_ceiling || pool_figure(n, pool, "evicts") != 0)
			key_max /= 2;
		if (key_max > 0 && (pool->key_max == 0 || key_max < pool->key_max))
			pool->key_max = key_max;
	}
}

struct fit *
fit_new(const struct fleet *fleet, bool will_flush)
{
	struct fit *f = allocated(calloc(1, sizeof(*f)));

	f->fleet = fleet;
	f->will_flush = will_flush;
	f->table = (struct pool_table){.count = 1, .pools = {{.name = "default"}}};
	in_parallel(fleet_count(fleet), ask_node, f);
	for (unsigned i = 0; i < fleet_count(fleet) && f->table.count == 1; i++)
		read_pools(&f->table, f->nodes[i].pools);
	for (struct node *n = f->nodes; n < f->nodes + fleet_count(fleet); n++) {
		if (n->stats != NULL) {
			measure(f, n);
			note_contents(f, n);
		}
		json_decref(n->stats);
		json_decref(n->pools);
		n->stats = n->pools = NULL;
	}
	return f;
}

void
fit_free(struct fit **f)
{
	free(*f);
	*f = NULL;
}

/* ---------------------------------------------------------------- the need */

static unsigned
holders_of(const struct fit *f, uint32_t point, uint16_t holders[TOPOLOGY_HOLDERS_MAX])
{
	holders[0] = 0;
	return f->fleet->topology != NULL ? topology_copies(f->fleet->topology, point, holders) : 1;
}

static void
expect_at(struct fit *f, uint32_t point, uint64_t bytes)
{
	uint16_t holders[TOPOLOGY_HOLDERS_MAX];

	for (unsigned i = holders_of(f, point, holders); i-- > 0;)
		f->nodes[holders[i]].expected += bytes;
}

void
fit_expect(struct fit *f, const uint64_t bytes[KEY_DATABASES])
{
	const struct options *o = f->fleet->o;
	const struct topology *t = f->fleet->topology;
	double spread = 0;

	for (unsigned i = 0; i < KEY_DATABASES; i++) {
		const unsigned db = o->has_redis_db ? o->redis_db : i;

		if (t == NULL || topology_groups(t, db))
			expect_at(f, ring_group_point(db), bytes[i]);
		else
			spread += (double)bytes[i] / (double)RING_SPACE;
	}
	for (struct arcs arcs = arcs_of(t, t); spread > 0 && arcs_next(&arcs);)
		expect_at(
		    f, (uint32_t)arcs.begin, (uint64_t)(spread * (double)(arcs.end - arcs.begin)));
}

/* The pool with the longest matching prefix. */
static unsigned
pool_of(const struct pool_table *t, struct slice name)
{
	const struct slice key = key_name_parse(name).head;
	unsigned best = 0;

	for (unsigned i = 1; i < t->count; i++) {
		const struct named_pool *p = &t->pools[i];

		if (p->prefix_len > t->pools[best].prefix_len && p->prefix_len <= key.len &&
		    memcmp(p->prefix, key.ptr, p->prefix_len) == 0)
			best = i;
	}
	return best;
}

void
fit_charge(struct fit *f, struct slice name, uint64_t bytes)
{
	const unsigned pool = pool_of(&f->table, name);
	uint16_t holders[TOPOLOGY_HOLDERS_MAX];

	for (unsigned i = holders_of(f, fleet_point(f->fleet, name), holders); i-- > 0;)
		(void)atomic_fetch_add_explicit(
		    &f->nodes[holders[i]].charged[pool], bytes, memory_order_relaxed);
}

void
fit_add(struct fit *f, struct slice name, uint64_t bytes)
{
	bytes += ITEM_HEAD;
	fit_charge(f, name, bytes + bytes / PADDING_PART);
}

void
fit_credit(struct fit *f, struct slice name, uint64_t bytes)
{
	const unsigned pool = pool_of(&f->table, name);
	uint16_t holders[TOPOLOGY_HOLDERS_MAX];

	for (unsigned i = holders_of(f, fleet_point(f->fleet, name), holders); i-- > 0;)
		f->nodes[holders[i]].credited[pool] += bytes;
}

bool
fit_compresses(const struct fit *f, struct slice name)
{
	return !f->table.pools[pool_of(&f->table, name)].is_plain;
}

uint64_t
fit_key_max(const struct fit *f, struct slice name)
{
	const uint64_t most = f->table.pools[pool_of(&f->table, name)].key_max;

	return most > 0 ? most : UINT64_MAX;
}

/* ---------------------------------------------------------------- the warning */

struct account {
	unsigned node;
	const char *pool; /* NULL: the whole node */
	uint64_t needed, room;
	bool is_counted; /* NEEDED is from the items */
};

static void
keep_worse(struct account *worst, struct account a)
{
	if (minus(a.needed, a.room) > minus(worst->needed, worst->room))
		*worst = a;
}

static void
check_node(const struct fit *f, unsigned index, struct account *worst)
{
	const struct node *n = &f->nodes[index];
	uint64_t charged[POOLS_MAX], all = 0;

	for (unsigned i = 0; i < f->table.count; i++)
		all += charged[i] = atomic_load_explicit(&n->charged[i], memory_order_relaxed);
	keep_worse(worst, (struct account){index, NULL, all, n->room, true});
	keep_worse(worst, (struct account){index, NULL, n->expected, n->room, false});
	for (unsigned i = 0; i < f->table.count; i++) {
		const char *pool = f->table.pools[i].name;

		keep_worse(worst, (struct account){index, pool, charged[i], n->pool_room[i], true});
		if (f->table.count == 1)
			keep_worse(worst,
			    (struct account){index, pool, n->expected, n->pool_room[i], false});
	}
}

/* Returns a new string with the figures of A, and CONSEQUENCE before the remedy. */
static json_t *
describe(const struct fit *f, const struct account *a, const char *consequence)
{
	const bool is_cluster = f->fleet->topology != NULL;
	const struct slice node =
	    is_cluster ? fleet_name(f->fleet, a->node) : SLICE_LITERAL("the target");
	char needed[HUMAN_MAX], room[HUMAN_MAX];

	return allocated(json_sprintf("%s%s%s on %s%.*s, which has room for %s%s; raise %s",
	    human_bytes(needed, a->needed), a->pool != NULL ? " in pool " : "",
	    a->pool != NULL ? a->pool : "", is_cluster ? "node " : "", (int)node.len, node.ptr,
	    human_bytes(room, a->room), consequence,
	    a->pool != NULL ? "the pool's max, or lower the min of other pools"
			    : "its memory-limit (-m)"));
}

void
fit_warn(const struct fit *f, bool is_partial)
{
	static atomic_bool has_warned;
	struct account worst = {0};
	json_t *figures;

	for (unsigned i = 0; i < fleet_count(f->fleet); i++)
		if (f->nodes[i].is_known)
			check_node(f, i, &worst);
	if (worst.needed == 0 || atomic_exchange(&has_warned, true))
		return;
	figures = describe(f, &worst, ". A full target evicts items or refuses them");
	progress_note("warning: the source may not fit: it needs %s %s",
	    is_partial && worst.is_counted ? "at least" : "about", json_string_value(figures));
	json_decref(figures);
}

/* ---------------------------------------------------------------- replacing items */

/* The estimates are cautious. But what needs no more than the deleted items fits as they did. */
static bool
fits_in_place(const struct node *n, uint64_t charged, uint64_t credited)
{
	return charged == 0 || (charged <= credited && !n->is_overfull);
}

static void
check_replacement(
    const struct fit *f, unsigned index, bool deletes_all, uint64_t slack, struct account *worst)
{
	const struct node *n = &f->nodes[index];
	uint64_t all_charged = 0, all_credited = 0, kept;

	for (unsigned i = 0; i < f->table.count; i++) {
		const uint64_t charged = atomic_load_explicit(&n->charged[i], memory_order_relaxed);

		kept = deletes_all ? 0 : minus(n->pool_used[i], n->credited[i]);
		if (n->pool_room[i] < n->room && !fits_in_place(n, charged, n->credited[i]))
			keep_worse(worst,
			    (struct account){index, f->table.pools[i].name, charged,
				minus(n->pool_room[i], kept), true});
		all_charged += charged;
		all_credited += n->credited[i];
	}
	kept = deletes_all ? 0 : minus(n->used, all_credited);
	if (!fits_in_place(n, all_charged, all_credited))
		keep_worse(worst,
		    (struct account){index, NULL, all_charged + slack, minus(n->room, kept), true});
}

json_t *
fit_shortage(const struct fit *f, bool deletes_all, uint64_t slack)
{
	struct account worst = {0};
	json_t *figures, *text;

	ASSERT(f->will_flush);
	for (unsigned i = 0; i < fleet_count(f->fleet); i++) {
		const struct slice name = fleet_name(f->fleet, i);

		if (f->nodes[i].is_known)
			check_replacement(f, i, deletes_all, slack, &worst);
		else if (fleet_has_keys(f->fleet, i))
			return allocated(json_sprintf(
			    "may not fit: %.*s does not report its memory; check ringctl status",
			    (int)name.len, name.ptr));
	}
	if (worst.needed == 0)
		return NULL;
	figures = describe(f, &worst, "");
	text = json_sprintf("does not fit: it needs about %s", json_string_value(figures));
	json_decref(figures);
	return allocated(text);
}
