/* cluster/agreement/authority.h: this node's part at an authority outside of the cluster: a store, such as etcd, that keeps the map in place of voters
 * (registry.h says what is asked of it).
 *
 * The agreement asks the store what it asks a voter, and the same rule holds: no map that takes keys from a node is decided while that node may
 * still answer for them.
 *
 *	VOTE_LEASE    --> writes this node's *beat*, if the store has the map of this epoch                         --> VOTE_GRANTED
 *	VOTE_PREPARE  --> the same, and looks whose beats have stopped                                              --> VOTE_PROMISED
 *	VOTE_ACCEPT   --> writes the next map, if the store has that of this epoch, and no beat has come since of a node that loses keys
 *	                                                                                                            --> VOTE_ACCEPTED
 *	                  the store has another map                                                                 --> VOTE_MAP
 *
 * A node may answer for the length of a lease since it has sent its last beat that was written. Who has seen no new one for as long, and a
 * little longer, may take its keys: the store itself sees to it that none has come meanwhile. Clocks are compared nowhere, and the store
 * has no say about time.
 *
 * Each request of a node also demands that its own last beat is still there, and writes a new one. So one that was given up, and may still
 * come to the store, does nothing any more once a later one is done.
 *
 * Another process's beat under this node's key may come from a second process or from a backup. The
 * node then sends nothing for a lease. If the beat has changed by then, the node has been replaced.
 * Otherwise it writes its own beat again, and rewrites the map in the same request. That fails the
 * requests of nodes that have seen the foreign beat and are about to take the keys.
 *
 * To take keys from a node whose beat is foreign, a request compares the beat's value instead of its
 * revision. The beats of a successor then do not delay the failover. If the beat is a predecessor's,
 * the first beat of the map's process changes the value, and the request fails.
 *
 * The store may be away, too. Then nodes go on by each other's word (lease.h), which all of them must give.
 */
#ifndef CLUSTER_AGREEMENT_AUTHORITY_H
#define CLUSTER_AGREEMENT_AUTHORITY_H

#include <stdbool.h>
#include <stdint.h>

#include "cluster/agreement/registry.h"
#include "cluster/agreement/voter.h"

/* In place of the number of a store. */
enum {
	AUTHORITY_NONE,    /* the node has been given none: nodes vote */
	AUTHORITY_UNKNOWN, /* it has not answered yet */
};

/* What stands in the store as the map. */
enum authority_has {
#define AUTHORITY_HAS(symbol, text) AUTHORITY_HAS_##symbol,
#include "cluster/agreement/tbl/authority_has.h"
#undef AUTHORITY_HAS
};

/* The beat of a node of the map, as last seen. */
struct authority_beat {
	uint64_t revision; /* 0 = there was none */
	uint64_t since;    /* it is the same since then; 0 = it has not been looked at */
	uint64_t renewed;  /* when the map's process was last seen to change it; 0 = never */
	/* Its value, if another process than the map's has written it; otherwise empty. */
	char foreign[REGISTRY_COMPARED_MAX];
	bool met; /* the map's process has written a beat, so foreign beats are its successors' */
};

struct authority {
	uint64_t id; /* the number of the store, or one of the above */
	uint64_t node, incarnation, silence, lease;
	uint64_t process; /* its first incarnation */
	uint64_t
	    identity; /* set by the caller: the history that the node's items belong to, or 0 */
	bool
	    begun; /* the store has something of this process: what an earlier one has asked for does nothing any more */
	bool stopped;  /* the process that answers for keys has ended */
	bool replaced; /* another one has been started as this node */
	uint64_t
	    displaced; /* when another process's beat was found in place of its own; 0 = none was */

	/* What the store had when it last answered. */
	enum authority_has has;
	uint64_t map;           /* the revision of the map; 0 = there is none */
	uint64_t digest, epoch; /* of that map, if it is one */
	uint64_t own;           /* the revision of this node's beat; 0 = there is none */
	uint64_t written;       /* when the last beat was sent that was written; 0 = none was */
	uint64_t read;          /* when the beats of others were last read */
	struct authority_beat beats[TOPOLOGY_NODES_MAX]; /* by index in the map */

	/* Questions that wait; LEASE by the time at which it was asked. */
	uint64_t asked;
	struct ballot prepare, accept;
	const struct map *proposal; /* of ACCEPT; valid as long as that is */
	const struct map *skip; /* to be stored in place of the newest map (outage.h); or NULL */

	/* The request under way. */
	enum authority_step {
		AUTHORITY_RESTS,
		AUTHORITY_LOOKS,
		AUTHORITY_BEATS,
		AUTHORITY_DECIDES
	} step;
	uint64_t sent, looked;
	struct ballot ballot; /* of the question that it answers */
	const struct map *at; /* the newest map when it was sent; only compared */
	uint64_t writes;      /* the digest of the map that it writes; 0 = it writes none */
	struct registry_request request;
	/* What it writes: the incarnation, and the first of its process. */
	char beat[REGISTRY_COMPARED_MAX];
};

/* What the store answers to the agreement: these many messages at most. */
#define AUTHORITY_ANSWERS 2u

/* Keys of the store. The keeper adds a list of the nodes for others to read (server/keeper/README.md). */
#define AUTHORITY_KEY_MAP   "map"
#define AUTHORITY_KEY_BEATS "beats/"

/* Begins. GIVEN: the node has been given an authority. */
void authority_begin(
    struct authority *o, uint64_t node, uint64_t incarnation, uint64_t lease, bool given);

/* The process that answers for keys is another one from now on; 0 = it has ended. */
void authority_renew(struct authority *o, uint64_t incarnation);

/* OWN, the voter of this node, has learned a map. BEFORE is the one before; NULL = none. */
void authority_turn(struct authority *o, const struct map *before, const struct map *map);

/* Takes a question of this node: LEASE, PREPARE or ACCEPT. The answer comes by authority_take, or never: then it is asked again. */
void authority_ask(struct authority *o, const struct vote_message *question, uint64_t now);

/* Whether there is something to ask, by the newest map of the agreement, and nothing is under way. */
bool authority_is_due(const struct authority *o, const struct map *map, uint64_t now);

/* Returns the next request, which is valid until it is answered; NULL = there is none yet. Something is due. OWN is this node's voter. ALL: no
 * node of its map knows a newer one. OFTEN: looks at the beats of all others each time. */
const struct registry_request *authority_next(
    struct authority *o, const struct voter *own, bool all, bool often, uint64_t now);

/* Takes the answer to it; NULL = none has come, or none that says anything. Returns how many messages are in ANSWERS. The caller has their maps. */
unsigned authority_take(struct authority *o, const struct voter *own,
    const struct registry_answer *answer, uint64_t now,
    struct vote_message answers[AUTHORITY_ANSWERS]);

/* Whether no beat of the node INDEX of the map has come for so long that others may have its keys. */
bool authority_can_take(const struct authority *o, unsigned index, uint64_t now);

/* Whether the store has answered this process within a lease. */
bool authority_answers(const struct authority *o, uint64_t now);

#endif
