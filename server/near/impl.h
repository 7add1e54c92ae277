/* server/near/impl.h: the structures of the near cache.
 *
 *	buckets --> entry --> entry ...      one for each key and session
 *	              '-> copy               immutable; NULL while the key is not cached
 *
 * Readers take no lock. Every change holds near.lock, and publishes pointers with release. Unlinked
 * memory is freed when each worker has had a tick since. An invalidation precedes the release in
 * read_lease_take, so a reader that sees a lease also sees every earlier invalidation.
 */
#ifndef SERVER_NEAR_IMPL_H
#define SERVER_NEAR_IMPL_H

#include <string.h>
#include <sys/queue.h>

#include "base/buffer.h"
#include "base/lock.h"
#include "cluster/agreement/read_lease.h"
#include "cluster/near_wire.h"
#include "server/core/worker.h"
#include "server/link/cluster.h"
#include "server/near/near.h"

#define NEAR_MS       UINT64_C(1000000)
#define NEAR_SESSIONS (2 * TOPOLOGY_NODES_MAX) /* workers may be in different topologies */
#define NEAR_USERS    63u                      /* as a user's number: one that gets no copies */
#define NEAR_FETCHING UINT64_MAX               /* in near_entry.retry_at */

/* A lease is renewed for so many seconds after a read. */
#define NEAR_LINGER_S 3u

/* The first member of entries and copies. */
struct near_block {
	struct near_entry *owner; /* the entry itself, or that of the copy; NULL once retired */
	uint32_t bytes;
	uint32_t offset; /* in its segment */
};

struct near_copy {
	struct near_block block;
	uint64_t generation; /* of its session */
	uint64_t users;      /* a bit for each user to whom the primary has granted it */
	uint64_t deadline; /* it is not served from then on; before EXPIRY, because clocks drift */
	uint64_t expiry;   /* 0 = never */
	uint64_t version;
	uint32_t flags, size;
	uint16_t ms;    /* of the primary's item: see struct store_head */
	uint16_t count; /* of a structure's entries */
	uint8_t type, marks;
	char value[];
};

struct near_entry {
	struct near_block block;

	/* Under the lock. */
	TAILQ_ENTRY(near_entry) age;    /* in near.entries */
	STAILQ_ENTRY(near_entry) fetch; /* in WANTED or ASKED of its session, while NEAR_FETCHING */
	uint32_t visited;               /* worker.now */
	uint8_t user;                   /* of the fetch */
	uint8_t refusals;               /* in a row */
	uint8_t credit;                 /* eviction passes it over so many times */

	/* Atomic. */
	uint64_t retry_at; /* no fetch before this time */
	struct near_entry *next;
	struct near_copy *copy;
	uint32_t reads; /* since VISITED, up to near.warm_reads */

	/* Constant. */
	struct near_session *session;
	uint64_t hash;
	uint8_t len;
	char key[];
};

STAILQ_HEAD(near_fetches, near_entry);

/* One worker, the owner, sends and receives all its messages. */
struct near_session {
	/* Atomic; written under the lock. */
	_Alignas(64) struct read_lease lease;
	uint64_t generation; /* raising it drops all copies */
	uint64_t retry_at;   /* no fetch before this time */
	uint32_t read_until; /* worker.now up to which the lease is renewed */

	/* Under the lock. */
	_Alignas(64) uint64_t node_id; /* of the primary; 0 = the session is free */
	uint32_t workers;              /* whose topology has that node */
	struct near_fetches wanted, asked;
	uint32_t wanted_count, asked_count;
	uint64_t items;
	uint64_t unacked;        /* the number to acknowledge; 0 = none */
	struct buffer notes;     /* DROP and HEAT messages */
	const struct link *link; /* NULL until the first message */
};

struct near_worker {
	/* For its worker alone. */
	_Alignas(64) struct near *near;
	struct near_session *sessions[TOPOLOGY_NODES_MAX]; /* by index in the topology, or NULL */
	uint32_t random;
	uint64_t reported_at, reported_hits; /* see report.c */

	/* Atomic; its worker writes them. */
	uint64_t hits, misses;
	uint64_t round; /* near.round at its last tick */

	/* Written under the lock. */
	_Alignas(64) struct worker *worker; /* NULL while it does not run */
	bool is_due;                        /* atomic: one of its sessions has something to send */
};

struct near_segments {
	TAILQ_HEAD(, near_segment) list;
	size_t bytes; /* resident */
};

struct near {
	/* Constant. */
	const struct settings *settings;
	bool is_sidecar;
	char name[80];       /* by which primaries list a sidecar */
	uint32_t warm_reads; /* a key with fewer reads between two visits has cooled */
	uint32_t worker_count;
	struct near_worker *workers;
	size_t index_bytes;
	size_t mask;                 /* of a hash, for the next two */
	struct near_entry **buckets; /* atomic */
	uint64_t *candidates;        /* atomic: see admit.c */

	/* Names are only added, under the lock. The first is empty. */
	uint32_t user_count; /* atomic */
	struct near_user {
		uint8_t len;
		char name[UINT8_MAX];
	} users[NEAR_USERS];

	_Alignas(64) struct lock lock;
	TAILQ_HEAD(, near_entry) entries; /* the longest unvisited first */
	size_t bytes;                     /* atomic: of the index and the live blocks */
	struct near_segment *open;        /* takes new blocks */
	struct near_segments closed;      /* have live blocks */
	struct near_segments retired;     /* in this round */
	struct near_segments expiring;    /* in the round before */
	uint64_t round;                   /* atomic */
	uint64_t invalidations, fetches, refusals, evictions;
	uint32_t session_count; /* no later session has ever been used */
	struct near_session sessions[NEAR_SESSIONS];
};

/* ---------------------------------------------------------------- without the lock */

static inline struct near_entry *
near_lookup(const struct near *n, const struct near_session *s, const struct store_key *key)
{
	struct near_entry *e = load_acquire(&n->buckets[key->hash & n->mask]);

	while (e != NULL &&
	    (e->hash != key->hash || e->session != s || e->len != key->len ||
		memcmp(e->key, key->data, key->len) != 0))
		e = load_acquire(&e->next);
	return e;
}

/* The copy of E, unless it has been invalidated. */
static inline const struct near_copy *
near_copy_of(const struct near_entry *e)
{
	const struct near_copy *copy = load_acquire(&e->copy);

	return copy != NULL && copy->generation == load_acquire(&e->session->generation) ? copy
											 : NULL;
}

size_t near_limit(const struct near *n);

/* The limit of near.bytes. The rest of the memory is for the gaps in segments. */
size_t near_capacity(const struct near *n);

/* Sums the hits and misses of all workers. */
void near_sum_reads(const struct near *n, uint64_t *hits, uint64_t *misses);

/* Counts a read of KEY, which has no entry. Returns whether it deserves one. */
bool near_admits(struct worker *w, const struct store_key *key);

/* The number under which C's user is granted copies. Only a sidecar tells users apart. */
unsigned near_user_of(struct near *n, const struct conn *c);

/* Tells the primaries how often W serves its hottest keys, if that is due. */
void near_report(struct worker *w);

/* Frees the memory that no reader can see any more. */
void near_collect(struct near *n);

void near_segments_init(struct near *n);
void near_segments_fini(struct near *n);

/* ---------------------------------------------------------------- under the lock */

/* segment.c. A zeroed block, whatever the limit, or NULL. The caller sets its owner. */
void *near_block_new(struct near *n, size_t size);
void near_block_retire(struct near *n, struct near_block *b);

/* The first block of a segment that is worth emptying, and the block after B. Either may be a
 * retired block, or NULL. */
struct near_block *near_sparse_blocks(struct near *n);
struct near_block *near_block_next(struct near_block *b);

/* table.c. Memory for an entry or a copy; NULL if there is no room. It may move any copy, and evict
 * or move any entry that is not NEAR_FETCHING. */
void *near_alloc(struct near *n, size_t size);

/* Adds an entry without a copy, or returns NULL. It may evict. */
struct near_entry *near_insert(
    struct near *n, struct near_session *s, const struct store_key *key, uint32_t now);

/* Replaces the copy of E. COPY may be NULL. */
void near_replace(struct near *n, struct near_entry *e, struct near_copy *copy);

/* Visits a few entries: reports their reads to the primary, and removes those of no more use. */
void near_sweep(struct near *n, uint32_t now);

/* session.c. Queues a fetch of KEY for USER, unless one is under way or there is no room. */
void near_want(
    struct worker *w, struct near_session *s, const struct store_key *key, unsigned user);

/* Has the owner of S send what is due. */
void near_kick(struct worker *w, const struct near_session *s);

/* Queues a DROP or a HEAT for E. It may be lost. */
void near_note(const struct near_entry *e, enum near_kind kind, uint64_t number);

/* The owner of S sends what is due. L is its link to the primary, or NULL. */
void near_send(struct worker *w, struct near_session *s, struct link *l);

void near_drop_all(struct near_session *s);

/* Ends the lease and all fetches, and drops the copies. S can then use a new link. */
void near_close(struct near_session *s);

/* The session that travels on L, or NULL. */
struct near_session *near_session_of(const struct link *l);

static inline bool
near_owns(const struct worker *w, const struct near_session *s)
{
	return s->node_id % w->near->near->worker_count == w->id;
}

#endif
