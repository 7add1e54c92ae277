/* server/keeper/keeper.h: the keeper: a process beside the server that votes with those of other nodes, and says until when the
 * server may answer for its keys (cluster/agreement/agreement.h has the rules).
 *
 * It is a process of its own because the server may crash or stand still: the keeper sees that at once, and tells the others. It is
 * forked before the server takes its memory. The two share a page (page.h) and a socket, over which the server also hands it its
 * connections with other keepers, which have shaken hands on the peer port.
 *
 *	cluster's thread  --KEEPER_LINK, _LIST, _WISH, _READY, ...-->  keeper  <--frames VOTE-->  other keepers
 *	                  <--KEEPER_DIAL, _RELEASE, _FOLLOW-----------------
 */
#ifndef SERVER_KEEPER_KEEPER_H
#define SERVER_KEEPER_KEEPER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "base/slice.h"
#include "cluster/agreement/durable.h"
#include "cluster/agreement/map.h"
#include "server/keeper/etcd.h"
#include "server/keeper/page.h"
#include "server/keeper/seal.h"

/* Stands for the keeper among the workers of a node, in a handshake. */
#define KEEPER_WORKER UINT16_MAX

enum keeper_message_type {
	/* To the keeper. */
	KEEPER_LINK, /* a connection: NODE, INCARNATION and the keys of its frames; the descriptor goes with it */
	KEEPER_LIST, /* TEXT is the topology by which the server goes; FLAG: the cluster can decide what follows */
	KEEPER_WISH, /* TEXT is a topology that is to be the next one */
	KEEPER_JOB, /* TEXT is a topology that a job is to end with; none: the job of EPOCH is to end. FLAG: see agreement_begin_job */
	KEEPER_WHOLE, /* the server has all that the topology of EPOCH gives it */
	KEEPER_READY, /* the server has all items of its keys, by the topology of EPOCH */
	KEEPER_LEAVE, /* the server is about to end: others are to own its keys, and with FLAG its vote */
	KEEPER_RELEASED, /* no thread answers any more for what the map with DIGEST takes from this node */
	KEEPER_UNLINK,     /* close the connection with NODE: the outgoing one if FLAG is set */
	KEEPER_WAIT_AGAIN, /* see agreement_wait_again */
	KEEPER_UNFIT,      /* NODE: see durable_report_unfit */
	KEEPER_ADVANCE,    /* NODE: see agreement_peer_advances */
	KEEPER_FORCE,      /* TEXT is the request of forced_map_decide */

	/* To the server. */
	KEEPER_DIAL, /* there is no connection to the keeper of NODE; there have been COUNT ones */
	KEEPER_RELEASE, /* give up the keys that the topology TEXT, whose map has DIGEST, takes */
	KEEPER_FOLLOW, /* go by the topology TEXT, behind which the goal of JOB stands; FLAG: this node has lost its keys, or has none yet, and may get them */
	KEEPER_SKIP, /* the topology TEXT was decided, but the server will go straight to a later one */
};

/* Why a node is not a primary, as far as this keeper has heard. For the log only. */
enum failover_cause {
	CAUSE_UNKNOWN,
	CAUSE_DRAINED,
	CAUSE_JOB,
	CAUSE_SHUTDOWN,
	CAUSE_EXITED,
	CAUSE_SILENT,
};

struct keeper_message {
	uint32_t type; /* enum keeper_message_type */
	bool flag;
	uint32_t count;
	uint64_t node, incarnation, key_out, key_in;
	uint64_t epoch, digest;
	struct map_set nodes; /* FOLLOW: those whose last process was of release 0.3.0 or later */
	/* FOLLOW, if the map ends the votes: the nodes that still wait for their keys. */
	struct map_set waiting;
	/* FOLLOW: of the map. INCARNATION is the one that the map names for this node. */
	uint64_t history;
	uint64_t job;       /* the id of the last one */
	uint32_t job_state; /* enum map_job_state */
	/* FOLLOW, by node index: enum failover_cause, and the time from a failed node's last message to
	 * the decision. */
	uint8_t causes[TOPOLOGY_NODES_MAX];
	uint16_t silent_ms[TOPOLOGY_NODES_MAX];
	bool sealed; /* LINK: nodes speak TLS, and these are the keys of seal.h */
	unsigned char seal_out[SEAL_KEY], seal_in[SEAL_KEY];
	uint32_t goal;   /* so many of the bytes of TEXT are the goal of the job */
	uint32_t length; /* of TEXT */
	char text[TOPOLOGY_TEXT_MAX + MAP_GOAL_MAX];
};

#define KEEPER_MESSAGE_HEAD offsetof(struct keeper_message, text)

struct keeper_options {
	uint64_t node, incarnation;
	uint64_t identity;     /* see struct authority */
	uint64_t lease;        /* nanoseconds */
	uint64_t recover_wait; /* nanoseconds; see struct agreement_options */
	uint64_t save_wait;    /* the same */
	uint64_t grace;        /* the same */
	bool logs;             /* the same */
	bool witness;          /* the node votes, and holds no items */
	enum durable_option durable;
	const char *state_dir; /* where the file of the voter is; NULL = it lives in memory */
	const struct etcd_options
	    *etcd;         /* the authority outside of the cluster; NULL = nodes vote */
	struct slice list; /* the first topology, as text */
	bool configured;   /* LIST is that of --peers, and was not fetched by --join */
	bool scales;       /* see vote_file_open */
	bool confined;     /* see base/confine.h */
	bool
	    to_syslog; /* where the server logs, too: as a daemon, which may not hold the terminal that started it */
};

/* What the server has of its keeper. */
struct keeper {
	struct keeper_page *page;
	int fd;    /* the socket */
	pid_t pid; /* of the keeper; 0 = it is the parent of the server */

	/* Atomic; the cluster thread sets them (server/membership/epochs/supervise.h). */
	bool down;   /* the keeper has exited or is hung */
	bool failed; /* the server is stopping for that reason */
};

/* Starts the keeper. The caller is the only thread of its process, and returns from this as the server: where it was the first
 * process of a container, whose end would end all others, the keeper stays that, and passes on signals and exit status. False
 * where the system has no process, memory or descriptors left. */
bool keeper_start(struct keeper *k, const struct keeper_options *options);

/* Ends the connection with the keeper, which tells the others that this node answers no more, and ends. */
void keeper_stop(struct keeper *k);

/* Sends M to the keeper, with the descriptor FD unless that is -1. False where it takes no message: the caller says it again. */
bool keeper_tell(const struct keeper *k, const struct keeper_message *m, int fd);

/* Receives the next message of the keeper; false where there is none. ENDED tells whether there is no keeper any more. */
bool keeper_hear(const struct keeper *k, struct keeper_message *m, bool *ended);

/* The worker with this number, which is the calling thread, lives from now on; and it lives still. */
void keeper_guard(struct keeper_page *p, uint32_t worker);
static inline void
keeper_beat(struct keeper_page *p, uint32_t worker)
{
	bump_relaxed(&p->beats[worker], 1);
}

#endif
