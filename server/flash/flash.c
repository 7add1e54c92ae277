/* server/flash/flash.c: the life of the files and their threads. */
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "base/log.h"
#include "base/losses.h"
#include "base/monotonic.h"
#include "server/flash/impl.h"

#define BUFFERS_MAX        ((uint64_t)16 << 20) /* of all files, if each gets BUFFER_LEAST */
#define BUFFER_LEAST       ((uint64_t)4 << 20)
#define VALUE_PART         4u /* of a file: its buffer, and its largest value */
#define WORKERS_PER_READER 4u
#define JOIN_SECONDS       5

/* A restart or a peer can bring items above -I. */
#define VALUE_MAX_LEAST ((uint64_t)8 << 20)

/* ---------------------------------------------------------------- for a journal's load */

static char *
read_value(void *flash, const struct flash_place *place)
{
	struct flash *f = flash;
	struct flash_read *read = read_new(f, &(struct stub){.place = *place}, sizeof(*read));

	if (read == NULL)
		return NULL;
	read_now(read);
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
	const struct flash_file *f = ((struct flash *)flash)->by_number[place->file];
	const uint64_t end = place->position + place->size;
	char *value;

	if (end > f->first || file_has_overwritten(f, place))
		return false;
	if (end <= f->first_unsure)
		return true;
	value = read_value(flash, place);
	free(value);
	return value != NULL;
}

/* ---------------------------------------------------------------- opening */

static void
file_free(struct flash_file *f, bool is_refused)
{
	struct flash_read *next;

	for (struct flash_read *read = TAILQ_FIRST(&f->cleaned.reads); read != NULL; read = next) {
		next = TAILQ_NEXT(read, entry);
		free(read);
	}
	writer_fini(f);
	file_close(f, is_refused);
	free(f->readers);
	free(f->path);
	free(f);
}

static void
flash_free(struct flash *f, bool is_refused)
{
	for (unsigned i = 0; f->workers != NULL && i < f->options.workers; i++)
		flash_worker_fini(&f->workers[i]);
	for (unsigned i = 0; i < f->file_count; i++)
		file_free(f->files[i], is_refused);
	key_list_fini(&f->eager_keys);
	free(f->workers);
	free(f->known);
	free(f);
}

/* NULL if memory is out. */
static struct flash_file *
file_new(struct flash *flash, const struct flash_path *wanted)
{
	const uint64_t item_max = MAX(flash->options.item_max + STUB_TAIL_MAX, VALUE_MAX_LEAST);
	struct flash_file *f = aligned_alloc(alignof(struct flash_file), sizeof(*f));

	if (f == NULL)
		return NULL;
	*f = (struct flash_file){.flash = flash,
	    .path = strndup(wanted->path.ptr, wanted->path.len),
	    .fd = -1,
	    .capacity = wanted->size / FLASH_BLOCK * FLASH_BLOCK - FLASH_BLOCK,
	    .value_max = (uint32_t)MIN(MIN(item_max, STUB_VALUE_MAX), wanted->size / VALUE_PART),
	    .readers = calloc(flash->reader_count, sizeof(*f->readers))};
	lock_init(&f->lock, LOCK_FLASH_BUFFER);
	read_mailbox_init(&f->cleaned);
	if (f->path != NULL && f->readers != NULL)
		return f;
	file_free(f, true);
	return NULL;
}

/* Frees F, which is refused for the reason ERROR. Returns whether the other files go on without it. */
static bool
leave_out(struct flash_file *f, const char *error)
{
	const struct flash_options *options = &f->flash->options;
	const bool goes_on = options->is_ext_path && options->file_count > 1;

	if (goes_on)
		log_warn("one ext_path is ignored: %s", error);
	file_free(f, true);
	return goes_on;
}

/* No file is changed before all are open, because a new one needs a number that no other has. */
static bool
open_files(struct flash *f, char error[FLASH_ERROR_MAX])
{
	for (unsigned i = 0; i < f->options.file_count; i++) {
		struct flash_file *file = file_new(f, &f->options.files[i]);

		if (file == NULL)
			return false;
		if (file_open(file, error))
			f->files[f->file_count++] = file;
		else if (!leave_out(file, error))
			return false;
	}
	for (unsigned i = 0; i < f->file_count;) {
		struct flash_file *file = f->files[i];

		if (file_allocate(file, error)) {
			file->index = i++;
			continue;
		}
		f->file_count--;
		for (unsigned later = i; later < f->file_count; later++)
			f->files[later] = f->files[later + 1];
		if (!leave_out(file, error))
			return false;
	}
	return f->file_count > 0;
}

static bool
allocate(struct flash *f)
{
	const uint64_t share = MAX(BUFFERS_MAX / f->file_count, BUFFER_LEAST);
	const size_t workers_size = f->options.workers * sizeof(*f->workers);

	for (unsigned n = 0; n < FLASH_FILES_MAX; n++)
		f->by_number[n] = f->files[0];
	for (unsigned i = 0; i < f->file_count; i++) {
		struct flash_file *file = f->files[i];
		const uint64_t size = MIN(share, (file->capacity + FLASH_BLOCK) / VALUE_PART);

		f->by_number[file->number] = file;
		f->capacity += file->capacity;
		if (!writer_init(file, size / FLASH_BLOCK * FLASH_BLOCK))
			return false;
	}
	if ((f->workers = aligned_alloc(alignof(struct flash_worker), workers_size)) == NULL)
		return false;
	memset(f->workers, 0, workers_size);
	for (unsigned i = 0; i < f->options.workers; i++)
		if (!flash_worker_init(&f->workers[i], f, i / WORKERS_PER_READER))
			return false;
	return known_places_init(f);
}

struct flash *
flash_open(const struct flash_options *options, char error[FLASH_ERROR_MAX])
{
	struct flash *f = aligned_alloc(alignof(struct flash), sizeof(*f));

	ASSERT(options->file_count > 0 && options->file_count <= FLASH_FILES_MAX);
	(void)snprintf(error, FLASH_ERROR_MAX, "out of memory");
	if (f == NULL)
		return NULL;
	*f = (struct flash){.options = *options,
	    .reader_count = (options->workers + WORKERS_PER_READER - 1) / WORKERS_PER_READER};
	lock_init(&f->eager_lock, LOCK_FLASH_MAIL);
	if (open_files(f, error)) {
		if (allocate(f))
			return f;
		(void)snprintf(error, FLASH_ERROR_MAX, "out of memory");
	}
	flash_free(f, true);
	return NULL;
}

/* Without threads, a move waits for the disk. */
static bool
is_busy(void *flash)
{
	const struct flash *f = flash;

	return f->has_threads && flash_is_busy(f);
}

static uint64_t
attach_files(struct flash *f, struct store *st)
{
	struct store_flash owner = {.put = places_put,
	    .is_busy = is_busy,
	    .has = has_value,
	    .read = read_value,
	    .context = f,
	    .value_min = f->options.is_eager ? 1 : f->options.value_min,
	    .item_min = f->options.is_eager ? 0 : f->options.item_min};
	uint64_t ids[FLASH_FILES_MAX] = {0};

	f->store = st;
	if (f->options.is_eager)
		store_observe(st, eager_observe, f);
	for (unsigned i = 0; i < f->file_count; i++) {
		const struct flash_file *file = f->files[i];

		ids[file->number] = file->id;
		owner.value_max = MAX(owner.value_max, file->value_max);
		if (f->options.is_ext_path)
			log_notice("ext_path: using %s as with --flash; --flash=off prevents that",
			    file->path);
		if (file->why_is_new != NULL)
			log_notice(
			    "flash: %s starts empty, because %s", file->path, file->why_is_new);
	}
	return store_flash_attach(st, &owner, ids);
}

void
flash_attach(struct flash *f, struct store *st)
{
	const uint64_t lost = f != NULL ? attach_files(f, st) : store_flash_attach(st, NULL, NULL);

	if (lost > 0)
		losses_add(LOSS_FLASH_FILE, lost);
}

/* ---------------------------------------------------------------- threads */

static int
start_thread(struct flash_file *f, struct flash_thread *t, void *(*run)(void *), const char *name)
{
	const int error = pthread_create(&t->id, NULL, run, f);

	if ((t->is_started = error == 0))
		(void)pthread_setname_np(t->id, name);
	return -error;
}

static int
start_threads(struct flash_file *f)
{
	int error = start_thread(f, &f->writer, flash_writer_main, "flash write");

	for (unsigned i = 0; error == 0 && i < f->flash->reader_count; i++)
		error = reader_start(&f->readers[i], f);
	if (error == 0 && f->flash->options.syncs)
		error = start_thread(f, &f->syncer, flash_syncer_main, "flash sync");
	return error == 0 ? start_thread(f, &f->cleaner, cleaner_main, "flash clean") : error;
}

int
flash_start(struct flash *f, struct server *server)
{
	static const struct flash_hooks hooks = {values_turn_end, flash_move_eagerly};
	int error = 0;

	ASSERT(f == server->flash && f->store == server->store && !f->has_threads);
	f->has_threads = true;
	server->flash_hooks = &hooks;
	for (unsigned i = 0; error == 0 && i < f->file_count; i++)
		error = start_threads(f->files[i]);
	if (error != 0)
		flash_stop(f);
	return error;
}

static void
join(struct flash_file *f, struct flash_thread *t, const struct timespec *deadline)
{
	if (t->is_started && pthread_timedjoin_np(t->id, NULL, deadline) != 0)
		f->is_abandoned = true;
	t->is_started = false;
}

static void
join_threads(struct flash_file *f, const struct timespec *deadline)
{
	for (struct flash_reader *r = f->readers; r < f->readers + f->flash->reader_count; r++) {
		if (!r->thread.is_started)
			continue;
		join(f, &r->thread, deadline);
		if (!f->is_abandoned)
			(void)close(r->wake_fd);
	}
	join(f, &f->syncer, deadline);
	join(f, &f->writer, deadline);
}

/* All threads are told first, because a hung disk uses up the time. */
void
flash_stop(struct flash *f)
{
	const struct timespec deadline = {.tv_sec = (time_t)(realtime_ms() / 1000) + JOIN_SECONDS};

	store_release(&f->is_stopping, true);
	for (unsigned i = 0; i < f->file_count; i++) {
		struct flash_file *file = f->files[i];

		bell_ring(&file->writer_bell);
		bell_ring(&file->syncer_bell);
		bell_ring(&file->cleaned.bell);
		/* The cleaner uses the store, and never waits for the disk once it stops. */
		if (file->cleaner.is_started)
			ASSERT(pthread_join(file->cleaner.id, NULL) == 0);
	}
	store_release(&f->readers_stop, true);
	for (unsigned i = 0; i < f->file_count; i++)
		for (unsigned n = 0; n < f->reader_count; n++)
			if (f->files[i]->readers[n].thread.is_started)
				reader_wake(&f->files[i]->readers[n]);
	for (unsigned i = 0; i < f->file_count; i++)
		join_threads(f->files[i], &deadline);
}

void
flash_close(struct flash **flash)
{
	struct flash *f = *flash;
	bool is_abandoned = false;

	if (f == NULL)
		return;
	for (unsigned i = 0; i < f->file_count; i++) {
		struct flash_file *file = f->files[i];

		if (file->is_abandoned)
			log_warn(
			    "flash: stopping without a sync of %s, because its disk does not answer",
			    file->path);
		else if (f->store != NULL)
			flash_writer_finish(file);
		is_abandoned |= file->is_abandoned;
	}
	/* The threads of that file may still use all of it. */
	if (is_abandoned)
		return;
	flash_free(f, false);
	*flash = NULL;
}
