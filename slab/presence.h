/* slab/presence.h: which databases a bucket can have keys of, so that scans and sweeps skip the others.
 *
 * Each bucket has one *mark* for each database. For databases 1 to 15 it says that the bucket may have
 * such a key. For database 0 it says the opposite: that the bucket has none. Only buckets with keys of
 * other databases get marks, and the empty ones that a scan meets in a sparse index. So a store that
 * has only database 0 rarely writes the table, which takes no memory until then. A high database
 * shares the mark of its store_database_class.
 *
 * A new key sets its mark right at once. Removals leave the marks alone, until a split, a sweep or a
 * scan that has found nothing reviews the bucket.
 *
 * The holder of a bucket's stripe changes its marks. A scan reads them without a lock, from low
 * buckets to high ones, each with an acquire load followed by one of the bucket count. A split marks
 * the new bucket, publishes it, and only then reviews the old one. So a scan that no longer finds a
 * key's mark at the old bucket finds it at the new one.
 */
#ifndef SLAB_PRESENCE_H
#define SLAB_PRESENCE_H

#include "slab/index.h"

#define PRESENCE_GROUP 64u /* buckets whose marks for one database share a word */

/* The bytes of st->presence for so many BUCKETS. */
static inline size_t
presence_bytes(uint64_t buckets)
{
	return (buckets + PRESENCE_GROUP - 1) / PRESENCE_GROUP * KEY_LOW_DATABASES *
	    sizeof(uint64_t);
}

void presence_mark(struct store *st, struct stripe *s, const struct store_key *key);

/* KEY is about to enter the index. The caller holds its stripe S. */
static inline void
presence_note(struct store *st, struct stripe *s, const struct store_key *key)
{
	if (unlikely(key->data[0] == KEY_MAGIC[0] || s->foreign != 0))
		presence_mark(st, s, key);
}

/* Sets the marks of bucket NUMBER from its items, which were in bucket FROM so far. The caller holds
 * the stripe. */
void presence_renew(struct store *st, uint32_t number, uint32_t from);

static inline void
presence_review(struct store *st, uint32_t number, uint32_t from)
{
	if (unlikely(load_relaxed(&st->databases_used) != 0))
		presence_renew(st, number, from);
}

/* A scan has found no key of DB in bucket NUMBER. Lets later scans skip the bucket if they can. The
 * caller holds the stripe. */
void presence_note_absence(struct store *st, uint32_t number, unsigned db);

/* Moves AT on to the first step below END that may have a key of DB, or else to END. Returns a bit
 * for that step, and for each later one in its group that may have such a key. It needs no lock. */
uint64_t presence_seek(const struct store *st, struct store_scan *at, uint32_t end, unsigned db);

/* Returns the first of the buckets NUMBER, NUMBER + STRIDE and so on that may have a key of one of the
 * DATABASES, or else the first that is not below END. The caller holds their stripe. */
uint32_t presence_next(
    const struct store *st, uint32_t databases, uint32_t number, uint32_t stride, uint32_t end);

/* For store_check: whether the marks allow that bucket NUMBER has IT. */
bool presence_covers(const struct store *st, uint32_t number, const struct item *it);

#endif
