/* ringctl/export/commands.h: rebuilds a structure with ordinary Redis commands, in place of RESTORE.
 *
 * A command carries at most about 1 MiB, or one member, so that none stalls the target. The commands
 * cannot set the times at which a stream's consumers were seen.
 */
#ifndef RINGCTL_EXPORT_COMMANDS_H
#define RINGCTL_EXPORT_COMMANDS_H

#include "ringctl/export/export.h"

/* Receives a command, whose words last until it returns. */
typedef void command_emit(void *context, const struct slice *words, size_t count);

/* Emits the commands that make ITEM, without its expiry, under a key that does not exist. ITEM has
 * been converted for RELEASE. An XCLAIM returns an empty array if its message has been deleted:
 * no command can make such a pending entry. */
void commands_rebuild(
    const struct walk_item *item, struct release release, command_emit *emit, void *context);

#endif
