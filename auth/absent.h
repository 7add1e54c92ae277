/* auth/absent.h: the commands and categories of Redis 8, its bundled modules and Valkey 9 that this
 * server lacks.
 *
 * An ACL rule may name them. It applies to no command, but is kept, listed and saved as it was
 * written. So it takes effect in a release that has the command. Any thread. */
#ifndef AUTH_ABSENT_H
#define AUTH_ABSENT_H

#include "auth/users.h"

/* Whether NAME is one of them, such as "xdelex", "hotkeys|get" or "@bloom". It is in lower case. */
bool absent_has(struct slice name);

/* Whether the command NAME is one of them, and has no subcommands. */
bool absent_is_plain(struct slice name);

/* Appends the rules of USER, one of USERS, that name them. Each follows a space. */
void absent_append_rules(const struct users *users, const struct user *user, struct buffer *text);

#endif
