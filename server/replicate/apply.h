/* server/replicate/apply.h: applies the records that a peer sends to this node's store. All calls
 * are the worker's thread's. */
#ifndef SERVER_REPLICATE_APPLY_H
#define SERVER_REPLICATE_APPLY_H

#include <stdbool.h>
#include <stdint.h>

#include "cluster/frame.h"
#include "items/loader.h"
#include "server/replicate/record.h"

struct replica_session;
struct replicate;

/* A long value that arrives in pieces. */
struct assembly {
	struct item_parts parts;
	bool refused; /* there was no memory for the last value that began */
};

/* A DATA frame (stream.h) has come. False where it breaks the protocol; the records before
 * the fault are applied. */
bool apply_data(struct replica_session *session, const struct frame *frame);

/* Reports to the peer have these numbers (edits/wire.h). */
enum apply_result {
	APPLY_DONE,     /* this node has the change or a later one, or need not have it */
	APPLY_MISSING,  /* the edit did not fit, so the item has to be copied */
	APPLY_OUTDATED, /* the record is from an earlier topology, and may have been ignored */
	APPLY_REFUSED,  /* this node will not store the item */
	APPLY_BEHIND,   /* as APPLY_MISSING, but an older string stays until the copy comes */
	APPLY_NO_ROOM, /* as APPLY_REFUSED, but the write does not fail: see shortfall_delays_writes */
	APPLY_NO_SOURCE, /* only in reports: see edits/move.h */
};

/* Applies a record of an edit log as if it had come in the frame ORIGIN. A RECORD_SLICE links
 * DRAFT, which stays the caller's. KEY is that of the record, or NULL if it is not hashed yet. */
enum apply_result apply_logged(struct replica_session *session, const struct frame *origin,
    const struct record *record, const struct store_key *key, struct structure *draft);

/* Frees the values that are under way. */
void assemblies_abort(struct replica_session *session);

/* KEY is deleted, as far as its items have a sequence number up to SEQNO: leaves a
 * tombstone, and removes the item if it is not newer. True where it did. */
bool apply_delete(struct replicate *r, const struct store_key *key, uint64_t seqno);

/* Removes the item of KEY if its sequence number is at most SEQNO, and returns whether it did. The
 * tombstone, if not 0, covers only the versions up to DELETED, so the item may come again. */
bool apply_drop(struct replicate *r, const struct store_key *key, uint64_t seqno, uint64_t deleted);

#endif
