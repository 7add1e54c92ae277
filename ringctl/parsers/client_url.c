/* ringctl/parsers/client_url.c: see client_url.h. */
#include "ringctl/parsers/client_url.h"

#include <ctype.h>
#include <stdio.h>

#include "auth/users.h"
#include "base/closest.h"
#include "base/config_line.h"
#include "base/host_port.h"
#include "base/number.h"
#include "ringctl/parsers/decode.h"

static bool
has_byte(struct slice text, char byte)
{
	return text.len > 0 && memchr(text.ptr, byte, text.len) != NULL;
}

/* The env files of Docker keep the quotes. */
static struct slice
unquoted(struct slice text)
{
	text = text_trimmed(text);
	if (text.len < 2 || text.ptr[0] != text.ptr[text.len - 1])
		return text;
	if (text.ptr[0] != '"' && text.ptr[0] != '\'')
		return text;
	return slice_of(text.ptr + 1, text.len - 2);
}

bool
client_url_is_meant(struct slice text)
{
	if (text.len == 0 || text.ptr[0] == '/')
		return false;
	return url_has_scheme(text) || has_byte(text, '@') || has_byte(text, '?') ||
	    memmem(text.ptr, text.len, "://", strlen("://")) != NULL;
}

static bool
starts_with_parameter(struct slice text)
{
	while (text.len > 0 && (isalpha((unsigned char)text.ptr[0]) || text.ptr[0] == '_'))
		slice_advance(&text, 1);
	return slice_has_prefix(text, "=");
}

/* Returns the length of TEXT without its query and fragment. A password may have an unescaped '?' or
 * '#', and a parameter an unescaped '@'. */
static size_t
length_before_query(struct slice text)
{
	struct slice rest = text;
	const struct slice front = slice_take_until(&rest, '?');
	const char *at = memrchr(text.ptr, '@', text.len);
	size_t len = at != NULL ? (size_t)(at - text.ptr) : 0;
	struct url url;

	if (starts_with_parameter(rest) && url_parse(front, &url) == NULL)
		return front.len;
	while (len < text.len && text.ptr[len] != '?' && text.ptr[len] != '#')
		len++;
	return len;
}

static const char *
take_text(struct slice value, char *out, size_t size)
{
	struct slice decoded;

	memset(out, 0, size);
	if (!decode_percent(value, out, size - 1, &decoded) || strlen(out) != decoded.len)
		return "a parameter is too long or has an invalid escape; write % as %25";
	return NULL;
}

/* No parameter takes away the TLS of the scheme. */
static const char *
take_tls(struct slice value, struct client_url *c)
{
	char word[16];
	bool on;

	if (!host_copy(word, sizeof(word), value) || !config_parse_bool(word, &on))
		return "the parameters ssl and tls must be true or false";
	c->tls |= on;
	return NULL;
}

static const char *
take_parameter(struct slice value, struct client_url *c)
{
	struct login_file *login = &c->url.login;
	char name[32];

	if (!host_copy(name, sizeof(name), slice_take_until(&value, '=')))
		return NULL;
	if (closest_same_name(name, "username") || closest_same_name(name, "user"))
		return take_text(value, login->name, sizeof(login->name));
	if (closest_same_name(name, "password"))
		return take_text(value, login->password, sizeof(login->password));
	if (closest_same_name(name, "ssl-ca-certs"))
		return take_text(value, c->ca, sizeof(c->ca));
	if (closest_same_name(name, "ssl-certfile"))
		return take_text(value, c->cert, sizeof(c->cert));
	if (closest_same_name(name, "ssl-keyfile"))
		return take_text(value, c->key, sizeof(c->key));
	if (closest_same_name(name, "ssl") || closest_same_name(name, "tls"))
		return take_tls(value, c);
	if (!closest_same_name(name, "db") && !closest_same_name(name, "database"))
		return NULL;
	c->url.has_database = true;
	return number_parse_u32(value, &c->url.database) ? NULL : "the database must be a number";
}

static const char *
complete_login(struct url *url)
{
	struct login_file *login = &url->login;

	if (login->password[0] == '\0') {
		if (url->userinfo.len > 0 && !has_byte(url->userinfo, ':'))
			memcpy(login->password, login->name, sizeof(login->password));
		login->name[0] = '\0';
	}
	if (login->password[0] != '\0' && login->name[0] == '\0')
		(void)snprintf(login->name, sizeof(login->name), USER_DEFAULT);
	if (strchr(login->name, ' ') != NULL)
		return "a user name must not contain spaces";
	if (strlen(login->name) + 1 + strlen(login->password) >= LOGIN_TEXT_MAX)
		return "the user and password are too long";
	return NULL;
}

const char *
client_url_parse(struct slice text, struct client_url *c)
{
	struct slice rest = unquoted(text), query;
	struct slice front = slice_of(rest.ptr, length_before_query(rest));
	const char *why;

	memset(c, 0, sizeof(*c));
	slice_advance(&rest, front.len);
	/* As in redis://host/0/. */
	if (front.len > 1 && front.ptr[front.len - 1] == '/' &&
	    isdigit((unsigned char)front.ptr[front.len - 2]))
		front.len--;
	why = url_parse(front, &c->url);
	c->tls = c->url.tls;
	(void)slice_take_prefix(&rest, "?");
	query = slice_take_until(&rest, '#');
	while (why == NULL && query.len > 0)
		why = take_parameter(slice_take_until(&query, '&'), c);
	return why != NULL ? why : complete_login(&c->url);
}
