/* ringctl/commands/users_login.c: keeps the remembered login working when its password changes. See
 * users.h.
 *
 * The nodes accept a password from a users file only once that file has been copied. So the new login
 * waits in FILE.next until `users retire`. */
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

#include "auth/password.h"
#include "ringctl/commands/users.h"

#define NEXT_PATH_MAX (PATH_MAX + sizeof(".next"))

bool
user_has_newest_password(const struct user *user, const char *password)
{
	struct slice list = user->hash, hash, newest = SLICE_LITERAL("");

	while (password_list_take(&list, &hash))
		newest = hash;
	return password_fits(slice_of_string(password), newest);
}

/* Returns ringctl's password if it logs in under the name of USER, and otherwise NULL. */
static const char *
own_password(const struct options *o, const struct user *user)
{
	struct slice login = slice_of_string(o->user != NULL ? user_of(o) : "");

	return slice_equal(slice_take_until(&login, ' '), user->name) ? login.ptr : NULL;
}

static const char *
next_path(const struct options *o, char path[NEXT_PATH_MAX])
{
	(void)snprintf(path, NEXT_PATH_MAX, "%s.next", o->user);
	return path;
}

/* Writes LOGIN to PATH, with the owner and the mode of the --user file. False with errno. */
static bool
save(const struct options *o, const char *path, const struct login_file *login)
{
	char line[2 * LOGIN_TEXT_MAX + 1];
	struct stat model;

	errno = EINVAL;
	if (stat(o->user, &model) != 0 || !S_ISREG(model.st_mode))
		return false;
	(void)snprintf(line, sizeof(line), "%s:%s\n", login->name, login->password);
	return users_file_replace(path, &model, slice_of_string(line));
}

void
own_login_follow(
    const struct user_book *book, const struct user *user, const char *password, json_t *result)
{
	const struct options *o = book->o;
	const char *old = own_password(o, user), *path;
	const bool is_own_cluster = o->users == NULL && o->is_server_remembered;
	char next[NEXT_PATH_MAX];
	struct login_file login;

	if (old == NULL || strcmp(old, password) == 0)
		return;
	/* Another cluster may have a user of the same name. */
	if (!is_own_cluster && !password_fits(slice_of_string(old), user->hash))
		return;
	(void)snprintf(login.name, sizeof(login.name), "%.*s", (int)user->name.len, user->name.ptr);
	(void)snprintf(login.password, sizeof(login.password), "%s", password);
	user_set(login.name, login.password);
	path = o->users != NULL ? next_path(o, next) : o->user;
	if (!o->is_user_remembered)
		(void)fprintf(stderr, "ringctl: put the new password into %s\n", o->user);
	else if (save(o, path, &login))
		(void)json_object_set_new(result, "login_file", json_of(slice_of_string(path)));
	else
		(void)fprintf(stderr,
		    "ringctl: warning: cannot write %s: %s. Put the new password there yourself\n",
		    path, strerror(errno));
}

void
own_login_prepare_retiring(const struct user_book *book, const struct user *user, json_t *result)
{
	const struct options *o = book->o;
	const char *password = own_password(o, user);
	char next[NEXT_PATH_MAX], error[LOGIN_ERROR_MAX];
	struct login_file login;

	if (password == NULL || user_has_newest_password(user, password) ||
	    !password_fits(slice_of_string(password), user->hash))
		return;
	if (o->is_user_remembered && login_file_read(&login, "--user", next_path(o, next), error) &&
	    user_has_newest_password(user, login.password)) {
		if (!save(o, o->user, &login))
			die(STATUS_USAGE, "cannot write %s: %s; nothing was changed", o->user,
			    strerror(errno));
		(void)unlink(next);
		(void)json_object_set_new(result, "login_file", json_of(slice_of_string(o->user)));
	} else if (!o->force) {
		die(STATUS_REFUSED,
		    "ringctl itself logs in with an old password of %.*s. Put the new one into %s first, or use --force",
		    (int)user->name.len, user->name.ptr, o->user);
	}
}
