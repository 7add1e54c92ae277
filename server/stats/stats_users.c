/* server/stats/stats_users.c: `stats users`. */
#include <inttypes.h>
#include <stdio.h>

#include "server/core/logins.h"
#include "server/core/worker.h"
#include "server/stats/impl.h"

void
stats_users(struct conn *c, struct stats_sink *sink)
{
	const struct logins_status s = logins_status(c->worker->server->logins);
	const struct stats_label *label = NULL;
	char digest[sizeof("01234567")];

	(void)snprintf(digest, sizeof(digest), "%08" PRIx32, s.digest);
#define USERS_STAT(form, ...) form(__VA_ARGS__)
#include "server/stats/tbl/stats_users.h"
#undef USERS_STAT
}
