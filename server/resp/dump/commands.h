/* server/resp/dump/commands.h: the commands that write dump.rdb. Each is called only if
 * dumps_saving, by the worker that owns the connection, and replies. */
#ifndef SERVER_RESP_DUMP_COMMANDS_H
#define SERVER_RESP_DUMP_COMMANDS_H

#include "server/resp/call.h"
#include "server/resp/dump/dumps.h"

void dump_exec_save(struct conn *c);
void dump_exec_bgsave(struct conn *c, bool schedules);

/* FLUSHALL has taken effect, and there are save points. If HAS_REPLY, the flush has replied or has
 * begun a report that will. */
void dump_after_flushall(struct conn *c, bool has_reply);

/* SHUTDOWN waits for the save with TICKET, and replies only if the server goes on. */
void dump_await_stop(struct conn *c, uint64_t ticket);

#endif
