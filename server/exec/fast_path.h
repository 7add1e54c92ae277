/* server/exec/fast_path.h: decides whether a connection may take a fast path, from tbl/guards.h.
 *
 * A fast path skips the checks that each parsed command gets. The sets of paths are constants at
 * every call, so only the tests of the rows that apply are compiled.
 */
#ifndef SERVER_EXEC_FAST_PATH_H
#define SERVER_EXEC_FAST_PATH_H

#include <stdbool.h>
#include <stdint.h>

#include "server/command/gate.h"
#include "server/exec/watch.h"
#include "server/push/notify.h"

enum fast_path {
	FAST_NONE = 0,
	FAST_READS = 1 << 0,       /* get, mg and the binary GET */
	FAST_SETS = 1 << 1,        /* set on a standalone server */
	FAST_ROUTED_SETS = 1 << 2, /* set in a cluster */
	FAST_RESP_GETS = 1 << 3,
	FAST_RESP_MGET = 1 << 4,
	FAST_RESP_SETS = 1 << 5,
	FAST_SHORT_MULTI = 1 << 6,
	FAST_CONVOY = 1 << 7,       /* pipelined scripts */
	FAST_WRITE_CONVOY = 1 << 8, /* pipelined writes that share a receipt */

	FAST_MEMCACHED = FAST_READS | FAST_SETS | FAST_ROUTED_SETS,
	FAST_RESP_PLAIN = FAST_RESP_GETS | FAST_RESP_MGET | FAST_RESP_SETS,
	FAST_CONVOYS = FAST_CONVOY | FAST_WRITE_CONVOY,

	/* The paths whose commands still reach their executors. */
	FAST_EXECUTED = FAST_SHORT_MULTI | FAST_CONVOYS,

	/* The paths that begin in exec_step_commands. */
	FAST_INPUT = FAST_MEMCACHED | FAST_RESP_PLAIN | FAST_SHORT_MULTI,
};

/* Whether a guard that leaves OPEN open closes all of PATHS, and has not been tested for PASSED. */
static ALWAYS_INLINE bool
guard_applies(unsigned open, unsigned paths, unsigned passed)
{
	return (open & paths) == 0 && (passed == FAST_NONE || (open & passed) != 0);
}

/* False if a guard closes all of PATHS for C. A caller may first ask for several paths, but must ask
 * for the single path before it takes that. PASSED is the set of the earlier call, whose guards are
 * not tested again, or FAST_NONE. For a Redis client, call it through server/resp/guards.h. */
static ALWAYS_INLINE bool
fast_path_is_open(const struct conn *c, unsigned paths, unsigned passed)
{
	const struct worker *w = c->worker;
	const struct settings *settings = w->server->settings;
	uint32_t watched = 0;
	bool is_open = true;

#define GUARD(condition, open)                                                                     \
	if (guard_applies(open, paths, passed))                                                    \
		is_open = is_open && !(condition);
#define WATCH_GUARD(bits, open)                                                                    \
	if (guard_applies(open, paths, passed))                                                    \
		watched |= (bits);
#define REDIS_GUARD(condition, open)
#include "server/exec/tbl/guards.h"
	return is_open && (watched == 0 || !watch_wanted_any(w, watched));
}

#endif
