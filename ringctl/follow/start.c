/* ringctl/follow/start.c: see start.h. */
#include "ringctl/follow/start.h"

#include <inttypes.h>
#include <sys/statvfs.h>

#include "base/quantity.h"
#include "ringctl/fleet.h"
#include "ringctl/follow/backlog.h"
#include "ringctl/follow/follow.h"
#include "ringctl/import/fit.h"
#include "ringctl/progress.h"
#include "ringctl/replay/replay.h"
#include "ringctl/shared_pools.h"
#include "ringctl/upstream/spool.h"

#define SPOOL_DEFAULT (UINT64_C(8) << 30)

static void
refuse_if(bool is_given, const char *option, const char *why)
{
	if (is_given)
		die(STATUS_USAGE, "%s does not work with --follow: %s", option, why);
}

void
follow_check_options(const struct options *o, const char *source)
{
	const struct slice text = slice_of_string(source);
	struct url url;

	if (option_text(o, OPTION_FOLLOW) == NULL) {
		if (option_text(o, OPTION_FLUSH) != NULL || option_text(o, OPTION_SPOOL) != NULL)
			die(STATUS_USAGE, "--flush and --spool require --follow");
		if (option_text(o, OPTION_ACKNOWLEDGE) != NULL)
			die(STATUS_USAGE, "--acknowledge requires --follow");
		return;
	}
	if (!url_has_scheme(text) || (url_parse(text, &url) == NULL && url.protocol != URL_REDIS))
		die(STATUS_USAGE, "--follow applies only to redis://");
	refuse_if(o->dry_run, "--dry-run", "try the source with --dry-run alone");
	refuse_if(o->import.max_ttl > 0, "--max-ttl", "each key keeps the source's expiry");
	refuse_if(o->import.rate > 0, "--rate", "the copy must keep up with the source");
	refuse_if(o->import.has_parallel, "--parallel", "each primary sends one stream");
	refuse_if(option_text(o, OPTION_SKIPPED) != NULL, "--skipped",
	    "no key is skipped, and the summary lists those that could not be copied");
}

uint64_t
start_spool_limit(const struct options *o)
{
	const char *text = option_text(o, OPTION_SPOOL);
	uint64_t limit = SPOOL_DEFAULT;
	struct statvfs disk;

	if (text != NULL &&
	    (!quantity_parse(slice_of_string(text), "megabytes", "bytes", &limit) ||
		limit < BACKLOG_LIMIT_MIN || limit > INT64_MAX))
		die(STATUS_USAGE, "--spool must be a size of at least 2m, such as 512m or 20g");
	if (text == NULL && statvfs(spool_directory(), &disk) == 0 &&
	    (uint64_t)disk.f_bavail * disk.f_frsize / 2 < limit)
		limit = (uint64_t)disk.f_bavail * disk.f_frsize / 2;
	return limit;
}

unsigned
start_databases(const struct options *o, const struct url *url)
{
	const uint32_t db = o->has_redis_db ? o->redis_db : url->database;

	if (!url->has_database)
		return START_ALL_DATABASES;
	if (!fleet_has_database(o, db))
		die(STATUS_USAGE,
		    "database %" PRIu32
		    " is above %u, the highest that the target has; " MORE_DATABASES
		    ", or choose one "
		    "with --redis-db",
		    db, fleet_databases(o) - 1);
	return db;
}

static void
claim(const struct options *o, struct replay *r, uint32_t db)
{
	if (option_text(o, OPTION_FLUSH) != NULL)
		replay_adopt(r, db);
	else if (!replay_claim(r, db))
		die(STATUS_REFUSED,
		    "database %" PRIu32 " of the target has keys, and --follow requires it to be "
		    "empty. Nothing was imported. If the keys are from an earlier import, add --flush "
		    "to delete them. To keep them, follow one database with /DB in the URL, and choose "
		    "an empty one for it with --redis-db",
		    o->has_redis_db ? o->redis_db : db);
}

static void
check_pools(const struct options *o, struct watch *w)
{
	json_t *pool = watch_pool_with_ttl(w);

	if (pool != NULL && !o->force)
		die(STATUS_REFUSED,
		    "pool %s of the target has --ttl or --jitter, so its keys would expire while the "
		    "source still has them. Nothing was imported. Remove these settings until after the "
		    "switch, or add --force if the source has no keys of that pool",
		    json_string_value(pool));
	if (pool != NULL)
		progress_note("keys in pool %s may expire before those of the source, unnoticed",
		    json_string_value(pool));
	json_decref(pool);
}

static void
check_flush(const struct options *o)
{
	struct fleet fleet;

	fleet_init(&fleet, o);
	if (fleet_forbids_flush(&fleet))
		die(STATUS_REFUSED, "--flush: " FLUSH_FORBIDDEN ". Nothing was imported");
	fleet_fini(&fleet);
}

static void
check_room(const struct options *o, const uint64_t source_bytes[KEY_DATABASES])
{
	struct fleet fleet;
	struct fit *fit;

	fleet_init(&fleet, o);
	fit = fit_new(&fleet, option_text(o, OPTION_FLUSH) != NULL);
	fit_expect(fit, source_bytes);
	fit_warn(fit, true);
	fit_free(&fit);
	fleet_fini(&fleet);
}

void
start_prepare_target(const struct options *o, const struct url *url, struct watch *w,
    const uint64_t source_bytes[KEY_DATABASES])
{
	const struct replay_settings settings = {
	    .has_database = url->has_database, .database = url->database};
	struct replay *r = replay_new(o, &settings);
	bool has_keys[KEY_DATABASES];

	shared_pools_check_replay(o);
	if (option_text(o, OPTION_FLUSH) != NULL)
		check_flush(o);
	if (url->has_database)
		claim(o, r, url->database);
	/* An empty high database is reserved on its first use, which rules out a rollback. */
	watch_databases(w, has_keys);
	for (uint32_t db = 0; db < REPLAY_DATABASES && !url->has_database; db++)
		if (!key_db_is_high(db) || (has_keys[db] && fleet_has_database(o, db)))
			claim(o, r, db);
	replay_free(&r);
	if (option_text(o, OPTION_FLUSH) != NULL)
		replay_adopt_functions();
	check_pools(o, w);
	(void)watch_poll(w, true);
	check_room(o, source_bytes);
}
