/* server/resp/admin/config_fixed.h: CONFIG SET of parameters that only a restart or a reload changes.
 *
 * Tools set them to be sure, so a value is accepted if it promises no more durability or protection
 * than the server gives. Nothing changes, and CONFIG GET still shows what is in effect.
 * The functions return why VALUE is refused, or NULL. The worker of C calls them. */
#ifndef SERVER_RESP_ADMIN_CONFIG_FIXED_H
#define SERVER_RESP_ADMIN_CONFIG_FIXED_H

#include "base/slice.h"

struct conn;

const char *config_check_appendonly(const struct conn *c, struct slice value);
const char *config_check_appendfsync(const struct conn *c, struct slice value);
const char *config_check_bulk_length(const struct conn *c, struct slice value);
const char *config_check_password(const struct conn *c, struct slice value);

/* Whether CONFIG GET shows requirepass to C's client. Only server.local_users keep more than its hash,
 * and they show it only to users who may replace it. */
bool config_shows_password(const struct conn *c);

/* With server.local_users, CONFIG SET does change the password. CONFIG GET shows it and the aclfile
 * by this function, which writes the value of one of them. */
void config_reply_local(struct conn *c, bool is_password);

#endif
