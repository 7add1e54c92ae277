/* server/resp/hll/value.h: a stored value as a HyperLogLog, and Redis' errors if it is none. */
#ifndef SERVER_RESP_HLL_VALUE_H
#define SERVER_RESP_HLL_VALUE_H

#include "server/resp/hll/hll.h"
#include "server/resp/item.h"

#define HLL_FOREIGN_ERROR "WRONGTYPE Key is not a valid HyperLogLog string value."
#define HLL_CORRUPT_ERROR "INVALIDOBJ Corrupted HLL object detected"

/* Copies the value of S, which was found, to H. Returns an error, or NULL. */
static inline const char *
hll_load(struct hll *h, const struct snapshot *s, const struct target *t)
{
	const size_t size = s->view.size;

	if (s->view.type != STORE_STRING)
		return RESP_WRONG_TYPE;
	h->size = size < HLL_SIZE_MAX ? size : HLL_SIZE_MAX;
	h->scan = (struct hll_scan){0};
	snapshot_copy_start(s, t, (char *)h->bytes, h->size);
	if (hll_encoding_of(h->bytes, size) == HLL_FOREIGN)
		return HLL_FOREIGN_ERROR;
	return size > HLL_SIZE_MAX ? HLL_CORRUPT_ERROR : NULL;
}

/* pfadd.c: raises the HLL_REGISTERS of CALL's first key to RANKS, and replies. With IS_DENSE, the value
 * becomes dense. */
void hll_store_ranks(const struct resp_call *call, const char *ranks, bool is_dense);

#endif
