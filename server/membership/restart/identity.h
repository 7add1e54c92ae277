/* server/membership/restart/identity.h: keeps a durable node away from clusters with another
 * identity (cluster/identity.h).
 *
 *	the node learns the number from      and is bound to it
 *
 *	its journal's note                   at once
 *	its voter's file, without a note     at once
 *	the voters' map                      when that is durable, and no member predates 0.5.0
 *	a peer, if it has none of these      if the peer is, so that it links no two clusters
 *	chance, in a durable cluster of one  while it has items
 *
 * Nodes that conflict get no link, so neither hears a vote, a flush or a position of the other. That
 * alone protects the items. A node that is outnumbered also exits, if possible before it has loaded
 * its journal. A minority of strangers never stops a node.
 *
 * cl->identity has the number for the journal and the statistics.
 */
#ifndef SERVER_MEMBERSHIP_RESTART_IDENTITY_H
#define SERVER_MEMBERSHIP_RESTART_IDENTITY_H

#include "cluster/identity.h"

struct cluster;
struct membership_thread;
struct session;
struct settings;
struct topology;

struct own_identity {
	uint64_t number;
	bool is_binding;
	bool is_voted; /* NUMBER is that of the last map that the node has followed */
	bool has_advised;
};

/* ---------------------------------------------------------------- the main thread */

/* Asks the running nodes of MEMBERS, before the keeper starts. If they outnumber this node, logs the
 * remedy, and returns false with the reason in ERROR. */
bool identity_vet(const struct cluster *cl, const struct settings *s,
    const struct topology *members, char *error);

/* Logs how to bring a cluster back to its directories. */
void identity_advise(const struct settings *s);

/* Begins with cl->identity, which comes from the node's files. */
void identity_init(struct membership_thread *t);

/* ---------------------------------------------------------------- the cluster thread */

struct identity_claim identity_of_node(const struct cluster *cl);

/* Whether this node must not be linked to a peer with THEIRS. */
bool identity_is_foreign(const struct cluster *cl, const struct identity_claim *theirs);

/* A peer that is not foreign is about to be linked. */
void identity_on_peer(struct membership_thread *t, const struct identity_claim *theirs);

/* S has ended with REFUSAL_IDENTITY, which known.h has recorded. The server may begin to exit. */
void identity_on_refusal(struct membership_thread *t, const struct session *s);

/* The node is about to follow a map with HISTORY and TOP. */
void identity_on_map(struct membership_thread *t, uint64_t history, const struct topology *top);

/* Every 20 ms, before the journal's note is written. */
void identity_tick(struct membership_thread *t);

#endif
