/* ringctl/commands/survey.h: a group of statistics for `ringctl status`, which a dead node must not delay. */
#ifndef RINGCTL_COMMANDS_SURVEY_H
#define RINGCTL_COMMANDS_SURVEY_H

#include "ringctl/ringctl.h"

struct survey {
	const char *group, *figure; /* see client_group_at */

	/* Both are NULL for a standalone server. */
	const struct topology *t;
	json_t *cluster_stats;

	struct options o;
	unsigned count;
	json_t *answers[TOPOLOGY_NODES_MAX]; /* NULL if the node is down, silent or too old */
};

/* Asks the nodes that are up. The caller has set the first four members, and frees the answers. */
void survey_ask(struct survey *s, const struct options *o);

/* The name of node I; that of a standalone server is --server. */
struct slice survey_name(const struct survey *s, unsigned i);

#endif
