/* server/core/outq.h: the output of a connection: a queue of segments, which are sent in order.
 *
 *	head                                                     open block
 *	 |                                                        |
 *	[bytes in a block] -> [pinned value] -> [bytes] -> ...   [open .. at) .. end
 *
 * - Short parts are written straight into blocks of the worker's pool: reserve, write, commit. Bytes that were not
 *   committed are not part of the output.
 * - A large value is not copied. Its segment holds a pin of the store until the kernel has taken the last byte. - The
 * bytes in the open block are no segment yet. They become one when another segment must stand behind them. - A reply
 * that comes later, from another node, has a slot: a segment at which sending stops. server/forward/ fills the
 *   slot and closes it; closed, it is sent like any other segment. Or it releases the slot piece by piece while more is
 *   to come. An open slot counts with its weight, the bytes that are expected of it, so that outq_bytes also bounds what
 *   a connection asks other nodes for.
 *
 *	[bytes] -> [slot: 256 expected] -> [bytes] -> [slot, 60 bytes there] -> open block
 *	 sent next  sending stops here
 *
 * - A slot is blocked while the other node holds back the rest of a long reply, until the client has taken more of what
 *   stands before it.
 * - Few bytes in front of a slot are not worth a system call. They are delayed until the slot is closed, or until
 *   outq_slot_flush_now.
 *
 * An empty queue has no memory. Where memory is out a queue is broken: nothing more is sent, and the connection must be
 * closed. All functions are for the thread of the worker that owns the connection.
 */
#ifndef SERVER_CORE_OUTQ_H
#define SERVER_CORE_OUTQ_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <sys/uio.h>

#include "base/assert.h"
#include "base/slice.h"
#include "server/core/pool.h"

struct store;
struct store_pin;
struct segment;

#define OUTQ_BLOCK ((size_t)16 << 10)

/* As many bytes in front of a slot are sent without delay. */
#define OUTQ_SEND_MIN OUTQ_BLOCK

/* The memory of all queues of a worker. */
struct outq_source {
	struct pool *pool;
	struct store *store;
	struct segment *free; /* segments that are not in use */
	uint32_t free_count;
	char *spare; /* a block of OUTQ_BLOCK bytes for the next queue that needs one, or NULL */
	size_t slot_memory; /* bytes of the blocks that hold what slots were filled with */

	/* Atomic: a queue has the block that was the spare one, and no other block has taken its place. Most replies
	 * fit into one block and are sent at once, so the pool goes on counting it as free. */
	bool lent;
};

struct outq {
	struct segment *head, *last;
	char *block, *open, *at,
	    *end;            /* the open block: [open, at) is to send, [at, end) is free */
	size_t closed;       /* bytes in segments; open slots by their weight */
	uint16_t blocked;    /* open slots that are blocked */
	uint16_t extra_room; /* see conn_full */
	bool broken;
	bool is_kept;        /* it has what a command has removed, so no limit may drop it */
	bool is_prompt : 1;  /* another node fetches it without waiting for a client */
	bool is_dropped : 1; /* its socket is gone: see finish.h */
	bool has_sent;       /* conn_take_sent sets it, and the idle check clears it */
};

void outq_source_init(struct outq_source *src, struct pool *pool, struct store *st);

/* Frees the memory of SRC. All queues are cleared. */
void outq_source_fini(struct outq_source *src);

void outq_init(struct outq *q);

/* Drops what was not sent and frees the memory of Q. A broken queue stays so. */
void outq_clear(struct outq *q, struct outq_source *src);

/* Returns how many bytes wait to be sent, with pinned values and the weight of open slots. */
static inline size_t
outq_bytes(const struct outq *q)
{
	return q->closed + (size_t)(q->at - q->open);
}

/* Returns how many bytes of memory Q has, without pinned values, which the store counts. */
size_t outq_memory(const struct outq *q);

/* ---------------------------------------------------------------- appending */

/* The slow half of outq_reserve: opens another block. */
char *outq_grow(struct outq *q, struct outq_source *src, size_t n);

/* Makes the spare block, which there is, the open block of Q, which has none. */
static ALWAYS_INLINE char *
outq_take_spare(struct outq *q, struct outq_source *src)
{
	char *block = src->spare;

	src->spare = NULL;
	store_relaxed(&src->lent, true);
	q->block = q->open = q->at = block;
	q->end = block + OUTQ_BLOCK;
	return block;
}

/* Returns memory for N bytes at the end of Q, which outq_commit makes part of the output. NULL where memory is out: Q
 * is broken then. */
static inline char *
outq_reserve(struct outq *q, struct outq_source *src, size_t n)
{
	if (likely((size_t)(q->end - q->at) >= n))
		return q->at;
	if (likely(q->block == NULL && src->spare != NULL && n <= OUTQ_BLOCK))
		return outq_take_spare(q, src);
	return outq_grow(q, src, n);
}

/* Appends the bytes that the caller has written from the last outq_reserve up to END. */
static inline void
outq_commit(struct outq *q, char *end)
{
	q->at = end;
}

/* Appends a copy of N bytes. Where memory is out Q is broken. */
static inline void
outq_append(struct outq *q, struct outq_source *src, const char *data, size_t n)
{
	char *to = outq_reserve(q, src, n);

	if (unlikely(to == NULL))
		return;
	memcpy(to, data, n);
	outq_commit(q, to + n);
}

static inline void
outq_append_slice(struct outq *q, struct outq_source *src, struct slice s)
{
	outq_append(q, src, s.ptr, s.len);
}

/* Appends the value of PIN, SIZE bytes. The queue owns PIN from here on, even where memory is out and Q is broken. */
void outq_pin(struct outq *q, struct outq_source *src, struct store_pin *pin, size_t size);

/* Ends a reply of several parts, of which some were slots. False where memory is out: Q is broken then. */
bool outq_end_group(struct outq *q, struct outq_source *src);

/* ---------------------------------------------------------------- sending */

/* The slow half of outq_sendable: tells whether the first segments can be sent, and are worth it. */
bool outq_front_ready(const struct outq *q);

/* Tells whether to send now. Never true of a broken queue: the client would take what follows the gap for what is
 * missing. */
static inline bool
outq_sendable(const struct outq *q)
{
	if (unlikely(q->broken))
		return false;
	return likely(q->head == NULL) ? q->at > q->open : outq_front_ready(q);
}

/* Tells whether the open block has all that there is to send. */
static inline bool
outq_is_plain(const struct outq *q)
{
	return q->head == NULL;
}

/* Returns what the open block has to send. */
static inline struct slice
outq_plain(const struct outq *q)
{
	return slice_of(q->open, (size_t)(q->at - q->open));
}

/* Copies many short segments, such as the replies of several nodes, into one block. No send of Q may
 * be in flight. */
void outq_join(struct outq *q, struct outq_source *src);

/* Fills IOV with the pieces that can be sent now, at most MAX; returns how many there are. They are valid until
 * outq_sent, whatever is appended meanwhile. */
unsigned outq_gather(
    const struct outq *q, struct outq_source *src, struct iovec *iov, unsigned max);

/* outq_join, then outq_gather. */
static inline unsigned
outq_gather_for_send(struct outq *q, struct outq_source *src, struct iovec *iov, unsigned max)
{
	if (!outq_is_plain(q))
		outq_join(q, src);
	return outq_gather(q, src, iov, max);
}

/* The slow halves of outq_sent: for a queue with segments, and for a block that does not become the spare one. */
void outq_sent_segments(struct outq *q, struct outq_source *src, size_t n);
void outq_release_block(struct outq *q, struct outq_source *src);

/* Takes the first N bytes, which the kernel has, off Q and frees their memory. */
static inline void
outq_sent(struct outq *q, struct outq_source *src, size_t n)
{
	if (unlikely(q->head != NULL)) {
		outq_sent_segments(q, src, n);
		return;
	}
	ASSERT((size_t)(q->at - q->open) >= n);
	q->open += n;
	if (unlikely(q->open != q->at))
		return;
	if (unlikely(
		src->spare != NULL || !src->lent || (size_t)(q->end - q->block) != OUTQ_BLOCK)) {
		outq_release_block(q, src);
		return;
	}
	src->spare = q->block;
	store_relaxed(&src->lent, false);
	q->block = q->open = q->at = q->end = NULL;
}

/* Moves the first N bytes of Q, in which no slot is open, to P. Returns the end. */
char *outq_take(struct outq *q, struct outq_source *src, char *p, size_t n);

/* ---------------------------------------------------------------- slots, see outq_slot.c */

/* Appends an open slot of WEIGHT. The caller fills and closes it; the queue owns it, and outq_clear frees it. NULL
 * where memory is out: Q is broken then. */
struct segment *outq_slot(struct outq *q, struct outq_source *src, size_t weight);

/* Appends a copy of N bytes to what SLOT holds. False where memory is out: Q is broken then. */
bool outq_fill(
    struct outq *q, struct outq_source *src, struct segment *slot, const char *data, size_t n);

/* Returns how many bytes SLOT holds. */
size_t outq_slot_held(const struct segment *slot);

/* Whether the client will never get what SLOT is filled with. */
bool outq_slot_discards(const struct segment *slot);

/* Drops the bytes that SLOT holds. */
void outq_slot_empty(struct outq_source *src, struct segment *slot);

/* Changes the weight of SLOT. */
void outq_slot_weigh(struct outq *q, struct segment *slot, size_t weight);

/* Marks SLOT as blocked, or no longer so. */
void outq_slot_block(struct outq *q, struct segment *slot, bool blocked);

/* Returns the first open slot where it is blocked and at most WITHIN bytes stand before it, else NULL. */
struct segment *outq_slot_first_blocked(const struct outq *q, size_t within);

/* Lets what SLOT holds be sent, and returns an open slot behind it for the rest of the reply, with the same weight;
 * SLOT must not be used any more. NULL where memory is out: Q is broken then, and SLOT as it was. */
struct segment *outq_slot_release(struct outq *q, struct outq_source *src, struct segment *slot);

/* Returns a second slot behind SLOT, which holds nothing, with the same weight. NULL where memory is out: Q is broken
 * then. */
struct segment *outq_slot_split(struct outq *q, struct outq_source *src, struct segment *slot);

/* Closes SLOT: its reply is whole, and is sent when what stands before it is. SLOT must not be used any more. */
void outq_slot_close(struct outq *q, struct outq_source *src, struct segment *slot);

/* A slot, and the offset at which its reply ends among the replies of several slots. */
struct outq_share {
	struct segment *slot;
	size_t end;
};

/* Fills N empty slots, which are in the order of Q, with one copy of DATA, and closes them. Where
 * memory is out Q is broken. */
void outq_slots_close(struct outq *q, struct outq_source *src, const struct outq_share *shares,
    unsigned n, const char *data);

/* Ends the delay of what stands before SLOT. */
void outq_slot_flush_now(struct segment *slot);

/* Makes the open SLOT the last part of its reply: drops the parts behind it, up to outq_end_group. Open slots among
 * them stay and ignore what they are filled with. False where the reply has not ended yet. */
bool outq_cut_group(struct outq *q, struct outq_source *src, struct segment *slot);

/* Drops all that follows the open SLOT. Open slots there stay, and ignore what they are filled with. */
void outq_cut(struct outq *q, struct outq_source *src, struct segment *slot);

#endif
