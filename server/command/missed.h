/* server/command/missed.h: changes that have found no item in a shared pool.
 *
 * Another region may have the item, so it must hear of the change. The key's primary calls the functions,
 * and holds no entry. */
#ifndef SERVER_COMMAND_MISSED_H
#define SERVER_COMMAND_MISSED_H

#include "server/core/worker.h"

/* A write of KEY has failed its condition. If KEY has no item and its pool shares values, that counts as a delete. */
void missed_edit(struct worker *w, const struct store_key *key);

/* KEY would have got the expiry AT, as in store_head_expire, or EXPTIME. One in the past counts as a delete. */
void missed_expiry(struct worker *w, const struct store_key *key, uint64_t at);

static inline void
missed_touch(struct worker *w, const struct store_key *key, uint32_t exptime)
{
	missed_expiry(w, key, exptime * UINT64_C(1000));
}

/* While missed_expiry calls command_remove_missing: the milliseconds until AT. Otherwise 0. */
extern _Thread_local uint64_t missed_ttl_ms;

#endif
