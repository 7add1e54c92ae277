/* server/resp/resp.h: the Redis front end, for the owner of a server. */
#ifndef SERVER_RESP_RESP_H
#define SERVER_RESP_RESP_H

#include <stdbool.h>
#include <stdint.h>

struct server;

/* Lets SERVER answer Redis clients. Call it after exec_init, before there are workers. False, and
 * nothing is left, if memory is out. Call resp_fini when the workers are gone. */
bool resp_init(struct server *server);
void resp_fini(struct server *server);

/* SERVER's store has been replaced by one whose clock is SECONDS ahead. Its workers are halted. */
void resp_change_store(struct server *server, uint32_t seconds);

#endif
