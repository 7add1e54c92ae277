/* base/config_file.h: reads a configuration file and the files that it includes.
 *
 * config_line.h has the syntax, and text_file.h the accepted encodings. "include PATH" reads
 * another file in place of the line. A relative PATH starts at the directory of the including
 * file. Its last part may have wildcards: the matching files, if any, are read in byte order.
 * Any thread. */
#ifndef BASE_CONFIG_FILE_H
#define BASE_CONFIG_FILE_H

#include <stdbool.h>

#include "base/config_line.h"
#include "base/slice.h"

/* Limits of a file together with its includes. */
#define CONFIG_BYTES_MAX   (1u << 20)
#define CONFIG_OPTIONS_MAX 4096u /* lines that are not comments */
#define CONFIG_FILES_MAX   256u
#define CONFIG_DEPTH_MAX   16u

/* Room for a visitor's message, and for that message behind a file name and a line number. */
#define CONFIG_PROBLEM_MAX 512
#define CONFIG_ERROR_MAX   1024

struct config_place {
	const char *path;
	unsigned line;
};

/* Takes one line, which has a name or words, and may change its strings. The arguments live during
 * the call. To refuse the line, returns false with the reason in PROBLEM. */
typedef bool config_visitor(
    void *context, struct config_line *line, struct config_place place, char *problem);

/* Calls VISIT for each line of PATH in order. Stops at the first error, and returns false with
 * "FILE:LINE: reason" in ERROR. PATH itself may be a pipe; included files must be regular. */
bool config_file_read(const char *path, config_visitor *visit, void *context, char *error);

/* The same for another syntax: VISIT gets each line that is not blank as TEXT. To include files, it
 * sets *INCLUDE to a path from malloc, which the reader frees. */
typedef bool config_text_visitor(
    void *context, char *text, struct config_place place, char **include, char *problem);
bool config_file_read_text(
    const char *path, config_text_visitor *visit, void *context, char *error);

/* The same for TEXT, which has NAME in places and errors. */
bool config_file_read_memory(
    const char *name, struct slice text, config_text_visitor *visit, void *context, char *error);

/* Returns PATH, which the configuration file FILE mentions, with FILE's directory in front if PATH
 * is relative. The caller frees the result. NULL if memory is out. */
char *config_file_resolve(const char *file, const char *path);

/* Writes to PROBLEM that PATH cannot be read because of ERRNUM, and suggests a similar file name
 * if PATH does not exist. Returns false. */
bool config_file_unreadable(const char *path, int errnum, char *problem);

#endif
