/* slab/strings/concat.h: append and prepend (concat.c).
 */
#ifndef SLAB_STRINGS_CONCAT_H
#define SLAB_STRINGS_CONCAT_H

#include "slab/store.h"

/* Puts the value of PENDING behind or before the present one, as PUT->mode says; results as of
 * store_put. PENDING stays the caller's. The caller holds no lock. */
enum store_result concat_put(struct store *st, const struct store_key *key,
    struct store_pending *pending, const struct store_put *put, uint64_t *version);

/* A string that is to be copied without its lock: pinned or copied. */
struct old_value {
	struct store_view view;
	uint64_t seqno;
	char copy[STORE_COMPRESSED_MAX];
};

/* Takes the string under KEY, if it has the version that PUT asks for. Results as of store_put,
 * and STORE_BUSY for a stub. */
enum store_result old_value_take(struct store *st, const struct store_key *key,
    const struct store_put *put, struct old_value *old);
void old_value_release(struct store *st, struct old_value *old);

/* store_pending_write of all of OLD. */
enum store_result old_value_write(
    struct store *st, struct store_pending *to, const struct old_value *old);

#endif
