/* ringctl/commands/holders.h: the part of `ringctl hotkeys` that shows the near caches of nodes and
 * sidecars. The primaries report on them, because ringctl cannot reach a sidecar. */
#ifndef RINGCTL_COMMANDS_HOLDERS_H
#define RINGCTL_COMMANDS_HOLDERS_H

#include "ringctl/ringctl.h"

/* Asks the nodes that have given ANSWERS for `stats holders`, so that a hung node costs no second
 * timeout. Returns the sums and a list of the holders. */
json_t *holders_ask(const struct answers *answers);

/* Prints that result; nothing if no key has been cached. */
void holders_print(json_t *result);

#endif
