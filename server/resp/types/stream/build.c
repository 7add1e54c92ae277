/* server/resp/types/stream/build.c: see build.h. */
#include "server/resp/types/stream/build.h"

bool
stream_build_message(
    struct stream_builder *b, struct structure *s, struct stream_id id, struct slice words)
{
	const size_t n = stream_count_words(words);

	if (b->has_meta || !stream_id_less(b->top, id) || n == 0 || n % 2 != 0)
		return false;
	stream_append(s, id, words);
	b->top = id;
	return true;
}

bool
stream_build_meta(struct stream_builder *b, struct structure *s, struct stream_meta meta)
{
	if (b->has_meta || meta.length != stream_meta(s).length ||
	    stream_id_less(meta.last_id, b->top) || meta.entries_added < meta.length)
		return false;
	meta.serial = 0;
	stream_put_meta(s, &meta);
	b->has_meta = true;
	return true;
}

bool
stream_build_group(
    struct stream_builder *b, struct structure *s, struct slice name, struct stream_group group)
{
	if (!stream_build_is_complete(b) || stream_find_group(s, name, &group))
		return false;
	group.number = 0;
	stream_put_group(s, name, &group);
	b->group = group.number;
	b->consumer = 0;
	return true;
}

bool
stream_build_pending(struct stream_builder *b, struct structure *s, struct stream_pending pending)
{
	if (b->group == 0 || stream_find_pending(s, b->group, pending.id, &pending))
		return false;
	pending.consumer = 0;
	stream_put_pending(s, b->group, &pending);
	b->unowned++;
	return true;
}

bool
stream_build_consumer(struct stream_builder *b, struct structure *s, struct slice name,
    struct stream_consumer consumer)
{
	if (b->group == 0 || stream_find_consumer(s, b->group, name, &consumer))
		return false;
	consumer.number = 0;
	stream_put_consumer(s, b->group, name, &consumer);
	b->consumer = consumer.number;
	return true;
}

bool
stream_build_owned(struct stream_builder *b, struct structure *s, struct stream_id id)
{
	struct stream_pending pending;

	if (b->consumer == 0 || !stream_find_pending(s, b->group, id, &pending) ||
	    pending.consumer != 0)
		return false;
	pending.consumer = b->consumer;
	stream_put_pending(s, b->group, &pending);
	b->unowned--;
	return true;
}

bool
stream_build_is_complete(const struct stream_builder *b)
{
	return b->has_meta && b->unowned == 0;
}
