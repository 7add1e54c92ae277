/* ringctl/aof/aof.c: see aof.h. */
#include "ringctl/aof/impl.h"
#include "ringctl/import/capacity.h"
#include "ringctl/progress.h"
#include "ringctl/replay/target.h"
#include "ringctl/shared_pools.h"
#include "ringctl/upstream/interrupt.h"

#define NAMED_MAX 10u

void
aof_send(struct aof *a, uint32_t db, const struct slice *argv, uint32_t argc)
{
	replay_select(a->replay, db);
	replay_command(a->replay, argv, argc, 0);
}

/* ---------------------------------------------------------------- doubts */

/* A value that the target has no room for is skipped, as in any import. */
static enum skip
skip_for(const struct replay_doubt *doubt)
{
	if (strstr(doubt->why, "too large") != NULL || strstr(doubt->why, "exceeds") != NULL)
		return SKIP_TOO_LARGE;
	return slice_has_prefix(slice_of_string(doubt->why), "OOM ") ? SKIP_NO_MEMORY
								     : SKIP_NOT_REPLAYED;
}

static void
report_doubt(struct aof *a, const struct replay_doubt *doubt)
{
	struct skips *skips = sink_skips(a->sink);
	const enum skip why = skip_for(doubt);

	if (why == SKIP_NOT_REPLAYED && skips_count(skips, why) < NAMED_MAX) {
		json_t *key = skips_key_text(doubt->db, doubt->key);

		sink_fail(a->sink, STATUS_REFUSED, "key %s was left out: %s",
		    json_string_value(key), doubt->why);
		json_decref(key);
	}
	skips_add(skips, why, doubt->db, doubt->key);
}

/* A key stays doubtful until its deletion is confirmed, so a failover only delays that. */
void
aof_drop_doubts(struct aof *a)
{
	const uint64_t end = monotonic_ms() + 1000 * (uint64_t)a->o->wait;
	struct replay_doubt doubt;
	struct buffer keys = {0};
	bool is_left = true;
	size_t cursor = 0;

	while (replay_next_doubt(a->replay, &cursor, &doubt)) {
		report_doubt(a, &doubt);
		buffer_append_u64(&keys, doubt.db);
		buffer_append_counted(&keys, doubt.key);
	}
	(void)allocated(keys.failed ? NULL : a);
	for (unsigned round = 0; is_left && (round == 0 || monotonic_ms() < end); round++) {
		struct slice rest_of_keys = buffer_bytes(&keys), key;
		uint64_t db;

		rest(round > 0 ? 200 : 0);
		replay_end_hold(a->replay);
		while (
		    slice_take_u64(&rest_of_keys, &db) && slice_take_counted(&rest_of_keys, &key))
			aof_send(a, (uint32_t)db, (struct slice[]){SLICE_LITERAL("DEL"), key}, 2);
		replay_flush(a->replay);
		for (is_left = false, cursor = 0; replay_next_doubt(a->replay, &cursor, &doubt);)
			is_left |= doubt.key.len <= KEY_BYTES_MAX;
	}
	if (is_left)
		sink_fail(a->sink, STATUS_REFUSED,
		    "some of the keys that were left out could not be deleted, and may be stale");
	buffer_fini(&keys);
}

/* ---------------------------------------------------------------- the import */

static bool
check_databases(struct aof *a)
{
	if (a->commands > 0 && a->o->has_redis_db && a->has_several)
		sink_fail(a->sink, STATUS_USAGE,
		    "the log uses several databases, which --redis-db cannot merge. Nothing was imported");
	else if (a->commands > 0 && !a->o->has_redis_db && !fleet_has_database(a->o, a->highest_db))
		sink_fail(a->sink, STATUS_REFUSED,
		    "the log uses database %u, but the target has only the databases 0 to %u. "
		    "Nothing was imported; " MORE_DATABASES
		    ", import an RDB file, or use --redis-db",
		    a->highest_db, fleet_databases(a->o) - 1);
	else
		return true;
	return false;
}

static bool
claim(struct aof *a, uint32_t db)
{
	if (replay_claim(a->replay, db))
		return true;
	sink_fail(a->sink, STATUS_REFUSED,
	    "database %u of the target has keys, which the commands of the log could change or delete. "
	    "Nothing was imported. Flush it, or import an RDB file, which keeps the target's keys",
	    a->o->has_redis_db ? a->o->redis_db : a->order[db]);
	return false;
}

static bool
claim_databases(struct aof *a)
{
	if (a->o->has_redis_db)
		return !a->has_db || claim(a, a->first_db);
	for (uint32_t db = 0; db < REPLAY_DATABASES; db++)
		if (a->databases[db] && !claim(a, db))
			return false;
	return true;
}

static void
warn_of_hold(void)
{
	(void)fputs("ringctl: the import is incomplete, and its keys may expire 7 days late. "
		    "Flush their databases before you import again\n",
	    stderr);
}

static void
report_loss(struct aof *a)
{
	const struct replay_state state = replay_state(a->replay);

	if (state.lost != NULL)
		sink_fail(a->sink, STATUS_REFUSED,
		    "%s. The import is incomplete: flush its databases, and import an RDB file",
		    state.lost);
}

/* If the target loses a key, later commands build a part of it anew. Only a starting server tells
 * which, and that helps only if each command names its keys. */
static void
load_and_check(struct aof *a)
{
	struct capacity before, after;
	struct fleet first, last;

	fleet_copy(&first, &replay_target(a->replay)->fleet);
	capacity_init(&before, &first);
	aof_load(a);
	fleet_copy(&last, &first);
	if (first.topology != NULL && fleet_replicas(&first) == 0 && fleet_refresh(&last))
		sink_fail(a->sink, STATUS_REFUSED,
		    "the target has no replicas, and its topology has changed, so keys may be missing or "
		    "incomplete. Flush its databases, and import again");
	capacity_init(&after, &last);
	if (capacity_evicted(&before, &after, 0) > 0 && at_start() != NULL && a->names_all)
		sink_fail(a->sink, STATUS_REFUSED,
		    "keys were evicted, and a script or SORT of the log may have needed them. Raise "
		    "maxmemory, or let Redis rewrite the log");
	else if (capacity_evicted(&before, &after, 0) > 0 && at_start() == NULL)
		sink_fail(a->sink, STATUS_REFUSED,
		    "the target has evicted items, so keys may be missing or incomplete. Raise its -m, "
		    "flush its databases, and import again");
	capacity_fini(&after);
	capacity_fini(&before);
	fleet_fini(&last);
	fleet_fini(&first);
}

/* Returns how many keys have been imported. */
static uint64_t
replay_log(struct aof *a)
{
	const struct replay_settings settings = {.has_database = a->o->has_redis_db,
	    .database = a->first_db,
	    .hold_ms = HOLD_MS,
	    .order = a->order};
	uint64_t keys = 0;

	a->replay = replay_new(a->o, &settings);
	if (claim_databases(a)) {
		aof_check_release(a);
		interrupt_defer();
		on_die(warn_of_hold);
		load_and_check(a);
		skips_add_unnamed(
		    sink_skips(a->sink), SKIP_DROPPED, replay_end_evictions(a->replay));
		report_loss(a);
		if (replay_state(a->replay).refused_functions > 0)
			sink_fail(
			    a->sink, STATUS_REFUSED, "the libraries of functions are incomplete");
		replay_end_hold(a->replay);
		keys = aof_release(a);
		report_loss(a);
		on_die(NULL);
	}
	replay_free(&a->replay);
	return keys;
}

json_t *
aof_import(
    const struct options *o, const char *path, const struct file_input *in, enum status *status)
{
	struct aof *a = allocated(calloc(1, sizeof(*a)));
	const char *renamed = getenv("RINGCTL_SOURCE_RENAMED");
	struct options for_sink = *o;
	bool is_replayed = false;
	uint64_t keys = 0, commands = 0;
	json_t *result;

	a->o = o;
	a->renamed = slice_of_string(renamed != NULL ? renamed : "");
	aof_open(a, path, in);
	a->sink = sink_new(&for_sink);
	if (aof_survey(a) && check_databases(a)) {
		commands = a->commands;
		is_replayed = a->commands > 0 && !o->dry_run;
		if (a->commands > 0 && (is_replayed || sink_has_target(a->sink)))
			shared_pools_check_replay(o);
		if (is_replayed) {
			for_sink.import.max_ttl = 0; /* it would cut the held deadlines short */
			keys = replay_log(a);
		} else {
			aof_load(a);
		}
	}
	result = sink_result(a->sink, status);
	if (commands > 0) /* they can load and delete libraries */
		(void)json_object_del(result, "libraries");
	if (is_replayed)
		(void)json_object_set_new(result, "imported", json_integer((json_int_t)keys));
	(void)json_object_set_new(result, "bytes_read", json_integer((json_int_t)a->bytes));
	(void)json_object_set_new(result, "commands", json_integer((json_int_t)commands));
	(void)json_object_set_new(
	    result, "truncated_bytes", json_integer((json_int_t)a->truncated));
	sink_free(&a->sink);
	key_filter_fini(&a->named);
	aof_close(a);
	free(a);
	return result;
}
