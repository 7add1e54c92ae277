/* server/resp/abandoned.c: see abandoned.h. */
#include "server/resp/abandoned.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include "server/core/listen.h"
#include "server/link/cluster.h"
#include "server/link/link.h"
#include "server/resp/session.h"
#include "server/settings/settings.h"

/* So long after a hang, new connections may be ones that have waited in the listen queue. */
#define BACKLOG_MS 1000u

/* With TCP_USER_TIMEOUT, the kernel ignores TCP_KEEPCNT. It also covers unacknowledged replies. */
static const struct {
	int name, value;
} probing[] = {{TCP_KEEPINTVL, 1}, {TCP_USER_TIMEOUT, 2000}, {TCP_KEEPIDLE, 1}};

/* Whether C's client may know another node to go to. */
static bool
can_move(const struct conn *c)
{
	if (c->session == NULL || c->from == NULL || c->from->local || c->state == CONN_CLOSING)
		return false;
	return resp_is_cluster_client(c) ||
	    (c->session->port == PORT_CLIENT && c->worker->server->settings->sentinel_port != 0);
}

/* The listener has the values that C has inherited. */
static void
set_probing(const struct conn *c, bool is_on)
{
	for (size_t i = 0; i < sizeof(probing) / sizeof(probing[0]); i++) {
		int value = probing[i].value;
		socklen_t len = sizeof(value);

		if (is_on ||
		    getsockopt(c->from->fd, IPPROTO_TCP, probing[i].name, &value, &len) == 0)
			(void)setsockopt(
			    c->fd, IPPROTO_TCP, probing[i].name, &value, sizeof(value));
	}
}

void
abandoned_look(struct worker *w)
{
	struct cluster_worker *cw = w->cluster;
	const bool probes = cluster_lacks_quorum(cw->cluster);
	const uint64_t now = link_now(w);
	const bool has_hung = cw->stalled - cw->stalled_before >= cw->cluster->lease / 2000000;
	struct conn *c;

	cw->stalled_before = cw->stalled;
	if (has_hung)
		cw->backlog_until = now + BACKLOG_MS;
	if (likely(!has_hung && probes == cw->probes_clients))
		return;
	TAILQ_FOREACH(c, &w->conns, all) {
		if (!can_move(c))
			continue;
		if (probes != cw->probes_clients)
			set_probing(c, probes);
		if (has_hung && conn_has_left(c)) {
			c->abandoned = true;
			conn_close(c, CONN_NORMAL);
			worker_queue_turn(w, c);
		}
	}
	cw->probes_clients = probes;
}

void
abandoned_admit(struct conn *c)
{
	struct worker *w = c->worker;

	if (w->cluster == NULL || !can_move(c))
		return;
	if (w->cluster->probes_clients)
		set_probing(c, true);
	if (link_now(w) < w->cluster->backlog_until && conn_has_left(c))
		store_relaxed(&c->session->killed, true);
}
