/* ringctl/replay/target.h: a Redis connection to the target, through any of its nodes.
 *
 * A node that is merely silent could still execute what it has received, so the connection moves to
 * another node only after it was closed. A silence of --wait seconds ends the program, and so does
 * a refused login or permission. One thread at a time uses a target.
 */
#ifndef RINGCTL_REPLAY_TARGET_H
#define RINGCTL_REPLAY_TARGET_H

#include "base/number.h"
#include "ringctl/fleet.h"
#include "ringctl/resp_session.h"

#define TARGET_RUN_ID_MAX 64u

struct target {
	struct fleet fleet;
	struct session session;
	unsigned replicas;     /* that can confirm a write */
	unsigned highest_db;   /* the highest above 15 that the target has accepted, or 0 */
	bool may_have_lost;    /* it has no replicas, and another process answers than before */
	bool is_before_0_5;    /* the release of the node that answers */
	uint64_t last_used_ms; /* monotonic */
	char run_id[TARGET_RUN_ID_MAX];
};

/* Connects, or dies. O must outlive T. */
void replay_target_init(struct target *t, const struct options *o);
void replay_target_fini(struct target *t);

/* Makes sure that the connection is open. No reply may be outstanding. */
void target_prepare(struct target *t);

/* Reads the topology again, after a write was not confirmed. */
void target_refresh(struct target *t);

/* Appends SELECT to B, which may be t->session.output: the next read sends that. */
void target_encode_select(struct buffer *b, unsigned db);

/* Read one element, or skip the elements of an array. False if the connection has broken. */
bool target_read(struct target *t, struct session_reply *reply);
bool target_skip(struct target *t, const struct session_reply *reply);

/* Sends a command that may be repeated, in database DB, until its reply is no error. Returns the
 * first element of that reply, and dies after --wait seconds. */
struct session_reply target_call(
    struct target *t, unsigned db, const struct slice *argv, uint32_t argc);

/* One call of SCAN, or of HSCAN without values unless HASH is NULL. Replaces the contents of NAMES
 * with counted names (base/buffer.h). Returns the next cursor. */
uint64_t target_scan(
    struct target *t, unsigned db, const struct slice *hash, uint64_t cursor, struct buffer *names);

#endif
