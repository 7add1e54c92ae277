/* slab/flush_marks.h: the table of flush marks (flush_marks.c) and the state of the sweep (sweep.c).
 */
#ifndef SLAB_FLUSH_MARKS_H
#define SLAB_FLUSH_MARKS_H

#include <sys/queue.h>

#include "slab/flush.h"
#include "slab/state.h"

struct flush_mark {
	struct flush_mark *chain;     /* atomic: the next in its slot */
	uint64_t seqno;               /* atomic */
	TAILQ_ENTRY(flush_mark) link; /* in ALL, or in DROPPED */
	uint64_t serial;
	uint64_t ticket; /* of the sweep that frees its items */
	bool active, released;
	uint16_t database;
	uint8_t len;
	char prefix[];
};

/* Some of the marks, counted by the length of their prefix. All fields are atomic. */
struct prefix_lengths {
	uint32_t total;
	uint32_t end; /* no prefix is so long */
	uint32_t counts[STORE_PREFIX_MAX + 1];
};

/* The sweep goes round and round the stripes. A ticket is a value of VISITS. */
struct sweep {
	uint64_t visits;                   /* stripes that it has finished */
	uint32_t bucket;                   /* the next bucket, if DATABASES is not 0 */
	uint32_t databases;                /* what the present stripe is swept for; 0 = not begun */
	uint64_t until[KEY_LOW_DATABASES]; /* the last ticket of each class of databases */
	uint64_t end;                      /* the highest of them */
};

/* LOCK guards all fields. Readers without the lock use the atomic ones. */
struct flush_marks {
	struct flush_mark **slots; /* atomic; NULL until the first mark */
	struct prefix_lengths held, active;
	uint64_t ever;   /* atomic: see store_flushed_ever */
	uint64_t serial; /* atomic */

	struct lock turn, lock;
	TAILQ_HEAD(flush_mark_list, flush_mark) all; /* by serial number, and so by ticket */
	struct flush_mark *first_active;             /* all later ones are active too */
	struct flush_mark_list dropped;              /* readers may still look at them */
	uint64_t released;                           /* see store_release_flush_marks */
	bool keeps, may_drop;
	struct sweep sweep;
};

/* A bare lock is not fair: a thread that sweeps slice after slice would keep it to the end. */
static inline void flush_marks_lock(struct store *st) ACQUIRES(st->marks->lock);

static inline void
flush_marks_lock(struct store *st)
{
	lock_take(&st->marks->turn);
	lock_take(&st->marks->lock);
	lock_release(&st->marks->turn);
}

/* 0 or a negative errno; flush_marks_fini also takes what a failed flush_marks_init leaves. */
int flush_marks_init(struct store *st);
void flush_marks_fini(struct store *st);

/* Raises FLUSH_SEQNO to SEQNO. Returns false if it was that high already. */
bool flush_marks_overtake(struct store *st, uint64_t seqno) REQUIRES(st->marks->lock);

/* Raises FLUSH_SEQNO above all items so far, and above what writes in flight make of them. Returns
 * the new value. It locks each stripe in turn. LIMIT is as for store_flush_now. */
uint64_t flush_marks_overtake_writers(struct store *st, uint64_t limit) REQUIRES(st->marks->lock);

/* Notes which marks the sweep has finished. */
void flush_marks_retire(struct store *st) REQUIRES(st->marks->lock);

/* Drops some of the marks that may go, and returns whether more are left. */
bool flush_marks_drop_some(struct store *st) REQUIRES(st->marks->lock);

/* Frees the dropped marks. It waits for readers if there are any marks to free. */
void flush_marks_collect(struct store *st);

/* Return the marks as a section of the memory file, from malloc, or false if memory is out; and set
 * the marks of such a section. */
bool flush_marks_save(struct store *st, char **bytes, size_t *size);
void flush_marks_load(struct store *st, struct slice bytes);

/* Returns when every write has ended that had its stripe before the call. */
void sweep_await_writers(struct store *st);

/* store_sweep_begin with the lock held. */
uint64_t sweep_begin(struct store *st, uint32_t databases) REQUIRES(st->marks->lock);

/* A slice for the maintenance thread. Returns the milliseconds until the next one is due. */
unsigned sweep_maintenance(struct store *st);

#endif
