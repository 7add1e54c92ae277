/* base/text_file.h: small text files as people and their editors save them.
 *
 * The same text gives the same lines, whether it was saved with or without a byte-order mark, as UTF-8 or as UTF-16, with
 * lines that end as on Unix ("\n"), Windows ("\r\n") or old Macs ("\r"), with or without an end of the last one. A file that is
 * no text, such as a random secret, stays as it is, byte for byte.
 *
 * Any thread; each struct text_file belongs to one.
 */
#ifndef BASE_TEXT_FILE_H
#define BASE_TEXT_FILE_H

#include <stdbool.h>
#include <stddef.h>
#include <sys/stat.h>

#include "base/slice.h"

struct text_file {
	struct slice
	    text; /* all of it, in UTF-8, without a byte-order mark; valid until text_file_fini */
	struct stat stat; /* of the file that was read: its owner, its mode */
	unsigned line;    /* the number of the line that text_file_line gave last, from 1 */
	/* for text_file.c alone */
	char *bytes; /* the memory of TEXT, SIZE bytes */
	size_t size;
	struct slice rest; /* the lines to come */
	char line_end;
};

/* Reads the file at PATH, which has LIMIT bytes at most. Returns 0, or an errno: EFBIG where it is longer. F needs
 * text_file_fini in either case. */
int text_file_init(struct text_file *f, const char *path, size_t limit);

/* The same for what is left to read from FD, and for TEXT in UTF-8, which must outlive F. */
int text_file_init_fd(struct text_file *f, int fd, size_t limit);
void text_file_init_text(struct text_file *f, struct slice text);

/* Clears the memory, since the text may be a secret. */
void text_file_fini(struct text_file *f);

/* Gives the next line that has more than blanks, without its end but with its blanks: F->line is its number. False where none is
 * left. */
bool text_file_line(struct text_file *f, struct slice *line);

/* S without spaces, tabs and ends of lines at its ends. */
struct slice text_trimmed(struct slice s);

#endif
