/* server/stats/stats_walk.c: answers that walk the whole store, a few buckets at a time: `stats sizes`
 * and `stats bigkeys`. */
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/number.h"
#include "proto/escape.h"
#include "server/core/objects.h"
#include "server/core/report.h"
#include "server/core/worker.h"
#include "server/settings/settings.h"
#include "server/stats/impl.h"

/* Calls of store_walk in one piece: each visits a few buckets. */
#define STEPS 64u

/* ---------------------------------------------------------------- sizes */

/* Sizes are counted in steps of this many bytes, as memcached does. */
#define SIZE_STEP 32u

/* Counts looked at in one piece: with -I of a gigabyte there are millions. */
#define LOOKS 65536u

/* First the store is walked and counted, then the counts are told. */
struct sizes_cursor {
	struct stats_cursor base;
	struct worker *worker;
	uint64_t at; /* of the walk */
	bool walked;
	uint32_t next;    /* index of the count to be told next */
	uint32_t buckets; /* number of counts; 0 = sizes are not tracked */
	uint64_t counts[];
};

void
stats_sizes_status(struct stats_sink *sink, bool on)
{
	const struct stats_label *label = NULL;

	STAT_TEXT(sizes_status, TEXT, "", slice_of_string(on ? "enabled" : "disabled"),
	    "whether items are counted by size");
}

static void
sizes_visit(
    void *context, const struct store_key *key, const struct store_view *view, int slab_class)
{
	struct sizes_cursor *sizes = context;
	uint64_t bucket = (item_total_locked(sizes->worker, key, view) + SIZE_STEP - 1) / SIZE_STEP;

	(void)slab_class;
	sizes->counts[bucket < sizes->buckets ? bucket : sizes->buckets - 1]++;
}

/* Looks at some of the counts, most of which may be 0, and tells the others; false behind the last. */
static bool
tell_sizes(struct sizes_cursor *sizes, struct stats_sink *sink)
{
	static const struct stats_figure figure = {"", STATS_GAUGE, "items",
	    "items up to this size, including memcached's item header", false};
	uint32_t looks = sizes->next + LOOKS;

	for (unsigned told = 0; told < STEPS && sizes->next < sizes->buckets && sizes->next < looks;
	     sizes->next++) {
		char text[NUMBER_U64_MAX_LEN];
		struct stats_label size;

		if (sizes->counts[sizes->next] == 0)
			continue;
		size = stats_label_number("size", (uint64_t)sizes->next * SIZE_STEP, text);
		stats_number(sink, &figure, &size, sizes->counts[sizes->next]);
		told++;
	}
	return sizes->next < sizes->buckets;
}

static enum report_result
sizes_more(struct stats_cursor *cursor, struct stats_sink *sink)
{
	struct sizes_cursor *sizes = (struct sizes_cursor *)cursor;

	ASSERT(worker_is_own(sizes->worker));
	if (sizes->buckets == 0) {
		stats_sizes_status(sink, false);
		return REPORT_DONE;
	}
	for (unsigned i = 0; i < STEPS && !sizes->walked; i++)
		sizes->walked = !store_walk(sizes->worker->store, &sizes->at, sizes_visit, sizes);
	return !sizes->walked || tell_sizes(sizes, sink) ? REPORT_MORE : REPORT_DONE;
}

struct stats_cursor *
stats_sizes(struct conn *c)
{
	struct worker *w = c->worker;
	struct sizes_cursor *sizes;
	uint32_t buckets = 0;

	if (load_relaxed(&w->server->settings->track_sizes))
		buckets = (uint32_t)(store_item_max(w->store) / SIZE_STEP) + 2;
	if ((sizes = calloc(1, sizeof(*sizes) + buckets * sizeof(sizes->counts[0]))) == NULL)
		return NULL;
	sizes->base = (struct stats_cursor){sizes_more, stats_cursor_free};
	sizes->worker = w;
	sizes->buckets = buckets;
	return &sizes->base;
}

/* ---------------------------------------------------------------- bigkeys */

/* Items that are told, of each server. */
#define BIG_MAX 100u

struct big {
	uint64_t size;
	uint8_t len, type;
	char name[STORE_KEY_MAX];
};

/* First the store is walked, then the largest items are told. */
struct big_cursor {
	struct stats_cursor base;
	struct worker *worker;
	uint64_t at;   /* of the walk */
	uint64_t seen; /* items */
	unsigned count;
	uint8_t order[BIG_MAX]; /* index in ITEMS, the largest first */
	struct big items[BIG_MAX];
};

/* Where KEY stands in the order; COUNT where it does not. A walk may see an item twice. */
static unsigned
big_find(const struct big_cursor *b, const struct store_key *key)
{
	unsigned i = 0;

	while (i < b->count &&
	    !slice_equal(slice_of(b->items[b->order[i]].name, b->items[b->order[i]].len),
		slice_of(key->data, key->len)))
		i++;
	return i;
}

static void
big_visit(void *context, const struct store_key *key, const struct store_view *view, int slab_class)
{
	const uint64_t size = view->type == STORE_STRING ? view->size : structure_view_bytes(view);
	struct big_cursor *b = context;
	unsigned place;
	uint8_t item;

	(void)slab_class;
	if (view->marks & STORE_COPY)
		return;
	b->seen++;
	if (b->count == BIG_MAX && size <= b->items[b->order[BIG_MAX - 1]].size)
		return;
	place = big_find(b, key);
	if (place == b->count && b->count < BIG_MAX)
		b->order[b->count++] = (uint8_t)place;
	else if (place == BIG_MAX)
		place--;
	/* The item at this place gives way: those behind it move up, and the new one goes up from the end. */
	item = b->order[place];
	memmove(&b->order[place], &b->order[place + 1], b->count - place - 1);
	place = b->count - 1;
	for (; place > 0 && b->items[b->order[place - 1]].size < size; place--)
		b->order[place] = b->order[place - 1];
	b->order[place] = item;
	b->items[item].size = size;
	b->items[item].type = view->type;
	b->items[item].len = (uint8_t)key->len;
	memcpy(b->items[item].name, key->data, key->len);
}

/* A visitor cannot open a structure, so this is its length after the walk. */
static uint64_t
length_of(const struct worker *w, const struct big *item)
{
	const struct store_key key = store_key(w->store, item->name, item->len);
	uint64_t length = 0;
	struct structure s;

	if (item->type == STORE_STRING)
		return item->size;
	structure_init(&s, w->store, &key, SLICE_LITERAL(""), item->type);
	if (structure_open(&s, 0) == STRUCTURE_OK) {
		length = w->server->objects->length(&s);
		structure_cancel(&s);
	}
	structure_fini(&s);
	return length;
}

static void
tell_big(const struct worker *w, struct stats_sink *sink, unsigned place, const struct big *item)
{
	char number[NUMBER_U64_MAX_LEN], name[ESCAPED_MAX(STORE_KEY_MAX)];
	const struct stats_label rank = stats_label_number("rank", place, number), *label = &rank;
	const char *end = escape_key(name, slice_of(item->name, item->len));
	const char *type =
	    item->type == STORE_STRING ? "string" : w->server->objects->type_name(item->type);
	const uint64_t length = length_of(w, item);

	STAT_TEXT(key, TEXT, "", slice_of(name, (size_t)(end - name)),
	    "one of the keys with the largest values");
	STAT(size, GAUGE, "bytes", item->size, "size of the key's value, or memory of a structure");
	STAT_TEXT(type, TEXT, "", slice_of_string(type), "Redis type of the key");
	STAT(length, GAUGE, "elements", length, "elements of a structure, or bytes of a string");
}

static enum report_result
big_more(struct stats_cursor *cursor, struct stats_sink *sink)
{
	struct big_cursor *b = (struct big_cursor *)cursor;
	const struct stats_label *label = NULL;

	ASSERT(worker_is_own(b->worker));
	for (unsigned i = 0; i < STEPS; i++) {
		if (store_walk(b->worker->store, &b->at, big_visit, b))
			continue;
		STAT(items_seen, GAUGE, "items", b->seen, "items scanned");
		for (unsigned j = 0; j < b->count; j++)
			tell_big(b->worker, sink, j + 1, &b->items[b->order[j]]);
		return REPORT_DONE;
	}
	return REPORT_MORE;
}

static struct stats_cursor *
big_begin(struct conn *c)
{
	struct big_cursor *b = calloc(1, sizeof(*b));

	if (b == NULL)
		return NULL;
	b->base = (struct stats_cursor){big_more, stats_cursor_free};
	b->worker = c->worker;
	return &b->base;
}

const struct stats_group stats_bigkeys = {
    .name = "bigkeys", .prefix = "bigkeys:", .begin = big_begin};
