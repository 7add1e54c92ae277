/* server/main/process_check.c: the steps that --check-config takes in place of those that would
 * open a port or create a file. See process.h. */
#include <errno.h>
#include <libgen.h>
#include <limits.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sysexits.h>

#include "base/log.h"
#include "base/machine.h"
#include "server/core/container.h"
#include "server/journal/peek.h"
#include "server/main/daemon.h"
#include "server/main/process.h"
#include "server/membership/membership.h"
#include "server/pools/pools.h"
#include "server/settings/peak_memory.h"
#include "server/settings/profile.h"
#include "server/settings/redis_ports.h"
#include "slab/quota/quota_table.h"

static bool
is_clustered(const struct settings *s)
{
	return s->peers != NULL || s->join != NULL;
}

/* Root may check the file of a service that systemd starts as another user, without -u. */
int
check_given_user(struct process *p)
{
	return p->settings.user != NULL ? daemon_check_user(&p->settings) : 0;
}

int
check_cluster(struct process *p)
{
	char error[SETTINGS_ERROR_MAX];

	if (!is_clustered(&p->settings) || membership_check(&p->settings, error))
		return 0;
	log_error("%s", error);
	return EX_CONFIG;
}

/* Logs at LEVEL if the option ID specifies a path whose directory is missing. */
static bool
has_directory(const struct settings *s, enum setting_id id, enum log_level level)
{
	const char *path = settings_string(s, id), *directory;
	char copy[PATH_MAX];
	struct stat info;

	if (path == NULL)
		return true;
	(void)snprintf(copy, sizeof(copy), "%s", path);
	directory = id == SETTING_state_dir ? copy : dirname(copy);
	errno = ENOTDIR;
	if (stat(directory, &info) == 0 && S_ISDIR(info.st_mode))
		return true;
	log_write(level, "%s: cannot use the directory %s: %s", settings_row(id)->name, directory,
	    strerror(errno));
	return false;
}

/* A server starts without a pid file or a state directory, so these only cause warnings. */
int
check_directories(struct process *p)
{
	const struct settings *s = &p->settings;
	struct sockaddr_un address;
	struct stat info;

	(void)has_directory(s, SETTING_pid_file, LOG_LEVEL_WARN);
	if (is_clustered(s))
		(void)has_directory(s, SETTING_state_dir, LOG_LEVEL_WARN);
	if (s->data_dir != NULL && stat(s->data_dir, &info) == 0 && !S_ISDIR(info.st_mode)) {
		log_error("data-dir: %s is not a directory", s->data_dir);
		return EX_CONFIG;
	}
	if (s->data_dir != NULL && !s->durable && !s->given[SETTING_durable] &&
	    journal_is_marked_durable(s->data_dir)) {
		log_error("--data-dir: " JOURNAL_WAS_DURABLE, s->data_dir);
		return EX_CONFIG;
	}
	if (s->unix_socket != NULL && strlen(s->unix_socket) >= sizeof(address.sun_path)) {
		log_error(
		    "unix-socket: the path is longer than %zu bytes", sizeof(address.sun_path) - 1);
		return EX_CONFIG;
	}
	return has_directory(s, SETTING_unix_socket, LOG_LEVEL_ERROR) &&
		has_directory(s, SETTING_data_dir, LOG_LEVEL_ERROR) &&
		has_directory(s, SETTING_memory_file, LOG_LEVEL_ERROR) &&
		(!daemon_has_log_file(s) || has_directory(s, SETTING_log_file, LOG_LEVEL_ERROR))
	    ? 0
	    : EX_CONFIG;
}

static const char *
origin_of(const struct process *p, enum setting_id id)
{
	if (id == SETTING_memory_limit &&
	    p->settings.memory_limit < container_stats(p->container).configured)
		return "the container's limit";
	if (p->settings.given[id])
		return p->configuration.origin[id] != NULL ? p->configuration.origin[id]
							   : "another option";
	if (id == SETTING_sync && p->settings.given[SETTING_durable] && p->settings.durable)
		return "--durable";
	if (id == SETTING_redis_replica_port)
		return "redis-cluster-port";
	return id == SETTING_memory_limit ? "the profile, by the available memory" : "the profile";
}

/* Prints a line that a configuration file could have. */
static void
print_option(enum setting_id id, const char *value, const char *origin)
{
	(void)printf("%-16s %-12s # from %s\n", settings_row(id)->name, value, origin);
}

static void
report_profile(const struct process *p)
{
	const struct settings *s = &p->settings;
	const bool has_directives =
	    s->redis_conf != NULL || redis_arguments_exist(&p->configuration.arguments);
	char buffer[SETTINGS_ERROR_MAX];

	for (unsigned id = 0; id < SETTING_COUNT; id++) {
		const char *value = settings_spell(s, id, buffer);

		if (id == SETTING_pool || id == SETTING_region || id == SETTING_remote)
			continue;
		if (!(profile_covers(s, id) ||
			(has_directives && s->given[id] && !settings_is_action(id))) ||
		    (id == SETTING_sync && s->data_dir == NULL) ||
		    (id == SETTING_port && redis_lacks_client_port(s)))
			continue;
		if (id == SETTING_redis_version && s->redis_version == NULL)
			value = PROFILE_REDIS_VERSION;
		print_option(id, value, origin_of(p, id));
	}
}

/* The pools that the node would start with: the saved ones, changed by the options. */
static void
report_pools(const struct process *p)
{
	const struct settings *s = &p->settings;
	char text[QUOTA_POOL_TEXT_SIZE], own[QUOTA_POOL_TEXT_SIZE], error[QUOTA_ERROR_SIZE];
	struct quota_table table, options;

	if (s->sidecar)
		return;
	quota_table_init(&options);
	if (s->pool != NULL)
		(void)quota_table_parse(&options, slice_of_string(s->pool), error);
	pools_peek_table(s, is_clustered(s) ? POOLS_LAST_NODE : 0, &table);
	for (unsigned i = 0; i < table.count; i++) {
		const struct quota_pool *given =
		    quota_table_find(&options, slice_of_string(table.pools[i].name));

		own[0] = '\0';
		if (given != NULL)
			(void)quota_pool_print(given, own);
		(void)quota_pool_print(&table.pools[i], text);
		if (strcmp(text, own) != 0)
			print_option(SETTING_pool, text, "the saved pools");
		else if (strcmp(text, QUOTA_DEFAULT_NAME) != 0)
			print_option(SETTING_pool, text, "the options");
	}
}

static void
report_regions(const struct process *p)
{
	const struct settings *s = &p->settings;
	struct slice remotes = slice_of_string(s->remote != NULL ? s->remote : "");

	if (s->region != NULL)
		print_option(SETTING_region, s->region, origin_of(p, SETTING_region));
	while (remotes.len > 0) {
		const struct slice remote = slice_take_until(&remotes, ';');

		(void)printf(
		    "%-16s %.*s # from the options\n", "remote", (int)remote.len, remote.ptr);
	}
}

int
report_valid(struct process *p)
{
	const uint64_t ceiling = starts_keeping_items(&p->settings)
	    ? peak_memory_ceiling(&p->settings, machine_memory())
	    : 0;
	const struct container_stats container = container_stats(p->container);
	const struct peak_memory memory = peak_memory_of(&p->settings, ceiling);
	const bool is_chosen = p->settings.memory_ceiling != 0;
	/* The default ceiling follows what is provided. */
	const struct peak_memory needed = peak_memory_of(&p->settings, is_chosen ? ceiling : 0);

	(void)printf("the configuration is valid\n");
	if (settings_replace_redis(&p->settings))
		report_profile(p);
	report_pools(p);
	report_regions(p);
	(void)fflush(stdout);
	(void)fprintf(stderr, "memory: %llu MiB when full, and at most %llu MiB at the peak\n",
	    (unsigned long long)memory.steady >> 20, (unsigned long long)memory.peak >> 20);
	(void)fprintf(stderr,
	    "provide %llu MiB; the peak assumes that %u clients use up every buffer at once, "
	    "as with huge pipelines or transactions\n",
	    (unsigned long long)MIN(needed.at_ceiling + needed.steady / 3, needed.peak) >> 20,
	    p->settings.conn_limit);
	if (ceiling > p->settings.memory_limit)
		(void)fprintf(stderr,
		    "the peak includes %llu MiB for a memory ceiling of %llu MiB%s\n",
		    (unsigned long long)(memory.at_ceiling - memory.steady) >> 20,
		    (unsigned long long)ceiling >> 20,
		    is_chosen ? "" : ", or less if other processes use memory");
	if (container.memory != 0)
		(void)fprintf(stderr,
		    "container: %llu MiB, of which a full server needs %llu MiB\n",
		    (unsigned long long)container.memory >> 20,
		    (unsigned long long)howmany(container.needed, 1u << 20));
	return 0;
}
