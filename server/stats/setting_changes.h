/* server/stats/setting_changes.h: finds the options whose values have changed, by whatever means,
 * and notes them as actions (server/core/actions.h). */
#ifndef SERVER_STATS_SETTING_CHANGES_H
#define SERVER_STATS_SETTING_CHANGES_H

#include "base/slice.h"

struct server;

#define SETTING_CHANGE_MAX 72u

/* Notes the changes since the last call as those of USER, which may be empty. A command calls this
 * without a user before its change, and with the user after it. Any thread, without a lock. */
void setting_changes_note(const struct server *server, struct slice user);

/* Writes ": FROM -> TO", or nothing if either value may be a path, an address or a key prefix. */
void setting_change_describe(char text[SETTING_CHANGE_MAX], struct slice from, struct slice to);

#endif
