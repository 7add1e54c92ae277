/* server/users/impl.h: what the files of this module share. All times are those of logins_clock. */
#ifndef SERVER_USERS_IMPL_H
#define SERVER_USERS_IMPL_H

#include "server/core/logins.h"
#include "server/core/report.h"
#include "server/core/server.h"
#include "server/core/worker.h"
#include "server/link/cluster.h"
#include "server/pools/saver.h"
#include "server/settings/settings.h"
#include "server/users/record.h"
#include "server/users/users.h"

#define USERS_LEASE_MS UINT64_C(3000) /* users are current for so long after a probe was sent */
#define USERS_PROBE_MS UINT64_C(500)
#define USERS_TEXTS    4u /* two of the own state, and two of a peer's */

#define USERS_STOPPING "the server is shutting down"

/* The flags of a USERS frame. Nodes know a text by its digest, and sidecars by its last edit. */
enum users_message {
	/* To the node that has accepted the link. */
	USERS_REPORT,
	USERS_PROBE, /* the id is the sender's clock; the body is the last edit that it uses */
	USERS_FETCH, /* the id is a text */

	/* Back, with the same id. */
	USERS_ANSWER,
	USERS_PIECE,
	USERS_NO_TEXT,
	USERS_NEWS, /* asks a sidecar for a probe */
};

/* A client's edit, which CONN owns; or that of the operator at LINK, which ends with the link. */
struct users_request {
	struct conn_report report;
	struct worker *worker;
	struct conn *conn;
	users_replier *reply;
	struct link *link;
	uint64_t frame_id;
	TAILQ_ENTRY(users_request) entry;

	enum { USERS_QUEUED, USERS_DECIDED, USERS_FINISHED } state;
	struct slice edit;
	char actor[USER_TEXT_MAX + 1]; /* who has sent it */
	uint64_t id;
	uint64_t written; /* the lowest version that an attempt has written; 0 = none */
	unsigned removed; /* users, by the last such attempt */
	uint64_t since, unblocked_at;
	struct pools_ballot ballot; /* that has decided it */
	uint64_t saved_at;          /* when a majority had saved that; 0 = not yet */
	struct users_outcome outcome;
	max_align_t bytes[]; /* for REPLY, and then those of EDIT */
};

/* This node's attempt to get through steps 1 and 2 of record.h. */
struct users_round {
	enum { USERS_IDLE, USERS_PROMISING, USERS_ACCEPTING } step;
	struct pools_ballot ballot;
	struct users_request *request; /* that it has written; may be NULL */
	unsigned conflicts;            /* in a row */
	uint64_t not_before;
};

struct users_peer {
	uint64_t id, used_at;
	struct users_report report;
	uint64_t incarnation; /* of the process that has sent REPORT; 0 = none */
	struct users_answer answer;
	uint64_t asked_at;   /* for ANSWER; 0 = there is none */
	uint64_t heard_at;   /* the same for the last answer that this node has caught up with */
	uint64_t vouched_at; /* and for the last such answer of a voter */
	uint64_t down_at;    /* see cluster_users_note_down */
};

struct users_text {
	uint64_t digest, serial;
	struct buffer bytes;
};

struct users_fetch {
	uint64_t node, id;
	uint64_t version;  /* on a sidecar */
	uint64_t deadline; /* 0 = there is no fetch */
	struct buffer bytes;
};

struct cluster_users {
	/* Constant while there are workers. */
	struct server *server;
	uint64_t node, started_at;
	char path[PATH_MAX];

	/* Atomic, and changed with the lock. They let an idle worker skip it. */
	bool is_due;      /* worker 0 has something to do */
	unsigned waiting; /* the length of REQUESTS */
	uint64_t next_probe;
	uint64_t last_edit; /* of the users in effect */

	struct lock lock;                  /* guards the rest */
	bool is_running;                   /* workers can be woken */
	uint64_t version;                  /* of the users in effect */
	const struct user_list *own_users; /* see logins_take_own */
	uint64_t seed_at_change;           /* own.seed when the users in effect last changed */
	struct users_fetch fetch;
	struct users_peer peers[TOPOLOGY_NODES_MAX];

	/* Only on a node. */
	struct users_report own;
	uint64_t changed_at;    /* of own.state */
	uint64_t first_renewal; /* when users_renew first ran */
	unsigned members;       /* see struct users_file */
	bool is_trusted;        /* by `users trust`, until a read quorum answers */
	bool must_send, must_save, has_disk_failed, has_install_failed;
	unsigned sidecars, current_sidecars; /* that follow this node; that have LAST_EDIT */
	LIST_HEAD(, attachment) followers;   /* those sidecars */
	struct users_text texts[USERS_TEXTS];
	TAILQ_HEAD(, users_request) requests;
	struct users_round round;
	char logged_obstacle[USERS_ERROR_MAX];
	struct pools_saver saver;
};

/* ---------------------------------------------------------------- without the lock */

/* Chooses the file, and loads it. On failure, logs why and returns false. */
bool users_load(struct cluster_users *u);

/* For struct users_hooks. */
void users_command(struct conn *c, const struct command *cmd);
bool users_is_editing(const struct conn *c);

/* ---------------------------------------------------------------- with the lock: users.c, file.c */

/* Has worker 0 look at the state. */
void users_wake(struct cluster_users *u);

/* Saves and sends own.state. */
void users_state_changed(struct cluster_users *u);
void users_save(struct cluster_users *u);

/* Puts TEXT into effect. On failure, logs why and returns false. */
bool users_install(
    struct cluster_users *u, struct slice text, uint64_t version, uint64_t last_edit);

/* Does so with the agreed record, if that is new. Returns whether it is in effect. */
bool users_install_agreed(struct cluster_users *u);

/* ---------------------------------------------------------------- texts.c */

bool users_has_text(const struct cluster_users *u, uint64_t digest);

/* The text must exist, as those of own.state do. It is valid until the next one is added. */
struct slice users_text(const struct cluster_users *u, uint64_t digest);

/* Takes over BYTES, and returns their digest. */
uint64_t users_add_text(struct cluster_users *u, struct buffer *bytes);

/* Asks the node of L for the text ID. False if another fetch is under way. */
bool users_fetch(struct cluster_users *u, struct link *l, uint64_t id);
void users_send_text(struct link *l, uint64_t id, struct slice text);

/* Takes a PIECE or NO_TEXT. After the last piece, the text is in fetch.bytes. */
enum users_piece users_on_piece(
    struct cluster_users *u, const struct link *l, const struct frame *frame);

/* ---------------------------------------------------------------- peers.c */

/* Returns what is known of NODE, which may be nothing yet. */
struct users_peer *users_peer(struct cluster_users *u, uint64_t node);

/* The last report of NODE, which may be this node. NULL if its present process has sent none. */
const struct users_report *users_report_of(const struct cluster_users *u, uint64_t node);

/* Writes a USERS frame, and frees BODY. False if L has no room. */
bool users_write(struct link *l, enum users_message message, uint64_t id, struct buffer *body);

/* Probes the node of the outgoing link L, which may be NULL or down. */
void users_probe(struct cluster_users *u, struct link *l);

/* Worker 0: merges the states of the peers; sends the own report to them. */
void users_catch_up(struct cluster_users *u, struct worker *w);
void users_send(struct cluster_users *u, struct worker *w);

/* ---------------------------------------------------------------- lease.c */

static inline uint64_t
users_lease(const struct cluster_users *u)
{
	return logins_lease(u->server->logins);
}

/* Extends the lease as far as the answers allow. */
void users_renew(struct cluster_users *u, struct worker *w);

/* ---------------------------------------------------------------- propose.c, commands.c */

/* Worker 0: advances the round and the requests. */
void users_propose(struct cluster_users *u, struct worker *w);

/* Ends R with USERS_FAILED or, if it may still take effect, with USERS_UNKNOWN. */
void users_give_up(struct cluster_users *u, struct users_request *r, const char *why);

/* Resumes the connections of W whose requests are finished, and answers such operators. */
void users_resume_clients(struct cluster_users *u, struct worker *w);

/* Records R, which has changed the users, for the dashboards. */
void users_note_action(const struct users_request *r);

/* Ends the requests of the operator at L. */
void users_forget_operator(struct cluster_users *u, const struct link *l);

/* ---------------------------------------------------------------- sidecars.c */

/* At a node: the sidecar of L uses LAST_EDIT; it asks for the users of LAST_EDIT; it has gone. */
void users_note_sidecar(struct cluster_users *u, struct link *l, uint64_t last_edit);
void users_serve_sidecar(struct cluster_users *u, struct link *l, uint64_t last_edit);
void users_forget_sidecar(struct cluster_users *u, struct link *l);

/* At a sidecar: the node of L has answered; the fetch is complete. */
void users_follow(struct cluster_users *u, struct link *l, const struct users_peer *node);
void users_take_fetched(struct cluster_users *u);

#endif
