/* server/resp/types/stream/stream.h: a stream and its consumer groups, in one structure.
 *
 * README.md shows the layout. All functions take an open structure or a draft. They accept any
 * entries without harm, because a failed structure reads as zeros. Ranks and spans are valid until
 * an entry is inserted or removed, and slices until the next call.
 */
#ifndef SERVER_RESP_TYPES_STREAM_STREAM_H
#define SERVER_RESP_TYPES_STREAM_STREAM_H

#include <stdbool.h>
#include <stdint.h>

#include "base/buffer.h"
#include "base/slice.h"
#include "slab/structure.h"

struct stream_id {
	uint64_t ms, seq;
};

#define STREAM_ID_MIN ((struct stream_id){0, 0})
#define STREAM_ID_MAX ((struct stream_id){UINT64_MAX, UINT64_MAX})

/* For stream_group.entries_read and stream_consumer.active_ms. */
#define STREAM_UNKNOWN INT64_C(-1)

static inline bool
stream_id_less(struct stream_id a, struct stream_id b)
{
	return a.ms < b.ms || (a.ms == b.ms && a.seq < b.seq);
}

static inline bool
stream_id_equal(struct stream_id a, struct stream_id b)
{
	return a.ms == b.ms && a.seq == b.seq;
}

/* Both ends are included. */
struct stream_range {
	struct stream_id from, to;
};

#define STREAM_ALL ((struct stream_range){STREAM_ID_MIN, STREAM_ID_MAX})

/* COUNT ranks from RANK on. */
struct stream_span {
	uint32_t rank, count;
};

/* ---------------------------------------------------------------- the stream as a whole */

struct stream_meta {
	struct stream_id last_id, max_deleted_id;
	uint64_t entries_added;
	uint64_t serial;           /* the last number that a group or consumer has got */
	struct stream_id first_id; /* 0-0 if there are no messages; not stored */
	uint32_t length;           /* the messages, which are the last ranks; not stored */
};

/* All zeros for an empty structure. */
struct stream_meta stream_meta(struct structure *s);

/* Single fields of stream_meta, which cost less. */
uint32_t stream_length(struct structure *s);
struct stream_id stream_last_id(struct structure *s);

/* Stores META, whose length must be right. An empty structure becomes an empty stream. Needed after
 * messages were removed, but not after stream_append. */
void stream_put_meta(struct structure *s, const struct stream_meta *meta);

/* ---------------------------------------------------------------- messages */

struct stream_span stream_messages(struct structure *s, struct stream_range range);
bool stream_find_message(struct structure *s, struct stream_id id, uint32_t *rank);

/* The ID of the message or pending entry at RANK. */
struct stream_id stream_id_at(struct structure *s, uint32_t rank);

/* A message's structure_value is its *words*: field, value, field, value and so on. */
void stream_add_word(struct buffer *words, struct slice word);
bool stream_take_word(struct slice *words, struct slice *word);
size_t stream_count_words(struct slice words);

/* ID is above the stream's last_id. */
void stream_append(struct structure *s, struct stream_id id, struct slice words);

/* ---------------------------------------------------------------- groups and consumers
 *
 * Both are in the order of their names. A put stores the fields under NAME. If the number is 0, it
 * first assigns one, and creates the group or consumer. */

struct stream_group {
	uint64_t number;
	struct stream_id last_id;
	int64_t entries_read;
};

struct stream_span stream_groups(struct structure *s);
struct stream_group stream_group_at(struct structure *s, uint32_t rank);
bool stream_find_group(struct structure *s, struct slice name, struct stream_group *group);
void stream_put_group(struct structure *s, struct slice name, struct stream_group *group);

/* The group must have no consumers. */
void stream_remove_group(struct structure *s, struct slice name);

struct stream_consumer {
	uint64_t number;
	int64_t seen_ms, active_ms; /* Unix time */
};

/* GROUP and CONSUMER are numbers from here on. */
struct stream_span stream_consumers(struct structure *s, uint64_t group);
struct stream_consumer stream_consumer_at(struct structure *s, uint32_t rank);
bool stream_find_consumer(
    struct structure *s, uint64_t group, struct slice name, struct stream_consumer *consumer);
void stream_put_consumer(
    struct structure *s, uint64_t group, struct slice name, struct stream_consumer *consumer);
struct slice stream_consumer_name(struct structure *s, uint64_t consumer);

/* Removes a few pending entries of CONSUMER, and returns how many. If it has none, removes CONSUMER. */
uint32_t stream_dismiss_consumer(struct structure *s, uint64_t group, uint64_t consumer);

/* The name of the group or consumer at RANK. */
struct slice stream_name_at(struct structure *s, uint32_t rank);

/* ---------------------------------------------------------------- pending entries */

struct stream_pending {
	struct stream_id id;
	uint64_t consumer;    /* 0 only in a draft */
	int64_t delivered_ms; /* Unix time */
	uint64_t deliveries;
};

/* The pending entries of OWNER, which is a group or a consumer. */
struct stream_span stream_pendings(struct structure *s, uint64_t owner, struct stream_range range);

/* RANK is in a span of GROUP, or of one of its consumers. */
struct stream_pending stream_pending_at(struct structure *s, uint64_t group, uint32_t rank);
bool stream_find_pending(
    struct structure *s, uint64_t group, struct stream_id id, struct stream_pending *pending);

/* Adds PENDING, or replaces the entry with its ID, which may have had another consumer. */
void stream_put_pending(struct structure *s, uint64_t group, const struct stream_pending *pending);

/* False if ID was not pending. */
bool stream_remove_pending(struct structure *s, uint64_t group, struct stream_id id);

/* How many messages were ever added up to ID, or STREAM_UNKNOWN. */
int64_t stream_position(const struct stream_meta *meta, struct stream_id id);

/* GROUP has got the message ID, which is its next one. This and the lag follow Redis 8. */
void stream_advance(
    const struct stream_meta *meta, struct stream_group *group, struct stream_id id);

/* The messages that GROUP has yet to get. False if a deletion has made their number unknown. */
bool stream_lag(const struct stream_meta *meta, const struct stream_group *group, int64_t *lag);

/* Returns ENTRIES_READ, but no more than were ever added. */
int64_t stream_limit_count(const struct stream_meta *meta, int64_t entries_read);

/* Applies that limit to every group. */
void stream_limit_groups(struct structure *s, const struct stream_meta *meta);

#endif
