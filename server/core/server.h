/* server/core/server.h: what all workers of the process share, and the tables through which core calls the rooms above
 * it.
 *
 * A server begins in this order, while its owner's thread is the only one: the owner (main, or a test) fills in the
 * first part of struct server and calls exec_init and resp_init; in a cluster membership_attach follows; then workers_start. It ends
 * in the reverse order.
 */
#ifndef SERVER_CORE_SERVER_H
#define SERVER_CORE_SERVER_H

#include <stdbool.h>
#include <stdint.h>

#include "base/lock.h"
#include "base/slice.h"
#include "proto/command.h"
#include "server/core/commit.h"
#include "server/core/conn.h"
#include "server/core/health.h"
#include "slab/store.h"

/* The release of memcached that the server says it is. Clients choose by it which commands they send. */
#define SERVER_VERSION "1.6.45"

/* Longer values are written to the store while they arrive. Shorter ones are parsed with their command. */
#define SERVER_INLINE_VALUE_MAX (16u << 10)

struct acceptor;
struct audited_keys;
struct buffer;
struct checkup;
struct client_pause;
struct clock;
struct cluster;
struct command;
struct command_routes;
struct container;
struct counter_baseline;
struct errand;
struct facts;
struct flash;
struct flush_request;
struct journal;
struct link_start;
struct listen;
struct load_gate;
struct local_users;
struct logins;
struct memory_question;
struct pools;
struct prefixes;
struct protocol_ops;
struct push;
struct recent;
struct region;
struct region_hooks;
struct resp_server;
struct sampler;
struct settings;
struct slow_log;
struct stats_cursor;
struct stats_group;
struct stats_sink;
struct store;
struct store_key;
struct tls;
struct uploads;
struct item_source;
struct warm;
struct watchers;
struct worker;

/* What main does for a few commands. Any worker calls these. Where one is NULL the client is told that it is not
 * available. */
struct server_hooks {
	/* Begins the end of the process, as SIGINT does; with GRACEFUL, as SIGUSR1 does. */
	void (*shutdown)(void *context, bool graceful);

	/* Raises the limit on open files. Returns for how many of the WANTED clients it suffices. */
	uint32_t (*provide_clients)(void *context, uint32_t wanted);

	void *context;
};

struct watch_stats {
	uint64_t lines;         /* lines made */
	uint64_t sent, skipped; /* those that watchers got, and those that they lost */
	uint32_t watchers;
};

/* What core tells the front end that speaks memcached (server/exec/). The worker that is named, or owns C, calls
 * these. */
struct front_hooks {
	void (*opened)(struct conn *c);  /* a client has connected */
	void (*closed)(struct conn *c);  /* a client's connection is about to be freed */
	void (*woken)(struct worker *w); /* another thread has called worker_wake */

	/* W's thread begins (RUNS) or ends its event loop. */
	void (*runs)(struct worker *w, bool runs);

	/* On a standalone server: the log may have been synced further, see commit_check. */
	void (*synced)(struct worker *w);

	/* The worker was busy with C until NOW, in ticks (latency.h), and the answers of this turn are late, or C is or was in the middle of a request.
	 * INPUT is what was executed. */
	void (*slow)(struct conn *c, struct slice input, uint64_t now);

	/* For server/stats: the counters of `watch`. */
	void (*watch_stats)(struct watchers *watchers, struct watch_stats *stats);

	/* For server/stats: appends what pauses the clients to TEXT, if anything does. */
	void (*describe_pause)(struct server *server, struct buffer *text);
};

/* What a worker knows of writes that a pause has not held back. */
enum pending_writes {
	WRITES_NONE,
	WRITES_EXPECTED,    /* some may be on their way */
	WRITES_BEGUN,       /* a transaction may have made a part of its writes */
	WRITES_UNSTOPPABLE, /* a sidecar is too old to pause */
};

/* What a cluster adds to a server. The worker that is named, or owns C, calls these. Where w->cluster is NULL it calls
 * worker_init alone. */
struct cluster_hooks {
	/* Makes w->cluster; false where memory is out. The other one frees it. */
	bool (*worker_init)(struct worker *w);
	void (*worker_fini)(struct worker *w);

	/* A turn begins, or goes on after a quiescent point of the store; a turn ends. The second returns
	 * after how many microseconds the cluster needs another turn: 0 = at once, WORKER_WAITS = when something comes. */
	void (*turn_begin)(struct worker *w);
	uint32_t (*turn_end)(struct worker *w);

	/* Tells whether W, which shall end gracefully, must still wait: for answers of other nodes, or until they have
	 * the changes that were made here. ROUND counts the calls, a millisecond apart. */
	bool (*busy)(struct worker *w, unsigned round);

	/* For server/exec/backup_pause.h. It takes no lock. */
	enum pending_writes (*pending_writes)(struct worker *w);

	/* The log may have been synced further, see commit_check. */
	void (*synced)(struct worker *w);

	/* Takes the link of worker_hand_over_link, and frees START. */
	void (*adopt)(struct worker *w, struct link_start *start);

	/* The connection of a client is new; is about to execute input; is about to be freed with requests to other
	 * nodes that are not answered. */
	void (*conn_opened)(struct conn *c);
	void (*conn_input)(struct conn *c, const struct slice *input);
	void (*conn_closed)(struct conn *c);

	/* Whether C has a request with an effect that waits for earlier ones: see finish.h. */
	bool (*conn_has_unsent)(const struct conn *c);

	/* W is in a long turn, but is not hung. */
	void (*progress)(struct worker *w);

	/* The same from another thread: see busy.h. */
	void (*vouch)(struct worker *w);

	/* For connections whose output has a blocked slot: the first tells whether C may get more of the reply, the
	 * second asks the other node for it. */
	bool (*conn_can_resume)(const struct conn *c);
	void (*conn_resume)(struct conn *c);

	/* Execute the commands that concern the whole cluster. */
	void (*flush)(struct conn *c, struct reply_to to, const struct flush_request *request);
	void (*wait)(struct conn *c, struct reply_to to, unsigned replicas, uint64_t milliseconds);
	void (*config)(struct conn *c, const struct command *cmd);

	/* Deletes KEY, which a delete has not found here, at the nodes that may still have it. STORE_EXISTS, and
	 * nothing is deleted, if KEY has come to this node meanwhile. */
	enum store_result (*delete_missing)(struct worker *w, const struct store_key *key);

	/* See compat_permits in compat.h. */
	bool (*permits)(struct worker *w, bool writes, char *why);
	bool (*permits_0_4)(struct worker *w, bool writes, char *why);
	bool (*permits_high_databases)(struct worker *w, char *why);

	/* Groups of statistics (server/stats/stats.h), up to one whose name is NULL. */
	const struct stats_group *stats_groups;

	/* Begins `stats nodes GROUP`. Q is NULL except for "memory". NULL if memory is out. */
	struct stats_cursor *(*gather)(
	    struct conn *c, const char *group, const struct memory_question *q);

	/* For `stats clients`: whether the link C comes from a sidecar, and the number of requests in
	 * FRAMES, which that link has executed. VISIT is a request_key_visitor. */
	bool (*is_sidecar)(const struct conn *c);
	uint64_t (*inspect_sidecar)(const struct conn *c, struct slice frames,
	    void (*visit)(void *context, struct slice key), void *context);

	/* Returns what W knows of the cluster (cluster/health/facts.h), with this node at *SELF. The
	 * caller frees it within the turn. NULL if memory is out. */
	struct facts *(*facts)(struct worker *w, unsigned *self);

	/* Executes commands for keys of other nodes, see server/command/routes.h. */
	const struct command_routes *routes;
};

enum warm_resume { WARM_RESUMED, WARM_SOURCE_DOWN, WARM_NO_SUCH_SOURCE, WARM_NO_KEYS };

/* What commands ask of --warm-from (server/warm/). Any worker calls these. */
struct warm_hooks {
	/* Stops warming. Call it before a client's flush takes effect. */
	void (*flush)(struct warm *warm);

	/* `warm resume NAME`. */
	enum warm_resume (*resume)(struct warm *warm, struct slice name);

	void (*stats)(struct conn *c, struct stats_sink *sink);

	/* Called in each ROUND of a graceful stop. Takes the old pool's replies, and returns whether
	 * any worker still has commands that wait for them. */
	bool (*drain)(struct worker *w, unsigned round);
};

/* The file of --flash (server/flash/). */
struct flash_hooks {
	void (*turn_end)(struct worker *w);     /* hands the turn's reads to the disk */
	void (*move_eagerly)(struct worker *w); /* for tests */
};

/* The table of pools (server/pools/). Any worker calls these. */
struct pools_hooks {
	void (*command)(struct conn *c, const struct command *cmd); /* executes `pools ...` */
	void (*woken)(struct worker *w);

	/* Prints the --pool options of the last reload, like quota_table_print. */
	size_t (*options)(struct pools *pools, char *text);
};

/* Users as cluster state (server/users/). Any worker calls these. */
struct users_hooks {
	void (*command)(struct conn *c, const struct command *cmd); /* executes `users ...` */
	void (*woken)(struct worker *w);
	bool (*is_editing)(const struct conn *c); /* C waits for the result of a change of users */
};

/* All atomic. server/resp/tracking writes them; see tbl/stats_pubsub.h in server/stats. */
struct client_tracking_stats {
	uint64_t clients, keys, prefixes, invalidations, resets, evictions, closed_slow;
};

/* All atomic. server/resp/dump writes them, if IS_ON; see stats_journal.c in server/stats. */
struct dump_stats {
	bool is_on, is_running, has_failed;
	uint64_t saves, failures, saved_at, bytes, milliseconds;
};

/* But for the atomic fields nothing here changes while there are workers. */
struct server {
	/* The owner sets these. They outlive the server. */
	struct store *store;
	struct settings *settings;
	struct clock *clock;
	struct tls *tls;             /* NULL: no socket wants TLS */
	struct logins *logins;       /* NULL: no --users, -Y or -S */
	const struct listen *listen; /* NULL: `stats conns` shows no listening sockets */
	struct acceptor *acceptor;   /* NULL: its statistics are 0 */
	struct journal *journal;     /* NULL: no --data-dir */
	struct flash *flash;         /* NULL: no --flash */
	struct load_gate *load_gate; /* NULL: the store is complete before there are workers */
	struct server_hooks hooks;

	/* NULL unless commands change the users of this server alone (server/resp/acl/local_users.h).
	 * LOGINS then exist even without a login, and have no list until the first change. */
	struct local_users *local_users;

	/* membership sets these; NULL: the node is by itself. */
	struct cluster *cluster;
	const struct cluster_hooks *cluster_hooks;
	uint32_t
	    compat; /* atomic: see server/membership/upgrade/compat.h; 0 on a standalone server */

	/* Atomic: the connections of sidecars and following regions that know no high database. */
	uint32_t old_dependents;

	/* How connections take their input, by enum conn_state. Each room sets the handlers of its states. */
	struct conn_handler handlers[CONN_STATES];

	/* By enum protocol. Each front end sets the tables of its protocols. */
	const struct protocol_ops *protocols[PROTOCOLS];
	const struct object_ops *objects; /* server/core/objects.h */

	/* core, by server_init. */
	struct parse_limits limits;
	bool auth_required;                /* -Y, -S, --users: clients must authenticate first */
	struct audited_keys *audited;      /* NULL: --audit-keys is not given */
	struct counter_baseline *baseline; /* see counters.c */
	struct latency_history *latency;   /* see latency.c */
	struct errand *errand; /* atomic: what another thread wants of a worker, see errand.h */

	/* exec, by exec_init. */
	const struct front_hooks *front;
	struct watchers *watchers; /* connections in `watch` */
	uint32_t watched; /* atomic: the streams that they watch, see server/exec/watch.h */
	struct prefixes *prefixes; /* the counts of `stats detail` */
	struct recent *recent;     /* the prefixes that were read lately */
	struct frequencies *frequencies;
	struct uploads *uploads; /* long values that wait for memory */
	struct slow_log *slow;
	const struct item_source *source; /* by exec_use_source; NULL: the store has all items */
	struct push *push;                /* pub/sub */
	uint32_t notify_flags;            /* atomic: see server/push/notify.h */
	uint64_t last_backup; /* atomic: Unix time of the last `backup done`; 0 = none */

	/* resp, by resp_init; NULL: Redis clients are not recognised. */
	struct resp_server *resp;

	/* core, by workers_start. A test may set one worker of worker_new. */
	struct worker **workers;
	uint32_t worker_count;
	uint32_t awaiting_workers; /* atomic: those that look for key locks (command/await.h) */

	/* warm, by warm_new; NULL: --warm-from is not given. */
	struct warm *warm;
	const struct warm_hooks *warm_hooks;

	const struct flash_hooks *flash_hooks; /* by flash_start */

	size_t input_held;      /* atomic: bytes of large input buffers, see input_budget.h */
	uint32_t open_branches; /* atomic: see server/txn/branch.c */

	struct wake_node *wake;   /* see server/txn/wake/wake.h */
	uint32_t blocked_clients; /* atomic */
	size_t txn_held;          /* atomic: bytes of large transactions, see server/txn/budget.h */
	uint32_t
	    shed_at; /* atomic, as worker.now: a budget for replies or transactions was short; 0 = never */

	uint32_t stream_block; /* atomic: Redis' stream-node-max-entries; 0 = the default */

	struct client_pause *pause; /* exec: see server/exec/pause.h */

	struct { /* atomic: see barrier.c */
		uint64_t state;
		uint32_t drains;
	} barrier;

	struct commit_stats commits;
	struct client_tracking_stats client_tracking;

	/* pools, by pools_attach; NULL on a sidecar. */
	struct pools *pools;
	const struct pools_hooks *pools_hooks;

	/* users, by cluster_users_new; NULL without --cluster-users. */
	struct cluster_users *users;
	const struct users_hooks *users_hooks;

	/* region, by region_new; NULL on a sidecar. */
	struct region *region;
	const struct region_hooks *region_hooks; /* server/core/region_hooks.h */

	struct health health; /* has its own lock */

	struct container *container; /* the owner may set it: see container.h */

	struct sampler *sampler; /* exec: see server/stats/memory.h */
	struct checkup *checkup; /* exec: see server/stats/checkup.h */

	struct client_meter *client_meter; /* exec: see server/stats/client_meter.h */

	struct backup_pauses *backup_pauses; /* exec: see server/exec/backup_pause.h */

	const char *stale_rdb; /* the owner sets it: see stale_rdb.h */

	struct dumps
	    *dumps; /* see server/resp/dump/dumps.h; NULL unless the server runs as Redis */
	struct dump_stats dump_stats;
};

/* A client's flush is about to take effect. */
static inline void
server_will_flush(const struct server *server)
{
	if (server->warm != NULL)
		server->warm_hooks->flush(server->warm);
}

/* Sets core's part of a server whose owner has set its own. False where memory is out. exec_init calls it, exec_fini
 * the other. */
bool server_init(struct server *server);
void server_fini(struct server *server);

#endif
