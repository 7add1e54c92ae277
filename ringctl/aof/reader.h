/* ringctl/aof/reader.h: reads the commands of an append-only file.
 *
 *	*2\r\n$3\r\nDEL\r\n$1\r\nk\r\n      a command
 *	#TS:1700000000\r\n                  an annotation, which is skipped
 *
 * The reader accepts any bytes, and pulls them through a callback. Its memory is at most a few times
 * that of the largest command, and never follows a length that the file merely claims.
 */
#ifndef RINGCTL_AOF_READER_H
#define RINGCTL_AOF_READER_H

#include <sys/types.h>

#include "base/buffer.h"

enum aof_result {
	AOF_COMMAND,
	AOF_END,
	AOF_TRUNCATED, /* the file ends inside the command at OFFSET */
	AOF_ERROR,     /* at OFFSET, for the reason WHY */
};

/* It begins zeroed, except for READ, CONTEXT, OFFSET and RENAMED. */
struct aof_reader {
	ssize_t (*read)(void *context, char *to, size_t most); /* like read(2) */
	void *context;
	uint64_t offset; /* in the file, behind the last command */

	/* Lines of the form "COMMAND NAME". Redis logs a command under the name from rename-command, and
	 * the reader restores the original one. */
	struct slice renamed;

	/* The last command, which is valid until the next call. */
	const struct slice *argv;
	uint32_t argc;
	const char *why;

	/* The reader's own. */
	struct buffer bytes, words;
	size_t at;
	bool has_ended;
};

/* Any result but AOF_COMMAND is final. */
enum aof_result aof_next(struct aof_reader *r);

void aof_reader_fini(struct aof_reader *r);

#endif
