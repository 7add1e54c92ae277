/* server/membership/status/own_facts.h: what a member or a sidecar knows of the cluster without
 * asking, for server/stats/checkup.h. The worker that is named calls the functions. */
#ifndef SERVER_MEMBERSHIP_STATUS_OWN_FACTS_H
#define SERVER_MEMBERSHIP_STATUS_OWN_FACTS_H

#include "server/replicate/replicate.h"

struct cluster_worker;
struct facts;
struct link;
struct worker;

/* See cluster_hooks.facts. */
struct facts *own_facts_new(struct worker *w, unsigned *self);

/* Nodes with users files send each other a FRAME_STATS with this text and the digest, which has no
 * reply. Worker 0 does so from its tick. The receiver returns false if DIGEST is malformed. */
#define OWN_FACTS_USERS "users_digest "
void own_facts_tick(struct worker *w);
bool own_facts_on_users(struct link *l, struct slice digest);

/* The highest lag of any replica, and the age of the oldest resync that is due. */
struct replicate_stats own_facts_worst_lag(const struct cluster_worker *cw);

#endif
