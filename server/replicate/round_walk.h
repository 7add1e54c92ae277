/* server/replicate/round_walk.h: a resync's walk over the items that this node shares with the peer.
 *
 * A round makes two passes on the node's shared walk (shared_walk.h): for its digests, and to list
 * the partitions that differ. Any worker does the visits, with round_walk_run. The session's worker
 * makes all other calls.
 */
#ifndef SERVER_REPLICATE_ROUND_WALK_H
#define SERVER_REPLICATE_ROUND_WALK_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "cluster/digest.h"
#include "server/replicate/shared_walk.h"

struct lacks_round;
struct replica_session;
struct replicate_worker;
struct round_pass;

enum pass_kind {
	PASS_DIGESTS,
	PASS_ITEMS,        /* of some partitions, with this node's trust (compare_add_trust) */
	PASS_CHANGED_KEYS, /* the recorded keys (partial/partial.h), each after its length in a byte */
	PASS_CHANGED_ITEMS, /* like PASS_ITEMS, for those keys */
};

/* Zeroed but for SESSION, it is before its first pass. */
struct round_walk {
	struct replica_session *session;
	struct round_pass *pass;   /* NULL = none has begun, or it is complete */
	struct walk_block *blocks; /* listed items that were not read yet */
	size_t at;                 /* bytes of the first block that were */
	enum pass_kind kind;
	bool is_complete; /* all items are visited */
	bool has_omitted; /* memory was out for some listed items */
	bool has_turn;
};

/* Begins a pass of ROUND. Only PASS_ITEMS reads PARTS. False if memory is out. */
bool round_walk_begin(struct round_walk *walk, const struct lacks_round *round, enum pass_kind kind,
    uint64_t seed, const struct digest_set *parts);

/* Gives up the pass, if there is one. WALK is ready for the next, and keeps its turn. */
void round_walk_reset(struct round_walk *walk);

static inline bool
round_walk_has_begun(const struct round_walk *walk)
{
	return walk->pass != NULL || walk->is_complete;
}

/* The session's worker has taken a new placement. */
void round_walk_follow(const struct round_walk *walk);

/* Whether one of the next two functions has something new to return. */
bool round_walk_has_news(const struct round_walk *walk);

/* Whether the digests are complete. The first call that finds them so writes them to DIGEST. */
bool round_walk_read_digest(struct round_walk *walk, struct digest *digest);

/* Moves whole items, as in a LIST frame, or keys to TO, and returns their bytes. It stops once it has
 * WANTED bytes, so TO needs room for one item more. */
size_t round_walk_read_list(struct round_walk *walk, char *to, size_t wanted);

/* Whether the pass is complete, and all its items were read. */
static inline bool
round_walk_is_done(const struct round_walk *walk)
{
	return walk->is_complete && walk->blocks == NULL;
}

/* Two nodes often begin a round with each other at the same time. If a node listed its items in both
 * at once, the peer would ask for them twice. So a walk takes its turn before it lists; false means
 * that another has it. Every walk that may have taken it must end it. A walk needs only the peer's
 * answers to finish, and the peer gives those whoever has the turn, so no two walks deadlock. */
bool round_walk_take_turn(struct round_walk *walk);
bool round_walk_awaits_turn(const struct round_walk *walk);
void round_walk_end_turn(struct round_walk *walk);

/* ---------------------------------------------------------------- any worker */

/* Visits spans for the passes of KIND of all sessions of this node, until the time UNTIL on the transport's
 * clock. True if it has stopped only because of that time. */
bool round_walk_run(struct replicate_worker *w, enum walk_kind kind, uint64_t until);

#endif
