/* server/txn/branch.h: a branch: what one primary does for one transaction.
 *
 * A branch takes messages from the coordinator, and answers each with a verdict. It does not know
 * whether the coordinator is on this node (part.c) or on another (peers.c).
 *
 *	first message   [origin][watch number 8][size 4][keys] [steps]
 *	later ones                                             [steps]
 *	with ASK_GROW                           [size 4][keys]
 *	key             [use 1][length 1][name], and with USE_WATCH or USE_CHECK [place in the watch 8]
 *	step, reply     [size 4][bytes]
 *	answer          [verdict 1][a reply for each step]
 *
 * An empty step has no reply. It makes the answer wait for the disks: see txn_secure_next.
 *
 * The worker that owns the branch calls all functions.
 */
#ifndef SERVER_TXN_BRANCH_H
#define SERVER_TXN_BRANCH_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/queue.h>

#include "base/buffer.h"
#include "items/group.h"
#include "server/command/await.h"
#include "server/command/fetch.h"
#include "server/command/hold.h"
#include "server/command/outcome.h"
#include "server/core/barrier.h"
#include "server/forward/origin.h"
#include "server/txn/budget.h"
#include "server/txn/txn.h"

/* No limit drops a reply of up to so many bytes, such as that of most writes. */
#define SHORT_REPLY_MAX 128u

/* In place of the watch number 0: see txn_skip_values. Older releases ignore a number that no key uses. */
#define WATCH_SKIPS_VALUES UINT64_MAX

enum key_use {
	USE_WRITES = 1, /* of a guard, since FRAME_VERSION_0_6: see branch.guards_writes */
	USE_WATCH = 2,
	USE_CHECK = 4,
	USE_GUARD = 8,      /* see open.c */
	USE_WIDE = 16,      /* the guard of a database */
	USE_ADDS = 16,      /* without USE_GUARD: see txn_require_room. Release 0.3.0 ignores it */
	USE_OPEN = 32,      /* the transaction may ask for further keys */
	USE_GIVES_WAY = 64, /* it holds keys elsewhere, so it must not wait for an open one */
	USE_CALLED = 128,   /* see txn_answer_call */
};

struct branch_key {
	struct store_key key;
	unsigned use; /* a guard's has no USE_WRITES */
	bool guards_writes;
	uint64_t place;
};

/* What a message asks for; flags of FRAME_TXN too. */
enum {
	ASK_WAIT = 1,   /* first message: wait for locked keys, instead of answering BUSY */
	ASK_END = 2,    /* unlock after the steps */
	ASK_POPS = 32,  /* see txn_keep_replies; since FRAME_VERSION_0_5 */
	ASK_GROW = 64,  /* lock these keys too, ahead of those who wait for them */
	ASK_HOST = 128, /* the only message of a guest: see host.c */
	ASK_ANY = ASK_WAIT | ASK_END | ASK_POPS | ASK_GROW | ASK_HOST,
};

enum verdict {
#define VERDICT(symbol, ...) VERDICT_##symbol,
#include "server/txn/tbl/verdicts.h"
#undef VERDICT
	VERDICTS
};

/* The outcome with which a transaction fails after VERDICT. */
enum outcome_kind verdict_outcome(enum verdict verdict);

/* Whether steps of a message with VERDICT may have been executed. */
bool verdict_has_run(enum verdict verdict);

enum branch_state {
	BRANCH_NEW,
	BRANCH_WAITING, /* for the item source or its keys */
	BRANCH_HOLDING, /* it has its keys, and has answered */
	BRANCH_RUNNING, /* it has its keys, and steps to execute */
	BRANCH_HOSTING, /* it waits for the transaction that it hosts */
	BRANCH_OVER,    /* it has no keys any more, and has answered */
};

/* Locks for further keys, which the branch's claim adopts. */
struct growth {
	struct growth *next;
	size_t count, room; /* COUNT: adopted */
	struct store_lock locks[];
};

struct branch;
struct txn_watch;
struct watch_set;

struct branch_ops {
	/* B is about to use its keys: says whose writes follow, and whose reply needs the lease. */
	void (*running)(struct branch *b);

	/* Where the watch with NUMBER is kept. NULL if it does not exist and CREATE is false, or memory
	 * is out. */
	struct watch_set *(*watch)(struct branch *b, uint64_t number, bool create);

	/* Only for a host. The place of the watch with NUMBER that it keeps for a sidecar, or NULL; and
	 * the connection of that sidecar, or NULL if it has gone. */
	struct txn_watch **(*hosted_watch)(struct branch *b, uint64_t number, bool create);
	struct conn *(*guest)(struct branch *b);

	/* Returns room for the next N bytes of replies, at most OUTQ_BLOCK. NULL if memory is out. */
	char *(*extend)(struct branch *b, size_t n);

	/* Whether ending B now could leave a part of its transaction; and what that transaction is. */
	bool (*has_written)(const struct branch *b);
	void (*describe)(const struct branch *b, char name[TXN_NAME_MAX]);

	/* B has dealt with its message. The replies count only with VERDICT_OK. This may free B. */
	void (*answered)(struct branch *b, enum verdict verdict);
};

struct branch {
	struct key_wait wait; /* the first member */
	const struct branch_ops *ops;
	struct worker *worker;
	enum branch_state state;
	bool writes;        /* some of its keys are to be written */
	uint64_t position;  /* of the replication backlog before its first step */
	uint64_t locked_at; /* of the journal, when it got its last keys; only in a cluster */
	bool guards_writes; /* it has the guard of a transaction that may write any key */
	bool is_forwarded;  /* see struct txn_forwarded */
	bool is_for_older;  /* the coordinator's release does not know VERDICT_NOT_NOW */
	bool has_popped;    /* one of its replies had outq.is_kept */
	const struct link
	    *sidecar;      /* the coordinator's, if that is a sidecar; valid in branch_take */
	struct slice lent; /* a step of a coordinator on this node, after those of the message */

	/* branch.c's own. */
	struct user *user;         /* this node's user for the sidecar's client; NULL = no limits */
	TAILQ_ENTRY(branch) entry; /* in a cluster: in the worker's list */
	struct growth *growths;    /* the newest first */
	struct key_wait further;   /* for the keys of an ASK_GROW */
	struct txn *hosted;
	struct buffer all_keys; /* once it has grown, KEYS lie here */
	struct slice wanted;    /* the keys of the last message that had any */
	size_t wanted_count;
	unsigned uses; /* of those */
	struct change_group group;
	struct write_waiter secured;
	struct fetch_wait fetch;
	struct route_view view; /* by which its keys were last found to be this node's */
	struct buffer first, later;
	struct slice keys, steps; /* in these two */
	struct origin origin;
	struct conn *conn; /* an inner one, for the steps */
	uint64_t watch, begun, now_ms;
	uint64_t paused_at; /* see branch_awaits_vote; as link_now, 0 = it is not paused */
	struct txn_share *share;
	size_t replied;            /* bytes, in all answers */
	size_t served, lock_count; /* while it lingers: its place in its former locks */
	unsigned asked;
	bool is_open;      /* it counts in server.open_branches */
	bool is_half_done; /* it counts for server/core/barrier.h */
	bool is_gated;     /* earlier keys than WANTED have passed the gate */
	bool has_run;      /* it has executed a step of the present message */
	bool has_begun;    /* branch_step has left a step for the next message to finish */
	bool lingers;      /* it is RUNNING, but has unlocked, and waits for blocked clients */
	bool secures;      /* the present message has had an empty step */
	bool is_unsecured; /* the wait for the disks has failed */
	bool has_lapsed;   /* see must_finish */
	bool lost_reply;   /* memory was out */
};

static inline void
branch_set_half_done(struct branch *b, bool is_half_done)
{
	if (is_half_done == b->is_half_done)
		return;
	b->is_half_done = is_half_done;
	barrier_count_half_done(b->worker, is_half_done);
}

/* Long replies are added to SHARE. */
void branch_init(
    struct branch *b, struct worker *w, const struct branch_ops *ops, struct txn_share *share);

/* Unlocks, and frees what B owns. It does not answer. */
void branch_fini(struct branch *b);

/* B, which is NEW or HOLDING, takes over MESSAGE. It answers now or later. False, without an
 * answer, if MESSAGE is malformed. */
bool branch_take(struct branch *b, unsigned asked, struct buffer *message);

/* The pieces of a first and a last message, for txn_lock_at_once. branch_make_conn keeps a connection
 * that B has, and is false if memory is out. branch_start_clock stops the expiry of the keys, which B
 * has just got, and notes b->position. branch_on_keys is key_wait.granted. */
bool branch_make_conn(struct branch *b);
void branch_start_clock(struct branch *b);
void branch_on_keys(struct key_wait *wait);
void branch_unlock(struct branch *b);

/* The pieces of an ASK_GROW, for txn_grow_at_once. branch_open lets B ask for further keys.
 * branch_spare_locks returns room for N more locks in b->growths, or NULL if memory is out.
 * branch_add_keys appends KEYS, in the form of a message, to b->keys. */
void branch_open(struct branch *b);
struct store_lock *branch_spare_locks(struct branch *b, size_t n);
void branch_add_keys(struct branch *b, struct slice keys);

/* message.c: B forgets the keys of the ASK_GROW that it has just read. */
void branch_drop_wanted(struct branch *b);

/* Takes the next key off KEYS, without hashing it. False after the last, or if it is malformed. */
bool branch_take_name(struct slice *keys, struct branch_key *k);

/* The same, with the hash. */
bool branch_take_key(const struct branch *b, struct slice *keys, struct branch_key *k);

/* Gives CLAIM the locks for b->wanted. The steps follow soon, so the items of a few keys are prefetched. */
void branch_add_locks(const struct branch *b, struct store_claim *claim);

/* message.c: read the message that B has taken, up to its steps. False if it is malformed. */
bool branch_read_first(struct branch *b);
bool branch_read_later(struct branch *b);

/* writes.c: the gate for b->wanted. If the first returns true, WAIT will be granted again. */
bool branch_is_delayed(const struct branch *b, struct key_wait *wait);
enum verdict branch_gate_verdict(const struct branch *b);

/* writes.c: sets b->locked_at. */
void branch_note_locks(struct branch *b);

/* writes.c: see server/replicate/restate.h. */
void branch_restate_keys(struct branch *b);

/* drain.c: whether B is only asked to take or keep its locks, while keys are about to move. */
bool branch_delays_move(const struct branch *b);

/* drain.c: whether T makes this node the primary of all keys of B. */
bool branch_is_primary(const struct branch *b, const struct topology *t);

/* drain.c: B may not use its keys. Whether it should pause, because a vote changes only their replicas. */
bool branch_awaits_vote(struct branch *b);

/* announce.c: takes the BODY of TXN_ANNOUNCES. False if it is malformed. */
bool branch_announce(struct branch *b, struct slice body);

/* rights.c: whether the user of B, whose coordinator is a sidecar, may lock b->wanted. */
bool branch_may_lock(struct branch *b);

/* Whether B, which is HOLDING, may execute a step without a message; and that step. See
 * txn_step_at_once. False if the step has only begun. */
bool branch_may_step(struct branch *b);
bool branch_step(
    struct branch *b, txn_step_function *execute, const void *context, struct buffer *reply);

/* Ends the present message. B may be freed after this. */
void branch_answer(struct branch *b, enum verdict verdict);

/* B, which is RUNNING, executes all steps that are left, and answers. */
void branch_hurry(struct branch *b);

/* Branches of W that have waited too long answer BUSY. */
void branches_tick(struct worker *w);

#endif
