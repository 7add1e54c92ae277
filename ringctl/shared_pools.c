/* ringctl/shared_pools.c: see shared_pools.h. */
#include "ringctl/shared_pools.h"

#include "ringctl/commands/record.h"

#define WOULD_WIN "has share=values, so loaded items would replace newer values in other regions"
#define REMEDY                                                                                     \
	"To fill the pool from another region, run ringctl regions copy. To load it anyway, set "  \
	"--share=no until the load is done"

/* Returns the name of a pool with a setting that begins with PART, as a new string, or NULL. */
static json_t *
find_pool(const struct options *o, const char *part)
{
	const struct record_target t = record_find_target(o);
	struct session s = {0};
	json_t *found = NULL;
	struct slice line;

	for (bool has_line = record_try(&s, &t, SLICE_LITERAL("pools list\r\n"), &line);
	     has_line && slice_take_prefix(&line, "POOL "); has_line = session_line(&s, &line)) {
		const struct slice name = slice_take_until(&line, ',');

		while (line.len > 0 && found == NULL)
			if (slice_has_prefix(slice_take_until(&line, ','), part))
				found = json_of(name);
	}
	session_close(&s);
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
	json_t *pool = o->force ? NULL : find_pool(o, "share=values");

	if (pool != NULL)
		die(STATUS_REFUSED,
		    "pool %s " WOULD_WIN ". Nothing was imported. " REMEDY
		    ". If the source has no keys of that pool, add --force",
		    json_string_value(pool));
}

void
shared_pools_check_manual(const struct options *o)
{
	json_t *pool = o->force ? NULL : find_pool(o, "share=");

	if (pool != NULL)
		die(STATUS_REFUSED,
		    "nothing was changed: pool %s is shared with other regions, which requires automatic "
		    "failover, and that needs replicas and three nodes (two with etcd). To replace a node, add "
		    "the new one first. To stop sharing, run ringctl pools set %s --share=no. With --force, the regions that follow the pool flush it",
		    json_string_value(pool), json_string_value(pool));
}
