/* ringctl/upstream/redis_plain.h: reads structures with ordinary commands, where DUMP is forbidden or
 * its encoding unknown.
 *
 * One command reads a whole key, so the result is one state of it: LRANGE, SMEMBERS, HGETALL, ZRANGE
 * or XINFO STREAM FULL. Only the TTLs of a hash's fields take further commands.
 */
#ifndef RINGCTL_UPSTREAM_REDIS_PLAIN_H
#define RINGCTL_UPSTREAM_REDIS_PLAIN_H

#include "ringctl/upstream/redis_client.h"

#define PLAIN_KEYS_MAX 64u

/* Begins zeroed, except for KEY. */
struct plain_key {
	struct slice key;
	struct buffer payload; /* as of DUMP, with a blank tail; empty if the key was not read */
	redisReply *value;     /* then: an error, an empty array, or a TYPE that is no structure */
	redisReply *ttl;       /* the reply to PTTL */
	bool is_stripped;      /* as in struct reading */
	const struct plain_type *type;
};

/* Reads COUNT KEYS in up to three round trips. Each needs plain_key_fini, also after false. */
bool redis_plain_read(struct upstream *s, struct plain_key *keys, size_t count);
void plain_key_fini(struct plain_key *key);

#endif
