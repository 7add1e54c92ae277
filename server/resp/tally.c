/* server/resp/tally.c: see tally.h. The first tally belongs to no worker: it has the sums at the
 * last reset. */
#include "server/resp/tally.h"

#include <stdlib.h>

#include "server/command/command.h"

#include "server/settings/settings.h"

#define COUNTERS (sizeof(struct resp_tally) / sizeof(uint64_t))

const char *const resp_error_codes[RESP_ERROR_CODES] = {"ERR", "BUSYGROUP", "BUSYKEY", "EXECABORT",
    "MISCONF", "NOAUTH", "NOGROUP", "NOPERM", "NOPROTO", "NOSCRIPT", "OOM", "UNBLOCKED",
    "WRONGPASS", "WRONGTYPE"};

static uint64_t *
counters_of(struct resp_tally *tally)
{
	return (void *)tally;
}

struct resp_tally *
resp_tallies_new(const struct server *server)
{
	const size_t size = (1 + (size_t)server->settings->threads) * sizeof(struct resp_tally);
	struct resp_tally *tallies = aligned_alloc(_Alignof(struct resp_tally), size);

	return tallies != NULL ? memset(tallies, 0, size) : NULL;
}

void
resp_tally_error(const struct worker *w, const char *message)
{
	const struct slice code = slice_of(message, strcspn(message, " "));
	unsigned i = RESP_ERROR_CODES - 1;

	while (i > 0 && !slice_is(code, resp_error_codes[i]))
		i--;
	bump_relaxed(&resp_tally_of(w)->errors[i], 1);
	bump_relaxed(&resp_tally_of(w)->all_errors, 1);
}

uint64_t
resp_tally_requests(const struct server *server, enum latency_window window)
{
	uint64_t requests = 0;

	for (unsigned class = 0; class < LATENCY_CLASSES; class ++) {
		struct latency_figures figures;

		latency_figures(server->latency, class, window, &figures);
		requests += figures.count;
	}
	return requests;
}

static void
sum_since_start(const struct server *server, struct resp_tally *sum)
{
	*sum = (struct resp_tally){.requests = resp_tally_requests(server, LATENCY_ALL)};
	for (uint32_t id = 0; id < server->worker_count; id++)
		for (size_t i = 0; i < COUNTERS; i++)
			counters_of(sum)[i] +=
			    load_relaxed(&counters_of(resp_tally_of(server->workers[id]))[i]);
}

/* A concurrent reset may be ahead of the sum. */
void
resp_tally_sum(const struct server *server, struct resp_tally *sum)
{
	sum_since_start(server, sum);
	for (size_t i = 0; i < COUNTERS; i++) {
		const uint64_t before = load_relaxed(&counters_of(server->resp->tallies)[i]);
		uint64_t *count = &counters_of(sum)[i];

		*count = *count > before ? *count - before : 0;
	}
}

void
resp_tally_reset(const struct server *server)
{
	struct resp_tally sum;

	sum_since_start(server, &sum);
	for (size_t i = 0; i < COUNTERS; i++)
		store_relaxed(&counters_of(server->resp->tallies)[i], counters_of(&sum)[i]);
}

void
resp_tally_composed(struct worker *w, unsigned op, uint64_t begun, bool failed)
{
	struct resp_command_tally *tally = resp_tally_command(w, op);

	latency_note_late(w->latencies, command_rows[op].latency, begun, 1);
	resp_tally_calls(tally, 1, begun);
	bump_relaxed(&tally->failed, failed);
}
