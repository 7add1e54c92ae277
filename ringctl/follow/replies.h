/* ringctl/follow/replies.h: parses what a primary tells a replica. Pure: any thread. */
#ifndef RINGCTL_FOLLOW_REPLIES_H
#define RINGCTL_FOLLOW_REPLIES_H

#include <stdint.h>

#include "cluster/slot.h"
#include "ringctl/parsers/url.h"

#define REPLID_LEN   40u
#define EOF_MARK_LEN 40u

/* Names a history of writes. An offset has a meaning only within one. Empty if unknown. */
struct replid {
	char text[REPLID_LEN + 1];
};

bool replid_parse(struct slice text, struct replid *id);

static inline bool
replid_equal(const struct replid *a, const struct replid *b)
{
	return strcmp(a->text, b->text) == 0;
}

/* ---------------------------------------------------------------- PSYNC */

enum psync_reply {
	PSYNC_FULL,     /* sets ID and OFFSET; a snapshot follows */
	PSYNC_CONTINUE, /* sets ID if the server reports one */
	PSYNC_LATER,    /* the server cannot serve a replica now */
	PSYNC_REFUSED,
};

enum psync_reply psync_reply_parse(struct slice line, struct replid *id, uint64_t *offset);

/* Finds the end of a snapshot. One from a disk has a length; a diskless one ends with a mark. */
struct transfer {
	bool is_done, has_mark;
	uint64_t left; /* bytes; with a mark, those until TAIL is full */
	char mark[EOF_MARK_LEN], tail[EOF_MARK_LEN];
};

/* LINE precedes the snapshot: "$LENGTH" or "$EOF:MARK". */
bool transfer_init(struct transfer *t, struct slice line);

/* Returns how many of BYTES, which have arrived next, belong to the snapshot or its mark. A primary
 * sends nothing after a mark until the replica acknowledges it. */
size_t transfer_take(struct transfer *t, struct slice bytes);

/* ---------------------------------------------------------------- INFO and CLUSTER NODES */

/* Parses the value of a line such as "slave0:ip=10.0.0.2,port=6379,state=online". */
bool replica_parse(struct slice value, struct url_server *server);

struct slots {
	uint8_t bits[SLOT_COUNT / 8];
};

static inline bool
slots_have(const struct slots *s, unsigned slot)
{
	return (s->bits[slot / 8] >> (slot % 8)) & 1;
}

/* Reads the slots of the node that has sent NODES, the reply to CLUSTER NODES, and whether it is
 * migrating or importing any. */
bool own_slots_parse(struct slice nodes, struct slots *slots, bool *is_migrating);

#endif
