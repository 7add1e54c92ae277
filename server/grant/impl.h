/* server/grant/impl.h: what the files of this directory share. A session and its copies belong to
 * the worker that has its link, unless a field says otherwise.
 */
#ifndef SERVER_GRANT_IMPL_H
#define SERVER_GRANT_IMPL_H

#include <sys/queue.h>

#include "cluster/agreement/read_lease.h"
#include "cluster/near_wire.h"
#include "server/core/alarm.h"
#include "server/core/worker.h"
#include "server/grant/grant.h"
#include "server/link/cluster.h"
#include "slab/locks/holds.h"

#define NS_PER_MS       UINT64_C(1000000)
#define HOLDER_NAME_MAX 80u

/* The record of one cached copy. It is *live* until its INVALIDATE is *sent*. */
struct granted {
	struct store_hold hold; /* the first member */
	struct granted *next;   /* in the worker's recalls, and then among the sent ones */
	union {
		TAILQ_ENTRY(granted) entry; /* live */
		struct read_wait wait;      /* sent */
	};
	union {
		uint32_t generation; /* live: the session's at the last COPY */
		uint32_t sent_at;    /* sent: the low bits of link_now */
	};
	uint8_t len;
	char name[];
};

struct granted_queue {
	struct granted *first, *last;
};

/* What `stats holders` shows. */
struct holder_facts {
	char name[HOLDER_NAME_MAX];
	bool is_sidecar;
	uint64_t keys;         /* atomic: live copies */
	uint64_t hits, misses; /* atomic */
};

struct grant_session {
	struct store_holder holder; /* the first member */
	struct grant_worker *owner;
	struct link *link; /* NULL once it has closed */
	uint64_t identity; /* of the holder's process */
	LIST_ENTRY(grant_session) of_worker, of_busy;
	bool is_busy;
	char *frame_at, *frame_end; /* the room in the open frame; NULL = none is open */

	TAILQ_HEAD(, granted) live; /* the oldest first */
	struct granted_queue sent;
	uint64_t refused_until; /* as monotonic_ms */

	/* A RESET makes the live copies obsolete. They are freed when it is settled. */
	uint32_t generation;
	bool has_copies; /* of this generation */
	struct read_wait reset;
	uint64_t barrier; /* the latest one that RESET covers */
	uintptr_t users;  /* the address of the list of users that has permitted the copies */

	/* Other threads read these under the node's lock; of GRANT, only the end of the lease. */
	LIST_ENTRY(grant_session) of_node;
	struct read_grant grant;
	uint64_t passed; /* the latest barrier whose RESET is settled */
	struct holder_facts facts;
};

#define METERS 1024u

/* Measures how often one key is written: see meter.c. */
struct meter {
	struct store_interest interest; /* the first member; unused if its CHANGED is NULL */
	uint64_t due;                   /* atomic */
	bool has_changed;               /* atomic: since the last recall */
	bool was_fetched;               /* likewise */
};

/* Made with a worker's first session. */
struct grant_worker {
	struct worker *worker;
	LIST_HEAD(, grant_session) sessions, busy; /* BUSY: looked at in every turn */
	struct granted *recalled;                  /* taken from INBOX */
	struct alarm alarm;
	uint64_t barrier; /* the latest that all sessions have followed */
	uintptr_t users;  /* likewise */
	struct meter meters[METERS];

	struct granted *inbox; /* atomic: a stack of copies that any thread has recalled */
};

static inline struct grant_node *
grant_node_of(const struct worker *w)
{
	return &w->cluster->cluster->grant;
}

/* ---------------------------------------------------------------- session.c */

/* NAME may be empty. NULL if memory is out. */
struct grant_session *grant_session_new(struct grant_worker *gw, struct link *l, struct slice name);
void grant_session_free(struct grant_session **session);

/* Adds M to the open frame, and returns its end. NULL if the link takes nothing more: then it
 * breaks. Nothing else may use the link until grant_session_flush. */
char *grant_session_send(struct grant_session *s, const struct near_message *m);
void grant_session_flush(struct grant_session *s);

/* Has the end of the turn look at S. */
void grant_session_attend(struct grant_session *s);

/* Tells the holder to drop all copies. */
void grant_session_reset(struct grant_session *s);

/* Resets S if a barrier has begun, or the epoch or the users have changed. Call it before each COPY
 * and LEASE. */
void grant_session_follow(struct grant_session *s);

/* The holder has let a write wait for its lease. */
void grant_session_penalize(struct grant_session *s);
bool grant_session_is_refused(const struct grant_session *s);

/* ---------------------------------------------------------------- copies.c */

uint64_t granted_limit(const struct worker *w);

/* Records a copy of the item of ENTRY. Returns NEAR_REFUSALS, or why there may be none. */
enum near_refusal granted_add(struct grant_session *s, struct store_entry *entry);

/* store_holder.recall. */
void granted_recall(struct store_hold *hold);

/* Invalidates G, unless that is under way. */
void granted_withdraw(struct granted *g);

/* These do a slice of work, and return whether more is due at once. The first invalidates recalled
 * copies. The second frees what is settled at NOW, and makes room in a full table. */
bool granted_send_recalls(struct grant_worker *gw, uint64_t now);
bool granted_settle(struct grant_session *s, uint64_t now, unsigned *budget);

/* ---------------------------------------------------------------- meter.c */

/* A write has recalled a copy of KEY. */
void meter_note_recall(struct grant_worker *gw, const struct store_key *key);

/* Whether KEY is written seldom enough for a copy. */
bool meter_allows(struct grant_worker *gw, const struct store_key *key);

/* Stops measuring keys that are no longer written, or ALL keys. */
void meters_expire(struct grant_worker *gw, bool all);

/* ---------------------------------------------------------------- barrier.c, worker.c */

/* The last RESET of S is settled. */
void grant_barrier_note_reset(struct grant_session *s);

/* W's part, which is made if need be. NULL if memory is out. */
struct grant_worker *grant_worker_of(struct worker *w);

#endif
