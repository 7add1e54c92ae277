/* server/journal/reader.h: reads the blocks of one segment. */
#ifndef SERVER_JOURNAL_READER_H
#define SERVER_JOURNAL_READER_H

#include "cluster/logfile.h"
#include "server/journal/disk.h"

struct reader {
	struct journal_disk *disk;
	uint64_t id;
	char *bytes;

	int fd;
	uint32_t number;
	uint32_t end;         /* nothing from here on is read */
	uint32_t first, have; /* BYTES holds HAVE bytes from the offset FIRST on */
	bool failed;          /* an I/O error hides the rest of the segment */
};

/* ID is the log's. False if memory is out. */
bool reader_init(struct reader *r, struct journal_disk *disk, uint64_t id);
void reader_fini(struct reader *r);

/* Turns to another segment, which is read up to LIMIT, or to its end if LIMIT is 0. */
void reader_open(struct reader *r, uint32_t number, uint32_t limit);
void reader_close(struct reader *r);

/* Reads the block at *OFFSET and moves *OFFSET to its end. False if no valid block is there. The
 * payload is valid until the next call. */
bool reader_next(struct reader *r, uint32_t *offset, struct logfile_block *block);

/* Moves *OFFSET on to the first valid block from there on. False if there is none. */
bool reader_seek(struct reader *r, uint32_t *offset);

#endif
