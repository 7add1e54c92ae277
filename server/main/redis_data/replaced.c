/* server/main/redis_data/replaced.c: see replaced.h. */
#include "server/main/redis_data/replaced.h"

#include <limits.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "base/log.h"

static bool
take_choice(const char *directory)
{
	char path[PATH_MAX];

	return snprintf(path, sizeof(path), "%s/" REPLACED_USE_RDB, directory) < PATH_MAX &&
	    unlink(path) == 0;
}

/* Returns why the journal wins over a file that may be meant to replace it, or NULL. */
static const char *
doubt_of(const struct replaced_case *c)
{
	switch (c->found.change) {
	case DUMP_UNRECORDED:
		return "no earlier start has recorded its content";
	case DUMP_REWRITTEN:
		return "it has the same content as before, so the journal is newer";
	case DUMP_DOUBTFUL:
		return c->found.reason;
	default:
		return c->has_flash ? "that would overwrite the journal's values on flash" : NULL;
	}
}

static enum replaced_verdict
judge_beside_journal(const struct replaced_case *c, bool is_forced)
{
	const char *doubt = is_forced ? NULL : doubt_of(c);

	if (doubt != NULL) {
		log_warn(
		    "keeping the journal, and not loading %s: %s. To load the file instead, stop "
		    "the server, put the file in place again, and run: touch %s/" REPLACED_USE_RDB,
		    c->path, doubt, c->directory);
		return REPLACED_WARNED;
	}
	log_warn("loading %s in place of the journal, because %s", c->path,
	    is_forced ? "of the file " REPLACED_USE_RDB
		: c->found.change == DUMP_REPLACED
		? "the file was replaced while the server was stopped"
		: "the last run had no journal");
	return REPLACED_CHOSEN;
}

static enum replaced_verdict
judge_without_journal(const struct replaced_case *c, bool is_chosen)
{
	const time_t written = (time_t)c->found.written;
	char time[32] = "";
	struct tm parts;

	if (gmtime_r(&written, &parts) != NULL)
		(void)strftime(time, sizeof(time), "%Y-%m-%d %H:%M:%S UTC", &parts);
	log_warn("persistence is off, so each start loads %s, as in Redis. The file is from %s: "
		 "later writes are lost, and keys that were deleted since then return",
	    c->path, time);
	return is_chosen ? REPLACED_CHOSEN : REPLACED_AGAIN;
}

static bool
is_candidate(const struct replaced_case *c, bool differs)
{
	if (differs || c->found.is_ahead)
		return true;
	if (c->has_journal)
		return c->found.change == DUMP_REWRITTEN ||
		    (c->found.change == DUMP_UNRECORDED && c->obstacle == NULL);
	return c->found.is_own;
}

enum replaced_verdict
replaced_judge(const struct replaced_case *c)
{
	const enum dump_change change = c->found.change;
	const bool differs = change == DUMP_REPLACED || change == DUMP_DOUBTFUL;
	const bool is_forced = take_choice(c->directory);

	if (change == DUMP_UNREADABLE) {
		log_warn("not loading %s, which cannot be read: %s", c->path, c->found.reason);
		return REPLACED_WARNED;
	}
	if (change == DUMP_DELETED && c->has_journal)
		log_warn(
		    "%s is gone. Unlike Redis, the server keeps the keys of its journal; to start "
		    "empty, send FLUSHALL",
		    c->path);
	if (change == DUMP_DELETED || change == DUMP_ABSENT)
		return REPLACED_NOTHING;
	if (!is_forced && !is_candidate(c, differs))
		return REPLACED_NOTHING;
	if (c->obstacle != NULL) {
		log_warn("not loading %s, because %s", c->path, c->obstacle);
		return REPLACED_WARNED;
	}
	return c->has_journal ? judge_beside_journal(c, is_forced)
			      : judge_without_journal(c, differs || is_forced);
}
