/* server/resp/tally.h: counts of Redis commands and of their errors, for INFO.
 *
 * Each worker writes its own tally, and any worker may read all. A command is counted on the node
 * that executes it.
 */
#ifndef SERVER_RESP_TALLY_H
#define SERVER_RESP_TALLY_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/resp/table.h"
#include "server/command/command.h"
#include "server/core/protocol.h"
#include "server/core/worker.h"
#include "server/resp/session.h"
#include "server/settings/settings.h"

#define RESP_OWN_CODES   14u
#define RESP_ERROR_CODES (RESP_OWN_CODES + RESP_OTHER_CODES)

/* The first word of the errors that are counted at index I. Any that has no index counts as ERR. */
const char *resp_error_code(const struct server *server, unsigned i);

/* Bucket B of a histogram counts the calls that took less than 2^(B + RESP_FIRST_BUCKET_BITS) ticks,
 * and fit no earlier bucket. The last also counts all longer ones. */
#define RESP_BUCKETS           28u
#define RESP_FIRST_BUCKET_BITS 5u

/* All fields are atomic counters of 64 bits. */
struct resp_tally {
	_Alignas(64) struct resp_command_tally {
		uint64_t calls, ticks, rejected, failed;
		uint64_t histogram[RESP_BUCKETS];
	} commands[RESP_OP_END - OP_RESP_INVALID];
	uint64_t errors[RESP_ERROR_CODES];
	uint64_t all_errors;

	/* Only in a sum: the requests of all protocols, forwarded ones included. */
	uint64_t requests;
};

/* Makes the tallies of SERVER, which has no workers yet. NULL if memory is out. End them by free. */
struct resp_tally *resp_tallies_new(const struct server *server);

static inline struct resp_tally *
resp_tally_of(const struct worker *w)
{
	ASSERT(w->id < w->server->settings->threads);
	return &w->server->resp->tallies[1 + w->id];
}

static inline struct resp_command_tally *
resp_tally_command(const struct worker *w, unsigned op)
{
	return &resp_tally_of(w)->commands[op - OP_RESP_INVALID];
}

/* N commands were executed since BEGUN, in ticks (latency.h). Each counts with their average. */
static inline void
resp_tally_calls(struct resp_command_tally *tally, uint64_t n, uint64_t begun)
{
	const int64_t elapsed = (int64_t)(latency_ticks() - begun);
	const uint64_t ticks = elapsed > 0 ? (uint64_t)elapsed : 0;
	const uint64_t each = n > 1 ? ticks / n : ticks;
	const unsigned bucket =
	    63 - (unsigned)__builtin_clzll(each >> (RESP_FIRST_BUCKET_BITS - 1) | 1);

	bump_relaxed(&tally->calls, n);
	bump_relaxed(&tally->ticks, ticks);
	bump_relaxed(&tally->histogram[bucket < RESP_BUCKETS ? bucket : RESP_BUCKETS - 1], n);
}

/* The keys that W has read so far. The latency histograms count each of them. */
static inline uint64_t
resp_tally_reads(const struct worker *w)
{
	return load_relaxed(&w->counters.get_hits) + load_relaxed(&w->counters.get_misses);
}

/* Whether the histograms count the command OP by those keys alone (command_execute). */
static inline bool
resp_tally_is_get(unsigned op)
{
	return command_rows[op].latency == LATENCY_CLASS(LATENCY_RESP, LATENCY_GET_HIT);
}

/* Counts the command OP, which W has composed of steps since BEGUN. */
void resp_tally_composed(struct worker *w, unsigned op, uint64_t begun, bool failed);

/* W refuses the command OP, which is RESP_OP_NONE if it is unknown. */
static inline void
resp_tally_refusal(const struct worker *w, unsigned op)
{
	if (op != RESP_OP_NONE)
		bump_relaxed(&resp_tally_command(w, op)->rejected, 1);
}

/* W replies with the error MESSAGE. */
void resp_tally_error(const struct worker *w, const char *message);

/* Adds up all workers' counts since the last reset. */
void resp_tally_sum(const struct server *server, struct resp_tally *sum);
void resp_tally_reset(const struct server *server);

/* The same as resp_tally_sum, but leaves sum->commands alone, which is large. */
void resp_tally_sum_totals(const struct server *server, struct resp_tally *sum);

/* See protocol_ops.visit_calls. */
void resp_tally_visit(const struct server *server, calls_visitor *visit, void *context);

/* The requests of all protocols in WINDOW. */
uint64_t resp_tally_requests(const struct server *server, enum latency_window window);

#endif
