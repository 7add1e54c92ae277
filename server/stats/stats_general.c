/* server/stats/stats_general.c: the groups whose figures are told at once: `stats`, `stats settings`, `threads`, `items`,
 * `slabs`, `misses` and `evictions`.
 *
 * What does not happen here, such as a queue of cold items, is told as absent: monitoring asks for memcached's names.
 */
#include <event2/event.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

#include "auth/audited_keys.h"
#include "base/advice.h"
#include "base/assert.h"
#include "proto/escape.h"
#include "server/core/accept.h"
#include "server/core/clock.h"
#include "server/core/container.h"
#include "server/core/counters.h"
#include "server/core/region_hooks.h"
#include "server/core/worker.h"
#include "server/push/notify.h"
#include "server/settings/peak_memory.h"
#include "server/settings/settings.h"
#include "server/stats/checkup.h"
#include "server/stats/impl.h"
#include "server/stats/prefix.h"
#include "server/tls/tls.h"
#include "slab/compress/compressor.h"
#include "slab/flush.h"

/* The figures of a worker's counters: `stats` tells their sums over all workers, `stats threads` those of each. */
static const struct {
#define COUNTER(name, unit, text) struct stats_figure name;
#include "server/core/tbl/counters.h"
#undef COUNTER
} counted = {
#define COUNTER(name, unit, text) .name = {#name, STATS_COUNTER, unit, text, false},
#include "server/core/tbl/counters.h"
#undef COUNTER
};

/* ---------------------------------------------------------------- stats */

#define SECONDS_TEXT_MAX 48

/* Writes seconds with 6 decimals into TEXT. */
static struct slice
decimal_of(const struct timeval *tv, char text[SECONDS_TEXT_MAX])
{
	int n = snprintf(text, SECONDS_TEXT_MAX, "%ld.%06ld", (long)tv->tv_sec, (long)tv->tv_usec);

	return slice_of(text, (size_t)n);
}

struct pool_sum {
	uint64_t count, bytes, bytes_free;
};

/* Sums up the buffers of all workers, which may change them meanwhile. */
static struct pool_sum
pools(const struct server *server)
{
	struct pool_sum sum = {0};

	for (uint32_t i = 0; i < server->worker_count; i++) {
		const struct worker *w = server->workers[i];
		const struct pool *pool = &w->pool;
		unsigned lent = load_relaxed(&w->source.lent);

		sum.count += load_relaxed(&pool->count_out) + lent;
		sum.bytes += load_relaxed(&pool->bytes_out) + load_relaxed(&pool->bytes_free);
		sum.bytes_free += load_relaxed(&pool->bytes_free) - lent * OUTQ_BLOCK;
	}
	return sum;
}

/* What hash_power_level counts for each bucket of the index, which is larger than one of memcached's. So the level
 * begins as -o hashpower says, and grows when memcached's does: at 1.5 items for each bucket of its table, when a
 * bucket of the index holds 9. */
#define BUCKET_ITEMS 12u

/* The power of two of N, rounded down. */
static uint64_t
power_of(uint64_t n)
{
	return n == 0 ? 0 : 63u - (uint64_t)__builtin_clzll(n);
}

/* Tells what memcached does of TLS, and when the certificate ends. */
static void
tell_tls(struct stats_sink *sink, const struct server *server)
{
	const struct stats_label *label = NULL;
	struct tls_figures f;

	tls_figures(server->tls, &f);
	if (server->settings->ssl_session_cache)
		STAT(ssl_new_sessions, COUNTER, "sessions", f.sessions, "new TLS sessions");
	STAT(ssl_handshake_errors, COUNTER, "handshakes", f.failures, "failed TLS handshakes");
	STAT(time_since_server_cert_refresh, GAUGE, "seconds", f.loaded,
	    "time since the certificate was loaded");
	STAT(ssl_cert_ends, GAUGE, "seconds", f.ends, "Unix time at which the certificate expires");
	STAT(ssl_reload_failed, GAUGE, "number", (uint64_t)f.reload_failed,
	    "1 while the certificate files cannot be reloaded");
	STAT(ssl_revoked_certs, GAUGE, "number", f.revoked,
	    "certificates listed in the loaded CRLs");
}

static void
tell_cluster_counters(struct stats_sink *sink, const struct counters *sum)
{
#define COUNTER(name, unit, text)
#define CLUSTER_COUNTER(name, unit, text) stats_number(sink, &counted.name, NULL, sum->name);
#include "server/core/tbl/counters.h"
#undef COUNTER
}

void
stats_general(struct conn *c, struct stats_sink *sink)
{
	const struct server *server = c->worker->server;
	const struct stats_label *label = NULL;
	struct rusage usage = {0};
	struct watch_stats watch;
	struct accept_stats listen;
	struct store_stats store;
	struct counters sum;
	const struct health_report health = health_read(c->worker->server);
	const struct compressor_stats compressed = compressor_stats(server->store);
	const struct container_stats container = container_stats(server->container);
	char buffer[SECONDS_TEXT_MAX];

	(void)getrusage(RUSAGE_SELF, &usage);
	counters_sum(server, &sum);
	counters_accept(server, &listen);
	store_stats(server->store, &store);
	server->front->watch_stats(server->watchers, &watch);
#define COUNTED(name) stats_number(sink, &counted.name, label, sum.name);
#define COUNTED_IF(shown, name)                                                                    \
	if (shown)                                                                                 \
		stats_number(sink, &counted.name, label, sum.name);
#include "server/stats/tbl/stats_general.h"
	checkup_tell(c->worker, sink);
	stats_journal_state(c->worker->server->journal, sink);
	stats_flash_state(server->flash, sink);
#undef COUNTED_IF
#undef COUNTED
	if (server->cluster != NULL)
		tell_cluster_counters(sink, &sum);
	if (server->tls != NULL)
		tell_tls(sink, server);
}

/* ---------------------------------------------------------------- stats settings */

static void
tell_setting(void *context, const struct setting_row *row, const char *value)
{
	const char *unit = settings_stat_unit(row);
	const struct stats_figure figure = {
	    .name = row->stat,
	    .kind = unit[0] != '\0' ? STATS_GAUGE : STATS_TEXT,
	    .unit = unit,
	    .help = row->text,
	};

	stats_text(context, &figure, NULL, slice_of_string(value));
}

/* A server without TLS does not tell these, as a memcached that is built without. */
static void
tell_tls_settings(struct stats_sink *sink, const struct settings *s)
{
	const struct stats_label *label = NULL;
#define STAT_FILE(name, help)                                                                      \
	STAT_TEXT(name, TEXT, "", slice_of_string(s->name != NULL ? s->name : "NULL"), help)
#define STAT_YES(name, help)                                                                       \
	STAT_TEXT(name, TEXT, "", slice_of_string(s->name ? "yes" : "no"), help)
	STAT_FILE(ssl_chain_cert, "certificate file");
	STAT_FILE(ssl_key, "private key file");
	STAT(ssl_verify_mode, GAUGE, "number", (uint64_t)tls_verify_flags(s->ssl_verify_mode),
	    "client certificates: 0 ignored, 1 verified if presented, 3 and 7 required");
	STAT(ssl_keyformat, GAUGE, "number", (uint64_t)tls_key_format(s),
	    "private key format: 1 PEM, 2 DER");
	STAT_FILE(ssl_ciphers, "allowed ciphers");
	STAT_FILE(ssl_ca_cert, "CA certificates for verifying clients");
	STAT(ssl_wbuf_size, GAUGE, "bytes", (uint64_t)s->ssl_wbuf_size << 10, "no effect");
	STAT_YES(ssl_session_cache, "whether TLS sessions without tickets are cached");
	STAT_YES(ssl_kernel_tls, "whether kernel TLS offload is used if available");
	STAT_TEXT(
	    ssl_min_version, TEXT, "", slice_of_string(tls_min_version(s)), "minimum TLS version");
#undef STAT_FILE
#undef STAT_YES
}

static void
tell_region_settings(struct stats_sink *sink, const struct server *server)
{
	const struct stats_label *label = NULL;
	char buffer[QUOTA_TABLE_TEXT_SIZE];

	STAT_TEXT(
	    region, TEXT, "", slice_of_string(server->settings->region), "name of this region");
	STAT_TEXT(remote, TEXT, "",
	    slice_of_string(stats_spell_option(server, SETTING_remote, buffer)),
	    "addresses of other regions, and the paths of their files");
	STAT(region_backlog, GAUGE, "bytes", peak_memory_region_log(server->settings),
	    "memory for the changes that other regions have yet to read");
}

void
stats_settings(struct conn *c, struct stats_sink *sink)
{
	const struct stats_label *label = NULL;

	settings_stats(c->worker->server->settings, tell_setting, sink);
	if (c->worker->server->tls != NULL)
		tell_tls_settings(sink, c->worker->server->settings);
	if (c->worker->server->settings->region != NULL)
		tell_region_settings(sink, c->worker->server);
	STAT(client_flags_size, GAUGE, "bytes", sizeof(((struct store_view *)NULL)->flags),
	    "size of an item's flags");
}

/* ---------------------------------------------------------------- stats config */

/* A list may be spread over several lines, which would break the reply. */
static void
tell_option(struct stats_sink *sink, const struct setting_row *row, const char *value)
{
	const struct stats_figure figure = {
	    .name = row->name, .kind = STATS_TEXT, .unit = "", .help = row->text};
	char *copy = strdup(value);

	if (copy == NULL)
		return;
	for (char *p = copy; (p = strpbrk(p, "\r\n")) != NULL; p++)
		*p = ' ';
	stats_text(sink, &figure, NULL, slice_of_string(copy));
	free(copy);
}

/* Pools, remotes and notifications change while the server runs, but a string of the settings never does. */
const char *
stats_spell_option(const struct server *server, unsigned id, char *buffer)
{
	const uint32_t flags = notify_flags(server);

	if (id == SETTING_notify_keyspace_events &&
	    (flags == 0 || flags != notify_flags_of(server->settings)))
		return flags != 0 ? notify_flags_text(flags, buffer).ptr : "NULL";
	if (id == SETTING_remote && server->region != NULL) {
		server->region_hooks->print_remotes(server->region, buffer, QUOTA_TABLE_TEXT_SIZE);
		return buffer[0] != '\0' ? buffer : "NULL";
	}
	if (id == SETTING_memory_limit && server->container != NULL) {
		const struct settings own = {
		    .memory_limit = container_stats(server->container).configured};

		return settings_spell(&own, id, buffer);
	}
	if (id != SETTING_pool || server->pools == NULL)
		return settings_spell(server->settings, id, buffer);
	return server->pools_hooks->options(server->pools, buffer) > 0 ? buffer : "NULL";
}

void
stats_config(struct conn *c, struct stats_sink *sink)
{
	char buffer[QUOTA_TABLE_TEXT_SIZE];

	for (unsigned id = 0; id < SETTING_COUNT; id++)
		if (settings_row(id)->name != NULL && !settings_is_action(id))
			tell_option(sink, settings_row(id),
			    stats_spell_option(c->worker->server, id, buffer));
}

/* ---------------------------------------------------------------- stats threads */

static void
tell_worker(struct stats_sink *sink, const struct stats_label *label, const struct worker *w)
{
	STAT(curr_connections, GAUGE, "connections", load_relaxed(&w->connections),
	    "open client connections");
#define COUNTER(name, unit, text)                                                                  \
	stats_number(sink, &counted.name, label, load_relaxed(&w->counters.name));
#define CLUSTER_COUNTER(name, unit, text)                                                          \
	if (w->cluster != NULL)                                                                    \
		COUNTER(name, unit, text)
#include "server/core/tbl/counters.h"
#undef COUNTER
}

void
stats_threads(struct conn *c, struct stats_sink *sink)
{
	const struct server *server = c->worker->server;
	char text[NUMBER_U64_MAX_LEN];

	for (uint32_t i = 0; i < server->worker_count; i++) {
		const struct stats_label thread = stats_label_number("thread", i, text);

		tell_worker(sink, &thread, server->workers[i]);
	}
}

/* ---------------------------------------------------------------- stats latency */

/* Tells what is known of a kind of request in each window: since the start, and in the last 1, 10 and 60 seconds. */
static void
tell_latency(struct stats_sink *sink, const struct stats_label *label,
    struct latency_history *history, unsigned class)
{
	struct latency_figures f;

#define LATENCY_STATS(window, suffix, when)                                                        \
	latency_figures(history, class, window, &f);                                               \
	STAT(count##suffix, GAUGE, "requests", f.count, "requests " when)                          \
	STAT(p50##suffix, GAUGE, "nanoseconds", f.p50, "median latency " when)                     \
	STAT(p90##suffix, GAUGE, "nanoseconds", f.p90, "p90 latency " when)                        \
	STAT(p99##suffix, GAUGE, "nanoseconds", f.p99, "p99 latency " when)                        \
	STAT(p999##suffix, GAUGE, "nanoseconds", f.p999, "p99.9 latency " when)                    \
	STAT(p9999##suffix, GAUGE, "nanoseconds", f.p9999, "p99.99 latency " when)
	LATENCY_STATS(LATENCY_ALL, , "since startup")
	LATENCY_STATS(LATENCY_1, _1s, "in the last second")
	LATENCY_STATS(LATENCY_10, _10s, "in the last ten seconds")
	LATENCY_STATS(LATENCY_60, _60s, "in the last minute")
#undef LATENCY_STATS
}

void
stats_latency(struct conn *c, struct stats_sink *sink)
{
	static const char *const protocols[] = {[LATENCY_TEXT] = "text",
	    [LATENCY_META] = "meta",
	    [LATENCY_BINARY] = "binary",
	    [LATENCY_RESP] = "resp"};
	static const char *const kinds[] = {
#define LATENCY(symbol, name, text) name,
#include "server/core/tbl/latencies.h"
#undef LATENCY
	};
	struct latency_history *history = c->worker->server->latency;

	for (unsigned class = 0; class < LATENCY_CLASSES; class ++) {
		struct latency_figures all;
		struct stats_label label = {.name = "request"};
		char text[64];
		int n = snprintf(text, sizeof(text), "%s:%s", protocols[class / LATENCY_KINDS],
		    kinds[class % LATENCY_KINDS]);

		latency_figures(history, class, LATENCY_ALL, &all);
		if (all.count == 0)
			continue;
		label.value = slice_of(text, (size_t)n);
		tell_latency(sink, &label, history, class);
	}
}

/* ---------------------------------------------------------------- stats items, stats slabs */

static void
tell_items(
    struct stats_sink *sink, const struct stats_label *label, const struct store_class_stats *class)
{
#include "server/stats/tbl/stats_items.h"
}

void
stats_items(struct conn *c, struct stats_sink *sink)
{
	struct store_class_stats class;
	char text[NUMBER_U64_MAX_LEN];

	for (unsigned i = 1; store_class_stats(c->worker->store, i, &class); i++) {
		const struct stats_label label = stats_label_number("class", i, text);

		if (class.items > 0)
			tell_items(sink, &label, &class);
	}
}

static void
tell_slabs(
    struct stats_sink *sink, const struct stats_label *label, const struct store_class_stats *class)
{
#include "server/stats/tbl/stats_slabs.h"
}

void
stats_slabs(struct conn *c, struct stats_sink *sink)
{
	const struct stats_label *label = NULL;
	struct store_class_stats class;
	struct store_stats all;
	char text[NUMBER_U64_MAX_LEN];
	uint64_t active = 0;

	store_stats(c->worker->store, &all);
	for (unsigned i = 1; store_class_stats(c->worker->store, i, &class); i++) {
		const struct stats_label of_class = stats_label_number("class", i, text);

		if (class.pages == 0)
			continue;
		tell_slabs(sink, &of_class, &class);
		active++;
	}
	STAT(active_slabs, GAUGE, "classes", active, "slab classes that have pages");
	STAT(total_malloced, GAUGE, "bytes", all.memory_taken, "memory allocated to slab pages");
}

/* ---------------------------------------------------------------- what more memory would bring */

/* Fewer misses of the sample say too little. */
#define ENOUGH 100u

#define PERCENT_MAX 16

static struct slice
percent_of(double value, char text[PERCENT_MAX])
{
	return slice_of(text, (size_t)snprintf(text, PERCENT_MAX, "%.1f", value));
}

/* Tells how many percent of the misses more memory would save. Of all misses the SHARE is what the sample counts: keys that
 * nobody stores are missed again and again, with any memory. */
static void
tell_advice(struct stats_sink *sink, const struct store_misses *m, double share)
{
	const struct stats_label *label = NULL;
	double fewer[ADVICES];
	char line[128], text[PERCENT_MAX];

	ASSERT(share > 0 && share <= 1);
	STAT(recent, GAUGE, "keys", (uint64_t)((double)m->lately / share),
	    "estimated misses in the last one to two hours, on which the advice is based");
	if (!m->advises || m->lately < ENOUGH * m->one_in) {
		STAT_TEXT(advice, TEXT, "",
		    m->advises ? SLICE_LITERAL("not known yet: few misses lately")
			       : SLICE_LITERAL("not known with this eviction policy"),
		    "expected effect of more memory");
		return;
	}
	for (unsigned i = 0; i < ADVICES; i++)
		fewer[i] = 100 * share * (double)m->saved[i] / (double)m->lately;
	STAT_TEXT(fewer_with_25, GAUGE, "percent", percent_of(fewer[0], text),
	    "share of misses that 25% more memory would avoid");
	STAT_TEXT(fewer_with_50, GAUGE, "percent", percent_of(fewer[1], text),
	    "share of misses that 50% more memory would avoid");
	STAT_TEXT(fewer_with_100, GAUGE, "percent", percent_of(fewer[2], text),
	    "share of misses that twice the memory would avoid");
	advice_write(line, sizeof(line), fewer);
	STAT_TEXT(advice, TEXT, "", slice_of_string(line), "expected effect of more memory");
}

/* ---------------------------------------------------------------- prefixes */

static void
tell_prefix(struct stats_sink *sink, const struct recent_prefix *prefix)
{
	char name[ESCAPED_MAX(PROTO_KEY_MAX)], ratio[PERCENT_MAX];
	const char *end = escape_key(name, slice_of(prefix->name, prefix->len));
	const struct stats_label of_prefix = {"prefix", slice_of(name, (size_t)(end - name))};
	const struct stats_label *label = &of_prefix;

	ASSERT(prefix->reads > 0 && prefix->hits <= prefix->reads);
	(void)snprintf(ratio, sizeof(ratio), "%.4f", (double)prefix->hits / (double)prefix->reads);
	STAT(reads, GAUGE, "keys", prefix->reads,
	    "estimated reads of keys with this prefix in the last one to two hours");
	STAT(hits, GAUGE, "keys", prefix->hits,
	    "estimated hits for keys with this prefix in the last one to two hours");
	STAT_TEXT(hit_ratio, GAUGE, "ratio", slice_of_string(ratio), "hit ratio of this prefix");
}

/* They are a group of their own to the sink, which names figures by it. */
static void
tell_prefixes(const struct conn *c, struct stats_sink *sink)
{
	static const struct stats_group prefixes = {.name = "prefixes", .prefix = "prefix:"};
	const struct stats_group *group = sink->group;
	struct recent_prefix top[RECENT_TOP];
	unsigned count = stats_shows_names(c) ? recent_top(c->worker->server->recent, top) : 0;

	sink->group = &prefixes;
	for (unsigned i = 0; i < count; i++)
		tell_prefix(sink, &top[i]);
	sink->group = group;
}

/* ---------------------------------------------------------------- stats misses */

void
stats_misses(struct conn *c, struct stats_sink *sink)
{
	struct worker *w = c->worker;
	const struct stats_label *label = NULL;
	struct store_misses m;
	struct counters sum;
	uint64_t first = 0;

	ASSERT(worker_is_own(w));
	counters_sum(w->server, &sum);
	store_misses(w->store, &m);
	for (unsigned i = 0; i < STORE_MISSES; i++)
		first += m.first[i];
	STAT(all, COUNTER, "keys", sum.get_misses, "keys not found by read commands");
	STAT(after_eviction, COUNTER, "keys", m.first[STORE_MISS_EVICTED],
	    "estimated misses of evicted keys");
	STAT(after_expiry, COUNTER, "keys", m.first[STORE_MISS_EXPIRED],
	    "estimated misses of expired keys");
	STAT(after_delete, COUNTER, "keys", m.first[STORE_MISS_DELETED],
	    "estimated misses of deleted keys");
	STAT(after_flush, COUNTER, "keys", m.first[STORE_MISS_FLUSHED],
	    "estimated misses of flushed keys");
	STAT(never_there, COUNTER, "keys", m.first[STORE_MISS_UNKNOWN],
	    "estimated misses of keys that were never stored or were removed long ago");
	STAT(repeated, GAUGE, "keys", sum.get_misses > first ? sum.get_misses - first : 0,
	    "repeated misses of keys that were not stored in between");
	STAT(sample, GAUGE, "keys", m.one_in,
	    "sampling rate of the miss estimates: one key in this number");
	tell_advice(sink, &m,
	    first < sum.get_misses ? (double)(first + 1) / (double)(sum.get_misses + 1) : 1);
	tell_prefixes(c, sink);
}

/* ---------------------------------------------------------------- stats evictions */

static void
tell_class(
    struct stats_sink *sink, const struct stats_label *label, const struct store_class_stats *class)
{
	char share[PERCENT_MAX], reads[32];

	(void)snprintf(share, sizeof(share), "%.4f", class->evicted_unread);
	(void)snprintf(reads, sizeof(reads), "%.2f",
	    class->sets > 0 ? (double)class->hits / (double)class->sets : 0.0);
	STAT(chunk_size, GAUGE, "bytes", class->chunk_size, "size of a chunk");
	STAT(evicted, COUNTER, "items", class->evicted, "items evicted to free memory");
	STAT(never_read, COUNTER, "items", class->evicted_unfetched,
	    "evicted items that were never read");
	STAT(age, GAUGE, "seconds", (uint64_t) class->evicted_age,
	    "mean time from last write to eviction, over the last few hundred evictions");
	STAT(idle, GAUGE, "seconds", (uint64_t) class->evicted_idle,
	    "mean time from last access to eviction, over the last few hundred evictions");
	STAT_TEXT(never_read_share, GAUGE, "ratio", slice_of_string(share),
	    "share of the last few hundred evicted items that were never read");
	STAT_TEXT(
	    reads_per_write, GAUGE, "ratio", slice_of_string(reads), "average reads per write");
}

void
stats_evictions(struct conn *c, struct stats_sink *sink)
{
	struct store_class_stats class;
	char text[NUMBER_U64_MAX_LEN];

	for (unsigned i = 1; store_class_stats(c->worker->store, i, &class); i++) {
		const struct stats_label label = stats_label_number("class", i, text);

		if (class.evicted > 0)
			tell_class(sink, &label, &class);
	}
}
