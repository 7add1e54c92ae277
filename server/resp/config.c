/* server/resp/config.c: CONFIG: the settings that have a counterpart in Redis, under Redis' names.
 *
 * CONFIG SET changes what memcached's commands can change, on this node; and the keyspace
 * notifications, on all nodes. Any other parameter accepts only its present value.
 */
#include <inttypes.h>
#include <stdio.h>

#include "base/glob.h"
#include "base/key_name.h"
#include "base/number.h"
#include "server/command/authorize.h"
#include "server/core/tune.h"
#include "server/link/cluster.h"
#include "server/push/notify.h"
#include "server/push/shared.h"
#include "server/resp/impl.h"
#include "server/resp/pubsub.h"
#include "server/resp/script/cache.h"
#include "server/resp/tally.h"
#include "server/resp/tools.h"
#include "server/resp/tracking.h"
#include "server/resp/types/stream/common.h"
#include "server/resp/types/zset/zset.h"
#include "server/settings/settings.h"
#include "server/stats/stats.h"
#include "slab/structure.h"

#define VALUE_MAX 64u

/* PARAMETER(symbol, name) */
#define PARAMETERS(PARAMETER)                                                                      \
	PARAMETER(APPENDFSYNC, "appendfsync")                                                      \
	PARAMETER(APPENDONLY, "appendonly")                                                        \
	PARAMETER(BUSY_THRESHOLD, "busy-reply-threshold")                                          \
	PARAMETER(CLUSTER_ENABLED, "cluster-enabled")                                              \
	PARAMETER(DATABASES, "databases")                                                          \
	PARAMETER(HASH_ENTRIES, "hash-max-listpack-entries")                                       \
	PARAMETER(IO_THREADS, "io-threads")                                                        \
	PARAMETER(LATENCY_THRESHOLD, "latency-monitor-threshold")                                  \
	PARAMETER(LIST_DEPTH, "list-compress-depth")                                               \
	PARAMETER(LIST_SIZE, "list-max-listpack-size")                                             \
	PARAMETER(LOGLEVEL, "loglevel")                                                            \
	PARAMETER(LUA_TIME, "lua-time-limit")                                                      \
	PARAMETER(MAXCLIENTS, "maxclients")                                                        \
	PARAMETER(MAXMEMORY, "maxmemory")                                                          \
	PARAMETER(POLICY, "maxmemory-policy")                                                      \
	PARAMETER(SAMPLES, "maxmemory-samples")                                                    \
	PARAMETER(MIN_REPLICAS, "min-replicas-to-write")                                           \
	PARAMETER(NOTIFY, "notify-keyspace-events")                                                \
	PARAMETER(PORT, "port")                                                                    \
	PARAMETER(BULK_MAX, "proto-max-bulk-len")                                                  \
	PARAMETER(SAVE, "save")                                                                    \
	PARAMETER(INTSET_ENTRIES, "set-max-intset-entries")                                        \
	PARAMETER(SLOW_THRESHOLD, "slowlog-log-slower-than")                                       \
	PARAMETER(SLOW_LENGTH, "slowlog-max-len")                                                  \
	PARAMETER(STREAM_BLOCK, "stream-node-max-entries")                                         \
	PARAMETER(BACKLOG, "tcp-backlog")                                                          \
	PARAMETER(TIMEOUT, "timeout")                                                              \
	PARAMETER(TRACKING_KEYS, "tracking-table-max-keys")                                        \
	PARAMETER(ZSET_ENTRIES, "zset-max-listpack-entries")

enum parameter {
#define PARAMETER(symbol, name) PARAMETER_##symbol,
	PARAMETERS(PARAMETER)
#undef PARAMETER
	    PARAMETER_COUNT
};

static const char *const names[] = {
#define PARAMETER(symbol, name) name,
    PARAMETERS(PARAMETER)
#undef PARAMETER
};

/* By verbosity. */
static const char *const log_levels[] = {"notice", "verbose", "debug"};

/* ---------------------------------------------------------------- CONFIG GET */

static int64_t
number_of(const struct conn *c, enum parameter parameter)
{
	const struct settings *s = c->worker->server->settings;
	const int64_t slow = load_relaxed(&s->slow_threshold);
	struct endpoint local;

	switch (parameter) {
	case PARAMETER_BUSY_THRESHOLD:
	case PARAMETER_LUA_TIME:
		return load_relaxed(&c->worker->server->resp->scripts->busy_ms);
	case PARAMETER_DATABASES:
		return KEY_DATABASES;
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
		return (slow + 999) / 1000;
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
	case PARAMETER_SLOW_THRESHOLD:
		return slow > 0 ? slow : -1;
	case PARAMETER_SLOW_LENGTH:
		return s->slow_length;
	case PARAMETER_STREAM_BLOCK:
		return stream_block(c);
	case PARAMETER_BACKLOG:
		return s->backlog;
	case PARAMETER_TRACKING_KEYS:
		return load_relaxed(&s->tracking_keys);
	case PARAMETER_TIMEOUT:
		return s->idle_timeout;
	default:
		panic("%s is not a number", names[parameter]);
	}
}

static const char *
fsync_of(const struct settings *s)
{
	if (s->sync == JOURNAL_SYNC_ALWAYS)
		return "always";
	return s->sync == JOURNAL_SYNC_SECOND ? "everysec" : "no";
}

/* The result may lie in TEXT. */
static struct slice
value_of(const struct conn *c, enum parameter parameter, char text[VALUE_MAX])
{
	const struct server *server = c->worker->server;
	const uint32_t verbosity = load_relaxed(&server->settings->verbosity);

	static_assert(NOTIFY_TEXT_MAX <= VALUE_MAX, "the flags fit");
	switch (parameter) {
	case PARAMETER_APPENDFSYNC:
		return slice_of_string(fsync_of(server->settings));
	case PARAMETER_APPENDONLY:
		return slice_of_string(server->journal != NULL ? "yes" : "no");
	case PARAMETER_CLUSTER_ENABLED:
		return SLICE_LITERAL("no");
	case PARAMETER_LOGLEVEL:
		return slice_of_string(log_levels[verbosity < 2 ? verbosity : 2]);
	case PARAMETER_POLICY:
		return slice_of_string(resp_eviction_policy(server));
	case PARAMETER_NOTIFY:
		return notify_flags_text(notify_flags(server), text);
	case PARAMETER_SAVE:
		return SLICE_LITERAL("");
	default:
		return slice_of(
		    text, (size_t)snprintf(text, VALUE_MAX, "%" PRId64, number_of(c, parameter)));
	}
}

void
resp_exec_config_get(const struct resp_call *call)
{
	bool wanted[PARAMETER_COUNT] = {false};
	char text[VALUE_MAX];
	size_t count = 0;

	if (!resp_has_few_arguments(call))
		return;
	for (unsigned p = 0; p < PARAMETER_COUNT; p++) {
		for (uint32_t i = 2; i < call->argc; i++)
			wanted[p] |= glob_match_nocase(call->argv[i], slice_of_string(names[p]));
		count += wanted[p];
	}
	resp_map(call->conn, count);
	for (unsigned p = 0; p < PARAMETER_COUNT; p++) {
		if (!wanted[p])
			continue;
		resp_bulk_string(call->conn, names[p]);
		resp_bulk(call->conn, value_of(call->conn, p, text));
	}
}

/* ---------------------------------------------------------------- CONFIG SET */

/* All values are checked before the first is set. */
struct config_changes {
	bool named[PARAMETER_COUNT];
	uint64_t memory;
	uint32_t slow_threshold, verbosity, notify, busy_ms, stream_block, tracking_keys;
};

/* In Redis, 1k is 1000 bytes and 1kb is 1024. */
static const char *
parse_memory(struct slice value, uint64_t *bytes)
{
	static const struct {
		const char *name;
		uint64_t bytes;
	} units[] = {{"", 1}, {"b", 1}, {"k", 1000}, {"kb", 1u << 10}, {"m", 1000000},
	    {"mb", 1u << 20}, {"g", 1000000000}, {"gb", 1u << 30}};
	struct slice digits = {value.ptr, 0};

	while (
	    digits.len < value.len && value.ptr[digits.len] >= '0' && value.ptr[digits.len] <= '9')
		digits.len++;
	slice_advance(&value, digits.len);
	for (size_t i = 0; i < sizeof(units) / sizeof(units[0]); i++)
		if (resp_word_is(value, units[i].name) && number_parse_u64(digits, bytes) &&
		    !__builtin_mul_overflow(*bytes, units[i].bytes, bytes))
			return NULL;
	return "argument must be a memory value";
}

/* Redis logs every command with 0, and none with -1. */
static const char *
parse_threshold(struct slice value, uint32_t *microseconds)
{
	const int64_t most = (int64_t)settings_row(SETTING_slow_threshold)->max;
	int64_t n;

	if (!resp_parse_integer(value, &n))
		return "argument couldn't be parsed into an integer";
	if (n < -1)
		return "argument must be between -1 and 9223372036854775807 inclusive";
	*microseconds = n > 0 ? (uint32_t)(n < most ? n : most) : n == 0;
	return NULL;
}

static const char *
parse_level(struct slice value, uint32_t *verbosity)
{
	for (*verbosity = 2; *verbosity > 0; --*verbosity)
		if (resp_word_is(value, log_levels[*verbosity]))
			return NULL;
	if (resp_word_is(value, "notice") || resp_word_is(value, "warning"))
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

static bool
is_present_value(const struct conn *c, enum parameter parameter, struct slice value)
{
	char text[VALUE_MAX];

	/* All values but the notifications' flags end with a NUL. */
	return resp_word_is(value, value_of(c, parameter, text).ptr);
}

/* Returns why VALUE is refused, or NULL. */
static const char *
parse_value(
    const struct conn *c, enum parameter p, struct slice value, struct config_changes *changes)
{
	if (changes->named[p])
		return "duplicate parameter";
	changes->named[p] = true;
	switch (p) {
	case PARAMETER_BUSY_THRESHOLD:
	case PARAMETER_LUA_TIME:
		return parse_milliseconds(value, &changes->busy_ms);
	case PARAMETER_MAXMEMORY:
		return parse_memory(value, &changes->memory);
	case PARAMETER_SLOW_THRESHOLD:
		return parse_threshold(value, &changes->slow_threshold);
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
	default:
		return is_present_value(c, p, value) ? NULL : "can't set immutable config";
	}
}

static bool
refuse_value(struct conn *c, enum parameter parameter, const char *why)
{
	resp_error(c, "ERR CONFIG SET failed (possibly related to argument '%s') - %s",
	    names[parameter], why);
	return false;
}

/* Such a parameter only chooses how Redis lays out a collection in memory. */
static bool
tunes_encoding(struct slice name)
{
	return name.len < VALUE_MAX &&
	    (resp_word_is(name, "set-max-intset-entries") ||
		resp_word_is(name, "list-compress-depth") ||
		resp_word_is(name, "stream-node-max-bytes") ||
		glob_match_nocase(SLICE_LITERAL("*-max-listpack-*"), name) ||
		glob_match_nocase(SLICE_LITERAL("*-max-ziplist-*"), name));
}

static bool
changes_cluster(const struct conn *c, const struct config_changes *changes)
{
	struct server *server = c->worker->server;

	return (changes->named[PARAMETER_NOTIFY] &&
		   changes->notify != shared_setting(server, SHARED_NOTIFY_FLAGS).value) ||
	    (changes->named[PARAMETER_STREAM_BLOCK] &&
		changes->stream_block != shared_setting(server, SHARED_STREAM_BLOCK).value);
}

/* False if the client has an error. */
static bool
parse_change(const struct resp_call *call, uint32_t i, struct config_changes *changes)
{
	const struct slice name = call->argv[i];
	const char *why;
	unsigned p = 0;

	while (p < PARAMETER_COUNT && !resp_word_is(name, names[p]))
		p++;
	if (p == PARAMETER_NOTIFY ? !resp_may_set_notify_flags(call)
				  : !resp_requires(call, USER_ADMINISTER))
		return false;
	if (tunes_encoding(name))
		return true;
	if (p == PARAMETER_COUNT) {
		resp_error(call->conn,
		    "ERR Unknown option or number of arguments for CONFIG SET - '%.*s'",
		    resp_shown(name), name.ptr);
		return false;
	}
	why = parse_value(call->conn, p, call->argv[i + 1], changes);
	if (why == NULL && call->conn->worker->server->settings->sidecar &&
	    changes_cluster(call->conn, changes))
		why = "a sidecar cannot change the cluster's settings: set this on a node";
	return why == NULL || refuse_value(call->conn, p, why);
}

static void
share(const struct conn *c, enum shared_name name, uint32_t value)
{
	struct server *server = c->worker->server;

	shared_setting_change(
	    server, name, value, server->cluster != NULL ? server->cluster->node_id : 0);
}

static void
apply(const struct resp_call *call, const struct config_changes *changes)
{
	struct conn *c = call->conn;
	const struct server *server = c->worker->server;

	if (changes->named[PARAMETER_MAXMEMORY] && !tune_memory_limit(server, changes->memory)) {
		(void)refuse_value(c, PARAMETER_MAXMEMORY,
		    "the limit must be at least 1mb, and within what the node has reserved");
		return;
	}
	/* The permission depends on the parameter, so resp_authorize() cannot audit this command. */
	for (unsigned p = 0; p < PARAMETER_COUNT; p++)
		if (changes->named[p])
			authorize_note_admin(
			    c, call->cmd, call->row->name, slice_of_string(names[p]));
	if (changes->named[PARAMETER_SLOW_THRESHOLD])
		tune_slow_threshold(server, changes->slow_threshold);
	if (changes->named[PARAMETER_TRACKING_KEYS])
		tracking_set_limit(c->worker, changes->tracking_keys);
	if (changes->named[PARAMETER_LOGLEVEL])
		tune_verbosity(server, changes->verbosity);
	if (changes->named[PARAMETER_STREAM_BLOCK])
		share(c, SHARED_STREAM_BLOCK, changes->stream_block);
	if (changes->named[PARAMETER_BUSY_THRESHOLD] || changes->named[PARAMETER_LUA_TIME])
		store_relaxed(&server->resp->scripts->busy_ms, changes->busy_ms);
	if (changes->named[PARAMETER_NOTIFY])
		share(c, SHARED_NOTIFY_FLAGS, changes->notify);
	if (changes->named[PARAMETER_NOTIFY] || changes->named[PARAMETER_STREAM_BLOCK])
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
	apply(call, &changes);
}

void
resp_exec_config_resetstat(const struct resp_call *call)
{
	stats_reset(call->conn->worker->server);
	resp_tally_reset(call->conn->worker->server);
	resp_ok(call->conn);
}
