/* server/resp/types/stream/build.h: builds a stream from untrusted parts, for RESTORE and import.
 *
 * The calls follow the order of Redis' DUMP format:
 *
 *	message*  meta  (group  pending*  (consumer  owned*)*)*  is_complete
 *
 * S is an empty draft or open structure at first. A function returns false if its part contradicts
 * the earlier ones; discard S then. Check structure_has_failed first, to tell a lack of memory from
 * bad input. To read a stream out, use stream.h.
 */
#ifndef SERVER_RESP_TYPES_STREAM_BUILD_H
#define SERVER_RESP_TYPES_STREAM_BUILD_H

#include "server/resp/types/stream/stream.h"

/* Begins zeroed, and owns no memory. */
struct stream_builder {
	struct stream_id top;
	uint64_t group, consumer; /* the latest of each */
	uint64_t unowned;         /* pending entries that have no consumer yet */
	bool has_meta;
};

/* WORDS are made with stream_add_word. */
bool stream_build_message(
    struct stream_builder *b, struct structure *s, struct stream_id id, struct slice words);

/* Uses length, last_id, max_deleted_id and entries_added of META. */
bool stream_build_meta(struct stream_builder *b, struct structure *s, struct stream_meta meta);

/* These three ignore the numbers of groups and consumers. */
bool stream_build_group(
    struct stream_builder *b, struct structure *s, struct slice name, struct stream_group group);
bool stream_build_pending(
    struct stream_builder *b, struct structure *s, struct stream_pending pending);
bool stream_build_consumer(struct stream_builder *b, struct structure *s, struct slice name,
    struct stream_consumer consumer);

/* Gives the group's pending entry ID to the latest consumer. */
bool stream_build_owned(struct stream_builder *b, struct structure *s, struct stream_id id);

bool stream_build_is_complete(const struct stream_builder *b);

#endif
