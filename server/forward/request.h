/* server/forward/request.h: what all requests to other nodes share: their head, the operations that each kind brings,
 * their states.
 *
 * A request stands for something that a client's connection has asked of another node. Its memory is one buffer of the
 * worker's pool:
 *
 *	[struct forward][fields of its kind][the bytes to send, so that they can be sent again]
 *
 * It stands in its connection's list from forward_enlist to forward_free, and is in one of four states, which
 * README.md draws. While it is AWAITS_RETRY the weight of its reply slot keeps its connection from being read: no later
 * command overtakes it.
 *
 * All functions are called by the worker that owns the connection.
 */
#ifndef SERVER_FORWARD_REQUEST_H
#define SERVER_FORWARD_REQUEST_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/queue.h>

#include "base/slice.h"
#include "cluster/frame.h"
#include "proto/command.h"
#include "server/command/outcome.h"
#include "server/core/conn.h"
#include "server/link/link.h"
#include "server/stats/slow.h"

/* The least weight of a reply slot: no connection has more than 256 of them open. */
#define FORWARD_WEIGHT (CONN_OUTPUT_LIMIT / 256)

/* A slot of this weight keeps its connection from being read. */
#define FORWARD_BLOCKS (CONN_OUTPUT_LIMIT + 1)

/* An answer up to this size is whole here before its first byte goes to the client. If another node is lost in the
 * middle of a longer one, the client's connection ends. */
#define FORWARD_WHOLE_MAX ((size_t)4 << 20)

/* A flag of STREAM_END frames. origin.h has those of COMMAND and STREAM_BEGIN. */
enum { FORWARD_FLAG_ABORT = 2 };

/* A flag of COMMAND and KEYS frames: conn.reads_primary. Older releases ignore it. */
enum { FORWARD_FLAG_PRIMARY = 2 };

/* A flag of COMMAND, KEYS and STREAM_END frames since FRAME_VERSION_REDIS: a write that is pipelined
 * behind another write (locked.h). */
enum { FORWARD_FLAG_FOLLOWS = 64 };

/* A flag of COMMAND frames between peers since FRAME_VERSION_0_4: the body has several commands, which
 * are one transaction (protocol_ops.answer_transaction). */
enum { FORWARD_FLAG_TRANSACTION = 32 };

/* Two bits of the flags of COMMAND and KEYS frames are an enum reader_right: what a node that does
 * not own the keys may answer reads from. */
#define FORWARD_RIGHT_SHIFT 2u

/* A flag of REPLY frames, beside those of cluster/frame.h: the command was not executed, for want of memory. */
enum { FORWARD_REFUSES = 4 };

/* With FORWARD_REFUSES: the command was executed, but --sync-replicas was not met. */
enum { FORWARD_UNREPLICATED = 16 };

/* With both of these: the cause was the primary's own disk (--sync=always). */
enum { FORWARD_UNSYNCED = 32 };

/* With FORWARD_REFUSES: the user of a sidecar's request lacks the permission. */
enum { FORWARD_FORBIDDEN = 64 };

/* With FRAME_NOT_MINE: the key is moving between nodes that are up, so no replica may answer. */
enum { FORWARD_MOVING = 16 };

/* A flag of REPLY frames: a Redis read did not find its key, which a null or a 0 does not show.
 * It serves only the statistics of shared reads, and long replies lack it. */
enum { FORWARD_MISSED = 128 };

/* Both: the reply would have had to wait for credit, and too many do. A read is sent again when it is
 * its connection's next request, with the credit FORWARD_CREDIT_NEXT. Release 0.3.0 sees a refusal. */
enum { FORWARD_SHED = FORWARD_REFUSES | FORWARD_MISSED };

/* Any other first credit is even. */
#define FORWARD_CREDIT_NEXT 257u

struct forward;
struct forward_name;
struct forward_worker;
struct shared_read;
struct sync_hold;
struct fetching;

enum forward_state {
	FORWARD_IDLE,         /* it is being made, answered or freed; a flush also while it asks */
	FORWARD_ASKED,        /* CALL is with a link */
	FORWARD_AWAITS_RETRY, /* it stands in the worker's list RETRIES */
	FORWARD_DEFERRED,     /* it waits for BLOCKER, then in the worker's list WOKEN */
};

/* What a kind of request does. Each kind has a file with such a table: command.c, keys.c, relay.c, flush.c. */
struct forward_ops {
	/* Sends F on L, which is up, by forward_call. NULL: the kind does not use forward_ask. */
	void (*send)(struct forward *f, struct link *l);

	/* Takes BODY, the next part of the answer, and ends F where it is the LAST. NULL: as above. */
	void (*reply)(struct forward *f, struct slice body, bool last);

	/* Asks again, or executes F here if this node owns its key by now. F is IDLE, and its slot is empty. */
	void (*again)(struct forward *f);

	/* Returns the key of F with the number I; empty after the last. NULL if SEND is. */
	struct slice (*key)(const struct forward *f, unsigned i);

	/* Notes what F asks for, for the slow log. NULL if the opcode says it all. */
	void (*describe)(const struct forward *f, struct slow_entry *e);

	/* Closes all reply slots of F with ERROR, a reply in the client's protocol, in them. The caller frees F. */
	void (*fail)(struct forward *f, struct slice error);

	/* Frees what F owns beside its own buffer. NULL: nothing. */
	void (*free)(struct forward *f);
};

/* The head of each request. */
struct forward {
	const struct forward_ops *ops;
	struct conn *conn;
	struct pending_call call;
	LIST_ENTRY(forward) entry;  /* in conn->forwards */
	TAILQ_ENTRY(forward) retry; /* in the worker's list RETRIES or WOKEN, or follows SHARED */
	TAILQ_ENTRY(forward) delay; /* in the worker's list DELAYING */
	size_t capacity;            /* of the buffer that begins here */
	uint64_t begun;             /* when the client's bytes were found, in ticks (latency.h) */
	uint64_t
	    unread; /* ticks in which its answer waited for the client to read; while it does so, less the begin of that */
	uint32_t win_token; /* of an mg that was sent (server/replicate/wins.h); 0 otherwise */
	uint8_t state;      /* enum forward_state */

	/* Where it was sent: the node's index in the topology of that turn, its name for errors, and the link's bit
	 * in the sets of server/link/write_tracking.h. */
	uint16_t node;
	const struct forward_name *name;
	uint32_t link_bit;
	uint8_t right;    /* enum reader_right, where NODE does not own the key */
	uint8_t refusals; /* so many holders of the key have refused to answer from their copies */

	/* From DEADLINE on (ms, as link_now; 0 = it was not sent yet) it fails with ERROR instead of being sent
	 * again. ROUND is the last walk over RETRIES that has seen it. */
	uint64_t deadline;
	uint32_t round;
	uint8_t error; /* enum outcome_kind */

	/* The place of its answer in the client's output, which stops there. Since tick BORN, while IS_DELAYING,
	 * little output in front of the slot waits to be sent along with the answer. */
	struct segment *slot;
	uint32_t born;
	bool is_delaying;

	/* Bytes of the answer: RECEIVED for this slot; REMAINDER left at the other node, which waits for credit;
	 * CREDIT still to come of what it may send, all of which stays here until the answer is whole. */
	uint32_t received, remainder, credit;

	struct reply_to reply_to; /* for an outcome in place of the answer */

	struct sync_hold *sync;     /* its reply waits for replicas (sync.h); NULL otherwise */
	struct fetching *fetching;  /* it has asked the item source (fetching.h); NULL otherwise */
	struct loading *loading;    /* it waits for flash (loading.h); NULL otherwise */
	struct shared_read *shared; /* it leads or follows (shared_read.h); NULL otherwise */

	/* See order.h. */
	struct forward *blocker;
	uint64_t key_bits; /* a bit for the hash of each key; 0 = not computed */
	uint8_t pipeline;  /* ORDER_HAS_...: of this request and the earlier ones */
	bool several_keys;
	uint16_t blocks; /* it is the BLOCKER of at most so many later requests */
	bool is_push;
	bool has_token; /* its origin has room for order_token */

	bool begins_alone;  /* OPS->AGAIN is called when the earlier requests of CONN have ended */
	bool reads;         /* it changes nothing */
	bool reads_primary; /* conn.reads_primary when the client sent it */
	bool follows_write; /* it is pipelined behind a write, which replicas may still lack */
	bool is_shed;       /* see FORWARD_SHED */
	bool declined;      /* it reads, and NODE, the owner, is not ready and has refused it */
	bool late;          /* it reads, and its deadline has passed once: it has a last try */
	bool had_heartbeat : 1, met_silence : 1; /* see on_silence */
	bool idempotent;                         /* it may be executed twice */
	bool only_wins;                          /* see command_only_wins */
	bool resendable;                         /* all bytes to send are here */
	bool silent;                             /* no client waits for it, so it has no error */
	bool outdated; /* its node or its route may be of an earlier topology */
	bool failing;  /* see forward_fail_later */
	bool held;     /* it waits for an owner: see hold.c */
	bool partial;  /* the client may have a part of the answer: no error can take its place */
};

/* ---------------------------------------------------------------- request.c: the life of a request */

/* Takes memory for a request of C of the kind OPS: a structure of FIXED bytes, which is zeroed but for its head, and
 * MORE bytes behind it. NULL where memory is out. */
void *forward_alloc(struct conn *c, const struct forward_ops *ops, size_t fixed, size_t more);

/* Frees F, which is in no list, and what it owns. */
void forward_release(struct forward *f);

/* Puts F into the list of its connection. */
void forward_enlist(struct forward *f);

/* forward_alloc, then forward_enlist. Where memory is out the output of C is broken, which ends C. */
void *forward_new(struct conn *c, const struct forward_ops *ops, size_t fixed, size_t more);

/* forward_new for a request with one reply slot, which it opens with WEIGHT. */
void *forward_open(
    struct conn *c, const struct forward_ops *ops, size_t fixed, size_t more, size_t weight);

/* forward_open for the write CMD on KEY, which this node executes itself. OPS must have
 * forward_describe_local. */
struct forward *forward_open_local(struct conn *c, const struct forward_ops *ops,
    const struct command *cmd, const struct store_key *key);
void forward_describe_local(const struct forward *f, struct slow_entry *e);

/* Takes F out of all lists and releases it. Its reply slot stays as it is. */
void forward_free(struct forward *f);

/* F has answered N requests of its client, whose latency counts. */
void forward_note_latency(const struct forward *f, uint32_t n);

/* Frees F, whose reply slots are closed, and gives its connection a turn. Begins the connection's next request if that
 * waited for F, or wakes its report if F was the last. */
void forward_end(struct forward *f);

/* Frees all requests of C and closes C: no answer would make sense any more. */
void forward_break(struct conn *c);

/* Makes F IDLE: takes back its pending call and its credit, and takes it out of RETRIES. */
void forward_withdraw(struct forward *f);

/* At each tick: output that has waited for answers since the tick before is sent without them. */
void forward_end_delays(struct worker *w);

/* Appends BYTES to F's slot. An answer beyond FORWARD_WHOLE_MAX goes to the client in pieces. False where memory is
 * out: the caller calls forward_break. */
bool forward_fill(struct forward *f, struct slice bytes);

/* The same with all output of V, an inner connection, which is ready for its next command then. */
bool forward_fill_from(struct forward *f, struct conn *v);

/* Throws away what F's slot holds. */
void forward_rewind(struct forward *f);

/* F's slot holds the whole answer: closes it and ends F. */
void forward_answered(struct forward *f);

/* forward_ops.reply of a request whose answer goes to the client as it is. */
void forward_reply(struct forward *f, struct slice body, bool last);

/* ---------------------------------------------------------------- ask.c: sending, and sending again */

/* Sends F to its node. Where that cannot be reached F is sent again later, or fails. */
void forward_ask(struct forward *f);

/* For forward_ops.send: sends FRAME, of which type, flags, credit and body are set, to L as the question that F
 * waits for. False if nothing was sent: F shares another request, or fails at the end of this turn. */
bool forward_call(struct forward *f, struct link *l, const struct frame *frame);

/* Handles the reply to forward_call. */
extern const struct pending_call_kind forward_call_kind;

/* F is sent again at the next tick. If it is still in this state at its deadline, it fails with ERROR.
 * If unavailable_lasts, it fails at the end of this turn. */
void forward_retry_later(struct forward *f, enum outcome_kind error);

/* F fails with ERROR at the end of this turn, when no caller is in the middle of its connection. */
void forward_fail_later(struct forward *f, enum outcome_kind error);

/* Walks over RETRIES: fails requests whose deadline is over and, with AGAIN, sends the others again. A read has a last try
 * instead, which ends with what is here if nobody else can be asked. */
void forward_work_retries(struct worker *w, bool again);

/* For forward_ops.again: sends F to the owner of KEY and returns NULL. If the owner is this node, returns an inner
 * connection: the caller has it execute the command, then calls forward_answer_here. Returns NULL also where memory
 * is out: F has failed then. */
struct conn *forward_ask_owner(struct forward *f, struct slice key);

/* The inner connection of W for a protocol. NULL where memory is out. */
struct conn *forward_inner(struct worker *w, enum protocol protocol);

/* If V has not executed F because its key is locked, F is tried again at the next tick: true then. */
bool forward_meets_lock(struct forward *f, struct conn *v);

/* V has executed F: its output is the answer. Ends F, unless forward_meets_lock. */
void forward_answer_here(struct forward *f, struct conn *v);

/* How many milliseconds a request waits for a node. With automatic failover that covers a failover. */
uint64_t forward_patience(const struct worker *w);

/* Whether NODE, to which there is no link at the moment, has been without one for longer than the peer timeout. */
bool forward_node_timed_out(struct worker *w, unsigned node);

/* ---------------------------------------------------------------- hold.c: writes that wait for an owner */

/* Until when (ms, as link_now) writes wait for NODE, to which there is no link: OTHERWISE where there never was one;
 * 0 where they wait no longer. */
uint64_t forward_node_awaited(struct worker *w, unsigned node, uint64_t otherwise);

/* F, a write, cannot reach its node: it waits until its key has another owner, or that is back; or it fails. */
void forward_hold(struct forward *f);

/* F waits no longer: its node takes it, or it ends. */
void forward_unhold(struct forward *f);

/* ---------------------------------------------------------------- errors.c */

/* Returns ERROR with the name of F's node. */
struct outcome forward_outcome(const struct forward *f, enum outcome_kind error);

/* Ends F with an error in place of its answer. Breaks the connection where a part of the answer is with the client. */
void forward_fail(struct forward *f, enum outcome_kind error);

/* Logs DECISION, a literal, at debug level and at a limited rate. F is NULL for a write that
 * this node has executed for a peer or a transaction. */
void forward_trace(const struct forward *f, const char *decision, enum outcome_kind why)
    __attribute__((cold));

/* Closes SLOT of F with TIMES copies of ERROR in place of what it holds. */
void forward_fail_slot(struct forward *f, struct segment *slot, struct slice error, unsigned times);

/* forward_ops.fail of a request with one slot. */
void forward_fail_one(struct forward *f, struct slice error);

/* ---------------------------------------------------------------- window.c: credit for answers */

/* The weight of a new reply slot of C. */
size_t forward_weight(const struct conn *c);

/* Notes that an answer of N bytes has come to C. */
void forward_note_size(struct conn *c, size_t n);

/* The credit of a frame that asks for N answers for F, in KiB. */
uint16_t forward_first_credit(const struct forward *f, unsigned n);

/* N bytes of F's answer have come: they use up credit. */
void forward_use_credit(struct forward *f, size_t n);

/* No more of F's answer will come: takes back its credit. */
void forward_release_credit(struct forward *f);

/* F's answer has used up its credit. F's connection asks for the remainder when the client has read what is before. */
void forward_block(struct forward *f);

/* Whether another node is still fetching the long answer of a transaction (remainder.c). */
bool remainders_are_fetched(const struct worker *w);

/* ---------------------------------------------------------------- names.c */

/* Takes the names of the nodes in W's topology, which is new. */
void forward_names_take(struct worker *w);
void forward_names_free(struct forward_worker *fw);

/* The name of the node at index NODE in the topology of this turn; it lives as long as W. NULL where there is no
 * such node. */
const struct forward_name *forward_name_of(struct worker *w, unsigned node);
struct slice forward_name_text(const struct forward_name *name);

/* F will be sent to NODE, which may bear a right (readers.h). Where there is no such node it cannot be reached. */
void forward_to(struct forward *f, unsigned node);

/* The bytes of C's answers that wait at other nodes until its client reads. */
size_t forward_unfetched(const struct conn *c);

#endif
