/* server/flash/flash.c: the life of the file and its threads, its state and its statistics. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/param.h>

#include "base/log.h"
#include "base/losses.h"
#include "base/monotonic.h"
#include "server/flash/impl.h"

#define BUFFER_MAX         ((uint64_t)16 << 20)
#define BUFFER_PART        4u  /* of a small file */
#define VALUE_PART         64u /* of the file: the largest value */
#define WORKERS_PER_READER 4u

#define HUNG_MS      5000u  /* a write or a sync */
#define REMEMBER_MS  10000u /* a refused value or a failed read shows in the state for so long */
#define JOIN_SECONDS 5

/* ---------------------------------------------------------------- state */

static bool
is_recent(const uint64_t *then, uint64_t now)
{
	const uint64_t at = load_relaxed(then);

	return at != 0 && now < at + REMEMBER_MS;
}

static bool
is_overdue(const uint64_t *began, uint64_t now)
{
	const uint64_t at = load_relaxed(began);

	return at != 0 && now >= at + HUNG_MS;
}

static bool
is_hung(const struct flash *f, uint64_t now)
{
	return load_relaxed(&f->hung_workers) > 0 || is_overdue(&f->write_began_ms, now) ||
	    is_overdue(&f->sync_began_ms, now);
}

bool
flash_is_unusable(const struct flash *f)
{
	return load_relaxed(&f->failed_ms) != 0 || is_hung(f, monotonic_ms());
}

enum flash_state
flash_state(const struct flash *f)
{
	const uint64_t now = monotonic_ms();

	if (flash_is_unusable(f) || is_recent(&f->read_failed_ms, now))
		return FLASH_FAILED;
	return is_recent(&f->refused_ms, now) ? FLASH_BEHIND : FLASH_OK;
}

const char *
flash_state_name(enum flash_state state)
{
	static const char *const names[] = {
	    [FLASH_OK] = "ok", [FLASH_BEHIND] = "behind", [FLASH_FAILED] = "failed"};

	return names[state];
}

static int
last_error(const struct flash *f)
{
	return is_hung(f, monotonic_ms()) ? ETIME : load_relaxed(&f->last_error);
}

void
flash_log_state(const struct flash *f, enum flash_state *logged)
{
	const enum flash_state state = flash_state(f);

	if (state == *logged)
		return;
	if (state == FLASH_FAILED)
		log_error("flash: the disk of %s has failed, so items on it may be misses: %s",
		    f->options.path,
		    last_error(f) == ETIME ? "it does not answer" : strerror(last_error(f)));
	else if (state == FLASH_BEHIND)
		log_warn("flash: evicting items, because they come faster than %s allows",
		    f->options.write_rate != 0 ? "the disk or --flash-write-rate" : "the disk");
	else
		log_notice("flash: %s works normally again", f->options.path);
	*logged = state;
}

void
flash_stats(const struct flash *f, struct flash_stats *stats)
{
	*stats = (struct flash_stats){
	    .state = flash_state(f),
	    .last_error = last_error(f),
	    .size = f->capacity + FLASH_BLOCK,
	    .buffer_used = flash_buffer_used(f),
	    .buffer_size = f->buffer_size,
	    .n = {.hits = load_relaxed(&f->n.hits),
		.reads = load_relaxed(&f->n.reads),
		.read_bytes = load_relaxed(&f->n.read_bytes),
		.read_us = load_relaxed(&f->n.read_us),
		.written_bytes = load_relaxed(&f->n.written_bytes),
		.rewritten_bytes = load_relaxed(&f->n.rewritten_bytes),
		.read_errors = load_relaxed(&f->n.read_errors),
		.checksum_errors = load_relaxed(&f->n.checksum_errors),
		.write_errors = load_relaxed(&f->n.write_errors),
		.timeouts = load_relaxed(&f->n.timeouts),
		.unsent = load_relaxed(&f->n.unsent)},
	    .store = store_flash_stats(f->store),
	};
	for (unsigned i = 0; i < FLASH_READ_BUCKETS; i++)
		stats->reads_by_time[i] = load_relaxed(&f->reads_by_time[i]);
}

/* The cleaner keeps up to three zones free. */
uint64_t
flash_room(const struct flash *f, unsigned slot)
{
	uint64_t usable, live;

	if (f == NULL || flash_is_unusable(f) || !flash_has_surplus(f->store, slot))
		return 0;
	usable = f->capacity / FLASH_ZONES * (FLASH_ZONES - 3);
	live = store_flash_stats(f->store).bytes;
	return usable > live ? usable - live : 0;
}

/* A pause lasts while the disk writes one buffer, and a turn a quarter of that. */
bool
flash_is_busy(const struct flash *f)
{
	uint64_t calm;

	if (f == NULL || flash_buffer_used(f) <= f->buffer_size / 2 || flash_is_unusable(f))
		return false;
	calm = load_acquire(&f->calm);
	return (load_relaxed(&f->written) - calm) % (f->buffer_size / 4 * 5) < f->buffer_size;
}

/* ---------------------------------------------------------------- for a journal's load */

static char *
read_value(void *flash, const struct flash_place *place)
{
	struct flash *f = flash;
	struct flash_read *read = read_new(f, &(struct stub){.place = *place}, sizeof(*read));

	if (read == NULL)
		return NULL;
	read_now(f, read);
	if (read->result == READ_OK)
		return memmove(read, read->value, place->size);
	free(read);
	return NULL;
}

char *
flash_read_now(struct flash *f, const struct flash_place *place)
{
	return read_value(f, place);
}

/* What the last process had not synced is read, because the journal may have the value instead. */
static bool
has_value(void *flash, const struct flash_place *place)
{
	const struct flash *f = flash;
	const uint64_t end = place->position + place->size;
	char *value;

	if (end > f->first || flash_has_overwritten(f, place))
		return false;
	if (end <= f->first_unsure)
		return true;
	value = read_value(flash, place);
	free(value);
	return value != NULL;
}

/* ---------------------------------------------------------------- life */

static void
flash_free(struct flash *f)
{
	for (unsigned i = 0; f->workers != NULL && i < f->options.workers; i++)
		flash_worker_fini(&f->workers[i]);
	if (f->buffer != NULL)
		(void)munmap(f->buffer, f->buffer_size);
	if (f->fd >= 0)
		(void)close(f->fd);
	key_list_fini(&f->eager_keys);
	free(f->workers);
	free(f->readers);
	free(f->known);
	free(f->path);
	free(f);
}

static bool
allocate(struct flash *f)
{
	const unsigned workers = f->options.workers;
	void *buffer;

	f->buffer_size = MIN(BUFFER_MAX, f->options.size / BUFFER_PART / FLASH_BLOCK * FLASH_BLOCK);
	buffer =
	    mmap(NULL, f->buffer_size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	f->buffer = buffer != MAP_FAILED ? buffer : NULL;
	f->options.path = f->path = strdup(f->options.path);
	f->reader_count = (workers + WORKERS_PER_READER - 1) / WORKERS_PER_READER;
	f->readers = calloc(f->reader_count, sizeof(*f->readers));
	if (f->buffer == NULL || f->path == NULL || f->readers == NULL || !known_places_init(f) ||
	    (f->workers = aligned_alloc(
		 _Alignof(struct flash_worker), workers * sizeof(*f->workers))) == NULL)
		return false;
	/* A write then pins few pages. */
	(void)madvise(f->buffer, f->buffer_size, MADV_HUGEPAGE);
	for (unsigned i = 0; i < workers; i++)
		flash_worker_init(&f->workers[i], f, &f->readers[i / WORKERS_PER_READER]);
	return true;
}

struct flash *
flash_open(const struct flash_options *options, char error[FLASH_ERROR_MAX])
{
	struct flash *f = aligned_alloc(_Alignof(struct flash), sizeof(*f));

	(void)snprintf(error, FLASH_ERROR_MAX, "out of memory");
	if (f == NULL)
		return NULL;
	*f = (struct flash){.options = *options, .fd = -1};
	lock_init(&f->lock, LOCK_FLASH_BUFFER);
	lock_init(&f->eager_lock, LOCK_FLASH_MAIL);
	read_mailbox_init(&f->cleaned);
	if (!allocate(f) || !file_open(f, error)) {
		flash_free(f);
		return NULL;
	}
	f->head = f->written = f->synced = f->calm = f->first;
	return f;
}

/* Without threads, a move waits for the disk. */
static bool
is_busy(void *flash)
{
	const struct flash *f = flash;

	return f->has_threads && flash_is_busy(f);
}

static uint64_t
attach_file(struct flash *f, struct store *st)
{
	const struct store_flash file = {.put = places_put,
	    .is_busy = is_busy,
	    .has = has_value,
	    .read = read_value,
	    .context = f,
	    .id = f->id,
	    .value_min = f->options.is_eager ? 1 : f->options.value_min,
	    .value_max = (uint32_t)MIN(STUB_VALUE_MAX, f->options.size / VALUE_PART)};

	f->store = st;
	if (f->options.is_eager)
		store_observe(st, eager_observe, f);
	if (f->why_is_new != NULL)
		log_notice("flash: %s starts empty, because %s", f->options.path, f->why_is_new);
	return store_flash_attach(st, &file);
}

void
flash_attach(struct flash *f, struct store *st)
{
	const uint64_t lost = f != NULL ? attach_file(f, st) : store_flash_attach(st, NULL);

	if (lost > 0)
		losses_add(LOSS_FLASH_FILE, lost);
}

static int
start_thread(struct flash *f, struct flash_thread *t, void *(*run)(void *), const char *name)
{
	const int error = pthread_create(&t->id, NULL, run, f);

	if ((t->is_started = error == 0))
		(void)pthread_setname_np(t->id, name);
	return -error;
}

int
flash_start(struct flash *f, struct server *server)
{
	static const struct flash_hooks hooks = {values_turn_end, flash_move_eagerly};
	int error;

	ASSERT(f == server->flash && f->store == server->store && !f->has_threads);
	f->has_threads = true;
	server->flash_hooks = &hooks;
	error = start_thread(f, &f->writer, flash_writer_main, "flash write");
	for (unsigned i = 0; error == 0 && i < f->reader_count; i++)
		error = reader_start(&f->readers[i], f);
	if (error == 0 && f->options.syncs)
		error = start_thread(f, &f->syncer, flash_syncer_main, "flash sync");
	if (error == 0)
		error = start_thread(f, &f->cleaner, cleaner_main, "flash clean");
	if (error != 0)
		flash_stop(f);
	return error;
}

static void
join(struct flash *f, struct flash_thread *t, const struct timespec *deadline)
{
	if (t->is_started && pthread_timedjoin_np(t->id, NULL, deadline) != 0)
		f->is_abandoned = true;
	t->is_started = false;
}

void
flash_stop(struct flash *f)
{
	const struct timespec deadline = {.tv_sec = (time_t)(realtime_ms() / 1000) + JOIN_SECONDS};

	store_release(&f->is_stopping, true);
	bell_ring(&f->writer_bell);
	bell_ring(&f->syncer_bell);
	bell_ring(&f->cleaned.bell);
	/* The cleaner uses the store, and never waits for the disk once it stops. */
	if (f->cleaner.is_started)
		ASSERT(pthread_join(f->cleaner.id, NULL) == 0);
	store_release(&f->readers_stop, true);
	for (struct flash_reader *r = f->readers; r < f->readers + f->reader_count; r++) {
		if (!r->thread.is_started)
			continue;
		reader_wake(r);
		join(f, &r->thread, &deadline);
		if (!f->is_abandoned)
			(void)close(r->wake_fd);
	}
	join(f, &f->syncer, &deadline);
	join(f, &f->writer, &deadline);
}

void
flash_close(struct flash **flash)
{
	struct flash *f = *flash;
	struct flash_read *next;

	if (f == NULL)
		return;
	/* Its threads may still use all of it. */
	if (f->is_abandoned) {
		log_warn("flash: stopping without a sync of %s, because its disk does not answer",
		    f->options.path);
		return;
	}
	if (f->store != NULL)
		flash_writer_finish(f);
	for (struct flash_read *read = TAILQ_FIRST(&f->cleaned.reads); read != NULL; read = next) {
		next = TAILQ_NEXT(read, entry);
		free(read);
	}
	flash_free(f);
	*flash = NULL;
}
