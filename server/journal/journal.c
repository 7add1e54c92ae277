/* server/journal/journal.c: a journal's life, and its threads. See journal.h. */
#include <errno.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "base/log.h"
#include "base/progress.h"
#include "server/journal/impl.h"
#include "server/journal/kept.h"
#include "server/journal/mixture.h"

#define SEGMENT_SIZE_MIN  (UINT32_C(2) << 20)
#define SEGMENT_SIZE_MAX  (UINT32_C(64) << 20)
#define SEGMENTS_IN_STORE 8u

#define REPORT_US (2 * SECOND_US)

/* A step of the saver is long after this time, and each report of progress then counts for as long. */
#define LONG_STEP_US (SECOND_US / 5)

/* A stop that waits so long for a thread logs why. */
#define JOIN_SECONDS 5

/* Less than this waits for the writer's next tick, so that blocks are large. */
#define BATCH_BYTES ((size_t)256 << 10)

/* ---------------------------------------------------------------- opening */

static void
choose_sizes(struct journal_options *o)
{
	const uint64_t share = o->memory_limit / SEGMENTS_IN_STORE;

	if (o->buffer_size == 0)
		o->buffer_size = BUFFER_SIZE_DEFAULT;
	ASSERT(o->buffer_size <= BUFFER_SIZE_MAX);
	if (o->unsynced_max == 0)
		o->unsynced_max = UINT64_MAX;
	if (o->burst_max == 0 || o->burst_max > o->buffer_size / 2)
		o->burst_max = o->buffer_size / 2;
	if (o->segment_size == 0)
		o->segment_size = share < SEGMENT_SIZE_MIN ? SEGMENT_SIZE_MIN
		    : share > SEGMENT_SIZE_MAX             ? SEGMENT_SIZE_MAX
							   : (uint32_t)share;
}

static void
journal_free(struct journal *j)
{
	if (j->disk != NULL)
		segments_close_before(j, UINT32_MAX);
	aside_fini(j);
	retain_fini(j);
	journal_disk_free(&j->own_disk);
	journal_buffer_fini(&j->buffer);
	lock_fini(&j->lock);
	lock_fini(&j->listener_lock);
	unfinished_fini(&j->writer.unfinished);
	free(j->syncer.segments);
	free(j->loaded_note);
	buffer_fini(&j->skipped_note);
	free(j->note);
	free(j->strings.slots);
	free(j);
}

static struct journal *
journal_new(const struct journal_options *options)
{
	struct journal *j = aligned_alloc(_Alignof(struct journal), sizeof(*j));

	if (j == NULL)
		return NULL;
	memset(j, 0, sizeof(*j));
	j->options = *options;
	choose_sizes(&j->options);
	j->disk = options->disk;
	j->writer.fd = j->spare_fd = -1;
	lock_init(&j->lock, LOCK_JOURNAL);
	lock_init(&j->listener_lock, LOCK_JOURNAL_LISTENER);
	STAILQ_INIT(&j->deferred);
	j->strings.slots = calloc(STRING_SLOTS, sizeof(j->strings.slots[0]));
	if (j->strings.slots != NULL && (j->note = malloc(JOURNAL_NOTE_MAX)) != NULL)
		return j;
	journal_free(j);
	return NULL;
}

static bool
open_disk(struct journal *j, char *error)
{
	const char *path = j->options.directory;
	const int result = journal_disk_new(&j->own_disk, path);

	j->disk = j->own_disk;
	if (result == -EWOULDBLOCK)
		(void)snprintf(error, JOURNAL_ERROR_MAX,
		    "another process is using %.300s; each server needs its own directory", path);
	else if (result != 0)
		(void)snprintf(error, JOURNAL_ERROR_MAX, "cannot use the directory %.300s: %s",
		    path, strerror(-result));
	return result == 0;
}

struct journal *
journal_open(const struct journal_options *options, char error[JOURNAL_ERROR_MAX])
{
	struct journal *j = journal_new(options);
	uint32_t first = 0;

	ASSERT(options->sync != JOURNAL_SYNC_ALWAYS || options->scope == JOURNAL_ALL);
	ASSERT(!options->durable ||
	    (options->sync != JOURNAL_SYNC_NEVER && options->scope == JOURNAL_ALL));
	(void)snprintf(error, JOURNAL_ERROR_MAX, "out of memory");
	if (j == NULL)
		return NULL;
	if ((j->disk != NULL || (open_disk(j, error) && mixture_separate(j, &first, error))) &&
	    marker_read(j, error) && plan_make(j, first, error) &&
	    (j->own_disk == NULL || aside_init(j)))
		return j;
	journal_free(j);
	return NULL;
}

bool
journal_exists(const struct journal *j)
{
	return j->exists;
}

const struct journal_loaded *
journal_loaded(const struct journal *j)
{
	return &j->loaded;
}

/* ---------------------------------------------------------------- threads */

static bool
is_stopping(const struct journal *j)
{
	return load_acquire(&j->stopping);
}

/* True if the writer should not wait for more records. */
static bool
writer_is_pressed(const struct journal *j, uint64_t tail_before)
{
	const uint64_t tail = j->buffer.tail;

	return tail == tail_before || buffer_used(&j->buffer) >= BATCH_BYTES ||
	    load_relaxed(&j->wanted) > tail;
}

static void *
writer_main(void *arg)
{
	struct journal *j = arg;

	while (!is_stopping(j)) {
		const uint64_t tail = j->buffer.tail;

		if (!writer_step(j) || !writer_is_pressed(j, tail))
			bell_wait(&j->writer_bell, writer_rest(j));
		if (load_relaxed(&j->writer_asleep))
			store_relaxed(&j->writer_asleep, false);
	}
	return NULL;
}

static void *
syncer_main(void *arg)
{
	struct journal *j = arg;

	while (!is_stopping(j))
		if (!syncer_step(j))
			bell_wait(&j->syncer_bell, syncer_rest(j));
	return NULL;
}

/* The saver's first report of progress in its present step, or 0. */
static _Thread_local uint64_t copying_since;

static void
on_saver_progress(void *journal)
{
	struct journal *j = journal;
	const uint64_t now = journal_now(j);

	if (copying_since == 0)
		copying_since = now;
	if (now - copying_since < LONG_STEP_US)
		return;
	store_relaxed(&j->copying_until, now + LONG_STEP_US);
	if (j->saver.source != NULL && !j->saver.source->is_for_snapshot)
		store_relaxed(&j->saving_until, now + SAVING_US);
}

/* A batch thread never preempts a worker when it wakes up. A lower priority would be worse: the
 * saver holds the locks of stripes. */
static void *
saver_main(void *arg)
{
	struct journal *j = arg;

	(void)pthread_setschedparam(pthread_self(), SCHED_BATCH, &(struct sched_param){0});
	store_thread_join();
	progress_listen(on_saver_progress, j);
	while (!is_stopping(j)) {
		copying_since = 0;
		if (saver_step(j)) {
			store_thread_quiescent();
			continue;
		}
		store_thread_pause();
		journal_watch_lag(j);
		bell_wait(&j->saver_bell, saver_rest(j));
		store_thread_resume();
	}
	store_thread_leave();
	return NULL;
}

int
journal_start(struct journal *j)
{
	static const struct {
		void *(*main)(void *arg);
		const char *name;
	} threads[] = {{writer_main, "journal write"}, {syncer_main, "journal sync"},
	    {saver_main, "journal save"}};

	ASSERT(j->store != NULL && j->thread_count == 0);
	for (unsigned i = 0; i < sizeof(threads) / sizeof(threads[0]); i++) {
		const int error = pthread_create(&j->threads[i], NULL, threads[i].main, j);

		if (error != 0)
			return -error;
		(void)pthread_setname_np(j->threads[j->thread_count++], threads[i].name);
	}
	return 0;
}

/* A supervisor kills a server that does not exit, so the operator must learn the price first. */
static void
join_thread(const struct journal *j, pthread_t thread)
{
	const struct timespec deadline = {.tv_sec = time(NULL) + JOIN_SECONDS};

	if (pthread_timedjoin_np(thread, NULL, &deadline) == 0)
		return;
	journal_warn_of_disk(j, "delays the shutdown");
	ASSERT(pthread_join(thread, NULL) == 0);
}

static void
stop_threads(struct journal *j)
{
	store_release(&j->stopping, true);
	bell_ring(&j->writer_bell);
	bell_ring(&j->syncer_bell);
	bell_ring(&j->saver_bell);
	store_thread_pause();
	while (j->thread_count > 0)
		join_thread(j, j->threads[--j->thread_count]);
	store_thread_resume();
}

/* ---------------------------------------------------------------- without threads */

/* An operator is waiting for the start or the stop. */
static void
report_snapshot(const struct journal *j, uint64_t now)
{
	const double seconds = (double)(now - j->snapshot_began_at) / SECOND_US;
	const double percent = (double)j->snapshot_percent;

	if (j->stage == SNAPSHOT_WALKING && percent > 0 && seconds > 0)
		log_notice("saving a snapshot: %.0f%%, %.0f MB/s, %.0f s left", percent,
		    (double)j->saver.bytes / (1 << 20) / seconds,
		    seconds * (100 - percent) / percent);
}

void
journal_take_clock(struct journal *j)
{
	j->alone_since = journal_now(j);
	j->alone_clock = store_clock(j->store);
}

/* A disk that fails twice is given up. */
void
journal_settle(struct journal *j)
{
	const uint64_t run = j->run;
	uint64_t reported_at = journal_now(j);
	bool worked = true;

	j->settling = true;
	while (worked) {
		const uint64_t now = journal_now(j);

		if (now - reported_at >= REPORT_US) {
			reported_at = now;
			report_snapshot(j, now);
		}
		store_clock_set(
		    j->store, j->alone_clock + (uint32_t)((now - j->alone_since) / SECOND_US));
		worked = j->run < run + 2 && saver_step(j);
		store_thread_quiescent();
		if (worked && buffer_used(&j->buffer) < BATCH_BYTES)
			continue;
		worked |= writer_step(j);
		j->sync_now |= !worked;
		worked |= syncer_step(j);
		if (j->run >= run + 2 && j->phase == PHASE_FRESH)
			break;
	}
	j->settling = false;
}

/* A snapshot is worth the wait only if the log lacks items. */
static void
save_the_rest(struct journal *j)
{
	if (j->stage == SNAPSHOT_WALKING)
		j->stage = SNAPSHOT_NONE;
	j->snapshot_wanted = false;
	journal_settle(j);
	j->snapshot_wanted = j->has_holes || j->filling_holes || j->broken;
	j->may_begin_at = j->syncer.retry_at = 0;
	journal_settle(j);
}

/* Unless the run is intact, a seal may promise the spare. */
static void
remove_spare(struct journal *j)
{
	segments_close_before(j, UINT32_MAX);
	if (j->phase == PHASE_RUNNING && !j->broken && !j->write_full)
		(void)segments_remove(j, place_segment(j->writer.place) + 1, UINT32_MAX);
}

/* If changes could not be written, the log must not be loaded. */
static void
discard_log(struct journal *j)
{
	struct store_stats live;

	store_stats(j->store, &live);
	segments_close_before(j, UINT32_MAX);
	if (live.items > 0)
		aside_keep_all(j, live.items, j->options.clustered ? 0 : live.items);
	if (segments_remove(j, 0, UINT32_MAX))
		log_warn(
		    "journal: the last writes could not be saved in %s, so the log was deleted",
		    j->options.directory);
	else
		log_warn("journal: the log in %s lacks the last writes and could not be deleted; "
			 "empty the directory before the next start, or stale values come back",
		    j->options.directory);
}

static void
finish(struct journal *j)
{
	save_the_rest(j);
	/* The store has the changes of an aborted group, so the log ends as in a crash. */
	if (!journal_has_open_group(j)) {
		large_string_save_edited(j);
		writer_finish(j);
	}
	journal_settle(j);
	if (j->synced.position != journal_position(j) && !journal_is_strict(j))
		discard_log(j);
	else if (journal_synced(j) != journal_position(j) && journal_has_window(j))
		log_warn(
		    "journal: the last writes could not be saved in %s, so the next start undoes them",
		    j->options.directory);
	remove_spare(j);
	manifest_stop(j);
}

uint64_t
journal_close(struct journal **out)
{
	struct journal *j = *out;
	uint64_t stop_id = 0;

	if (j == NULL)
		return 0;
	if (j->store != NULL) {
		journal_take_clock(j);
		stop_threads(j);
		finish(j);
		stop_id = j->id ^ j->writer.place;
		journal_stop_observing(j);
		saver_fini(j);
	}
	journal_free(j);
	*out = NULL;
	return stop_id;
}
