/* auth/login_file.h: the file of a client's --user option, whose first line is NAME:PASSWORD. */
#ifndef AUTH_LOGIN_FILE_H
#define AUTH_LOGIN_FILE_H

#include <stdbool.h>

#define LOGIN_TEXT_MAX  512u
#define LOGIN_ERROR_MAX 1024u

struct login_file {
	char name[LOGIN_TEXT_MAX], password[LOGIN_TEXT_MAX]; /* together shorter than one array */
};

/* Reads the file at PATH, the argument of OPTION. On failure, returns false and writes a message to
 * ERROR. */
bool login_file_read(
    struct login_file *login, const char *option, const char *path, char error[LOGIN_ERROR_MAX]);

#endif
