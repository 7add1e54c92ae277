/* server/resp/tracking/impl.h: what the files of this directory share.
 *
 * KEYS and PREFIXES are always lists of counted strings (base/buffer.h), as clients write them. An
 * empty list of keys is the null invalidation.
 */
#ifndef SERVER_RESP_TRACKING_IMPL_H
#define SERVER_RESP_TRACKING_IMPL_H

#include <search.h>

#include "server/core/worker.h"
#include "server/forward/call_round.h"
#include "server/link/cluster.h"
#include "server/push/push.h"
#include "server/resp/call.h"
#include "server/resp/tracking.h"

#define ALL_KEYS SLICE_LITERAL("")

#define TRACKING_WORKERS_MAX 256u

/* A worker sends or frees so many interests at a time. */
#define TRACKING_SLICE 1024u

#define PREFIXES_OF_CLIENT_MAX 256u
#define PREFIXES_OF_NODE_MAX   4096u /* a prefix counts once for each worker */

/* The client of REDIRECT. */
struct recipient {
	uint64_t id;      /* 0: none */
	uint64_t node_id; /* 0: this node */
	uint32_t worker;
};

/* A connection that has tracking on, or that has been sent another's invalidations. */
struct tracker {
	uint64_t token; /* the first member: unique in the cluster; 0 while tracking is off */
	struct conn *conn;
	LIST_ENTRY(tracker) entry;
	struct recipient recipient;
	struct buffer prefixes;

	bool is_recipient; /* its session is in tracking_worker.recipients */
	bool is_running;   /* within tracking_run */
	bool is_empty;     /* no command has run since its last null invalidation */
	bool caching;      /* CLIENT CACHING applies to the next command or transaction */
	bool tracks;       /* the reads of the present one */

	struct buffer held;      /* messages that wait for the end of a reply */
	struct buffer unblocked; /* keys to invalidate when the client is no longer blocked */
	size_t unread;           /* at least the bytes of messages in HELD and in the output */
};

/* A tracker as a primary knows it. */
struct follower {
	uint64_t token; /* the first member */
	struct tracking_worker *home;
	struct link *link; /* incoming; NULL: the tracker is of this worker */
	LIST_ENTRY(follower) entry;
	struct interest_set *interests; /* may be NULL */
	LIST_HEAD(, prefix_listener) listeners;
	struct recipient recipient; /* if that is on this node, and the tracker is not */
	struct buffer user;         /* the name, if LINK is from a sidecar */
	bool is_unheard;            /* RECIPIENT has been told that LINK is silent */
	bool owes_reset;            /* LINK had no room for an invalidation */
};

/* Work for a worker's mailbox. */
struct letter {
	STAILQ_ENTRY(letter) entry;
	uint64_t token;
	uint64_t recipient; /* 0: the recipient of TOKEN has gone */
	uint32_t sender;    /* the worker that knows TOKEN */
	size_t len;
	char keys[];
};

/* What decides which keys a node answers for. */
struct tenure {
	uint64_t epoch, lapsed;
	bool answers, releases, is_marked;
};

struct tracking_worker {
	_Alignas(64) struct server *server;
	uint32_t id;
	bool has_news;  /* atomic: tracking_serve has work */
	bool flushed;   /* atomic */
	size_t weight;  /* atomic: of its interests, in keys */
	size_t listens; /* atomic: the length of PREFIXES */

	/* Any thread uses these under LOCK. Only the worker changes the list PREFIXES. */
	struct lock lock;
	STAILQ_HEAD(, tracked_key) changed;
	LIST_HEAD(, tracked_prefix) prefixes;
	STAILQ_HEAD(, letter) letters;
	size_t prefix_bytes, letter_bytes;
	bool lost_letter;

	/* For the worker's thread alone. The three trees are those of tsearch(3). */
	struct worker *worker;
	void *trackers_by_token, *followers_by_token, *recipients;
	uint64_t departed; /* the id of a recipient that has gone */
	LIST_HEAD(, tracker) trackers;
	size_t unread;               /* the sum over TRACKERS */
	struct tracking_peer *peers; /* by index in the topology; NULL until the first use */

	LIST_HEAD(, follower) followers;
	struct tenure tenure;
	TAILQ_HEAD(, tracked_key) by_age;
	SLIST_HEAD(, interest_set) orphans;
	struct buffer expiries; /* a heap */
	struct alarm alarm;     /* for its top */
};

/* resp_server.tracking. */
struct tracking_node {
	uint64_t tokens; /* atomic: the last one; it starts at random */
	size_t weight;   /* atomic: the sum over WORKERS */
	uint32_t used;   /* atomic, written under LOCK: no later worker has had a follower */
	struct lock lock;
	uint32_t observing GUARDED_BY(lock); /* workers that have followers */
	struct tracking_worker workers[TRACKING_WORKERS_MAX];
};

static inline struct tracking_node *
tracking_node_of(const struct server *server)
{
	return server->resp->tracking;
}

static inline struct tracking_worker *
tracking_worker_of(struct worker *w)
{
	struct tracking_worker *tw = &tracking_node_of(w->server)->workers[w->id];

	ASSERT(worker_is_own(w) && w->id < TRACKING_WORKERS_MAX);
	tw->worker = w;
	return tw;
}

#define TRACKING_COUNT(tw, name, n)                                                                \
	((void)add_relaxed(&(tw)->server->client_tracking.name, (uint64_t)(n)))

/* ---------------------------------------------------------------- worker.c */

void *tracking_find(void *const *tree, uint64_t number);

/* Has TW's worker call tracking_serve. Any thread, also under a stripe. */
void tracking_wake(struct tracking_worker *tw);

/* TW has got its first follower, or lost its last. */
void tracking_observe(struct tracking_worker *tw, bool on);

/* ---------------------------------------------------------------- the client's node */

/* tracker.c. Returns C's tracker, which it makes if necessary. NULL if memory is out. */
struct tracker *tracker_of(struct conn *c);

/* Turns tracking on, or changes it; PREFIXES are added. False, and it is off, if memory is out. */
bool tracker_turn_on(struct conn *c, uint8_t flags, struct recipient to, struct slice prefixes);

/* The same for the sentinel port, which has no keys: C gets no token, and so no invalidation. */
bool tracker_keep_options(
    struct conn *c, uint8_t flags, struct recipient to, struct slice prefixes);

/* deliver.c. These write a message, or hold it back until the end of the present reply. */
void tracker_invalidate(struct tracker *t, struct slice keys);
void tracker_report_broken(struct tracker *t);
void tracker_flush(struct tracker *t);

/* Whether a client of this node's sentinel port has ID. */
bool recipient_is_at_sentinel(const struct server *server, uint64_t id);

/* Sets to->worker. False if this node has no client with to->id. */
bool recipient_find(const struct server *server, struct recipient *to);

/* Sends KEYS to a recipient on this node, for the tracker or follower TOKEN of FROM. */
void recipient_post(
    struct tracking_worker *from, uint64_t token, struct recipient to, struct slice keys);
void recipients_serve(struct tracking_worker *tw);

/* peers.c. Notices the links that have begun or ceased to answer. False if memory is out. */
bool tracking_peers_follow(struct tracking_worker *tw);
void tracking_peers_free(struct tracking_worker *tw);

/* The link to NODE, if it answers and the node has a follower for each tracker; otherwise NULL. */
struct link *tracking_peer_link(struct tracking_worker *tw, unsigned node);

void tracking_peers_end(struct tracker *t);

/* Asks all peers that answer whether they have the client ID, and wakes C when they have replied,
 * which also shows that they have all earlier messages. R has no nodes. False if memory is out. */
bool roll_call_begin(struct call_round *r, struct conn *c, uint64_t id);

/* How many peers have the client. If any has, sets the node and the worker of *TO. */
unsigned roll_call_result(const struct call_round *r, struct recipient *to);

/* ---------------------------------------------------------------- a primary */

/* follower.c. Makes or changes the follower TOKEN. NULL, and there is none, if memory is out. */
struct follower *follower_begin(
    struct tracking_worker *tw, struct link *l, uint64_t token, struct slice prefixes);
void follower_end(struct follower *f);

/* Whether F may hear of KEY or, with IS_PREFIX, of all keys that begin with it.
 * Only a sidecar's clients are checked here. */
bool follower_may_read(const struct follower *f, struct slice key, bool is_prefix);

/* F's client is about to read KEY. If this node is not the primary, KEY is invalidated at once. */
void follower_read(struct follower *f, unsigned db, struct slice key);

void follower_invalidate(struct follower *f, struct slice keys);
void follower_invalidate_key(struct follower *f, struct slice key);

/* Sends the null invalidation, and drops F's interests. */
void follower_reset(struct follower *f);

void followers_take_flush(struct tracking_worker *tw);
void followers_tick(struct tracking_worker *tw);

/* interests.c. NAME is the store's name of KEY. False if memory is out. */
bool interest_add(struct follower *f, const struct store_key *name, struct slice key);
void interests_drop(struct follower *f);

/* Does a slice of work, and returns whether more may be left. */
bool interests_serve(struct tracking_worker *tw);

/* broadcast.c. Adds those of PREFIXES that F lacks. False if memory is out. */
bool broadcast_listen(struct follower *f, struct slice prefixes);
void broadcast_leave(struct follower *f);
bool broadcast_has(const struct tracking_worker *tw, struct slice prefix);

/* Any thread, from the store's observer. */
void broadcast_note(struct tracking_worker *tw, const struct store_mutation *m);
void broadcast_serve(struct tracking_worker *tw);

/* The token of the client that is not to hear of EVENT, or 0. */
static inline uint64_t
writer_of(enum store_event event)
{
	return event == STORE_EVENT_EVICT || event == STORE_EVENT_EXPIRE ? 0 : tracking_writer;
}

/* ---------------------------------------------------------------- wire.c */

enum tracking_op {
	TRACK_BEGIN,
	TRACK_RESUME,
	TRACK_END,
	TRACK_READ,
	TRACK_RELAY,
	TRACK_PROBE,
	TRACK_INVALIDATE,
	TRACK_BROKEN,
};

/* If L has no room, these end it, and then both nodes send the null invalidation. */
void tracking_send(
    struct link *l, enum tracking_op op, uint64_t id, uint64_t number, struct slice bytes);
void tracking_send_begin(struct link *l, enum tracking_op op, const struct tracker *t);

/* broadcast.c: whether the settings and the user of C allow BCAST. */
bool broadcast_is_permitted(const struct conn *c);

#endif
