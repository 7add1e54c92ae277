/* ringctl/commands/flash.h: what `status` shows of --flash. */
#ifndef RINGCTL_COMMANDS_FLASH_H
#define RINGCTL_COMMANDS_FLASH_H

#include "ringctl/ringctl.h"

/* Adds "flash" to NODE, an entry of the result of `status`, if it has a flash file. STATS are those
 * of `stats cluster`, or with an empty NAME those of `stats flash`. */
void status_add_flash(json_t *node, json_t *stats, struct slice name);

/* Adds a trouble to STATUS for each failed disk. Such a node has all that a restart or a membership
 * change needs, so the commands that wait for a healthy cluster do not see this trouble. */
void status_judge_flash(json_t *status);

void status_print_flash(json_t *status);

#endif
