/* server/txn/impl.h: what the files of server/txn share. Only the owning worker uses any of it. */
#ifndef SERVER_TXN_IMPL_H
#define SERVER_TXN_IMPL_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/queue.h>

#include "base/buffer.h"
#include "server/command/hold.h"
#include "server/link/cluster.h"
#include "server/link/link.h"
#include "server/settings/settings.h"
#include "server/txn/branch.h"
#include "server/txn/phase.h"
#include "server/txn/txn.h"

/* What the key of every guard begins with: see open.c. */
#define TXN_GUARD_NAME "\n\xffguard"

/* Flags of FRAME_TXN, beside ASK_WAIT and ASK_END. The body begins with the number of a transaction
 * or watch, in 8 bytes. A message takes as many frames as it needs, and the id of its last frame
 * names the answer. */
enum {
	TXN_BEGINS = 4,   /* the first frame of the first message */
	TXN_MORE = 8,     /* the message goes on. Without bytes: the coordinator is still there */
	TXN_RELEASE = 16, /* no message and no answer: unlock */
	TXN_UNWATCH = 32, /* the same: end the watch. In a frame with an id, it is ASK_POPS */

	/* No message and no answer: [id 8][nodes 8] for journal_announce_branch. Since FRAME_VERSION_0_5. */
	TXN_ANNOUNCES = TXN_RELEASE | TXN_MORE,
};

/* With TXN_RELEASE, in place of a number: the sender is about to release keys (drain.c). Older
 * releases ignore it, because no transaction has that number. */
#define TXN_DRAINS 0u

#define TXN_CHAINS 1024u

/* A worker's part, in a cluster. */
struct txn_worker {
	/* As the coordinator. */
	TAILQ_HEAD(, txn) txns;
	TAILQ_HEAD(, part) sending; /* parts whose message waits for room on its link */
	uint64_t numbers;           /* of transactions and watches, so far */
	uint32_t ticks;
	uint64_t held_at; /* when cluster_worker.holds_transactions was set, as link_now */

	/* As a primary. */
	TAILQ_HEAD(, branch) branches;
	uint64_t draining;      /* since when txn_drain waits, as link_now; 0 = it does not */
	uint64_t grown_at;      /* when a branch last got ASK_GROW, likewise */
	uint64_t expects_until; /* see txn_drain_announce, likewise */
	LIST_HEAD(, peer_branch) all_peers;
	LIST_HEAD(, peer_branch) peers[TXN_CHAINS];  /* by number */
	LIST_HEAD(, peer_watch) watches[TXN_CHAINS]; /* likewise */
};

/* A coordinator or a primary that has nothing to say shows this often that it is still there. */
uint64_t txn_heartbeat_ms(const struct worker *w);

/* ---------------------------------------------------------------- watch.c */

/* The keys that one client watches at this node. Zeroed, it is empty. */
struct watch_set {
	struct watched *first, *last;
	uint64_t epoch; /* of the topology when its first key was added */
	bool changed;   /* atomic */
};

/* Adds KEY, which has the PLACE in the client's watch. False if memory is out. */
bool watch_set_add(
    struct worker *w, struct watch_set *set, const struct store_key *key, uint64_t place);

/* Moves *CURSOR, at first set->first, past the key with PLACE. False if there is no such key. */
bool watch_set_find(struct watched **cursor, uint64_t place);

/* Whether no key of SET is known to have changed, and none can have moved. */
bool watch_set_holds(const struct worker *w, const struct watch_set *set);

void watch_set_clear(struct worker *w, struct watch_set *set);

struct txn_watch {
	struct worker *worker;
	uint64_t number;
	struct buffer names; /* counted */
	size_t count;
	size_t recent;      /* where in NAMES txn_watch_has begins */
	bool broken;        /* some key is not watched at its primary */
	unsigned borrowers; /* hosted transactions; each calls txn_watch_free too */
	uint64_t host_id;   /* on a sidecar: the node that keeps the watch */
	struct watch_set here;
	struct buffer nodes; /* the ids of the other nodes that watch keys */
};

void watch_add_name(struct txn_watch *watch, struct slice name);
void watch_add_node(struct txn_watch *watch, uint64_t node_id);

/* ---------------------------------------------------------------- txn.c and part.c */

enum key_state : uint8_t { KEY_WANTED, KEY_ASKED, KEY_HELD };

struct txn_key {
	uint32_t at; /* in txn.names */
	uint8_t len;
	uint8_t use; /* enum key_use */
	uint16_t part;
	enum key_state state; /* only for the keys from txn.locked on */
};

struct part {
	struct branch branch; /* the first member; only if IS_HERE and HAS_BRANCH */
	struct txn *txn;
	bool is_here;
	uint64_t node_id;
	uint32_t generation; /* of the link on which its branch was begun */

	bool has_branch; /* the primary may have one */
	bool holds;      /* the primary has granted the locks */
	bool asked;      /* the verdict on its message is to come */
	bool has_kit;    /* txn_lock_at_once has made its branch */
	bool is_unused;  /* it was made for further keys, and has locked none */
	bool writes;
	enum verdict verdict;

	struct buffer message;
	size_t steps;    /* in MESSAGE, or in the one that was answered last */
	bool secures;    /* an empty step follows them */
	bool may_change; /* not all of these only read */
	struct buffer answer;
	struct slice replies; /* in ANSWER, not taken yet */

	/* While it is ASKED. */
	unsigned flags;
	size_t sent;
	bool is_sending;
	TAILQ_ENTRY(part) entry;
	struct pending_call call;
	struct write_waiter sync;
};

/* What a part borrows, and leaves for the next transaction (reuse.h). Any of it may be missing. */
struct txn_kit {
	struct buffer message, answer;
	struct conn *conn; /* this and the locks are for txn_lock_at_once */
	struct store_lock *locks;
	size_t lock_room;
};

/* How the rounds of a transaction depend on each other. It is set before the start. */
enum txn_kind {
	KIND_PLAIN,       /* its commands are known in advance */
	KIND_LOOSE,       /* see txn_loosen */
	KIND_INTERACTIVE, /* see txn_make_interactive */
};

/* For whom it runs. Each attempt chooses between the first two; the others never change. */
enum txn_role {
	ROLE_CLIENT,       /* for a client of this node */
	ROLE_GUEST,        /* the same, but another node hosts it */
	ROLE_HOST,         /* for the guest of another node */
	ROLE_SIDECAR_HOST, /* for the guest of a sidecar, so the keys may be anywhere */
	ROLE_DEPUTY,       /* for another transaction: see deputy.c */
};

/* See txn_allow_repetition. It only moves down this list. */
enum txn_repetition {
	REPETITION_FORBIDDEN,
	REPETITION_ALLOWED,
	REPETITION_BEGUN, /* an earlier attempt may have been executed */
};

/* What the caller has asked for, with the function of txn.h that explains it. */
struct txn_options {
	bool tries_once;       /* txn_try_once */
	bool runs_once;        /* txn_run_once */
	bool needs_room;       /* txn_require_room */
	bool keeps_replies;    /* txn_keep_replies */
	bool skips_values;     /* txn_skip_values */
	bool writes_all;       /* txn_write_all */
	bool expects_one_slot; /* txn_expect_one_slot */
	bool is_convoy;        /* txn_note_convoy */
	bool stays;            /* txn_stay */
	bool secures;          /* txn_secure_next */
	bool forbids_tearing;  /* txn_forbid_tearing */
};

/* open.c: the keys that a transaction may add, and their guards. */
struct txn_scope {
	enum txn_reach reach;
	unsigned db;
	unsigned guards;  /* so many of its keys are guards */
	bool has_widened; /* it lacks a guard that it should have had from the start */
	size_t guarded;   /* so many keys have a guard */
};

/* open.c: finds a key by its name. */
struct txn_index {
	uint32_t *slots;
	size_t size, count; /* of the slots; of the keys in them */
	size_t found;       /* the last key that was found without the slots */
};

/* tearing.c: whether a failure could leave a part of the writes. */
struct txn_tearing {
	enum {
		TEARING_NOT_FOUND,
		TEARING_POSSIBLE, /* two written keys have no common hash tag */
		TEARING_EXEMPT,   /* see txn_note_untearable */
	} state;
	size_t compared;      /* so many keys */
	size_t first_written; /* the number of a key plus 1, or 0 */
};

/* Only in a cluster. */
struct txn_times {
	uint64_t deadline;      /* for another start, as link_now */
	uint64_t begun;         /* when it asked for its first lock, on the system's clock */
	uint64_t kept;          /* when the primaries last heard of it, likewise */
	uint64_t asked_at;      /* since when it waits for peers, as monotonic_us; or 0 */
	uint64_t waited_us;     /* see txn_waited_us */
	uint64_t further_until; /* the end of its wait in PHASE_GROW_LATER, as link_now; or 0 */
	uint64_t epoch;         /* the last one in which its parts were its keys' primaries */
	uint32_t tick;          /* the last one that has seen it */
};

/* The last failure. It stays when the transaction starts again. */
struct txn_failure {
	struct outcome why;
	enum verdict verdict; /* of the last part that has failed */
	bool has_lost_node;   /* see txn_run_once */
	bool is_in_doubt;     /* see txn_is_in_doubt */
	bool was_declined;    /* by a host, in any attempt */
	uint8_t lost_answers; /* of a transaction that may be repeated */
	uint8_t unconfirmed;  /* enum verdict, if an attempt is known to have run */
};

struct txn {
	/* Whose it is. */
	struct worker *worker;
	struct conn *conn;     /* NULL: abandoned, hosted, or a deputy */
	struct branch *host;   /* has brought the guest's message, and gets the answer */
	struct segment *delay; /* earlier replies wait before this slot, to leave in one send */
	TAILQ_ENTRY(txn) entry;
	uint64_t number;
	enum txn_role role;
	enum txn_kind kind;
	struct txn_options options;

	/* The state machine. It advances unless a part is pending or it is suspended. */
	enum phase phase; /* see txn_enter */
	unsigned round;
	unsigned pending;     /* parts that are ASKED */
	bool is_suspended;    /* until txn_resume */
	bool advancing;       /* txn_on_verdict is on the stack */
	struct key_wait turn; /* without keys: see txn_yield */
	struct txn_times times;

	/* What has happened so far. */
	bool is_writing;    /* a write was sent; it counts in worker.unfinished */
	bool changed;       /* a write may have been applied, so it cannot start again */
	bool has_flushed;   /* see flush.h */
	bool is_for_single; /* it has started with a single primary, and not on a sidecar */
	bool lapsed;        /* the primaries may have given up the locks of this attempt */
	enum txn_repetition repetition;
	enum txn_result result; /* in PHASE_OVER */
	struct txn_failure failure;

	/* About its keys. */
	size_t locked; /* so many belong to its first messages, or are held */
	struct txn_scope scope;
	struct txn_index index;
	struct txn_tearing tearing;
	struct txn_watch *watch;
	size_t watch_from;    /* the first key that is one of WATCH */
	uint64_t watch_place; /* its place there */

	/* The parts of this attempt. */
	struct part *parts; /* by node id; those of further keys follow */
	unsigned part_count, part_room;
	size_t parts_capacity;  /* of their buffer, which is from the worker's pool */
	struct txn_share share; /* for their answers */
	struct slice lent;      /* by txn_lend_step; PHASE_FILL moves it to FILL_TO */
	char *fill_to;

	/* deputy.c. */
	struct txn *deputy, *principal; /* each other's, until the deputy is dismissed */
	uint64_t serves_until; /* a deputy takes further principals, as link_now; 0 = no guard */

	/* txn_renew does not zero the rest. */
	const struct txn_ops *ops;
	void *context;
	struct buffer names, keys; /* KEYS: an array of struct txn_key */
	struct txn_kit kit;
	size_t origin_len;
	char origin[ORIGIN_MAX];
	struct part only_part; /* PARTS, if PART_ROOM is 1 */
};

/* Every change of phase goes through here. */
static ALWAYS_INLINE void
txn_enter(struct txn *t, enum phase next)
{
	if (unlikely(!phase_leads_to(t->phase, next)))
		panic("a transaction cannot go from %s to %s", phase_name(t->phase),
		    phase_name(next));
	t->phase = next;
}

static inline struct txn_key *
txn_key_at(const struct txn *t, size_t number)
{
	ASSERT(number < t->keys.len / sizeof(struct txn_key));
	return (struct txn_key *)(void *)t->keys.data + number;
}

static inline struct slice
txn_key_name(const struct txn *t, size_t number)
{
	return slice_of(t->names.data + txn_key_at(t, number)->at, txn_key_at(t, number)->len);
}

static inline bool
txn_may_start_again(const struct txn *t)
{
	return !t->changed && (t->conn != NULL || t->host != NULL);
}

static inline bool
txn_is_on_sidecar(const struct txn *t)
{
	return t->worker->server->settings->sidecar;
}

/* txn_add_key with bits of enum key_use. */
void txn_add_key_for(struct txn *t, struct slice name, unsigned use);

/* T may have run, and starts again: see txn_allow_repetition. */
void txn_begin_repetition(struct txn *t);

/* retry.c: whether the node that was running T has failed; whether T, which has failed and may RETRY,
 * waits for another start; and the result of a repetition that was refused. */
bool txn_suspects_script(const struct txn *t);
bool txn_may_wait(const struct txn *t, bool retry);
void txn_explain_repeated(struct txn *t);

void txn_set_writing(struct txn *t, bool is_writing);

/* Whether B is the local branch of a transaction that has flushed. */
bool branch_follows_flush(const struct branch *b);

static inline void
txn_end_writing(struct txn *t)
{
	txn_set_writing(t, false);
	if (unlikely(t->has_flushed))
		barrier_count_half_done(t->worker, false);
}

/* Writes a description of T for people. */
void txn_describe(const struct txn *t, char name[TXN_NAME_MAX]);

/* Closes t->delay. Returns whether replies were waiting. */
bool txn_end_delay(struct txn *t);

/* A part of T has got its verdict. T may be freed after this. */
void txn_on_verdict(struct txn *t);

/* Sends the heartbeats of T, and lets it go on if it waits for a tick. T may be freed after this. */
void txn_on_tick(struct txn *t);

/* Makes room for the N parts of T, which the caller initializes, and if it MAY_GROW for one on each
 * node. False if memory is out. */
bool parts_allocate(struct txn *t, unsigned n, bool may_grow);

/* Whether T becomes a guest if it has N parts. HAS_OWN: one of them is on this node. */
bool parts_suit_one_peer(const struct txn *t, unsigned n, bool has_own);

/* Divides the keys of T into parts. Returns OUTCOME_OK, or why that is not possible now; *RETRY then
 * says whether waiting can help. */
enum outcome_kind parts_make(struct txn *t, bool *retry);

/* On a sidecar, after that: if T would hold locks between two messages, makes it the guest of one node,
 * and returns true. */
bool parts_choose_host(struct txn *t);

/* parts_make for the keys that T lacks, which join the present parts or get new ones. */
enum outcome_kind parts_extend(struct txn *t, bool *retry);

/* Releases and frees them. */
void parts_free(struct txn *t);

/* Writes all but the steps of the first message of each part, or only of ONLY. Each key also gets
 * the bits of enum key_use in USE. */
void parts_write_keys(struct txn *t, const struct part *only, unsigned use);

/* Begin the keys in the message of P, for buffer_end_counted, and append the key with NUMBER. */
size_t part_begin_keys(struct part *p);
void part_write_key(struct part *part, size_t number, unsigned use);

/* Sends p->message. txn_on_verdict follows, possibly from here. */
void part_ask(struct part *p, unsigned flags);

/* P has got its VERDICT. Its transaction may be freed after this. */
void part_conclude(struct part *p, enum verdict verdict);

/* Makes room for N more bytes in p->answer. */
void part_expect_answer(struct part *p, size_t n);

/* Unlocks the keys of P, and gives up waiting for its verdict. */
void part_release(struct part *p);

/* Whether the link on which P has got its locks is still up. */
bool part_is_linked(const struct part *p);

/* For P on another node: the version of that link, or 0; and a frame without a message on it. */
unsigned part_link_version(const struct part *p);
void part_tell(const struct part *p, unsigned flags, struct slice body);

/* Tells the primary of P that its locks are still needed. */
void part_keep(const struct part *p);

/* The name of the node with NODE_ID, which lives as long as W; empty if there is none. */
struct slice txn_node_name(struct worker *w, uint64_t node_id);

/* Sends a frame without a message to the node with NODE_ID, if it is linked. */
void txn_tell(struct worker *w, uint64_t node_id, unsigned flags, uint64_t number);

/* ---------------------------------------------------------------- local.c */

/* Has the branch of P, which is on this node, take p->message. */
void part_ask_here(struct part *p);

/* In place of parts_make and the first message: gives T one part that holds all keys. False, without
 * any effect, unless they are this node's and free, and no check could refuse or delay T. */
bool txn_lock_at_once(struct txn *t);

/* In place of the last message of such a T. False, without any effect, if that message would do more
 * than unlock. */
bool txn_unlock_at_once(struct txn *t);

/* ---------------------------------------------------------------- open.c and host.c */

/* Adds the guards that the keys of T lack. */
void txn_add_guards(struct txn *t);

/* The part with the guard of a database, or NULL. */
struct part *txn_wide_part(const struct txn *t);

/* Runs the transaction in the message that B has read. B answers now or later. */
void txn_host(struct branch *b);

/* drain.c: ends the hold of txn_drain_own if no topology has come in time. */
void txn_drain_tick(struct worker *w);

/* drain.c: takes TXN_DRAINS from another node. */
void txn_hold_wide(struct worker *w);

/* ---------------------------------------------------------------- further.c */

/* Asks for some or all of the keys that T lacks, which have their parts. */
void further_ask(struct txn *t);

/* All parts that were asked have their verdict. Advances t->locked if T has all keys now. */
void further_note_verdicts(struct txn *t);

/* T has not got a further key, because of t->failure.why. If it may RETRY and cannot start again,
 * enters PHASE_GROW_LATER and returns true. False also if it has lost a lock, or waited too long. */
bool further_postpone(struct txn *t, bool retry);

/* Whether a key that T has locked has another primary now. */
bool further_has_lost_keys(struct txn *t);

/* ---------------------------------------------------------------- deputy.c */

/* If T, which has its parts and no locks, needs a deputy: suspends T until the deputy has the guard or
 * has failed, and returns true. */
bool txn_send_deputy(struct txn *t);

/* Harmless without a deputy. */
void txn_dismiss_deputy(struct txn *t);

/* Whether T makes an attempt although its client is dismissed: its command may have had an effect. */
bool txn_must_go_on(const struct txn *t);

/* ---------------------------------------------------------------- log.c */

/* Like txn_log. The first two add t->failure.why. */
void txn_log_failure(const struct txn *t, const char *decision);
void txn_log_result(const struct txn *t);
void part_log_verdict(const struct part *p);

/* At a primary, for the transaction with NUMBER whose coordinator is at the end of L. */
void txn_log_peer(const struct link *l, uint64_t number, const char *decision);

/* ---------------------------------------------------------------- peers.c */

/* Sends heartbeats for the branches of other nodes, and ends those whose coordinator is silent. */
void peer_branches_tick(struct worker *w);

/* Frees the branches that have outlived their links. */
void peer_branches_free(struct worker *w);

/* announce.c: call it before a round in which a branch of T may commit. */
void txn_announce(struct txn *t);

/* tearing.c: looks at the new keys of T. False if T must be refused. */
bool txn_check_groups(struct txn *t);

#endif
