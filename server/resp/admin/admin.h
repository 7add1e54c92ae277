/* server/resp/admin/admin.h: what the rest of the server needs of MONITOR, SAVE, CLIENT PAUSE and
 * CLIENT LIST across nodes. The worker that is named, or that owns the connection or the link, calls
 * the functions.
 */
#ifndef SERVER_RESP_ADMIN_ADMIN_H
#define SERVER_RESP_ADMIN_ADMIN_H

#include <stdbool.h>
#include <stdint.h>

#include "server/forward/survey.h"
#include "server/resp/call.h"

#define ADMIN_WORKERS_MAX 256u

extern const struct survey_topic memory_topic, monitor_topic, monitor_lines_topic, pause_topic,
    save_topic, clients_topic;

/* server->resp->admin. */
struct resp_admin {
	struct config_tuning *tuning;
	struct monitor_log *log;
	uint32_t monitors; /* atomic: this node's clients in MONITOR */
	uint64_t relayed;  /* on a sidecar, for worker 0: its position in LOG */

	/* All atomic; see pause.c. */
	uint64_t pauses;    /* how many have begun */
	uint64_t paused_at; /* when the last one began, as monotonic_ms */
	uint64_t pauser;    /* the id of the client that has begun the last one */
	uint64_t drained
	    [ADMIN_WORKERS_MAX]; /* by worker: the last one for which it had no write under way */
};

static inline struct resp_admin *
admin_of(const struct worker *w)
{
	return w->server->resp->admin;
}

/* NULL if memory is out. */
struct resp_admin *admin_new(void);
void admin_free(struct resp_admin **admin);

/* Whether all nodes run a release that knows CALL. If not, replies. */
bool admin_suits_members(const struct resp_call *call);

/* ---------------------------------------------------------------- loading.c */

/* protocol_ops.waits_for_load. It sets resp_session.met_load, which leads to the next function. */
bool resp_waits_for_load(struct conn *c, struct command *cmd);

/* Whether CALL, which has passed all other checks, may run. If not, replies LOADING. */
bool resp_passes_load_gate(const struct resp_call *call);

/* Whether resp_passes_load_gate is going to refuse CALL. This does not reply. */
bool resp_gets_loading(const struct resp_call *call);

/* ---------------------------------------------------------------- pause.c */

/* protocol_ops.is_paused. */
bool resp_is_paused(struct conn *c, struct command *cmd, bool pauses_all);

/* W was woken. */
void pause_drain(struct worker *w);

/* Begins a wait for the writes under way, after a change of the pause. */
void pause_begin_drain(struct worker *w);

/* Whether the last such wait is over, on all workers and on the node's sidecars. */
bool pause_has_drained(struct worker *w);

/* cluster_hooks.pending_writes. */
enum pending_writes pause_pending_writes(struct worker *w);

/* L, a link to or from a peer, has come up. */
void pause_link_up(struct link *l);

/* ---------------------------------------------------------------- sidecars.c */

/* What this node's sidecars have to do: bits of enum sidecar_order. */
uint64_t admin_status(struct worker *w);

/* The number that sidecars confirm; see sidecar_status.pauses. */
uint64_t admin_pauses(struct worker *w);

/* In each tick of a sidecar's first worker, with those bits of all nodes that answer. */
void admin_follow(struct worker *w, uint64_t status);

/* After that, for the link to each of those nodes. */
void admin_confirm_pause(struct link *l);

/* Whether all sidecars of this node run a release that knows those bits. If not, replies. */
bool admin_suits_sidecars(const struct resp_call *call);

/* The milliseconds that sidecars usually need to follow such a change; 0 if there are none. */
unsigned admin_sidecar_delay(const struct worker *w);

/* Records a sidecar's QUESTION of pause_topic for the dashboards, if it changes the pause. */
void pause_note_question(struct slice question, struct slice user);

#endif
