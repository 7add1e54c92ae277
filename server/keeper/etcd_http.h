/* server/keeper/etcd_http.h: one connection over HTTP, for one request at a time; it is kept open between them.
 *
 * For the thread of the event loop. */
#ifndef SERVER_KEEPER_ETCD_HTTP_H
#define SERVER_KEEPER_ETCD_HTTP_H

#include <openssl/ssl.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/slice.h"
#include "net/resolve.h"
#include "server/keeper/etcd_url.h"

struct event_base;
struct etcd_http;

/* More than all nodes of the largest cluster have there. */
#define ETCD_BODY_MAX ((size_t)8 << 20)

/* What came of a request; valid during the call. */
struct etcd_reply {
	int status;          /* of HTTP; 0 = there is no answer */
	const char *trouble; /* why there is none */
	bool patient;        /* that is for a person to mend */
	const char *place;   /* where the answer sends us instead; NULL = nowhere */
	bool closed;         /* the connection has ended: it takes no more requests */
	struct slice body;
};

/* May free the connection, and may post again. Also called, with status 0, where the connection ends that was asked nothing. */
typedef void etcd_replied(void *context, const struct etcd_reply *reply);

/* Makes a connection to ADDRESS, which is one of URL. It begins with the first request. SSL: this side of it, which is taken over; NULL: without
 * TLS. NULL where memory is out. */
struct etcd_http *etcd_http_new(struct event_base *base, const struct etcd_url *url,
    const struct resolved_address *address, SSL *ssl, etcd_replied *replied, void *context);

/* Sends BODY as JSON to PATH, with TOKEN unless that is empty. The answer never comes within the call. */
void etcd_http_post(struct etcd_http *h, const char *path, const char *token, struct slice body);

/* Closes it, without an answer to what was asked, and leaves NULL. Harmless for NULL. */
void etcd_http_free(struct etcd_http **h);

#endif
