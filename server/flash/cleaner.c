/* server/flash/cleaner.c: frees the oldest part of the ring before the head gets there.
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
	struct flash *flash;
	enum flash_state logged;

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
	return load_acquire(&c->flash->is_stopping);
}

static void
rest(struct cleaner *c, uint64_t microseconds)
{
	flash_log_state(c->flash, &c->logged);
	store_thread_pause();
	bell_wait(&c->flash->cleaned.bell, microseconds);
	store_thread_resume();
}

/* ---------------------------------------------------------------- writing again */

/* New values come first: they get half of the buffer, and all of it if the disk is behind. */
static void
rewrite(struct cleaner *c, const struct flash_read *read)
{
	struct flash *f = c->flash;

	while ((flash_is_busy(f) || flash_is_unusable(f)) && !is_stopping(c) &&
	    !flash_has_overwritten(f, &read->stub.place))
		rest(c, BUFFER_REST);
	if (is_stopping(c))
		return;
	if (store_stub_rewrite(f->store, &read->stub, read->value))
		(void)add_relaxed(&f->n.rewritten_bytes, read->stub.place.size);
	else
		store_stub_evict(f->store, &read->stub, FLASH_EVICTED_BEHIND);
}

/* A value that the buffer refuses is evicted, so it rather stays in memory if the disk is behind. */
static void
move_loaded(struct cleaner *c, const struct store_key *key)
{
	struct flash *f = c->flash;

	for (unsigned tries = 0; tries < MOVE_TRIES; tries++) {
		while (flash_is_busy(f) && !is_stopping(c))
			rest(c, BUFFER_REST);
		if (flash_is_unusable(f) || flash_buffer_used(f) > f->buffer_size / 2 ||
		    store_move_out(f->store, key))
			return;
		rest(c, BUFFER_REST);
	}
}

/* Finishes all reads. At a stop, flash_close frees those that are left. */
static void
finish_reads(struct cleaner *c)
{
	struct flash *f = c->flash;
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
				read_evict(f, read);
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
	const struct flash *f = c->flash;

	if (flash_has_overwritten(f, &stub->place))
		return false;
	/* Its pool has stopped evicting since the value moved. */
	if (!store_flash_serves(f->store, quota_slot(f->store, key)))
		return true;
	if (c->keeps_all)
		return true;
	if (!stub->place.was_loaded || stub->place.size > c->budget)
		return false;
	c->budget -= stub->place.size;
	return true;
}

static bool
visit(void *cleaner, const struct store_key *key, const struct store_view *view)
{
	const struct cleaner *c = cleaner;
	const struct flash_options *options = &c->flash->options;

	if (store_view_is_stub(view))
		return store_view_place(view).position < c->end;
	return options->syncs && view->type == STORE_STRING && view->size >= options->value_min &&
	    places_know(c->flash, key->hash, c->begin, c->end);
}

static bool
take(void *cleaner, const struct store_key *key)
{
	struct cleaner *c = cleaner;
	struct flash *f = c->flash;
	struct flash_read *read = NULL;
	struct stub stub;

	if (!store_find_stub(f->store, key->hash, &stub)) {
		if (f->options.syncs)
			move_loaded(c, key);
		return true;
	}
	if (stub.place.position >= c->end)
		return true;
	if (!is_kept(c, key, &stub) || (read = read_new(f, &stub, sizeof(*read))) == NULL) {
		store_stub_evict(
		    f->store, &stub, c->keeps_all ? FLASH_EVICTED_BEHIND : FLASH_EVICTED_FULL);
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
	struct flash *f = c->flash;
	const uint64_t zone = f->capacity / FLASH_ZONES;
	struct item_scan scan = {0};

	ASSERT(end > load_relaxed(&f->floor) && c->reads == 0);
	c->begin = load_relaxed(&f->floor);
	c->end = end;
	c->keeps_all = store_flash_stats(f->store).bytes <= f->capacity / 4 * KEPT_QUARTERS;
	c->budget = zone / 4 * KEPT_QUARTERS;
	store_relaxed(&f->floor, end);
	item_scan_begin(&scan, f->store, &ops, c);
	while (!is_stopping(c) && item_scan_run(&scan, SCAN_STEPS) != ITEM_SCAN_DONE)
		store_thread_quiescent();
	item_scan_fini(&scan);
	finish_reads(c);
}

static uint64_t
lead_of(const struct flash *f)
{
	const uint64_t kept = f->capacity / 4 * KEPT_QUARTERS;
	const uint64_t live = store_flash_stats(f->store).bytes;

	return DUE_ZONES * (f->capacity / FLASH_ZONES) +
	    (live < kept ? kept - live : 0) / SPARE_PART;
}

void *
cleaner_main(void *flash)
{
	struct flash *f = flash;
	const uint64_t zone = f->capacity / FLASH_ZONES;
	struct cleaner c = {.flash = f};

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
