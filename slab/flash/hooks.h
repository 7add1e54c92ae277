/* slab/flash/hooks.h: what the rest of the store knows about stubs. Private to slab/.
 *
 * A stub is a compressed string (slab/compress/value.h) with the dictionary number 0. Its VLEN bytes
 * are, in little endian:
 *
 *	 0   1          8          16     20
 *	 +---+----------+----------+------+--------------------+
 *	 | 0 | position | checksum | size | tail of a long key |
 *	 +---+----------+----------+------+--------------------+
 *
 * The top bit of SIZE is flash_place.was_loaded. With the next bit, the first byte of CHECKSUM is the
 * number of the file; otherwise that number is 0. The holder of the stripe may change the place.
 */
#ifndef SLAB_FLASH_HOOKS_H
#define SLAB_FLASH_HOOKS_H

#include <endian.h>

#include "slab/class.h"

#define STUB_HEAD       20u
#define STUB_WAS_LOADED (1u << 31)
#define STUB_NAMES_FILE (1u << 30)

/* In a memory file that has stubs: the ids of the files, by their numbers. */
#define STORE_SECTION_STUBS (STORE_SECTION_REQUIRED | 9u)

static inline bool
store_has_flash(const struct store *st)
{
	return unlikely(st->flash.file.put != NULL);
}

static inline bool
item_is_stub(struct item *it)
{
	return item_is_compressed(it) && load_relaxed((const uint8_t *)item_value(it)) == 0;
}

/* The size of the value, given the STORED bytes. It is inline, because a call would make the fast path
 * save registers. */
static inline uint32_t
stub_size(const char *stored)
{
	uint32_t size;

	chunk_read(&size, stored + STUB_HEAD - sizeof(size), sizeof(size));
	return le32toh(size) & STUB_VALUE_MAX;
}

/* ---------------------------------------------------------------- stub.c */

/* Read and write the first STUB_HEAD of the STORED bytes. */
struct flash_place stub_place(const char *stored);
void stub_set_place(char *stored, const struct flash_place *place);

/* Counts that the stub IT enters the index (SIGN 1), or leaves it (-1). */
void stub_count(const struct store *st, struct item *it, int sign);

/* Whether the stub IT, which comes from a memory file, has possible lengths. */
bool stub_is_sound(struct item *it);

/* Why this thread evicts. */
extern _Thread_local enum flash_eviction thread_eviction;

/* IT is being evicted. Counts why flash does not keep it. The caller holds its stripe. */
void stub_count_eviction(
    struct store *st, uint64_t hash, struct item *it, enum store_origin origin);

/* Tells the journal about the stub REF, whose stripe is locked. */
void stub_tell(const struct store *st, const struct store_key *key, uint32_t ref);

/* ---------------------------------------------------------------- saved.c */

/* The content of STORE_SECTION_STUBS. */
struct slice stubs_section(const struct store *st);

/* ---------------------------------------------------------------- move_out.c
 *
 * These require store_has_flash. The caller holds no stripe and no class. */

enum flash_move {
	FLASH_MOVED,  /* or removed: it was dead, or the file did not take the value */
	FLASH_BUSY,   /* the value is locked or pinned, or has just changed */
	FLASH_UNFIT,  /* it cannot move */
	FLASH_EVICTS, /* the pool does not use the file, or there is no live item */
};

/* Set while the thread allocates the memory for a loaded value. */
extern _Thread_local bool thread_loads_value;

/* C has no free chunk. Moves a value out of C, or else gets C a page from a class that can. Returns
 * FLASH_MOVED, FLASH_EVICTS if C has to evict, or FLASH_BUSY if it must not. Locks as chunk_alloc. */
enum flash_move flash_make_room(struct store *st, struct slab_class *c);

/* Move the value of C's next victim, or of the item REF, which may be stale. The caller may hold
 * MOVE. If it has detached REF, it still has to release it or put it back. */
enum flash_move flash_move_next(struct store *st, struct slab_class *c);
enum flash_move flash_move_item(struct store *st, uint32_t ref);

/* Whether IT has a value that can move. The caller holds its stripe, or the class that queues it. */
bool item_fits_flash(const struct store *st, struct item *it);

/* Why the eviction of IT, which is no stub, was not a move. OTHERWISE if nothing about IT has prevented
 * that. The caller holds the stripe of HASH. */
enum flash_eviction item_obstacle(
    struct store *st, uint64_t hash, struct item *it, enum flash_eviction otherwise);

/* ---------------------------------------------------------------- share.c */

/* Set while the thread allocates for a value that needs more than the share of all values. */
extern _Thread_local bool thread_exceeds_share;

/* False if the chunks of C are too small for values that move. */
bool class_can_have_values(const struct store *st, const struct slab_class *c);

/* Whether C can give a page by moving values out, as far as its last victims have shown. */
bool class_has_values(const struct store *st, const struct slab_class *c);

/* Whether C loses no item if it gives a page. */
static inline bool
flash_spares_items(const struct store *st, const struct slab_class *c)
{
	return store_flash_serves(st, c->slot) && class_has_values(st, c);
}

/* Notes whether the next victim of C could move. */
void class_note_victim(struct store *st, struct slab_class *c, bool is_fit) REQUIRES(c->lock);

/* Whether C must not evict for another class, because values can make room instead. */
static inline bool
flash_shields_class(const struct store *st, const struct slab_class *c)
{
	return store_has_flash(st) && !class_has_values(st, c) && flash_has_surplus(st, c->slot);
}

/* The class of SLOT that gives a page by moving values out, other than EXCEPT; 0 = none. */
uint32_t flash_donor_in(const struct store *st, unsigned slot, const struct slab_class *except);

/* The same for a page that goes to TO. For class 0, any pool may give it. */
uint32_t flash_donor(const struct store *st, const struct slab_class *to) REQUIRES(st->mover.lock);

/* Whether maintenance should leave the present move for later, because the disk is behind. */
bool flash_delays_move(const struct store *st) REQUIRES(st->mover.lock);

/* Gives C, a class of stubs, a page, if need be above the limits. The caller may hold MOVE. */
bool flash_borrow_page(struct store *st, struct slab_class *c);

/* The pool in SLOT has given a page back to the store. */
void flash_repay_page(struct store *st, unsigned slot) REQUIRES(st->mover.lock);

/* Repays a page if maintenance lags, or does not run yet. Locks as chunk_alloc. */
void flash_limit_debt(struct store *st, unsigned slot);

#endif
