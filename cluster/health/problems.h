/* cluster/health/problems.h: the diagnosis in words and as JSON. A *problem* is one cause, with all
 * nodes that have it. */
#ifndef CLUSTER_HEALTH_PROBLEMS_H
#define CLUSTER_HEALTH_PROBLEMS_H

#include "base/buffer.h"
#include "base/json.h"
#include "cluster/health/facts.h"

/* No text ends with a period. If memory is out, the texts are cut short. */
struct problem {
	enum cause cause;
	unsigned count;
	uint16_t nodes[TOPOLOGY_NODES_MAX + 1]; /* indexes in struct facts */
	struct buffer summary;                  /* "a and b are out of memory" */
	struct buffer detail;                   /* what that means for requests */
	struct buffer advice;
};

/* CAUSE is among facts_causes(F). */
void problem_init(struct problem *p, const struct facts *f, enum cause cause);
void problem_fini(struct problem *p);

/* Writes the members "problems", "capacity" and "loss" of server/http/openapi.json. */
void problems_write_json(struct json *j, const struct facts *f);

#endif
