/* ringctl/remembered.c: see remembered.h. */
#include "ringctl/remembered.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/closest.h"
#include "base/config_file.h"
#include "base/text_file.h"
#include "ringctl/buffer.h"
#include "ringctl/parsers/client_url.h"

#define PREFIX "RINGCTL_"

static struct remembered_option options[OPTION_LETTERS];
static enum option_origin reading;
static struct buffer servers; /* see remembered_servers */

static char *
joined(const char *a, const char *b)
{
	char *text;

	return allocated(asprintf(&text, "%s%s", a, b) < 0 ? NULL : text);
}

/* An empty variable counts as unset. */
static const char *
variable(const char *name)
{
	const char *value = getenv(name);

	return value != NULL && value[0] != '\0' ? value : NULL;
}

static void
forget(int letter)
{
	free(options[letter].value);
	free(options[letter].place);
	options[letter] = (struct remembered_option){0};
}

/* Takes ownership of VALUE. */
static void
keep(int letter, char *value, const char *place)
{
	forget(letter);
	options[letter].value = allocated(value);
	options[letter].place = allocated(strdup(place));
	options[letter].origin = reading;
}

static bool
is_path(const struct option_row *row)
{
	return row->argument != NULL && strcmp(row->argument, "FILE") == 0;
}

static void
keep_flag(const struct option_row *row, const char *value, const char *place)
{
	bool on = true;

	if (value != NULL && !config_parse_bool(value, &on))
		die(STATUS_USAGE, "%s: invalid %s %s: expected yes or no", place, row->name, value);
	if (row->letter != 'L')
		keep(row->letter, strdup(on ? "yes" : "no"), place);
	else if (on)
		keep('Z', strdup("no"), place);
	else if (options['Z'].value != NULL && strcmp(options['Z'].value, "no") == 0)
		forget('Z');
}

/* FILE is the configuration file that has the option, or NULL for a variable. */
static void
keep_option(const struct option_row *row, const char *value, const char *place, const char *file)
{
	const char *home = variable("HOME");

	if (row->scope != SCOPE_REMEMBERED)
		die(STATUS_USAGE, "%s: --%s is accepted only on the command line", place,
		    row->name);
	if (row->argument == NULL)
		keep_flag(row, value, place);
	else if (value == NULL || value[0] == '\0')
		die(STATUS_USAGE, "%s: %s requires a value", place, row->name);
	else if (is_path(row) && url_has_scheme(slice_of_string(value)))
		die(STATUS_USAGE, "%s: %s takes a file; a URL belongs into server", place,
		    row->name);
	else if (is_path(row) && home != NULL && strncmp(value, "~/", 2) == 0)
		keep(row->letter, joined(home, value + 1), place);
	else if (is_path(row) && file != NULL)
		keep(row->letter, config_file_resolve(file, value), place);
	else
		keep(row->letter, strdup(value), place);
}

/* Returns the option NAME. If there is none, returns NULL with the closest name in CLOSEST. */
static const struct option_row *
find_option(const char *name, struct closest *closest)
{
	closest_init(closest, name);
	for (const struct option_row *row = option_rows; row->name != NULL; row++) {
		if (closest_same_name(name, row->name))
			return row;
		if (row->scope == SCOPE_REMEMBERED)
			closest_offer(closest, row->name);
	}
	return NULL;
}

/* ---------------------------------------------------------------- the file */

static const struct option_row *
require_option(const char *name, const char *place)
{
	struct closest closest;
	const struct option_row *row = find_option(name, &closest);

	if (row == NULL && client_url_is_meant(slice_of_string(name)))
		die(STATUS_USAGE, "%s: expected the word server before a URL", place);
	if (row == NULL)
		die(STATUS_USAGE, "%s: unknown option %s; the closest valid name is %s", place,
		    name, closest.name);
	return row;
}

static const struct option_row *
require_letter(char letter, const char *place)
{
	const struct option_row *row = option_find(letter);

	if (row == NULL)
		die(STATUS_USAGE, "%s: unknown option -%c", place, letter);
	return row;
}

/* Takes a line such as "-s 10.0.0.1 --ca=ca.pem". WORDS ends with NULL. */
static void
keep_words(char **words, const char *place, const char *file)
{
	while (*words != NULL) {
		char *word = *words++, *value;
		const struct option_row *row;

		if (word[0] != '-' || word[1] == '\0')
			die(STATUS_USAGE, "%s: expected an option instead of %s", place,
			    client_url_is_meant(slice_of_string(word)) ? "a URL" : word);
		if (word[1] == '-') {
			if ((value = strchr(word, '=')) != NULL)
				*value++ = '\0';
			row = require_option(word + 2, place);
		} else {
			row = require_letter(word[1], place);
			value = word[2] != '\0' ? word + 2 : NULL;
		}
		if (value == NULL && row->argument != NULL && *words != NULL)
			value = *words++;
		keep_option(row, value, place, file);
	}
}

/* A config_visitor that dies instead of refusing a line. */
static bool
keep_line(void *context, struct config_line *line, struct config_place at,
    char *problem) /* NOLINT(readability-non-const-parameter): the type is config_visitor */
{
	char place[CONFIG_ERROR_MAX];

	(void)context;
	(void)problem;
	(void)snprintf(place, sizeof(place), "%s:%u", at.path, at.line);
	if (line->argc > 0)
		keep_words(line->argv + 1, place, at.path);
	else
		keep_option(require_option(line->name, place), line->value, place, at.path);
	return true;
}

static void
read_file(const char *path)
{
	char error[CONFIG_ERROR_MAX];

	if (!config_file_read(path, keep_line, NULL, error))
		die(STATUS_USAGE, "%s", error);
}

/* The XDG Base Directory Specification says to ignore a relative XDG_CONFIG_HOME. */
char *
remembered_path(const char *config)
{
	const char *directory = variable("XDG_CONFIG_HOME"), *home = variable("HOME");

	if (config != NULL || (config = variable(PREFIX "CONFIG")) != NULL)
		return allocated(strdup(config));
	if (directory != NULL && directory[0] == '/')
		return joined(directory, "/ringcache/ringctl.conf");
	return home != NULL ? joined(home, "/.config/ringcache/ringctl.conf") : NULL;
}

/* ---------------------------------------------------------------- the environment */

/* Scripts have RINGCTL_ variables of their own, so only a likely typing error is refused.
 * RINGCTL_PASSWORD is not one: earlier releases ignore it. */
static void
keep_variable(const char *name, const char *value)
{
	struct closest closest;
	const struct option_row *row = find_option(name + strlen(PREFIX), &closest);

	if (row == NULL && closest_is_near(&closest) && strcmp(closest.name, "password-file") != 0)
		die(STATUS_USAGE, "%s: unknown option; the closest valid name is %s", name,
		    closest.name);
	if (row != NULL && row->letter != 'F' && row->letter != 'V')
		keep_option(row, value, name, NULL);
}

static void
read_environment(void)
{
	/* A key belongs to the certificate that it was given with. */
	if (variable(PREFIX "CERT") != NULL)
		forget('K');
	for (char **entry = environ; *entry != NULL; entry++) {
		const size_t len = strcspn(*entry, "=");
		struct slice text;
		char *name, *value;

		if (strncmp(*entry, PREFIX, strlen(PREFIX)) != 0 || (*entry)[len] == '\0')
			continue;
		text = text_trimmed(slice_of_string(*entry + len + 1));
		name = allocated(strndup(*entry, len));
		value = allocated(strndup(text.ptr, text.len));
		if (text.len > 0)
			keep_variable(name, value);
		free(name);
		free(value);
	}
}

/* Puts the addresses of the current server option in front of SERVERS. An invalid URL has none. */
static void
note_servers(void)
{
	const char *text = options['s'].value;
	struct buffer list = {0};
	struct url_server server;
	struct client_url url;

	if (text == NULL)
		return;
	if (!client_url_is_meant(slice_of_string(text)))
		buffer_printf(&list, "%s,", text);
	else if (client_url_parse(slice_of_string(text), &url) == NULL)
		while (url_next_server(&url.url, &server))
			buffer_printf(&list, "%s,", server.name);
	buffer_printf(&list, "%s%c", remembered_servers(), '\0');
	(void)allocated(list.failed ? NULL : list.data);
	buffer_fini(&servers);
	servers = list;
}

const char *
remembered_servers(void)
{
	return servers.len > 0 ? servers.data : "";
}

const struct remembered_option *
remembered_read(const char *path, const bool given[OPTION_LETTERS])
{
	char problem[CONFIG_PROBLEM_MAX];
	const bool is_required = path != NULL || variable(PREFIX "CONFIG") != NULL;
	char *file = remembered_path(path);

	reading = ORIGIN_FILE;
	if (file != NULL && (is_required || access(file, F_OK) == 0))
		read_file(file);
	free(file);
	note_servers();
	reading = ORIGIN_VARIABLE;
	read_environment();
	if (given['s'] && options['s'].origin == ORIGIN_VARIABLE)
		note_servers();
	if (given['C'])
		forget('K');
	if (given['L'])
		forget('Z');
	for (const struct option_row *row = option_rows; row->name != NULL; row++) {
		const struct remembered_option *option = &options[row->letter];

		if (given[row->letter])
			forget(row->letter);
		if (option->value != NULL && is_path(row) && access(option->value, R_OK) != 0 &&
		    !config_file_unreadable(option->value, errno, problem))
			die(STATUS_USAGE, "%s: %s", option->place, problem);
	}
	return options;
}

bool
remembered_has(int letter)
{
	return options[letter].value != NULL;
}
