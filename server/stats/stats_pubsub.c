/* server/stats/stats_pubsub.c: `stats pubsub`. */
#include "server/core/worker.h"
#include "server/push/notify.h"
#include "server/push/push.h"
#include "server/stats/impl.h"

void
stats_pubsub(struct conn *c, struct stats_sink *sink)
{
	const struct server *server = c->worker->server;
	const struct client_tracking_stats *tracking = &server->client_tracking;
	const struct stats_label *label = NULL;
	char letters[NOTIFY_TEXT_MAX];
	const struct slice events = notify_flags_text(notify_flags(server), letters);
	struct push_stats s;

	push_stats(server->push, &s);
#include "server/stats/tbl/stats_pubsub.h"
}
