/* server/region/stream/follower.h: the thread that reads from other regions.
 *
 *	follower --> feed: one source of one pool --> place: a host and port --> tap: one of its addresses
 *
 * Only that thread uses these structures. Its times are in ticks, so that a pause of this process is
 * not taken for the silence of a source.
 */
#ifndef SERVER_REGION_STREAM_FOLLOWER_H
#define SERVER_REGION_STREAM_FOLLOWER_H

#include "server/region/follow/follow.h"
#include "server/region/remote.h"
#include "server/region/stream/diagnosis.h"

#define TICKS(ms) ((ms) / REGION_TICK_MS)

#define FEED_CAUSES 8u

enum tap_phase {
	TAP_CLOSED,
	TAP_DUPLICATE, /* closed, because another tap has its node */
	TAP_ASKING,    /* it waits for lines of text */
	TAP_ACCEPTED,  /* it waits for the first greeting */
	TAP_GREETED,
};

struct tap {
	struct feed *feed;
	struct place *place;
	LIST_ENTRY(tap) entry;
	struct resolved_address address;

	enum tap_phase phase;
	struct tap_socket socket;
	struct diagnosis diagnosis; /* it stays until a later connection has proved to work */
	uint64_t retry_at, backoff;
	unsigned rebuffs;      /* connections in a row that were answered, but did not last */
	bool uses_listed_name; /* for the certificate of a member */

	/* Of the present connection. */
	bool has_replied, has_logged_in;
	bool is_paused; /* its inflow is full */
	uint64_t heard_at, greeted_at, pinged_at;
	uint64_t asked_ns, fastest_ns; /* when `changes` was sent; the shortest round trip */

	/* These outlast the connection. */
	struct region_greeting
	    greeting; /* the last one, without its members; NODE is 0 before it */
	int64_t clock_offset;

	uint64_t serial; /* of the greeting */
	bool is_subscribed;
	bool is_flowing; /* the subscription has had records or progress lately */
	uint64_t view, requests, subscription, copy, flowed_at;
	struct ring_times ranges;
	struct inflow *inflow; /* NULL if the subscription has no ranges */
};

/* A server of --remote, or a member that a greeting has listed. */
struct place {
	struct feed *feed;
	LIST_ENTRY(place) entry;
	LIST_HEAD(, tap) taps;
	struct remote_server server;
	uint64_t member;         /* its node id; 0 = it is in --remote */
	const char *listed_name; /* the host in --remote that has led to it */
	uint64_t due_at;         /* of the next look-up */
	bool is_known;           /* places_learn's mark */
	struct resolve *resolve;
	struct diagnosis diagnosis; /* it has no address */
};

struct feed {
	struct follower *follower;
	LIST_ENTRY(feed) entry;
	struct follow_source source;
	char name[QUOTA_NAME_MAX + 1]; /* of the source */
	struct quota_pool pool;

	const struct remote_access *access; /* NULL: there is no such remote */
	bool needs_login;
	LIST_HEAD(, place) places;

	bool has_position;
	struct follow_position position; /* only its view and its ranges are up to date */

	bool is_covered;  /* by flowing taps */
	bool has_changed; /* IS_COVERED is out of date */
	bool has_streamed;
	uint64_t covered_at;
	const char *logged[FEED_CAUSES]; /* the causes that were logged since it last streamed */
	unsigned logged_count;
};

struct follower {
	struct region *region;
	pthread_t thread;
	bool is_stopping; /* atomic */
	int bell;         /* an eventfd; inflows write to it until the workers have ended */
	struct event_base *base;
	struct event *rung, *timer;
	ZSTD_DCtx *unpacker;

	uint64_t now;
	uint64_t installed; /* that of struct region, as FEEDS reflects it */
	LIST_HEAD(, feed) feeds;
};

#define FOR_TAPS(tap, place, feed)                                                                 \
	LIST_FOREACH(place, &(feed)->places, entry)                                                \
		LIST_FOREACH(tap, &(place)->taps, entry)

/* ---------------------------------------------------------------- thread.c, for other threads */

/* NULL if memory, threads or descriptors are out. */
struct follower *follower_start(struct region *r);

/* Closes all connections and inflows, and waits for the end of the thread. */
void follower_stop(struct follower *f);
void follower_free(struct follower **f);

/* ---------------------------------------------------------------- feed.c */

/* Makes F's feeds those of the pools. False if memory is out. */
bool feeds_update(struct follower *f);
void feeds_free(struct follower *f);

void feed_tick(struct feed *feed);

static inline struct source_status *
feed_status(const struct feed *feed)
{
	return &feed->follower->region->pools[feed->source.slot].sources[feed->source.index].status;
}

/* ---------------------------------------------------------------- places.c */

/* Adds the servers of the feed's remote. False if memory is out. */
bool places_init(struct feed *feed);
void places_fini(struct feed *feed);

void places_tick(struct feed *feed);

/* TAP has been greeted with MEMBERS. Frees no place that has a greeted tap. */
void places_learn(const struct tap *tap, struct slice members);

/* ---------------------------------------------------------------- tap.c */

/* NULL if memory is out. */
struct tap *tap_new(struct place *place, const struct resolved_address *address);
void tap_free(struct tap **tap);

void tap_tick(struct tap *tap);

/* Does what the tap's inflow may have rung the bell for. */
void tap_attend(struct tap *tap);

/* The pool's settings have changed. With RESUBSCRIBES, the source has to know. */
void tap_review(struct tap *tap, bool resubscribes);

#endif
