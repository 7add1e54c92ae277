/* slab/locks/loan.h: lets code that reads from a store read an item that is kept elsewhere.
 *
 * While a thread has a loan, store_read_begin and a structure_open for reading find the loan in place
 * of the key's item. All other functions ignore it, including store_enter.
 */
#ifndef SLAB_LOCKS_LOAN_H
#define SLAB_LOCKS_LOAN_H

#include "slab/store.h"

struct store_loan {
	uint64_t hash; /* of the key */

	/* It has no item and no pin. VALUE is the tail of a long key, and then a string of any size or
	 * the valid entries of a packed structure. */
	struct store_view view;
	uint32_t count; /* of those entries */
};

/* The calling thread's loan, or NULL. The lender sets and clears it. */
extern _Thread_local const struct store_loan *store_lent __attribute__((tls_model("local-exec")));

static inline bool
store_is_lent(const struct store_key *key)
{
	return unlikely(store_lent != NULL) && store_lent->hash == key->hash;
}

#endif
