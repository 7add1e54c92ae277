/* server/exec/moment/spill.h: the items that writers have copied for a backup, until its client reads.
 *
 * They are *records* of bytes, in no order. A few MiB stay in memory, and a thread moves the rest to a
 * file without a name. A caller that outruns the disk is slowed down, but never waits for it. If
 * neither has room, the spill *fails*, and frees both.
 */
#ifndef SERVER_EXEC_MOMENT_SPILL_H
#define SERVER_EXEC_MOMENT_SPILL_H

#include "base/buffer.h"

struct spill;

/* While the disk is slow or full, the records may take MEMORY_MAX bytes, besides the largest. NULL if
 * memory is out. spill_free takes NULL too; no other call may be running. With ENCRYPTS, the file
 * is unreadable without the memory of this process. */
struct spill *spill_new(const char *directory, size_t memory_max, bool encrypts);
void spill_free(struct spill **spill);

/* Add a record; the second also frees it. False if S has failed. Any thread, with a stripe locked. */
bool spill_add(struct spill *s, struct slice record);
bool spill_move(struct spill *s, struct buffer *record);

enum spill_result { SPILL_TAKEN, SPILL_EMPTY, SPILL_ON_DISK, SPILL_FAILED };

/* Moves some whole records to RECORDS, which owns no memory. After SPILL_ON_DISK, ask again soon. */
enum spill_result spill_take(struct spill *s, struct buffer *records);

#endif
