/* server/membership/status/own_facts.h: what a member or a sidecar knows of the cluster without
 * asking, for server/stats/checkup.h. The worker that is named calls the functions. */
#ifndef SERVER_MEMBERSHIP_STATUS_OWN_FACTS_H
#define SERVER_MEMBERSHIP_STATUS_OWN_FACTS_H

#include "server/replicate/replicate.h"

struct cluster_worker;
struct facts;
struct worker;

/* See cluster_hooks.facts. */
struct facts *own_facts_new(struct worker *w, unsigned *self);

/* The highest lag of any replica, and the age of the oldest resync that is due. */
struct replicate_stats own_facts_worst_lag(const struct cluster_worker *cw);

#endif
