/* server/forward/unavailable.h: what a durable cluster answers for a key that it cannot serve.
 *
 * A cache falls back to any copy, and then to a miss. In a durable cluster a miss means that the key
 * does not exist, so the request fails, and its error names the nodes that must return.
 *
 * Only the worker W calls these functions.
 */
#ifndef SERVER_FORWARD_UNAVAILABLE_H
#define SERVER_FORWARD_UNAVAILABLE_H

#include <stdbool.h>

#include "server/command/outcome.h"

struct worker;

/* Whether these rules apply. A sidecar has no --durable, and learns it from the topology. */
bool unavailable_is_error(const struct worker *w);

/* Whether a request that has met ERROR fails now, because no failover can end its wait. */
bool unavailable_lasts(struct worker *w, struct outcome error);

/* If ERROR says that a primary has not taken a request, returns the error that names the awaited
 * nodes; the names are valid until W's next call. Otherwise returns ERROR. */
struct outcome unavailable_explain(struct worker *w, struct outcome error);

#endif
