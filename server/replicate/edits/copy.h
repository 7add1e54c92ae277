/* server/replicate/edits/copy.h: carries out the jobs of an outgoing session, for sender.c. */
#ifndef SERVER_REPLICATE_EDITS_COPY_H
#define SERVER_REPLICATE_EDITS_COPY_H

#include "server/replicate/state.h"

/* Returns in how many microseconds a job can continue, or UINT32_MAX. */
uint32_t copy_rest(const struct replica_session *session, uint64_t now);

/* Makes messages of jobs: about BYTES for each class, and at least a slice. */
void copy_send(struct replica_session *session, size_t bytes, uint64_t now);

/* EDIT becomes a message. Returns whether the peer has a draft that it applies to. */
bool copy_follow(struct replica_session *session, const struct record *edit);

/* The peer has no memory for KEY. */
void copy_cancel(struct replica_session *session, const struct store_key *key, bool fails_writes);

#endif
