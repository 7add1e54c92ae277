/* ringctl/upstream/source.h: what crawl.h and fetcher.h need from a kind of server.
 *
 * A function that returns false has failed the connection (see upstream.h), which is then only closed.
 */
#ifndef RINGCTL_UPSTREAM_SOURCE_H
#define RINGCTL_UPSTREAM_SOURCE_H

#include "ringctl/parsers/item.h"
#include "ringctl/upstream/spool.h"
#include "ringctl/upstream/upstream.h"

#define CURSOR_MAX 64u

/* The state of a key in the source. */
struct reading {
	enum skip skip;          /* if SKIP_NONE, ITEM has the value and VERSION is set */
	struct import_item item; /* valid until the next call with the connection */
	uint64_t version;        /* differs if the value does: its CAS token or its hash */
	bool is_stripped;        /* the key has state that Ringcache drops */

	/* For SKIP_MOVED: the node of a Redis Cluster that has the key, and whether it needs ASKING. */
	const struct url_server *moved_to;
	bool needs_asking;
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

/* What a server reports about itself. A figure that it does not report is 0. */
struct survey {
	uint64_t keys, bytes; /* estimates; BYTES as Ringcache would count them */
	uint64_t process;     /* changes with a restart */
	uint64_t age;         /* decreases only with a restart */
};

struct source_libraries {
	struct buffer payload; /* of FUNCTION DUMP; empty if there are none */
	bool are_hidden;       /* the user may not read them */
	uint64_t lost;         /* how many the server then says that it has */
};

struct listing {
	struct spool *spool;
	const bool *slots;       /* Redis Cluster: the slots whose keys are wanted; NULL: all */
	char cursor[CURSOR_MAX]; /* where a new connection continues; empty at first */
	void (*too_long)(void *context, struct slice key);
	void *context;
};

typedef void database_visitor(void *context, uint32_t database);

struct source_type {
	size_t key_max; /* bytes */

	/* Connects and logs in. S needs CLOSE in either case. */
	bool (*open)(struct upstream *s, const struct upstream_settings *settings,
	    const struct url_server *server);
	void (*close)(struct upstream *s);

	/* Fails if the server is still loading its data. */
	bool (*survey)(struct upstream *s, struct survey *survey);

	/* Visits the databases that have keys. S is only closed afterwards. May be NULL. */
	bool (*databases)(struct upstream *s, database_visitor *visit, void *context);

	/* Fills LIBRARIES, which is zeroed. May be NULL. */
	bool (*libraries)(struct upstream *s, struct source_libraries *libraries);

	/* Adds all keys to the spool. Also returns false, without failing the connection, if the
	 * spool is aborted or the import interrupted. */
	bool (*list)(struct upstream *s, struct listing *listing);

	/* Reads the keys, and visits each once, in any order. */
	bool (*fetch)(struct upstream *s, const struct fetch *f);
};

extern const struct source_type memcached_source, redis_source;

#endif
