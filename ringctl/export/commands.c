/* ringctl/export/commands.c: see commands.h. */
#include "ringctl/export/commands.h"

#include "base/number.h"
#include "proto/resp/double.h"
#include "proto/resp/number.h"
#include "ringctl/export/convert.h"

#define COMMAND_BYTES ((size_t)1 << 20)
#define COMMAND_WORDS 2000u

#define WORD(text) SLICE_LITERAL(text)
#define EMIT(b, ...)                                                                               \
	(b)->emit((b)->context, (const struct slice[]){__VA_ARGS__},                               \
	    sizeof((const struct slice[]){__VA_ARGS__}) / sizeof(struct slice))

struct pending {
	struct rdb_id id; /* first, for compare_ids */
	uint64_t delivered_ms, deliveries;
};

struct builder {
	struct slice key;
	struct release release;
	command_emit *emit;
	void *context;

	struct buffer words; /* counted: the arguments that are collected */
	size_t count;
	struct buffer slices; /* of a command with these arguments */

	bool has_messages;
	struct buffer group, consumer; /* their names */
	struct buffer pendings;        /* of the group, by ID */
};

static void
collect(struct builder *b, struct slice word)
{
	buffer_append_counted(&b->words, word);
	b->count++;
}

/* Emits NAME with the key, FIRST if there is any, and the collected arguments. */
static void
emit_collected(struct builder *b, struct slice name, const struct slice *first)
{
	struct slice rest = buffer_bytes(&b->words), *words;
	size_t n = 0;

	if (b->count == 0)
		return;
	(void)allocated(b->words.failed ? NULL : b);
	words = (void *)buffer_reserve(&b->slices, (b->count + 4) * sizeof(*words));
	words[n++] = name;
	words[n++] = b->key;
	if (first != NULL)
		words[n++] = *first;
	while (slice_take_counted(&rest, &words[n]))
		n++;
	b->emit(b->context, words, n);
	b->count = b->words.len = 0;
}

/* ---------------------------------------------------------------- members */

static struct slice
command_of(enum rdb_family family)
{
	static const char *const names[] = {
	    [RDB_HASH] = "HSET", [RDB_SET] = "SADD", [RDB_LIST] = "RPUSH", [RDB_ZSET] = "ZADD"};

	ASSERT(family != RDB_OTHER && family != RDB_STREAM);
	return slice_of_string(names[family]);
}

static void
add_member(struct builder *b, enum rdb_family family, const struct rdb_event *e)
{
	char text[RESP_DOUBLE_MAX];

	if (family == RDB_ZSET)
		collect(b, slice_of(text, (size_t)(resp_format_double(text, e->n.score) - text)));
	collect(b, e->name);
	if (family == RDB_HASH)
		collect(b, e->value);
	if (b->count >= COMMAND_WORDS || b->words.len >= COMMAND_BYTES || e->n.time_ms != 0)
		emit_collected(b, command_of(family), NULL);
	if (e->n.time_ms != 0)
		EMIT(b, WORD("HPEXPIREAT"), b->key, number_slice(text, (uint64_t)e->n.time_ms),
		    WORD("FIELDS"), WORD("1"), e->name);
}

/* ---------------------------------------------------------------- streams */

static bool
has_counts(const struct builder *b)
{
	return release_rdb_version(b->release) >= RDB_REDIS_7_0;
}

/* Only XGROUP can make an empty stream. */
static void
add_meta(struct builder *b, const struct rdb_event *e)
{
	char last[STREAM_ID_TEXT_MAX], deleted[STREAM_ID_TEXT_MAX], added[NUMBER_U64_MAX_LEN];

	if (!b->has_messages) {
		EMIT(b, WORD("XGROUP"), WORD("CREATE"), b->key, WORD("g"), WORD("0"),
		    WORD("MKSTREAM"));
		EMIT(b, WORD("XGROUP"), WORD("DESTROY"), b->key, WORD("g"));
	}
	collect(b, stream_format_id(last, e->n.id.ms, e->n.id.seq));
	if (has_counts(b)) {
		collect(b, WORD("ENTRIESADDED"));
		collect(b, number_slice(added, e->n.added));
		collect(b, WORD("MAXDELETEDID"));
		collect(b, stream_format_id(deleted, e->n.deleted_id.ms, e->n.deleted_id.seq));
	}
	emit_collected(b, WORD("XSETID"), NULL);
}

static void
add_group(struct builder *b, const struct rdb_event *e)
{
	char id[STREAM_ID_TEXT_MAX], read[NUMBER_U64_MAX_LEN];
	const struct slice words[] = {WORD("XGROUP"), WORD("CREATE"), b->key, e->name,
	    stream_format_id(id, e->n.id.ms, e->n.id.seq), WORD("ENTRIESREAD"),
	    number_slice(read, e->n.count)};

	b->emit(b->context, words, has_counts(b) && (int64_t)e->n.count >= 0 ? 7 : 5);
	b->group.len = b->pendings.len = 0;
	buffer_put(&b->group, e->name.ptr, e->name.len);
}

/* Before Redis 6.2, reading a consumer's history is what creates it. */
static void
add_consumer(struct builder *b, const struct rdb_event *e)
{
	const struct slice group = buffer_bytes(&b->group);

	if (b->release.number >= RELEASE(6, 2))
		EMIT(b, WORD("XGROUP"), WORD("CREATECONSUMER"), b->key, group, e->name);
	else
		EMIT(b, WORD("XREADGROUP"), WORD("GROUP"), group, e->name, WORD("STREAMS"), b->key,
		    WORD("0"));
	b->consumer.len = 0;
	buffer_put(&b->consumer, e->name.ptr, e->name.len);
}

static int
compare_ids(const void *left, const void *right)
{
	const struct rdb_id *a = left, *b = right;

	return number_compare_u64(
	    a->ms != b->ms ? &a->ms : &a->seq, a->ms != b->ms ? &b->ms : &b->seq);
}

static void
claim(struct builder *b, struct rdb_id id)
{
	char text[STREAM_ID_TEXT_MAX], time[NUMBER_U64_MAX_LEN], count[NUMBER_U64_MAX_LEN];
	const struct pending *p = bsearch(&id, buffer_bytes(&b->pendings).ptr,
	    b->pendings.len / sizeof(*p), sizeof(*p), compare_ids);

	if (p != NULL)
		EMIT(b, WORD("XCLAIM"), b->key, buffer_bytes(&b->group), buffer_bytes(&b->consumer),
		    WORD("0"), stream_format_id(text, id.ms, id.seq), WORD("TIME"),
		    number_slice(time, p->delivered_ms), WORD("RETRYCOUNT"),
		    number_slice(count, p->deliveries), WORD("FORCE"), WORD("JUSTID"));
}

static void
add_stream_event(struct builder *b, const struct rdb_event *e)
{
	const struct pending pending = {e->n.id, (uint64_t)e->n.time_ms, e->n.count};
	char text[STREAM_ID_TEXT_MAX];
	struct slice id;

	switch (e->kind) {
	case RDB_FIELD:
		collect(b, e->name);
		collect(b, e->value);
		break;
	case RDB_MESSAGE:
		id = stream_format_id(text, e->n.id.ms, e->n.id.seq);
		emit_collected(b, WORD("XADD"), &id);
		b->has_messages = true;
		break;
	case RDB_META:
		add_meta(b, e);
		break;
	case RDB_GROUP:
		add_group(b, e);
		break;
	case RDB_PENDING:
		buffer_put(&b->pendings, &pending, sizeof(pending));
		break;
	case RDB_CONSUMER:
		add_consumer(b, e);
		break;
	default:
		claim(b, e->n.id);
	}
}

void
commands_rebuild(
    const struct walk_item *item, struct release release, command_emit *emit, void *context)
{
	struct builder b = {.key = item->key, .release = release, .emit = emit, .context = context};
	struct events events;
	struct rdb_event e;

	for (events_init(&events, item, 0); events_next(&events, &e);)
		if (e.kind == RDB_MEMBER)
			add_member(&b, events.reader.family, &e);
		else
			add_stream_event(&b, &e);
	if (events.reader.family != RDB_STREAM)
		emit_collected(&b, command_of(events.reader.family), NULL);
	buffer_fini(&b.words);
	buffer_fini(&b.slices);
	buffer_fini(&b.group);
	buffer_fini(&b.consumer);
	buffer_fini(&b.pendings);
}
