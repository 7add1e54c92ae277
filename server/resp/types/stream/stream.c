/* server/resp/types/stream/stream.c: the keys and values of a stream's entries. */
#include "server/resp/types/stream/stream.h"

/* The first byte of a key. A message's key is only its ID, and so begins above these. */
enum section { META, GROUPS, CONSUMERS, NAMES, PENDING, MESSAGES = 8 };

/* A number below SMALL is one byte. Any other is a byte for its length, then big endian. */
#define SMALL      240u
#define NUMBER_MAX 9u

#define DISMISSED_MAX 32u /* pending entries between two checks for a pause */

#define NOTHING SLICE_LITERAL("")

struct code {
	uint8_t len;
	uint8_t bytes[6 * NUMBER_MAX];
};

static struct slice
bytes_of(const struct code *code)
{
	return slice_of((const char *)code->bytes, code->len);
}

/* Encoded numbers compare with memcmp as the numbers do. */
static void
add_number(struct code *code, uint64_t n)
{
	unsigned len;

	if (n < SMALL) {
		code->bytes[code->len++] = (uint8_t)(MESSAGES + n);
		return;
	}
	len = 8 - (unsigned)__builtin_clzll(n) / 8;
	code->bytes[code->len++] = (uint8_t)(MESSAGES + SMALL + len - 1);
	while (len-- > 0)
		code->bytes[code->len++] = (uint8_t)(n >> 8 * len);
}

static unsigned
take_byte(struct slice *from)
{
	if (from->len == 0)
		return 0;
	slice_advance(from, 1);
	return (uint8_t)from->ptr[-1];
}

static uint64_t
take_number(struct slice *from)
{
	const unsigned first = take_byte(from);
	uint64_t n = 0;

	if (first < MESSAGES + SMALL)
		return first < MESSAGES ? 0 : first - MESSAGES;
	for (unsigned i = MESSAGES + SMALL; i <= first; i++)
		n = n << 8 | take_byte(from);
	return n;
}

static void
add_id(struct code *code, struct stream_id id)
{
	add_number(code, id.ms);
	add_number(code, id.seq);
}

static struct stream_id
take_id(struct slice *from)
{
	const uint64_t ms = take_number(from);

	return (struct stream_id){ms, take_number(from)};
}

static struct code
key_of_section(enum section section)
{
	return (struct code){1, {(uint8_t)section}};
}

static struct code
key_of_owner(enum section section, uint64_t owner)
{
	struct code key = key_of_section(section);

	add_number(&key, owner);
	return key;
}

static struct code
key_of_pending(uint64_t owner, struct stream_id id)
{
	struct code key = key_of_owner(PENDING, owner);

	add_id(&key, id);
	return key;
}

static struct code
key_of_message(struct stream_id id)
{
	struct code key = {0};

	add_id(&key, id);
	return key;
}

/* ---------------------------------------------------------------- entries by key
 *
 * An entry's key is KEY followed by NAME. */

static bool
find(struct structure *s, struct code key, struct slice name, uint32_t *rank)
{
	return structure_find(s, bytes_of(&key), name, rank);
}

static void
put(struct structure *s, struct code key, struct slice name, struct slice value)
{
	uint32_t rank;

	if (find(s, key, name, &rank))
		structure_set_value(s, rank, value);
	else
		structure_insert(s, rank, bytes_of(&key), name, value);
}

static void
erase(struct structure *s, struct code key, struct slice name)
{
	uint32_t rank;

	if (find(s, key, name, &rank))
		structure_remove(s, rank, 1);
}

static struct stream_span
span_between(struct structure *s, struct code from, struct code to, bool includes_to)
{
	uint32_t begin, end;

	(void)find(s, from, NOTHING, &begin);
	if (find(s, to, NOTHING, &end) && includes_to)
		end++;
	return (struct stream_span){begin, end > begin ? end - begin : 0};
}

/* The key at RANK without its section and owner. */
static struct slice
key_rest(struct structure *s, uint32_t rank)
{
	struct slice key = structure_key(s, rank);

	if (key.len > 0 && (uint8_t)key.ptr[0] < MESSAGES && take_byte(&key) != GROUPS)
		(void)take_number(&key);
	return key;
}

struct slice
stream_name_at(struct structure *s, uint32_t rank)
{
	return key_rest(s, rank);
}

struct stream_id
stream_id_at(struct structure *s, uint32_t rank)
{
	struct slice key = key_rest(s, rank);

	return take_id(&key);
}

/* ---------------------------------------------------------------- the stream as a whole */

/* What the first entry has: the meta of the same stream without its messages. */
static struct stream_meta
stored_meta(struct structure *s)
{
	struct stream_meta meta = {0};
	struct slice value;

	if (s->count == 0)
		return meta;
	value = structure_value(s, 0);
	meta.last_id = take_id(&value);
	meta.max_deleted_id = take_id(&value);
	meta.entries_added = take_number(&value);
	meta.serial = take_number(&value);
	return meta;
}

/* Only a stream that has had a group needs a search. */
static uint32_t
count_messages(struct structure *s, const struct stream_meta *stored)
{
	uint32_t first = 1;

	if (stored->serial > 0)
		(void)find(s, key_of_section(MESSAGES), NOTHING, &first);
	return first < s->count ? s->count - first : 0;
}

static struct stream_id
last_id(struct structure *s, const struct stream_meta *stored)
{
	struct slice key = s->count > 1 ? structure_key(s, s->count - 1) : NOTHING;
	struct stream_id top;

	if (key.len == 0 || (uint8_t)key.ptr[0] < MESSAGES)
		return stored->last_id;
	top = take_id(&key);
	return stream_id_less(stored->last_id, top) ? top : stored->last_id;
}

struct stream_meta
stream_meta(struct structure *s)
{
	struct stream_meta meta = stored_meta(s);

	if ((meta.length = count_messages(s, &meta)) > 0) {
		meta.entries_added += meta.length;
		meta.first_id = stream_id_at(s, s->count - meta.length);
		meta.last_id = last_id(s, &meta);
	}
	return meta;
}

uint32_t
stream_length(struct structure *s)
{
	const struct stream_meta stored = stored_meta(s);

	return count_messages(s, &stored);
}

struct stream_id
stream_last_id(struct structure *s)
{
	const struct stream_meta stored = stored_meta(s);

	return last_id(s, &stored);
}

void
stream_put_meta(struct structure *s, const struct stream_meta *meta)
{
	struct code value = {0};

	add_id(&value, meta->last_id);
	add_id(&value, meta->max_deleted_id);
	add_number(&value, meta->entries_added - meta->length);
	add_number(&value, meta->serial);
	if (s->count > 0)
		structure_set_value(s, 0, bytes_of(&value));
	else
		put(s, key_of_section(META), NOTHING, bytes_of(&value));
}

static uint64_t
next_serial(struct structure *s)
{
	struct stream_meta meta = stored_meta(s);

	meta.serial++;
	stream_put_meta(s, &meta);
	return meta.serial;
}

/* ---------------------------------------------------------------- messages */

struct stream_span
stream_messages(struct structure *s, struct stream_range range)
{
	return span_between(s, key_of_message(range.from), key_of_message(range.to), true);
}

bool
stream_find_message(struct structure *s, struct stream_id id, uint32_t *rank)
{
	return find(s, key_of_message(id), NOTHING, rank);
}

void
stream_add_word(struct buffer *words, struct slice word)
{
	struct code len = {0};

	add_number(&len, word.len);
	buffer_append(words, bytes_of(&len));
	buffer_append(words, word);
}

bool
stream_take_word(struct slice *words, struct slice *word)
{
	uint64_t len;

	if (words->len == 0)
		return false;
	len = take_number(words);
	if (len > words->len)
		return false;
	*word = slice_of(words->ptr, (size_t)len);
	slice_advance(words, word->len);
	return true;
}

size_t
stream_count_words(struct slice words)
{
	struct slice word;
	size_t n = 0;

	while (stream_take_word(&words, &word))
		n++;
	return n;
}

void
stream_append(struct structure *s, struct stream_id id, struct slice words)
{
	const struct code key = key_of_message(id);

	if (s->count == 0)
		stream_put_meta(s, &(struct stream_meta){0});
	structure_insert(s, s->count, NOTHING, bytes_of(&key), words);
}

/* ---------------------------------------------------------------- groups */

struct stream_span
stream_groups(struct structure *s)
{
	return span_between(s, key_of_section(GROUPS), key_of_section(CONSUMERS), false);
}

struct stream_group
stream_group_at(struct structure *s, uint32_t rank)
{
	struct slice value = structure_value(s, rank);
	struct stream_group group;

	group.number = take_number(&value);
	group.last_id = take_id(&value);
	group.entries_read = (int64_t)take_number(&value);
	return group;
}

bool
stream_find_group(struct structure *s, struct slice name, struct stream_group *group)
{
	uint32_t rank;

	if (!find(s, key_of_section(GROUPS), name, &rank))
		return false;
	*group = stream_group_at(s, rank);
	return true;
}

static struct code
encode_group(const struct stream_group *group)
{
	struct code value = {0};

	add_number(&value, group->number);
	add_id(&value, group->last_id);
	add_number(&value, (uint64_t)group->entries_read);
	return value;
}

void
stream_put_group(struct structure *s, struct slice name, struct stream_group *group)
{
	struct code value;

	if (group->number == 0)
		group->number = next_serial(s);
	value = encode_group(group);
	put(s, key_of_section(GROUPS), name, bytes_of(&value));
}

void
stream_remove_group(struct structure *s, struct slice name)
{
	erase(s, key_of_section(GROUPS), name);
}

/* ---------------------------------------------------------------- consumers */

struct stream_span
stream_consumers(struct structure *s, uint64_t group)
{
	return span_between(
	    s, key_of_owner(CONSUMERS, group), key_of_owner(CONSUMERS, group + 1), false);
}

struct stream_consumer
stream_consumer_at(struct structure *s, uint32_t rank)
{
	struct slice value = structure_value(s, rank);
	struct stream_consumer consumer;

	consumer.number = take_number(&value);
	consumer.seen_ms = (int64_t)take_number(&value);
	consumer.active_ms = (int64_t)take_number(&value);
	return consumer;
}

bool
stream_find_consumer(
    struct structure *s, uint64_t group, struct slice name, struct stream_consumer *consumer)
{
	uint32_t rank;

	if (!find(s, key_of_owner(CONSUMERS, group), name, &rank))
		return false;
	*consumer = stream_consumer_at(s, rank);
	return true;
}

void
stream_put_consumer(
    struct structure *s, uint64_t group, struct slice name, struct stream_consumer *consumer)
{
	struct code value = {0};

	if (consumer->number == 0) {
		consumer->number = next_serial(s);
		put(s, key_of_owner(NAMES, consumer->number), NOTHING, name);
	}
	add_number(&value, consumer->number);
	add_number(&value, (uint64_t)consumer->seen_ms);
	add_number(&value, (uint64_t)consumer->active_ms);
	put(s, key_of_owner(CONSUMERS, group), name, bytes_of(&value));
}

struct slice
stream_consumer_name(struct structure *s, uint64_t consumer)
{
	uint32_t rank;

	if (!find(s, key_of_owner(NAMES, consumer), NOTHING, &rank))
		return NOTHING;
	return structure_value(s, rank);
}

/* Removes the entries of GROUP for the N ascending IDS, neighbours in one edit. */
static void
erase_pendings(struct structure *s, uint64_t group, const struct stream_id *ids, uint32_t n)
{
	for (uint32_t i = 0, run, rank; i < n; i += run) {
		run = 1;
		if (!find(s, key_of_pending(group, ids[i]), NOTHING, &rank))
			continue;
		for (; i + run < n && rank + run < s->count; run++) {
			const struct code key = key_of_pending(group, ids[i + run]);

			if (!slice_equal(structure_key(s, rank + run), bytes_of(&key)))
				break;
		}
		structure_remove(s, rank, run);
	}
}

uint32_t
stream_dismiss_consumer(struct structure *s, uint64_t group, uint64_t consumer)
{
	const struct stream_span span = stream_pendings(s, consumer, STREAM_ALL);
	const uint32_t n = span.count < DISMISSED_MAX ? span.count : DISMISSED_MAX;
	struct stream_id ids[DISMISSED_MAX];

	if (n == 0) {
		erase(s, key_of_owner(CONSUMERS, group), stream_consumer_name(s, consumer));
		erase(s, key_of_owner(NAMES, consumer), NOTHING);
		return 0;
	}
	for (uint32_t i = 0; i < n; i++)
		ids[i] = stream_id_at(s, span.rank + i);
	structure_remove(s, span.rank, n);
	erase_pendings(s, group, ids, n);
	return n;
}

/* ---------------------------------------------------------------- pending entries */

struct stream_span
stream_pendings(struct structure *s, uint64_t owner, struct stream_range range)
{
	return span_between(
	    s, key_of_pending(owner, range.from), key_of_pending(owner, range.to), true);
}

static struct stream_pending
decode_pending(struct stream_id id, struct slice value)
{
	struct stream_pending pending = {.id = id};

	pending.consumer = take_number(&value);
	pending.delivered_ms = (int64_t)take_number(&value);
	pending.deliveries = take_number(&value);
	return pending;
}

bool
stream_find_pending(
    struct structure *s, uint64_t group, struct stream_id id, struct stream_pending *pending)
{
	uint32_t rank;

	if (!find(s, key_of_pending(group, id), NOTHING, &rank))
		return false;
	*pending = decode_pending(id, structure_value(s, rank));
	return true;
}

struct stream_pending
stream_pending_at(struct structure *s, uint64_t group, uint32_t rank)
{
	const struct stream_id id = stream_id_at(s, rank);
	struct stream_pending pending = decode_pending(id, structure_value(s, rank));

	/* A consumer's entry has no value. */
	if (pending.consumer == 0)
		(void)stream_find_pending(s, group, id, &pending);
	return pending;
}

void
stream_put_pending(struct structure *s, uint64_t group, const struct stream_pending *pending)
{
	const struct code key = key_of_pending(group, pending->id);
	struct code value = {0};
	uint64_t former = 0;
	uint32_t rank;

	add_number(&value, pending->consumer);
	add_number(&value, (uint64_t)pending->delivered_ms);
	add_number(&value, pending->deliveries);
	if (find(s, key, NOTHING, &rank)) {
		former = decode_pending(pending->id, structure_value(s, rank)).consumer;
		structure_set_value(s, rank, bytes_of(&value));
	} else {
		structure_insert(s, rank, NOTHING, bytes_of(&key), bytes_of(&value));
	}
	if (former == pending->consumer)
		return;
	if (former != 0)
		erase(s, key_of_pending(former, pending->id), NOTHING);
	put(s, key_of_pending(pending->consumer, pending->id), NOTHING, NOTHING);
}

bool
stream_remove_pending(struct structure *s, uint64_t group, struct stream_id id)
{
	uint64_t consumer;
	uint32_t rank;

	if (!find(s, key_of_pending(group, id), NOTHING, &rank))
		return false;
	consumer = decode_pending(id, structure_value(s, rank)).consumer;
	structure_remove(s, rank, 1);
	erase(s, key_of_pending(consumer, id), NOTHING);
	return true;
}

/* Whether XDEL has removed a message that came after the present first one. */
static bool
has_gap(const struct stream_meta *meta)
{
	return meta->length > 0 && !stream_id_less(meta->max_deleted_id, meta->first_id);
}

int64_t
stream_position(const struct stream_meta *meta, struct stream_id id)
{
	if (meta->entries_added == 0)
		return 0;
	if (stream_id_less(meta->last_id, id))
		return STREAM_UNKNOWN;
	if (meta->length == 0 || stream_id_equal(id, meta->last_id))
		return (int64_t)meta->entries_added;
	if (has_gap(meta) || stream_id_less(meta->first_id, id))
		return STREAM_UNKNOWN;
	if (!stream_id_equal(id, STREAM_ID_MIN) && stream_id_less(id, meta->max_deleted_id))
		return STREAM_UNKNOWN;
	return (int64_t)(meta->entries_added - meta->length + stream_id_equal(id, meta->first_id));
}

/* Whether GROUP has a count of read entries, which no XDEL from its last ID on has spoiled. */
static bool
count_holds(const struct stream_meta *meta, const struct stream_group *group)
{
	return group->entries_read != STREAM_UNKNOWN &&
	    (stream_id_equal(meta->max_deleted_id, STREAM_ID_MIN) ||
		stream_id_less(meta->max_deleted_id, group->last_id));
}

void
stream_advance(const struct stream_meta *meta, struct stream_group *group, struct stream_id id)
{
	if (count_holds(meta, group) && !stream_id_less(group->last_id, meta->first_id))
		group->entries_read = (int64_t)((uint64_t)group->entries_read + 1);
	else
		group->entries_read = stream_position(meta, id);
	group->last_id = id;
}

bool
stream_lag(const struct stream_meta *meta, const struct stream_group *group, int64_t *lag)
{
	int64_t position = group->entries_read;

	if (meta->length == 0 ||
	    (stream_id_less(group->last_id, meta->first_id) && !has_gap(meta))) {
		*lag = meta->length;
		return true;
	}
	if (!count_holds(meta, group))
		position = stream_position(meta, group->last_id);
	*lag = (int64_t)(meta->entries_added - (uint64_t)position);
	return position != STREAM_UNKNOWN;
}

int64_t
stream_limit_count(const struct stream_meta *meta, int64_t entries_read)
{
	if (entries_read != STREAM_UNKNOWN && (uint64_t)entries_read > meta->entries_added)
		return (int64_t)meta->entries_added;
	return entries_read;
}

void
stream_limit_groups(struct structure *s, const struct stream_meta *meta)
{
	const struct stream_span groups = stream_groups(s);

	for (uint32_t i = 0; i < groups.count && !structure_has_failed(s); i++) {
		struct stream_group group = stream_group_at(s, groups.rank + i);
		const int64_t limited = stream_limit_count(meta, group.entries_read);
		struct code value;

		if (limited == group.entries_read)
			continue;
		group.entries_read = limited;
		value = encode_group(&group);
		structure_set_value(s, groups.rank + i, bytes_of(&value));
	}
}
