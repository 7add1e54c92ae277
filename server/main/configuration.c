/* server/main/configuration.c: see configuration.h. */
#include "server/main/configuration.h"
#include "server/settings/flash_option.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sysexits.h>
#include <unistd.h>

#include "auth/image_variables.h"
#include "base/config_file.h"
#include "base/log.h"
#include "base/number.h"
#include "cluster/node_list.h"
#include "cluster/ordinal.h"
#include "server/main/ignored.h"
#include "server/main/login_request.h"
#include "server/main/options.h"
#include "server/main/sources.h"
#include "server/main/value.h"
#include "server/settings/settings_error.h"

/* Command lines that ask for UDP are older than the attacks that it was used for; their clients that speak TCP are served. */
static void
ignore_udp(struct settings *s)
{
	if (s->udp_port == 0)
		return;
	(void)fprintf(stderr, "WARNING: UDP is not supported, -U %d is ignored\n", s->udp_port);
	s->udp_port = 0;
}

/* Returns the state directories that systemd has made for this very process, or NULL. A process
 * that another service has started inherits that service's variables (systemd.exec(5)). */
static const char *
state_directories(void)
{
	const char *owner = getenv("SYSTEMD_EXEC_PID");
	uint32_t pid;

	if (owner != NULL &&
	    !(number_parse_u32(slice_of_string(owner), &pid) && (pid_t)pid == getpid()))
		return NULL;
	return getenv("STATE_DIRECTORY");
}

/* The default is systemd's first state directory. An empty --state-dir means none. */
static void
choose_state_dir(struct settings *s)
{
	const char *directories = state_directories();

	if (s->state_dir == NULL && directories != NULL)
		s->state_dir = strndup(directories, strcspn(directories, ":"));
	if (s->state_dir != NULL && s->state_dir[0] == '\0') {
		free(s->state_dir);
		s->state_dir = NULL;
	}
}

static bool
choose_listen(struct settings *s)
{
	const char *addresses = getenv(DEFAULT_LISTEN_VARIABLE);

	if (s->listen != NULL || addresses == NULL || addresses[0] == '\0')
		return true;
	s->listen = strdup(addresses);
	return s->listen != NULL;
}

/* Gives the port of -p to the nodes in *LIST that have none. */
static bool
add_ports(char **list, int32_t port)
{
	char *complete;

	if (*list == NULL || port <= 0)
		return true;
	complete = node_list_add_ports(slice_of_string(*list), (uint16_t)port);
	if (complete == NULL)
		return false;
	free(*list);
	*list = complete;
	return true;
}

/* `kubectl scale` starts pods that --peers does not list. Such a node joins the listed ones. */
static bool
join_if_unlisted(struct settings *s)
{
	char entry[ORDINAL_ENTRY_MAX], *targets;

	if (s->peers == NULL || s->join == NULL || s->node == NULL ||
	    !ordinal_unlisted(s->peers, s->node, entry))
		return true;
	if (asprintf(&targets, "%s,%s", s->peers, s->join) < 0)
		return false;
	free(s->join);
	s->join = targets;
	free(s->peers);
	s->peers = NULL;
	free(s->node);
	s->node = strdup(entry);
	return s->node != NULL;
}

/* With --join alone, --node may be a whole entry of --peers. */
static bool
complete_nodes(struct settings *s)
{
	const bool node_is_entry =
	    s->peers == NULL && s->node != NULL && strchr(s->node, '=') != NULL;

	return add_ports(&s->peers, s->port) && add_ports(&s->join, s->port) &&
	    (!node_is_entry || add_ports(&s->node, s->port)) && join_if_unlisted(s);
}

/* Makes *PATH absolute, because -d changes the working directory before it is used again. */
static bool
anchor(const struct configuration *c, char **path, char *error)
{
	char *absolute;

	if (*path == NULL || **path == '\0')
		return true;
	if (c->directory == NULL || (absolute = config_file_resolve(c->directory, *path)) == NULL)
		return fail(
		    error, "cannot resolve %.300s: the working directory is unknown", *path);
	free(*path);
	*path = absolute;
	return true;
}

static bool
anchor_files(const struct configuration *c, struct settings *s, char *error)
{
	if (!s->daemonize)
		return true;
	if (s->data_dir != NULL && s->data_dir[0] != '/' && !anchor(c, &s->data_dir, error))
		return false;
	if (c->directory == NULL)
		return true;
	return (flash_list_resolve(&s->ext_path, true, c->directory) &&
		   flash_list_resolve(&s->flash, false, c->directory)) ||
	    fail(error, "out of memory");
}

/* Returns the default of "dir". The image starts in /, where the paths of its other users start. */
static const char *
redis_directory(const struct configuration *c, char buffer[PATH_MAX])
{
	const char *data = getenv(IMAGE_DATA_VARIABLE);

	if (c->directory == NULL)
		return "./";
	if (data == NULL || !c->arguments.is_redis_server || strcmp(c->directory, "//") != 0)
		return c->directory;
	(void)snprintf(buffer, PATH_MAX, "%s/", data);
	return buffer;
}

static bool
add_redis_conf(struct configuration *c, struct sources *sources, const char *path, char *error)
{
	char directory[PATH_MAX];
	struct redis_conf conf;
	const bool good = redis_conf_init(&conf, path, &c->arguments, redis_directory(c, directory),
			      &sources->merged, sources->notes, error) &&
	    sources_add_redis_conf(sources, &conf, error);

	c->tuning = conf.tuning;
	c->socket_group = conf.socket_group;
	c->has_socket_group = conf.has_socket_group;
	c->has_users = good && sources->source[SETTING_users] == SOURCE_REDIS_CONF;
	if (c->has_users) {
		c->users = conf.users;
		conf.users = (struct users){0};
	}
	c->user_sources = conf.user_sources;
	conf.user_sources = (struct acl_sources){0};
	c->redis_data = conf.data_file;
	conf.data_file = NULL;
	redis_conf_fini(&conf);
	return good;
}

static void
forget_redis_conf(struct configuration *c)
{
	users_fini(&c->users);
	acl_sources_fini(&c->user_sources);
	free(c->redis_data);
	c->redis_data = NULL;
}

static bool
read_redis_conf(struct configuration *c, struct sources *sources, char *error)
{
	char **path = &sources->merged.redis_conf;

	forget_redis_conf(c);
	if (*path != NULL && **path == '\0')
		return fail(error, "--redis-conf requires a file");
	if (*path == NULL && !redis_arguments_exist(&c->arguments) && !image_is_running())
		return true;
	return anchor(c, path, error) && add_redis_conf(c, sources, *path, error);
}

/* BELOW has the options of the file and the environment. */
static bool
has_redis_profile(const struct configuration *c, const struct settings *below)
{
	const struct settings *given = &c->command_line;

	return c->arguments.is_redis_server || given->redis_conf != NULL ||
	    below->redis_conf != NULL ||
	    settings_replace_redis(given->given[SETTING_profile] ? given : below);
}

/* Returns the name of a directive in A that no option of the server could mean, or NULL. */
static const char *
certain_directive(const struct redis_arguments *a)
{
	struct slice lines = buffer_bytes(&a->lines);
	char line[1024];

	if (a->directive[0] != '\0')
		return a->directive;
	while (lines.len > 0) {
		const struct slice one = slice_take_until(&lines, '\n');

		(void)snprintf(line, sizeof(line), "%.*s", (int)one.len, one.ptr);
		if (login_request_in_line(line))
			return "user";
	}
	return NULL;
}

/* Without a Redis profile, all arguments are options after all. Returns zero or the exit status. */
static int
settle_arguments(struct configuration *c, const struct settings *below, char *error)
{
	struct redis_arguments *a = &c->arguments;
	const bool has_values_of_redis = a->lines.len > 0;
	const char *directive;
	int status;

	if (has_redis_profile(c, below)) {
		redis_arguments_hide_secrets(a);
		if (a->file == NULL)
			return 0;
		if (c->command_line.redis_conf == NULL)
			return options_set_value(
			    &c->command_line, SETTING_redis_conf, a->file, error);
		(void)fail(error,
		    "cannot use the argument \"%.300s\" beside --redis-conf; include one file in the other",
		    a->file);
		return EX_USAGE;
	}
	if ((directive = certain_directive(a)) != NULL) {
		(void)fail(error,
		    "--%s is a directive of Redis; add --profile=redis, or call this program as redis-server",
		    directive);
		return EXIT_FAILURE;
	}
	redis_arguments_fini(a);
	settings_fini(&c->command_line);
	settings_init(&c->command_line);
	if (!options_parse(&c->command_line, c->argc, c->argv, &status))
		(void)fail(error, "%s",
		    has_values_of_redis ? "for the values of Redis, add --profile=redis" : "");
	return status;
}

/* Returns zero or the exit status. */
static int
read_sources(struct configuration *c, struct sources *sources, char *error)
{
	int status = 0;

	if ((c->path != NULL && !sources_add_file(sources, c->path, error)) ||
	    !sources_add_environment(sources, environ, error))
		return EX_CONFIG;
	if (c->argv != NULL && redis_arguments_exist(&c->arguments))
		status = settle_arguments(c, &sources->merged, error);
	c->argv = NULL;
	if (status != 0)
		return status;
	if (!sources_add_command_line(sources, &c->command_line, error) ||
	    !read_redis_conf(c, sources, error) || !anchor(c, &sources->merged.log_file, error) ||
	    !sources_resolve_remotes(&sources->merged, c->directory, error) ||
	    !anchor_files(c, &sources->merged, error) || !sources_check_files(sources, error))
		return EX_CONFIG;
	if (!choose_listen(&sources->merged) || !settings_copy_all(&c->own, &sources->merged))
		return EX_OSERR;
	choose_state_dir(&sources->merged);
	return sources_check_conflicts(sources, error) ? 0 : EX_USAGE;
}

/* settings_check() derives no string, but paths and lists of nodes are completed after it. */
static bool
copy_strings(struct settings *to, const struct settings *from)
{
	for (unsigned id = 0; id < SETTING_COUNT; id++)
		if (settings_is_string(id) && !settings_copy(to, from, id))
			return false;
	return true;
}

/* Returns zero or the exit status. */
static int
load(struct configuration *c, struct settings *s, char *error)
{
	struct sources sources;
	size_t size;
	FILE *notes;
	int status;

	free(c->notes);
	c->notes = NULL;
	(void)fail(error, "out of memory");
	notes = open_memstream(&c->notes, &size);
	if (notes == NULL)
		return EX_OSERR;
	sources_init(&sources, notes);
	status = read_sources(c, &sources, error);
	if (status == 0 &&
	    !(complete_nodes(&sources.merged) && settings_copy_all(s, &sources.merged) &&
		copy_strings(&c->own, s)))
		status = EX_OSERR;
	for (unsigned id = 0; id < SETTING_COUNT; id++) {
		free(c->origin[id]);
		c->origin[id] = sources.origin[id];
		sources.origin[id] = NULL;
	}
	buffer_fini(&c->remote_origins);
	c->remote_origins = sources.remote_origins;
	sources.remote_origins = (struct buffer){0};
	sources_fini(&sources);
	(void)fclose(notes);
	return status;
}

static char *
working_directory(void)
{
	char *directory = getcwd(NULL, 0), *with_slash;

	if (directory == NULL || asprintf(&with_slash, "%s/", directory) < 0)
		with_slash = NULL;
	free(directory);
	return with_slash;
}

/* The path is made absolute, because -d changes the working directory before a reload. */
static bool
choose_file(struct configuration *c)
{
	const char *given = c->command_line.config != NULL ? c->command_line.config
							   : getenv(SOURCES_PREFIX "CONFIG");
	char *copy = strdup(given != NULL ? given : "");
	const char *path = copy != NULL ? value_tidy(SETTING_config, copy) : NULL;
	bool good = path != NULL;

	if (good && path[0] != '\0') {
		c->path = config_file_resolve(c->directory != NULL ? c->directory : "", path);
		good = c->path != NULL;
	}
	free(copy);
	return good;
}

/* The message quotes the file, which may hold anything. */
static void
make_printable(char *text)
{
	for (; *text != '\0'; text++)
		if ((unsigned char)*text < ' ' || *text == 0x7f)
			*text = *text == '\n' ? ' ' : '?';
}

bool
configuration_init(struct configuration *c, struct settings *s, int argc, char **argv, int *status)
{
	char error[CONFIG_ERROR_MAX] = "out of memory";

	*c = (struct configuration){.directory = working_directory(), .argc = argc, .argv = argv};
	settings_init(&c->command_line);
	settings_init(&c->applied);
	settings_init(&c->own);
	*status = EX_OSERR;
	if (!redis_arguments_init(&c->arguments, argc, argv) ||
	    !redis_arguments_prepare(&c->arguments, argv, status) ||
	    !options_parse(&c->command_line, c->arguments.own_count, c->arguments.own, status))
		return false;
	*status = choose_file(c) ? load(c, &c->applied, error) : EX_OSERR;
	if (*status == 0 && !settings_copy_all(s, &c->applied))
		*status = EX_OSERR;
	if (*status != 0) {
		make_printable(error);
		if (error[0] != '\0')
			(void)fprintf(stderr, "%s\n", error);
		if (c->arguments.is_redis_server)
			*status = EXIT_FAILURE;
		return false;
	}
	ignore_udp(s);
	ignored_warn(s);
	return true;
}

void
configuration_fini(struct configuration *c)
{
	settings_fini(&c->command_line);
	redis_arguments_fini(&c->arguments);
	settings_fini(&c->applied);
	settings_fini(&c->own);
	for (unsigned id = 0; id < SETTING_COUNT; id++)
		free(c->origin[id]);
	forget_redis_conf(c);
	buffer_fini(&c->remote_origins);
	free(c->path);
	free(c->directory);
	free(c->notes);
}

/* A pipe could block the thread that accepts connections. */
static bool
can_reread(const char *path, char *error)
{
	struct stat info;

	return path == NULL || stat(path, &info) != 0 || S_ISREG(info.st_mode) ||
	    fail(error, "%.400s is not a regular file", path);
}

bool
configuration_reload(struct configuration *c, struct settings *s, char *error)
{
	if (!can_reread(c->path, error) || !can_reread(c->applied.redis_conf, error))
		return false;
	if (load(c, s, error) == 0)
		return true;
	make_printable(error);
	return false;
}

void
configuration_log_notes(const struct configuration *c)
{
	struct slice notes = slice_of_string(c->notes != NULL ? c->notes : "");

	while (notes.len > 0) {
		struct slice line = slice_take_until(&notes, '\n');
		const bool is_warning = slice_take_prefix(&line, NOTE_WARNING);

		log_write(is_warning ? LOG_LEVEL_WARN : LOG_LEVEL_NOTICE, "%.*s", (int)line.len,
		    line.ptr);
	}
}
