/* server/main/sources.c: see sources.h. */
#include "server/main/sources.h"
#include "server/settings/flash_option.h"

#include <assert.h>
#include <errno.h>
#include <libgen.h>
#include <limits.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/key_name.h"
#include "cluster/node_list.h"
#include "cluster/sharding.h"
#include "cluster/topology.h"
#include "server/core/address.h"
#include "server/keeper/etcd_url.h"
#include "server/main/named_option.h"
#include "server/main/options.h"
#include "server/settings/remote_option.h"
#include "server/settings/settings_error.h"
#include "server/tls/tls_options.h"

static_assert(SETTINGS_ERROR_MAX <= CONFIG_PROBLEM_MAX, "a visitor passes its buffer on");

#define ORIGIN_MAX 448

void
sources_init(struct sources *s, FILE *notes)
{
	*s = (struct sources){.notes = notes};
	settings_init(&s->merged);
}

void
sources_fini(struct sources *s)
{
	for (unsigned id = 0; id < SETTING_COUNT; id++)
		free(s->origin[id]);
	buffer_fini(&s->remote_origins);
	settings_fini(&s->merged);
}

static bool
fail_at(char *error, const char *origin, const char *problem)
{
	(void)snprintf(error, CONFIG_ERROR_MAX, "%.*s: %s", ORIGIN_MAX, origin, problem);
	return false;
}

/* ---------------------------------------------------------------- merging */

/* The value of ID in HIGH, which comes from ORIGIN, overrides that in LOW from LOW_ORIGIN. */
static void
note_override(FILE *notes, enum setting_id id, const struct settings *high, const char *origin,
    const struct settings *low, const char *low_origin)
{
	char new_value[SETTINGS_ERROR_MAX], old_value[SETTINGS_ERROR_MAX];

	if (low_origin != NULL && !settings_equal(low, high, id))
		(void)fprintf(notes, "%s %.200s from %s overrides %.200s from %s\n",
		    settings_row(id)->name, settings_spell(high, id, new_value), origin,
		    settings_spell(low, id, old_value), low_origin);
}

static bool
note_remotes(
    struct sources *s, const struct settings *layer, enum source source, const char *origin)
{
	struct slice list = slice_of_string(layer->remote);

	if (s->source[SETTING_remote] != source)
		buffer_clear(&s->remote_origins);
	while (list.len > 0) {
		buffer_append_counted(&s->remote_origins, remote_list_next_name(&list));
		buffer_append_counted(&s->remote_origins, slice_of_string(origin));
	}
	return !s->remote_origins.failed;
}

static bool
merge_given(struct sources *s, const struct settings *layer, enum setting_id id, enum source source,
    const char *origin, char *problem)
{
	if (id == SETTING_remote && !note_remotes(s, layer, source, origin))
		return false;
	if (s->source[id] == source && settings_is_list(id))
		return settings_set(&s->merged, id, settings_string(layer, id), problem);
	if (s->source[id] != source || id != SETTING_verbosity)
		note_override(s->notes, id, layer, origin, &s->merged, s->origin[id]);
	free(s->origin[id]);
	s->origin[id] = strdup(origin);
	s->source[id] = source;
	s->merged.given[id] = true;
	if (id == SETTING_lru_maintainer)
		s->merged.lru_segmented = layer->lru_segmented;
	return s->origin[id] != NULL && settings_copy(&s->merged, layer, id);
}

/* An option such as no_modern also changes settings that are not given. */
static bool
merge(struct sources *s, const struct settings *layer, enum source source, const char *origin,
    char *problem)
{
	struct settings defaults;
	bool good = true;

	settings_init(&defaults);
	(void)fail(problem, "out of memory");
	for (unsigned id = 0; id < SETTING_COUNT && good; id++) {
		if (layer->given[id])
			good = merge_given(s, layer, id, source, origin, problem);
		else if (!settings_equal(layer, &defaults, id))
			good = settings_copy(&s->merged, layer, id);
	}
	return good;
}

/* ---------------------------------------------------------------- one line or variable */

static bool
check_addresses(const char *text, char *problem)
{
	struct slice list = slice_of_string(text != NULL ? text : ""), one;
	struct address address;

	while (address_next(&list, &one))
		if (!address_parse(one, &address, problem))
			return false;
	return true;
}

static bool
check_tls(const struct settings *layer, char *problem)
{
	char error[TLS_ERROR_MAX];

	return tls_check_values(layer, error) || fail(problem, "%.400s", error);
}

/* The servers and their hashing are on separate lines, so each is checked without the other. */
static bool
check_old_pool(const struct settings *layer, char *problem)
{
	char error[SHARDING_ERROR_MAX];
	struct sharding *pool;

	if (layer->warm_from == NULL && layer->warm_hash == NULL)
		return true;
	pool = sharding_new(layer->warm_from != NULL ? layer->warm_from : "127.0.0.1",
	    layer->warm_hash != NULL ? layer->warm_hash : "modula", error);
	if (pool == NULL)
		return fail(problem, "%s", error);
	sharding_free(&pool);
	return true;
}

static bool
check_cluster_id(const char *id, char *problem)
{
	return id == NULL || topology_is_cluster_name(slice_of_string(id)) ||
	    fail(problem, "cluster-id is too long, or contains spaces or special characters");
}

/* An empty value is usually a template that was left blank. It means "none" only for these two. */
static bool
is_blank(const struct settings *layer, enum setting_id id)
{
	const char *text = settings_string(layer, id);

	return text != NULL && text[0] == '\0' && id != SETTING_state_dir && id != SETTING_zone;
}

/* Finds the errors that the subsystems would report only later, when the line is unknown. */
static bool
check_layer(const struct settings *layer, char *problem)
{
	static struct etcd_urls urls;

	for (unsigned id = 0; id < SETTING_COUNT; id++) {
		if (layer->given[id] && settings_is_action(id))
			return fail(
			    problem, "%s works only on the command line", settings_row(id)->name);
		if (is_blank(layer, id))
			return fail(problem, "%s requires a value", settings_row(id)->name);
	}
	return check_addresses(layer->listen, problem) && check_addresses(layer->http, problem) &&
	    check_tls(layer, problem) && check_old_pool(layer, problem) &&
	    check_cluster_id(layer->cluster_id, problem) &&
	    (layer->peers == NULL || node_list_check(slice_of_string(layer->peers), problem)) &&
	    (layer->join == NULL || node_list_check(slice_of_string(layer->join), problem)) &&
	    (layer->authority == NULL ||
		etcd_urls_parse(slice_of_string(layer->authority), &urls, problem));
}

/* ---------------------------------------------------------------- the file */

/* Returns the value of ID if it is a path, otherwise NULL. */
static const char *
path_of(const struct settings *s, enum setting_id id)
{
	const char *unit = settings_row(id)->unit;
	const bool is_path = strcmp(unit, "file") == 0 || strcmp(unit, "directory") == 0;

	return is_path && !settings_is_list(id) ? settings_string(s, id) : NULL;
}

bool
sources_resolve_remotes(struct settings *s, const char *base, char *problem)
{
	char *resolved;

	if (s->remote == NULL)
		return true;
	if ((resolved = remote_list_join(NULL, s->remote, base, problem)) == NULL)
		return false;
	free(s->remote);
	s->remote = resolved;
	return true;
}

static bool
resolve_paths(struct settings *layer, const char *file, char *problem)
{
	bool good = sources_resolve_remotes(layer, file, problem);

	if (good && !flash_list_resolve(&layer->flash, false, file))
		return fail(problem, "out of memory");
	for (unsigned id = 0; id < SETTING_COUNT && good; id++) {
		const char *path = path_of(layer, id);
		char *resolved;

		if (path == NULL || path[0] == '\0')
			continue;
		resolved = config_file_resolve(file, path);
		good = resolved != NULL ? settings_set(layer, id, resolved, problem)
					: fail(problem, "out of memory");
		free(resolved);
	}
	return good;
}

/* Makes a line with nothing but "--name=value" or "--name value" a named line, so that it allows
 * the same spellings. */
static void
name_single_option(struct config_line *line)
{
	char *name, *equals;

	if (line->argc < 2 || strncmp(line->argv[1], "--", 2) != 0)
		return;
	name = line->argv[1] + 2;
	equals = strchr(name, '=');
	if (line->argc > (equals != NULL ? 2 : 3) || (line->argc == 3 && line->argv[2][0] == '-'))
		return;
	if (equals != NULL)
		*equals = '\0';
	if (named_option_find(name) != SETTING_COUNT) {
		line->name = name;
		line->value = equals != NULL ? equals + 1 : line->argv[2];
	} else if (equals != NULL) {
		*equals = '=';
	}
}

/* Debian's start scripts handle "logfile" and "-d" themselves, and pass neither to memcached. */
static bool
parse_line(struct sources *s, struct settings *layer, struct config_line *line, const char *origin,
    char *problem)
{
	name_single_option(line);
	if (line->name != NULL && closest_same_name(line->name, "logfile")) {
		(void)fprintf(
		    s->notes, "%s: ignoring logfile; the log goes to standard error\n", origin);
		return true;
	}
	if (line->name != NULL)
		return named_option_set(layer, line->name, line->value, problem);
	if (!options_parse_words(layer, line->argc, line->argv, problem))
		return false;
	if (layer->daemonize)
		(void)fprintf(s->notes,
		    "%s: ignoring -d; write \"daemon\" to run in the background\n", origin);
	layer->daemonize = layer->given[SETTING_daemonize] = false;
	return true;
}

static bool
add_line(void *context, struct config_line *line, struct config_place place, char *problem)
{
	struct sources *s = context;
	char origin[ORIGIN_MAX];
	struct settings layer;
	bool good;

	(void)snprintf(origin, sizeof(origin), "%.400s:%u", place.path, place.line);
	settings_init(&layer);
	layer.verbosity = s->merged.verbosity; /* lines with -v add up */
	good = parse_line(s, &layer, line, origin, problem) &&
	    (layer.config == NULL || fail(problem, "use include to read another file")) &&
	    check_layer(&layer, problem) && resolve_paths(&layer, place.path, problem) &&
	    merge(s, &layer, SOURCE_FILE, origin, problem);
	settings_fini(&layer);
	return good;
}

bool
sources_add_file(struct sources *s, const char *path, char *error)
{
	return config_file_read(path, add_line, s, error);
}

/* ---------------------------------------------------------------- the other sources */

/* An empty variable is often a template that was left blank, so it must not turn off a users file
 * or an address. Only for state-dir does an empty value have a meaning. */
static bool
add_variable(struct sources *s, char *variable, char *error)
{
	const char *name = variable + strlen(SOURCES_PREFIX);
	char problem[CONFIG_PROBLEM_MAX], *value = strchr(variable, '=');
	struct settings layer;
	bool good;

	if (value == NULL)
		return true;
	*value++ = '\0';
	if (value[strspn(value, " \t\r\n")] == '\0' && named_option_find(name) != SETTING_state_dir)
		return true;
	settings_init(&layer);
	good = named_option_set(&layer, name, value, problem) && check_layer(&layer, problem) &&
	    merge(s, &layer, SOURCE_ENVIRONMENT, variable, problem);
	settings_fini(&layer);
	return good || fail_at(error, variable, problem);
}

bool
sources_add_environment(struct sources *s, char *const *variables, char *error)
{
	bool good = true;

	for (; *variables != NULL && good; variables++) {
		char *copy;

		if (strncmp(*variables, SOURCES_PREFIX, strlen(SOURCES_PREFIX)) != 0)
			continue;
		copy = strdup(*variables);
		good = copy != NULL ? add_variable(s, copy, error) : fail(error, "out of memory");
		free(copy);
	}
	return good;
}

bool
sources_add_command_line(struct sources *s, const struct settings *given, char *error)
{
	return merge(s, given, SOURCE_COMMAND_LINE, "the command line", error);
}

/* ---------------------------------------------------------------- redis.conf */

/* Checks the option ID by itself, so that an error can name its line. */
static bool
check_alone(const struct settings *all, enum setting_id id, char *problem)
{
	struct settings layer;
	bool good;

	settings_init(&layer);
	good = settings_copy(&layer, all, id) ? check_layer(&layer, problem)
					      : fail(problem, "out of memory");
	settings_fini(&layer);
	return good;
}

/* proto-max-bulk-len limits a value alone, and Redis accepts one that exceeds the memory. */
static void
fit_item_size(struct settings *s)
{
	struct settings derived = *s;
	char problem[SETTINGS_ERROR_MAX];

	(void)settings_check(&derived, problem); /* for the profile's memory limit */
	s->item_size_max = MIN(s->item_size_max + KEY_BYTES_MAX + 1024,
	    MIN(derived.memory_limit / 2, STORE_VALUE_MAX));
}

bool
sources_add_redis_conf(struct sources *s, const struct redis_conf *conf, char *error)
{
	const struct settings *layer = &conf->settings;
	char problem[CONFIG_PROBLEM_MAX] = "out of memory";

	for (unsigned id = 0; id < SETTING_COUNT; id++) {
		if (!layer->given[id] || (id == SETTING_eviction && !s->merged.evictions))
			continue;
		if (conf->is_argument[id] ? s->source[id] == SOURCE_COMMAND_LINE
					  : s->source[id] != SOURCE_DEFAULT)
			note_override(
			    s->notes, id, &s->merged, s->origin[id], layer, conf->origin[id]);
		else if (!check_alone(layer, id, problem) ||
		    !merge_given(s, layer, id, SOURCE_REDIS_CONF, conf->origin[id], problem))
			return fail_at(error, conf->origin[id], problem);
	}
	if (conf->has_directives && !s->merged.given[SETTING_profile])
		s->merged.profile = PROFILE_REDIS;
	if (s->source[SETTING_item_size_max] == SOURCE_REDIS_CONF)
		fit_item_size(&s->merged);
	return true;
}

/* ---------------------------------------------------------------- the merged settings */

static bool
has_place(const struct sources *s, enum setting_id id)
{
	return s->source[id] != SOURCE_DEFAULT && s->source[id] != SOURCE_COMMAND_LINE;
}

static bool
check_exists(const char *path, char *problem)
{
	return access(path, F_OK) == 0 || errno == EACCES ||
	    config_file_unreadable(path, errno, problem);
}

static bool
check_directory_of(const char *path, char *problem)
{
	struct stat info;
	char *directory;
	bool good;

	if (stat(path, &info) == 0 && S_ISDIR(info.st_mode))
		return fail(problem, "%.300s is a directory; specify a file in it", path);
	directory = config_file_resolve(path, ".");
	if (directory == NULL)
		return fail(problem, "out of memory");
	good = access(directory, F_OK) == 0 || errno == EACCES ||
	    fail(problem, "cannot create %.300s: its directory does not exist", path);
	free(directory);
	return good;
}

static bool
check_flash_directories(const char *list, char *problem)
{
	char entry[PATH_MAX];

	for (struct slice rest = slice_of_string(list); rest.len > 0;) {
		const struct slice next = flash_list_next(&rest, false);

		(void)snprintf(entry, sizeof(entry), "%.*s", (int)next.len, next.ptr);
		if (strchr(entry, ':') != NULL && !check_directory_of(entry, problem))
			return false;
	}
	return true;
}

/* The server creates the directory PATH, but not its parents. */
static bool
check_creatable(const char *path, char *problem)
{
	struct stat info;
	char copy[PATH_MAX];

	if (stat(path, &info) == 0)
		return S_ISDIR(info.st_mode) || fail(problem, "%.300s is not a directory", path);
	(void)snprintf(copy, sizeof(copy), "%s", path);
	return access(dirname(copy), F_OK) == 0 || errno == EACCES ||
	    fail(problem, "cannot create %.300s: its parent directory does not exist", path);
}

/* A server starts without a pid file or a state directory, and only root changes its user. */
static bool
check_named(const struct settings *s, enum setting_id id, char *problem)
{
	const char *path = path_of(s, id);

	if (id == SETTING_user)
		return geteuid() != 0 || getpwnam(s->user) != NULL ||
		    fail(problem, "the user \"%.100s\" does not exist", s->user);
	if (id == SETTING_flash && s->flash != NULL)
		return check_flash_directories(s->flash, problem);
	if (path == NULL || id == SETTING_pid_file || id == SETTING_state_dir)
		return true;
	if (id == SETTING_data_dir)
		return check_creatable(path, problem);
	if (id == SETTING_unix_socket || id == SETTING_memory_file || id == SETTING_log_file)
		return check_directory_of(path, problem);
	return check_exists(path, problem);
}

bool
sources_check_files(const struct sources *s, char *error)
{
	char problem[CONFIG_PROBLEM_MAX];

	for (unsigned id = 0; id < SETTING_COUNT; id++) {
		/* Users from directives have been read, and may have no file. */
		if (id == SETTING_users && s->source[id] == SOURCE_REDIS_CONF)
			continue;
		if (has_place(s, id) && !check_named(&s->merged, id, problem))
			return fail_at(error, s->origin[id], problem);
	}
	return true;
}

/* Runs settings_check() as if ID were not given. The copy shares its strings with S. */
static bool
check_without(const struct settings *s, enum setting_id id, char *problem)
{
	const struct setting_row *row = settings_row(id);
	struct settings copy = *s, defaults;

	settings_init(&defaults);
	memcpy((char *)&copy + row->offset, (const char *)&defaults + row->offset, row->size);
	copy.given[id] = false;
	return settings_check(&copy, problem);
}

/* Returns the origin of an option without which S is valid, or at least has another PROBLEM. */
static const char *
find_culprit(const struct sources *s, const struct settings *unchecked, const char *problem)
{
	const char *origin = NULL;
	char other[SETTINGS_ERROR_MAX];

	for (unsigned id = SETTING_COUNT; id-- > 0;) {
		if (!has_place(s, id))
			continue;
		if (check_without(unchecked, id, other))
			return s->origin[id];
		if (origin == NULL && strcmp(other, problem) != 0)
			origin = s->origin[id];
	}
	return origin;
}

bool
sources_check_conflicts(struct sources *s, char *error)
{
	const struct settings unchecked = s->merged;
	char problem[SETTINGS_ERROR_MAX];
	const char *origin;

	if (settings_check(&s->merged, problem))
		return true;
	origin = find_culprit(s, &unchecked, problem);
	return origin != NULL ? fail_at(error, origin, problem) : fail(error, "%s", problem);
}
