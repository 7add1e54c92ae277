/* ringctl/resp_client.h: single Redis commands to the client port, for what the text protocol lacks.
 *
 * A reply is JSON: an integer, null, an array, or a string of the raw bytes, which may be invalid
 * UTF-8. An error is an object with the member "error".
 */
#ifndef RINGCTL_RESP_CLIENT_H
#define RINGCTL_RESP_CLIENT_H

#include "ringctl/session.h"

struct resp_client {
	const struct options *o;
	struct session session;
	struct redisReader *reader;
};

/* Connects to the first server in --server that speaks the Redis protocol, logs in as --user if the
 * server has users, and selects --redis-db. If that fails, C is closed and its session has the reason. */
bool resp_client_try(struct resp_client *c, const struct options *o);

/* The same, but dies on failure. */
void resp_client_init(struct resp_client *c, const struct options *o);
void resp_client_fini(struct resp_client *c);

/* Sends WORDS, which end with NULL, and returns the reply. Both die if the connection fails, and
 * the second also if the reply is an error. If WORDS is NULL, the session's output has the command. */
json_t *resp_client_ask(struct resp_client *c, const char *const *words);
json_t *resp_client_require(struct resp_client *c, const char *const *words);

#define RESP_WORDS(...) ((const char *const[]){__VA_ARGS__, NULL})

/* Whether REPLY is an error that begins with PREFIX. */
bool resp_is_error(json_t *reply, const char *prefix);

/* Dies if REPLY is an error. */
void resp_refuse_error(json_t *reply);

/* Returns the bytes of a string; empty for any other reply. */
struct slice resp_bytes(json_t *reply);

#endif
