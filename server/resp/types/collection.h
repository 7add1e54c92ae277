/* server/resp/types/collection.h: runs a Redis command on one structure (slab/structure.h).
 *
 * An executor parses its arguments into a state, and passes that with a *body*. The body reads and
 * edits the open structure and writes the reply. It may run more than once: after a failed attempt
 * the edits, the reply and the state are as they were before. So it must have no other effect, and
 * may call nothing else on the store. A missing key is an empty structure.
 *
 * These functions reply to a wrong type and to a lack of memory, count the command, and notify
 * subscribers. The worker that owns the connection calls them, at the key's primary.
 */
#ifndef SERVER_RESP_TYPES_COLLECTION_H
#define SERVER_RESP_TYPES_COLLECTION_H

#include <stdbool.h>
#include <stddef.h>

#include "base/buffer.h"
#include "server/core/outq_edit.h"
#include "server/push/notify.h"
#include "server/resp/call.h"
#include "slab/structure.h"

#define COLLECTION_STATE_MAX 256u

#define COLLECTION_TOO_LONG "ERR reply too large: ask for fewer elements at a time"

/* The work of a body for one element, besides that of the store. */
#define COLLECTION_LOOP_EFFORT 20u

struct collection {
	struct structure s;
	const struct resp_call *call;
	struct conn *conn;
	enum notify_change event; /* the body may change it */
	enum notify_change then;  /* a second event for the same change; NOTIFY_PLAIN = none */
	bool is_resumed;          /* this is not the command's first slice */
	uint32_t expired;         /* fields that the body has removed because their time is past */
	struct buffer *notes;     /* the body's own: empty at first, and kept from slice to slice */

	/* collection.c's own. */
	uint64_t budget; /* of this slice, in units of s.effort */
	bool may_pause, has_paused, has_head;
	bool has_weighed; /* collection_pause_many has set MAY_PAUSE */
	struct outq_mark head;
};

/* STATE has no pointer to itself or to the executor's stack. It may point into the arguments. */
typedef void collection_body(struct collection *k, void *state);

/* Runs BODY on the first key of CALL, with a copy of SIZE bytes of STATE. Either call is the last
 * thing that an executor does, because further slices may run later. A long command's executor runs
 * again once the key is locked, so it neither replies nor writes before this call. */
void collection_read(const struct resp_call *call, enum store_type type, collection_body *body,
    const void *state, size_t size);
void collection_write(const struct resp_call *call, enum store_type type, enum notify_change event,
    collection_body *body, const void *state, size_t size);

/* The slow half of collection_pause. */
void collection_overrun(struct collection *k);

/* A body asks this in each loop whose length depends on the data. If it is true, the body notes in
 * its state how far it has come, and returns. It is called again with the key still locked and the
 * structure unchanged, after other clients have had their turn. Edits so far are final, so a body
 * should pause only where it reads or removes. It is also true if the structure has failed. */
static inline bool
collection_pause(struct collection *k)
{
	structure_spend(&k->s, COLLECTION_LOOP_EFFORT);
	if (unlikely(k->s.effort > k->budget))
		collection_overrun(k);
	return k->has_paused || structure_has_failed(&k->s);
}

/* collection_pause for a body that writes its arguments one by one. It pauses only if there are many,
 * and, if it ADDS them, only if none can be refused. */
#define COLLECTION_MANY_ARGUMENTS 16384u

bool collection_pause_many(struct collection *k, bool adds);

static inline bool
collection_pause_writes(struct collection *k, bool adds)
{
	return unlikely(k->call->argc > COLLECTION_MANY_ARGUMENTS) ? collection_pause_many(k, adds)
								   : structure_has_failed(&k->s);
}

/* The same for a body that also replies with values. If the reply is too large, it fails. */
static inline bool
collection_pause_replies(struct collection *k, bool adds)
{
	k->may_pause &= k->call->argc > COLLECTION_MANY_ARGUMENTS;
	return collection_pause_many(k, adds);
}

/* For a reply whose length or cursor is known only at its end. What the body writes after this call,
 * in its last slice, goes in front of all that it has written before. */
static inline void
collection_head(struct collection *k)
{
	k->has_head = true;
	k->head = outq_mark(&k->conn->out);
}

/* Unless RESULT is STRUCTURE_OK, replies with its error and returns true. */
bool collection_reply_refusal(struct conn *c, enum structure_result result);

#endif
