/* cluster/agreement/note.h: the layout of a node's note in its journal, and a reader for tools.
 * doc/dev/formats.md specifies it, and server/membership/restart/logged.h writes it. Pure. */
#ifndef CLUSTER_AGREEMENT_NOTE_H
#define CLUSTER_AGREEMENT_NOTE_H

#include "cluster/agreement/positions.h"

#define NOTE_FORMAT 1u
#define NOTE_HEAD   16u

/* Flags of a note. */
#define NOTE_HAS_STALE    1u  /* the log still has items that the node had found to be stale */
#define NOTE_HAS_OLD_PEER 2u  /* a peer runs release 0.2.0 or earlier */
#define NOTE_HAS_WINDOW   4u  /* writes were acknowledged before they were synced */
#define NOTE_INCOMPLETE   8u  /* LOGGED_INCOMPLETE, with --durable */
#define NOTE_HAS_REFUSED  16u /* replicate_has_refused, in a durable cluster */

/* In place of the positions' WAITED, which only peers use, and above their FLAGS. */
#define NOTE_IDENTITY_HIGH_AT (NOTE_HEAD + 40u)
#define NOTE_IDENTITY_LOW_AT  (NOTE_HEAD + 52u)

/* The section that ends a note: see server/membership/restart/saved.h. */
#define SAVED_HEAD 48u
enum { SAVED_UNVERIFIED = 1, SAVED_FORGETFUL = 2, SAVED_HALTED = 4 };

struct node_note {
	uint64_t node, identity;
	uint32_t flags;
	bool is_unverified;    /* the node has restarted, and serves no key yet */
	struct slice topology; /* for topology_decode */
	struct positions positions;
};

/* Accepts any BYTES. False if they are no note of this format. */
bool node_note_decode(struct node_note *note, struct slice bytes);

/* Returns the cluster's identity in a note, or 0. It is binding if the topology is durable. */
uint64_t node_note_identity(struct slice bytes);

#endif
