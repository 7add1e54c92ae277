/* ringctl/upstream/upstream.h: a connection to the source of an import, or the target of an export.
 *
 * It is a session (ringctl/session.h) with the source's TLS settings and error messages. Read the
 * replies from its SESSION; a line may have up to 8 KiB.
 * A function that returns false has recorded the cause in the connection; the first cause is kept.
 * One thread at a time uses a connection.
 */
#ifndef RINGCTL_UPSTREAM_UPSTREAM_H
#define RINGCTL_UPSTREAM_UPSTREAM_H

#include "ringctl/parsers/url.h"
#include "ringctl/session.h"

#define UPSTREAM_ERROR_MAX 1024u

/* The other server is the source of an import, or the target of an export. Its options are named so. */
enum upstream_side { UPSTREAM_SOURCE, UPSTREAM_TARGET };

/* What all connections of an import or export share. */
struct upstream_settings {
	enum upstream_side side;
	struct url url; /* its login is the one to use, wherever that came from */
	SSL_CTX *tls;   /* NULL: plaintext */
	int timeout;    /* ms without progress */
	int busy_wait;  /* seconds to wait for memcached's crawler, or for a failover */
};

struct upstream {
	struct session session; /* first, so that its failure finds the upstream */
	const struct upstream_settings *settings;
	const struct url_server *server;
	enum status status; /* STATUS_OK until something fails */
	char error[UPSTREAM_ERROR_MAX];
	bool closed;         /* the failure is that the server has closed the connection */
	bool is_unavailable; /* or that it cannot serve yet, as during a failover */
	bool is_silent;      /* or that it has not answered within the timeout */
	bool is_lost;        /* or that it has restarted */
	bool needs_no_login; /* or that it has refused a login, because it has no password */
	bool has_meta;       /* memcached: the server has `mg` */
	bool is_asking; /* Redis: ASKING precedes each queued command, and its reply is dropped */
	bool refuses_dump, lacks_field_ttls; /* Redis: as earlier replies have shown */
	struct url_server redirect;          /* Redis: the node of the last MOVED or ASK */
	struct redisReader *reader;          /* Redis */
	struct redisReply *reply;            /* Redis: holds the value that was read last */
};

/* Reads URL, and the options OWN of the server's SIDE. Dies if they are invalid. Overwrites the login
 * in URL, an argument of the process, so that ps does not show it. The caller frees SETTINGS->tls. */
void upstream_settings_init(struct upstream_settings *settings, enum upstream_side side,
    const struct options *o, const struct import_options *own, char *url);

/* Connects to SERVER. Both arguments must outlive S, which needs upstream_fini in either case. */
bool upstream_init(
    struct upstream *s, const struct upstream_settings *settings, const struct url_server *server);
void upstream_fini(struct upstream *s);

/* Queue output. The next call that receives sends it first. */
void upstream_write(struct upstream *s, struct slice bytes);
void upstream_printf(struct upstream *s, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* Record a failure, and return false. The second quotes the start of REPLY after TEXT. */
bool upstream_fail(struct upstream *s, enum status status, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
bool upstream_reject(struct upstream *s, const char *text, struct slice reply);

/* Fails because the server requires a login, or has rejected the one that it was given. */
bool upstream_deny(struct upstream *s);

#endif
