/* ringctl/upstream/redis_client.h: a client for Redis and Valkey, on a connection of upstream.h.
 *
 * It speaks RESP2, and hiredis parses the replies. A function that returns false or NULL has
 * recorded the cause in the connection. Once all replies have been taken, nothing is left in the
 * parser, so the caller may go on with session_line and session_bytes, as after PSYNC.
 */
#ifndef RINGCTL_UPSTREAM_REDIS_CLIENT_H
#define RINGCTL_UPSTREAM_REDIS_CLIENT_H

#include <hiredis/hiredis.h>

#include "cluster/slot.h"
#include "ringctl/upstream/upstream.h"

/* Connects, logs in and selects SERVER->database. S needs redis_close in either case. */
bool redis_open(
    struct upstream *s, const struct upstream_settings *settings, const struct url_server *server);
void redis_close(struct upstream *s);

/* Prints a warning if S is a replica, whose lag would confirm values that were deleted. */
bool redis_warn_of_replica(struct upstream *s);

/* ---------------------------------------------------------------- requests and replies */

/* Queues a command of COUNT words. The next call that receives sends it. */
void redis_queue(struct upstream *s, const struct slice *words, size_t count);

#define REDIS_QUEUE(s, ...)                                                                        \
	redis_queue((s), (const struct slice[]){__VA_ARGS__},                                      \
	    sizeof((const struct slice[]){__VA_ARGS__}) / sizeof(struct slice))

/* Returns the next reply, for freeReplyObject. An error reply is a reply like any other. */
redisReply *redis_receive(struct upstream *s);

/* The same, but S owns the reply until the next call of redis_next or redis_ask. */
const redisReply *redis_next(struct upstream *s);

/* Sends a command, whose WORDS end with NULL, and returns redis_next. */
const redisReply *redis_ask(struct upstream *s, const char *const *words);

#define REDIS_ASK(s, ...) redis_ask((s), (const char *const[]){__VA_ARGS__, NULL})

/* Fails S because COMMAND got REPLY, an error or a reply of the wrong type. Returns false. */
bool redis_reject(struct upstream *s, const char *command, const redisReply *reply);

/* Returns the bytes of a string, status or error; empty for other types. */
static inline struct slice
redis_text(const redisReply *reply)
{
	return reply->str != NULL ? slice_of(reply->str, reply->len) : SLICE_LITERAL("");
}

static inline bool
redis_is_error(const redisReply *reply, const char *prefix)
{
	return reply->type == REDIS_REPLY_ERROR && slice_has_prefix(redis_text(reply), prefix);
}

static inline bool
redis_is_array(const redisReply *reply, size_t least)
{
	return reply->type == REDIS_REPLY_ARRAY && reply->elements >= least;
}

/* Returns what follows NAME in MAP, an array of names and values; a nil reply if nothing does. */
const redisReply *redis_lookup(const redisReply *map, const char *name);

/* Returns the value of the line NAME in INFO, a reply to that command; empty if there is none. */
struct slice redis_info(const redisReply *info, const char *name);

/* Adds to BYTES the estimated size of each database that URL covers, from the reply to a full INFO.
 * A database that Ringcache lacks counts as 0. */
void redis_add_sizes(const redisReply *info, const struct url *url, uint64_t bytes[KEY_DATABASES]);

/* ---------------------------------------------------------------- Redis Cluster */

#define REDIS_NO_OWNER UINT16_MAX

/* One node's view of its cluster. It begins zeroed. */
struct redis_cluster {
	unsigned count;             /* 0: the server is not part of a cluster */
	unsigned primaries;         /* the first nodes, which have slots; their replicas follow */
	struct url_server *nodes;   /* with the database of the connection that was asked */
	uint64_t *ids;              /* for each of them, a hash of its node ID */
	uint16_t owner[SLOT_COUNT]; /* an index into NODES, or REDIS_NO_OWNER */
};

/* Replaces C by the view of S, unless that fails. It fails if S hides its slots from the user. */
bool redis_cluster_read(struct redis_cluster *c, struct upstream *s);

/* The same from the first node of C that answers, beginning with node FIRST modulo their number. A
 * node can have an old view, so vary FIRST when you try again. Pointers into C->nodes become invalid.
 * Returns false if no node answers. */
bool redis_cluster_refresh(
    struct redis_cluster *c, const struct upstream_settings *settings, unsigned first);

/* Makes TO, which holds nothing, a copy of FROM. */
void redis_cluster_copy(struct redis_cluster *to, const struct redis_cluster *from);

void redis_cluster_fini(struct redis_cluster *c);

/* Parses HOST:PORT as S has announced it: an IPv6 address has no brackets, and HOST may be empty. */
bool redis_parse_address(const struct upstream *s, struct slice text, struct url_server *to);

/* Whether REPLY is a MOVED or ASK error. If so, sets *TO to the node that it specifies. */
bool redis_is_redirect(const struct upstream *s, const redisReply *reply, struct url_server *to);

#endif
