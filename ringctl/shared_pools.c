/* ringctl/shared_pools.c: see shared_pools.h. */
#include "ringctl/shared_pools.h"

#include <stdatomic.h>
#include <stdlib.h>

#include "base/key_name.h"
#include "proto/escape.h"
#include "ringctl/record.h"

#define WOULD_WIN "has share=values, so loaded items would replace newer values in other regions"
#define REMEDY                                                                                     \
	"To fill the pool from another region, run ringctl regions copy. To load it anyway, set "  \
	"--share=no until the load is done"

struct pool {
	json_t *name;
	enum share share;
	size_t prefix_len; /* 0 for the default pool */
	char prefix[KEY_HEAD_MAX];
};

struct shared_pools {
	struct pool *pools;
	size_t count;
	_Atomic(const struct pool *) refusing; /* relaxed: the pools never change */
};

/* LINE is NAME,SETTING=VALUE,... */
static struct pool
parse_pool(struct slice line)
{
	struct pool pool = {.name = json_of(slice_take_until(&line, ','))};

	while (line.len > 0) {
		struct slice setting = slice_take_until(&line, ',');

		if (slice_take_prefix(&setting, "prefix="))
			pool.prefix_len = unescape_key(pool.prefix, sizeof(pool.prefix), setting);
		else if (slice_take_prefix(&setting, "share="))
			pool.share = slice_is(setting, "values") ? SHARE_VALUES : SHARE_DELETES;
	}
	return pool;
}

static void
read_pools(struct shared_pools *p, const struct record_target *t)
{
	struct session s = {0};
	struct slice line;

	for (bool has_line = record_try(&s, t, SLICE_LITERAL("pools list\r\n"), &line);
	     has_line && slice_take_prefix(&line, "POOL "); has_line = session_line(&s, &line)) {
		p->pools = allocated(reallocarray(p->pools, p->count + 1, sizeof(*p->pools)));
		p->pools[p->count++] = parse_pool(line);
	}
	session_close(&s);
}

struct shared_pools *
shared_pools_new(const struct fleet *fleet)
{
	struct shared_pools *p = allocated(calloc(1, sizeof(*p)));

	if (fleet != NULL)
		read_pools(p, &(struct record_target){.o = fleet->o, .address = fleet->server});
	return p;
}

void
shared_pools_free(struct shared_pools **p)
{
	for (size_t i = 0; i < (*p)->count; i++)
		json_decref((*p)->pools[i].name);
	free((*p)->pools);
	free(*p);
	*p = NULL;
}

json_t *
shared_pools_first(const struct shared_pools *p, enum share least)
{
	for (size_t i = 0; i < p->count; i++)
		if (p->pools[i].share >= least)
			return p->pools[i].name;
	return NULL;
}

bool
shared_pools_refuse(struct shared_pools *p, struct slice name)
{
	const struct slice key = key_name_parse(name).head;
	const struct pool *longest = NULL;

	for (size_t i = 0; i < p->count; i++) {
		const struct pool *pool = &p->pools[i];

		if ((longest == NULL || pool->prefix_len > longest->prefix_len) &&
		    pool->prefix_len <= key.len &&
		    memcmp(pool->prefix, key.ptr, pool->prefix_len) == 0)
			longest = pool;
	}
	if (longest == NULL || longest->share != SHARE_VALUES)
		return false;
	atomic_store_explicit(&p->refusing, longest, memory_order_relaxed);
	return true;
}

json_t *
shared_pools_refusal(const struct shared_pools *p)
{
	const struct pool *pool = atomic_load_explicit(&p->refusing, memory_order_relaxed);

	if (pool == NULL)
		return NULL;
	return allocated(json_sprintf(
	    "the load would fail: pool %s " WOULD_WIN ". " REMEDY, json_string_value(pool->name)));
}

/* Returns the name of a pool that shares at least LEAST, as a new string, or NULL. */
static json_t *
find_pool(const struct options *o, enum share least)
{
	const struct record_target t = record_find_target(o);
	struct shared_pools *p = shared_pools_new(NULL);
	json_t *found;

	read_pools(p, &t);
	found = json_incref(shared_pools_first(p, least));
	shared_pools_free(&p);
	return found;
}

void
shared_pools_end_load(struct slice pool)
{
	die(STATUS_REFUSED,
	    "pool %.*s " WOULD_WIN ". Items of other pools may have been loaded. " REMEDY,
	    (int)pool.len, pool.ptr);
}

void
shared_pools_check_replay(const struct options *o)
{
	json_t *pool = o->force ? NULL : find_pool(o, SHARE_VALUES);

	if (pool != NULL)
		die(STATUS_REFUSED,
		    "pool %s " WOULD_WIN ". Nothing was imported. " REMEDY
		    ". If the source has no keys of that pool, add --force",
		    json_string_value(pool));
}

void
shared_pools_check_ring(const struct options *o)
{
	const char *pool = json_string_value(find_pool(o, SHARE_DELETES));

	if (pool != NULL)
		die(STATUS_REFUSED,
		    "nothing was changed: pool %s is shared with other regions, so the placement "
		    "of keys cannot change. To stop sharing, run ringctl pools set %s --share=no in each region",
		    pool, pool);
}

void
shared_pools_check_manual(const struct options *o)
{
	json_t *pool = o->force ? NULL : find_pool(o, SHARE_DELETES);

	if (pool != NULL)
		die(STATUS_REFUSED,
		    "nothing was changed: pool %s is shared with other regions, which requires automatic "
		    "failover, and that needs replicas and three nodes (two with etcd). To replace a node, add "
		    "the new one first. To stop sharing, run ringctl pools set %s --share=no. With --force, the regions that follow the pool flush it",
		    json_string_value(pool), json_string_value(pool));
}
