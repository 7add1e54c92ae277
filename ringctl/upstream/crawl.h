/* ringctl/upstream/crawl.h: goes through all keys of memcached or Redis servers, for import and verify.
 *
 * Each server has one thread that lists its keys, and --parallel threads that work on them in
 * *steps*. Every key that exists throughout comes at least once, or the crawl reports a failure.
 */
#ifndef RINGCTL_UPSTREAM_CRAWL_H
#define RINGCTL_UPSTREAM_CRAWL_H

#include "ringctl/upstream/fetcher.h"
#include "ringctl/upstream/pace.h"

/* One database of one server or Redis Cluster. */
struct crawl_part {
	struct url_server server; /* of a cluster: any primary */
	struct slots *slots;      /* NULL outside a cluster */
};

struct crawl {
	struct origin origin;
	struct crawl_part *parts;
	unsigned count;
	uint64_t keys, bytes[KEY_DATABASES]; /* estimates, as in struct survey */
	struct source_libraries libraries;

	/* The crawl's own. */
	const struct options *o;
	const char *outcome;
	struct sharding *sharding; /* of PARTS; NULL without --source-hash */
};

/* Any thread may call these functions. */
struct crawl_work {
	/* Make and free what one thread needs. */
	void *(*begin)(void *context);
	void (*end)(void *lane);

	/* Reads COUNT KEYS with FETCHER, and adds the sizes of their values to *BYTES. Returns false if
	 * the fetcher has failed. */
	bool (*step)(void *lane, struct fetcher *fetcher, const struct listed_key *keys,
	    size_t count, uint64_t *bytes);

	/* A key that is in no step, and a part of the source that could not be read. */
	void (*skip)(void *context, enum skip why, unsigned database, struct slice key);
	void (*fail)(void *context, enum status status, const char *text);

	struct pace *pace;
	void *context;
};

/* Finds the servers and databases of the source. Dies if a server cannot be used, with OUTCOME,
 * such as "Nothing was imported", at the end of the message. The arguments must outlive C. */
void crawl_init(struct crawl *c, const struct options *o, const struct upstream_settings *settings,
    const char *outcome);
void crawl_fini(struct crawl *c);

/* If a server fails, the others are still read. Ends early if interrupt_pending(). */
void crawl_run(struct crawl *c, const struct crawl_work *work);

/* Makes F a fetcher for any key of PART. */
void crawl_fetcher_init(struct fetcher *f, struct crawl *c, const struct crawl_part *part);

/* Whether clients look for KEY in PART, as far as --source-hash tells. */
bool crawl_places(const struct crawl *c, const struct crawl_part *part, struct slice key);

#endif
