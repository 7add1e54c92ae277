/* server/resp/types/attempt.h: between collection.c, which runs one slice of a body, and slices.c. */
#ifndef SERVER_RESP_TYPES_ATTEMPT_H
#define SERVER_RESP_TYPES_ATTEMPT_H

#include "server/resp/item.h"
#include "server/resp/types/collection.h"

/* The effort of a first slice: about 200 microseconds. A job's slices have half of it, because a
 * large structure is rarely in the CPU cache. */
#define SLICE_EFFORT 200000u

struct attempt {
	struct collection k; /* the first member */
	struct target target;
	struct store_key hidden; /* stands for the key of a hash without living fields */
	collection_body *body;
	enum store_type type;
	enum notify_change event, then; /* at the start of a slice */
	bool writes;
	bool is_sliced;   /* its key is locked, and a paused slice is kept */
	bool is_too_long; /* its reply */
	uint64_t seqno;   /* of the item after the last slice; 0 = there was none */
	uint64_t now;     /* the Unix time at which it has first met an expiring hash, or 0 */
	size_t size;
	struct buffer notes;
	struct outq_mark start; /* of the reply */
	_Alignas(max_align_t) char state[COLLECTION_STATE_MAX];
};

/* ---------------------------------------------------------------- collection.c */

/* Runs the body on a copy of STATE, which it leaves in a->state. STRUCTURE_REFUSED, and nothing is
 * changed, if it has paused without IS_SLICED, or if the item has changed since the last slice. */
enum structure_result attempt_slice(struct attempt *a, const void *state);

/* Drops the reply and the notes. */
void attempt_drop(struct attempt *a);

/* Completes the reply, or replaces it by the error for RESULT, and counts the command. */
void attempt_finish(struct attempt *a, enum structure_result result);

/* collection_write for key I of a command that has locked its keys, and may do more afterwards. STATE
 * gets the body's changes. STRUCTURE_REFUSED, without a reply or an effect, if the body has paused.
 * After other failures, their error is the reply. */
enum structure_result attempt_write(const struct resp_call *call, uint32_t i, enum store_type type,
    enum notify_change event, collection_body *body, void *state, size_t size);

/* The same for a read that is known to be short. It never pauses, and counts as a hit or a miss. */
enum structure_result attempt_read(const struct resp_call *call, uint32_t i, enum store_type type,
    collection_body *body, void *state, size_t size);

/* ---------------------------------------------------------------- slices.c */

/* Whether the command of A can be run in slices on its connection. */
bool slices_are_possible(const struct attempt *a);

/* Has that command, whose attempt was dropped, run again in slices. */
void slices_begin(const struct attempt *a);

/* If that is happening now, takes over A with its first STATE, and returns true. */
bool slices_adopt(const struct attempt *a, const void *state);

/* A long write that is no body, because it builds a draft. */
struct slices_task {
	/* Does one slice. Only the last one changes the key and replies; it returns false. */
	bool (*step)(struct slices_task *task);
	void (*free)(struct slices_task *task);
};

/* Like collection_write, for TASK, which it frees. */
void slices_run_task(const struct resp_call *call, struct slices_task *task);

#endif
