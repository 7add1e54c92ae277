/* server/resp/acl/renames.h: rename-command.
 *
 * A new name is a second entry in the parser's index, so a command is queued, forwarded and run as
 * its client wrote it. The original name stays in the index, because the server issues commands
 * itself. The rules of every user refuse that name: see users.hidden. */
#ifndef SERVER_RESP_ACL_RENAMES_H
#define SERVER_RESP_ACL_RENAMES_H

#include "auth/acl.h"

/* Notes in ACL that the command that is now called FROM gets the name TO, or none if TO is empty.
 * Both are in lower case. Returns false with the reason in PROBLEM, which never quotes TO. */
bool resp_renames_add(
    struct acl *acl, const char *from, const char *to, char problem[ACL_PROBLEM_MAX]);

/* Gives the parser the new names of USERS. Call it once, before other threads parse commands. */
void resp_renames_install(const struct users *users);

/* Whether a reload may bring USERS: its new names must be the installed ones. If not, ERROR, of at
 * least ACL_PROBLEM_MAX bytes, gets the reason. */
bool resp_renames_accept(const struct users *users, char *error);

/* Whether WORD is the original name of a command that USERS has renamed or disabled. */
bool resp_renames_hide(const struct users *users, struct slice word);

#endif
