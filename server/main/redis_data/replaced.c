/* server/main/redis_data/replaced.c: see replaced.h. */
#include "server/main/redis_data/replaced.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "base/log.h"
#include "base/replace_file.h"
#include "server/journal/peek.h"

static bool
has_choice(const char *directory, char path[PATH_MAX])
{
	return snprintf(path, PATH_MAX, "%s/" REPLACED_USE_RDB, directory) < PATH_MAX &&
	    access(path, F_OK) == 0;
}

bool
replaced_forget_choice(const char *directory)
{
	char path[PATH_MAX];

	if (!has_choice(directory, path))
		return true;
	if (unlink(path) != 0) {
		log_error("cannot delete %s: %s", path, strerror(errno));
		return false;
	}
	(void)write_small_file(directory, O_RDONLY | O_DIRECTORY, SLICE_LITERAL(""), true);
	return true;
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
	if (journal_look_for(c->directory) == JOURNAL_FOUND)
		log_warn(
		    "the journal in %s may be newer. To use it, turn persistence on before the next "
		    "SAVE, after which the file replaces it",
		    c->directory);
	return is_chosen ? REPLACED_CHOSEN : REPLACED_AGAIN;
}

static bool
is_candidate(const struct replaced_case *c, bool differs)
{
	if (differs || c->found.is_ahead)
		return true;
	if (c->has_journal)
		return c->found.change == DUMP_REWRITTEN ||
		    (c->found.change == DUMP_UNRECORDED && c->obstacle == NULL && !c->has_aof);
	return c->found.is_own;
}

enum replaced_verdict
replaced_judge(const struct replaced_case *c)
{
	const enum dump_change change = c->found.change;
	const bool differs = change == DUMP_REPLACED || change == DUMP_DOUBTFUL ||
	    (change == DUMP_REWRITTEN && !c->has_journal);
	const bool is_forced = has_choice(c->directory, (char[PATH_MAX]){""});

	if (change == DUMP_UNREADABLE && c->found.is_new && c->obstacle == NULL && !c->has_aof) {
		log_error("refusing to start: %s was replaced, but cannot be read: %s. Correct its "
			  "owner or mode, or move the file away",
		    c->path, c->found.reason);
		return REPLACED_REFUSED;
	}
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
	if (c->has_aof && !is_forced && !(c->found.is_ahead && c->found.is_chosen)) {
		log_warn("not loading %s, because Redis would not with \"appendonly yes\". To load "
			 "it, stop the server, put the file in place again, and run: touch "
			 "%s/" REPLACED_USE_RDB,
		    c->path, c->directory);
		return REPLACED_WARNED;
	}
	return c->has_journal ? judge_beside_journal(c, is_forced)
			      : judge_without_journal(c, differs || is_forced);
}
