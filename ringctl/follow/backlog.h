/* ringctl/follow/backlog.h: what a primary has sent, and the target has not received yet.
 *
 * A primary keeps in its own memory what a replica does not read, and drops the replica at
 * client-output-buffer-limit. So the link reads at once, and queues the bytes here: in a ring of
 * chunks in an unlinked file in $TMPDIR. One thread puts chunks, and one takes them.
 */
#ifndef RINGCTL_FOLLOW_BACKLOG_H
#define RINGCTL_FOLLOW_BACKLOG_H

#include <stdint.h>

#include "base/buffer.h"

#define BACKLOG_LIMIT_MIN (UINT64_C(2) << 20)

struct chunk {
	enum chunk_kind {
		CHUNK_RESTART, /* has no bytes: a new snapshot follows */
		CHUNK_SNAPSHOT,
		CHUNK_STREAM,
	} kind;
	uint32_t len;
	uint64_t received_ms;        /* monotonic */
	uint64_t generation, offset; /* of the snapshot, in CHUNK_RESTART */
};

struct backlog;

/* The file grows to at most LIMIT bytes. Each function dies if the file fails. */
struct backlog *backlog_new(uint64_t limit);
void backlog_free(struct backlog **b);

/* Returns false if there is no room. CHUNK_RESTART replaces all chunks. A snapshot gets only half of
 * the room, so that the stream has the rest while the snapshot loads. */
bool backlog_put(struct backlog *b, const struct chunk *chunk, const char *bytes);

/* Waits up to WAIT_MS for a chunk, and appends its bytes to TO. */
bool backlog_take(struct backlog *b, unsigned wait_ms, struct chunk *chunk, struct buffer *to);

bool backlog_is_empty(struct backlog *b);

#endif
