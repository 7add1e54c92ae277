/* server/main/redis_conf/arguments.h: turns Redis' arguments into lines of a redis.conf.
 *
 * Called as redis-server or valkey-server, the program has only Redis' syntax. Under any other name,
 * its own options come first, and directives are picked from between them. The main thread only. */
#ifndef SERVER_MAIN_REDIS_CONF_ARGUMENTS_H
#define SERVER_MAIN_REDIS_CONF_ARGUMENTS_H

#include <stdbool.h>

#include "base/buffer.h"

/* Zeroed, it has no arguments. */
struct redis_arguments {
	struct buffer lines; /* a directive that starts in argument N is on line N */
	struct buffer input; /* what standard input had */
	unsigned line_ends;  /* in LINES */
	const char *file;    /* one of the arguments, or NULL */

	/* The first directive that can be nothing else, or "". */
	char directive[64];

	/* The program's name and the remaining arguments, for options_parse(). */
	char **own;
	int own_count;

	/* The arguments that have passwords. */
	char **secrets;
	int secret_count;

	bool is_redis_server; /* Redis' syntax and defaults apply */
	bool is_called_valkey;
	bool is_in_image;
	bool wants_input;
};

/* Sorts ARGV, which must outlive A. No I/O. False if memory is out. A needs redis_arguments_fini()
 * in either case, which leaves it zeroed. */
bool redis_arguments_init(struct redis_arguments *a, int argc, char **argv);
void redis_arguments_fini(struct redis_arguments *a);

/* Answers redis-server's --version and --help, and reads standard input for its "-". False if the
 * process should exit with *STATUS. */
bool redis_arguments_prepare(struct redis_arguments *a, char **argv, int *status);

/* Overwrites the passwords in ARGV, which ps shows to every user. */
void redis_arguments_hide_secrets(const struct redis_arguments *a);

static inline bool
redis_arguments_exist(const struct redis_arguments *a)
{
	return a->is_redis_server || a->file != NULL || a->lines.len > 0;
}

#endif
