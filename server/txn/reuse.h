/* server/txn/reuse.h: one struct txn for one transaction after the other, which saves its allocations.
 * The worker that has made it calls all functions. */
#ifndef SERVER_TXN_REUSE_H
#define SERVER_TXN_REUSE_H

#include "server/txn/txn.h"

/* Like txn_free, but T keeps a few KiB. Only the functions below and txn_free may follow. */
void txn_retire(struct txn *t);

/* About how much that is. */
size_t txn_kept_bytes(const struct txn *t);

/* The inner connection on which T has executed steps, and will again; or NULL. */
struct conn *txn_kept_conn(const struct txn *t);

/* Makes T, which is retired, a new transaction of C, with the same operations and context. */
void txn_renew(struct txn *t, struct conn *c);

#endif
