/* auth/login_file.c: see login_file.h. */
#include "auth/login_file.h"

#include <stdio.h>
#include <string.h>

#include "base/text_file.h"

#define FILE_MAX 65536u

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
