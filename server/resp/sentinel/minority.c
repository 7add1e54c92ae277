/* server/resp/sentinel/minority.c: moves Sentinel clients away from a node without quorum.
 *
 * Many libraries ask the sentinels only when they connect. Their old master would refuse each
 * command for as long as a partition lasts, so it closes their connections after the first error.
 */
#include "server/core/dismiss.h"
#include "server/link/cluster.h"
#include "server/resp/sentinel/sentinel.h"
#include "server/resp/session.h"
#include "server/settings/settings.h"

static bool
is_cut_off(const struct worker *w)
{
	return w->server->settings->sentinel_port != 0 && w->cluster != NULL &&
	    cluster_lacks_quorum(w->cluster->cluster);
}

void
sentinel_note_outage(const struct conn *c)
{
	if (c->session != NULL && c->session->port == PORT_CLIENT && is_cut_off(c->worker))
		c->session->should_move = true;
}

void
sentinel_dismiss_clients(struct worker *w)
{
	struct conn *c;

	if (!is_cut_off(w))
		return;
	TAILQ_FOREACH(c, &w->conns, all)
		if (c->session != NULL && c->session->should_move)
			conn_dismiss(c);
}
