/* ringctl/backup/item_reader.h: parses the reply to `backup` after its first line (doc/dev/statistics-and-json.md).
 *
 * One thread at a time uses a reader. t/fuzz/fuzz_backup_reply.c is its fuzzer.
 */
#ifndef RINGCTL_BACKUP_ITEM_READER_H
#define RINGCTL_BACKUP_ITEM_READER_H

#include "cluster/logfile.h"
#include "ringctl/backup/parts.h"
#include "ringctl/session.h"

struct item_reader {
	struct session *session; /* the caller sets it, and zeroes the rest */

	/* What has arrived of the values that do not come in one ITEM. */
	struct buffer leads;
	struct parts parts;
	struct buffer joined; /* the last item that was made of parts */
};

enum item_reader_result {
	ITEM_READER_ITEM,
	ITEM_READER_END,    /* of a complete reply */
	ITEM_READER_LINE,   /* another line, such as an error */
	ITEM_READER_FAILED, /* the session is closed, and has the reason */
};

/* Sets ITEM or LINE, whose bytes are valid until the next call. Only an item permits another call. */
enum item_reader_result item_reader_next(
    struct item_reader *r, struct logfile_record *item, struct slice *line);
void item_reader_fini(struct item_reader *r);

/* Takes "WORD N1 N2 ...", with COUNT numbers, off the front of LINE. */
bool backup_line_take(struct slice *line, struct slice word, uint64_t *numbers, unsigned count);

#endif
