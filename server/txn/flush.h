/* server/txn/flush.h: a flush amid a transaction. It is a write that no branch sees. */
#ifndef SERVER_TXN_FLUSH_H
#define SERVER_TXN_FLUSH_H

#include <stdbool.h>

struct txn;

/* Makes T half-done (server/core/barrier.h) until its end. If false, the caller waits with
 * key_wait_delay, and asks again. The worker of T calls this. */
bool txn_admit_flush(struct txn *t);

#endif
