/* ringctl/init/instructions.h: what the user has to run after `init`, which contacts no machine.
 *
 * The result gets "steps", which must be taken in order, and "hints". Each of them has a "text",
 * and "commands" for a shell in the working directory. */
#ifndef RINGCTL_INIT_INSTRUCTIONS_H
#define RINGCTL_INIT_INSTRUCTIONS_H

#include "ringctl/init/setup.h"

struct instructions {
	json_t *result;
	const struct cluster_setup *setup;
	const char *directory; /* as the user wrote it */
	const char *absolute;  /* the same directory */
	bool is_remembered;    /* ringctl reaches this cluster without --config */
};

/* These are about the selected nodes. */
void instruct_start(const struct instructions *in, const char *url);
void instruct_add(const struct instructions *in);
void instruct_remove(const struct instructions *in);
void instruct_renew(const struct instructions *in, bool all);

/* Follows a change of the nodes, which the setup must have by now. */
void instruct_addresses(const struct instructions *in);

void instructions_print(json_t *result);

#endif
