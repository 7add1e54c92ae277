/* server/resp/dump/file.h: a growing file that takes little page cache, and spares the journal's
 * space. One thread uses a file, and it may block.
 */
#ifndef SERVER_RESP_DUMP_FILE_H
#define SERVER_RESP_DUMP_FILE_H

#include <stdint.h>
#include <sys/types.h>

#include "base/slice.h"

/* An error of this directory is an errno, or one of these. */
enum {
	DUMP_NO_ROOM = -1, /* beside the journal */
	DUMP_TOO_SLOW = -2,
	DUMP_NO_MOMENT = -3,
	DUMP_FLASH_LOST = -4,
	DUMP_CANCELLED = -5,
};

const char *dump_error_text(int error);

/* What the files of one dump may take. */
struct dump_budget {
	uint64_t window;  /* bytes of page cache for each file */
	dev_t device;     /* of the journal */
	uint64_t reserve; /* atomic: the bytes that stay free there */
};

struct dump_file {
	int fd; /* -1 = none */
	const struct dump_budget *budget;
	uint64_t size;
	uint64_t clean;  /* the bytes before this offset are not in the page cache */
	uint64_t kicked; /* those before this one are on their way to the disk */
	bool is_beside_journal;
};

/* FD is an empty file, which the caller closes. */
void dump_file_init(struct dump_file *f, int fd, const struct dump_budget *budget);

/* These return 0 or an error. The first one checks that BYTES more would spare the journal. */
int dump_file_check_room(const struct dump_file *f, uint64_t bytes);
int dump_file_append(struct dump_file *f, struct slice bytes);
int dump_file_truncate(struct dump_file *f, uint64_t size);
int dump_file_sync(struct dump_file *f);

/* The bytes before END will not be read again. Frees their space if the file system can. */
void dump_file_discard(struct dump_file *f, uint64_t end);

#endif
