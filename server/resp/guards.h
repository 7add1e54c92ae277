/* server/resp/guards.h: adds the guards of a Redis session, which server/exec cannot see, to
 * server/exec/fast_path.h. */
#ifndef SERVER_RESP_GUARDS_H
#define SERVER_RESP_GUARDS_H

#include "server/core/compat.h"
#include "server/exec/fast_path.h"
#include "server/resp/session.h"

/* Only a write marks a cluster, and its Redis clients may never write. */
__attribute__((cold)) bool resp_unmarked_may_read(struct worker *w);

static inline bool
is_plain_cluster_client(const struct conn *c)
{
	return c->session->subscriptions == 0 && resp_is_cluster_client(c) &&
	    c->session->moved == NULL;
}

/* fast_path_is_open for C, which has a session. */
static ALWAYS_INLINE bool
resp_path_is_open(const struct conn *c, unsigned paths, unsigned passed)
{
	const struct resp_session *s = c->session;

#define GUARD(condition, open)
#define WATCH_GUARD(bits, open)
#define REDIS_GUARD(condition, open)                                                               \
	if (guard_applies((open) | FAST_MEMCACHED, paths, passed) && unlikely(condition))          \
		return false;
#include "server/exec/tbl/guards.h"
	return fast_path_is_open(c, paths, passed);
}

#endif
