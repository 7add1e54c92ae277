/* server/main/main.c: the process. STEPS is its whole life: up in this order, down in the reverse. */
#include <errno.h>
#include <openssl/crypto.h>
#include <signal.h>
#include <sysexits.h>
#include <unistd.h>

#include "base/log.h"
#include "server/core/accept.h"
#include "server/core/clock.h"
#include "server/core/container.h"
#include "server/core/listen.h"
#include "server/core/logins.h"
#include "server/core/server.h"
#include "server/core/worker.h"
#include "server/exec/exec.h"
#include "server/http/http.h"
#include "server/http/tokens.h"
#include "server/io/drivers.h"
#include "server/main/certificate.h"
#include "server/main/daemon.h"
#include "server/main/maintenance.h"
#include "server/main/process.h"
#include "server/membership/membership.h"
#include "server/region/remote.h"
#include "server/resp/acl/local_users.h"
#include "server/resp/acl/renames.h"
#include "server/resp/function/function.h"
#include "server/resp/resp.h"
#include "server/tls/tls.h"

static int
open_standard(struct process *p)
{
	(void)p;
	return daemon_open_standard();
}

static int
check_user(struct process *p)
{
	return daemon_check_user(&p->settings);
}

static int
detach(struct process *p)
{
	p->ready_fd = -1;
	/* The manager waits for word of the process that it has started, and takes no other's (sd_notify(3), NotifyAccess=main). */
	if (p->settings.daemonize && daemon_is_notified()) {
		log_warn(
		    "ignoring -d: the service manager expects this process to stay in the foreground (Type=notify)");
		p->settings.daemonize = false;
	}
	return p->settings.daemonize ? daemon_detach(&p->settings, &p->ready_fd) : 0;
}

static int
catch_signals(struct process *p)
{
	p->signal_fd = daemon_catch_signals();
	if (p->signal_fd >= 0)
		return 0;
	log_error("failed to ignore SIGPIPE; sigaction: %s", strerror(errno));
	return EX_OSERR;
}

static void
release_signals(struct process *p)
{
	(void)close(p->signal_fd);
}

/* Network sockets are opened while we may still take a low port. */
static int
listen_privileged(struct process *p)
{
	return listen_has_tcp(&p->settings) ? listen_new(&p->listen, &p->settings) : 0;
}

/* Before the client ports: a supervisor takes their port file as the sign that all ports are open. */
static int
listen_http(struct process *p)
{
	const struct settings *s = &p->settings;

	return s->http != NULL ? listen_new_at(&p->http_listen, s, s->http, HTTP_PORT) : 0;
}

static void
listen_http_end(struct process *p)
{
	if (p->http_listen != NULL)
		listen_free(&p->http_listen);
}

/* Whether commands change the users: as Redis, unless an option of Ringcache supplies the logins. */
static bool
has_local_users(const struct process *p)
{
	const struct settings *s = &p->settings;

	if (!p->configuration.arguments.is_redis_server || s->peers != NULL || s->join != NULL ||
	    s->sidecar || s->cluster_users)
		return false;
	return p->configuration.users.count > 0 || !settings_asks_password(s);
}

static bool
open_local_users(struct process *p)
{
	const char *path = p->settings.users != NULL ? p->settings.users : "the configuration";

	if (!logins_new_local(&p->logins, &p->configuration.users, path))
		return false;
	p->local_users = local_users_new(p->logins, &p->configuration.user_sources);
	if (p->local_users == NULL)
		log_error("out of memory");
	return p->local_users != NULL;
}

/* While we may still read what root alone may. */
static int
open_auth(struct process *p)
{
	const char *pwdb = getenv("MEMCACHED_SASL_PWDB");
	bool good = true;

	resp_renames_install(&p->configuration.users);
	if (has_local_users(p))
		good = open_local_users(p);
	else if (p->settings.password_file != NULL)
		good = logins_new(&p->logins, LOGINS_PASSWORD, p->settings.password_file);
	else if (p->configuration.users.count > 0)
		good = logins_new_with(&p->logins, &p->configuration.users, p->settings.users);
	else if (p->settings.cluster_users && p->settings.users == NULL)
		good = logins_new_with(&p->logins, &(struct users){0}, "the configuration");
	else if (p->settings.users != NULL &&
	    !logins_new(&p->logins, LOGINS_USERS, p->settings.users))
		return EX_CONFIG;
	if (p->settings.auth_file != NULL)
		good = logins_new(&p->logins, LOGINS_AUTH_FILE, p->settings.auth_file);
	else if (p->settings.sasl)
		good = logins_new(&p->logins, pwdb != NULL ? LOGINS_PWDB : LOGINS_LIBSASL, pwdb);
	if (good && p->settings.http_token != NULL)
		good = tokens_new(&p->tokens, p->settings.http_token);
	return good ? 0 : EXIT_FAILURE;
}

static void
close_auth(struct process *p)
{
	local_users_free(&p->local_users);
	logins_free(&p->logins);
	tokens_free(&p->tokens);
}

/* The key may be for root alone. */
static int
load_certificate(struct process *p)
{
	return certificate_load(&p->tls, &p->settings, p->listen, p->http_listen);
}

static void
free_certificate(struct process *p)
{
	tls_free(&p->tls);
}

static int
drop_privileges(struct process *p)
{
	return daemon_drop_privileges(&p->settings);
}

static void
listen_end(struct process *p)
{
	if (p->listen != NULL)
		listen_free(&p->listen);
}

/* The shutdown command. */
static void
stop_by_command(void *context, bool graceful)
{
	(void)context;
	(void)kill(getpid(), graceful ? SIGUSR1 : SIGINT);
}

int
make_acceptor(struct process *p)
{
	if (p->acceptor == NULL)
		p->acceptor = acceptor_new(p->listen, &p->settings, p->clients);
	if (p->acceptor != NULL)
		return 0;
	log_error("out of memory");
	return EX_OSERR;
}

static void
end_acceptor(struct process *p)
{
	cancel_loading(p);
	if (p->acceptor != NULL)
		acceptor_free(&p->acceptor);
}

void
attach_store(struct process *p)
{
	p->server.store = p->store;
	p->server.container = p->container;
	p->server.journal = p->journal;
	p->server.flash = p->flash;
	p->server.pools = p->pools;
	p->server.clock = &p->clock;
}

int
init_server(struct process *p)
{
	p->server.settings = &p->settings;
	p->server.tls = p->tls;
	p->server.logins = p->logins;
	p->server.local_users = p->local_users;
	p->server.listen = p->listen;
	p->server.acceptor = p->acceptor;
	if (p->stale_rdb[0] != '\0' && (p->dump_record == NULL || !p->settings.rdb_file))
		p->server.stale_rdb = p->stale_rdb;
	p->server.hooks = (struct server_hooks){stop_by_command, provide_clients, p};
	if (exec_init(&p->server)) {
		if (resp_init(&p->server))
			return 0;
		exec_fini(&p->server);
	}
	log_error("out of memory");
	return EX_OSERR;
}

static int
make_server(struct process *p)
{
	if (p->stand_in != NULL) {
		replace_stand_in(p);
		return 0;
	}
	attach_store(p);
	return init_server(p);
}

static int
load_functions(struct process *p)
{
	return functions_load(&p->server) ? 0 : EX_DATAERR;
}

static void
end_server(struct process *p)
{
	if (p->stand_in != NULL) {
		cancel_loading(p);
		return;
	}
	resp_fini(&p->server);
	exec_fini(&p->server);
}

/* From here on there are threads, so what the log is to be must be known; what fails now is said on stderr too. */
static int
start_log(struct process *p)
{
	log_init("ringcached", settings_log_level(p->settings.verbosity),
	    daemon_logs_to_syslog(&p->settings));
	if (!log_start()) {
		(void)fprintf(stderr, "cannot start the log thread\n");
		return EX_OSERR;
	}
	return 0;
}

int
start_workers(struct process *p)
{
	const char *error = "";
	const struct io_driver *driver = io_choose(p->settings.io, &error);
	int result;

	if (driver == NULL) {
		(void)fprintf(stderr, "%s\n", error);
		return EX_UNAVAILABLE;
	}
	result = workers_start(&p->server, driver, p->settings.threads, &error);
	if (result != 0) {
		(void)fprintf(
		    stderr, "cannot start the workers: %s: %s\n", error, strerror(-result));
		return p->settings.io == IO_URING ? EX_UNAVAILABLE : EXIT_FAILURE;
	}
	driver = p->server.workers[0]->driver;
	io_tell(driver, p->settings.io);
	log_info("ringcached %s: %u workers with %s, %llu MB for items", PACKAGE_VERSION,
	    p->settings.threads, driver->name, (unsigned long long)p->settings.memory_limit >> 20);
	return 0;
}

static int
run_workers(struct process *p)
{
	if (p->stand_in == NULL)
		return start_workers(p);
	resume_workers(p);
	return 0;
}

static void
stop_workers(struct process *p)
{
	stop_logins(p); /* it may have begun before its step */
	workers_stop(
	    &p->server, p->drain || (p->cluster != NULL && membership_needs_drain(p->cluster)));
}

int
start_logins(struct process *p)
{
	if (p->logins == NULL || p->has_logins_thread)
		return 0;
	if (logins_start(p->logins, &p->server) == 0) {
		p->has_logins_thread = true;
		return 0;
	}
	(void)fprintf(stderr, "cannot start the authentication thread (--users)\n");
	return EX_OSERR;
}

void
stop_logins(struct process *p)
{
	if (p->has_logins_thread)
		logins_stop(p->logins);
	p->has_logins_thread = false;
}

static int
start_http(struct process *p)
{
	int result = 0;

	if (p->http_listen != NULL)
		result = http_start(&p->http, &p->server, p->http_listen, p->tokens);

	if (result == 0)
		return 0;
	(void)fprintf(stderr, "cannot start the HTTP thread: %s\n", strerror(-result));
	return EXIT_FAILURE;
}

static void
stop_http(struct process *p)
{
	if (p->http != NULL)
		http_stop(&p->http);
}

static void
each_second(void *process)
{
	struct process *p = process;

	exec_second(&p->server);
	container_review(p->container);
	allow_long_stop(p);
	remotes_follow_files(p->remotes, false);
}

static int
start_maintenance(struct process *p)
{
	int result = maintenance_start(&p->maintain, p->store, &p->clock, each_second, p);

	if (result == 0)
		return 0;
	(void)fprintf(stderr, "cannot start the maintenance thread: %s\n", strerror(-result));
	return EXIT_FAILURE;
}

static void
stop_maintenance(struct process *p)
{
	maintenance_stop(&p->maintain);
}

static int
write_pid_file(struct process *p)
{
	const char *path = p->settings.pid_file;

	if (path != NULL && !(p->has_pid_file = daemon_write_pid(path)) && p->ready_fd >= 0)
		(void)fprintf(stderr, "cannot write the pid file %s as the -u user\n", path);
	return 0;
}

static void
remove_pid_file(struct process *p)
{
	if (p->has_pid_file)
		daemon_remove_pid(p->settings.pid_file);
}

static const struct step {
	int (*up)(struct process *p); /* zero, the exit status or STEP_STOPPED */
	void (*down)(struct process *p);
} steps[] = {
    {open_standard, NULL},
    {load_overrides, free_overrides},
    {raise_limits, NULL},
    {fit_container, free_container},
    {check_user, NULL},
    {check_warm, NULL},
    {check_redis_data, end_redis_data},
    {detach, NULL},
    {catch_signals, release_signals},
    {listen_http, listen_http_end},
    {listen_privileged, listen_end},
    {open_auth, close_auth},
    {load_certificate, free_certificate},
    {load_remotes, free_remotes},
    {open_cluster, close_cluster},
    {drop_privileges, NULL},
    {begin_loading, cancel_loading},
    {undo_redis_load, NULL},
    {judge_dump, NULL},
    {open_journal, close_journal},
    {check_saved_pools, NULL},
    {begin_redis_load, stop_dump_record},
    {vet_cluster, NULL},
    {start_log_file, NULL},
    {log_container, NULL},
    {start_keeper, NULL},
    {listen_unprivileged, listen_end},
    {make_acceptor, end_acceptor},
    {open_flash, close_flash},
    {open_store, close_store},
    {make_server, end_server},
    {attach_cluster, NULL},
    {begin_live_settings, NULL},
    {attach_pools, NULL},
    {open_users, close_users},
    {load_functions, NULL},
    {open_warm, close_warm},
    {open_region, close_region},
    {start_log, NULL},
    {start_flash, stop_flash},
    {start_maintenance, stop_maintenance},
    {run_workers, stop_workers},
    {start_journal, NULL},
    {start_pools, stop_pools},
    {start_warm, detach_warm},
    {start_region, stop_region},
    {start_logins, stop_logins},
    {start_users, stop_users},
    {start_cluster, stop_cluster},
    {begin_import, stop_accepting},
    {load_redis_data, NULL},
    {start_dump_record, NULL},
    {start_dumps, stop_dumps},
    {end_loading, NULL},
    {start_http, stop_http},
    {write_pid_file, remove_pid_file},
    {meet_peers, NULL},
    {await_users, NULL},
    {become_ready, NULL},
    {log_ready, NULL},
    {serve, NULL},
};

/* With --check-config, the listeners have no sockets. */
static const struct step check_steps[] = {
    {load_overrides, free_overrides},
    {check_limits, NULL},
    {fit_container, free_container},
    {log_container, NULL},
    {check_given_user, NULL},
    {listen_http, listen_http_end},
    {listen_privileged, listen_end},
    {open_auth, close_auth},
    {load_certificate, free_certificate},
    {load_remotes, free_remotes},
    {check_cluster, NULL},
    {check_saved_pools, NULL},
    {check_warm, NULL},
    {check_directories, NULL},
    {check_flash, NULL},
    {check_redis_data, NULL},
    {report_valid, NULL},
};

static int
run(struct process *p, const struct step *list, size_t count)
{
	size_t done = 0;
	int status = EXIT_SUCCESS;

	log_init("ringcached", settings_log_level(p->settings.verbosity), false);
	log_set_json(p->settings.log_format == LOG_FORMAT_JSON);
	configuration_log_notes(&p->configuration);
	while (done < count && status == 0) {
		status = list[done].up(p);
		done += status == 0;
	}
	while (done-- > 0) {
		if (list[done].down != NULL)
			list[done].down(p);
	}
	log_stop();
	return status == STEP_STOPPED ? EXIT_SUCCESS : status;
}

int
main(int argc, char **argv)
{
	static struct process process;
	int status = EXIT_SUCCESS;

	/* Detached threads (link/consult.c) may still use OpenSSL while the process exits. */
	(void)OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, NULL);
	log_init("ringcached", log_get_level(), false);
	settings_init(&process.settings);
	if (configuration_init(&process.configuration, &process.settings, argc, argv, &status))
		status = process.settings.check_config
		    ? run(&process, check_steps, sizeof(check_steps) / sizeof(check_steps[0]))
		    : run(&process, steps, sizeof(steps) / sizeof(steps[0]));
	configuration_fini(&process.configuration);
	settings_fini(&process.settings);
	return status;
}
