/* auth/password_file.h: memcached's password files, with one user:password per line. Spaces around
 * either part are ignored. A loaded file never changes, so any thread may use it.
 */
#ifndef AUTH_PASSWORD_FILE_H
#define AUTH_PASSWORD_FILE_H

#include <limits.h>
#include <stdbool.h>
#include <sys/types.h>

#include "base/buffer.h"
#include "base/slice.h"

struct password_file {
	unsigned count;
	uid_t owner;
	struct password_entry *list;
	char realm[HOST_NAME_MAX + 2]; /* for -S, "@" and the host's name; otherwise empty */
};

enum password_match { PASSWORD_NO_USER, PASSWORD_WRONG, PASSWORD_RIGHT };

/* Reads the file of -Y, or with PWDB the file of -S, in which a second ':' ends the password, and
 * NAME@HOST is the same user as NAME if HOST is this host's name. If
 * the file is unreadable or malformed, logs why, leaves FILE empty and returns false. */
bool password_file_init(struct password_file *file, const char *path, bool pwdb);
void password_file_fini(struct password_file *file);

/* The time taken reveals neither whether USER exists nor how much of PASSWORD is right. */
enum password_match password_file_check(
    const struct password_file *file, struct slice user, struct slice password);

/* Appends the name of each user to NAMES, counted and once. */
void password_file_names(const struct password_file *file, struct buffer *names);

#endif
