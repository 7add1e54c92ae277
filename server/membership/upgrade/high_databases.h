/* server/membership/upgrade/high_databases.h: keeps releases before 0.5.0 and the databases above 15
 * apart, in the way of compat.h.
 *
 * The first command that names such a database needs every member to be new, and sets
 * COMPAT_HIGH_DATABASES. From then on, nodes refuse older peers, sidecars and following regions.
 *
 * Until then, a node with an older sidecar or follower *objects*: it sends its peers COMPAT frames
 * with a flag, each of which counts for a second. An objection that comes too late costs no data,
 * because that node then disconnects the sidecar or follower. Workers call all functions.
 */
#ifndef SERVER_MEMBERSHIP_UPGRADE_HIGH_DATABASES_H
#define SERVER_MEMBERSHIP_UPGRADE_HIGH_DATABASES_H

#include "server/link/link.h"

/* The flag of a COMPAT frame without a state. */
enum { HIGH_DATABASES_OBJECTION = 1 };

link_handler high_databases_on_objection, high_databases_on_use;

/* The hook behind compat_permits_database. */
bool high_databases_ask(struct worker *w, char *why);

/* Returns a node's bits for a SIDECAR_STATUS. */
uint64_t high_databases_status(struct worker *w);

/* Every 20 ms. */
void high_databases_tick(struct worker *w);

#endif
