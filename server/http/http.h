/* server/http/http.h: answers over HTTP: the page for people, metrics for Prometheus, whether the process lives and the node is whole, and
 * an API for the cache and its cluster.
 *
 * One thread serves all connections, with libevent's evhttp. It asks workers for figures (server/core/errand.h); no worker ever waits
 * for it or for its clients.
 */
#ifndef SERVER_HTTP_HTTP_H
#define SERVER_HTTP_HTTP_H

struct http;
struct listen;
struct server;
struct tokens;

/* The port of addresses that name none: that of the memcached exporter, which Prometheus is told already. */
#define HTTP_PORT 9150

/* No more connections are open at a time. */
#define HTTP_CONNS_MAX 128u

/* Starts the thread, which answers on the sockets of LISTEN. SERVER, whose workers run, LISTEN and TOKENS (may be NULL: see tokens.h)
 * outlive it. Zero, or a negative errno. */
int http_start(
    struct http **out, struct server *server, const struct listen *listen, struct tokens *tokens);

/* The same for a server that is still loading, and has only its settings, TLS and health. The thread
 * answers /healthz and /readyz, and any other path with 503 and the health's reason. */
int http_start_probes(struct http **out, struct server *server, const struct listen *listen);

/* Ends the thread and closes its connections, while the workers still run. Leaves NULL. */
void http_stop(struct http **http);

#endif
