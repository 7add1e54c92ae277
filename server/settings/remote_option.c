/* server/settings/remote_option.c: see remote_option.h. No message repeats a value that could be a
 * password in the wrong place. */
#include "server/settings/remote_option.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "base/buffer.h"
#include "base/config_file.h"
#include "base/host_port.h"

#define QUOTED_MAX 60u
#define QUOTED(s)  (int)((s).len < QUOTED_MAX ? (s).len : QUOTED_MAX), (s).len > 0 ? (s).ptr : ""

/* The first settings are those of enum remote_file. */
enum { WORD_SERVERS = REMOTE_FILES, WORD_TLS, WORD_TLS_NAME, WORDS };

static const char *const words[WORDS] = {"user", "ca", "cert", "key", "servers", "tls", "tls-name"};

const char *
remote_file_name(enum remote_file file)
{
	return words[file];
}

/* R is NULL if the remote has no name yet. */
__attribute__((format(printf, 3, 4))) static bool
refuse(char *error, const struct remote *r, const char *format, ...)
{
	const int len = r != NULL ? snprintf(error, REMOTE_ERROR_SIZE, "remote %s: ", r->name) : 0;
	va_list args;

	va_start(args, format);
	(void)vsnprintf(error + len, REMOTE_ERROR_SIZE - (size_t)len, format, args);
	va_end(args);
	for (char *c = error; *c != '\0'; c++)
		if (*c < ' ' || *c > '~')
			*c = '?';
	return false;
}

static bool
has_byte(struct slice s, char c)
{
	return s.len > 0 && memchr(s.ptr, c, s.len) != NULL;
}

static bool
is_word(struct slice s, const char *word)
{
	return s.len == strlen(word) && strncasecmp(s.ptr, word, s.len) == 0;
}

/* `follow` gives a meaning to "none" and "default". */
bool
remote_name_check(const char *what, struct slice name, char error[REMOTE_ERROR_SIZE])
{
	char ignored[QUOTA_ERROR_SIZE];

	if (!quota_name_check(name, ignored))
		return refuse(error, NULL,
		    "%s: expected the name of a region, with 1 to %u letters, digits, '_' or '-'",
		    what, QUOTA_NAME_MAX);
	return (!is_word(name, "none") && !is_word(name, "default")) ||
	    refuse(error, NULL, "%s: a region cannot be called \"%.*s\"", what, QUOTED(name));
}

/* ---------------------------------------------------------------- parsing */

static bool
is_separator(char c)
{
	return c == ',' || byte_is_space(c);
}

/* The word is empty at the end of TEXT. Separators within quotes are a part of it. */
static struct slice
take_word(struct slice *text)
{
	struct slice word;
	char quote = '\0';

	while (text->len > 0 && is_separator(*text->ptr))
		slice_advance(text, 1);
	for (word = slice_of(text->ptr, 0); word.len < text->len; word.len++) {
		const char c = word.ptr[word.len];

		if (quote == '\0' && is_separator(c))
			break;
		if (c == quote)
			quote = '\0';
		else if (quote == '\0' && byte_is_quote(c))
			quote = c;
	}
	if (word.len > 0)
		slice_advance(text, word.len);
	return word;
}

static bool
is_host(struct slice host)
{
	if (has_byte(host, ':'))
		return host_is_ipv6(host);
	for (size_t i = 0; i < host.len; i++) {
		const unsigned char c = (unsigned char)host.ptr[i];

		if (!(c < 0x80 && isalnum(c)) && c != '_' && (i == 0 || (c != '.' && c != '-')))
			return false;
	}
	return host.len > 0;
}

static bool
add_server(struct remote *r, struct slice text, char *error)
{
	const struct host_port split = host_port_split(text);
	struct remote_server server = {.port = REMOTE_DEFAULT_PORT};

	if (has_byte(text, '@') || has_byte(text, '/'))
		return refuse(error, r,
		    "a server is HOST or HOST:PORT, not a URL; put the login into the file of user=");
	if (split.form == HOST_AMBIGUOUS || !is_host(split.host) ||
	    !host_copy(server.host, sizeof(server.host), split.host) ||
	    (split.has_port && !host_port_number(split.port, &server.port)))
		return refuse(error, r,
		    "\"%.*s\" is not a server; write HOST, HOST:PORT or [IPv6]:PORT", QUOTED(text));
	if (r->server_count == REMOTE_SERVERS_MAX)
		return refuse(error, r, "at most %u servers can be listed", REMOTE_SERVERS_MAX);
	r->servers[r->server_count++] = server;
	return true;
}

static bool
add_servers(struct remote *r, struct slice text, char *error)
{
	for (struct slice one; (one = take_word(&text)).len > 0;)
		if (!add_server(r, one, error))
			return false;
	return true;
}

static bool
set_path(struct remote *r, enum remote_file file, struct slice text, char *error)
{
	size_t len = 0;

	if (file == REMOTE_LOGIN && has_byte(text, ':'))
		return refuse(error, r,
		    "user= specifies a file that contains user:password; in its path, write a colon as %%3A");
	for (size_t i = 0; i < text.len; i++) {
		char c = text.ptr[i];

		if (c == '%' && i + 2 < text.len && isxdigit((unsigned char)text.ptr[i + 1]) &&
		    isxdigit((unsigned char)text.ptr[i + 2])) {
			c = (char)strtoul(
			    (char[]){text.ptr[i + 1], text.ptr[i + 2], '\0'}, NULL, 16);
			i += 2;
		}
		if (c == '\0' || len == REMOTE_PATH_SIZE - 1)
			return refuse(
			    error, r, "the path of %s= is too long or has a NUL", words[file]);
		r->files[file][len++] = c;
	}
	return true;
}

static bool
set_value(struct remote *r, unsigned word, struct slice value, char *error)
{
	char text[8];

	switch (word) {
	case WORD_SERVERS:
		return add_servers(r, value, error);
	case WORD_TLS:
		return (host_copy(text, sizeof(text), value) &&
			   config_parse_bool(text, &r->uses_tls)) ||
		    refuse(error, r, "tls must be yes or no");
	case WORD_TLS_NAME:
		return (is_host(value) && host_copy(r->tls_name, sizeof(r->tls_name), value)) ||
		    refuse(error, r, "tls-name must be a host name or an address");
	default:
		return set_path(r, (enum remote_file)word, value, error);
	}
}

/* Returns WORDS if no setting has that NAME. */
static unsigned
find_setting(struct slice name)
{
	unsigned word = 0;

	while (word < WORDS && !is_word(name, words[word]))
		word++;
	return word;
}

/* TEXT is NAME=VALUE. Sets *WORD to its setting, and adds that to the bits of *SEEN. */
static bool
apply_setting(struct remote *r, struct slice text, unsigned *word, unsigned *seen, char *error)
{
	const struct slice name = slice_take_until(&text, '=');

	*word = find_setting(name);
	if (*word == WORDS && name.len > 0)
		return refuse(error, r,
		    "unknown setting \"%.*s\"; the settings are: servers user ca cert key tls tls-name",
		    QUOTED(name));
	if (text.len > 0 && byte_is_quote(*text.ptr)) {
		if (text.len < 2 || text.ptr[text.len - 1] != *text.ptr)
			return refuse(error, r, "a value lacks its closing quote");
		text = slice_of(text.ptr + 1, text.len - 2);
	}
	if (*word == WORDS || text.len == 0)
		return refuse(error, r, "expected %s=VALUE, without spaces",
		    *word < WORDS ? words[*word] : "NAME");
	if (*word != WORD_SERVERS && (*seen & 1u << *word))
		return refuse(error, r, "%s is given twice", words[*word]);
	*seen |= 1u << *word;
	return set_value(r, *word, text, error);
}

static bool
check(const struct remote *r, unsigned seen, char *error)
{
	static const unsigned of_tls[] = {REMOTE_CA, REMOTE_CERT, REMOTE_KEY, WORD_TLS_NAME};

	if (r->server_count == 0)
		return refuse(error, r, "servers= is required, with client ports of that region");
	for (size_t i = 0; i < sizeof(of_tls) / sizeof(of_tls[0]); i++)
		if (!r->uses_tls && (seen & 1u << of_tls[i]))
			return refuse(error, r, "%s= cannot be used with tls=no", words[of_tls[i]]);
	return r->files[REMOTE_KEY][0] == '\0' || r->files[REMOTE_CERT][0] != '\0' ||
	    refuse(error, r, "key= requires cert=");
}

bool
remote_parse(struct remote *r, struct slice text, char error[REMOTE_ERROR_SIZE])
{
	struct slice next = take_word(&text);
	unsigned word = WORDS, seen = 0;

	memset(r, 0, sizeof(*r));
	r->uses_tls = true;
	if (has_byte(text, '\0'))
		return refuse(error, NULL, "remote: the value has a NUL byte");
	if (!remote_name_check("remote", next, error))
		return false;
	memcpy(r->name, next.ptr, next.len);
	while ((next = take_word(&text)).len > 0) {
		/* Otherwise "servers=e1 tls no" would list three hosts. */
		if (has_byte(next, '=') || find_setting(next) < WORDS) {
			if (!apply_setting(r, next, &word, &seen, error))
				return false;
		} else if (word != WORD_SERVERS) {
			return refuse(error, r,
			    "expected NAME=VALUE without spaces, such as servers=HOST:PORT; put quotes around a path with spaces");
		} else if (!add_server(r, next, error)) {
			return false;
		}
	}
	return check(r, seen, error);
}

/* ---------------------------------------------------------------- lists */

bool
remote_list_next(struct slice *list, struct remote *r)
{
	char error[REMOTE_ERROR_SIZE];

	return list->len > 0 && remote_parse(r, slice_take_until(list, ';'), error);
}

struct slice
remote_list_next_name(struct slice *list)
{
	struct slice one = slice_take_until(list, ';');

	return take_word(&one);
}

bool
remote_equal(const struct remote *a, const struct remote *b)
{
	for (unsigned i = 0; i < a->server_count && i < b->server_count; i++)
		if (strcmp(a->servers[i].host, b->servers[i].host) != 0 ||
		    a->servers[i].port != b->servers[i].port)
			return false;
	for (unsigned file = 0; file < REMOTE_FILES; file++)
		if (strcmp(a->files[file], b->files[file]) != 0)
			return false;
	return strcmp(a->name, b->name) == 0 && a->server_count == b->server_count &&
	    a->uses_tls == b->uses_tls && strcmp(a->tls_name, b->tls_name) == 0;
}

static void
print_path(struct buffer *to, const char *path)
{
	for (const unsigned char *c = (const unsigned char *)path; *c != '\0'; c++)
		buffer_printf(
		    to, (*c < 0x80 && isalnum(*c)) || strchr("_-./@+~", *c) ? "%c" : "%%%02X", *c);
}

static void
print(struct buffer *to, const struct remote *r)
{
	buffer_printf(to, "%s%s", to->len > 0 ? ";" : "", r->name);
	for (unsigned i = 0; i < r->server_count; i++) {
		const bool is_ipv6 = strchr(r->servers[i].host, ':') != NULL;

		buffer_printf(to, ",%s%s%s%s:%u", i == 0 ? "servers=" : "", is_ipv6 ? "[" : "",
		    r->servers[i].host, is_ipv6 ? "]" : "", r->servers[i].port);
	}
	for (unsigned file = 0; file < REMOTE_FILES; file++) {
		if (r->files[file][0] != '\0')
			buffer_printf(to, ",%s=", words[file]);
		print_path(to, r->files[file]);
	}
	if (!r->uses_tls)
		buffer_printf(to, ",tls=no");
	if (r->tls_name[0] != '\0')
		buffer_printf(to, ",tls-name=%s", r->tls_name);
}

static bool
resolve_paths(struct remote *r, const char *base, char *error)
{
	for (unsigned file = 0; file < REMOTE_FILES && base != NULL; file++) {
		char *path;
		bool fits;

		if (r->files[file][0] == '\0')
			continue;
		if ((path = config_file_resolve(base, r->files[file])) == NULL)
			return refuse(error, NULL, "out of memory");
		fits =
		    snprintf(r->files[file], REMOTE_PATH_SIZE, "%s", path) < (int)REMOTE_PATH_SIZE;
		free(path);
		if (!fits)
			return refuse(error, r, "the path of %s= is too long", words[file]);
	}
	return true;
}

static bool
is_new(const struct buffer *list, const struct remote *r, char *error)
{
	unsigned count = 0;

	for (struct slice rest = buffer_bytes(list); rest.len > 0; count++)
		if (slice_is(remote_list_next_name(&rest), r->name))
			return refuse(
			    error, r, "it is given twice; put all its settings on one line");
	return count < REMOTES_MAX || refuse(error, r, "the limit is %u remotes", REMOTES_MAX);
}

static bool
append_all(struct buffer *to, const char *text, const char *base, char *error)
{
	struct remote r;

	for (struct slice rest = slice_of_string(text != NULL ? text : ""); rest.len > 0;) {
		struct slice one = slice_take_until(&rest, ';'), probe = one;

		if (take_word(&probe).len == 0)
			continue;
		if (!remote_parse(&r, one, error) || !resolve_paths(&r, base, error) ||
		    !is_new(to, &r, error))
			return false;
		print(to, &r);
	}
	return true;
}

char *
remote_list_join(
    const char *list, const char *more, const char *base, char error[REMOTE_ERROR_SIZE])
{
	struct buffer all = {0};
	char *text = NULL;

	if (append_all(&all, list, base, error) && append_all(&all, more, base, error) &&
	    (all.failed || all.len == 0 || (text = strndup(all.data, all.len)) == NULL))
		(void)refuse(error, NULL,
		    all.len == 0 && !all.failed ? "remote requires a value" : "out of memory");
	buffer_fini(&all);
	return text;
}
