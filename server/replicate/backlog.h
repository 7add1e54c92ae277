/* server/replicate/backlog.h: which keys have changed, in a ring of bytes. Each worker has one; the
 * streams to all its peers are made of it.
 *
 * An entry names a key and what happened to it. It has no value: the stream reads that from the
 * store when it sends the entry. So a backlog of a few MiB reaches far back, and a key that is
 * written many times in a row costs no copies. A position is a number of bytes ever appended:
 * entries from TAIL to HEAD are there, older ones are overwritten.
 *
 *	 0        4    5    6    7    8        16       24       28       32       40
 *	 +--------+----+----+----+----+--------+--------+--------+--------+--------+-----+
 *	 | size   |what| nk |  bits   | seqno  | time   | point  | writer | number | key |
 *	 +--------+----+----+----+----+--------+--------+--------+--------+--------+-----+
 *
 * SIZE is that of the whole entry, a multiple of 8. An entry never wraps: where it does not fit
 * before the end of the ring, one without a key (BACKLOG_SKIP) fills the rest.
 *
 * A backlog belongs to one thread, or to those that hold its owner's lock. Other threads
 * may read HEAD and TAIL.
 */
#ifndef SERVER_REPLICATE_BACKLOG_H
#define SERVER_REPLICATE_BACKLOG_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/slice.h"

enum backlog_what {
	BACKLOG_SKIP,
	BACKLOG_SET,
	BACKLOG_DELETE,
	BACKLOG_TOUCH,
	BACKLOG_LOGGED, /* a marker for a change in an edit log: see edits/log.h */
	BACKLOG_EVICT, /* this node, the primary, has evicted the item: its replicas are to do so */
	BACKLOG_EVICT_STRUCTURE, /* the same for an item that may be no string */
	BACKLOG_EVICT_COPY /* this node has evicted a copy: the primary is to evict the item */
};

#define BACKLOG_SKIP_BITS 12u
#define BACKLOG_SKIPS_ALL ((1u << BACKLOG_SKIP_BITS) - 1)

struct backlog_entry {
	uint32_t size;
	uint8_t what; /* enum backlog_what */
	uint8_t nkey;
	unsigned skips : BACKLOG_SKIP_BITS; /* see placement_skips */
	unsigned reserve : 2;               /* enum reserve_access of the write */
	bool has_point : 1;                 /* POINT is known */
	bool refused : 1; /* a replica could not store this change, or one sent with it */
	uint64_t seqno;   /* of the item, or of its deletion; 0 = not known */
	uint64_t time;    /* microseconds of the transport's clock; 0 = not known yet */
	uint32_t point;   /* of the key on the ring */
	uint32_t writer;  /* see replicate_track_writer; 0 = nobody waits for the change */
	uint64_t number;  /* of the entry, from 1 */
	char key[];
};

struct backlog {
	char *ring;
	uint64_t mask;   /* the ring's size - 1 */
	uint64_t number; /* of the last entry */
	uint64_t head;   /* atomic: the position of the next entry */
	uint64_t tail;   /* atomic: the position of the oldest entry that is there */
};

#define BACKLOG_SIZE_MIN ((size_t)4096)

/* Makes a ring whose size is the highest power of two up to BYTES, but at least BACKLOG_SIZE_MIN.
 * The kernel gives its memory as it is used. False where memory is out. */
bool backlog_init(struct backlog *b, size_t bytes);
void backlog_fini(struct backlog *b);

/* Moves the entries into a ring of SIZE bytes, a power of two. Only an empty backlog can shrink.
 * False if memory is out. */
bool backlog_resize(struct backlog *b, size_t size);

/* Enlarges the ring until BYTES take at most half of it, and returns by how much. 0 if they do
 * already, or memory is out. The ring must not be confined. */
size_t backlog_fit(struct backlog *b, size_t bytes);

/* Lets the ring use SIZE bytes, a power of two up to the size that it was made or resized with. Only
 * an empty backlog can shrink. A small ring stays in the CPU's cache, and needs no fresh pages. */
void backlog_confine(struct backlog *b, size_t size);

/* Appends an entry and returns it. Where there is no space, it overwrites the oldest ones. */
struct backlog_entry *backlog_append(
    struct backlog *b, enum backlog_what what, struct slice key, uint64_t seqno, uint32_t writer);

/* The same with PAYLOAD bytes behind the key, which the caller writes. The entry may take up to
 * half of the ring. */
struct backlog_entry *backlog_append_with(struct backlog *b, enum backlog_what what,
    struct slice key, uint64_t seqno, uint32_t writer, size_t payload);

/* Has the kernel provide memory for up to LEN bytes from POSITION on. No entry changes. */
void backlog_prefault(const struct backlog *b, uint64_t position, size_t len);

/* Gives up the entries before POSITION, which is from TAIL to HEAD, and returns the memory that no
 * entry uses to the kernel. */
void backlog_release(struct backlog *b, uint64_t position);

/* Returns the entry that begins at POSITION, which may be a BACKLOG_SKIP. */
static inline struct backlog_entry *
backlog_at(const struct backlog *b, uint64_t position)
{
	return (struct backlog_entry *)(void *)(b->ring + (position & b->mask));
}

/* Returns the entry at *POSITION, which is from TAIL to HEAD, and moves *POSITION behind it; NULL
 * at the head. The entry is valid until the next append. */
struct backlog_entry *backlog_next(const struct backlog *b, uint64_t *position);

#endif
