/* server/txn/txn.h: transactions: locks keys at their primaries, and has steps executed there.
 *
 *	t = txn_new(c, &ops, context);
 *	txn_add_key(t, ...) for each key
 *	txn_start(t);
 *	    ops.plan(context, 0), with all keys locked: txn_add_step ...
 *	    ops.plan(context, 1): txn_next_reply ..., txn_add_step ...
 *	    ops.done(context): txn_result, txn_next_reply ...
 *	txn_free(&t);
 *
 * A *part* is the keys that have one primary. A *step* is bytes that the client's protocol executes
 * there (protocol_ops.run_step). It all works without a cluster too. README.md has the protocol.
 *
 * The worker that owns the connection calls all functions.
 */
#ifndef SERVER_TXN_TXN_H
#define SERVER_TXN_TXN_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buffer.h"
#include "base/slice.h"
#include "server/command/outcome.h"
#include "server/command/room.h"

struct conn;
struct frame;
struct link;
struct txn;
struct txn_watch;
struct worker;

/* Bytes of replies from one primary, beyond the size of the largest item. A step whose reply would
 * exceed them, or the budget (budget.h), is executed, and gets OUTCOME_REPLY_TOO_LARGE. That
 * spares a reply with outq.is_kept. The first reply, which may be a DUMP, can have CONN_PAYLOAD_MAX. */
#define TXN_REPLIES_MAX ((size_t)128 << 20)

/* Bytes of a long step or reply that are copied in one turn. */
#define TXN_COPIED_AT_ONCE ((size_t)256 << 10)

#define TXN_REPEAT_MS 20000u
#define TXN_DRAIN_MS  100u
#define TXN_NAME_MAX  128u

struct txn_ops {
	/* Adds the steps of ROUND, and returns whether it is the last. It must be for a guest or a
	 * loose transaction, and for one with a single part that is not interactive. While nothing can
	 * have changed, the transaction may start again with round 0 and other parts. */
	bool (*plan)(void *context, unsigned round);

	/* The transaction is over, and has no locks. This may be called from txn_start, and may free it. */
	void (*done)(void *context);

	/* Writes what the transaction is doing, for an operator. May be NULL. */
	void (*describe)(void *context, char name[TXN_NAME_MAX]);
};

enum txn_result {
	TXN_DONE,
	TXN_CONFLICT, /* a watched key has changed, or its watch was lost: nothing was executed */
	TXN_REFUSED,  /* nothing was changed */
	TXN_UNCONFIRMED, /* all was executed, but not replicated or synced in time */
	TXN_INTERRUPTED, /* any of its writes may have been applied */
};

/* ---------------------------------------------------------------- before the start */

/* NULL if memory is out. If it runs out later, the transaction fails. */
struct txn *txn_new(struct conn *c, const struct txn_ops *ops, void *context);

/* Frees a transaction that has not started, or is over. Takes NULL too. */
void txn_free(struct txn **txn);

/* Adds the key with the stored NAME, which is copied. Keys are numbered from 0, and may repeat. */
void txn_add_key(struct txn *t, struct slice name, bool writes);

/* Lets each part lock, execute and unlock without regard to the others. T must neither write nor be
 * interactive. */
void txn_loosen(struct txn *t);

/* The first write of T adds data, so each primary refuses the locks unless it and its replicas have
 * room (server/command/room.h). Steps get RESERVE_ACCESS_PART unless they raise that. */
void txn_require_room(struct txn *t);

/* Undoes that, for a repeated pop or for commands that are admitted one by one. */
void txn_forgo_room(struct txn *t);

/* T, which has its keys, is the command of a called sleeper (wake/wake.h), and passes reservations. */
void txn_answer_call(struct txn *t);

/* T is a pop (server/command/delivery.h). Its replies may overdraw the budget. */
void txn_keep_replies(struct txn *t);

/* No step of T reads a string, so its primaries need not load any from flash. */
void txn_skip_values(struct txn *t);

/* T is refused where it would otherwise start again at a later tick. */
void txn_try_once(struct txn *t);

/* T has a script, which may be what makes its node fail. So it does not start again on another node,
 * or only once after txn_allow_repetition. */
void txn_run_once(struct txn *t);
bool txn_runs_once(const struct txn *t);

/* T, which has a single part, recognizes that it has been executed. So it starts again even after it
 * has lost that answer, or was not confirmed in time. If it then fails, it counts as interrupted
 * or unconfirmed.
 * A pop keeps starting again for as long as an outage lasts and its client waits. After a lost
 * answer, any other does so for at least TXN_REPEAT_MS plus --peer-timeout.
 * A repetition drops the watch of T, which its own writes may have broken, so it must execute nothing.
 * txn_may_repeat is false if T will use no key. txn_allow_repetition undoes txn_try_once. */
bool txn_may_repeat(const struct txn *t);
void txn_allow_repetition(struct txn *t);
bool txn_is_repeated(const struct txn *t);
bool txn_has_watch(const struct txn *t);

/* T has failed, and its one primary has executed either all of its steps or none. Its caller may then
 * repeat it in pieces, each a new transaction with txn_allow_repetition and txn_continue_repetition.
 * The pieces share the deadline of the WHOLE. When all are over, txn_note_recovered makes TXN_DONE the result of T. */
bool txn_is_in_doubt(const struct txn *t);
void txn_continue_repetition(struct txn *t, const struct txn *whole);
void txn_note_recovered(struct txn *t);

/* A failure can leave a part of a transaction that writes keys without a common hash tag. These are
 * counted, and refused unless txn_may_tear. One that IS_UNTEARABLE is exempt: it writes only one of
 * its keys, or uses txn_secure_next. */
bool txn_may_tear(const struct worker *w);
void txn_note_untearable(struct txn *t, bool is_untearable);

/* Whether T has turned out to be such a transaction. The second function refuses T in that case. */
bool txn_can_tear(const struct txn *t);
void txn_forbid_tearing(struct txn *t);

/* T consists of independent scripts, and is not counted. If it is refused, they run one by one. */
void txn_note_convoy(struct txn *t);

/* Whether C may start a transaction: other nodes have answered its earlier commands, and no switch
 * holds it back (txn_drain_own). If not, C gets a conn_wake when that changes. */
bool txn_may_start(const struct conn *c);

void txn_start(struct txn *t);

/* ---------------------------------------------------------------- planning, and the end */

/* The part of key number KEY. */
unsigned txn_part_of(const struct txn *t, size_t key);

/* The worst room for the keys that T may write, as far as this node knows. */
enum pool_room txn_room(const struct txn *t);

/* Counts a write that was refused because of txn_room, in the pool that has the least room. */
void txn_count_refusal(const struct txn *t);

/* Whether another node is the primary of a key. */
bool txn_has_remote_part(const struct txn *t);

/* Whether a write of T on this node has reserved a key for blocked clients. */
bool txn_has_reserved(const struct txn *t);

/* Appends a step of SIZE bytes to PART, for the caller to write. NULL if memory is out. With
 * ONLY_READS it changes nothing, even if its keys are to be written. */
char *txn_add_step(struct txn *t, unsigned part, size_t size, bool only_reads);

/* Executes a step on V, the inner connection of a branch, like protocol_ops.run_step. */
typedef void txn_step_function(struct conn *v, const void *context);

enum txn_step { TXN_STEP_DECLINED, TXN_STEP_DONE, TXN_STEP_BEGUN };

/* Has EXECUTE run a step for PART without a round, if this node has all keys of T. Appends its reply to
 * REPLY. If the step or its reply is long, it has only BEGUN, and goes on as if txn_add_step had added
 * it. */
enum txn_step txn_step_at_once(struct txn *t, unsigned part, bool only_reads,
    txn_step_function *execute, const void *context, struct buffer *reply);

/* txn_add_step for a long STEP, the only one of the only round, which stays as long as T. This node
 * executes it in place. For another node it is copied in slices. */
void txn_lend_step(struct txn *t, struct slice step, bool only_reads);

/* PLAN calls this in place of adding steps, and returns false. It is called again in a later turn, and
 * the replies stay valid. */
void txn_yield(struct txn *t);

/* Fails T before the round that is being planned. */
void txn_lacks_memory(struct txn *t);

/* The reply to the next step of PART in the round that has just ended. It is valid until the
 * next round is planned; after the last round, as long as T. */
struct slice txn_next_reply(struct txn *t, unsigned part);

/* The counted replies of the first part that txn_next_reply has not taken. */
struct slice txn_peek_replies(const struct txn *t);

/* The bytes of replies that T keeps. */
size_t txn_held_bytes(const struct txn *t);

/* N bytes of earlier replies were not kept, and no longer count against the budget. */
void txn_forget_reply(struct txn *t, size_t n);

/* Sets *WHY, which is valid as long as T, unless the result is TXN_DONE or TXN_CONFLICT. */
enum txn_result txn_result(const struct txn *t, struct outcome *why);

/* T is done, but has executed nothing, because its client is dismissed. */
void txn_count_as_refused(struct txn *t);

/* Whether T has ended because of txn_run_once. */
bool txn_has_lost_node(const struct txn *t);

/* Whether T has sent no steps that could still be executed, so that abandoning it has no effect. */
bool txn_is_idle(const struct txn *t);

/* The connection of T, which has started and is not over, is going away. A transaction that has
 * begun to execute runs to its end, so that it stays whole; any other ends now. DONE is called in
 * both cases, possibly from here. */
void txn_abandon(struct txn *t);

/* Ends T, which has started, at once. */
void txn_cancel(struct txn *t);

/* The same when all workers have ended. If T has keys only on this node, the journal undoes its
 * writes at the next start, as after a crash. */
void txn_cut_off(struct txn *t);

/* Logs a rare decision about T at debug level. The text must not contain a client's bytes. */
void txn_log(const struct txn *t, const char *format, ...)
    __attribute__((format(printf, 2, 3), cold));

/* ---------------------------------------------------------------- interactive transactions */

/* Before the start: the steps of T depend on earlier replies. T need not have keys. */
void txn_make_interactive(struct txn *t);

/* Whether T runs on the other node that has all of its keys, or on any node for a sidecar. Its one
 * round then has the steps for protocol_ops.host. txn_stay prevents that, until txn_start_again. */
bool txn_is_guest(const struct txn *t);

/* The context of txn_new. */
void *txn_context(const struct txn *t);
void txn_stay(struct txn *t);

/* Before the start: T has more than one command. On a sidecar that undoes txn_stay, because a
 * transaction that stays there gets no locks, and may add no steps. */
void txn_note_several(struct txn *t);

/* With SECURES, the next round that writes ends only when the disks of its primary and replicas have all
 * writes so far. The keys stay locked, but later writes form another group. Only where writes are confirmed. */
void txn_secure_next(struct txn *t, bool secures);

/* At that node, PLAN passes on a counted reply for each step, and DONE answers. */
bool txn_is_hosted(const struct txn *t);
void txn_host_reply(struct txn *t, struct slice bytes);
void txn_host_answer(struct txn *t, bool lost_reply);

/* Which keys a transaction may lock while it runs: none, those with its hash tag, or any. */
enum txn_reach { TXN_CLOSED, TXN_GROUP, TXN_WIDE };

/* Before a start: T has at least REACH, in the database DB. One that exceeds its reach starts again;
 * after a write it goes on (deputy.c). txn_reach is what T has needed so far. */
void txn_open(struct txn *t, enum txn_reach reach, unsigned db);
enum txn_reach txn_reach(const struct txn *t);

/* Before the start: T is not expected to leave the slot of its keys, so it asks no other node for a
 * guard. If it leaves the slot after a write, it can deadlock with a wide one until a timeout. */
void txn_expect_one_slot(struct txn *t);

/* Whether T is likely to lock further keys on any node. */
bool txn_may_spread(const struct txn *t);

/* Before the start: T may write each of its keys, also one that is added for reading or watching. */
void txn_write_all(struct txn *t);

size_t txn_key_count(const struct txn *t);

/* The name of key number KEY. Call it only if no key was lost for lack of memory: txn_lacks_keys. */
struct slice txn_name_at(const struct txn *t, size_t key);
bool txn_lacks_keys(const struct txn *t);
bool txn_find_key(struct txn *t, struct slice name, size_t *number);

/* PLAN may call these in place of adding steps, and then returns false. Its next call comes when the
 * new key NAME is locked; after txn_resume; or with round 0. txn_start_again is false, and does
 * nothing, after a write or without txn_stay. */
void txn_grow(struct txn *t, struct slice name, bool writes);
void txn_suspend(struct txn *t);
bool txn_start_again(struct txn *t);

/* After txn_grow: true if the new keys are locked already, because they are this node's and free. T
 * then has one part, and PLAN may go on. */
bool txn_grow_at_once(struct txn *t);

/* T may be over and freed after this. */
void txn_resume(struct txn *t);

/* Whether a write of T may have been applied. */
bool txn_has_written(const struct txn *t);

/* Microseconds for which T has waited for the answers of other nodes. */
uint64_t txn_waited_us(const struct txn *t);

/* T has had an effect that is not a step, so it must not start again. */
void txn_note_effect(struct txn *t);

/* ---------------------------------------------------------------- watched keys */

/* The keys that a client watches. NULL if memory is out. */
struct txn_watch *txn_watch_new(struct worker *w);

/* Ends the watch at all primaries. Takes NULL too. */
void txn_watch_free(struct txn_watch **watch);

size_t txn_watch_count(const struct txn_watch *watch);

/* Makes WATCH count as changed: a key could not be added. */
void txn_watch_break(struct txn_watch *watch);

/* Whether the key NAME was added lately, so that adding it again would gain nothing. */
bool txn_watch_has(const struct txn_watch *watch, struct slice name);

/* Makes T, which has its keys and gets no steps, add them to WATCH. If T fails, WATCH counts as
 * changed. WATCH must outlive T, or its txn_abandon; that holds for txn_check_watch too. */
void txn_begin_watch(struct txn *t, struct txn_watch *watch);

/* Makes T, which has its keys, also lock those of WATCH, and end with TXN_CONFLICT if one has changed. */
void txn_check_watch(struct txn *t, struct txn_watch *watch);

/* ---------------------------------------------------------------- forwarded transactions */

/* A transaction that has come as a forwarded command, and needs a branch. Its answer is HEAD and the
 * replies to its STEPS without their sizes; or FRAME_NOT_MINE; or one byte, for txn_forwarded_failure. */
struct txn_forwarded {
	const struct conn *conn; /* has its protocol and user */
	bool needs_room;         /* see txn_require_room */
	struct slice head;
	struct buffer keys, steps; /* STEPS are counted */
};

void txn_forwarded_add_key(struct txn_forwarded *f, struct slice name, bool writes);

/* Answers REQUEST from L with F, whose buffers it frees. The caller has the keys locked, and F gets
 * them next. The item source has been asked. */
void txn_forwarded_start(struct txn_forwarded *f, struct link *l, const struct frame *request);

/* The error that the byte VERDICT stands for. Sets *HAS_RUN if steps may have been executed. */
enum outcome_kind txn_forwarded_failure(uint8_t verdict, bool *has_run);

/* ---------------------------------------------------------------- for server/membership */

/* Make and free w->cluster->txn. False if memory is out. */
bool txn_worker_init(struct worker *w);
void txn_worker_fini(struct worker *w);

/* The turn ends; the links send after this. */
void txn_turn_end(struct worker *w);

/* Every 20 ms. */
void txn_tick(struct worker *w);

/* Whether W coordinates a transaction, or takes part in one. */
bool txn_is_busy(const struct worker *w);

/* Whether W holds keys for a transaction that may have written, here or at another node. */
bool txn_has_writing_branch(const struct worker *w);

enum txn_drain { TXN_DRAIN_WAITS, TXN_DRAIN_DONE, TXN_DRAIN_BLOCKED };

/* Keys are about to move to other nodes. Waits while transactions hold locks through W: for at most
 * TXN_DRAIN_MS, or PATIENCE_MS if one has written. If that one is still running then, NAME gets its
 * description. New ones wait meanwhile. Call it until it no longer waits, or cancel it. */
enum txn_drain txn_drain(struct worker *w, uint64_t patience_ms, char name[TXN_NAME_MAX]);

/* Call it before txn_drain if W gives keys away. A script can hold keys on one node, and wait for a key
 * that another one has released. If the change needs the release of both, the voters give it up, and
 * the next script would do the same. So if scripts have reached W lately, all nodes hold back new ones
 * for TXN_DRAIN_MS, and the drain gives the running one time to arrive. */
void txn_drain_announce(struct worker *w);

/* Before a switch (topology_is_switch), whose ring has other guards and receipts: waits in the same
 * way until W coordinates no transaction of its clients. txn_may_start is false from the first call
 * until txn_drain_cancel, so a client's next transaction is planned for the new ring. */
enum txn_drain txn_drain_own(struct worker *w, char name[TXN_NAME_MAX]);

void txn_drain_cancel(struct worker *w);

/* The link_handler of FRAME_TXN. */
bool txn_on_frame(struct link *l, const struct frame *frame);

/* On a sidecar: the node at the end of L cannot confirm what it has hosted so far, or hosts now. */
void txn_lose_writes(struct link *l);

/* The incoming link L is about to be freed: its locks and watches end. */
void txn_link_closed(struct link *l);

#endif
