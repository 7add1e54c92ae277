/* cluster/backup_reader.h: reads and checks a backup. doc/dev/formats.md is the specification.
 *
 * The reader takes its bytes from a function, front to back, so a pipe will do. It accepts any
 * bytes, and hands out nothing from a block that is not valid as a whole. Its memory is one block
 * for each chunk, and the bytes of one large value. One thread at a time may call it.
 */
#ifndef CLUSTER_BACKUP_READER_H
#define CLUSTER_BACKUP_READER_H

#include "cluster/logfile.h"

enum backup_status {
	BACKUP_OK,
	BACKUP_END, /* the backup is complete, and nothing follows it */
	BACKUP_TRUNCATED,
	BACKUP_DAMAGED,
	BACKUP_TRAILING, /* other bytes follow the end */
	BACKUP_FOREIGN,  /* not a backup */
	BACKUP_JOURNAL,  /* a journal segment */
	BACKUP_NEWER,    /* see head.version */
	BACKUP_NO_MEMORY,
};

/* The flags of the END record. */
enum backup_kind {
	BACKUP_NO_MOMENT,       /* each item was current at some time during the backup */
	BACKUP_PRIMARY_MOMENTS, /* the items of each primary are of one moment */
	BACKUP_ONE_MOMENT,      /* all items are */
	BACKUP_MIXED_RELEASES,  /* PRIMARY_MOMENTS, which can have parts of split writes */
	BACKUP_KINDS
};

/* The value of the END record. BYTES counts keys and values. */
struct backup_totals {
	uint64_t items, bytes;
};

#define BACKUP_TOTALS 16u
void backup_totals_encode(char to[BACKUP_TOTALS], struct backup_totals totals);

/* Reads SIZE bytes to TO. Returns how many it read: fewer only at the end of the input. */
typedef size_t backup_source(void *context, char *to, size_t size);

struct backup_reader {
	struct logfile_head head;
	uint64_t position;           /* of the block that is read next, or that was refused */
	struct backup_totals totals; /* of the chunks so far */
	enum backup_kind kind;       /* after BACKUP_END; an unknown kind promises nothing */

	/* The reader's own. */
	backup_source *source;
	void *context;
	enum backup_status status;
	char *value; /* of the last large item */
	size_t value_capacity;
	char key[LOGFILE_KEY_MAX];
};

/* The items of one block, or one large item. The struct is too large for a stack. */
struct backup_chunk {
	bool is_large; /* the item is in the reader's memory, until the next backup_read */
	struct logfile_record large;
	struct slice records;
	char block[LOGFILE_BLOCK_MAX];
};

/* Reads the head of the file. Call backup_reader_fini whatever the result. */
enum backup_status backup_reader_init(
    struct backup_reader *r, backup_source *source, void *context);
void backup_reader_fini(struct backup_reader *r);

/* Fills CHUNK and returns BACKUP_OK. Any other result is final, and later calls repeat it. */
enum backup_status backup_read(struct backup_reader *r, struct backup_chunk *chunk);

/* Takes the next item off CHUNK, as a PUT with its whole value. Returns false after the last. */
bool backup_chunk_next(struct backup_chunk *chunk, struct logfile_record *item);

#endif
