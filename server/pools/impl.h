/* server/pools/impl.h: what the files of this module share. */
#ifndef SERVER_POOLS_IMPL_H
#define SERVER_POOLS_IMPL_H

#include "server/core/report.h"
#include "server/core/server.h"
#include "server/core/worker.h"
#include "server/link/cluster.h"
#include "server/pools/change.h"
#include "server/pools/pools.h"
#include "server/pools/saver.h"

#define POOLS_REPLY_SIZE (OVERRIDE_CHANGE_SIZE + 64u)

#define POOLS_WHY_SIZE (POOLS_OBJECTION_SIZE + 128u)

#define POOLS_STOPPING "the server is shutting down"

enum pools_action { POOLS_SET, POOLS_REMOVE, POOLS_DECLARE, POOLS_OVERRIDE, POOLS_REHEARSE };
enum pools_result { POOLS_DONE, POOLS_INVALID, POOLS_FAILED };

/* A change that waits for its turn, or for the other nodes. */
struct pools_change {
	enum pools_action action;
	struct slice text; /* for quota_table_set, quota_table_remove or overrides_change */
	uint64_t since;    /* monotonic_ms */
	unsigned attempts;
	enum pools_result result; /* once it is not pending */
	bool is_pending, is_from_operator;
	bool was_written; /* an attempt has reached step 2, and so may have taken effect */
	char reply[POOLS_REPLY_SIZE]; /* once it is not pending: a line without its end */
};

static inline bool
pools_changes_settings(const struct pools_change *c)
{
	return c->action == POOLS_OVERRIDE || c->action == POOLS_REHEARSE;
}

/* A client's command, which CONN owns; or that of the operator at LINK, which ends with the link. */
struct pools_request {
	struct conn_report report;
	struct conn *conn;
	pools_replier *reply; /* NULL: CONN gets a line of the text protocol */
	struct link *link;
	uint64_t id; /* of the operator's frame */
	struct worker *worker;
	struct pools_change change;
	TAILQ_ENTRY(pools_request) entry;
	char text[];
};

/* This node's attempt to make one change: see record.h for the steps. */
struct pools_round {
	struct pools_change *change; /* NULL: there is none */
	struct pools_ballot ballot;
	bool has_written;
	uint64_t since;      /* monotonic_ms at the start of the step */
	uint64_t not_before; /* of the next round, after a conflict */
};

struct pools_peer {
	uint64_t id;
	uint64_t heard; /* monotonic_ms */
	struct pools_vote vote;
};

struct pools_file {
	char *path; /* constant; NULL if the node has no place for it */
	char *settings_path;
	bool has_settings; /* that file is needed, even for an empty table */
	struct pools_saver saver;
	bool is_due; /* the file is out of date */
	bool has_failed;
};

struct pools {
	/* Constant while there are workers. */
	struct server *server;
	struct store *store;
	const struct settings *settings;
	struct overrides_hooks hooks;
	uint64_t node;

	bool is_used;     /* atomic. Until it is set, workers do nothing here and send no frames. */
	unsigned waiting; /* atomic: the length of REQUESTS */
	bool needs_0_4;   /* atomic: see pools_need_0_4 */
	bool needs_0_5;   /* atomic: see pools_need_0_5 */
	bool has_refused; /* atomic: see pools_have_refused */

	struct lock lock; /* guards the rest */
	struct pools_state state;
	struct quota_table options;      /* this node's --pool */
	struct quota_table applied;      /* the same, when it was last merged into the record */
	struct pools_change declaration; /* merges OPTIONS */
	bool is_provisional;             /* the store has OPTIONS before the nodes have agreed */
	bool is_blocked;                 /* the log has said what keeps the options out of effect */
	char sharing_fault[POOLS_WHY_SIZE]; /* the last that the log has shown; empty if none */
	uint64_t reviewed;                  /* monotonic_ms of the last search for one */
	bool must_install, must_send, is_stopping;
	TAILQ_HEAD(, pools_request) requests;
	struct pools_round round;
	struct pools_file file;
	struct pools_peer peers[TOPOLOGY_NODES_MAX];
};

/* ---------------------------------------------------------------- without the lock */

void pools_command(struct conn *c, const struct command *cmd);
link_handler pools_on_operator;

/* Chooses the file, and loads it if it exists. False if memory is out. */
bool pools_file_init(struct pools *p);
void pools_file_fini(struct pools *p);

/* Returns the microseconds since 1970. */
uint64_t pools_wall_clock(void);

/* ---------------------------------------------------------------- with the lock */

/* Has worker 0, which proposes and sends, look at the state. */
void pools_wake(struct pools *p);

/* Installs, saves and sends the record. */
void pools_record_changed(struct pools *p);

/* Has the owner apply the settings, and then does the same. */
void pools_settings_changed(struct pools *p);

/* Puts this node's objection to the proposal into its vote. */
void pools_judge(struct pools *p);

/* Puts this node's pools with values on flash into its vote. */
void pools_note_flash(struct pools *p);

/* Has the file's thread save the record and APPLIED, and then raise state.vote.saved. */
void pools_file_save(struct pools *p);

/* Worker 0: advances the pending changes; sends the state to all peers. */
void pools_propose(struct pools *p, struct worker *w);
void pools_send(struct pools *p, struct worker *w);

/* Ends the pending change C. WHY is empty with POOLS_DONE. */
void pools_finish(
    struct pools *p, struct pools_change *c, enum pools_result result, const char *why);

/* Whether all members can share the pools of NEXT that the record does not share yet. */
bool pools_may_share(
    const struct pools *p, const struct worker *w, const struct quota_table *next, char *why);

/* Worker 0: logs, once, why the shared pools of the record cannot work. */
void pools_review_sharing(struct pools *p, const struct worker *w);

/* Whether this node may take TABLE from a peer. If not, the server begins to exit. */
bool pools_can_run_with(struct pools *p, const struct quota_table *table);

/* Returns the last vote of the node ID, which may be this node, or NULL. */
const struct pools_vote *pools_vote_of(const struct pools *p, uint64_t id);

/* Resumes the connections of W whose requests have their reply, and answers such operators. */
void pools_resume_clients(struct pools *p, struct worker *w);

#endif
