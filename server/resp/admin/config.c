/* server/resp/admin/config.c: CONFIG: the settings that have a counterpart in Redis, under Redis' names.
 *
 * CONFIG SET changes the tunables of server/core/tune.h on this node, or with --share-config on all
 * nodes. A parameter that it cannot change accepts its present value; see also config_fixed.h.
 * config_tuning.h keeps the values of those that have no effect.
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "base/glob.h"
#include "base/key_name.h"
#include "base/number.h"
#include "server/command/authorize.h"
#include "server/core/logins.h"
#include "server/core/tune.h"
#include "server/link/cluster.h"
#include "server/push/notify.h"
#include "server/push/shared.h"
#include "server/resp/acl/local_change.h"
#include "server/resp/admin/config_fixed.h"
#include "server/resp/admin/config_tuning.h"
#include "server/resp/admin/tools.h"
#include "server/resp/dump/dumps.h"
#include "server/resp/impl.h"
#include "server/resp/pubsub.h"
#include "server/resp/script/cache.h"
#include "server/resp/tally.h"
#include "server/resp/tracking.h"
#include "server/resp/types/stream/common.h"
#include "server/resp/types/zset/zset.h"
#include "server/settings/flash_pools.h"
#include "server/settings/settings.h"
#include "server/stats/setting_changes.h"
#include "server/stats/stats.h"
#include "slab/structure.h"

#define VALUE_MAX TUNING_VALUE_SIZE
#define WHY_MAX   SETTINGS_ERROR_MAX

enum parameter {
#define PARAMETER(symbol, name) PARAMETER_##symbol,
#include "server/resp/admin/tbl/parameters.h"
	PARAMETER_COUNT
};

static const char *const names[] = {
#define PARAMETER(symbol, name) name,
#include "server/resp/admin/tbl/parameters.h"
};

static const char *const aliases[PARAMETER_COUNT] = {
    [PARAMETER_MIN_REPLICAS] = "min-slaves-to-write",
    [PARAMETER_SLOW_THRESHOLD] = "commandlog-execution-slower-than",
    [PARAMETER_SLOW_LENGTH] = "commandlog-slow-execution-max-len",
};

static const enum parameter tuned[TUNABLES] = {
    [TUNE_MEMORY] = PARAMETER_MAXMEMORY,
    [TUNE_CLIENTS] = PARAMETER_MAXCLIENTS,
    [TUNE_EVICTION] = PARAMETER_POLICY,
    [TUNE_IDLE_TIMEOUT] = PARAMETER_TIMEOUT,
    [TUNE_SLOW_THRESHOLD] = PARAMETER_SLOW_THRESHOLD,
    [TUNE_SLOW_LENGTH] = PARAMETER_SLOW_LENGTH,
};

/* By verbosity. */
static const char *const log_levels[] = {"notice", "verbose", "debug"};

/* ---------------------------------------------------------------- CONFIG GET */

static int64_t
number_of(const struct conn *c, enum parameter parameter)
{
	const struct settings *s = c->worker->server->settings;
	const int64_t slow = load_relaxed(&s->slow_threshold);
	const int64_t spike = load_relaxed(&s->latency_threshold);
	struct endpoint local;

	switch (parameter) {
	case PARAMETER_BUSY_THRESHOLD:
	case PARAMETER_LUA_TIME:
		return load_relaxed(&c->worker->server->resp->scripts->busy_ms);
	case PARAMETER_CLUSTER_TIMEOUT:
		return s->peer_timeout;
	case PARAMETER_DATABASES:
		return settings_databases(s);
	case PARAMETER_HASH_ENTRIES:
	case PARAMETER_INTSET_ENTRIES:
		return STRUCTURE_PACKED_ENTRIES;
	case PARAMETER_ZSET_ENTRIES:
		return ZSET_PACKED_MAX;
	case PARAMETER_LIST_DEPTH:
		return 0;
	case PARAMETER_LIST_SIZE:
		return -1; /* Redis' code for 4 KiB */
	case PARAMETER_IO_THREADS:
		return s->threads;
	case PARAMETER_LATENCY_THRESHOLD:
		return slow == 0 || spike == 0 ? 0 : MAX(spike, (slow + 999) / 1000);
	case PARAMETER_MAXCLIENTS:
		return load_relaxed(&s->conn_limit);
	case PARAMETER_MAXMEMORY:
		return (int64_t)store_limit(c->worker->store);
	case PARAMETER_SAMPLES:
		return s->eviction_samples;
	case PARAMETER_MIN_REPLICAS:
		return s->min_replicas;
	case PARAMETER_PORT:
		endpoint_local(c->fd, &local);
		return local.port;
	case PARAMETER_BULK_MAX:
		return (int64_t)s->item_size_max;
	case PARAMETER_REPL_BACKLOG:
		return (int64_t)s->replication_backlog;
	case PARAMETER_SLOW_THRESHOLD:
		return slow == 0 || (slow == 1 && load_relaxed(&s->slow_logs_all)) ? slow - 1
										   : slow;
	case PARAMETER_SLOW_LENGTH:
		return load_relaxed(&s->slow_length);
	case PARAMETER_STREAM_BLOCK:
		return stream_block(c);
	case PARAMETER_BACKLOG:
		return s->backlog;
	case PARAMETER_TRACKING_KEYS:
		return load_relaxed(&s->tracking_keys);
	case PARAMETER_TIMEOUT:
		return load_relaxed(&s->idle_timeout);
	default:
		panic("parameter %u is not a number", (unsigned)parameter);
	}
}

static const char *
fsync_of(const struct settings *s)
{
	if (s->sync == JOURNAL_SYNC_ALWAYS)
		return "always";
	return s->sync == JOURNAL_SYNC_SECOND ? "everysec" : "no";
}

static struct slice
text_or(const char *text, const char *otherwise)
{
	return slice_of_string(text != NULL ? text : otherwise);
}

static struct slice
yes_or_no(bool is_on)
{
	return slice_of_string(is_on ? "yes" : "no");
}

/* The result may lie in TEXT. */
static struct slice
value_of(const struct conn *c, enum parameter parameter, char text[VALUE_MAX])
{
	const struct server *server = c->worker->server;
	const struct settings *s = server->settings;
	const uint32_t verbosity = load_relaxed(&s->verbosity);
	const struct dumps *dumps = dumps_saving(server);

	static_assert(NOTIFY_TEXT_MAX <= VALUE_MAX, "the flags fit");
	switch (parameter) {
	case PARAMETER_APPENDFSYNC:
		return slice_of_string(fsync_of(s));
	case PARAMETER_APPENDONLY:
		return yes_or_no(s->data_dir != NULL);
	case PARAMETER_BIND:
		return text_or(s->listen, "* -::*");
	case PARAMETER_ACTIVE_DEFRAG:
	case PARAMETER_CLUSTER_COVERAGE:
		return yes_or_no(false);
	case PARAMETER_CLUSTER_ENABLED:
		return yes_or_no(resp_is_cluster_client(c));
	case PARAMETER_CLUSTER_READS:
		return yes_or_no(s->given[SETTING_minority] && s->minority != MINORITY_REFUSE);
	case PARAMETER_DAEMONIZE:
		return yes_or_no(s->daemonize);
	case PARAMETER_DBFILENAME:
		return slice_of_string(dumps_name(dumps));
	case PARAMETER_DIR:
		return text_or(dumps != NULL ? dumps_directory(dumps) : s->data_dir, "");
	case PARAMETER_SAVE:
		return slice_of_string(
		    dumps != NULL && dumps_have_save_points(dumps) ? DUMPS_DEFAULT_POINTS : "");
	case PARAMETER_LOGLEVEL:
		return slice_of_string(log_levels[verbosity < 2 ? verbosity : 2]);
	case PARAMETER_POLICY:
		return slice_of_string(resp_eviction_policy(server));
	case PARAMETER_NOTIFY:
		return notify_flags_text(notify_flags(server), text);
	case PARAMETER_PIDFILE:
		return text_or(s->pid_file, "");
	case PARAMETER_PROTECTED:
		return yes_or_no(s->protected_mode);
	case PARAMETER_UNIX_SOCKET:
		return text_or(s->unix_socket, "");
	case PARAMETER_LOGFILE:
		return text_or(s->log_file, "");
	case PARAMETER_ACL_FILE:
	case PARAMETER_PASSWORD:
	case PARAMETER_REPLICAOF:
	case PARAMETER_SLAVEOF:
		return SLICE_LITERAL("");
	default:
		return slice_of(
		    text, (size_t)snprintf(text, VALUE_MAX, "%" PRId64, number_of(c, parameter)));
	}
}

static unsigned
find_parameter(struct slice name)
{
	for (unsigned p = 0; p < PARAMETER_COUNT; p++)
		if (resp_word_is(name, names[p]) ||
		    (aliases[p] != NULL && resp_word_is(name, aliases[p])))
			return p;
	return PARAMETER_COUNT;
}

/* The result may lie in TEXT, and ends with a NUL. */
static struct slice
tuning_of(const struct conn *c, unsigned id, char text[VALUE_MAX])
{
	const struct redis_tuning_row *row = redis_tuning_row(id);
	const struct redis_tuning_value value = config_tuning_get(c->worker->server, id);
	const bool is_void = row->kind == TUNING_SAVE && !resp_can_save(c->worker->server);
	struct redis_limits limits = {0};

	if (row->kind == TUNING_LIMITS) {
		(void)redis_limits_parse(&limits, slice_of_string(value.text));
		limits.classes[LIMITS_PUBSUB].hard =
		    load_relaxed(&c->worker->server->settings->subscriber_buffer);
		(void)redis_limits_print(&limits, text);
		return slice_of_string(text);
	}
	if (value.is_set && !row->acts && !is_void)
		return slice_of_string(memcpy(text, value.text, VALUE_MAX));
	if (row->initial != NULL)
		return slice_of_string(row->initial);
	return value_of(c, find_parameter(slice_of_string(row->name)), text);
}

/* The client port is no part of a Redis Cluster. */
static bool
is_known(const struct conn *c, const char *name)
{
	if (name == names[PARAMETER_ACL_FILE])
		return c->worker->server->local_users != NULL;
	if (name == names[PARAMETER_DBFILENAME])
		return dumps_saving(c->worker->server) != NULL;
	return resp_is_cluster_client(c) || name == names[PARAMETER_CLUSTER_ENABLED] ||
	    !slice_has_prefix(slice_of_string(name), "cluster-");
}

/* A tuning directive that is not known on this port needs its exact name. */
static bool
is_wanted(const struct resp_call *call, const char *name)
{
	for (uint32_t i = 2; i < call->argc && name != NULL; i++)
		if (is_known(call->conn, name)
			? glob_match_nocase(call->argv[i], slice_of_string(name))
			: resp_word_is(call->argv[i], name))
			return true;
	return false;
}

void
resp_exec_config_get(const struct resp_call *call)
{
	struct match {
		const char *name;
		unsigned id;
	} wanted[2 * PARAMETER_COUNT + 2 * TUNING_COUNT];
	struct conn *c = call->conn;
	char text[VALUE_MAX];
	const bool is_local = c->worker->server->local_users != NULL;
	size_t count = 0, own;

	if (!resp_has_few_arguments(call))
		return;
	for (unsigned p = 0; p < PARAMETER_COUNT; p++) {
		if (p == PARAMETER_PASSWORD && !config_shows_password(c))
			continue;
		if (is_wanted(call, aliases[p]))
			wanted[count++] = (struct match){aliases[p], p};
		if (is_known(c, names[p]) && is_wanted(call, names[p]) &&
		    redis_tuning_find(slice_of_string(names[p])) == TUNING_COUNT)
			wanted[count++] = (struct match){names[p], p};
	}
	own = count;
	for (unsigned id = 0; id < TUNING_COUNT; id++) {
		if (is_wanted(call, redis_tuning_row(id)->name))
			wanted[count++] = (struct match){redis_tuning_row(id)->name, id};
		if (is_wanted(call, redis_tuning_row(id)->alias))
			wanted[count++] = (struct match){redis_tuning_row(id)->alias, id};
	}
	resp_map(c, count);
	for (size_t i = 0; i < count; i++) {
		const unsigned id = wanted[i].id;

		resp_bulk_string(c, wanted[i].name);
		if (is_local && i < own && (id == PARAMETER_PASSWORD || id == PARAMETER_ACL_FILE))
			config_reply_local(c, id == PARAMETER_PASSWORD);
		else
			resp_bulk(c, i < own ? value_of(c, id, text) : tuning_of(c, id, text));
	}
}

/* ---------------------------------------------------------------- CONFIG SET */

/* All values are checked before the first is set. */
struct config_changes {
	bool named[PARAMETER_COUNT];
	uint64_t tunables[TUNABLES];
	struct redis_tuning tuning;
	struct redis_limits limits;
	struct slice password;
	uint32_t verbosity, notify, busy_ms, spike_ms, stream_block, tracking_keys;
	char why[WHY_MAX];
};

static const char *
parse_between(struct slice value, int64_t least, int64_t most, uint64_t *n, char why[WHY_MAX])
{
	int64_t number;

	if (!resp_parse_integer(value, &number))
		return "argument couldn't be parsed into an integer";
	*n = (uint64_t)number;
	if (number >= least && number <= most)
		return NULL;
	(void)snprintf(why, WHY_MAX,
	    "argument must be between %" PRId64 " and %" PRId64 " inclusive", least, most);
	return why;
}

/* Redis logs every command with 0, and none with -1. */
static const char *
parse_threshold(struct slice value, uint64_t *tunable, char why[WHY_MAX])
{
	const char *error = parse_between(value, -1, INT64_MAX, tunable, why);

	++*tunable;
	return error;
}

static const char *
parse_clients(const struct server *server, struct slice value, uint64_t *clients, char why[WHY_MAX])
{
	const char *error = parse_between(value, 1, UINT32_MAX, clients, why);
	uint32_t possible;

	if (error != NULL || *clients == load_relaxed(&server->settings->conn_limit))
		return error;
	if ((possible = tune_possible_clients(server, (uint32_t)*clients)) == *clients)
		return NULL;
	(void)snprintf(why, WHY_MAX,
	    "The operating system is not able to handle the specified number of clients, try with %" PRIu32,
	    possible);
	return why;
}

static const char *
parse_policy(struct store *st, struct slice value, uint64_t *eviction, char why[WHY_MAX])
{
	if (resp_word_is(value, "allkeys-lrm"))
		value = SLICE_LITERAL("allkeys-lru");
	else if (resp_word_is(value, "volatile-lrm"))
		value = SLICE_LITERAL("volatile-lru");
	for (*eviction = 0; *eviction <= STORE_EVICT_NONE; ++*eviction)
		if (resp_word_is(value, resp_eviction_name((enum store_eviction) * eviction)))
			return flash_permits_eviction(st, (enum store_eviction) * eviction, why)
			    ? NULL
			    : why;
	return "argument(s) must be one of the following: volatile-lru, volatile-lfu, volatile-random, "
	       "volatile-ttl, allkeys-lru, allkeys-lfu, allkeys-random, noeviction";
}

static const char *
parse_level(struct slice value, uint32_t *verbosity)
{
	for (*verbosity = 2; *verbosity > 0; --*verbosity)
		if (resp_word_is(value, log_levels[*verbosity]))
			return NULL;
	if (resp_word_is(value, "notice") || resp_word_is(value, "warning") ||
	    resp_word_is(value, "nothing"))
		return NULL;
	return "argument(s) must be one of the following: debug, verbose, notice, warning";
}

/* 0 means no limit. A block has fewer messages than bytes in any case. */
static const char *
parse_block(struct slice value, uint32_t *messages)
{
	uint64_t n;

	if (!number_parse_u64(value, &n))
		return "argument couldn't be parsed into an integer";
	*messages = n > 0 && n < STREAM_BLOCK_BYTES ? (uint32_t)n : STREAM_BLOCK_BYTES;
	return NULL;
}

static const char *
parse_milliseconds(struct slice value, uint32_t *milliseconds)
{
	uint64_t n;

	if (!number_parse_u64(value, &n))
		return "argument couldn't be parsed into an integer";
	*milliseconds = n < UINT32_MAX ? (uint32_t)n : UINT32_MAX;
	return NULL;
}

/* In Redis, 0 means no limit. */
static const char *
parse_tracking_keys(struct slice value, uint32_t *keys)
{
	const uint64_t most = (uint64_t)settings_row(SETTING_tracking_keys)->max;
	uint64_t n;

	if (!number_parse_u64(value, &n))
		return "argument couldn't be parsed into an integer";
	*keys = (uint32_t)(n > 0 && n < most ? n : most);
	return NULL;
}

static const char *
check_fixed(const struct conn *c, enum parameter p, struct slice value)
{
	char text[VALUE_MAX];

	switch (p) {
	case PARAMETER_APPENDONLY:
		return config_check_appendonly(c, value);
	case PARAMETER_APPENDFSYNC:
		return config_check_appendfsync(c, value);
	case PARAMETER_BULK_MAX:
		return config_check_bulk_length(c, value);
	case PARAMETER_ACL_FILE:
		return "can't set immutable config";
	default:
		/* All values but the notifications' flags end with a NUL. */
		return resp_word_is(value, value_of(c, p, text).ptr) ? NULL
								     : "can't set immutable config";
	}
}

/* Returns why VALUE is refused, or NULL. */
static const char *
parse_value(
    const struct conn *c, enum parameter p, struct slice value, struct config_changes *changes)
{
	uint64_t *tunables = changes->tunables;

	if (changes->named[p])
		return "duplicate parameter";
	changes->named[p] = true;
	switch (p) {
	case PARAMETER_BUSY_THRESHOLD:
	case PARAMETER_LUA_TIME:
		return parse_milliseconds(value, &changes->busy_ms);
	case PARAMETER_LATENCY_THRESHOLD:
		return parse_milliseconds(value, &changes->spike_ms);
	case PARAMETER_MAXMEMORY:
		return redis_size_parse(value, &tunables[TUNE_MEMORY])
		    ? NULL
		    : "argument must be a memory value";
	case PARAMETER_MAXCLIENTS:
		return parse_clients(
		    c->worker->server, value, &tunables[TUNE_CLIENTS], changes->why);
	case PARAMETER_POLICY:
		return parse_policy(
		    c->worker->store, value, &tunables[TUNE_EVICTION], changes->why);
	case PARAMETER_TIMEOUT:
		return parse_between(
		    value, 0, INT32_MAX, &tunables[TUNE_IDLE_TIMEOUT], changes->why);
	case PARAMETER_SLOW_THRESHOLD:
		return parse_threshold(value, &tunables[TUNE_SLOW_THRESHOLD], changes->why);
	case PARAMETER_SLOW_LENGTH:
		return parse_between(
		    value, 0, INT64_MAX, &tunables[TUNE_SLOW_LENGTH], changes->why);
	case PARAMETER_LOGLEVEL:
		return parse_level(value, &changes->verbosity);
	case PARAMETER_STREAM_BLOCK:
		return parse_block(value, &changes->stream_block);
	case PARAMETER_TRACKING_KEYS:
		return parse_tracking_keys(value, &changes->tracking_keys);
	case PARAMETER_NOTIFY:
		return notify_flags_parse(value, &changes->notify)
		    ? NULL
		    : "Invalid event class character. Use 'Ag$lshzxeKEtmdn'.";
	case PARAMETER_PASSWORD:
		changes->password = value;
		return config_check_password(c, value);
	default:
		return check_fixed(c, p, value);
	}
}

static bool
refuse_value(struct conn *c, const char *name, const char *why)
{
	resp_error(c, "ERR CONFIG SET failed (possibly related to argument '%s') - %s", name, why);
	return false;
}

/* Returns why TEXT is refused for the tuning directive ID, or NULL. */
static const char *
parse_tuning(const struct conn *c, unsigned id, struct slice text, struct config_changes *changes)
{
	const struct redis_tuning_row *row = redis_tuning_row(id);
	struct redis_tuning_value *value = &changes->tuning.values[id];
	char present[VALUE_MAX];

	if (value->is_set)
		return "duplicate parameter";
	if (row->is_fixed)
		return resp_word_is(text, tuning_of(c, id, present).ptr)
		    ? NULL
		    : "can't set immutable config";
	*value = config_tuning_get(c->worker->server, id);
	if (!redis_tuning_parse(id, text, value, changes->why))
		return changes->why;
	if (row->kind == TUNING_SAVE && text.len > 0 && !resp_can_save(c->worker->server))
		return "this server saves no keys: restart it with --save or --data-dir";
	return row->kind == TUNING_LIMITS ? redis_limits_parse(&changes->limits, text) : NULL;
}

static bool
changes_cluster(const struct conn *c, const struct config_changes *changes)
{
	struct server *server = c->worker->server;

	return (changes->named[PARAMETER_POLICY] &&
		   strcmp(resp_eviction_policy(server),
		       resp_eviction_name((enum store_eviction)changes->tunables[TUNE_EVICTION])) !=
		       0) ||
	    (changes->named[PARAMETER_NOTIFY] &&
		changes->notify != shared_setting(server, SHARED_NOTIFY_FLAGS).value) ||
	    (changes->named[PARAMETER_STREAM_BLOCK] &&
		changes->stream_block != shared_setting(server, SHARED_STREAM_BLOCK).value);
}

/* False if the client has an error. */
static bool
parse_change(const struct resp_call *call, uint32_t i, struct config_changes *changes)
{
	const struct slice name = call->argv[i];
	const unsigned p = find_parameter(name), id = redis_tuning_find(name);
	const char *why;

	if (p == PARAMETER_NOTIFY ? !resp_may_set_notify_flags(call)
				  : !resp_requires(call, USER_ADMINISTER))
		return false;
	if (id != TUNING_COUNT) {
		const struct redis_tuning_row *row = redis_tuning_row(id);

		if ((why = parse_tuning(call->conn, id, call->argv[i + 1], changes)) != NULL)
			return refuse_value(call->conn,
			    resp_word_is(name, row->name) ? row->name : row->alias, why);
		if (!row->acts)
			return true;
	}
	if (p == PARAMETER_COUNT || !is_known(call->conn, names[p])) {
		resp_error(call->conn,
		    "ERR Unknown option or number of arguments for CONFIG SET - '%.*s'",
		    resp_shown(name), name.ptr);
		return false;
	}
	why = parse_value(call->conn, p, call->argv[i + 1], changes);
	if (why == NULL && call->conn->worker->server->settings->sidecar &&
	    changes_cluster(call->conn, changes))
		why = "a sidecar cannot change the cluster's settings: set this on a node";
	return why == NULL || refuse_value(call->conn, names[p], why);
}

static bool
share(const struct conn *c, enum shared_name name, uint64_t value)
{
	struct server *server = c->worker->server;

	return shared_setting_change(
	    server, name, value, server->cluster != NULL ? server->cluster->node_id : 0);
}

/* The memory limit comes first: no check can promise that the store accepts it. The others have
 * been checked, or fail only if memory is out. False if the client has an error. */
static bool
apply_tunables(struct conn *c, const struct config_changes *changes, bool *is_shared)
{
	const struct server *server = c->worker->server;
	const bool shares =
	    load_relaxed(&server->settings->share_config) && !server->settings->sidecar;
	char why[TUNE_REFUSAL_MAX];

	static_assert(TUNE_MEMORY == 0, "a refusal changes nothing");
	for (enum tunable what = 0; what < TUNABLES; what++) {
		const uint64_t value = changes->tunables[what];

		if (!changes->named[tuned[what]])
			continue;
		*is_shared |= shares;
		if (shares ? share(c, (enum shared_name)(SHARED_TUNABLE + (unsigned)what), value)
			   : tune(server, what, value))
			continue;
		if (what == TUNE_MEMORY)
			return refuse_value(
			    c, names[PARAMETER_MAXMEMORY], tune_memory_refusal(server, value, why));
		if (what == TUNE_SLOW_LENGTH)
			return refuse_value(c, names[PARAMETER_SLOW_LENGTH], "out of memory");
	}
	return true;
}

static void
apply_tuning(const struct resp_call *call, const struct config_changes *changes)
{
	const struct server *server = call->conn->worker->server;
	const struct setting_row *buffer = settings_row(SETTING_subscriber_buffer);
	uint64_t bytes = changes->limits.classes[LIMITS_PUBSUB].hard;

	for (unsigned id = 0; id < TUNING_COUNT; id++) {
		if (!changes->tuning.values[id].is_set)
			continue;
		config_tuning_set(server, id, &changes->tuning.values[id]);
		if (!redis_tuning_row(id)->acts)
			authorize_note_admin(call->conn, call->cmd, call->row->name,
			    slice_of_string(redis_tuning_row(id)->name));
	}
	if (bytes == 0 || bytes > (uint64_t)buffer->max)
		bytes = (uint64_t)buffer->max;
	if (changes->limits.classes[LIMITS_PUBSUB].is_set)
		store_relaxed(
		    &server->settings->subscriber_buffer, MAX(bytes, (uint64_t)buffer->min));
}

static void
apply(const struct resp_call *call, const struct config_changes *changes)
{
	struct conn *c = call->conn;
	const struct server *server = c->worker->server;
	bool is_shared = false;

	if (!apply_tunables(c, changes, &is_shared))
		return;
	apply_tuning(call, changes);
	/* The permission depends on the parameter, so resp_authorize() cannot audit this command. */
	for (unsigned p = 0; p < PARAMETER_COUNT; p++)
		if (changes->named[p])
			authorize_note_admin(
			    c, call->cmd, call->row->name, slice_of_string(names[p]));
	if (changes->named[PARAMETER_TRACKING_KEYS])
		tracking_set_limit(c->worker, changes->tracking_keys);
	if (changes->named[PARAMETER_LOGLEVEL])
		tune_verbosity(server, changes->verbosity);
	if (changes->named[PARAMETER_STREAM_BLOCK])
		is_shared |= share(c, SHARED_STREAM_BLOCK, changes->stream_block);
	if (changes->named[PARAMETER_BUSY_THRESHOLD] || changes->named[PARAMETER_LUA_TIME])
		store_relaxed(&server->resp->scripts->busy_ms, changes->busy_ms);
	if (changes->named[PARAMETER_LATENCY_THRESHOLD])
		store_relaxed(&server->settings->latency_threshold, changes->spike_ms);
	if (changes->named[PARAMETER_NOTIFY])
		is_shared |= share(c, SHARED_NOTIFY_FLAGS, changes->notify);
	if (changes->named[PARAMETER_PASSWORD] && server->local_users != NULL)
		local_change_begin(c, LOCAL_PASSWORD, changes->password, NULL);
	else if (is_shared)
		resp_announce_settings(call);
	else
		resp_ok(c);
}

void
resp_exec_config_set(const struct resp_call *call)
{
	struct config_changes changes = {0};

	if (call->argc % 2 != 0) {
		resp_syntax_error(call->conn);
		return;
	}
	for (uint32_t i = 2; i < call->argc; i += 2)
		if (!parse_change(call, i, &changes))
			return;
	setting_changes_note(call->conn->worker->server, SLICE_LITERAL(""));
	apply(call, &changes);
	setting_changes_note(call->conn->worker->server, conn_actor(call->conn));
}

void
resp_exec_config_resetstat(const struct resp_call *call)
{
	stats_reset(call->conn->worker->server);
	resp_tally_reset(call->conn->worker->server);
	resp_ok(call->conn);
}
