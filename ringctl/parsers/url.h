/* ringctl/parsers/url.h: the URL of a source.
 *
 *	SCHEME://[[USER][:PASSWORD]@]HOST[:PORT][,HOST[:PORT]...][/DATABASE][?db=DATABASE]
 *
 * SCHEME is memcached, redis or valkey, with a final "s" for TLS. A HOST that starts with '/' is
 * the path of a Unix socket. Pure: any thread.
 */
#ifndef RINGCTL_PARSERS_URL_H
#define RINGCTL_PARSERS_URL_H

#include <stdint.h>

#include "auth/login_file.h"
#include "base/slice.h"

#define URL_HOST_MAX 256u

enum url_protocol { URL_MEMCACHED, URL_REDIS };

struct url {
	enum url_protocol protocol;
	bool tls;
	bool has_database;
	uint32_t database;
	struct login_file login; /* decoded; empty strings if absent */
	struct slice userinfo;   /* the login as written */
	struct slice servers;    /* for url_next_server */
};

struct url_server {
	char host[URL_HOST_MAX];
	uint16_t port;
	uint32_t database;
	char name[URL_HOST_MAX + sizeof("[]:65535")]; /* for messages */
};

/* Returns false unless HOST is a host name or an IP address, without brackets. */
bool url_server_init(struct url_server *server, struct slice host, uint16_t port);

/* Whether TEXT starts with any scheme, and so is not the name of a file. */
bool url_has_scheme(struct slice text);

/* Parses TEXT, which must outlive URL. Returns NULL, or what is wrong. The reason never quotes
 * TEXT, because any part of a malformed URL may be a password. */
const char *url_parse(struct slice text, struct url *url);

/* Takes the next server off URL, which url_parse has accepted. Returns false after the last. */
bool url_next_server(struct url *url, struct url_server *server);

#endif
