/* server/resp/tally.c: see tally.h. The first tally belongs to no worker: it has the sums at the
 * last reset. */
#include "server/resp/tally.h"

#include <stdlib.h>

#include "server/command/command.h"
#include "server/resp/admin/tools.h"

#include "server/settings/settings.h"

#define COUNTERS (sizeof(struct resp_tally) / sizeof(uint64_t))

enum { CODE_FREE, CODE_TAKEN, CODE_WRITTEN };

static const char *const own_codes[RESP_OWN_CODES] = {"ERR", "BUSYGROUP", "BUSYKEY", "EXECABORT",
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

/* The acquire pairs with the release in index_of. */
const char *
resp_error_code(const struct server *server, unsigned i)
{
	const struct resp_error_code *code;

	if (i < RESP_OWN_CODES)
		return own_codes[i];
	code = &server->resp->codes[i - RESP_OWN_CODES];
	return load_acquire(&code->state) == CODE_WRITTEN ? code->text : "";
}

/* 0 if there is no room for a new CODE, or another thread is just adding one. */
static unsigned
index_of(const struct server *server, struct slice code)
{
	struct resp_error_code *slot;
	uint8_t state = CODE_FREE;
	unsigned i = 0;

	for (; i < RESP_ERROR_CODES && resp_error_code(server, i)[0] != '\0'; i++)
		if (slice_is(code, resp_error_code(server, i)))
			return i;
	if (i == RESP_ERROR_CODES || code.len == 0 || code.len >= sizeof(slot->text))
		return 0;
	slot = &server->resp->codes[i - RESP_OWN_CODES];
	if (!__atomic_compare_exchange_n(
		&slot->state, &state, CODE_TAKEN, false, __ATOMIC_RELAXED, __ATOMIC_RELAXED))
		return 0;
	memcpy(slot->text, code.ptr, code.len);
	store_release(&slot->state, (uint8_t)CODE_WRITTEN);
	return i;
}

void
resp_tally_error(const struct worker *w, const char *message)
{
	const size_t len = strspn(message, "ABCDEFGHIJKLMNOPQRSTUVWXYZ_");
	const unsigned i = message[len] == ' ' ? index_of(w->server, slice_of(message, len)) : 0;

	bump_relaxed(&resp_tally_of(w)->errors[i], 1);
	bump_relaxed(&resp_tally_of(w)->all_errors, 1);
}

uint64_t
resp_tally_requests(const struct server *server, enum latency_window window)
{
	struct latency_figures figures;

	latency_figures_of(server->latency, (UINT64_C(1) << LATENCY_CLASSES) - 1, window, &figures);
	return figures.count;
}

/* The first counter from I on that is not that of an unused command. Most commands are unused. */
static size_t
skip_unused(const struct resp_tally *tally, size_t i)
{
	const size_t row = sizeof(tally->commands[0]) / sizeof(uint64_t);

	for (; i % row == 0 && i / row < RESP_OP_END - OP_RESP_INVALID; i += row) {
		const struct resp_command_tally *t = &tally->commands[i / row];

		if ((load_relaxed(&t->calls) | load_relaxed(&t->ticks) |
			load_relaxed(&t->rejected) | load_relaxed(&t->failed)) != 0)
			break;
	}
	return i;
}

/* Sets the counters of SUM from FIRST on. */
static void
sum_since_start(const struct server *server, size_t first, struct resp_tally *sum)
{
	memset(counters_of(sum) + first, 0, (COUNTERS - first) * sizeof(uint64_t));
	sum->requests = resp_tally_requests(server, LATENCY_ALL);
	for (uint32_t id = 0; id < server->worker_count; id++) {
		struct resp_tally *tally = resp_tally_of(server->workers[id]);

		for (size_t i = first; (i = skip_unused(tally, i)) < COUNTERS; i++)
			counters_of(sum)[i] += load_relaxed(&counters_of(tally)[i]);
	}
}

/* A concurrent reset may be ahead of the sum. */
static void
sum_since_reset(const struct server *server, size_t first, struct resp_tally *sum)
{
	sum_since_start(server, first, sum);
	for (size_t i = first; (i = skip_unused(sum, i)) < COUNTERS; i++) {
		const uint64_t before = load_relaxed(&counters_of(server->resp->tallies)[i]);
		uint64_t *count = &counters_of(sum)[i];

		*count = *count > before ? *count - before : 0;
	}
}

void
resp_tally_sum(const struct server *server, struct resp_tally *sum)
{
	sum_since_reset(server, 0, sum);
}

void
resp_tally_sum_totals(const struct server *server, struct resp_tally *sum)
{
	sum_since_reset(server, offsetof(struct resp_tally, errors) / sizeof(uint64_t), sum);
}

void
resp_tally_reset(const struct server *server)
{
	struct resp_tally sum;

	sum_since_start(server, 0, &sum);
	for (size_t i = 0; i < COUNTERS; i++)
		store_relaxed(&counters_of(server->resp->tallies)[i], counters_of(&sum)[i]);
}

/* The counter at OFFSET of the command OP, since the last reset. */
static uint64_t
command_sum(const struct server *server, unsigned op, size_t offset)
{
	const size_t i = ((op - OP_RESP_INVALID) * sizeof(struct resp_command_tally) + offset) /
	    sizeof(uint64_t);
	const uint64_t before = load_relaxed(&counters_of(server->resp->tallies)[i]);
	uint64_t sum = 0;

	for (uint32_t id = 0; id < server->worker_count; id++)
		sum += load_relaxed(&counters_of(resp_tally_of(server->workers[id]))[i]);
	return sum > before ? sum - before : 0;
}

void
resp_tally_visit(const struct server *server, calls_visitor *visit, void *context)
{
	for (unsigned op = RESP_OP_FIRST; op < RESP_OP_END; op++) {
		const uint64_t calls =
		    command_sum(server, op, offsetof(struct resp_command_tally, calls));

		if (calls > 0 && resp_is_public(op))
			visit(context, "redis", resp_row(op)->name, calls,
			    latency_microseconds(server->latency,
				command_sum(
				    server, op, offsetof(struct resp_command_tally, ticks))));
	}
}

void
resp_tally_composed(struct worker *w, unsigned op, uint64_t begun, bool failed)
{
	struct resp_command_tally *tally = resp_tally_command(w, op);

	counter_add(w, surplus, 1);
	latency_note_late(w->latencies, command_rows[op].latency, begun, 1);
	resp_tally_calls(tally, 1, begun);
	bump_relaxed(&tally->failed, failed);
}
