/* server/main/compression.h: the thread that compresses items and trains dictionaries. It is separate
 * from the maintenance thread, which keeps the clock and must not be busy for long. */
#ifndef SERVER_MAIN_COMPRESSION_H
#define SERVER_MAIN_COMPRESSION_H

#include "slab/store.h"

struct compression;

/* Returns NULL if STORE has no use for the thread yet, or if it cannot be started now. */
struct compression *compression_start(struct store *store);

/* *C may be NULL. No other thread may use the store any more. */
void compression_stop(struct compression **c);

#endif
