/* server/resp/admin/tools.h: what the commands for tools and operators share. The worker that owns the
 * connection calls all functions. */
#ifndef SERVER_RESP_ADMIN_TOOLS_H
#define SERVER_RESP_ADMIN_TOOLS_H

#include <stdbool.h>
#include <stdint.h>

#include "base/buffer.h"
#include "server/core/endpoint.h"
#include "server/resp/call.h"

/* Whether clients may know of the command OP. */
static inline bool
resp_is_public(unsigned op)
{
	return !(resp_row(op)->flags & (CMD_DEBUG | RESP_INTERNAL));
}

/* Whether CALL is short. If not, replies. For commands whose work is the size of their arguments
 * times that of a table. */
bool resp_has_few_arguments(const struct resp_call *call);

/* Replies that a subcommand has too many arguments, as Redis does where its arity is open. */
void resp_subcommand_error(const struct resp_call *call);

/* Replies with TEXT as a verbatim string, and frees it. */
void resp_reply_text(struct conn *c, struct buffer *text);

/* Writes ENDPOINT as Redis does, 127.0.0.1:4711 or [::1]:4711, and returns TEXT. */
const char *resp_address(const struct endpoint *endpoint, char text[ENDPOINT_TEXT_MAX]);

/* Writes N random hexadecimal digits to TEXT. False if the system has no random numbers. */
bool resp_random_digits(char *text, size_t n);

/* wait.c: C has made changes that write tracking does not know, or is about to forget. */
void resp_note_untracked(struct conn *c);

/* Unix time of the last snapshot, or of the start of the process. */
uint64_t resp_last_save(const struct server *server);

/* Whether the directive "save" has a meaning: there is a journal, or dump.rdb is written. */
bool resp_can_save(const struct server *server);

/* Redis' name for the eviction policy that is nearest to the server's. */
const char *resp_eviction_policy(const struct server *server);
const char *resp_eviction_name(enum store_eviction eviction);

#endif
