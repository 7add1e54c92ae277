/* server/keeper/etcd_login.c: see etcd_login.h. */
#include "server/keeper/etcd_login.h"

#include <jansson.h>
#include <stdio.h>
#include <string.h>

#include "base/text_file.h"

#define FILE_MAX ((size_t)16 << 10)

static char *
refuse(char error[ETCD_ERROR_MAX], const char *file, const char *why)
{
	(void)snprintf(error, ETCD_ERROR_MAX, "cannot use the etcd login file %s: %s", file, why);
	return NULL;
}

/* Makes the body of LINE. */
static char *
request_of(struct slice line, const char *file, char error[ETCD_ERROR_MAX])
{
	const char *colon = memchr(line.ptr, ':', line.len);
	size_t user = colon != NULL ? (size_t)(colon - line.ptr) : 0;
	json_t *body;
	char *text;

	if (user == 0 || user + 1 == line.len)
		return refuse(error, file, "expected user:password");
	body = json_pack(
	    "{s:s%, s:s%}", "name", line.ptr, user, "password", colon + 1, line.len - user - 1);
	text = body != NULL ? json_dumps(body, JSON_COMPACT) : NULL;
	json_decref(body);
	return text != NULL ? text : refuse(error, file, "the file is not UTF-8 text");
}

char *
etcd_login_request(const char *file, char error[ETCD_ERROR_MAX])
{
	struct text_file f;
	struct slice line, more;
	int status = text_file_init(&f, file, FILE_MAX);
	char *body;

	if (status != 0)
		body = refuse(error, file, strerror(status));
	else if (!text_file_line(&f, &line))
		body = refuse(error, file, "the file is empty");
	else if (text_file_line(&f, &more))
		body = refuse(error, file, "the file has more than one line");
	else
		body = request_of(text_trimmed(line), file, error);
	text_file_fini(&f);
	return body;
}

bool
etcd_login_take(struct etcd_login *l, struct slice body)
{
	json_t *all = json_loadb(body.ptr, body.len, 0, NULL);
	const char *token = json_string_value(json_object_get(all, "token"));
	bool good = token != NULL && token[0] != '\0' && strlen(token) <= ETCD_TOKEN_MAX;

	for (const char *p = token; good && *p != '\0'; p++)
		good = *p > ' ' && *p <= '~';
	if (good)
		memcpy(l->token, token, strlen(token) + 1);
	json_decref(all);
	return good;
}
