/* server/flash/cleaner.c: frees the oldest part of a file before the head gets there.
 *
 * The file has no keys, so a scan of the store finds the stubs of that part. While the file has much
 * dead space, their values are written again. Otherwise only those that were read are, and the others
 * are evicted. The writer never waits for this thread: a stub that it finds too late is a miss.
 *
 * A journal is not told of loads, so it may have only the old place of a value that is in memory.
 * Such a value moves out again, which logs a new place.
 */
#include <stdlib.h>

#include "items/scan.h"
#include "server/flash/impl.h"
#include "slab/quota.h"

/* A pass begins when fewer than DUE_ZONES are free, and leaves one more. Rewriting a run of live values
 * frees nothing, so it begins earlier by a part of the space that is not needed anyway. */
#define DUE_ZONES  2u
#define SPARE_PART 3u

/* Up to this share of the file is written again, so that it takes at most four writes to store a byte. */
#define KEPT_QUARTERS 3u

#define SCAN_STEPS  64u
#define READS_MAX   32u
#define READ_BYTES  ((size_t)4 << 20)
#define MOVE_TRIES  8u
#define IDLE_US     20000u
#define BUFFER_REST 1000u /* microseconds */

struct cleaner {
	struct flash_file *file;
	struct logged_state logged;

	/* Of the present pass. */
	uint64_t begin, end;
	bool keeps_all;
	uint64_t budget; /* bytes, for values that were read */

	struct read_list outbox;
	unsigned reads; /* in OUTBOX or with the reader */
	size_t bytes;
};

static bool
is_stopping(const struct cleaner *c)
{
	return load_acquire(&c->file->flash->is_stopping);
}

static void
rest(struct cleaner *c, uint64_t microseconds)
{
	file_log_state(c->file, &c->logged);
	store_thread_pause();
	bell_wait(&c->file->cleaned.bell, microseconds);
	store_thread_resume();
}

/* ---------------------------------------------------------------- the room of a file */

/* How far one value can move the head, if it skips the end of the file. */
static uint64_t
leap_of(const struct flash_file *f)
{
	return 2 * (uint64_t)load_relaxed(&f->largest);
}

static uint64_t
kept_bytes(const struct flash_file *f)
{
	return f->capacity / 4 * KEPT_QUARTERS - leap_of(f);
}

uint64_t
file_usable_bytes(const struct flash_file *f)
{
	return f->capacity / FLASH_ZONES * (FLASH_ZONES - DUE_ZONES - 1) - leap_of(f);
}

/* ---------------------------------------------------------------- writing again */

/* New values come first: they get half of the buffer, and all of it if the disk is behind. */
static void
rewrite(struct cleaner *c, const struct flash_read *read)
{
	struct flash_file *f = c->file;

	while ((flash_is_busy(f->flash) || file_is_unusable(f)) && !is_stopping(c) &&
	    !file_has_overwritten(f, &read->stub.place))
		rest(c, BUFFER_REST);
	if (is_stopping(c))
		return;
	if (store_stub_rewrite(f->flash->store, &read->stub, read->value))
		(void)add_relaxed(&f->flash->n.rewritten_bytes, read->stub.place.size);
	else
		store_stub_evict(f->flash->store, &read->stub, FLASH_EVICTED_BEHIND);
}

/* A value that the buffer refuses is evicted, so it rather stays in memory if the disk is behind. */
static void
move_loaded(struct cleaner *c, const struct store_key *key)
{
	struct flash_file *f = c->file;

	for (unsigned tries = 0; tries < MOVE_TRIES; tries++) {
		while (file_is_busy(f) && !is_stopping(c))
			rest(c, BUFFER_REST);
		if (file_is_unusable(f) || file_buffer_used(f) > f->buffer.size / 2 ||
		    store_move_out(f->flash->store, key))
			return;
		rest(c, BUFFER_REST);
	}
}

/* Finishes all reads. At a stop, flash_close frees those that are left. */
static void
finish_reads(struct cleaner *c)
{
	struct flash_file *f = c->file;
	struct flash_read *read;
	struct read_list ended;

	reader_submit(&f->readers[0], &c->outbox);
	while (c->reads > 0 && !is_stopping(c)) {
		read_mailbox_take(&f->cleaned, &ended);
		if (TAILQ_EMPTY(&ended))
			rest(c, IDLE_US);
		while ((read = TAILQ_FIRST(&ended)) != NULL) {
			TAILQ_REMOVE(&ended, read, entry);
			if (read->result == READ_OK)
				rewrite(c, read);
			else
				read_evict(read);
			free(read);
			c->reads--;
		}
	}
	c->bytes = 0;
}

/* ---------------------------------------------------------------- one pass */

static bool
is_kept(struct cleaner *c, const struct store_key *key, const struct stub *stub)
{
	const struct flash_file *f = c->file;

	if (file_has_overwritten(f, &stub->place))
		return false;
	/* Its pool has stopped evicting since the value moved. */
	if (!store_flash_serves(f->flash->store, quota_slot(f->flash->store, key)))
		return true;
	if (c->keeps_all)
		return true;
	if (!stub->place.was_loaded || stub->place.size > c->budget)
		return false;
	c->budget -= stub->place.size;
	return true;
}

static bool
is_due(const struct cleaner *c, struct flash_place place)
{
	return place.file == c->file->number && place.position < c->end;
}

static bool
visit(void *cleaner, const struct store_key *key, const struct store_view *view)
{
	const struct cleaner *c = cleaner;
	const struct flash_options *options = &c->file->flash->options;

	if (store_view_is_stub(view))
		return is_due(c, store_view_place(view));
	return options->syncs && view->type == STORE_STRING && view->size >= options->value_min &&
	    places_know(c->file, key->hash, c->begin, c->end);
}

static bool
take(void *cleaner, const struct store_key *key)
{
	struct cleaner *c = cleaner;
	struct flash_file *f = c->file;
	struct flash_read *read = NULL;
	struct stub stub;

	if (!store_find_stub(f->flash->store, key->hash, &stub)) {
		if (f->flash->options.syncs)
			move_loaded(c, key);
		return true;
	}
	if (!is_due(c, stub.place))
		return true;
	if (!is_kept(c, key, &stub) || (read = read_new(f->flash, &stub, sizeof(*read))) == NULL) {
		store_stub_evict(f->flash->store, &stub,
		    c->keeps_all ? FLASH_EVICTED_BEHIND : FLASH_EVICTED_FULL);
		return true;
	}
	read->mailbox = &f->cleaned;
	TAILQ_INSERT_TAIL(&c->outbox, read, entry);
	c->bytes += stub.place.size;
	if (++c->reads >= READS_MAX || c->bytes >= READ_BYTES)
		finish_reads(c);
	return true;
}

/* Removes all stubs below END from there. */
static void
clean(struct cleaner *c, uint64_t end)
{
	static const struct item_scan_ops ops = {.visit = visit, .take = take};
	struct flash_file *f = c->file;
	const uint64_t zone = f->capacity / FLASH_ZONES;
	struct item_scan scan = {0};

	ASSERT(end > load_relaxed(&f->floor) && c->reads == 0);
	c->begin = load_relaxed(&f->floor);
	c->end = end;
	c->keeps_all = file_live_bytes(f) <= kept_bytes(f);
	c->budget = zone / 4 * KEPT_QUARTERS;
	store_relaxed(&f->floor, end);
	item_scan_begin(&scan, f->flash->store, &ops, c);
	while (!is_stopping(c) && item_scan_run(&scan, SCAN_STEPS) != ITEM_SCAN_DONE)
		store_thread_quiescent();
	item_scan_fini(&scan);
	finish_reads(c);
}

static uint64_t
lead_of(const struct flash_file *f)
{
	const uint64_t kept = kept_bytes(f), live = file_live_bytes(f);

	return DUE_ZONES * (f->capacity / FLASH_ZONES) + leap_of(f) +
	    (live < kept ? kept - live : 0) / SPARE_PART;
}

void *
cleaner_main(void *file)
{
	struct flash_file *f = file;
	const uint64_t zone = f->capacity / FLASH_ZONES;
	struct cleaner c = {.file = f};

	TAILQ_INIT(&c.outbox);
	store_thread_join();
	while (!is_stopping(&c)) {
		const uint64_t due = load_relaxed(&f->head) + lead_of(f);

		if (due > load_relaxed(&f->floor) + f->capacity)
			clean(&c, due + zone - f->capacity);
		else
			rest(&c, IDLE_US);
	}
	store_thread_leave();
	return NULL;
}
