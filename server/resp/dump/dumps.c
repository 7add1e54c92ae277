/* server/resp/dump/dumps.c: see dumps.h.
 *
 * Saves are numbered, and a ticket is the number of the next one. A cancelled save does not end, so
 * its clients wait for the one after it. Only a worker can fix a moment, so the thread lends its
 * writer to the first one.
 */
#include "server/resp/dump/dumps.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

#include "base/log.h"
#include "base/monotonic.h"
#include "base/number.h"
#include "base/replace_file.h"
#include "server/core/barrier.h"
#include "server/exec/moment/fixer.h"
#include "server/exec/pause.h"
#include "server/journal/bell.h"
#include "server/journal/journal.h"
#include "server/journal/kept.h"
#include "server/resp/admin/config_tuning.h"
#include "server/resp/dump/file.h"
#include "server/resp/dump/place.h"
#include "server/resp/dump/writer.h"
#include "server/settings/settings.h"

#define TICK_US    500000u
#define POLL_US    1000u
#define RETRY_MS   5000u  /* after a failure, as in Redis */
#define JOURNAL_MS 10000u /* then a dump is better than none */
#define PAUSE_MS   (UINT64_C(24) * 3600 * 1000)

/* Each takes a few seconds. A stop makes one. */
#define FIX_ATTEMPTS 20u

/* Writes that had begun before the pause can follow the moment of a stop. */
#define LAST_SAVES_MAX 3u

enum fixing { FIXING_NONE, FIXING_WANTED, FIXING_BEGUN };

struct dumps {
	struct server *server;
	struct dump_place place;
	pthread_t thread;
	struct bell bell;

	/* Atomic. */
	bool is_over, is_cancelled;
	uint64_t other_changes, saved_changes;
	uint64_t wanted_at; /* of the save in the background, as monotonic_ms */

	struct lock lock;
	uint64_t begun GUARDED_BY(lock), fixed GUARDED_BY(lock);
	uint64_t ended GUARDED_BY(lock), succeeded GUARDED_BY(lock);
	int error GUARDED_BY(lock);
	bool is_wanted GUARDED_BY(lock), is_wanted_in_background GUARDED_BY(lock);
	bool runs_in_background GUARDED_BY(lock);
	STAILQ_HEAD(, dump_transfer) transfers GUARDED_BY(lock);
	struct dump_transfer *running_transfer GUARDED_BY(lock);
	uint64_t stop_ticket GUARDED_BY(lock); /* 0 = no stop is under way */
	struct dump_stop stop GUARDED_BY(lock);
	bool may_stop GUARDED_BY(lock);

	/* The thread's, as monotonic_ms. */
	uint64_t saved_at, failed_at;
	unsigned last_saves;
	bool has_noted_version;

	/* The worker has these while FIXING is not FIXING_NONE. Its stores release them. */
	enum fixing fixing; /* atomic */
	struct dump_writer *writer;
	struct moment_fixer fixer;
	struct alarm alarm;
	bool is_fixed;
	uint64_t changes; /* at the moment */
};

/* ---------------------------------------------------------------- changes and save points */

static uint64_t
count_changes(const struct dumps *d)
{
	return counters_changes(d->server) + load_relaxed(&d->other_changes);
}

/* The counters of one write are not raised together, so their sum can go back for a moment. */
uint64_t
dumps_unsaved(const struct dumps *d)
{
	const uint64_t saved = load_relaxed(&d->saved_changes), all = count_changes(d);

	return all > saved ? all - saved : 0;
}

void
dumps_note_change(struct dumps *d)
{
	if (d != NULL)
		(void)add_relaxed(&d->other_changes, 1);
}

static struct redis_tuning_value
directive(const struct dumps *d, const char *name)
{
	return config_tuning_get(d->server, redis_tuning_find(slice_of_string(name)));
}

/* Without a directive, a server lacks a journal only if it cannot write to its directory. */
static struct redis_tuning_value
save_points(const struct dumps *d)
{
	const struct redis_tuning_value given = directive(d, "save");

	if (!load_relaxed(&d->server->dump_stats.is_on))
		return (struct redis_tuning_value){0};
	if (given.is_set || d->server->journal == NULL)
		return given;
	return (struct redis_tuning_value){.text = DUMPS_DEFAULT_POINTS};
}

bool
dumps_have_save_points(const struct dumps *d)
{
	return save_points(d).text[0] != '\0';
}

static bool
has_reached_save_point(const struct dumps *d)
{
	const struct redis_tuning_value points = save_points(d);
	const uint64_t now = monotonic_ms(), unsaved = dumps_unsaved(d);
	struct slice rest = slice_of_string(points.text);
	uint64_t seconds, changes;

	if (d->failed_at != 0 && now < d->failed_at + RETRY_MS)
		return false;
	while (number_parse_u64(slice_take_until(&rest, ' '), &seconds) &&
	    number_parse_u64(slice_take_until(&rest, ' '), &changes))
		if (unsaved >= changes && (now - d->saved_at) / 1000 >= seconds)
			return true;
	return false;
}

/* ---------------------------------------------------------------- the first worker */

static void
try_to_fix(struct alarm *alarm)
{
	struct dumps *d = (void *)((char *)alarm - offsetof(struct dumps, alarm));
	struct worker *w = d->fixer.worker;
	const enum fixer_result result =
	    load_relaxed(&d->is_over) ? FIXER_BUSY : moment_fixer_meet(&d->fixer);

	if (result == FIXER_LATER) {
		alarm_set(w, alarm, worker_clock_ms(w) + 1);
		return;
	}
	if (result == FIXER_MET) {
		d->is_fixed = dump_writer_fix(d->writer, w);
		d->changes = count_changes(d);
		barrier_end(w);
	}
	moment_fixer_fini(&d->fixer);
	store_release(&d->fixing, FIXING_NONE);
	bell_ring(&d->bell);
}

void
dumps_woken(struct worker *w)
{
	struct dumps *d = dumps_of(w->server);

	if (likely(d == NULL) || w->id != 0 || load_acquire(&d->fixing) != FIXING_WANTED)
		return;
	store_relaxed(&d->fixing, FIXING_BEGUN);
	moment_fixer_init(&d->fixer, w);
	try_to_fix(&d->alarm);
}

/* ---------------------------------------------------------------- one file */

static int
fix_moment(struct dumps *d, const bool *is_cancelled)
{
	d->is_fixed = false;
	for (unsigned i = 0; i < FIX_ATTEMPTS; i++) {
		store_release(&d->fixing, FIXING_WANTED);
		worker_wake(d->server->workers[0]);
		while (load_acquire(&d->fixing) != FIXING_NONE)
			bell_wait(&d->bell, TICK_US);
		if (d->is_fixed)
			return 0;
		if (load_relaxed(is_cancelled))
			return DUMP_CANCELLED;
		if (dumps_are_stopping(d))
			break;
	}
	return DUMP_NO_MOMENT;
}

static void
note_version(struct dumps *d, enum rdb_version version)
{
	if (version < RDB_REDIS_7_4 || d->has_noted_version)
		return;
	d->has_noted_version = true;
	if (version == RDB_VALKEY_9)
		log_notice(
		    "hash fields have TTLs, so the dump is for Valkey 9 or later, and Redis cannot load it");
	else
		log_notice(
		    "hash fields have TTLs, so the dump is for Redis 7.4 or later. For Valkey, start this server as valkey-server, or use \"ringctl export --release=valkey\"");
}

/* ORDER lacks what all dumps share. NUMBER is that of a save, or 0. */
static int
write_file(struct dumps *d, struct dump_order order, uint64_t number, uint64_t *size)
{
	struct dump_written written = {0};
	int error;

	order.server = d->server;
	order.is_for_valkey = d->place.is_for_valkey;
	store_thread_join();
	store_thread_pause();
	if ((error = dump_writer_new(&d->writer, &order)) == 0)
		error = fix_moment(d, order.is_cancelled);
	if (error == 0 && number != 0) {
		lock_take(&d->lock);
		d->fixed = number;
		lock_release(&d->lock);
	}
	if (error == 0)
		error = dump_writer_run(d->writer, &written);
	if (error == 0)
		note_version(d, written.version);
	*size = written.size;
	dump_writer_free(&d->writer);
	store_thread_resume();
	store_thread_leave();
	return error;
}

/* ---------------------------------------------------------------- saves */

/* The next start loads the journal and not the dump, so what a save promises must be there too. */
static void
await_journal(struct dumps *d)
{
	struct journal *j = d->server->journal;
	const uint64_t position = journal_position(j), deadline = monotonic_ms() + JOURNAL_MS;

	if (!journal_keeps_values(j))
		journal_snapshot(j);
	while (!journal_has_values(j, position) && journal_state(j) <= JOURNAL_BEHIND &&
	    !load_relaxed(&d->is_cancelled) && monotonic_ms() < deadline)
		bell_wait(&d->bell, POLL_US);
}

static int
write_and_rename(struct dumps *d, uint64_t number, uint64_t *size)
{
	struct dump_order order = {
	    .directory = d->place.directory, .is_cancelled = &d->is_cancelled};
	int error = dump_place_open(&d->place, &order.fd);

	if (error != 0)
		return error;
	error = write_file(d, order, number, size);
	if (error == 0 && d->server->journal != NULL)
		await_journal(d);
	if (load_relaxed(&d->is_cancelled))
		error = DUMP_CANCELLED;
	if (error == 0)
		error = dump_place_commit(&d->place, order.fd);
	dump_place_close(&d->place, order.fd);
	return error;
}

static void
report(struct dumps *d, int error, uint64_t size, uint64_t began)
{
	struct dump_stats *stats = &d->server->dump_stats;
	const uint64_t now = monotonic_ms();

	store_relaxed(&stats->has_failed, error != 0);
	store_relaxed(&stats->milliseconds, now - began);
	d->failed_at = error != 0 ? now : 0;
	if (error != 0) {
		(void)add_relaxed(&stats->failures, 1);
		log_error("cannot save %s: %s. Backup jobs that copy the file get stale data",
		    d->place.path, dump_error_text(error));
		return;
	}
	d->saved_at = now;
	store_relaxed(&d->saved_changes, d->changes);
	store_relaxed(&stats->bytes, size);
	(void)add_relaxed(&stats->saves, 1);
	store_relaxed(&stats->saved_at, realtime_ms() / 1000);
	log_notice("DB saved on disk: %s, %" PRIu64 " bytes in %" PRIu64 " ms", d->place.path, size,
	    now - began);
}

enum stop_verdict { STOP_LATER, STOP_NOW, STOP_REFUSED };

/* The save NUMBER has ended with d->error. */
static enum stop_verdict
judge_stop(struct dumps *d, uint64_t number) REQUIRES(d->lock)
{
	const struct server *server = d->server;
	const bool keeps_keys = server->journal != NULL || server->settings->memory_file != NULL;

	if (d->stop_ticket == 0 || number < d->stop_ticket)
		return STOP_LATER;
	if (d->error == 0 && dumps_unsaved(d) > 0 && ++d->last_saves < LAST_SAVES_MAX) {
		d->is_wanted = true;
		return STOP_LATER;
	}
	if (d->error == 0 || d->stop.force || (keeps_keys && !d->stop.save)) {
		d->may_stop = true;
		return STOP_NOW;
	}
	d->stop_ticket = d->last_saves = 0;
	return STOP_REFUSED;
}

static void
save(struct dumps *d, uint64_t number)
{
	struct server *server = d->server;
	const uint64_t began = monotonic_ms();
	enum stop_verdict verdict = STOP_LATER;
	uint64_t size = 0;
	const int error = write_and_rename(d, number, &size);
	bool is_graceful;

	lock_take(&d->lock);
	d->runs_in_background = false;
	if (error != DUMP_CANCELLED) {
		report(d, error, size, began);
		d->ended = number;
		d->error = error;
		if (error == 0)
			d->succeeded = number;
		verdict = judge_stop(d, number);
	}
	store_release(&server->dump_stats.is_running, d->is_wanted_in_background);
	is_graceful = d->stop.is_graceful;
	lock_release(&d->lock);
	if (verdict == STOP_NOW) {
		server->hooks.shutdown(server->hooks.context, is_graceful);
	} else if (verdict == STOP_REFUSED) {
		log_error(
		    "not stopping, because the keys are not saved; to stop anyway, send SHUTDOWN NOSAVE");
		pause_change(server, (struct pause_state){.mode = PAUSE_NONE});
	}
}

static uint64_t
request(struct dumps *d, enum dump_cause cause) REQUIRES(d->lock)
{
	d->is_wanted = true;
	if (cause == DUMP_IN_BACKGROUND) {
		d->is_wanted_in_background = true;
		store_relaxed(&d->wanted_at, monotonic_ms());
		store_relaxed(&d->server->dump_stats.is_running, true);
	} else if (cause == DUMP_AFTER_FLUSH && d->runs_in_background) {
		store_relaxed(&d->is_cancelled, true);
	}
	bell_ring(&d->bell);
	return d->begun + 1;
}

uint64_t
dumps_request(struct dumps *d, enum dump_cause cause)
{
	uint64_t ticket;

	lock_take(&d->lock);
	ticket = request(d, cause);
	lock_release(&d->lock);
	return ticket;
}

bool
dumps_are_in_background(struct dumps *d)
{
	return load_acquire(&d->server->dump_stats.is_running);
}

uint64_t
dumps_background_seconds(const struct dumps *d)
{
	const uint64_t began = load_relaxed(&d->wanted_at);

	return (monotonic_ms() - began) / 1000;
}

enum dump_progress
dumps_progress(struct dumps *d, uint64_t ticket, int *error)
{
	enum dump_progress progress = DUMP_WAITS;

	lock_take(&d->lock);
	if (d->succeeded >= ticket)
		progress = DUMP_SAVED;
	else if (d->ended >= ticket)
		progress = DUMP_FAILED;
	else if (d->fixed >= ticket)
		progress = DUMP_HAS_MOMENT;
	*error = d->error;
	lock_release(&d->lock);
	return progress;
}

const char *
dumps_directory(const struct dumps *d)
{
	return d->place.directory;
}

const char *
dumps_name(const struct dumps *d)
{
	return d->place.name;
}

/* ---------------------------------------------------------------- the stop */

struct dump_stop
dumps_stop_of_signal(const struct dumps *d, bool is_sigint)
{
	struct redis_tuning_value words = {0};
	struct dump_stop how;

	if (d != NULL)
		words = directive(d, is_sigint ? "shutdown-on-sigint" : "shutdown-on-sigterm");
	how = (struct dump_stop){.nosave = strcasestr(words.text, "nosave") != NULL,
	    .force = strcasestr(words.text, "force") != NULL};
	how.save = !how.nosave && strcasestr(words.text, "save") != NULL;
	return how;
}

uint64_t
dumps_delay_stop(struct dumps *d, struct dump_stop how)
{
	uint64_t ticket;
	bool saves;

	if (d == NULL || dumps_saving(d->server) == NULL)
		return 0;
	saves = !how.nosave && (how.save || dumps_have_save_points(d));
	if (saves)
		pause_change(
		    d->server, (struct pause_state){.mode = PAUSE_WRITE, .milliseconds = PAUSE_MS});
	lock_take(&d->lock);
	if (how.nosave || (!saves && d->stop_ticket == 0))
		d->may_stop = true;
	if (!d->may_stop && d->stop_ticket == 0) {
		d->stop = how;
		d->stop_ticket = request(d, DUMP_AFTER_FLUSH);
		if (d->running_transfer != NULL)
			store_relaxed(&d->running_transfer->is_cancelled, true);
	}
	d->stop.force |= how.force;
	ticket = d->may_stop ? 0 : d->stop_ticket;
	lock_release(&d->lock);
	return ticket;
}

bool
dumps_are_stopping(struct dumps *d)
{
	bool is_stopping;

	lock_take(&d->lock);
	is_stopping = d->stop_ticket != 0 || d->may_stop;
	lock_release(&d->lock);
	return is_stopping;
}

/* ---------------------------------------------------------------- transfers */

struct dump_transfer *
dumps_begin_transfer(struct dumps *d, bool has_only_functions)
{
	struct dump_transfer *t = malloc(sizeof(*t));

	if (t == NULL)
		return NULL;
	*t = (struct dump_transfer){
	    .fd = -1, .has_only_functions = has_only_functions, .references = 2};
	lock_take(&d->lock);
	STAILQ_INSERT_TAIL(&d->transfers, t, entry);
	lock_release(&d->lock);
	bell_ring(&d->bell);
	return t;
}

void
dumps_end_transfer(struct dump_transfer **transfer)
{
	struct dump_transfer *t = *transfer;

	*transfer = NULL;
	if (t == NULL)
		return;
	store_relaxed(&t->is_cancelled, true);
	if (__atomic_sub_fetch(&t->references, 1, __ATOMIC_ACQ_REL) > 0)
		return;
	if (t->fd >= 0)
		(void)close(t->fd);
	free(t);
}

/* Redis needs no disk for this, so its directory may be read-only. */
static void
transfer(struct dumps *d, struct dump_transfer *t)
{
	struct dump_order order = {.directory = d->place.directory,
	    .has_only_functions = t->has_only_functions,
	    .is_cancelled = &t->is_cancelled};

	if (access(order.directory, W_OK) != 0)
		order.directory = getenv("TMPDIR") != NULL ? getenv("TMPDIR") : "/tmp";
	if (load_relaxed(&t->is_cancelled))
		t->error = DUMP_CANCELLED;
	else if ((t->fd = order.fd = open_unnamed_file(order.directory)) < 0)
		t->error = errno;
	else
		t->error = write_file(d, order, 0, &t->size);
	if (t->error != 0 && t->error != DUMP_CANCELLED)
		log_error("cannot write a dump for a client in %s: %s", order.directory,
		    dump_error_text(t->error));
	store_release(&t->is_done, true);
	lock_take(&d->lock);
	d->running_transfer = NULL;
	lock_release(&d->lock);
	dumps_end_transfer(&t);
}

/* ---------------------------------------------------------------- the thread */

/* Saves and transfers take turns. Returns false if there is nothing to do. */
static bool
work(struct dumps *d)
{
	const bool is_due = has_reached_save_point(d);
	struct dump_transfer *t = NULL;
	uint64_t number = 0;

	lock_take(&d->lock);
	if (is_due && !d->is_wanted && !d->may_stop)
		(void)request(d, DUMP_IN_BACKGROUND);
	if (d->is_wanted && !load_relaxed(&d->is_over)) {
		number = ++d->begun;
		d->runs_in_background = d->is_wanted_in_background && d->stop_ticket == 0;
		d->is_wanted = d->is_wanted_in_background = false;
		store_relaxed(&d->is_cancelled, false);
	}
	lock_release(&d->lock);
	if (number != 0)
		save(d, number);
	lock_take(&d->lock);
	if (d->stop_ticket == 0 && !load_relaxed(&d->is_over) &&
	    (t = d->running_transfer = STAILQ_FIRST(&d->transfers)) != NULL)
		STAILQ_REMOVE_HEAD(&d->transfers, entry);
	lock_release(&d->lock);
	if (t == NULL)
		return number != 0;
	transfer(d, t);
	return true;
}

static void *
dumps_main(void *dumps)
{
	struct dumps *d = dumps;

	(void)pthread_setname_np(pthread_self(), "dump");
	while (!load_relaxed(&d->is_over))
		if (!work(d))
			bell_wait(&d->bell, TICK_US);
	return NULL;
}

int
dumps_start(struct server *server, const char *path, struct dump_record *record,
    bool is_called_valkey) NO_LOCK_ANALYSIS
{
	struct dumps *d = calloc(1, sizeof(*d));
	int error;

	if (d == NULL)
		return ENOMEM;
	d->server = server;
	d->alarm.ring = try_to_fix;
	d->saved_at = monotonic_ms();
	d->saved_changes = count_changes(d);
	lock_init(&d->lock, LOCK_PAUSE);
	STAILQ_INIT(&d->transfers);
	dump_place_init(&d->place, path, record, is_called_valkey);
	dump_place_clean(&d->place);
	/* After a crash, the journal may have more than the dump. */
	if (server->journal != NULL && journal_loaded(server->journal)->found)
		d->other_changes = !journal_loaded(server->journal)->clean;
	store_relaxed(&server->dump_stats.is_on, server->settings->rdb_file);
	if ((error = pthread_create(&d->thread, NULL, dumps_main, d)) != 0) {
		lock_fini(&d->lock);
		free(d);
		return error;
	}
	store_release(&server->dumps, d);
	return 0;
}

void
dumps_stop(struct server *server)
{
	struct dumps *d = dumps_of(server);

	if (d == NULL)
		return;
	lock_take(&d->lock);
	store_relaxed(&d->is_over, true);
	store_relaxed(&d->is_cancelled, true);
	if (d->running_transfer != NULL)
		store_relaxed(&d->running_transfer->is_cancelled, true);
	lock_release(&d->lock);
	bell_ring(&d->bell);
	(void)pthread_join(d->thread, NULL);
}

void
dumps_free(struct server *server) NO_LOCK_ANALYSIS
{
	struct dumps *d = server->dumps;
	struct dump_transfer *t;

	if (d == NULL)
		return;
	while ((t = STAILQ_FIRST(&d->transfers)) != NULL) {
		STAILQ_REMOVE_HEAD(&d->transfers, entry);
		dumps_end_transfer(&t);
	}
	lock_fini(&d->lock);
	free(d);
	server->dumps = NULL;
}
