/* server/resp/admin/info.c: INFO: the statistics of this node under Redis' names.
 *
 * Only the counts of keys and changes cover the cluster, and with --placement=single the memory is
 * that of the primary. Clients send INFO when they connect, so it never fails or waits because of
 * another node: it leaves that node out, and reports that.
 */
#include <inttypes.h>
#include <math.h>
#include <sys/resource.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "auth/denials.h"
#include "base/monotonic.h"
#include "base/number.h"
#include "server/core/accept.h"
#include "server/core/clock.h"
#include "server/core/container.h"
#include "server/core/load_gate.h"
#include "server/forward/keyspace.h"
#include "server/link/cluster.h"
#include "server/link/link.h"
#include "server/push/push.h"
#include "server/resp/admin/admin.h"
#include "server/resp/admin/derived.h"
#include "server/resp/admin/replication.h"
#include "server/resp/admin/tools.h"
#include "server/resp/dump/dumps.h"
#include "server/resp/script/cache.h"
#include "server/resp/sentinel/sentinel.h"
#include "server/resp/slots/local.h"
#include "server/resp/tally.h"
#include "server/settings/settings.h"
#include "server/stats/process.h"
#include "server/txn/wake/wake.h"

#define RESIDENT_MS 100u /* how old used_memory_rss may be, as in Redis */

/* One reply in the making. */
struct info {
	struct buffer text;
	struct conn *conn;
	const struct server *server;
	struct store_stats store;
	struct push_stats push;
	struct resp_tally *tally; /* has the commands only for their section */
	const struct keyspace_counts *keyspace;
	uint64_t unsaved;
	struct slice primary_memory; /* that section as the primary has written it, or empty */
	unsigned missing;            /* nodes whose keys KEYSPACE lacks */
	bool names_keyspace;         /* the client has asked for that section by name */
};

static void
field(struct info *info, const char *name, struct slice value)
{
	const size_t len = strlen(name);
	char *p = buffer_extend(&info->text, len + value.len + 3);

	if (p == NULL)
		return;
	p = mempcpy(p, name, len);
	*p++ = ':';
	p = mempcpy(p, value.ptr, value.len);
	*p++ = '\r';
	*p = '\n';
}

static void
number(struct info *info, const char *name, uint64_t value)
{
	char digits[NUMBER_U64_MAX_LEN];

	field(info, name, number_slice(digits, value));
}

static void
text(struct info *info, const char *name, const char *value)
{
	field(info, name, slice_of_string(value));
}

/* Appends X as "%.2f" would, but much faster. X times 100 is exact. */
static void
append_decimal(struct buffer *to, double x)
{
	const uint64_t hundredths = (uint64_t)llrint(x * 100);
	const char fraction[] = {
	    '.', (char)('0' + hundredths / 10 % 10), (char)('0' + hundredths % 10)};
	char digits[NUMBER_U64_MAX_LEN];

	buffer_append(to, number_slice(digits, hundredths / 100));
	buffer_append(to, slice_of(fraction, sizeof(fraction)));
}

/* NAME in bytes, and NAME_human such as 1.50M. */
static void
bytes(struct info *info, const char *name, uint64_t value)
{
	static const char units[] = "BKMGTP";
	char digits[NUMBER_U64_MAX_LEN];
	double scaled = (double)value;
	unsigned unit = 0;

	for (; scaled >= 1024 && unit < 5; unit++)
		scaled /= 1024;
	number(info, name, value);
	buffer_append(&info->text, slice_of_string(name));
	buffer_append(&info->text, SLICE_LITERAL("_human:"));
	if (unit > 0)
		append_decimal(&info->text, scaled);
	else
		buffer_append(&info->text, number_slice(digits, value));
	buffer_append(&info->text, slice_of(&units[unit], 1));
	buffer_append(&info->text, SLICE_LITERAL("\r\n"));
}

/* Reading the resident memory costs more than all the rest of INFO. */
static uint64_t
recent_resident(void)
{
	static _Thread_local uint64_t resident, valid_until;
	const uint64_t now = monotonic_ms();

	if (now >= valid_until) {
		resident = process_resident();
		valid_until = now + RESIDENT_MS;
	}
	return resident;
}

/* ---------------------------------------------------------------- sections */

static void
section_server(struct info *info)
{
	const uint32_t uptime = clock_uptime(info->server->clock);
	struct utsname system = {0};
	struct endpoint local;

	(void)uname(&system);
	endpoint_local(info->conn->fd, &local);
	text(info, "redis_version", resp_reported_version(info->conn));
	text(info, "server_name", "ringcache");
	text(info, "ringcache_version", PACKAGE_VERSION);
	text(info, "redis_git_sha1", "00000000");
	number(info, "redis_git_dirty", 0);
	text(info, "redis_mode", resp_mode(info->conn));
	buffer_printf(
	    &info->text, "os:%s %s %s\r\n", system.sysname, system.release, system.machine);
	number(info, "arch_bits", 8 * sizeof(void *));
	number(info, "process_id", (uint64_t)getpid());
	text(info, "run_id", info->server->resp->run_id);
	number(info, "tcp_port", local.port);
	number(info, "server_time_usec", clock_read_ns(CLOCK_REALTIME) / 1000);
	number(info, "uptime_in_seconds", uptime);
	number(info, "uptime_in_days", uptime / (24 * 60 * 60));
}

static void
section_clients(struct info *info)
{
	const struct wake_census awaited = wake_census(info->server);

	number(info, "connected_clients", workers_connections(info->server));
	number(info, "cluster_connections", 0);
	number(info, "maxclients", load_relaxed(&info->server->settings->conn_limit));
	number(info, "blocked_clients", load_relaxed(&info->server->blocked_clients));
	number(info, "tracking_clients", load_relaxed(&info->server->client_tracking.clients));
	number(info, "pubsub_clients", info->push.clients);
	number(info, "total_blocking_keys", awaited.all);
	number(info, "total_blocking_keys_on_nokey", awaited.ending);
}

static void
write_own_memory(struct info *info, const struct cluster_worker *cw)
{
	const struct store_stats *store = &info->store;
	const struct container_stats container = container_stats(info->server->container);
	const uint64_t resident = recent_resident();

	bytes(info, "used_memory", store->bytes);
	bytes(info, "used_memory_rss", resident);
	bytes(info, "used_memory_peak", peak_of(store));
	number(info, "used_memory_overhead", store->index_bytes);
	number(info, "used_memory_dataset", store->bytes);
	bytes(info, "total_system_memory",
	    (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE));
	bytes(info, "used_memory_lua", load_relaxed(&info->server->resp->scripts->memory));
	bytes(info, "used_memory_scripts", load_relaxed(&info->server->resp->scripts->bytes));
	number(info, "number_of_cached_scripts", load_relaxed(&info->server->resp->scripts->count));
	bytes(info, "maxmemory", store->memory_limit);
	text(info, "maxmemory_policy", resp_eviction_policy(info->server));
	buffer_printf(
	    &info->text, "mem_fragmentation_ratio:%.2f\r\n", ratio(resident, store->bytes));
	text(info, "mem_allocator", "slab");
	number(info, "ringcache_maxmemory_configured", container.configured);
	number(info, "ringcache_container_memory", container.memory);
	number(info, "ringcache_container_memory_needed", container.needed);
	if (cw != NULL && cw->self != CLUSTER_NOT_LISTED && topology_is_single(cw->topology)) {
		const struct slice name = topology_node_name(cw->topology, cw->self);

		buffer_printf(
		    &info->text, "ringcache_memory_node:%.*s\r\n", (int)name.len, name.ptr);
	}
}

static bool
answer_memory(struct worker *w, struct slice question UNUSED, struct buffer *answer)
{
	struct info info = {.text = *answer, .server = w->server};

	if (w->server->resp == NULL)
		return false;
	store_stats(w->store, &info.store);
	write_own_memory(&info, w->cluster);
	*answer = info.text;
	return true;
}

const struct survey_topic memory_topic = {SURVEY_MEMORY, answer_memory};

static void
section_memory(struct info *info)
{
	if (info->primary_memory.len > 0)
		buffer_append(&info->text, info->primary_memory);
	else
		write_own_memory(info, info->conn->worker->cluster);
}

/* Like Redis, it estimates one second until the rate is known. */
static void
write_loading(struct info *info)
{
	const struct load_gate *gate = info->server->load_gate;
	uint64_t elapsed_ms, total, done;

	number(info, "loading", load_gate_is_closed(info->server));
	if (!load_gate_is_closed(info->server))
		return;
	elapsed_ms = monotonic_ms() - load_relaxed(&gate->closed_at);
	total = load_relaxed(&gate->total);
	done = load_relaxed(&gate->done);
	done = done < total ? done : total;
	number(info, "loading_start_time", (realtime_ms() - elapsed_ms) / 1000);
	number(info, "loading_total_bytes", total);
	number(info, "loading_rdb_used_mem", 0);
	number(info, "loading_loaded_bytes", done);
	buffer_printf(&info->text, "loading_loaded_perc:%.2f\r\n", 100 * ratio(done, total));
	number(info, "loading_eta_seconds",
	    1 + (uint64_t)(ratio(total - done, done) * (double)elapsed_ms / 1000));
}

/* A client that sees no save in progress sees the result of the last one. */
static void
write_dumps(struct info *info, struct dumps *dumps)
{
	const struct dump_stats *stats = &info->server->dump_stats;
	const bool is_running = dumps_are_in_background(dumps);
	const bool has_failed = load_relaxed(&stats->has_failed);
	const uint64_t saves = load_relaxed(&stats->saves);

	number(info, "rdb_changes_since_last_save", dumps_unsaved(dumps));
	number(info, "rdb_bgsave_in_progress", is_running);
	number(info, "rdb_last_save_time", resp_last_save(info->server));
	text(info, "rdb_last_bgsave_status", has_failed ? "err" : "ok");
	if (saves == 0 && !has_failed)
		text(info, "rdb_last_bgsave_time_sec", "-1");
	else
		number(info, "rdb_last_bgsave_time_sec", load_relaxed(&stats->milliseconds) / 1000);
	if (is_running)
		number(info, "rdb_current_bgsave_time_sec", dumps_background_seconds(dumps));
	else
		text(info, "rdb_current_bgsave_time_sec", "-1");
	number(info, "rdb_saves", saves);
}

static void
section_persistence(struct info *info)
{
	struct dumps *dumps = dumps_saving(info->server);
	struct journal_stats journal = {.state = JOURNAL_OK};
	const char *status;

	if (info->server->journal != NULL)
		journal_stats(info->server->journal, &journal);
	status = journal.state == JOURNAL_OK || journal.state == JOURNAL_BEHIND ? "ok" : "err";
	write_loading(info);
	number(info, "async_loading", 0);
	if (dumps != NULL) {
		write_dumps(info, dumps);
	} else {
		number(info, "rdb_changes_since_last_save", info->unsaved);
		number(info, "rdb_bgsave_in_progress", journal.snapshot_running);
		number(info, "rdb_last_save_time", resp_last_save(info->server));
		text(info, "rdb_last_bgsave_status", status);
		number(info, "rdb_saves", journal.snapshots);
	}
	number(info, "aof_enabled", info->server->journal != NULL);
	number(info, "aof_rewrite_in_progress", journal.snapshot_running);
	number(info, "aof_rewrite_scheduled", journal.snapshot_wanted);
	text(info, "aof_last_bgrewrite_status", status);
	text(info, "aof_last_write_status", status);
	if (info->server->journal != NULL)
		number(info, "aof_current_size", journal.bytes);
}

static void
section_stats(struct info *info)
{
	struct accept_stats accepted;
	struct counters sum;

	counters_sum(info->server, &sum);
	counters_accept(info->server, &accepted);
	number(info, "total_connections_received", sum.total_connections);
	number(info, "total_commands_processed", info->tally->requests);
	number(info, "instantaneous_ops_per_sec", resp_tally_requests(info->server, LATENCY_1));
	number(info, "total_net_input_bytes", sum.bytes_read);
	number(info, "total_net_output_bytes", sum.bytes_written);
	number(info, "rejected_connections", accepted.rejected);
	number(info, "expired_subkeys", sum.expired_fields);
	number(info, "expired_subkeys_active", sum.expired_fields_active);
	number(info, "expired_fields", sum.expired_fields);
	number(info, "expired_keys", info->store.reclaimed);
	number(info, "evicted_keys", info->store.evictions);
	number(info, "keyspace_hits", sum.get_hits);
	number(info, "keyspace_misses", sum.get_misses);
	number(info, "pubsub_channels", info->push.channels);
	number(info, "pubsub_patterns", info->push.patterns);
	number(info, "pubsubshard_channels", info->push.shard_channels);
	number(info, "tracking_total_keys", load_relaxed(&info->server->client_tracking.keys));
	number(info, "tracking_total_items", load_relaxed(&info->server->client_tracking.keys));
	number(
	    info, "tracking_total_prefixes", load_relaxed(&info->server->client_tracking.prefixes));
	number(info, "total_error_replies", info->tally->all_errors);
	number(info, "acl_access_denied_auth", sum.auth_errors);
	number(info, "acl_access_denied_cmd", denials_total(DENIED_COMMAND));
	number(info, "acl_access_denied_key", denials_total(DENIED_KEY));
	number(info, "acl_access_denied_channel", denials_total(DENIED_CHANNEL));
}

static void
section_replication(struct info *info)
{
	resp_write_replication(&info->text, info->conn);
}

static void
section_cpu(struct info *info)
{
	struct rusage usage = {0};

	(void)getrusage(RUSAGE_SELF, &usage);
	buffer_printf(&info->text, "used_cpu_sys:%ld.%06ld\r\nused_cpu_user:%ld.%06ld\r\n",
	    (long)usage.ru_stime.tv_sec, (long)usage.ru_stime.tv_usec, (long)usage.ru_utime.tv_sec,
	    (long)usage.ru_utime.tv_usec);
}

static void
section_modules(struct info *info UNUSED)
{
}

static void
section_commandstats(struct info *info)
{
	resp_tally_sum(info->server, info->tally);
	for (unsigned op = RESP_OP_FIRST; op < RESP_OP_END; op++) {
		const struct resp_command_tally *t = &info->tally->commands[op - OP_RESP_INVALID];
		uint64_t microseconds;

		if (t->calls + t->rejected == 0 || !resp_is_public(op))
			continue;
		microseconds = latency_microseconds(info->server->latency, t->ticks);
		buffer_printf(&info->text,
		    "cmdstat_%s:calls=%" PRIu64 ",usec=%" PRIu64 ",usec_per_call=%.2f,"
		    "rejected_calls=%" PRIu64 ",failed_calls=%" PRIu64 "\r\n",
		    resp_row(op)->name, t->calls, microseconds, ratio(microseconds, t->calls),
		    t->rejected, t->failed);
	}
}

static void
section_errorstats(struct info *info)
{
	for (unsigned i = 0; i < RESP_ERROR_CODES; i++)
		if (info->tally->errors[i] > 0)
			buffer_printf(&info->text, "errorstat_%s:count=%" PRIu64 "\r\n",
			    resp_error_code(info->server, i), info->tally->errors[i]);
}

/* By the kinds of `stats latency`, not by command. */
static void
section_latencystats(struct info *info)
{
	static const char *const kinds[] = {
#define LATENCY(symbol, name, text) name,
#include "server/core/tbl/latencies.h"
#undef LATENCY
	};

	for (unsigned kind = 0; kind < LATENCY_KINDS; kind++) {
		struct latency_figures f;

		latency_figures(
		    info->server->latency, LATENCY_CLASS(LATENCY_RESP, kind), LATENCY_ALL, &f);
		if (f.count > 0)
			buffer_printf(&info->text,
			    "latency_percentiles_usec_%s:p50=%.3f,p99=%.3f,p99.9=%.3f\r\n",
			    kinds[kind], ratio(f.p50, 1000), ratio(f.p99, 1000),
			    ratio(f.p999, 1000));
	}
}

static void
section_cluster(struct info *info)
{
	number(info, "cluster_enabled", resp_is_cluster_client(info->conn));
}

static void
section_ringcache(struct info *info)
{
	const struct cluster_worker *cw = info->conn->worker->cluster;

	number(info, "ringcache_nodes", survey_node_count(info->conn->worker));
	number(info, "ringcache_nodes_not_counted", info->missing);
	number(
	    info, "ringcache_replicas", cw != NULL ? topology_options(cw->topology)->replicas : 0);
	number(info, "ringcache_epoch", cw != NULL ? topology_epoch(cw->topology) : 0);
	number(info, "ringcache_items", info->store.items);
	number(info, "ringcache_replica_items", info->store.copies);
}

static void
section_keyspace(struct info *info)
{
	for (unsigned db = 0; db < keyspace_counts_end(info->keyspace); db++) {
		const struct store_keyspace count = keyspace_counts_at(info->keyspace, db);

		if (count.keys == 0)
			continue;
		buffer_printf(&info->text,
		    "db%u:keys=%" PRIu64 ",expires=%" PRIu64 ",avg_ttl=0,subexpiry=%" PRIu64, db,
		    count.keys, count.expiring, count.expiring_hashes);
		/* Valkey's name. The Prometheus exporter, in INFO ALL, drops a line of five fields. */
		if (count.expiring_hashes > 0 && info->names_keyspace)
			buffer_printf(&info->text, ",keys_with_volatile_items=%" PRIu64,
			    count.expiring_hashes);
		buffer_append(&info->text, SLICE_LITERAL("\r\n"));
	}
}

static void
section_sentinel(struct info *info)
{
	sentinel_write_info(&info->text, info->conn);
}

static const struct section {
	const char *name, *heading;
	void (*write)(struct info *info);
	bool only_in_all;
	bool asks_nodes;
	enum { NOT_ON_SENTINEL, ALSO_ON_SENTINEL, ONLY_ON_SENTINEL } where;
} sections[] = {
    {"server", "Server", section_server, .where = ALSO_ON_SENTINEL},
    {"clients", "Clients", section_clients, .where = ALSO_ON_SENTINEL},
    {"memory", "Memory", .write = section_memory},
    {"persistence", "Persistence", section_persistence, .asks_nodes = true},
    {"stats", "Stats", section_stats, .where = ALSO_ON_SENTINEL},
    {"replication", "Replication", .write = section_replication},
    {"cpu", "CPU", section_cpu, .where = ALSO_ON_SENTINEL},
    {"modules", "Modules", .write = section_modules},
    {"commandstats", "Commandstats", section_commandstats, .only_in_all = true},
    {"errorstats", "Errorstats", .write = section_errorstats},
    {"latencystats", "Latencystats", section_latencystats, .only_in_all = true},
    {"cluster", "Cluster", .write = section_cluster},
    {"ringcache", "Ringcache", section_ringcache, .asks_nodes = true},
    {"keyspace", "Keyspace", section_keyspace, .asks_nodes = true},
    {"sentinel", "Sentinel", section_sentinel, .where = ONLY_ON_SENTINEL},
};

#define SECTIONS (sizeof(sections) / sizeof(sections[0]))

/* ---------------------------------------------------------------- INFO */

struct info_survey {
	struct survey survey;
	bool wanted[SECTIONS];
	bool must_ask, must_ask_primary, names_keyspace;
	unsigned delay_ms;
	bool asks_primary; /* in the present round */
	struct buffer primary_memory;
	struct keyspace_counts counts;
};

static void
reply_info(const struct info_survey *s)
{
	struct conn *c = s->survey.conn;
	struct resp_tally tally;
	struct info info = {.conn = c,
	    .tally = &tally,
	    .server = c->worker->server,
	    .keyspace = &s->counts,
	    .unsaved = s->counts.unsaved,
	    .primary_memory = buffer_bytes(&s->primary_memory),
	    .names_keyspace = s->names_keyspace,
	    .missing = s->survey.missing};

	store_stats(c->worker->store, &info.store);
	push_stats(info.server->push, &info.push);
	local_count_topics(c, &info.push);
	resp_tally_sum_totals(info.server, &tally);
	for (size_t i = 0; i < SECTIONS; i++) {
		if (!s->wanted[i])
			continue;
		buffer_append(&info.text, slice_of_string(info.text.len > 0 ? "\r\n# " : "# "));
		buffer_append(&info.text, slice_of_string(sections[i].heading));
		buffer_append(&info.text, SLICE_LITERAL("\r\n"));
		sections[i].write(&info);
	}
	resp_reply_text(c, &info.text);
}

/* Whether another node is the primary of all keys, and knows memory_topic. */
static bool
find_primary(struct worker *w, unsigned *primary)
{
	const struct link *l;

	if (w->cluster == NULL || !topology_is_single(w->cluster->topology))
		return false;
	*primary = topology_slot_primary(w->cluster->topology, 0);
	l = link_to(w, *primary);
	return l != NULL && link_answers(l) && link_version(l) >= FRAME_VERSION_0_5;
}

static bool
info_step(struct survey *survey)
{
	struct info_survey *s = (void *)survey;
	unsigned primary = 0;

	if (s->delay_ms != 0) {
		survey_rest(survey, s->delay_ms);
		s->delay_ms = 0;
		return true;
	}
	s->asks_primary = s->must_ask_primary && find_primary(survey->conn->worker, &primary);
	s->must_ask_primary = false;
	if (s->asks_primary) {
		survey_ask(survey, &memory_topic, SLICE_LITERAL(""), primary, SURVEY_RESPONSIVE);
		return true;
	}
	if (!s->must_ask) {
		reply_info(s);
		return false;
	}
	s->must_ask = false;
	survey->reporter = local_reporter(survey->conn);
	keyspace_ask_counts(survey, SURVEY_RESPONSIVE);
	return true;
}

static bool
info_merge(struct survey *survey, struct slice answer)
{
	struct info_survey *s = (void *)survey;

	if (!s->asks_primary)
		return keyspace_merge_counts(&s->counts, answer);
	buffer_append(&s->primary_memory, answer);
	return true;
}

static void
info_fini(struct survey *survey)
{
	struct info_survey *s = (void *)survey;

	buffer_fini(&s->primary_memory);
	keyspace_counts_fini(&s->counts);
}

static void
want(struct info_survey *s, struct slice word)
{
	const bool all = resp_word_is(word, "all") || resp_word_is(word, "everything");
	const bool usual = resp_word_is(word, "default");
	const bool is_sentinel = s->survey.conn->session->port == PORT_SENTINEL;

	if (resp_word_is(word, "replication"))
		s->delay_ms += sentinel_note_role_question(s->survey.conn);
	s->names_keyspace |= resp_word_is(word, "keyspace");
	for (size_t i = 0; i < SECTIONS; i++) {
		if (sections[i].where == (is_sentinel ? NOT_ON_SENTINEL : ONLY_ON_SENTINEL))
			continue;
		s->wanted[i] |= all || (usual && !sections[i].only_in_all) ||
		    resp_word_is(word, sections[i].name);
		s->must_ask |= s->wanted[i] && sections[i].asks_nodes;
		s->must_ask_primary |= s->wanted[i] && sections[i].write == section_memory;
	}
}

void
resp_exec_info(const struct resp_call *call)
{
	static const struct survey_ops ops = {info_step, info_merge, info_fini};
	struct info_survey *s;

	if (!resp_has_few_arguments(call) ||
	    (s = survey_begin(call->conn, command_reply_to(call->cmd), &ops, sizeof(*s))) == NULL)
		return;
	if (call->argc == 1)
		want(s, SLICE_LITERAL("default"));
	for (uint32_t i = 1; i < call->argc; i++)
		want(s, call->argv[i]);
}
