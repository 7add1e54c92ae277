/* server/flash/state.c: the state of each file and of all together, and their statistics. */
#include <errno.h>
#include <sys/param.h>

#include "base/log.h"
#include "base/monotonic.h"
#include "server/flash/impl.h"

#define HUNG_MS     5000u  /* a write or a sync */
#define REMEMBER_MS 10000u /* a refused value or a failed read shows in the state for so long */

/* So many evicted small values deserve a line in the log. */
#define SMALL_VALUES_LOGGED 10000u

/* ---------------------------------------------------------------- one file */

static bool
is_recent(const uint64_t *then, uint64_t now)
{
	const uint64_t at = load_relaxed(then);

	return at != 0 && now < at + REMEMBER_MS;
}

static bool
is_overdue(const uint64_t *began, uint64_t now, uint64_t limit)
{
	const uint64_t at = load_relaxed(began);

	return at != 0 && now >= at + limit;
}

static bool
is_hung(const struct flash_file *f, uint64_t now)
{
	return load_relaxed(&f->hung_queues) > 0 || is_overdue(&f->write_began_ms, now, HUNG_MS) ||
	    is_overdue(&f->sync_began_ms, now, HUNG_MS);
}

bool
file_is_unusable(const struct flash_file *f)
{
	return load_relaxed(&f->failed_ms) != 0 || is_hung(f, monotonic_ms());
}

enum flash_state
file_state(const struct flash_file *f)
{
	const uint64_t now = monotonic_ms();

	if (load_relaxed(&f->failed_ms) != 0 || is_hung(f, now) ||
	    is_recent(&f->read_failed_ms, now))
		return FLASH_FAILED;
	return is_recent(&f->refused_ms, now) ? FLASH_BEHIND : FLASH_OK;
}

/* A pause lasts while the disk writes one buffer, and a turn a quarter of that. */
bool
file_is_busy(const struct flash_file *f)
{
	uint64_t calm, size;

	if (file_buffer_used(f) <= f->buffer.size / 2 || file_is_unusable(f))
		return false;
	size = f->buffer.size + load_relaxed(&f->stretch);
	calm = load_acquire(&f->calm);
	return (load_relaxed(&f->written) - calm) % (size / 4 * 5) < size;
}

static int
last_error(const struct flash_file *f)
{
	return is_hung(f, monotonic_ms()) ? ETIME : load_relaxed(&f->last_error);
}

static void
log_small_values(const struct flash *flash, bool *is_logged)
{
	const struct store_flash_stats stats = store_flash_stats(flash->store);
	const uint64_t small = stats.evictions[FLASH_EVICTED_SMALL];

	if (*is_logged || small < SMALL_VALUES_LOGGED || small < stats.moves)
		return;
	*is_logged = true;
	log_warn(
	    "flash: most values are evicted instead of moved, because they are smaller than %s. "
	    "See evictions_small in stats flash",
	    flash->options.item_min != 0 ? "ext_item_size" : "--flash-min");
}

void
file_log_state(const struct flash_file *f, struct logged_state *logged)
{
	const enum flash_state state = file_state(f);

	if (f->index == 0)
		log_small_values(f->flash, &logged->has_small_values);
	if (state == logged->state)
		return;
	if (state == FLASH_FAILED)
		log_error("flash: the disk of %s has failed, so items on it may be misses: %s",
		    f->path,
		    last_error(f) == ETIME ? "it does not answer" : strerror(last_error(f)));
	else if (state == FLASH_BEHIND)
		log_warn("flash: evicting items, because they come faster than %s allows",
		    f->flash->options.write_rate != 0 ? "the disk or --flash-write-rate"
						      : "the disk");
	else
		log_notice("flash: %s works normally again", f->path);
	logged->state = state;
}

struct flash_file_stats
flash_file_stats(const struct flash *f, unsigned index)
{
	const struct flash_file *file = f->files[index];

	ASSERT(index < f->file_count);
	return (struct flash_file_stats){.path = file->path,
	    .state = file_state(file),
	    .size = file->capacity + FLASH_BLOCK,
	    .live_bytes = file_live_bytes(file)};
}

/* ---------------------------------------------------------------- all files */

enum flash_state
flash_state(const struct flash *f)
{
	enum flash_state worst = FLASH_OK;

	for (unsigned i = 0; i < f->file_count; i++) {
		const enum flash_state state = file_state(f->files[i]);

		worst = MAX(worst, state);
	}
	return worst;
}

const char *
flash_state_name(enum flash_state state)
{
	static const char *const names[] = {
	    [FLASH_OK] = "ok", [FLASH_BEHIND] = "behind", [FLASH_FAILED] = "failed"};

	return names[state];
}

void
flash_stats(const struct flash *f, struct flash_stats *stats)
{
	*stats = (struct flash_stats){
	    .state = flash_state(f),
	    .files = f->file_count,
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
	for (unsigned i = 0; i < f->file_count; i++) {
		const struct flash_file *file = f->files[i];

		if (stats->last_error == 0 || file_state(file) == FLASH_FAILED)
			stats->last_error = last_error(file);
		stats->size += file->capacity + FLASH_BLOCK;
		stats->buffer_used += file_buffer_used(file);
		stats->buffer_size += file->buffer.size;
	}
}

uint64_t
flash_free_bytes(const struct flash *f)
{
	uint64_t room = 0;

	for (unsigned i = 0; i < f->file_count; i++) {
		const uint64_t usable = file_usable_bytes(f->files[i]);
		const uint64_t live = file_live_bytes(f->files[i]);

		if (usable > live && !file_is_unusable(f->files[i]))
			room += usable - live;
	}
	return room;
}

uint64_t
flash_room(const struct flash *f, unsigned slot)
{
	return f != NULL && flash_has_surplus(f->store, slot) ? flash_free_bytes(f) : 0;
}

/* Whether a file that can take a value of SIZE bytes is busy, and none is ready for it. A file whose
 * write has lasted for STALL_MS is neither. */
static bool
all_are_busy(const struct flash *f, size_t size, uint64_t stall_ms)
{
	bool is_busy = false;

	for (unsigned i = 0; i < f->file_count; i++) {
		const struct flash_file *file = f->files[i];

		if (size > file->value_max)
			continue;
		if (file_is_busy(file))
			is_busy |= !is_overdue(&file->write_began_ms, monotonic_ms(), stall_ms);
		else if (f->file_count == 1 || !file_is_unusable(file))
			return false;
	}
	return is_busy;
}

bool
flash_is_busy(const struct flash *f)
{
	return f != NULL && all_are_busy(f, 0, HUNG_MS);
}

bool
flash_delays_value(const struct flash *f, size_t size)
{
	return size > FLASH_LARGE && f->options.write_rate == 0 &&
	    all_are_busy(f, size, f->options.timeout_ms);
}
