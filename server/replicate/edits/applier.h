/* server/replicate/edits/applier.h: applies the messages that a receiver has released, in order.
 *
 * A long group is applied in slices, one in each turn, and later messages wait for it. A group
 * that has begun is never given up. The queue is applied at once if the link closes or the topology changes,
 * and replicate_fence waits for it. So no node becomes a primary with a part of a group.
 *
 * Only the session's worker calls these functions.
 */
#ifndef SERVER_REPLICATE_EDITS_APPLIER_H
#define SERVER_REPLICATE_EDITS_APPLIER_H

#include <sys/queue.h>

#include "items/group.h"
#include "server/replicate/record.h"

struct replica_session;
struct structure;

struct released {
	uint64_t number, flags, epoch; /* of the message (wire.h) */
	uint64_t frame_epoch;
	uint64_t group; /* applier_put sets it */
	bool is_fenced; /* applier_put sets it */
	struct record record;
	const struct store_key *key; /* of RECORD; NULL in a copy */
	struct structure *draft;     /* of a RECORD_SLICE, or NULL */
};

struct queued {
	STAILQ_ENTRY(queued) entry;
	uint64_t position; /* the same for all messages of a release */
	bool is_unchecked; /* it begins a release that may have moves */
	struct released message;
	char bytes[]; /* the record's key and value */
};

static inline size_t
queued_size(const struct record *record)
{
	return sizeof(struct queued) + record->key.len + record->value.len;
}

/* Returns a copy of M from malloc, or NULL. */
struct queued *queued_new(const struct released *m);

/* A zeroed applier is idle. */
struct applier {
	STAILQ_HEAD(, queued) queue;
	size_t bytes;      /* in the queue */
	uint64_t fence;    /* of takeover_enter, which lasts while there is a queue */
	uint64_t position; /* of the last applier_begin */
	uint64_t effort;   /* of this slice, as in struct structure; apply_structure adds to it */
	uint64_t
	    copying; /* the effort of this frame's patches, which are short and can take long */

	/* Releases of several messages are numbered from 1, and are groups of the journal. */
	uint64_t groups;
	uint64_t arriving, applying; /* 0 = none */
	struct change_group group;

	/* See move.h. A release with moves is queued whole, so that it can be checked. */
	enum applier_intake {
		INTAKE_PLAIN,
		INTAKE_FIRST, /* the next message begins such a release */
		INTAKE_REST,
		INTAKE_HALTED, /* messages are ignored, and POSITION stays */
	} intake;
};

static inline bool
applier_is_busy(const struct applier *a)
{
	return !STAILQ_EMPTY(&a->queue);
}

/* Call this before the messages of one release. POSITION may be acknowledged without them. */
static inline void
applier_begin(struct applier *a, uint64_t position, bool is_group, bool has_moves)
{
	ASSERT(a->intake == INTAKE_PLAIN);
	if (unlikely(has_moves))
		a->intake = INTAKE_FIRST;
	a->arriving = is_group ? ++a->groups : 0;
	a->position = position;
	a->effort = a->copying;
}

/* Call this after them. */
void applier_end(struct replica_session *session);

/* Applies M, or queues a copy. Takes over its draft. The caller is within takeover_enter. */
void applier_put(struct replica_session *session, struct released *m);

/* The same for a result of queued_new, which it takes over. */
void applier_take(struct replica_session *session, struct queued *q);

/* The number up to which all messages are applied. */
uint64_t applier_position(const struct replica_session *session);

/* Applies the next slice of a busy applier. Returns whether it is still busy. */
bool applier_turn(struct replica_session *session);

/* Applies the whole queue. */
void applier_finish(struct replica_session *session);

/* The same for a link that is closing. */
void applier_fini(struct replica_session *session);

#endif
