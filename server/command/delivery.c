/* server/command/delivery.c: see delivery.h. */
#include "server/command/delivery.h"

#include <inttypes.h>

#include "base/assert.h"
#include "base/log.h"
#include "proto/resp/table.h"
#include "server/command/routes.h"
#include "server/core/durable.h"
#include "server/core/worker.h"
#include "server/settings/settings.h"

/* A client that closes its side sooner after its request probably still reads, as netcat does. */
#define LATE_US 100000u

static uint64_t unlogged[DELIVERY_FAILURES]; /* atomic */

bool
delivery_is_pop(unsigned op)
{
	return op >= RESP_OP_FIRST && (resp_row(op)->effect & RESP_POPS);
}

bool
delivery_is_guarded(const struct worker *w)
{
	const struct settings *s = w->server->settings;

	if (DURABLE_OPTION(GUARD_POPS, s) || settings_replace_redis(s))
		return true;
	return s->sidecar && w->cluster != NULL && command_routes(w)->is_durable(w);
}

bool
delivery_has_data(struct slice reply)
{
	if (reply.len < 2 || reply.ptr[1] == '-')
		return false;
	if (reply.ptr[0] == '*' || reply.ptr[0] == '%' || reply.ptr[0] == '~')
		return reply.ptr[1] != '0';
	return reply.ptr[0] == '$';
}

bool
delivery_is_given_up(const struct conn *c, uint64_t begun)
{
	const struct latency_history *history = c->worker->server->latency;

	if (c->out.is_dropped)
		return true;
	return history != NULL &&
	    latency_microseconds(history, latency_ticks() - begun) >= LATE_US && conn_has_left(c);
}

void
delivery_fail(struct worker *w, enum delivery_failure why)
{
	ASSERT(why < DELIVERY_FAILURES);
	if (!delivery_is_guarded(w))
		return;
	counter_add(w, pops_undelivered, 1);
	(void)add_relaxed(&unlogged[why], 1);
}

void
delivery_log(void)
{
	static const char *const reasons[DELIVERY_FAILURES] = {
	    [DELIVERY_CLOSED] = "the client disconnected, or this server is stopping",
	    [DELIVERY_LINK] = "the link to the client's node closed",
	    [DELIVERY_FAILED] = "the primary failed or became unreachable",
	};

	for (unsigned i = 0; i < DELIVERY_FAILURES; i++) {
		const uint64_t n = __atomic_exchange_n(&unlogged[i], 0, __ATOMIC_RELAXED);

		if (n > 0)
			log_warn("%" PRIu64 " undelivered pop%s, so jobs may be lost: %s", n,
			    n == 1 ? "" : "s", reasons[i]);
	}
}
