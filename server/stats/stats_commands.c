/* server/stats/stats_commands.c: `stats commands`, the calls and the time of each command.
 *
 * The fast path of memcached's protocols measures no single command. Those rows therefore come from
 * the latency histograms: they are kinds of commands, and their time is the sum of the latencies. */
#include <stdio.h>

#include "server/core/protocol.h"
#include "server/core/worker.h"
#include "server/stats/impl.h"

#define KIND(kind) (1u << LATENCY_##kind)

/* Forwarded commands count on the node that executes them. */
static const struct {
	const char *name;
	uint64_t kinds;
} rows[] = {
    {"get", KIND(GET_HIT) | KIND(GET_MISS)},
    {"set", KIND(SET)},
    {"delete", KIND(DELETE)},
    {"incr/decr", KIND(COUNT)},
    {"touch", KIND(TOUCH)},
    {"other", KIND(OTHER)},
};

struct command_counts {
	struct stats_sink *sink; /* NULL: only add up the calls */
	uint64_t calls;
};

static void
tell_command(void *context, const char *protocol, const char *name, uint64_t calls, uint64_t usec)
{
	struct command_counts *counts = context;
	struct stats_sink *sink = counts->sink;
	char text[96];
	struct stats_label named = {.name = "command"};
	const struct stats_label *label = &named;

	counts->calls += calls;
	if (sink == NULL || calls == 0)
		return;
	(void)snprintf(text, sizeof(text), "%s:%s", protocol, name);
	named.value = slice_of_string(text);
	STAT(calls, COUNTER, "commands", calls, "calls of the command");
	STAT(usec, COUNTER, "microseconds", usec,
	    "execution time of a Redis command, or total latency of a kind of memcached command");
}

static void
tell_commands(const struct server *server, struct command_counts *counts)
{
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct latency_figures f;

		latency_figures_of(server->latency,
		    rows[i].kinds << LATENCY_CLASS(LATENCY_TEXT, 0) |
			rows[i].kinds << LATENCY_CLASS(LATENCY_META, 0) |
			rows[i].kinds << LATENCY_CLASS(LATENCY_BINARY, 0),
		    LATENCY_ALL, &f);
		tell_command(counts, "memcached", rows[i].name, f.count, f.total / 1000);
	}
	for (unsigned i = 0; i < PROTOCOLS; i++)
		if (server->protocols[i] != NULL && server->protocols[i]->visit_calls != NULL)
			server->protocols[i]->visit_calls(server, tell_command, counts);
}

void
stats_commands(struct conn *c, struct stats_sink *sink)
{
	struct command_counts sum = {NULL, 0}, each = {sink, 0};
	const struct stats_label *label = NULL;

	tell_commands(c->worker->server, &sum);
	STAT(all_calls, COUNTER, "commands", sum.calls, "calls of all commands");
	tell_commands(c->worker->server, &each);
}
