/* ringctl/import/source.h: what copy.c needs from a kind of server.
 *
 * A function that returns false has failed the connection (see upstream.h), which is then only closed.
 */
#ifndef RINGCTL_IMPORT_SOURCE_H
#define RINGCTL_IMPORT_SOURCE_H

#include "ringctl/import/item.h"
#include "ringctl/import/sink.h"
#include "ringctl/import/spool.h"
#include "ringctl/import/upstream.h"

/* The state of a key in the source. */
struct reading {
	enum skip skip;          /* if SKIP_NONE, the rest is set */
	struct import_item item; /* valid until the next call with the connection */
	uint64_t version;        /* differs if the value does: its CAS token or its hash */
};

/* Receives the reading of key number I. */
typedef void reading_visitor(void *context, size_t i, const struct reading *reading);

struct fetch {
	const struct listed_key *keys;
	size_t count;      /* at most one batch */
	bool only_version; /* the visitor does not use the values */
	uint64_t asked_ms; /* Unix time before the requests: TTLs count from then */
	reading_visitor *visit;
	void *context;
};

typedef void server_visitor(void *context, const struct url_server *server);

struct source_type {
	size_t key_max; /* bytes */

	/* Connects and logs in. S needs CLOSE in either case. */
	bool (*open)(struct upstream *s, const struct upstream_settings *settings,
	    const struct url_server *server);
	void (*close)(struct upstream *s);

	/* Visits the servers that this one stands for: itself, once for each database, or the
	 * primaries of its cluster. */
	bool (*discover)(struct upstream *s, server_visitor *visit, void *context);

	/* Estimates the number of keys; 0 if the server does not report it. */
	bool (*count)(struct upstream *s, uint64_t *keys);

	/* Appends the payload of FUNCTION DUMP if the server has libraries of functions. May be NULL. */
	bool (*libraries)(struct upstream *s, struct buffer *payload);

	/* Adds all keys to SPOOL, and reports to SINK those that cannot be added. Also returns
	 * false, without failing the connection, if the spool is aborted or the import interrupted. */
	bool (*list)(struct upstream *s, struct spool *spool, struct sink *sink);

	/* Reads the keys, and visits each once, in any order. */
	bool (*fetch)(struct upstream *s, const struct fetch *f);
};

extern const struct source_type memcached_source, redis_source;

#endif
