/* server/journal/unsynced.h: the changes that take memory until their sync. Any thread. */
#ifndef SERVER_JOURNAL_UNSYNCED_H
#define SERVER_JOURNAL_UNSYNCED_H

#include "server/journal/impl.h"

/* The bytes that take memory in the buffer, or as dirty pages. */
static inline uint64_t
journal_unsynced(const struct journal *j)
{
	const uint64_t on_disk = load_acquire(&j->on_disk);

	return load_relaxed(&j->buffer.head) - on_disk;
}

/* A sync begins after so many bytes at the latest. */
static inline uint64_t
journal_sync_bytes(const struct journal *j)
{
	const uint64_t quarter = j->options.unsynced_max / 4, most = UINT64_C(4) << 20;

	return j->options.has_sparse_buffer && quarter > most ? most : quarter;
}

#endif
