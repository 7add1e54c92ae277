/* slab/headroom/write_reserve.h: memory above the limit, with which admitted work finishes in a full pool.
 *
 * A pool that cannot evict any item would refuse a write in the middle of a transaction. So callers
 * decide before the first write, by write_reserve_room, and then give their thread access to the
 * reserve. An allocation that finds no other chunk borrows a page. The page is repaid as soon as
 * the pool or the store is within its limit again.
 *
 *	pages borrowed   0         1/4         1/2          3/4           all
 *	                 |  FREE or |   FULL    |     LOW                  |
 *	                 |  FULL    |           |                          |
 *	ACCESS_PART      <----------------------------------->
 *	ACCESS_ALL       <------------------------------------------------->
 *
 * Below a quarter, a pool is full while it holds as many bytes as when it last ran out of pages.
 * So a producer gets the room that a consumer frees, and no more.
 *
 * Any thread that has joined the store may call the functions, with no lock held. */
#ifndef SLAB_HEADROOM_WRITE_RESERVE_H
#define SLAB_HEADROOM_WRITE_RESERVE_H

#include <stdbool.h>
#include <stdint.h>

struct slab_class;
struct store;

/* Peers exchange these numbers. */
enum reserve_access { RESERVE_ACCESS_NONE, RESERVE_ACCESS_PART, RESERVE_ACCESS_ALL };

enum pool_room { POOL_ROOM_FREE, POOL_ROOM_FULL, POOL_ROOM_LOW };

/* An enum reserve_access, for the writes of this thread. */
extern _Thread_local uint8_t write_reserve_access;

/* The size for a memory limit of LIMIT bytes. A store with a memory file or explicit huge pages
 * cannot grow, and keeps it back from its limit instead, but at most an eighth. */
uint64_t write_reserve_size_for(uint64_t limit);

/* Whether any pool may have to refuse a write. */
bool write_reserve_is_needed(const struct store *st);

/* The room of the pool in SLOT (quota_slot). */
enum pool_room write_reserve_room(struct store *st, unsigned slot);

/* Whether less than a quarter of the reserve is borrowed. */
bool write_reserve_is_ample(const struct store *st);

/* The worst room of any pool. *SLOTS gets a bit for each slot that is not free. */
enum pool_room write_reserve_worst_room(struct store *st, uint32_t *slots);

/* ---------------------------------------------------------------- for slab/ */

/* The size in pages, and how many of them are within the limit. */
uint32_t write_reserve_pages(const struct store *st);
uint32_t write_reserve_pages_inside(const struct store *st);

/* The bytes of the chunks that SLOT has in use. */
uint64_t write_reserve_slot_bytes(const struct store *st, unsigned slot);

/* Whether this thread must not take a chunk of C, which may have pages above the limit. */
bool write_reserve_bars(struct store *st, struct slab_class *c);

/* The last resort of an allocation: a chunk of C, or 0. */
uint32_t write_reserve_alloc(struct store *st, struct slab_class *c);

/* Pages or limits have changed. The caller holds PAGES. */
void write_reserve_settle(struct store *st);

/* The same, after SLOT has given back a page. */
void write_reserve_repay(struct store *st, unsigned slot);

/* A load has ended. Unless the ceiling covers them, counts the pages above the limits as borrowed, up
 * to half of the reserve. */
void write_reserve_adopt(struct store *st);

#endif
