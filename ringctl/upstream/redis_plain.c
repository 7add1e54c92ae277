/* ringctl/upstream/redis_plain.c: see redis_plain.h.
 *
 * The replies are turned into the events of rdb.h. Nothing here checks their shape: a missing part
 * reads as empty or 0, and the caller decodes the object afterwards.
 */
#include "ringctl/upstream/redis_plain.h"

#include <math.h>

#include "base/number.h"
#include "proto/resp/double.h"
#include "proto/resp/rdb_writer.h"

#define FIELDS_AT_ONCE 1000u

static const struct plain_type {
	const char *name;
	enum rdb_type type;
	size_t key_at; /* in the command */
	const char *command[6];
} plain_types[] = {
    {"list", RDB_TYPE_LIST, 1, {"LRANGE", "", "0", "-1"}},
    {"set", RDB_TYPE_SET, 1, {"SMEMBERS", ""}},
    {"hash", RDB_TYPE_HASH, 1, {"HGETALL", ""}},
    {"zset", RDB_TYPE_ZSET, 1, {"ZRANGE", "", "0", "-1", "WITHSCORES"}},
    {"stream", RDB_TYPE_STREAM, 2, {"XINFO", "STREAM", "", "FULL", "COUNT", "0"}},
};

/* ---------------------------------------------------------------- replies as events */

static size_t
count_of(const redisReply *array)
{
	return redis_is_array(array, 0) ? array->elements : 0;
}

static const redisReply *
at(const redisReply *array, size_t i)
{
	static const redisReply nil = {.type = REDIS_REPLY_NIL};

	return i < count_of(array) ? array->element[i] : &nil;
}

static struct rdb_id
id_of(const redisReply *reply)
{
	struct slice text = redis_text(reply);
	struct rdb_id id = {0};

	(void)number_parse_u64(slice_take_until(&text, '-'), &id.ms);
	(void)number_parse_u64(text, &id.seq);
	return id;
}

static int64_t
number_or(const redisReply *map, const char *name, int64_t otherwise)
{
	const redisReply *number = redis_lookup(map, name);

	return number->type == REDIS_REPLY_INTEGER ? number->integer : otherwise;
}

#define ADD(w, ...) rdb_writer_add((w), &(struct rdb_event){__VA_ARGS__})

/* MESSAGE is [id, [field, value, ...]]. */
static void
add_message(struct rdb_writer *w, const redisReply *message)
{
	const redisReply *words = at(message, 1);

	for (size_t i = 0; i < count_of(words); i += 2)
		ADD(w, .kind = RDB_FIELD, .name = redis_text(at(words, i)),
		    .value = redis_text(at(words, i + 1)));
	ADD(w, .kind = RDB_MESSAGE, .n.id = id_of(at(message, 0)));
}

static void
add_consumer(struct rdb_writer *w, const redisReply *consumer)
{
	const redisReply *pending = redis_lookup(consumer, "pending");
	const int64_t seen = number_or(consumer, "seen-time", 0);

	ADD(w, .kind = RDB_CONSUMER, .name = redis_text(redis_lookup(consumer, "name")),
	    .n.time_ms = seen, .n.active_ms = number_or(consumer, "active-time", seen));
	for (size_t i = 0; i < count_of(pending); i++)
		ADD(w, .kind = RDB_OWNED, .n.id = id_of(at(at(pending, i), 0)));
}

/* An entry that XNACK has released gets a consumer with an empty name, as in rdb.h. Returns whether
 * there is any. */
static bool
add_released(struct rdb_writer *w, const redisReply *group)
{
	const redisReply *pending = redis_lookup(group, "pending");

	if (number_or(group, "nacked-count", 0) == 0)
		return false;
	ADD(w, .kind = RDB_CONSUMER, .name = SLICE_LITERAL(""));
	for (size_t i = 0; i < count_of(pending); i++)
		if (redis_text(at(at(pending, i), 1)).len == 0)
			ADD(w, .kind = RDB_OWNED, .n.id = id_of(at(at(pending, i), 0)));
	return true;
}

/* A pending entry is [id, consumer, time, deliveries]. Returns whether any state was left out. */
static bool
add_group(struct rdb_writer *w, const redisReply *group)
{
	const redisReply *pending = redis_lookup(group, "pending"),
			 *consumers = redis_lookup(group, "consumers");

	ADD(w, .kind = RDB_GROUP, .name = redis_text(redis_lookup(group, "name")),
	    .n.id = id_of(redis_lookup(group, "last-delivered-id")),
	    .n.count = (uint64_t)number_or(group, "entries-read", -1));
	for (size_t i = 0; i < count_of(pending); i++)
		ADD(w, .kind = RDB_PENDING, .n.id = id_of(at(at(pending, i), 0)),
		    .n.time_ms = at(at(pending, i), 2)->integer,
		    .n.count = (uint64_t)at(at(pending, i), 3)->integer);
	for (size_t i = 0; i < count_of(consumers); i++)
		add_consumer(w, at(consumers, i));
	return add_released(w, group);
}

/* Redis 6 lacks the counts for a group's lag. Returns whether any state was left out. */
static bool
write_stream(struct rdb_writer *w, const redisReply *info)
{
	const redisReply *messages = redis_lookup(info, "entries"),
			 *groups = redis_lookup(info, "groups");
	const int64_t added = number_or(info, "entries-added", -1);
	bool is_stripped = number_or(info, "iids-tracked", 0) > 0;

	rdb_writer_begin(w, added >= 0 ? RDB_TYPE_STREAM_3 : RDB_TYPE_STREAM, 0);
	for (size_t i = 0; i < count_of(messages); i++)
		add_message(w, at(messages, i));
	ADD(w, .kind = RDB_META, .n.id = id_of(redis_lookup(info, "last-generated-id")),
	    .n.deleted_id = id_of(redis_lookup(info, "max-deleted-entry-id")),
	    .n.count = (uint64_t)number_or(info, "length", 0), .n.added = (uint64_t)added);
	for (size_t i = 0; i < count_of(groups); i++)
		is_stripped |= add_group(w, at(groups, i));
	return is_stripped;
}

/* DEADLINES has 8 bytes for each field of a hash, or is empty. */
static void
write_members(
    struct rdb_writer *w, enum rdb_type type, const redisReply *words, struct slice deadlines)
{
	const size_t width = type == RDB_TYPE_HASH || type == RDB_TYPE_ZSET ? 2 : 1;

	rdb_writer_begin(w, deadlines.len > 0 ? RDB_TYPE_HASH_DEADLINES : type, 0);
	for (size_t i = 0; i < count_of(words); i += width) {
		struct rdb_event e = {.kind = RDB_MEMBER,
		    .name = redis_text(at(words, i)),
		    .value = redis_text(at(words, i + 1))};
		uint64_t deadline;

		if (type == RDB_TYPE_ZSET && !resp_parse_double(e.value, &e.n.score))
			e.n.score = NAN;
		if (slice_take_u64(&deadlines, &deadline))
			e.n.time_ms = (int64_t)deadline;
		rdb_writer_add(w, &e);
	}
}

/* ---------------------------------------------------------------- requests */

static void
request_value(struct upstream *s, struct plain_key *key)
{
	struct slice words[6];
	size_t count = 0;

	for (size_t i = 0; i < sizeof(plain_types) / sizeof(*plain_types); i++)
		if (key->value->type == REDIS_REPLY_STATUS &&
		    slice_is(redis_text(key->value), plain_types[i].name))
			key->type = &plain_types[i];
	for (; key->type != NULL && count < 6 && key->type->command[count] != NULL; count++)
		words[count] = count == key->type->key_at
		    ? key->key
		    : slice_of_string(key->type->command[count]);
	if (count > 0)
		redis_queue(s, words, count);
	REDIS_QUEUE(s, SLICE_LITERAL("PTTL"), key->key);
}

static size_t
count_fields(const struct upstream *s, const struct plain_key *key)
{
	return key->type != NULL && key->type->type == RDB_TYPE_HASH && !s->lacks_field_ttls
	    ? count_of(key->value) / 2
	    : 0;
}

/* Returns the number of requests. */
static size_t
request_deadlines(struct upstream *s, const struct plain_key *key)
{
	const size_t fields = count_fields(s, key);
	char number[NUMBER_U64_MAX_LEN + 8];
	struct slice words[4 + FIELDS_AT_ONCE] = {
	    SLICE_LITERAL("HPEXPIRETIME"), key->key, SLICE_LITERAL("FIELDS")};
	size_t requests = 0;

	for (size_t done = 0; done < fields; done += FIELDS_AT_ONCE, requests++) {
		const size_t count =
		    fields - done < FIELDS_AT_ONCE ? fields - done : FIELDS_AT_ONCE;

		words[3] = slice_of(number, (size_t)(number_format_u64(number, count) - number));
		for (size_t i = 0; i < count; i++)
			words[4 + i] = redis_text(at(key->value, 2 * (done + i)));
		redis_queue(s, words, 4 + count);
	}
	return requests;
}

/* HPEXPIRETIME returns -1 for a field without a TTL, and -2 for one that is gone by now. An error
 * takes the place of the value. */
static bool
read_deadlines(struct upstream *s, struct plain_key *key, size_t requests, struct buffer *deadlines)
{
	bool has_any = false;

	deadlines->len = 0;
	while (requests-- > 0) {
		redisReply *reply = redis_receive(s);

		if (reply == NULL)
			return false;
		for (size_t i = 0; i < count_of(reply); i++) {
			const long long deadline = at(reply, i)->integer;

			buffer_append_u64(
			    deadlines, deadline > 0 ? (uint64_t)deadline : deadline != -1);
			has_any |= deadline != -1;
		}
		if (redis_is_error(reply, "ERR unknown command")) {
			s->lacks_field_ttls = true;
		} else if (redis_is_error(reply, "")) {
			freeReplyObject(key->value);
			key->value = reply;
			continue;
		}
		freeReplyObject(reply);
	}
	deadlines->len = has_any ? deadlines->len : 0;
	return true;
}

static void
encode(struct plain_key *key, struct slice deadlines)
{
	struct rdb_writer w = {0};
	struct slice object;

	if (key->type == NULL || count_of(key->value) == 0)
		return;
	if (key->type->type == RDB_TYPE_STREAM)
		key->is_stripped = write_stream(&w, key->value);
	else
		write_members(&w, key->type->type, key->value, deadlines);
	object = rdb_writer_end(&w);
	(void)allocated(w.out.failed ? NULL : w.out.data);
	buffer_put(&key->payload, object.ptr, object.len);
	buffer_put(&key->payload, (char[DUMP_TAIL_SIZE]){0}, DUMP_TAIL_SIZE);
	rdb_writer_fini(&w);
}

static bool
read_values(struct upstream *s, struct plain_key *keys, size_t count)
{
	for (size_t i = 0; i < count; i++)
		REDIS_QUEUE(s, SLICE_LITERAL("TYPE"), keys[i].key);
	for (size_t i = 0; i < count; i++)
		if ((keys[i].value = redis_receive(s)) == NULL)
			return false;
	for (size_t i = 0; i < count; i++)
		request_value(s, &keys[i]);
	for (struct plain_key *key = keys; key < keys + count; key++) {
		if (key->type != NULL) {
			freeReplyObject(key->value);
			key->value = redis_receive(s);
		}
		if (key->value == NULL || (key->ttl = redis_receive(s)) == NULL)
			return false;
	}
	return true;
}

bool
redis_plain_read(struct upstream *s, struct plain_key *keys, size_t count)
{
	size_t requests[PLAIN_KEYS_MAX];
	struct buffer deadlines = {0};
	bool ok = true;

	ASSERT(count <= PLAIN_KEYS_MAX);
	if (!read_values(s, keys, count))
		return false;
	for (size_t i = 0; i < count; i++)
		requests[i] = request_deadlines(s, &keys[i]);
	for (size_t i = 0; ok && i < count; i++)
		if ((ok = read_deadlines(s, &keys[i], requests[i], &deadlines)))
			encode(&keys[i], buffer_bytes(&deadlines));
	buffer_fini(&deadlines);
	return ok;
}

void
plain_key_fini(struct plain_key *key)
{
	freeReplyObject(key->value);
	freeReplyObject(key->ttl);
	buffer_fini(&key->payload);
}
