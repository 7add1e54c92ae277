/* server/resp/session.h: the state of a Redis connection, and what all such connections share.
 *
 * A connection gets its session with its first command, and so does an inner connection. The worker
 * that owns the connection calls all functions. Other workers may read a session while they hold
 * worker.conns_lock: it is attached, and its strings are replaced, under that lock.
 */
#ifndef SERVER_RESP_SESSION_H
#define SERVER_RESP_SESSION_H

#include <stdbool.h>
#include <stdint.h>

#include "base/atomics.h"
#include "base/buffer.h"
#include "base/key_name.h"
#include "base/slice.h"
#include "proto/resp/parse.h"
#include "server/core/conn.h"
#include "server/exec/uploads.h"
#include "server/push/message.h"
#include "server/settings/redis_ports.h"
#include "server/txn/budget.h"

/* The release of Redis whose replies the server gives. Clients choose their commands by it. */
#define RESP_REDIS_VERSION "7.2.4"

/* Bytes of a client's name, and of other strings that a session keeps. */
#define RESP_NAME_MAX 1024u

struct monitor;
struct program_frame;
struct resp_admin;
struct resp_call;
struct resp_multi;
struct resp_tally;
struct structure;
struct subscriber;

#define RESP_OTHER_CODES 32u

/* server->resp. */
struct resp_server {
	uint64_t sessions; /* atomic: how many clients have had one */

	struct resp_tally *tallies; /* see tally.h */
	uint64_t latency_since;  /* atomic: Unix time of the last LATENCY RESET, in microseconds */
	struct scripts *scripts; /* see script/cache.h */
	struct functions *functions;         /* see function/function.h */
	struct tracking_node *tracking;      /* see tracking.h */
	struct resp_admin *admin;            /* see admin/admin.h */
	struct announcements *announcements; /* see announce.h */
	struct slot_maps *slot_maps;         /* see slots/README.md */
	struct sentinel *sentinel;           /* see sentinel/README.md */
	struct receipts *receipts;           /* see plan/receipt.h */
	char run_id[41];                     /* random hexadecimal digits */

	/* tally.c: further error codes, such as those of scripts. */
	struct resp_error_code {
		uint8_t state; /* atomic */
		char text[31];
	} codes[RESP_OTHER_CODES];
};

/* For stall.c: what a connection had when it last sent or read, and how many checks ago that was. */
struct resp_stall {
	size_t unexecuted, unread;
	uint32_t last_active, seconds;
};

/* Bytes before a staged command, for the front of its step. */
#define RESP_STAGED_FRONT 16u

struct resp_session {
	uint64_t id;      /* 0 for an inner connection */
	uint32_t created; /* on the store's clock */
	uint16_t last_op; /* atomic */
	char *name;       /* NULL: none */

	/* For CLIENT. The strings are NULL if they are empty. */
	char *library, *library_version;
	char *user;           /* a copy of resp_user_name; NULL also for "default" */
	uint32_t queued;      /* atomic: 0 outside MULTI, otherwise 1 + the queued commands */
	uint8_t mutes;        /* see mute.h */
	bool drops_output;    /* a muted command is being executed */
	bool no_evict;        /* atomic */
	bool killed;          /* atomic; any worker sets it */
	uint8_t blocked;      /* atomic: enum blocked_state */
	uint8_t sync_options; /* from REPLCONF: see dump/sync.c */

	struct resp_progress progress; /* of the command at the front of conn.in */
	struct upload upload;          /* of that command; its conn is NULL while it is short */
	struct buffer staged;          /* RESP_STAGED_FRONT and its first bytes, for a plan */
	size_t footprint;              /* the memory that it needs, as far as it is known */
	uint32_t dropped;              /* arguments of a refused command that are yet to come */
	uint32_t cramped_since;        /* when its wait for evictions began, or 0 */
	struct resp_stall stall;
	size_t
	    unread_replies; /* what its plans hold of the budget for transactions while they reply */
	struct txn_share ahead; /* its output, as far as a report has run ahead: see plan/ahead.h */
	uint64_t untracked;     /* see wait.c */

	/* While set, it gets each authorized command without RESP_UNQUEUED. True: it has taken it. */
	bool (*divert)(const struct resp_call *call);
	bool refused;             /* a command was refused since this was cleared */
	struct resp_multi *multi; /* see multi.h */
	bool is_amid_reply; /* the running command writes an element of the reply to EXEC or MGET */

	struct program_frame *frame; /* of the program that replies on this inner connection */
	struct agent *agent;         /* or the agent that does: see sidecar/sidecar.h */
	struct feed *feed;           /* on a sidecar: brings the messages for SUBSCRIBER */

	bool
	    is_repeated; /* the running command has been given up, and will run again under a lock */
	struct structure *draft; /* of an inner connection: see types/transfer.h */
	uint64_t draft_source;   /* the sequence number of the item that DRAFT copies, or 0 */
	uint64_t draft_flushed;  /* store_flushed_key when DRAFT was begun */

	/* See admin/monitor.h. */
	struct monitor *monitor; /* atomic; NULL: the client is not in MONITOR */
	struct buffer unlogged;  /* the lines of the transaction that is running */
	char exec_word[4];       /* EXEC, as the client has spelled it */

	/* See slots/redirect.c. */
	struct moved_slots *moved; /* from malloc; NULL: none */
	bool has_pinged;           /* see may_not_know there */
	bool should_move;          /* see sentinel/minority.c */
	bool follows_roles;        /* see sentinel/role.c */
	bool was_told_master;      /* likewise */
	bool has_unsafe_batch;     /* see convoy/write_convoy.c */
	uint8_t convoy_halvings;   /* likewise */
	uint16_t
	    audited_ahead; /* commands at the front of the input that a write convoy has audited */
	bool was_paused;   /* the next command has waited for the end of a CLIENT PAUSE */

	union {
		struct {
			uint16_t port;     /* enum port_role; PORT_CLIENT for an inner connection */
			uint16_t met_load; /* a command has found the load gate closed */

			/* Channels and patterns. With any, a RESP2 client may send only rows with
			 * RESP_SUBSCRIBED. */
			uint32_t subscriptions;
		};
		uint64_t special; /* 0 for an ordinary client, who pays one comparison for both */
	};
	uint32_t subscribed[PUSH_KINDS];                 /* atomic: the same by enum push_kind */
	struct subscriber *subscriber;                   /* NULL until the first subscription */
	struct sentinel_subscriber *sentinel_subscriber; /* in its place on the sentinel port */

	/* See tracking.h. */
	struct tracker
	    *tracker;      /* NULL: the client neither tracks keys nor receives invalidations */
	uint64_t redirect; /* atomic: a client's id, or 0 */
	uint8_t tracking;  /* atomic: TRACKING_ bits; 0 = off */
	bool is_recipient; /* atomic; any worker sets it: a REDIRECT has named this client */
};

/* Returns C's session, which it makes if necessary. NULL if memory is out. */
struct resp_session *resp_session_of(struct conn *c);

/* Ends all that the client has begun: for RESET, and before the session is freed. */
void resp_session_clear(struct conn *c);

/* C is about to be freed, and is in no list. */
void resp_session_free(struct conn *c);

/* --redis-version, or RESP_REDIS_VERSION. */
const char *resp_reported_version(const struct conn *c);

/* The name of C's user for Redis clients, in which anybody is "default". */
struct slice resp_user_name(const struct conn *c);

/* C's client has logged in or out. */
void resp_session_note_user(struct conn *c);

/* Whether TEXT has only visible ASCII characters. */
bool resp_is_one_word(struct slice text);

/* Whether NAME may be a client's name. If not, replies. */
bool resp_name_is_valid(struct conn *c, struct slice name);

/* Replaces *FIELD, a string of C's session, by a copy of TEXT, or by NULL if TEXT is empty. False,
 * and nothing is changed, if memory is out. */
bool resp_session_set(struct conn *c, char **field, struct slice text);

/* ---------------------------------------------------------------- conn.dialect */

enum {
	RESP_DIALECT_DB_BITS = 0x3f0f, /* the upper byte is the bank: see base/key_name.h */
	RESP_DIALECT_3 = 16,
	RESP_DIALECT_NO_TOUCH = 32,
	RESP_DIALECT_QUIET = 64,    /* a program has issued the command: see program.h */
	RESP_DIALECT_ELEMENT = 128, /* this GET stands for one key of an MGET */
	RESP_DIALECT_BROWSES = 128, /* this TYPE is the key browser's: see resp_exec_type */
	RESP_DIALECT_REMOVES =
	    128, /* in a step that writes: its transaction began with a removal */
};

static inline unsigned
resp_dialect_db(unsigned dialect)
{
	return (dialect >> 8) * KEY_LOW_DATABASES + dialect % KEY_LOW_DATABASES;
}

static inline uint16_t
resp_dialect_of_db(unsigned db)
{
	return (uint16_t)(db / KEY_LOW_DATABASES << 8 | db % KEY_LOW_DATABASES);
}

static inline unsigned
resp_db(const struct conn *c)
{
	return resp_dialect_db(load_relaxed(&c->dialect));
}

static inline bool
resp_is_3(const struct conn *c)
{
	return load_relaxed(&c->dialect) & RESP_DIALECT_3;
}

static inline void
resp_set_dialect(struct conn *c, unsigned db, bool resp3)
{
	ASSERT(db < KEY_DATABASES);
	store_relaxed(&c->dialect,
	    (uint16_t)(resp_dialect_of_db(db) | (resp3 ? RESP_DIALECT_3 : 0) |
		(c->dialect & (RESP_DIALECT_NO_TOUCH | RESP_DIALECT_BROWSES))));
}

/* CLIENT NO-TOUCH: whether C's reads do not count as accesses. */
static inline bool
resp_is_no_touch(const struct conn *c)
{
	return load_relaxed(&c->dialect) & RESP_DIALECT_NO_TOUCH;
}

static inline void
resp_set_no_touch(struct conn *c, bool on)
{
	store_relaxed(&c->dialect,
	    (uint16_t)((c->dialect & ~RESP_DIALECT_NO_TOUCH) | (on ? RESP_DIALECT_NO_TOUCH : 0)));
}

/* ---------------------------------------------------------------- modes */

/* Whether C's client is connected to the cluster port or the replica port. */
static inline bool
resp_is_cluster_client(const struct conn *c)
{
	return c->session->port == PORT_CLUSTER || c->session->port == PORT_REPLICA;
}

/* The mode in HELLO and INFO. */
static inline const char *
resp_mode(const struct conn *c)
{
	if (c->session->port == PORT_SENTINEL)
		return "sentinel";
	return resp_is_cluster_client(c) ? "cluster" : "standalone";
}

/* The reply to CLIENT GETREDIR. */
static inline int64_t
resp_redirect_of(const struct resp_session *s)
{
	return load_relaxed(&s->tracking) != 0 ? (int64_t)load_relaxed(&s->redirect) : -1;
}

/* Whether C is a RESP2 subscriber, whose replies could be taken for messages. */
static inline bool
resp_is_subscriber(const struct conn *c)
{
	return c->session->subscriptions > 0 && !resp_is_3(c);
}

/* Whether a message may be appended to C's output now, because it ends with a whole reply. */
static inline bool
resp_can_push(const struct conn *c)
{
	return (c->state != CONN_REPORT || conn_is_blocked(c)) && c->state != CONN_CLOSING &&
	    !c->session->drops_output && !c->session->is_amid_reply;
}

#endif
