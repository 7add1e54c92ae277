/* server/http/latencies.c: see latencies.h. */
#include "server/http/latencies.h"

#include "base/assert.h"
#include "base/atomics.h"
#include "server/core/latency.h"
#include "server/core/worker.h"

#define NAME "ringcache_request_duration_seconds"

/* The buckets end at a microsecond, at twice that, and so on, up to about a second. Those of the workers are eight times as fine. */
#define BUCKETS 21u

static const struct {
	const char *protocol, *request;
} classes[LATENCY_CLASSES] = {
#define LATENCY(symbol, name, text)                                                                \
	[LATENCY_CLASS(                                                                            \
	    LATENCY_TEXT, LATENCY_##symbol)] = {"text", name},                                     \
			  [LATENCY_CLASS(LATENCY_META, LATENCY_##symbol)] = {"meta", name},        \
			  [LATENCY_CLASS(LATENCY_BINARY, LATENCY_##symbol)] = {"binary", name},    \
			  [LATENCY_CLASS(LATENCY_RESP, LATENCY_##symbol)] = {"resp", name},
#include "server/core/tbl/latencies.h"
#undef LATENCY
};

void
latencies_init(struct latencies_scale *scale)
{
	*scale = (struct latencies_scale){latency_ticks(), monotonic_ms(), 0};
}

/* False where both clocks have not run for long enough to be compared. */
static bool
is_known(struct latencies_scale *scale)
{
	uint64_t ms = monotonic_ms() - scale->first_ms;

	if (scale->tick == 0 && ms >= 1000)
		scale->tick = (double)ms / 1e3 / (double)(latency_ticks() - scale->first_ticks);
	return scale->tick > 0;
}

/* Returns how many requests of CLASS the workers have counted in BUCKET. */
static uint64_t
count_of(const struct server *server, unsigned class, uint32_t bucket)
{
	uint64_t sum = 0;

	for (uint32_t i = 0; i < server->worker_count; i++)
		sum += load_relaxed(&server->workers[i]->latencies->counts[class][bucket]);
	return sum;
}

static void
write_class(double tick, const struct server *server, unsigned class, FILE *out)
{
	const char *protocol = classes[class].protocol, *request = classes[class].request;
	unsigned long long seen = 0;
	double sum = 0;
	uint32_t b = 0;
	char le[32];

	ASSERT(tick > 0 && class < LATENCY_CLASSES);
	for (unsigned i = 0; i <= BUCKETS; i++) {
		const double end = 1e-6 * (double)(1u << i);

		for (; b < LATENCY_BUCKETS; b++) {
			double middle = latency_middle(b) * tick;
			uint64_t count;

			if (i < BUCKETS && middle > end)
				break;
			count = count_of(server, class, b);
			seen += count;
			sum += (double)count * middle;
		}
		(void)snprintf(le, sizeof(le), "%.6f", end);
		(void)fprintf(out, NAME "_bucket{protocol=\"%s\",request=\"%s\",le=\"%s\"} %llu\n",
		    protocol, request, i < BUCKETS ? le : "+Inf", seen);
	}
	(void)fprintf(
	    out, NAME "_sum{protocol=\"%s\",request=\"%s\"} %.9f\n", protocol, request, sum);
	(void)fprintf(
	    out, NAME "_count{protocol=\"%s\",request=\"%s\"} %llu\n", protocol, request, seen);
}

void
latencies_write(struct latencies_scale *scale, const struct server *server, FILE *out)
{
	uint64_t used = 0;

	if (!is_known(scale))
		return;
	(void)fputs("# HELP " NAME " request latency, from arrival to reply\n# TYPE " NAME
		    " histogram\n",
	    out);
	for (uint32_t i = 0; i < server->worker_count; i++)
		used |= load_relaxed(&server->workers[i]->latencies->used);
	for (unsigned class = 0; class < LATENCY_CLASSES; class ++)
		if ((used >> class & 1) != 0)
			write_class(scale->tick, server, class, out);
}
