/* server/main/process_redis_data.c: loads Redis' RDB file or AOF at the first start, and a replaced
 * dump.rdb later. See process.h and redis_data/README.md. */
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/param.h>
#include <sys/wait.h>
#include <sysexits.h>
#include <unistd.h>

#include "auth/acl.h"
#include "base/assert.h"
#include "base/log.h"
#include "server/core/container.h"
#include "server/core/logins.h"
#include "server/core/stale_rdb.h"
#include "server/http/http.h"
#include "server/journal/dump_record.h"
#include "server/journal/journal.h"
#include "server/journal/kept.h"
#include "server/journal/mixture.h"
#include "server/journal/peek.h"
#include "server/main/daemon.h"
#include "server/main/process.h"
#include "server/main/redis_data/choose.h"
#include "server/main/redis_data/importer.h"
#include "server/main/redis_data/replaced.h"
#include "server/main/redis_data/state.h"
#include "server/resp/dump/place.h"
#include "server/stats/stats.h"
#include "slab/headroom/memory_ceiling.h"
#include "slab/quota.h"

#define LOOK_MS 100 /* between two looks for a signal */
#define SYNC_MS 5   /* between two looks at the journal's end */

#define SLACK_PART 4u /* of the memory limit */

#define OR_IGNORE                                                                                  \
	"To start without the keys, add --ignore-redis-data or set RINGCACHE_OPT_IGNORE_REDIS_DATA=yes"
#define OR_BACK "The journal keeps its keys; to go back to them, move the file away and start again"

struct redis_load {
	struct redis_choice file;
	char directory[PATH_MAX]; /* of the state */
	struct importer importer;
	bool is_first;                    /* otherwise only judge_dump lets the load go on */
	bool is_chosen;                   /* see REPLACED_CHOSEN */
	char aside[JOURNAL_RESTORE_SIZE]; /* where the replaced journal is, or empty */
	bool has_begun;                   /* and the state says so */
	bool reload_wanted;
};

/* ---------------------------------------------------------------- deciding */

/* False if the server has no directory, and so has found no file either. */
static bool
own_directory(const struct process *p, char path[PATH_MAX])
{
	const struct redis_files *files = p->configuration.redis_data;

	if (p->settings.data_dir != NULL)
		return snprintf(path, PATH_MAX, "%s", p->settings.data_dir) < PATH_MAX;
	return files != NULL &&
	    snprintf(path, PATH_MAX, "%s" REDIS_DATA_DIRECTORY, files->directory) < PATH_MAX;
}

static bool
is_first_start(const struct settings *s, const char *directory)
{
	const enum load_state state = load_state_read(directory);

	if (state == LOAD_BEGUN)
		return true;
	if (state == LOAD_DONE || state > LOAD_BEGUN ||
	    (state == LOAD_UNSAVED && s->data_dir == NULL))
		return false;
	return journal_look_for(directory) != JOURNAL_FOUND &&
	    !journal_is_marked_durable(directory);
}

static void
warn_of_unused(const struct process *p, const struct redis_load *l)
{
	if (!p->settings.ignore_redis_data && load_state_read(l->directory) != LOAD_NEVER &&
	    journal_look_for(l->directory) == JOURNAL_ABSENT)
		log_warn(
		    "not loading Redis' data in %s again, because deleted keys would return. To load it anyway, delete %s/" LOAD_STATE_NAME,
		    l->file.path, l->directory);
	else
		log_warn(
		    "not loading Redis' data in %s; move the file away once its keys are imported",
		    l->file.path);
}

/* With "appendonly yes", an RDB file beside the AOF is usual, and has nothing more. */
static void
warn_of_other(const struct process *p, const struct redis_choice *c)
{
	const struct redis_files *files = p->configuration.redis_data;

	if (c->other[0] == '\0' ||
	    (c->path[0] != '\0' && files != NULL && files->appendonly == APPENDONLY_YES))
		return;
	log_warn(
	    "not loading Redis' data in %s, as Redis would not with \"appendonly %s\". If you need its keys, run \"ringctl import %s\"",
	    c->other, c->is_aof ? "yes" : "no", c->other);
}

static void
warn_of_files(const struct process *p, const struct redis_load *l)
{
	if (l->file.path[0] != '\0')
		warn_of_unused(p, l);
	else
		warn_of_other(p, &l->file);
}

/* An earlier start may have had --data-dir in place of "dir", or the reverse. */
static bool
find_journal(char found[PATH_MAX], const char *directory)
{
	for (int inner = 0; directory != NULL && inner < 2; inner++) {
		const size_t len = strlen(directory);
		const char *slash = len > 0 && directory[len - 1] != '/' ? "/" : "";

		if (snprintf(found, PATH_MAX, "%s%s%s", directory, slash,
			inner ? REDIS_DATA_DIRECTORY : "") < PATH_MAX &&
		    journal_look_for(found) == JOURNAL_FOUND &&
		    load_state_read(found) != LOAD_BEGUN)
			return true;
	}
	return false;
}

/* Returns 0 if this server can load PATH, or the exit status. */
static int
check_loadable(const struct process *p, const char *path)
{
	const struct redis_files *files = p->configuration.redis_data;
	const struct settings *s = &p->settings;
	char journal[PATH_MAX];

	if (access(path, F_OK) != 0)
		log_error(
		    "cannot look for Redis' data in %s: %s. Start as Redis' user, or add --ignore-redis-data",
		    path, strerror(errno));
	else if (s->peers != NULL || s->join != NULL)
		log_error(
		    "refusing to start empty beside Redis' data in %s, which only a standalone server loads. Start all nodes with "
		    "--ignore-redis-data, and then run \"ringctl import %s --strict --server=HOST:%d\"",
		    path, path, (int)s->port);
	else if (find_journal(journal, s->data_dir) ||
	    (files != NULL && find_journal(journal, files->directory)))
		log_error(
		    "refusing to load Redis' data in %s, because the journal in %s may be newer. Use that journal with --data-dir, or move it away",
		    path, journal);
	else
		return 0;
	return EX_CONFIG;
}

/* The path is made absolute, because -d changes the working directory. */
static void
locate_rdb(struct process *p)
{
	char path[PATH_MAX];

	redis_locate_rdb(path, p->configuration.redis_data, p->settings.data_dir);
	if (path[0] == '/' || realpath(path, p->stale_rdb) == NULL)
		memcpy(p->stale_rdb, path, strlen(path) + 1);
}

int
check_redis_data(struct process *p)
{
	const struct settings *s = &p->settings;
	const bool is_as_redis =
	    p->configuration.arguments.is_redis_server && s->peers == NULL && s->join == NULL;
	struct redis_load l = {0};
	int status;

	if (!own_directory(p, l.directory))
		return 0;
	locate_rdb(p);
	if (!is_as_redis || !s->rdb_file)
		stale_rdb_warn(p->stale_rdb, "unlike in Redis, BGSAVE");
	redis_choose(
	    &l.file, p->configuration.redis_data, settings_replace_redis(s) ? s->data_dir : NULL);
	l.is_first =
	    l.file.path[0] != '\0' && !s->ignore_redis_data && is_first_start(s, l.directory);
	if (l.is_first && (status = check_loadable(p, l.file.path)) != 0)
		return status;
	if (l.is_first)
		warn_of_other(p, &l.file);
	else if (!is_as_redis)
		warn_of_files(p, &l);
	if (l.is_first && s->check_config)
		log_notice("the first start will load Redis' data from %s", l.file.path);
	if (s->check_config || (!l.is_first && !is_as_redis))
		return 0;
	if (is_as_redis)
		p->dump_record = dump_record_new(l.directory, p->stale_rdb, s->data_dir != NULL);
	if ((is_as_redis && p->dump_record == NULL) ||
	    (p->redis_load = malloc(sizeof(l))) == NULL) {
		log_error("out of memory");
		return EX_OSERR;
	}
	*p->redis_load = l;
	importer_init(&p->redis_load->importer);
	return 0;
}

/* ---------------------------------------------------------------- the state */

static const char *
describe_error(int error)
{
	if (error == EEXIST)
		return "files of a journal were put there since. To load them, delete " MIXTURE_FENCE_NAME;
	if (error == EPROTO)
		return MIXTURE_FENCE_NAME " is damaged, or from a later release";
	return error == EWOULDBLOCK ? "another process is using the directory" : strerror(error);
}

static int
undo(const char *directory)
{
	const int error = load_state_undo(directory);

	if (error != 0)
		log_error("cannot delete the unfinished load of Redis' data in %s: %s", directory,
		    describe_error(error));
	return error == 0 ? 0 : EX_CONFIG;
}

int
undo_redis_load(struct process *p)
{
	const bool starts_over = p->redis_load != NULL && p->redis_load->is_first;
	char directory[PATH_MAX];
	enum load_state state;

	if (!own_directory(p, directory) || (state = load_state_read(directory)) < LOAD_BEGUN)
		return 0;
	if (state == LOAD_BEGUN)
		log_warn("the last load of Redis' data into %s has not finished; %s", directory,
		    starts_over ? "starting over" : "starting without its keys");
	else if (state != LOAD_UNKNOWN)
		log_warn(
		    "the last load of an RDB file into %s has not finished; putting the journal back",
		    directory);
	return undo(directory);
}

static const char *
obstacle_to_dump(const struct process *p)
{
	if (p->settings.ignore_redis_data)
		return "of --ignore-redis-data";
	if (p->settings.data_dir == NULL && p->settings.memory_file != NULL)
		return "the keys of --memory-file may be newer";
	return NULL;
}

static int
set_journal_aside(struct redis_load *l)
{
	const int error = load_state_replace(l->directory, l->aside);

	l->has_begun = error != EWOULDBLOCK;
	if (error != 0)
		log_error(
		    "refusing to load %s, because the journal in %s cannot be set aside: %s. " OR_BACK,
		    l->file.path, l->directory, describe_error(error));
	return error == 0 ? 0 : EX_CONFIG;
}

void
offer_dump(struct process *p)
{
	if (p->dump_record == NULL || access(p->stale_rdb, F_OK) != 0)
		return;
	dump_record_disown(p->dump_record);
	log_warn(
	    "%s may have keys that the journal lacks. To start from that file, stop the server "
	    "without a save, and run: touch %s/" REPLACED_USE_RDB,
	    p->stale_rdb, p->settings.data_dir);
}

int
judge_dump(struct process *p)
{
	const struct settings *s = &p->settings;
	struct redis_load *l = p->redis_load;
	enum replaced_verdict verdict;
	struct replaced_case c;

	if (p->dump_record == NULL)
		return 0;
	c = (struct replaced_case){.found = dump_record_examine(p->dump_record),
	    .path = p->stale_rdb,
	    .directory = l->directory,
	    .has_journal = s->data_dir != NULL,
	    .has_flash = uses_flash(s),
	    .has_aof = l->file.is_aof,
	    .obstacle = obstacle_to_dump(p)};
	if (l->is_first &&
	    (c.has_journal || c.has_aof || c.obstacle != NULL || c.found.change == DUMP_UNRECORDED))
		return 0;
	verdict = replaced_judge(&c);
	if (verdict == REPLACED_REFUSED)
		return EX_CONFIG;
	if (verdict == REPLACED_AGAIN || verdict == REPLACED_CHOSEN) {
		l->is_first = l->file.is_aof = false;
		memcpy(l->file.path, p->stale_rdb, sizeof(l->file.path));
		l->is_chosen = verdict == REPLACED_CHOSEN;
		return c.has_journal ? set_journal_aside(l) : 0;
	}
	if (l->is_first)
		return 0;
	if (c.has_journal && !l->file.is_aof && journal_look_for(l->directory) == JOURNAL_ABSENT)
		offer_dump(p);
	else if (verdict == REPLACED_NOTHING &&
	    (l->file.is_aof ? l->file.path[0] != '\0' : !c.has_journal))
		warn_of_files(p, l);
	end_redis_load(p);
	return 0;
}

/* The journal has its lock only now, so another server may have come in between. */
static bool
is_fence_own(const struct process *p)
{
	const struct redis_load *l = p->redis_load;

	if (p->journal == NULL)
		return true;
	if (l != NULL && l->has_begun)
		return load_state_replaces(l->directory, l->aside);
	return load_state_read(p->settings.data_dir) < LOAD_BEGUN;
}

int
begin_redis_load(struct process *p)
{
	struct redis_load *l = p->redis_load;
	int error;

	if (!is_fence_own(p)) {
		log_error("another process is starting in %s; each server needs its own directory",
		    p->settings.data_dir);
		return EX_CONFIG;
	}
	if (l == NULL || !l->is_first)
		return 0;
	/* The first look had no lock on the directory. */
	if (!is_first_start(&p->settings, l->directory)) {
		end_redis_load(p);
		return 0;
	}
	error = load_state_write(l->directory, LOAD_BEGUN);
	if ((error == EROFS || error == EACCES) && p->journal == NULL &&
	    journal_look_for(l->directory) == JOURNAL_ABSENT) {
		log_warn(
		    "cannot record the load in %s: %s. As with Redis, each start loads the file, and deleted keys return",
		    l->directory, strerror(error));
		return 0;
	}
	if (error != 0) {
		log_error("cannot record the load of Redis' data in %s: %s. " OR_IGNORE,
		    l->directory, strerror(error));
		return EX_CONFIG;
	}
	l->has_begun = true;
	return 0;
}

void
end_redis_load(struct process *p)
{
	struct redis_load *l = p->redis_load;

	if (l == NULL)
		return;
	if (l->has_begun)
		(void)undo(l->directory);
	importer_fini(&l->importer);
	free(l);
	p->redis_load = NULL;
}

/* ---------------------------------------------------------------- loading */

/* Whoever has started a daemon still waits for it, and does not see the system's log. */
static void
tell(const struct process *p, enum log_level level, const char *text)
{
	log_write(level, "%s", text);
	if (daemon_logs_to_syslog(&p->settings))
		(void)fprintf(stderr, "%s\n", text);
}

__attribute__((format(printf, 2, 3))) static int
refuse(const struct process *p, const char *format, ...)
{
	char cause[LOG_LINE_MAX / 4], text[LOG_LINE_MAX];
	va_list arguments;

	va_start(arguments, format);
	(void)vsnprintf(cause, sizeof(cause), format, arguments);
	va_end(arguments);
	(void)snprintf(text, sizeof(text),
	    "refusing to start without all of Redis' data in %.400s: %s. The next start loads the file from its beginning. %s",
	    p->redis_load->file.path, cause, p->redis_load->aside[0] != '\0' ? OR_BACK : OR_IGNORE);
	tell(p, LOG_LEVEL_ERROR, text);
	return EX_CONFIG;
}

static void
show_line(void *process, const char *line)
{
	tell(process, LOG_LEVEL_NOTICE, line);
	daemon_notify_status(TAKE_OVER_TIME);
}

/* Returns 0 if the load goes on, or what the step returns. */
static int
look_around(struct process *p)
{
	const enum daemon_event event = daemon_next_event(p->signal_fd);
	const enum journal_state state =
	    p->journal != NULL ? journal_state(p->journal) : JOURNAL_OK;
	struct journal_stats stats;

	p->redis_load->reload_wanted |= event == DAEMON_RELOAD;
	if (event != DAEMON_NOTHING && event != DAEMON_RELOAD)
		return STEP_STOPPED;
	if (state == JOURNAL_OK || state == JOURNAL_BEHIND)
		return 0;
	/* A journal that was only outrun recovers with a snapshot. */
	journal_stats(p->journal, &stats);
	if (state == JOURNAL_FAILED && stats.last_error == ENOBUFS)
		return 0;
	return refuse(p, "the journal cannot be written: %s",
	    strerror(state == JOURNAL_FULL ? ENOSPC : stats.last_error));
}

static void
list_renamed(struct logins *logins, struct buffer *lines)
{
	const struct user_list *list = logins != NULL ? logins_take_own(logins) : NULL;
	const struct acl_rename *r;

	if (list == NULL)
		return;
	for (size_t i = 0; (r = acl_rename_at(&list->users.renames, i)) != NULL; i++)
		if (r->name[0] != '\0')
			buffer_printf(lines, "%s %s\n", r->original, r->name);
	logins_release(logins, &list);
}

/* Whether a policy that does not evict all keys evicts those with a TTL. Pools have their own. */
static bool
is_volatile(const struct process *p)
{
	bool has_pools;

	store_thread_join();
	has_pools = quota_rules(p->store) != NULL;
	store_thread_leave();
	return !has_pools && p->settings.evictions && p->settings.eviction != STORE_EVICT_NONE;
}

/* Returns 0 or an errno. */
static int
start_importer(struct process *p)
{
	const struct redis_files *files = p->configuration.redis_data;
	struct redis_load *l = p->redis_load;
	struct import_request request = {.path = l->file.path,
	    .is_aof = l->file.is_aof,
	    .refuses_truncated = files != NULL && files->refuses_truncated,
	    .scratch = l->directory,
	    .store = p->store,
	    .is_volatile = is_volatile(p)};
	struct buffer renamed = {0};
	int error;

	list_renamed(p->logins, &renamed);
	request.renamed = buffer_bytes(&renamed);
	error = renamed.failed ? ENOMEM : importer_start(&l->importer, &request);
	buffer_fini(&renamed);
	return error;
}

/* What ringctl takes beyond a container's margin: for an AOF, its tables of keys (at_start_fit).
 * For a dump, only the margin of a default limit is too small. But the dump of a full server that
 * cannot evict needs that whole limit. */
static uint64_t
importer_memory(const struct process *p)
{
	if (p->redis_load->file.is_aof)
		return MIN(store_limit(p->store) / 10, UINT64_C(32) << 20);
	if (store_keeps_items(p->store) || p->settings.given[SETTING_memory_limit])
		return 0;
	return UINT64_C(4) << 20;
}

static int
import(struct process *p)
{
	struct redis_load *l = p->redis_load;
	int status, ending;

	container_lend(p->container, importer_memory(p));
	if ((status = start_importer(p)) != 0)
		return refuse(
		    p, "cannot run ringctl: %s; install it beside ringcached", strerror(status));
	while (status == 0 && importer_serve(&l->importer, &p->server, LOOK_MS, show_line, p))
		status = look_around(p);
	ending = importer_finish(&l->importer, status != 0);
	container_lend(p->container, 0);
	if (status != 0 || ending == 0)
		return status;
	if (WIFSIGNALED(ending))
		return refuse(p, "ringctl import was ended by signal %d", WTERMSIG(ending));
	return refuse(p, "ringctl import has failed, as shown above");
}

/* The keys of a full server can need a few pages more in another order. Like the load of a journal,
 * that of a dump of our own may therefore exceed the limit. In a container, the store is bounded only
 * if the settings fit. */
static int
import_with_slack(struct process *p)
{
	const uint64_t limit = store_limit(p->store);
	const struct container_stats container = container_stats(p->container);
	const bool is_bounded = container.memory == 0 || container.needed <= container.memory;
	const bool is_raised = is_bounded && store_keeps_items(p->store) && !is_volatile(p) &&
	    dump_is_own(p->redis_load->file.path) &&
	    store_limit_set(p->store, limit + limit / SLACK_PART);
	const int status = import(p);

	if (is_raised)
		(void)store_limit_set(p->store, load_relaxed(&p->settings.memory_limit));
	return status;
}

static int
await_journal(struct process *p)
{
	const uint64_t position = journal_position(p->journal);
	int status;

	if (!journal_keeps_values(p->journal))
		journal_snapshot(p->journal);
	while ((status = look_around(p)) == 0 && !journal_has_values(p->journal, position))
		(void)poll(NULL, 0, SYNC_MS);
	return status;
}

/* The statistics and the slow log are about clients. */
static int
finish(struct process *p)
{
	const struct redis_load *l = p->redis_load;
	const bool is_saved = p->journal != NULL || p->settings.memory_file != NULL;
	const int error =
	    l->has_begun ? load_state_write(l->directory, is_saved ? LOAD_DONE : LOAD_UNSAVED) : 0;

	if (error != 0)
		return refuse(p, "cannot write the file " LOAD_STATE_NAME ": %s", strerror(error));
	store_thread_join();
	stats_reset(&p->server);
	store_thread_leave();
	log_notice("loaded Redis' data from %s%s", l->file.path,
	    l->has_begun && is_saved ? "; later starts do not read the file" : "");
	if (l->has_begun && !is_saved)
		log_warn("persistence is off, so the next start is empty unless you turn it on");
	if (l->aside[0] != '\0')
		log_warn(
		    "the previous journal is set aside in %s/%s, and stays until you delete it; "
		    "ringctl restore reads that directory",
		    l->directory, l->aside);
	if (l->is_chosen)
		dump_record_choose(p->dump_record);
	daemon_notify_status("STATUS=Up");
	if (l->reload_wanted)
		(void)kill(getpid(), SIGHUP);
	end_redis_load(p);
	return 0;
}

int
load_redis_data(struct process *p)
{
	struct http *probes = NULL;
	int status;

	if (p->redis_load == NULL)
		return 0;
	ASSERT(p->cluster == NULL && (p->redis_load->has_begun || p->journal == NULL));
	log_notice("loading Redis' data from %s", p->redis_load->file.path);
	daemon_notify(TAKE_OVER_TIME "\nSTATUS=Not ready: loading Redis' data");
	if (p->http_listen != NULL &&
	    (status = http_start_probes(&probes, &p->server, p->http_listen)) != 0)
		log_warn("cannot answer health probes while loading: %s", strerror(-status));
	status = import_with_slack(p);
	if (status == 0 && p->journal != NULL)
		status = await_journal(p);
	if (probes != NULL)
		http_stop(&probes);
	return status == 0 ? finish(p) : status;
}

int
start_dump_record(struct process *p)
{
	char directory[PATH_MAX];
	int error;

	if (p->dump_record == NULL || !own_directory(p, directory))
		return 0;
	if (!replaced_forget_choice(directory))
		return EX_CONFIG;
	error = dump_record_start(p->dump_record);
	if (error != 0 && p->journal != NULL)
		log_warn("cannot write %s/" DUMP_RECORD_NAME ": %s", p->settings.data_dir,
		    strerror(error));
	return 0;
}

void
stop_dump_record(struct process *p)
{
	if (p->dump_record != NULL)
		dump_record_stop(p->dump_record);
}

void
end_redis_data(struct process *p)
{
	end_redis_load(p);
	dump_record_free(&p->dump_record);
}
