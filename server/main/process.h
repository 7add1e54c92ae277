/* server/main/process.h: the state that the startup and shutdown steps share. main.c has the table
 * of steps. */
#ifndef SERVER_MAIN_PROCESS_H
#define SERVER_MAIN_PROCESS_H

#include <limits.h>

#include "server/core/clock.h"
#include "server/core/load_gate.h"
#include "server/core/server.h"
#include "server/main/configuration.h"
#include "server/main/override_rules.h"
#include "server/pools/pools.h"
#include "server/settings/settings.h"

/* What a start may take that takes over a memory file: a million items need half a second (sd_notify(3)). */
#define TAKE_OVER_TIME "EXTEND_TIMEOUT_USEC=3600000000"

/* Result of a step: a signal has stopped the start, and the process exits with status 0. */
#define STEP_STOPPED (-1)

/* The store_section with a random number that identifies one save of a memory file. */
#define SECTION_STOP_ID 16u

#define OVERRIDE_ORIGIN "ringctl config set"

/* The sources of the running server's settings. A reload and a change of the cluster-wide values, which
 * a worker applies, both change them. */
struct live_settings {
	struct pools_settings peeked; /* constant: the cluster-wide values at the start */

	struct lock lock;                /* guards the rest, and configuration.applied */
	struct settings own;             /* configuration.own of the last successful load */
	char *own_origin[SETTING_COUNT]; /* and its origins */
	struct redis_tuning own_tuning;  /* and its tuning directives */
	struct pools_settings agreed;    /* the cluster-wide values */
	struct effective wanted;         /* follows from OWN and AGREED */
	uint64_t stamp[SETTING_COUNT];   /* of each cluster-wide value in WANTED, or 0 */
	struct settings expected;        /* the server's settings, if no command has changed any */
	char *origin[SETTING_COUNT];     /* of those; NULL for a default */
};

struct process {
	struct configuration configuration;
	struct live_settings live;
	struct settings settings;
	struct clock clock;
	struct container *container;
	struct store *store;
	struct journal *journal; /* NULL = no --data-dir */
	struct flash *flash;     /* NULL = no --flash */
	struct pools *pools;     /* NULL on a sidecar */
	struct remotes *remotes;
	struct listen *listen;
	struct listen *http_listen; /* NULL = --http was not given */
	struct tokens *tokens;      /* NULL = --http-token was not given */
	struct acceptor *acceptor;
	struct tls *tls;                 /* NULL = no socket wants TLS */
	struct logins *logins;           /* NULL = no --users, -Y or -S */
	struct cluster *cluster;         /* NULL = a node by itself */
	struct local_users *local_users; /* see server.local_users */
	struct server server;
	struct maintain *maintain;
	struct load_gate load_gate;
	struct stand_in *stand_in; /* NULL unless the workers run before the store is complete */
	struct {                   /* the thread that accepts clients during a load */
		bool runs;
		pthread_t thread;
		int stop_fd;
	} accepting;
	struct redis_load *redis_load;   /* NULL unless Redis' data has yet to be loaded */
	char stale_rdb[PATH_MAX];        /* where Redis would save its RDB file, or empty */
	struct dump_record *dump_record; /* NULL unless standalone and started as redis-server */
	struct http *http;
	int signal_fd;
	int ready_fd;          /* -1 in the foreground */
	uint32_t clients;      /* as many as may be connected */
	uint64_t hash_seed;    /* of the store */
	bool has_saved_region; /* region_save awaits its seal */
	bool has_pid_file;
	bool has_unix_socket;
	bool has_logins_thread;
	bool drain; /* stop gracefully */
};

/* ---------------------------------------------------------------- main.c */

/* The two parts of the step that makes the server. The first gives it the store and all that
 * belongs to the store. The second needs a store and a clock, and returns what a step returns. */
void attach_store(struct process *p);
int init_server(struct process *p);

/* Steps that begin_loading may run ahead of their turn. */
int make_acceptor(struct process *p);
int start_workers(struct process *p);
int start_logins(struct process *p);
void stop_logins(struct process *p);

/* ---------------------------------------------------------------- process_loading.c */

/* The step before those that read saved keys. If Redis clients are to be answered meanwhile, it makes
 * the server, starts the workers on an empty store, and sets STAND_IN. cancel_loading undoes that,
 * unless resume_workers has been called. */
int begin_loading(struct process *p);
void cancel_loading(struct process *p);

/* With STAND_IN, these take the places of making the server and of starting the workers. The workers
 * are halted in between, so the other steps need not know that they exist. */
void replace_stand_in(struct process *p);
void resume_workers(struct process *p);

/* The steps around load_redis_data. After the last one, clients can use the store. */
int begin_import(struct process *p);
void stop_accepting(struct process *p);
int end_loading(struct process *p);

/* ---------------------------------------------------------------- process_limits.c */

/* The step that sets CLIENTS, its form for --check-config, and server_hooks.provide_clients. */
int raise_limits(struct process *p);
int check_limits(struct process *p);
uint32_t provide_clients(void *process, uint32_t wanted);

/* The steps that fit the memory limit to the cgroup, and that log the result. */
int fit_container(struct process *p);
void free_container(struct process *p);
int log_container(struct process *p);

/* Whether a pool that the server starts with has items that it may not evict. */
bool starts_keeping_items(const struct settings *s);

/* ---------------------------------------------------------------- process_store.c */

/* Creates the store, restores it from the memory file or the journal, and starts the clock.
 * Returns 0, or the exit status after logging the error. */
int open_store(struct process *p);

/* Saves the store to the memory file or the journal, and frees it. All other threads that use the
 * store must have stopped. */
void close_store(struct process *p);

/* ---------------------------------------------------------------- process_cluster.c */

/* The steps of a cluster node or a sidecar, in their order. A standalone server skips them. */
int open_cluster(struct process *p);
void close_cluster(struct process *p);
int vet_cluster(struct process *p);
int start_keeper(struct process *p);
int attach_cluster(struct process *p);
int start_cluster(struct process *p);
void stop_cluster(struct process *p);
int meet_peers(struct process *p);

/* ---------------------------------------------------------------- process_serve.c */

/* The step that tells the log, the service manager and the health probes that the server is up. */
int become_ready(struct process *p);

/* Accepts connections until WAKE_FD is readable. One thread at a time may call this. */
void accept_clients(struct process *p, int wake_fd);

/* The last step, which accepts connections until a signal stops the server. */
int serve(struct process *p);

/* Has the service manager allow that time, or more with a large -m, for work on all items that
 * reports no progress. Never waits. */
void allow_long_work(const struct process *p);

/* Each second: has it wait on while a resync advances, which a stop may be waiting for. */
void allow_long_stop(struct process *p);

/* ---------------------------------------------------------------- process_flash.c */

/* The steps for the flash file. The first is for --check-config. open_store attaches the file. */
int check_flash(struct process *p);
int open_flash(struct process *p);
void close_flash(struct process *p);
int start_flash(struct process *p);
void stop_flash(struct process *p);

/* Whether open_flash will try to open a file. */
bool uses_flash(const struct settings *s);

/* ---------------------------------------------------------------- process_pools.c */

/* The steps for the table of pools. open_store calls the first one before it loads the journal. */
int load_pools(struct process *p);
int attach_pools(struct process *p);
int start_pools(struct process *p);
void stop_pools(struct process *p);
int open_users(struct process *p);
void close_users(struct process *p);
int start_users(struct process *p);
void stop_users(struct process *p);
int await_users(struct process *p);

/* ---------------------------------------------------------------- process_region.c */

/* The step that reads the files of --remote, and its first part for a reload. ERROR has
 * CONFIG_ERROR_MAX bytes. */
int load_remotes(struct process *p);
void free_remotes(struct process *p);
bool prepare_remotes(struct process *p, const struct settings *s, char *error);

/* The step that refuses options which conflict with a shared pool in the saved table. */
int check_saved_pools(struct process *p);

/* The position between regions has hashes of keys. If one is saved, this takes its HASH_SEED. */
void peek_region(struct process *p);

/* Ties the position that close_region has saved to the items that were saved with STOP_ID. */
void seal_region(struct process *p, uint64_t stop_id);

/* The steps of server/region, which do nothing on a sidecar. */
int open_region(struct process *p);
void close_region(struct process *p);
int start_region(struct process *p);
void stop_region(struct process *p);

/* ---------------------------------------------------------------- process_warm.c */

/* The steps of --warm-from, which do nothing without the option. They return 0, or the exit status
 * after logging the error. */
int check_warm(struct process *p);
int open_warm(struct process *p);
void close_warm(struct process *p);
int start_warm(struct process *p);
void detach_warm(struct process *p);

/* ---------------------------------------------------------------- process_journal.c */

/* Steps that lock --data-dir, start the journal's threads, and close the journal. Without that
 * option they do nothing. */
int open_journal(struct process *p);
int start_journal(struct process *p);
void close_journal(struct process *p);

/* Loads the journal into the new store, and meanwhile answers health probes and signals. Returns
 * what a step returns. */
int load_journal(struct process *p);

/* ---------------------------------------------------------------- process_redis_data.c */

/* The steps that load Redis' RDB file or AOF, in their order. The first sets REDIS_LOAD if a load may
 * be due. The next two precede open_journal: they delete an unfinished load, and decide on a dump.rdb
 * after the first start. The fourth records a first load, and the last needs the workers. */
int check_redis_data(struct process *p);
int undo_redis_load(struct process *p);
int judge_dump(struct process *p);
int begin_redis_load(struct process *p);
int load_redis_data(struct process *p);

/* Frees REDIS_LOAD. An unfinished load is deleted, for which no journal may be open. */
void end_redis_load(struct process *p);
void end_redis_data(struct process *p);

/* After a fault of the journal: names dump.rdb in the log, and has the next save keep that file. */
void offer_dump(struct process *p);

/* From the first until the second, dump.rdb may be saved. */
int start_dump_record(struct process *p);
void stop_dump_record(struct process *p);

/* ---------------------------------------------------------------- process_dumps.c */

/* The steps of the thread that writes dump.rdb. They do nothing unless the server runs as Redis. */
int start_dumps(struct process *p);
void stop_dumps(struct process *p);

/* A signal asks for the stop. True if a save comes first; a second signal then follows it. */
bool saves_before_stop(struct process *p, bool is_graceful);

/* ---------------------------------------------------------------- process_log.c */

/* Put --log-file in the place of standard error: the step, and again after the file was rotated.
 * They return 0, or the exit status after logging the error. */
int start_log_file(struct process *p);
int open_log_file(const struct process *p);

/* The step that logs the line for which those who start redis-server wait. */
int log_ready(struct process *p);

/* ---------------------------------------------------------------- process_socket.c */

/* A Unix socket is opened as the user whose it shall be. A second call does nothing. */
int listen_unprivileged(struct process *p);

/* ---------------------------------------------------------------- process_reload.c */

/* Rereads the configuration file, applies the LIVE settings that changed in it, and logs the changes
 * that need a restart. Then reloads the users, the certificates and the secrets. */
void reload_all(struct process *p);

/* The step after which settings may change, and overrides_hooks.apply. */
int begin_live_settings(struct process *p);
void apply_overrides(void *process, const struct pools_settings *agreed);

/* With live.lock, or before there are threads. The first copies the last load into live.own, and
 * returns false if memory is out. */
bool take_own_options(struct process *p);
bool needs_restart(const struct process *p, enum setting_id id);

/* Whether a cluster-wide value of ID usually needs no restart. */
bool takes_effect_at_once(enum setting_id id);

/* False, with the reason in WHY, if AFTER ignores a cluster-wide value that BEFORE uses. A new
 * restriction (override_is_guard) wins over such a value. */
bool keeps_overrides(const struct effective *before, const struct effective *after, char *why);

/* Logs the values that only AFTER ignores. BEFORE may be NULL. */
void log_ignored(const struct effective *before, const struct effective *after);

/* ---------------------------------------------------------------- process_overrides.c */

/* The step that lays the saved cluster-wide values over the settings, before any of them is used. */
int load_overrides(struct process *p);
void free_overrides(struct process *p);

/* With live.lock. Passes Redis' tuning directives on to CONFIG GET. */
void load_tuning(struct process *p);

/* Whether a cluster-wide value with this NAME is such a directive, from CONFIG REWRITE. */
bool is_tuning_name(const char *name);

struct overrides_hooks overrides_hooks_of(struct process *p);

/* ---------------------------------------------------------------- process_check.c */

/* Steps of --check-config. They return 0, or the exit status after logging the error. */
int check_given_user(struct process *p);
int check_cluster(struct process *p);
int check_directories(struct process *p);
int report_valid(struct process *p);

#endif
