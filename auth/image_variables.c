/* auth/image_variables.c: see image_variables.h. */
#include "auth/image_variables.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/text_file.h"

#define FILE_MAX 65536u

const struct image image_of_memcached = {"MEMCACHED_PASSWORD", NULL, "MEMCACHED_USERNAME", false};
const struct image image_of_redis = {"REDIS_PASSWORD", "REDIS_ACLFILE", NULL, true};
const struct image image_of_valkey = {"VALKEY_PASSWORD", "VALKEY_ACLFILE", NULL, true};

bool
image_is_running(void)
{
	return getenv(IMAGE_DATA_VARIABLE) != NULL;
}

struct image_variable
image_variable_find(const char *name)
{
	struct image_variable v = {.value = ""};
	const char *value;

	if (name == NULL)
		return v;
	(void)snprintf(v.name, sizeof(v.name), "%s_FILE", name);
	value = getenv(v.name);
	v.is_file = value != NULL && value[0] != '\0';
	if (!v.is_file) {
		(void)snprintf(v.name, sizeof(v.name), "%s", name);
		value = getenv(name);
	}
	if (value != NULL)
		v.value = value;
	return v;
}

/* Blank lines at the end go too, but spaces at the end of the value's own line stay. */
static char *
copy_without_line_ends(struct slice text)
{
	for (size_t at = text.len; at > 0 && byte_is_space(text.ptr[at - 1]); at--)
		if (text.ptr[at - 1] == '\r' || text.ptr[at - 1] == '\n')
			text.len = at - 1;
	return strndup(text.len > 0 ? text.ptr : "", text.len);
}

char *
image_variable_read(const struct image_variable *v, char error[IMAGE_ERROR_MAX])
{
	const char *wrong = NULL;
	struct text_file file;
	char *text = NULL;
	int errnum;

	(void)snprintf(error, IMAGE_ERROR_MAX, "out of memory");
	if (!v->is_file)
		return copy_without_line_ends(slice_of_string(v->value));
	if ((errnum = text_file_init(&file, v->value, FILE_MAX)) != 0)
		wrong = strerror(errnum);
	else if (file.text.len > 0 && memchr(file.text.ptr, '\0', file.text.len) != NULL)
		wrong = "it has a zero byte; save it as UTF-8";
	else
		text = copy_without_line_ends(file.text);
	text_file_fini(&file);
	if (wrong != NULL)
		(void)snprintf(
		    error, IMAGE_ERROR_MAX, "%s: cannot read %.300s: %s", v->name, v->value, wrong);
	return text;
}
