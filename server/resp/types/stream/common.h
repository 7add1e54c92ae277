/* server/resp/types/stream/common.h: what the stream commands share. */
#ifndef SERVER_RESP_TYPES_STREAM_COMMON_H
#define SERVER_RESP_TYPES_STREAM_COMMON_H

#include "base/number.h"
#include "proto/resp/number.h"
#include "server/resp/types/collection.h"
#include "server/resp/types/stream/stream.h"

#define STREAM_INVALID_ID "ERR Invalid stream ID specified as stream command argument"

/* The most bytes and messages in a block, which is what trimming with "~" removes at a time. */
#define STREAM_BLOCK_BYTES 4096u
uint32_t stream_block(const struct conn *c);

/* Unix time in milliseconds. */
int64_t stream_now(const struct conn *c);

/* The milliseconds from THEN, which may be any number, to NOW; 0 if THEN is later. */
int64_t stream_elapsed(int64_t then, int64_t now);

/* Moves to the next ID. False if there is none. */
bool stream_id_increment(struct stream_id *id);

/* ---------------------------------------------------------------- arguments
 *
 * A function that takes a connection or collection has replied with an error if it returns false. */

/* Parses "ms-seq", or "ms", which gets DEFAULT_SEQ. */
bool stream_parse_id(struct slice text, uint64_t default_seq, struct stream_id *id);
bool stream_id_arg(struct conn *c, struct slice text, struct stream_id *id);

/* Whether all arguments from FIRST on are IDs. */
bool stream_check_ids(struct collection *k, uint32_t first);

/* Parses "-" or "+". */
bool stream_parse_extreme(struct slice text, struct stream_id *id);

/* Also accepts "-", "+" and a leading "(". */
bool stream_range_arg(
    struct conn *c, struct slice from, struct slice to, struct stream_range *range);

/* Finds the group whose name follows the key. */
bool stream_group_arg(struct collection *k, struct stream_group *group);
bool stream_must_exist(struct collection *k);

/* Replies with TEXT, and returns false. */
bool stream_refuse(struct conn *c, const char *text);
bool stream_refuse_subcommand(const struct resp_call *call, const char *container);

/* ---------------------------------------------------------------- replies */

void stream_reply_id(struct conn *c, struct stream_id id);
void stream_reply_message(struct collection *k, uint32_t rank);

/* The message ID, with null for its fields if it was deleted. */
void stream_reply_by_id(struct collection *k, struct stream_id id);

static inline struct stream_span
stream_span_limit(struct stream_span span, uint64_t limit)
{
	return (struct stream_span){span.rank, limit < span.count ? (uint32_t)limit : span.count};
}

/* Takes the first rank off SPAN, which is not empty. */
static inline uint32_t
stream_span_take(struct stream_span *span)
{
	span->count--;
	return span->rank++;
}

/* ---------------------------------------------------------------- groups */

/* Finds or creates the consumer NAME, which was seen at NOW. Only a creation has an event. */
struct stream_consumer stream_meet_consumer(
    struct collection *k, uint64_t group, struct slice name, int64_t now);

#endif
