/* auth/login_file.h: files with one login in plain text. The first line of a client's --user file
 * is NAME:PASSWORD. All of a --password-file is the password of the user "default". */
#ifndef AUTH_LOGIN_FILE_H
#define AUTH_LOGIN_FILE_H

#include <stdbool.h>

#include "auth/users.h"

#define LOGIN_TEXT_MAX  512u
#define LOGIN_ERROR_MAX 1024u

struct login_file {
	char name[LOGIN_TEXT_MAX], password[LOGIN_TEXT_MAX]; /* together shorter than one array */
};

#define LOGIN_ENDS_IN_SPACE                                                                        \
	"the password ends in a space, which clients must send too; remove the space unless it is meant"

/* Whether PASSWORD deserves the warning above. A tab counts as a space. */
bool login_ends_in_space(struct slice password);

/* Reads the file at PATH, the argument of OPTION. On failure, returns false and writes a message to
 * ERROR. */
bool login_file_read(
    struct login_file *login, const char *option, const char *path, char error[LOGIN_ERROR_MAX]);

/* The same for a --password-file. Line ends after the password are left out. */
bool login_file_read_password(
    struct login_file *login, const char *path, char error[LOGIN_ERROR_MAX]);

/* Makes the server's only user of a --password-file, as Redis' requirepass does. The password is also
 * accepted with the file's line ends, which a client gets if it reads the same Kubernetes Secret.
 * On success, USERS needs users_fini. */
bool login_file_read_users(struct users *users, const char *path, char error[USERS_ERROR_MAX]);

#endif
