/* server/core/server.c: see server.h. */
#include "server/core/server.h"

#include <stdlib.h>

#include "auth/audited_keys.h"
#include "base/assert.h"
#include "server/core/counters.h"
#include "server/core/logins.h"
#include "server/core/worker.h"
#include "server/settings/settings.h"

bool
server_init(struct server *server)
{
	const struct settings *s = server->settings;
	const bool audits = s->audit_keys != NULL && s->audit_keys[0] != '\0';

	ASSERT(worker_running == NULL);
	server->limits = (struct parse_limits){
	    .item_size_max = s->item_size_max,
	    .item_overhead = settings_item_overhead(s),
	    .inline_value_max = SERVER_INLINE_VALUE_MAX,
	    .strict = s->strict,
	    .sasl = s->sasl || settings_have_users(s),
	};
	server->auth_required =
	    server->local_users != NULL ? logins_have_list(server->logins) : server->logins != NULL;
	server->workers = NULL;
	server->worker_count = 0;
	conn_handlers_init(server->handlers);
	server->baseline = counter_baseline_new();
	server->latency = latency_history_new();
	server->audited = audits ? audited_keys_new(slice_of_string(s->audit_keys)) : NULL;
	return server->baseline != NULL && server->latency != NULL &&
	    (!audits || server->audited != NULL);
}

void
server_fini(struct server *server)
{
	ASSERT(worker_running == NULL);
	free(server->baseline);
	server->baseline = NULL;
	latency_history_free(&server->latency);
	audited_keys_free(&server->audited);
}
