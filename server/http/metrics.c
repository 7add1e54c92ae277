/* server/http/metrics.c: the answer to /metrics. The text of the last answer is kept: scrapers that come at the same time get the same one, so
 * however many ask, workers are asked a few times a second at most. */
#include "cluster/health/causes.h"
#include "server/core/clock.h"
#include "server/core/health.h"
#include "server/http/exposition.h"
#include "server/http/impl.h"
#include "server/http/reply.h"
#include "server/stats/process.h"

/* So old the figures of an answer may be, in milliseconds. */
#define FRESH_MS 100u

static const char *const groups[] = {"", "settings", "items", "slabs", "misses", "evictions",
    "hotkeys", "journal", "flash", "warm", "pubsub", "losses", "pools", "regions", "node",
    "replication", "near", "grant", "sidecar"};

static const char *const region_states[] = {
#define STATE(symbol, name, text) name,
#include "server/region/tbl/states.h"
#undef STATE
    NULL};

static bool
gather(struct http_site *site)
{
	struct figures *f = &site->figures;

	figures_clear(f);
	process_tell(&f->sink, site->started);
	return figures_gather(f, site->server, groups, sizeof(groups) / sizeof(groups[0]));
}

/* One sample for each state, so that an alert can name the fault. */
static void
write_health(struct server *server, FILE *out)
{
	const enum health_state now = health_read(server).state;

	(void)fputs("# HELP ringcache_health 1 for the node's current health state, otherwise 0\n"
		    "# TYPE ringcache_health gauge\n",
	    out);
	for (enum health_state state = 0; state < HEALTH_STATES; state++)
		(void)fprintf(
		    out, "ringcache_health{state=\"%s\"} %d\n", health_name(state), state == now);
}

static void
write_problems(uint64_t set, FILE *out)
{
	(void)fputs(
	    "# HELP ringcache_problem 1 while the node has a problem with this cause, otherwise 0\n"
	    "# TYPE ringcache_problem gauge\n",
	    out);
	for (enum cause cause = 0; cause < CAUSES; cause++)
		if (cause != PROBLEM_UNKNOWN)
			(void)fprintf(out, "ringcache_problem{cause=\"%s\",severity=\"%s\"} %d\n",
			    cause_row(cause)->name, cause_severity_name(cause),
			    (set & cause_bit(cause)) != 0);
}

static void
write_release(FILE *out)
{
	(void)fputs("# HELP ringcache_build_info always 1; the label is the Ringcache release\n"
		    "# TYPE ringcache_build_info gauge\n"
		    "ringcache_build_info{release=\"" PACKAGE_VERSION "\"} 1\n",
	    out);
}

static void
write_metrics(void *context, FILE *out)
{
	struct http_site *site = context;
	const struct figures *f = &site->figures;
	const struct family *problems = figures_find(f, "", "problems");

	exposition_write(&site->figures, out);
	exposition_write_states(&site->figures, "regions", "state", region_states, out);
	write_health(site->server, out);
	if (problems != NULL)
		write_problems(
		    causes_read(figures_value(f, figures_sample(f, problems->first))), out);
	write_release(out);
	latencies_write(&site->latencies, site->server, out);
}

/* All other metrics come from a worker. */
static void
write_hung(void *server, FILE *out)
{
	write_health(server, out);
	write_problems(cause_bit(PROBLEM_THREAD_HUNG), out);
	write_release(out);
}

/* Returns the answer, which may have to be made; NULL if that fails. */
static struct shared_text *
fresh_metrics(struct http_site *site, bool with_prefixes)
{
	struct last_metrics *last = &site->metrics[with_prefixes];
	struct shared_text *fresh = NULL;

	if (last->text != NULL && monotonic_ms() - last->at < FRESH_MS)
		return last->text;
	if (gather(site)) {
		if (!with_prefixes)
			exposition_omit(&site->figures, "prefixes");
		fresh = shared_text_new(write_metrics, site);
	} else if (health_read(site->server).state == HEALTH_HUNG) {
		fresh = shared_text_new(write_hung, site->server);
	}
	if (fresh == NULL)
		return NULL;
	shared_text_release(&last->text);
	*last = (struct last_metrics){fresh, monotonic_ms()};
	return fresh;
}

void
metrics_answer(struct http_site *site, struct evhttp_request *request, const char *rest)
{
	const enum key_listing listing = access_key_listing(site, request);

	(void)rest;
	if (listing != KEYS_UNDECIDED)
		reply_shared(request, HTTP_OK, "text/plain; version=0.0.4; charset=utf-8",
		    fresh_metrics(site, listing == KEYS_SHOWN));
}

bool
metrics_init(struct http_site *site)
{
	latencies_init(&site->latencies);
	return figures_init(&site->figures);
}

void
metrics_fini(struct http_site *site)
{
	shared_text_release(&site->metrics[false].text);
	shared_text_release(&site->metrics[true].text);
	figures_fini(&site->figures);
}
