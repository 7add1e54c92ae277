/* server/forward/loading.h: a request that has come back to this node waits for values from flash.
 *
 * It runs on an inner connection, which cannot wait. So it stays among the retries, and is retried as
 * soon as its values are loaded. Only its worker calls these functions.
 */
#ifndef SERVER_FORWARD_LOADING_H
#define SERVER_FORWARD_LOADING_H

#include "server/forward/request.h"

/* Follows forward_retry_later. Does nothing unless one of the N KEYS, of which only the hashes count,
 * has a stub. With LOCKS_ITSELF, the keys are released before the retry. */
void loading_begin(struct forward *f, const struct store_key *keys, unsigned n, bool locks_itself);

/* F has LOADING, and leaves the retries. */
void loading_cancel(struct forward *f);

#endif
