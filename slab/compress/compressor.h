/* slab/compress/compressor.h: decides which items are compressed, and trains the dictionaries.
 *
 * It acts on the pools whose `compress` setting is on, or unset while store_options.compress is on.
 * store_maintenance notices those settings. The store's owner then runs compressor_slice in a thread
 * of its own. Until that thread has set a waker, as during the load of a journal, writers run the
 * slices that cannot wait.
 */
#ifndef SLAB_COMPRESS_COMPRESSOR_H
#define SLAB_COMPRESS_COMPRESSOR_H

#include "slab/store.h"

/* Whether any pool has ever had compression on. Slices and wakers require that. */
bool compressor_exists(const struct store *st);

/* Works for about a millisecond, or trains a dictionary as a paused thread. Returns the milliseconds
 * until the next call. The thread has joined and holds nothing of the store. */
unsigned compressor_slice(struct store *st);

/* Wakes the thread that calls compressor_slice. With IS_LATE, the caller is a writer that is about to
 * fill a pool before its first dictionary: the waker should also delay it by some microseconds. */
typedef void compressor_waker(void *context, bool is_late);

/* As store_waker_set. */
void compressor_waker_set(struct store *st, compressor_waker *wake, void *context);

/* Since the store was made. */
struct compressor_counters {
	uint64_t compressions, by_writers;
	uint64_t rejections; /* values that did not shrink enough */
	uint64_t expansions; /* hot items that became plain again */
	uint64_t trainings;
};

/* Sums over all pools. */
struct compressor_stats {
	uint64_t items, stored_bytes, plain_bytes;
	uint64_t dictionaries, dictionary_bytes;
	struct compressor_counters n;
};

struct compressor_stats compressor_stats(const struct store *st);

#endif
