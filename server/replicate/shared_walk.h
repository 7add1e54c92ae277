/* server/replicate/shared_walk.h: one circular walk over the store for all rounds of this node.
 *
 * A round needs to see every item once for its digests, and once more for its lists. Each of these
 * is a *pass*. A pass joins the other passes at the step that they have reached, and ends when the walk
 * returns to that step. Any worker claims the next span (span.h), and visits it for all passes that
 * are at that step. So 40 resyncs cost little more than one, and every worker does a share.
 *
 * A pass that lists keys gets them in a queue, which its session empties as fast as the peer
 * compares them. The walk waits while a queue is full, because passes that part ways need a walk
 * each. But one slow or hung peer must not hold up all resyncs, so a pass has only a limited credit
 * of waiting time. Then the walk leaves it behind, and it continues from its own step.
 *
 * A worker visits a span only for passes whose sessions have the same placement as it has.
 *
 * This file only schedules: round_walk.c does the visits. LOCK_WALK guards the slots.
 */
#ifndef SERVER_REPLICATE_SHARED_WALK_H
#define SERVER_REPLICATE_SHARED_WALK_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buffer.h"
#include "base/lock.h"
#include "server/replicate/span.h"

struct replica_session;
struct replicate_progress;
struct replicate_worker;
struct walk_slot;

/* Passes share spans only with those of their kind. */
enum walk_kind {
	WALK_CHANGED,    /* over the changed keys, for partial rounds */
	WALK_STORE,      /* for full rounds */
	WALK_BACKGROUND, /* over the store, for background rounds */
};

struct shared_walk {
	struct lock lock;
	struct walk_slot *slots;
	unsigned count;       /* of SLOTS, free ones included */
	unsigned turn;        /* the slot that the next claim tries first */
	unsigned passes;      /* atomic too: of rounds that are not background rounds */
	uint64_t advanced_at; /* atomic too: when a span was last claimed for them */
};

/* The first member of a block from malloc, which belongs to the walk from shared_walk_join on. */
struct walk_pass {
	unsigned slot;
	bool has_news; /* atomic: shared_walk_take would return keys, or the end */
};

/* The keys that one span has for one pass. It is at the start of its own MEMORY, and they follow. */
struct walk_block {
	struct walk_block *next;
	struct buffer memory;
};

/* A span, and the passes for which a worker visits it. */
struct walk_claim {
	struct span span;
	unsigned count, capacity;
	struct walk_share {
		struct walk_pass *pass;
		unsigned node;     /* of its session */
		unsigned next;     /* for the visitor */
		struct buffer out; /* empty, or a walk_block without its header filled in */
	} * shares;
};

void shared_walk_init(struct shared_walk *walk);
void shared_walk_fini(struct shared_walk *walk);

/* ---------------------------------------------------------------- the session's worker */

/* False if memory is out: PASS is still the caller's then. */
bool shared_walk_join(
    const struct replica_session *session, struct walk_pass *pass, enum walk_kind kind);

/* The worker of SESSION has taken a new placement. */
void shared_walk_follow(const struct replica_session *session, const struct walk_pass *pass);

/* Puts the queue of PASS into *BLOCKS, for the caller to free. Returns true if these are the last:
 * every span has been visited, and the caller may read what the visitors have written. */
bool shared_walk_take(struct shared_walk *walk, struct walk_pass *pass, struct walk_block **blocks);

/* Ends PASS, complete or not. It is freed once no worker visits a span for it. */
void shared_walk_leave(struct shared_walk *walk, struct walk_pass *pass);

/* Frees the first of *BLOCKS. */
void walk_blocks_pop(struct walk_block **blocks);

/* ---------------------------------------------------------------- any worker */

/* Fills in CLAIM, which is zeroed or was released. False if no pass can advance now. */
bool shared_walk_claim(struct replicate_worker *w, struct walk_claim *claim, enum walk_kind kind);

/* The span of CLAIM has been visited. Queues the shares' blocks. */
void shared_walk_release(struct shared_walk *walk, struct walk_claim *claim);

/* Adds the pass that has most steps left to P. Any thread. */
void shared_walk_progress(struct shared_walk *walk, struct replicate_progress *p);

#endif
