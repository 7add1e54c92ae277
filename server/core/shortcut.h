/* server/core/shortcut.h: asks whether a shortcut of tbl/shortcuts.h may be taken.
 *
 * In a build with --enable-debug-commands, RINGCACHED_WITHOUT_SHORTCUT=NAME turns one shortcut off.
 * In other builds, the answer is a constant.
 */
#ifndef SERVER_CORE_SHORTCUT_H
#define SERVER_CORE_SHORTCUT_H

#include <stdbool.h>

#ifdef DEBUG_COMMANDS
enum shortcut {
#define SHORTCUT(name, ...) SHORTCUT_##name,
#include "server/core/tbl/shortcuts.h"
#undef SHORTCUT
	SHORTCUTS
};
extern enum shortcut shortcut_left_out; /* set before main; SHORTCUTS = none */
#define SHORTCUT_IS_OFF(name) (shortcut_left_out == SHORTCUT_##name)
#else
#define SHORTCUT_IS_OFF(name) false
#endif

#endif
