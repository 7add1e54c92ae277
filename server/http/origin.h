/* server/http/origin.h: where a request comes from, as far as its socket and headers show.
 *
 * A web site can make a browser send requests to an address that only the browser reaches. The
 * browser then names the site in Origin. If the site points its own DNS name at that address (DNS
 * rebinding), Origin and Host agree, and only the unknown name in Host gives it away.
 */
#ifndef SERVER_HTTP_ORIGIN_H
#define SERVER_HTTP_ORIGIN_H

#include <event2/http.h>
#include <stdbool.h>

struct server;

/* Whether a page of another site made the browser send REQUEST. */
bool origin_is_other_site(struct evhttp_request *request);

/* Whether REQUEST reached a loopback address under a name that may be another site's. IP addresses,
 * localhost, the machine's host name and the comma-separated NAMES (may be NULL) are accepted. */
bool origin_is_rebound(struct evhttp_request *request, const char *names);

/* Whether REQUEST comes from this machine, is addressed to an IP address or localhost, and shows no
 * trace of a proxy. A proxy that leaves no trace cannot be detected. */
bool origin_is_local(struct evhttp_request *request);

/* Whether --protected-mode refuses the sender of REQUEST. */
bool origin_is_denied(struct evhttp_request *request, const struct server *server);

/* Whether clients can reach the socket FD through a loopback address. */
bool origin_listens_on_loopback(int fd);

#endif
