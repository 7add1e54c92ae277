/* ringctl/restore/plan.h: what `restore --replace` would delete, and whether it can then restore all
 * of its input. Making a plan reads the input and the target once, and changes nothing. */
#ifndef RINGCTL_RESTORE_PLAN_H
#define RINGCTL_RESTORE_PLAN_H

#include "ringctl/fleet.h"
#include "ringctl/restore/input.h"
#include "ringctl/skips.h"

struct plan {
	json_t *refusal; /* why the restore must not begin, or NULL */
	json_t *report;  /* the member "replace" of the result */

	uint64_t keys; /* to delete; an estimate without CAN_LIST */
	bool can_list, flushes;
	bool changes_libraries;
	uint64_t unsupported; /* items of the input */
	struct buffer
	    redis_name; /* of a Redis item in the input's highest database; may be empty */
};

/* Dies if the input is damaged or the target cannot be read. Keys that cannot be restored go to
 * SKIPS, and in a dry run also those that have expired. */
void plan_init(struct plan *plan, struct input *in, const struct fleet *fleet, struct skips *skips);
void plan_fini(struct plan *p);

#endif
