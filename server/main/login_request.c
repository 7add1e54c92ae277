/* server/main/login_request.c: see login_request.h. */
#include "server/main/login_request.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/param.h>
#include <sys/stat.h>

#include "auth/password.h"
#include "auth/users.h"
#include "base/closest.h"
#include "base/redis_words.h"
#include "server/main/named_option.h"
#include "server/main/options.h"
#include "server/settings/settings_error.h"

struct search {
	const char *option;
	bool is_own_file; /* it has a line "redis-conf" */

	/* Redis starts a relative include at DIRECTORY, and --config at the including file. */
	bool includes_as_redis;
	char directory[PATH_MAX];
};

/* ---------------------------------------------------------------- Redis' directives */

/* A command line that no shell has read may have "--user memcache >>/var/log/memcached". */
static bool
is_password_rule(const char *rule)
{
	return rule[0] == '>' && rule[1] != '\0' && strchr(">/&", rule[1]) == NULL;
}

/* WORDS follow "user". Here that is also the account to run as, which has no rules. */
static bool
user_asks(char *const *words, size_t count)
{
	bool is_on = false, needs_password = true;

	for (size_t i = 1; i < count; i++) {
		if (is_password_rule(words[i]) || strcasecmp(words[i], "off") == 0)
			return true;
		is_on |= strcasecmp(words[i], "on") == 0;
		needs_password &= strcasecmp(words[i], PASSWORD_ANY) != 0;
	}
	if (count > 1 && strcmp(words[0], USER_DEFAULT) == 0)
		return needs_password || !is_on;
	return is_on;
}

static bool
user_line_asks(char *value)
{
	struct redis_words words;
	bool asks;

	(void)redis_words_split(&words, value, false);
	asks = user_asks(words.list, words.count);
	free(words.list);
	return asks;
}

/* VALUE is NULL if it looks like a comment. */
static bool
directive_asks(const char *name, char *value)
{
	if (closest_same_name(name, "requirepass") || closest_same_name(name, "aclfile"))
		return value == NULL || value[0] != '\0';
	if (value == NULL)
		return false;
	if (closest_same_name(name, "tls-auth-clients"))
		return strcasecmp(value, "yes") == 0;
	return closest_same_name(name, "user") && user_line_asks(value);
}

/* ---------------------------------------------------------------- the server's own options */

/* Frees S. */
static bool
settings_ask(struct settings *s)
{
	const bool asks =
	    settings_asks_password(s) || s->http_token != NULL || s->ssl_verify_mode >= 2;

	settings_fini(s);
	return asks;
}

static bool
option_asks(const char *name, char *value)
{
	char ignored[SETTINGS_ERROR_MAX];
	struct settings s;

	settings_init(&s);
	(void)named_option_set(&s, name, value, ignored);
	return settings_ask(&s);
}

/* Whether the option in WORDS[0] asks. Each is parsed alone, so that a wrong one hides no other. */
static bool
word_asks(char *const *words, size_t count)
{
	char program[] = "", ignored[SETTINGS_ERROR_MAX], name[64];
	char *argv[] = {program, words[0], count > 1 ? words[1] : NULL, NULL};
	const size_t len = strcspn(words[0], "=");
	struct settings s;

	if (words[0][0] != '-')
		return false;
	(void)snprintf(name, sizeof(name), "%.*s", (int)len, words[0]);
	if (strcasecmp(name, "--user") == 0)
		return user_asks(words + 1, count - 1);
	if (directive_asks(
		name + strspn(name, "-"), words[0][len] == '=' ? words[0] + len + 1 : argv[2]))
		return true;
	settings_init(&s);
	(void)options_parse_words(&s, count > 1 ? 3 : 2, argv, ignored);
	return settings_ask(&s);
}

static bool
words_ask(const struct config_line *line)
{
	for (int i = 1; i < line->argc; i++)
		if (word_asks(line->argv + i, (size_t)(line->argc - i)))
			return true;
	return false;
}

/* ---------------------------------------------------------------- lines */

/* As config_line_parse(), but it accepts what only Redis has: a name in quotes, and #HASH in a user
 * line. It also skips a typographic dash, and a byte-order mark between two joined files. */
static void
parse_line(struct config_line *line, char *text)
{
	while (byte_is_space(*text) || byte_is_quote(*text) || (unsigned char)*text >= 0x80)
		text++;
	for (char *mark = strchr(text, '#'); mark != NULL; mark = strchr(mark + 1, '#'))
		if (mark > text && strspn(mark + 1, "0123456789abcdef") == PASSWORD_SHA256_LEN)
			*mark = '>';
	(void)config_line_parse(line, text);
	if (line->name != NULL)
		line->name[strcspn(line->name, "\"'")] = '\0';
}

/* Returns the option that reads a file with LINE, if LINE asks for a login. */
static const char *
option_for(struct config_line *line)
{
	struct config_line inner;

	if (line->name == NULL)
		return words_ask(line) ? "--config" : NULL;
	if (directive_asks(line->name, line->value))
		return "--redis-conf";
	if (option_asks(line->name, line->value))
		return "--config";
	if (line->value == NULL || line->value[0] != '-')
		return NULL;
	/* As in OPTIONS="-S" of /etc/sysconfig/memcached. */
	(void)config_line_parse(&inner, line->value);
	return words_ask(&inner) ? "--config" : NULL;
}

bool
login_request_in_line(const char *text)
{
	char *copy = strdup(text);
	struct config_line line;
	bool asks;

	if (copy == NULL)
		return true;
	parse_line(&line, copy);
	asks = option_for(&line) != NULL;
	explicit_bzero(copy, strlen(text));
	free(copy);
	return asks;
}

/* ---------------------------------------------------------------- files */

/* Whether TEXT has only colons and numbers that are as short as a port. */
static bool
has_only_ports(const char *text)
{
	while (*text == ':')
		text += 1 + MIN(strspn(text + 1, "0123456789"), strlen("65535"));
	return *text == '\0';
}

/* Whether TEXT is "user:password", and neither a comment, "option:value", a URL nor
 * "host:port". */
static bool
is_password_entry(const char *text)
{
	const size_t len = strcspn(text, ": \t=#;");
	char name[USER_TEXT_MAX + 1];

	if (len == 0 || text[0] == '-' || text[len] != ':' || byte_is_space(text[len + 1]) ||
	    text[len + 1] == '/')
		return false;
	(void)snprintf(name, sizeof(name), "%.*s", (int)len, text);
	return named_option_find(name) == SETTING_COUNT && !has_only_ports(text + len);
}

static bool
is_users_entry(const struct config_line *line)
{
	struct slice value = slice_of_string(line->value != NULL ? line->value : "");

	return slice_has_prefix(value, "scrypt:") || slice_has_prefix(value, "sha256:");
}

/* Notes what LINE says about other files. False if memory is out. */
static bool
follow(struct search *s, const struct config_line *line, const char *file, char **include)
{
	char *directory;

	if (line->name == NULL || line->value == NULL || line->value[0] == '\0')
		return true;
	if (closest_same_name(line->name, "dir")) {
		if ((directory = config_file_resolve(s->directory, line->value)) == NULL)
			return false;
		(void)snprintf(s->directory, sizeof(s->directory), "%s/", directory);
		free(directory);
		return true;
	}
	if (closest_same_name(line->name, "redis-conf"))
		s->is_own_file = true;
	else if (!closest_same_name(line->name, "include"))
		return true;
	*include = config_file_resolve(s->includes_as_redis ? s->directory : file, line->value);
	return *include != NULL;
}

static bool
visit_line(void *search, char *text, struct config_place place, char **include, char *problem)
{
	struct search *s = search;
	const bool has_password = is_password_entry(text);
	struct config_line line;

	parse_line(&line, text);
	if (!follow(s, &line, place.path, include))
		return fail(problem, "out of memory");
	s->option = is_users_entry(&line) ? "--users" : option_for(&line);
	if (s->option == NULL && has_password)
		s->option = "--auth-file";
	return s->option == NULL || fail(problem, "this line asks for a login");
}

static bool
search_file(struct login_request *r, const char *path, bool includes_as_redis)
{
	struct search s = {.includes_as_redis = includes_as_redis};
	const bool is_clear = config_file_read_text(path, visit_line, &s, r->reason);

	r->option = s.option != NULL && s.is_own_file ? "--config" : s.option;
	return is_clear;
}

bool
login_request_rule_out(struct login_request *r, const char *path)
{
	struct stat info;
	bool is_clear;

	*r = (struct login_request){0};
	if (strcmp(path, "/dev/null") == 0)
		return true;
	/* A pipe or a terminal could block. */
	if (stat(path, &info) == 0 && !S_ISREG(info.st_mode))
		return fail(r->reason, "%.300s is not a regular file", path);
	is_clear = search_file(r, path, true);
	if (r->option != NULL)
		return false;
	is_clear |= search_file(r, path, false);
	return is_clear && r->option == NULL;
}
