/* server/main/stray.c: see stray.h. */
#include "server/main/stray.h"

#include <ctype.h>
#include <errno.h>
#include <fnmatch.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "auth/image_variables.h"
#include "base/text_file.h"
#include "server/main/login_request.h"

#define EITHER_SPELLING "; write --redis-conf=%s for a file of Redis, or --config=%s"

static bool
matches(const char *word, const char *pattern)
{
	return fnmatch(pattern, word, FNM_EXTMATCH | FNM_CASEFOLD) == 0;
}

static bool
is_named_as_configuration(const char *word)
{
	return matches(word, "*.@(conf*|cfg|cnf|acl|ini)");
}

/* Addresses, as in 10.0.0.0/8 and a:6379/7379, are no paths. Commands for other images begin
 * with programs that this one lacks. */
static bool
may_name_configuration(const char *word)
{
	if (is_named_as_configuration(word))
		return true;
	if (isdigit((unsigned char)word[0]) || matches(word, "*@(:*|.sh|bin/memcached)"))
		return false;
	return strchr(word, '/') != NULL;
}

/* Whether PATH is a program, a dump or a large log. Text in UTF-16 has only single zero bytes. */
static bool
has_other_data(const char *path)
{
	struct text_file file;
	const int errnum = text_file_init(&file, path, CONFIG_BYTES_MAX);
	const bool is_binary =
	    errnum == 0 && memmem(file.text.ptr, file.text.len, "\0\0", 2) != NULL;

	text_file_fini(&file);
	return errnum == EFBIG || is_binary;
}

/* Whether WORD must be searched for a login. The container image has no memcached.conf, but accepts
 * the commands that mention one. */
static bool
is_file(const char *word)
{
	struct stat info;

	if (matches(word, "*.log"))
		return false;
	if (stat(word, &info) != 0) {
		if (errno == ENOENT && matches(word, "*memcached.conf") && image_is_running())
			return false;
		return may_name_configuration(word) || lstat(word, &info) == 0;
	}
	if (!S_ISREG(info.st_mode))
		return may_name_configuration(word);
	return is_named_as_configuration(word) || !has_other_data(word);
}

/* systemd passes ">> /var/log/memcached 2>&1" on as arguments. */
static bool
is_redirection(char *const *words, int at)
{
	return matches(words[at], "?([0-9&])>*") ||
	    (at > 0 && matches(words[at - 1], "?([0-9&])+(>)"));
}

/* As in "redis-server - <redis.conf". A terminal or /dev/null has no configuration. */
static bool
names_input(const char *word)
{
	struct stat info;

	return strcmp(word, "-") == 0 && fstat(STDIN_FILENO, &info) == 0 && !S_ISCHR(info.st_mode);
}

static bool
check_file(const char *word)
{
	const char *path = names_input(word) ? "/dev/stdin" : word;
	struct login_request request;

	if (!is_file(path) || login_request_rule_out(&request, path))
		return true;
	(void)fprintf(stderr, "cannot use the argument \"%s\": %s", word, request.reason);
	if (request.option != NULL)
		(void)fprintf(stderr, "; write %s=%s\n", request.option, path);
	else
		(void)fprintf(stderr, EITHER_SPELLING "\n", path, path);
	return false;
}

/* WORDS may be an option that has lost its dashes, or that follows "--". Its value is not shown. */
static bool
check_words(char *const *words, int count)
{
	const int name_len = (int)strcspn(words[0] + strspn(words[0], " \t"), " \t=:");
	char line[1024] = "";

	for (int i = 0; i < count; i++)
		(void)snprintf(line + strlen(line), sizeof(line) - strlen(line), "%s ",
		    i > 0 && words[i][0] == '-' ? "''" : words[i]);
	if (!login_request_in_line(line))
		return true;
	(void)fprintf(stderr,
	    "cannot use the argument \"%.*s\": it asks for a login, but is not read as an option; "
	    "write it as in --users=FILE, or as in --profile=redis --requirepass PASSWORD, before any \"--\"\n",
	    name_len, words[0] + strspn(words[0], " \t"));
	return false;
}

static void
print_argument(const char *verdict, const char *word)
{
	(void)fprintf(stderr, "%s the argument \"%s\"", verdict, word);
	if (is_named_as_configuration(word))
		(void)fprintf(stderr, EITHER_SPELLING, word, word);
	(void)fputc('\n', stderr);
}

bool
stray_ignore(const struct settings *s, char *const *words, int count)
{
	for (int i = 0; i < count; i++) {
		if (!check_words(words + i, count - i))
			return false;
		if (settings_replace_redis(s)) {
			print_argument("cannot use", words[i]);
			return false;
		}
		if (!is_redirection(words, i) && !check_file(words[i]))
			return false;
	}
	for (int i = 0; i < count; i++)
		print_argument("WARNING: ignoring", words[i]);
	return true;
}
