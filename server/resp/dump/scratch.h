/* server/resp/dump/scratch.h: the records that writers have copied for a dump.
 *
 * A thread appends them to a file without a name, where the dump can read them in any order. Unlike
 * a backup's spill, the scratch has a small, fixed share of the memory. So a writer that outruns
 * the disk waits for it, and if that takes a second, the scratch fails instead.
 *
 * The thread that has made the scratch calls all functions but scratch_add.
 */
#ifndef SERVER_RESP_DUMP_SCRATCH_H
#define SERVER_RESP_DUMP_SCRATCH_H

#include "base/buffer.h"
#include "server/resp/dump/file.h"

struct scratch;

/* NULL, with errno, on failure. scratch_free takes NULL too; no other call may be running. */
struct scratch *scratch_new(const char *directory, const struct dump_budget *budget);
void scratch_free(struct scratch **scratch);

/* Appends RECORD, and frees it. False if S has failed. Any thread may call it, with a stripe locked. */
bool scratch_add(struct scratch *s, struct buffer *record);

/* Sets *SIZE to the bytes that can be read, which end with a record. If IS_COMPLETE, nothing more
 * is added, and this waits for all records. Returns 0, or the error with which S has failed. */
int scratch_size(struct scratch *s, bool is_complete, uint64_t *size);

/* Replaces the content of TO with LEN bytes from OFFSET on. Returns 0 or an error. */
int scratch_read(struct scratch *s, uint64_t offset, size_t len, struct buffer *to);

/* The bytes before END will not be read again. */
void scratch_release(struct scratch *s, uint64_t end);

#endif
