/* server/http/impl.h: what the files of this room share. The thread of HTTP calls all functions. */
#ifndef SERVER_HTTP_IMPL_H
#define SERVER_HTTP_IMPL_H

#include <event2/event.h>
#include <event2/http.h>
#include <stdbool.h>
#include <stdint.h>

#include "proto/command.h"
#include "server/http/figures.h"
#include "server/http/http.h"
#include "server/http/latencies.h"
#include "server/http/shared_text.h"
#include "server/stats/clients.h"

struct recorder;
struct tokens;

/* What answers need. */
struct http_site {
	struct server *server;
	struct tokens *tokens;   /* NULL: --http-token is not given */
	uint64_t started;        /* when the process began, as Unix time */
	struct event_base *base; /* of the thread */
	bool probes_only;        /* see http_start_probes */

	struct recorder *recorder; /* of the last hour; NULL with PROBES_ONLY */

	/* access.c, on a sidecar or for a flush: the user of the request at hand, or NULL */
	const struct inside_user *user;

	/* access.c, with ACCESS_COMMANDS: for inside_connect; NULL if memory is out */
	const struct listener *client;

	struct clients_view clients_view; /* access.c: of the request at hand */

	/* metrics.c and view.c: of workers, for the answer at hand */
	struct figures figures;

	/* metrics.c */
	struct latencies_scale latencies;
	struct last_metrics {
		struct shared_text *text; /* NULL: there was none */
		uint64_t at;              /* when its figures were told, in milliseconds */
	} metrics[2];                     /* the last answers, without and with key prefixes */

	/* view.c */
	struct shared_text *overview; /* the same */
	uint64_t overview_at;
	struct shared_text *activity;
	uint64_t activity_at;
	struct shares *shares; /* of the nodes by the last list, or NULL */
};

/* ---------------------------------------------------------------- answer.c */

/* Answers REQUEST, whatever it asks for. */
void answer_request(struct http_site *site, struct evhttp_request *request);

/* Whether REQUEST is a GET or a HEAD. */
bool request_is_read(const struct evhttp_request *request);

/* ---------------------------------------------------------------- access.c */

enum access {
	ACCESS_ALL,    /* whoever reaches the port */
	ACCESS_ITEM,   /* who may read or write the item of the key that ends the path */
	ACCESS_PREFIX, /* who may flush the prefix that ends the path */
	ACCESS_CLIENT, /* any client of the cache */
	ACCESS_STATS, /* the same, but for groups of statistics with keys, by the end of the path */
	ACCESS_KEYS,  /* who may list keys */
	ACCESS_COMMANDS, /* any user: a worker checks each command, for site.client */
	ACCESS_ADMIN,    /* who may change the cluster */
};

/* Whether who has sent REQUEST has this ACCESS. REST is the end of its path. Where not, REQUEST is answered, or will be: a password may have to be
 * checked first, and then answer_request is called again. */
bool access_allows(
    struct http_site *site, struct evhttp_request *request, enum access access, const char *rest);

/* For a route that anyone may read: whether the answer may contain keys or key prefixes. With
 * KEYS_UNDECIDED a password is being checked, and answer_request is called again. */
enum key_listing { KEYS_HIDDEN, KEYS_SHOWN, KEYS_UNDECIDED };
enum key_listing access_key_listing(struct http_site *site, struct evhttp_request *request);

/* Writes the client's address for the log, as in http:10.0.0.1:4711. */
#define ACCESS_CLIENT_MAX 64u
void access_client(struct evhttp_request *request, char from[ACCESS_CLIENT_MAX]);

/* Logs a warning if a proxy on this machine would open /v1/admin to its visitors. Any thread. */
void access_warn_of_proxies(const struct http_site *site);

/* ---------------------------------------------------------------- metrics.c */

/* False where the process has no descriptor or memory left; metrics_fini is harmless then. */
bool metrics_init(struct http_site *site);
void metrics_fini(struct http_site *site);

/* Answers with what Prometheus reads. Figures are at most 100 ms old. */
void metrics_answer(struct http_site *site, struct evhttp_request *request, const char *rest);

/* ---------------------------------------------------------------- pool_header.c */

/* Puts the prefix of the pool that X-Pool names in front of *REST, the end of REQUEST's path. False
 * after an error reply, or while a password is being checked. */
bool pool_header_apply(struct http_site *site, struct evhttp_request *request, const char **rest);

/* ---------------------------------------------------------------- items.c */

/* Reads, stores or deletes the item of KEY, which is written as in a URI. */
void items_answer(struct http_site *site, struct evhttp_request *request, const char *key);
#define ITEMS_PATH "/v1/cache/"

/* The row of proto/tbl/rest_commands.h that executes REQUEST, which is for ITEMS_PATH. */
enum opcode items_command(struct evhttp_request *request);

/* ---------------------------------------------------------------- prefixes.c */

/* Removes all keys that begin with PREFIX, which is written as in a URI. */
void prefixes_answer(struct http_site *site, struct evhttp_request *request, const char *prefix);

/* ---------------------------------------------------------------- view.c */

/* Tell the nodes; all that the page shows; and the figures of a GROUP of `stats`. */
void view_cluster(struct http_site *site, struct evhttp_request *request, const char *rest);
void view_overview(struct http_site *site, struct evhttp_request *request, const char *rest);
void view_stats(struct http_site *site, struct evhttp_request *request, const char *group);

/* Reports the charts and events of the last hour. */
void view_history(struct http_site *site, struct evhttp_request *request, const char *rest);

/* Reports the hot keys, latency, miss reasons and slow log of every node. */
void view_activity(struct http_site *site, struct evhttp_request *request, const char *rest);
void view_fini(struct http_site *site);

/* ---------------------------------------------------------------- clients.c */

void clients_answer(struct http_site *site, struct evhttp_request *request, const char *rest);

/* ---------------------------------------------------------------- usage.c */

/* Report what fills the memory, and the busiest commands, of the whole cluster. */
void usage_memory(struct http_site *site, struct evhttp_request *request, const char *rest);
void usage_commands(struct http_site *site, struct evhttp_request *request, const char *rest);

/* ---------------------------------------------------------------- jobs.c */

/* Begins a job, and tells of the job ID. */
void jobs_rebalance(struct http_site *site, struct evhttp_request *request, const char *rest);
void jobs_answer(struct http_site *site, struct evhttp_request *request, const char *id);

#endif
