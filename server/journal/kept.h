/* server/journal/kept.h: whether a load would have the values before a position, for WAITAOF.
 *
 * Unless the journal is strict, journal_synced only promises that no stale value returns. Any
 * thread may call these functions, and none waits for the disk.
 */
#ifndef SERVER_JOURNAL_KEPT_H
#define SERVER_JOURNAL_KEPT_H

#include <stdbool.h>
#include <stdint.h>

struct journal;

/* While a value is saved, a sync begins at least once a second, and may take as long again. */
#define SAVING_US UINT64_C(2000000)

/* False if J is NULL, or logs only keys. */
bool journal_keeps_values(const struct journal *j);

/* The caller has called journal_hurry. This asks for any further sync or snapshot that is needed. */
bool journal_has_kept(struct journal *j, uint64_t position);

/* The same for any journal. Unless it keeps values, the caller has called journal_snapshot. */
bool journal_has_values(struct journal *j, uint64_t position);

/* Whether journal_synced waits for the rest of a large value, while the saver copies it or the disk
 * keeps syncing its parts. That delay is no fault of the disk. J may be NULL. Any thread. */
bool journal_is_saving(const struct journal *j);

/* Whether the saver advances in a long step, such as the copy of a huge element. It may hold the lock
 * of a stripe. J may be NULL. Any thread. */
bool journal_is_copying(const struct journal *j);

/* The bytes by which the log of the present items can still grow. The thread has joined the store. */
uint64_t journal_space_needed(struct journal *j);

#endif
