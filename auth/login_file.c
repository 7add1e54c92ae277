/* auth/login_file.c: see login_file.h. */
#include "auth/login_file.h"

#include <stdio.h>
#include <string.h>

#include "auth/password.h"
#include "base/log.h"
#include "base/text_file.h"

#define FILE_MAX 65536u

bool
login_ends_in_space(struct slice password)
{
	return password.len > 0 && memchr(" \t", password.ptr[password.len - 1], 2) != NULL;
}

static bool
split(struct slice line, struct login_file *login)
{
	const char *colon = memchr(line.ptr, ':', line.len);
	size_t name_len;

	if (colon == NULL || line.len >= LOGIN_TEXT_MAX)
		return false;
	name_len = (size_t)(colon - line.ptr);
	memset(login, 0, sizeof(*login));
	memcpy(login->name, line.ptr, name_len);
	memcpy(login->password, colon + 1, line.len - name_len - 1);
	return true;
}

bool
login_file_read(
    struct login_file *login, const char *option, const char *path, char error[LOGIN_ERROR_MAX])
{
	struct text_file file;
	struct slice line;
	const int code = text_file_init(&file, path, FILE_MAX);
	const bool ok = code == 0 && text_file_line(&file, &line) && split(line, login);

	if (code != 0)
		(void)snprintf(error, LOGIN_ERROR_MAX, "cannot read the %s file %s: %s", option,
		    path, strerror(code));
	else if (!ok)
		(void)snprintf(error, LOGIN_ERROR_MAX,
		    "the %s file %s must start with a NAME:PASSWORD line", option, path);
	text_file_fini(&file);
	return ok;
}

static struct slice
without_line_ends(struct slice text)
{
	while (text.len > 0 && (text.ptr[text.len - 1] == '\n' || text.ptr[text.len - 1] == '\r'))
		text.len--;
	return text;
}

/* Returns what is wrong with PASSWORD, or NULL. */
static const char *
check_password(struct slice password)
{
	if (password.len == 0)
		return "the file is empty";
	if (password.len > USER_TEXT_MAX)
		return "the password is longer than 255 bytes";
	if (memchr(password.ptr, '\0', password.len) != NULL)
		return "the password contains a zero byte, which SASL clients cannot send";
	return NULL;
}

/* On success, FILE needs text_file_fini. */
static bool
open_password(struct text_file *file, const char *path, char *error, size_t size)
{
	const int code = text_file_init(file, path, FILE_MAX);
	const char *wrong =
	    code != 0 ? strerror(code) : check_password(without_line_ends(file->text));

	if (wrong == NULL)
		return true;
	(void)snprintf(error, size, "cannot use --password-file %s: %s", path, wrong);
	text_file_fini(file);
	return false;
}

bool
login_file_read_password(struct login_file *login, const char *path, char error[LOGIN_ERROR_MAX])
{
	struct text_file file;

	if (!open_password(&file, path, error, LOGIN_ERROR_MAX))
		return false;
	*login = (struct login_file){.name = USER_DEFAULT};
	memcpy(login->password, file.text.ptr, without_line_ends(file.text).len);
	text_file_fini(&file);
	return true;
}

bool
login_file_read_users(struct users *users, const char *path, char error[USERS_ERROR_MAX])
{
	char bare[PASSWORD_SHA256_LEN + 1], whole[PASSWORD_SHA256_LEN + 1];
	char line[PASSWORD_HASH_MAX];
	struct text_file file;

	if (!open_password(&file, path, error, USERS_ERROR_MAX))
		return false;
	if (login_ends_in_space(without_line_ends(file.text)))
		log_warn("--password-file %s: " LOGIN_ENDS_IN_SPACE, path);
	password_sha256(without_line_ends(file.text), bare);
	password_sha256(file.text, whole);
	text_file_fini(&file);
	if (strcmp(bare, whole) == 0)
		(void)snprintf(line, sizeof(line), USER_DEFAULT " sha256:%s all", bare);
	else
		(void)snprintf(
		    line, sizeof(line), USER_DEFAULT " sha256:%s,sha256:%s all", bare, whole);
	if (!users_init_text(users, slice_of_string(line), error))
		return false;
	users->is_acl = true;
	return true;
}
