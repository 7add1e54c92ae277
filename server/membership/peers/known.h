/* server/membership/peers/known.h: what came of the last handshake with each node, and what the log has said of it. A
 * change is logged once, on both sides, and not with every try. Only the cluster's thread calls these.
 */
#ifndef SERVER_MEMBERSHIP_PEERS_KNOWN_H
#define SERVER_MEMBERSHIP_PEERS_KNOWN_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/queue.h>

#include "server/membership/peers/notice.h"

struct cluster;
struct session;

/* Hosts that are remembered for having been refused without naming a node. */
#define KNOWN_SENDERS 16u

/* Beside a refusal: how else an attempt to meet a node can end. */
#define KNOWN_UNREACHABLE REFUSALS
#define KNOWN_TIMED_OUT                                                                            \
	(REFUSALS + 1) /* it accepted the connection, and did not finish the handshake */
#define KNOWN_DROPPED    (REFUSALS + 2) /* it accepted the connection, and closed it */
#define KNOWN_NO_TLS     (REFUSALS + 3) /* the TLS handshake failed */
#define KNOWN_NO_ADDRESS (REFUSALS + 4) /* its host name cannot be resolved */

enum known_release { KNOWN_NO_RELEASE, KNOWN_OLD_RELEASE, KNOWN_NEW_RELEASE };

struct known_node {
	uint64_t node_id;
	bool met;            /* a handshake has succeeded since this process started */
	bool has_dialed;     /* the node has connected to this process */
	bool warned;         /* the log has warned that it stays down */
	bool lacks_identity; /* see struct handshake */
	bool has_keeper;     /* as of its last handshake */
	uint8_t outcome;     /* of the last attempt: enum refusal, or one of those above */
	uint8_t release;     /* enum known_release */
	uint32_t version;  /* of the frames that it knew when it last proved itself; 0 = not yet */
	uint32_t accepted; /* its accepted_version when it was last admitted, which can be higher */
	uint32_t replaced; /* so many times since this process started */
	uint64_t replaced_at; /* the last time, as monotonic_ms */
	uint64_t epoch;       /* the highest that the node has told of its topology */
	const char *mismatch; /* see known_mismatch */
	struct notice notice;
	TAILQ_ENTRY(known_node) entry;
};

struct unknown_sender {
	char host[48];
	uint8_t refusal;
	uint64_t logged; /* as monotonic_ms; 0 = this place is free */
};

struct known {
	const struct cluster *cluster;
	uint64_t epoch;         /* the highest of which another node has a topology */
	uint64_t begun;         /* as monotonic_ms */
	uint64_t tls_failed_at; /* when TLS last made an accepted connection fail; 0 = never */
	TAILQ_HEAD(, known_node) nodes;
	struct unknown_sender senders[KNOWN_SENDERS];
};

void known_init(struct known *k, const struct cluster *cluster);
void known_fini(struct known *k);

/* An attempt to meet the node has ended: with REFUSAL_NONE; or a refusal, which S tells more about; or one of those above,
 * where S may be NULL. */
void known_outcome(struct known *k, uint64_t node_id, const struct session *s, unsigned outcome);

/* Whether the node's last handshake showed another identity, or a release that knows none. */
bool known_is_foreign(const struct known *k, uint64_t node_id);
bool known_lacks_identity(const struct known *k, uint64_t node_id);

/* A worker has lost its link to the node, which may still be there. */
void known_link_lost(struct known *k, uint64_t node_id);

/* Time has passed: tells the log of nodes that are still away. */
void known_tick(struct known *k);

/* The other end of S was refused before it proved which node it is. */
void known_refused_unknown(struct known *k, const struct session *s);

/* If the node is up and its configuration does not match this node's, returns a phrase such as "has
 * a different secret". Otherwise returns NULL. */
const char *known_mismatch(const struct known *k, uint64_t node_id);

/* Whether this process is too young to tell if the node is down or rejects it. */
bool known_is_undecided(const struct known *k, uint64_t node_id);

/* Whether the last handshake with the node has failed. */
bool known_is_failing(const struct known *k, uint64_t node_id);

/* Whether it has failed because nobody answers at the node's address, and not for want of an address. */
bool known_is_unreachable(const struct known *k, uint64_t node_id);

/* Whether the last handshake with the node has succeeded, and no link to it was lost since. */
bool known_is_there(const struct known *k, uint64_t node_id);

/* Whether the node knew no frames of VERSION when it last proved that it knows the secret. */
bool known_is_older(const struct known *k, uint64_t node_id, uint32_t version);

/* Whether it knew them. */
bool known_speaks(const struct known *k, uint64_t node_id, uint32_t version);

/* Whether the node accepted frames of VERSION, which may exceed FRAME_VERSION_MAX, when it was last admitted. */
bool known_accepts(const struct known *k, uint64_t node_id, uint32_t version);

/* Whether the node runs with automatic failover. Unlike its version, this does not depend on this node. */
bool known_has_keeper(const struct known *k, uint64_t node_id);

/* Whether the node ran a release before 0.3.0 when it was last admitted, if it ever was. */
enum known_release known_release(const struct known *k, uint64_t node_id);

/* Whether the node has been away for AFTER milliseconds, and is to be replaced (replace.h). Once it was, that takes twice as
 * long each time: a node that others reach and this one does not would come and go for ever. */
bool known_is_overdue(const struct known *k, uint64_t node_id, uint64_t after);

/* The node is replaced. */
void known_replaced(struct known *k, uint64_t node_id);

/* For how many milliseconds the node has been away; 0 where it is there, or nobody has tried to reach it. */
uint64_t known_away(const struct known *k, uint64_t node_id);

/* The node has told that its topology is of EPOCH. */
void known_told(struct known *k, uint64_t node_id, uint64_t epoch);

/* Whether the node is there, as far as this one can tell, and has not told that it has the topology of EPOCH or a later one. */
bool known_lags(const struct known *k, uint64_t node_id, uint64_t epoch);

/* Another node has a topology of EPOCH. */
void known_epoch(struct known *k, uint64_t epoch);

/* Whether a handshake with the node has succeeded since this process started. */
bool known_has_met(const struct known *k, uint64_t node_id);

/* Whether the node has connected to this process. */
bool known_has_dialed(const struct known *k, uint64_t node_id);

/* Whether a handshake with any node has succeeded. */
bool known_has_met_any(const struct known *k);

/* Whether a handshake with every other node of the topology has succeeded, and none of them has a newer topology. */
bool known_has_met_all(const struct known *k);

#endif
