/* server/core/conn.h: a connection: a state machine that takes bytes and makes output, and does no I/O itself.
 *
 * A driver moves the bytes: that of libevent, that of io_uring, a test or a fuzzer. It hands over what arrives in one
 * of two ways:
 *
 *	conn_input                             the bytes lie in a buffer of the driver
 *	conn_receive_buffer, conn_received     the driver receives into the buffer that the connection names
 *
 * Then the driver asks conn_want what comes next, sends what lies in c->out, and reports by conn_sent (conn_io.h) how
 * much the kernel took.
 *
 * Commands are parsed where their bytes arrived, in most cases the one receive buffer of the worker. Bytes that cannot
 * be executed yet, such as half a command, are kept in a buffer of the worker's pool until they are: an idle connection
 * has no buffer. Buffers grow with the bytes that arrive, never by a length that a client announces.
 *
 *	bytes kept    what conn_receive_buffer returns
 *	none          the worker's receive buffer
 *	few           the worker's receive buffer behind a copy of these bytes
 *	many          the rest of the connection's own buffer, which doubles when it is full
 *
 * One call does a bounded amount of work. After settings.reqs_per_event batches, or with more than CONN_OUTPUT_LIMIT
 * bytes to send, the connection stops in the middle of its input, even within a multi-get. conn_want then says
 * CONN_WANT_TURN, and the driver calls conn_resume when the other connections have had their turn.
 *
 * The thread of the worker that owns the connection makes all calls.
 */
#ifndef SERVER_CORE_CONN_H
#define SERVER_CORE_CONN_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/queue.h>

#include "base/assert.h"
#include "base/atomics.h"
#include "base/slice.h"
#include "proto/command.h"
#include "server/core/endpoint.h"
#include "server/core/outq.h"

struct conn;
struct conn_report;
struct conn_stream;
struct forward;
struct forward_relay;
struct hold;
struct link;
struct listener;
struct region_reader;
struct resp_session;
struct user;
struct worker;

/* What a connection wants of its driver: bits. */
enum conn_want {
	CONN_WANT_INPUT = 1u,  /* receive */
	CONN_WANT_OUTPUT = 2u, /* send what lies in c->out */
	CONN_WANT_TURN = 4u,   /* call conn_resume: there is work left */
	CONN_WANT_CLOSE = 8u,  /* close; with CONN_WANT_OUTPUT, send first */
};

/* What the next bytes of the input are. */
enum conn_state {
	CONN_COMMANDS, /* a command */
	CONN_KEYS,     /* further keys of a multi-get */
	CONN_STREAM,   /* a long value for this node */
	CONN_RELAY,    /* a long value for another node */
	CONN_SWALLOW,  /* the data block of a refused command, which is dropped */
	CONN_REPORT,   /* not read yet: a long answer is made piece by piece */
	CONN_LINK,     /* a frame of another node */
	CONN_CHANGES,  /* a message of a region that follows this one */
	CONN_CLOSING,  /* dropped, whatever they are */
	CONN_STATES
};

/* How connections in one state take their input. struct server has one for each state; the room that a state belongs to
 * fills it in. The worker of C calls both functions. */
struct conn_handler {
	const char *name; /* the state in `stats conns` */

	/* Takes what it can off the front of INPUT. False where it needs more bytes, or waits for something else.
	 * Returns when the state of C changes. */
	bool (*input)(struct conn *c, struct slice *input);

	/* Frees what C holds for this state, which it is about to leave. NULL: C holds nothing. */
	void (*release)(struct conn *c);
};

/* Why a connection closes, for `watch connevents`. */
enum conn_reason { CONN_ERROR, CONN_NORMAL, CONN_IDLE, CONN_SHUTDOWN };

/* See dismiss.h. */
enum conn_dismissal {
	DISMISSAL_NONE,
	DISMISSAL_SENDS, /* or still finishes its report */
	DISMISSAL_LINGERS,
	DISMISSAL_OVER, /* it was idle */
};

/* What a command on an inner connection does if it is too long for one turn. */
enum conn_slicing {
	SLICING_NONE,     /* it runs to its end */
	SLICING_UNLOCKED, /* it is given up with await_bar, and runs again with its key locked */
	SLICING_LOCKED,   /* it begins a report, and the owner calls report_advance in each turn */
};

/* Input that is kept: bytes [at, len) of a buffer from the worker's pool. data is NULL where nothing is kept. */
struct conn_buffer {
	char *data;
	uint32_t at, len, capacity;
	uint32_t need; /* atomic: bytes that the next command takes; 0 = up to a line end */
};

/* The multi-get that the connection is in. */
struct conn_keys {
	uint32_t left;    /* bytes of its line that are not executed yet, line end included */
	uint16_t tail;    /* bytes of the line end */
	uint16_t op : 15; /* enum opcode */
	bool failed : 1;  /* it was answered with an error: the keys that are left are dropped */
};

/* Above each conn.dialect. Only peers with FRAME_VERSION_0_5 know its upper byte, the bank. */
#define CONN_DIALECTS (1u << 14)

/* A connection of a client or of another node, or an inner one, which has no socket and executes for this node what
 * others ask of it.
 *
 * Each field belongs to the room that its group names: that room writes it while the connection lives, where nothing
 * else is said; all rooms may read it. Atomic fields are read by other workers, too, for `stats conns`. */
struct conn {
	/* core: what passes through. All rooms fill OUT, by the functions of outq.h. The room of the state sets
	 * in.need. */
	struct worker *worker;
	struct outq out;
	struct conn_buffer in;

	/* The room of the state. */
	union {
		struct conn_keys keys;        /* CONN_KEYS: exec; forward may set FAILED */
		struct conn_stream *stream;   /* CONN_STREAM: exec */
		struct forward_relay *relay;  /* CONN_RELAY: forward */
		struct link *link;            /* CONN_LINK: link */
		struct region_reader *reader; /* CONN_CHANGES: region */
		struct conn_report *report;   /* CONN_REPORT: core */
		uint64_t swallow;             /* CONN_SWALLOW: core; bytes that are left to drop */
	};

	/* The front end of the protocol. */
	struct resp_session *session; /* NULL: the protocol has none, or no command has arrived */
	union {
		int32_t keys_exptime;     /* CONN_KEYS: exec; the exptime of gat and gats */
		struct {                  /* with a session */
			uint16_t dialect; /* atomic: what a peer must know to execute a command */
			bool input_counted : 1; /* core: see input_budget.h */
			bool blocked : 1;       /* see conn_is_blocked */
			bool gathers : 1;       /* see conn_gathers */
			bool tracked : 1;       /* see conn_is_tracked */
			bool finishes : 1;      /* core: see conn_is_finishing */
			bool abandoned : 1;     /* see conn_is_abandoned */
		};
	};

	/* link: connections with other nodes, and what a client has changed through them (write_tracking.h). */
	uint32_t links_written; /* a bit for each link */
	bool linked : 1;        /* the other end is a node */
	bool unthrottled : 1;   /* it is read however much output waits */
	bool unconfirmed : 1;   /* it has changed items through links that are broken */
	bool reported : 1;      /* a `wait` has told the client so */

	/* forward. The list of its requests is at the end. */
	uint8_t
	    expects : 3; /* how long answers of other nodes will be, see forward_weight; inner: see reader_right_of */
	bool executed : 1; /* see conn_has_executed */

	/* exec: how the client speaks, and whether it may read and write whatever key; without, it is asked with each
	 * command (authorize). Core and link set both for connections that need not be asked. */
	enum protocol protocol : 3;
	enum conn_slicing slicing : 2; /* inner */
	bool not_owner : 1;            /* inner: it was asked for a key of another node */
	bool met_lock : 1;             /* inner: see await_admit; otherwise see conn_is_held */
	bool knows_classes : 1;        /* it has asked for `stats items` or `stats slabs` */
	bool authenticated : 1;
	bool reads_primary : 1; /* no replica may answer its reads */

	/* core: its life. */
	bool waiting : 1;            /* for bytes: its input is empty or ends within a command */
	bool paused : 1;             /* its report waits for news, or its long value for memory */
	bool queued : 1;             /* it is in the worker's list TURNS */
	bool inner : 1;              /* it has no socket and is in no list */
	enum conn_reason reason : 2; /* why it closes */
	uint8_t state;               /* atomic: enum conn_state; conn_set_state writes it */
	uint32_t last_active;        /* atomic: store time of the last input; see also idle.h */
	int fd;                      /* -1 of an inner one */
	struct endpoint endpoint;    /* the other end, as it was when the connection began */
	const struct listener *from; /* the socket that accepted it; NULL: none did */
	TAILQ_ENTRY(conn) turn;      /* in the worker's list TURNS */
	TAILQ_ENTRY(conn) all;       /* in the worker's list CONNS, under its lock */

	/* The replies that are not ready. Core asks FORWARDS whether there are any of either kind. */
	union {
		LIST_HEAD(conn_forwards, forward) forwards; /* forward: in a cluster */
		LIST_HEAD(conn_holds, hold) holds;          /* command: on a standalone server */
	};

	/* core: its end. */
	uint8_t dismissal; /* enum conn_dismissal */
	uint8_t lingers;   /* seconds for which it may yet drop input */
	bool input_ended;  /* the client has stopped sending */
	bool owes_reply;   /* see conn_owe_reply */

	uint32_t sent; /* core: bytes since the last conn_take_sent */
};

/* What stands in front of a connection where there are or can be users (worker.users), and of every inner one: see logins.h. */
struct conn_front {
	_Alignas(16) const struct user *user; /* of worker.users; NULL: nobody */
	uint32_t keys_allowed;                /* CONN_KEYS, exec: see multiget.c */
	bool scripted; /* inner: it may wait and ask other nodes like a client */
	bool
	    for_sidecar; /* inner: it runs the steps of a transaction that no node has authorized */
	bool removes_itself; /* its command removes its own user, and closes it after the reply */
	bool owns_user;      /* it is dismissed, and USER is a copy from malloc */
	bool was_admitted;   /* it needed no password when it connected, or when it logged out */
};

static inline struct conn_front *
conn_front(const struct conn *c)
{
	return (struct conn_front *)(uintptr_t)c - 1;
}

/* Whether the commands of C may have replies that come later. */
static inline bool
conn_can_wait(const struct conn *c)
{
	return !c->inner || conn_front(c)->scripted;
}

/* Whether C, which is no inner connection, has executed commands in a cluster since worker_may_send has last let its answers go. */
static inline bool
conn_has_executed(const struct conn *c)
{
	return c->executed;
}

static inline void
conn_note_executed(struct conn *c, bool executed)
{
	ASSERT(conn_can_wait(c));
	c->executed = executed;
}

/* C writes, at any node. Its waits no longer fail for a loss that one of them has reported. */
static inline void
conn_forget_reported_loss(struct conn *c)
{
	if (unlikely(c->reported))
		c->unconfirmed = c->reported = false;
}

/* Whether the inner connection C has left its last command unexecuted. */
static inline bool
conn_has_declined(const struct conn *c)
{
	return c->not_owner || c->met_lock;
}

/* Whether C, which is no inner connection, waits for the end of a CLIENT PAUSE. */
static inline bool
conn_is_held(const struct conn *c)
{
	return c->met_lock;
}

/* Returns the bytes that C has sent since the last call, modulo 4 GiB. */
static inline uint32_t
conn_take_sent(struct conn *c)
{
	const uint32_t sent = c->sent;

	c->out.has_sent |= sent > 0;
	c->sent = 0;
	return sent;
}

/* Returns the part of C that belongs to the driver: IO_SIZE bytes behind the structure. */
static inline void *
conn_io(const struct conn *c)
{
	return (void *)(uintptr_t)(c + 1);
}

/* Fills in the handlers of the states that belong to core: SWALLOW, REPORT and CLOSING. */
void conn_handlers_init(struct conn_handler handlers[CONN_STATES]);

/* Returns a new connection in the list of W, with IO_SIZE zeroed bytes for the driver; NULL where memory is out. The
 * caller owns the descriptor FD, and closes it after conn_free. FROM is the socket that accepted the connection, or
 * NULL. */
struct conn *conn_new(struct worker *w, int fd, const struct listener *from, size_t io_size);

/* Whether C is the HTTP thread, asking for statistics. Such requests are not a client's, so they are
 * neither timed nor logged as slow. */
bool conn_is_monitoring(const struct conn *c);

/* Frees the connection with all that it holds, but for its descriptor. */
void conn_free(struct conn **conn);

/* Returns an inner connection of W, which speaks PROTOCOL and needs no authentication; NULL where memory is out. The
 * caller hands it commands by conn_input, takes its output and frees it. */
struct conn *conn_inner_new(struct worker *w, enum protocol protocol);

/* Ends what the inner connection C is in the middle of: its next bytes are a command, of no user. */
void conn_inner_reset(struct conn *c);

/* Takes N bytes that arrived, from a buffer of the caller. worker.more_input says whether the caller has more of
 * them. */
void conn_input(struct conn *c, const char *bytes, size_t n);

/* Returns where the driver shall receive next, and in *SIZE up to how many bytes. The buffer is valid until the next
 * call for any connection of this worker. NULL where memory is out: the connection then wants to be closed. */
char *conn_receive_buffer(struct conn *c, size_t *size);

/* Takes N bytes, 1 or more, that arrived in the buffer of the last conn_receive_buffer. */
void conn_received(struct conn *c, size_t n);

/* Goes on with the work that a turn has left. */
void conn_resume(struct conn *c);

/* Gives C another turn where its report or its long value waits: there is news for it. */
void conn_wake(struct conn *c);

/* The other end sends nothing more. C still sends its answers, then wants to be closed. */
void conn_eof(struct conn *c);

/* The same where the driver has read the end of the input. If C has read ahead, it executes that first,
 * and then wants input again, so that the driver finds the end once more. */
void conn_end_of_input(struct conn *c);

/* Whether C's client has stopped sending. The kernel may know that before the driver has read up to it. */
bool conn_has_left(const struct conn *c);

/* Whether C waits for a key, as in BLPOP. It reads ahead, to notice if its client leaves. */
static inline bool
conn_is_blocked(const struct conn *c)
{
	return c->session != NULL && c->blocked;
}

/* Whether C has CLIENT TRACKING on. Its reads must follow their interests on the link to the primary,
 * so they use no cached copy, no read of another client and no --read-replicas. */
static inline bool
conn_is_tracked(const struct conn *c)
{
	return c->session != NULL && c->tracked;
}

/* Whether C closes as soon as its report owes nothing more: see finish.h. */
static inline bool
conn_is_finishing(const struct conn *c)
{
	return c->session != NULL && c->finishes;
}

/* Whether C's client may have gone on at another node, so that no write of C may be sent again. */
static inline bool
conn_is_abandoned(const struct conn *c)
{
	return c->session != NULL && c->abandoned;
}

/* Whether C wants input although its output is full, or it lingers: see input_budget.h and dismiss.h. */
bool conn_reads_ahead(const struct conn *c);

#define CONN_GATHERED_MAX ((size_t)1 << 20)

/* Whether C, which has a session and is paused, collects commands that will share a sync. */
static inline bool
conn_gathers(const struct conn *c)
{
	return c->gathers && c->in.len - c->in.at < 2 * CONN_GATHERED_MAX;
}

/* Returns what C wants of its driver: bits of enum conn_want. */
unsigned conn_want(const struct conn *c);

/* ---------------------------------------------------------------- for handlers and executors */

/* While more bytes than this wait to be sent, a connection executes nothing. It also reads nothing, unless
 * conn_reads_ahead. */
#define CONN_OUTPUT_LIMIT ((size_t)256 << 10)

/* The most bytes that a memcached connection keeps. Only the line of a multi-get, which memcached
 * does not limit, can need as many. */
#define INPUT_MAX ((size_t)64 << 20)

/* Room for what surrounds a value in its command, and for what arrives with the command's end. */
#define INPUT_SLACK ((size_t)1 << 20)

/* A command or a reply with the largest argument that Redis accepts. */
#define CONN_PAYLOAD_MAX (((size_t)512 << 20) + INPUT_SLACK)

/* The most bytes of a command that has to be whole before it is executed. */
size_t conn_command_max(const struct conn *c);

/* Tells whether C has reached the limit of its output. A report that owes effects (finish.h) can have
 * extra room, in multiples of that limit. */
static inline bool
conn_full(const struct conn *c)
{
	return outq_bytes(&c->out) > CONN_OUTPUT_LIMIT && !c->unthrottled &&
	    outq_bytes(&c->out) > (c->out.extra_room + 1u) * CONN_OUTPUT_LIMIT;
}

/* Sets the state. The caller has filled in the field of the union that belongs to STATE. */
static inline void
conn_set_state(struct conn *c, enum conn_state state)
{
	ASSERT(state < CONN_STATES);
	store_relaxed(&c->state, (uint8_t)state);
}

/* Ends C: it drops further input, sends what is queued, and then wants to be closed. The first REASON counts.
 * A report that owes effects goes on first: see finish.h. The reply of a command that is under way is
 * lost: see conn_dismiss. */
void conn_close(struct conn *c, enum conn_reason reason);

/* Frees what C holds for its state. */
void conn_release_state(struct conn *c);

/* Closes C because of the memory of its input, and frees that memory. Not from a handler of C. */
void conn_give_up(struct conn *c);

/* Says that C is not read and takes no input until conn_wake, or that it is read again. The handler of its state waits for
 * something else than bytes. */
static inline void
conn_pause(struct conn *c, bool pause)
{
	ASSERT(!c->inner || !pause);
	c->paused = pause;
}

/* Drops the next N bytes of the input, unless C closes anyway. Only an executor calls this, for the last command of its
 * batch. */
void conn_swallow(struct conn *c, uint64_t n);

#endif
