/* server/region/stream/wire.h: the messages between regions. doc/dev/formats.md has the format.
 *
 *	 +--------+----------+---------+----------+------+
 *	 | type 1 | number 8 | value 8 | length 4 | body |
 *	 +--------+----------+---------+----------+------+
 *
 * All functions are pure, and those that read accept any bytes.
 */
#ifndef SERVER_REGION_STREAM_WIRE_H
#define SERVER_REGION_STREAM_WIRE_H

#include <zstd.h>

#include "base/buffer.h"
#include "cluster/topology.h"
#include "server/region/ring_times.h"
#include "slab/quota/quota_table.h"

/* The replies to `changes`, without their line ends. The first has the version of the messages. */
#define CHANGES_ACCEPTED   "CHANGES 1"
#define CHANGES_FORBIDDEN  "CLIENT_ERROR changes not allowed"
#define CHANGES_NO_REGION  "SERVER_ERROR this server has no --region"
#define CHANGES_NOT_SHARED "SERVER_ERROR no such pool is shared"
#define CHANGES_NESTED     "SERVER_ERROR another pool has a part of that pool's prefix"
#define CHANGES_NO_LEASES  "SERVER_ERROR this cluster has no automatic failover"
#define CHANGES_TOO_OLD    "SERVER_ERROR databases above 15 need a follower of 0.5.0"

/* Follows the pool in the command, if the follower knows the high databases. */
#define CHANGES_HIGH_DATABASES "databases"

#define MESSAGE_HEAD        21u
#define MESSAGE_VALUE_MAX   ((uint64_t)INT64_MAX)
#define MESSAGE_RECORDS_MAX ((size_t)512 << 10) /* bytes of the records in one message, unpacked */
#define MESSAGE_RANGES_MAX                                                                         \
	((size_t)17 << 20) /* bytes of a body with ranges: the largest ring fits */

enum region_message_type {
	/* From the source.   NUMBER                 VALUE                           BODY */
	MESSAGE_GREETING =
	    1,            /* its serial          the wall clock                  region_greeting */
	MESSAGE_RECORDS,  /* the subscription's  unpacked bytes; 0 = not packed  records */
	MESSAGE_PROGRESS, /* the subscription's  the progress */
	MESSAGE_GAP,      /* the subscription's  the log's start */
	MESSAGE_COPIED,   /* that of the COPY */
	MESSAGE_PONG,     /* that of the PING    the wall clock */

	/* From the follower. */
	MESSAGE_SUBSCRIBE, /* a new one              the greeting's serial           region_subscription */
	MESSAGE_COPY, /* a new one              the horizon */
	MESSAGE_PING, /* any                    the checkpoint */
};

struct region_message {
	enum region_message_type type;
	uint64_t number, value;
	struct slice body;
};

enum region_take { MESSAGE_TAKEN, MESSAGE_INCOMPLETE, MESSAGE_INVALID };

void region_message_head(char head[MESSAGE_HEAD], const struct region_message *m);
void region_message_write(struct buffer *to, const struct region_message *m);

/* Takes a message that a source (IS_FROM_SOURCE) or a follower may send off FROM, into which it points. */
enum region_take region_message_take(
    struct slice *from, bool is_from_source, struct region_message *m);

/* Copies TEXT to TO as printable ASCII, as far as it fits into SIZE bytes with a terminator. */
void region_text_copy(char *to, size_t size, struct slice text);

/* ---------------------------------------------------------------- records */

/* Compresses the body of M into SPACE. False, and M stays as it is, unless that saves an eighth. */
bool region_records_pack(struct region_message *m, ZSTD_CCtx *packer, struct buffer *space);

/* Puts the records of M into the empty TO, and returns the latest of their times in *LATEST. False
 * if one is invalid, or TO has failed. */
bool region_records_unpack(
    const struct region_message *m, ZSTD_DCtx *unpacker, struct buffer *to, uint64_t *latest);

/* ---------------------------------------------------------------- greetings and subscriptions */

struct region_member {
	uint64_t id; /* not 0 */
	char host[TOPOLOGY_NAME_MAX + 1];
	uint16_t port; /* for clients */
};

struct region_greeting {
	char region[QUOTA_NAME_MAX + 1], node_name[TOPOLOGY_NAME_MAX + 1];
	uint64_t node;            /* not 0; a standalone server has a new one after each start */
	uint64_t cluster;         /* the same on all nodes */
	uint64_t epoch;           /* 0 = a standalone server */
	uint32_t kind;            /* topology_kind */
	struct quota_pool pool;   /* only its prefix, `share` and `follow` */
	struct ring_times ranges; /* time 0 where the node is the primary */
	struct slice members;     /* by region_member_write */
};

struct region_subscription {
	uint32_t kind;     /* how keys get their points, if the source is a standalone server */
	uint32_t redelete; /* seconds */
	struct ring_times since;
};

void region_member_write(struct buffer *to, const struct topology_node *node);
bool region_member_take(struct slice *from, struct region_member *member);

void region_greeting_write(struct buffer *to, const struct region_greeting *g);
void region_subscription_write(struct buffer *to, const struct region_subscription *s);

/* False if BODY is invalid or memory is out. Otherwise the caller frees the ring_times of the result. */
bool region_greeting_read(struct slice body, struct region_greeting *g);
bool region_subscription_read(struct slice body, struct region_subscription *s);

#endif
