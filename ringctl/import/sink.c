/* ringctl/import/sink.c: see sink.h. */
#include "ringctl/import/sink.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "cluster/key_encode.h"
#include "ringctl/backup/libraries.h"
#include "ringctl/buffer.h"
#include "ringctl/import/interrupt.h"
#include "ringctl/key_text.h"
#include "ringctl/progress.h"

#define STEPS_PER_SECOND 10u
#define NAP_MS           100u
#define NS_PER_MS        UINT64_C(1000000)

struct sink {
	const struct options *o;
	struct writer *writer; /* NULL in a dry run */
	struct skips *skips;
	uint64_t started_ms;

	pthread_mutex_t lock;  /* guards the rest */
	uint64_t items, bytes; /* that were put */
	uint64_t next_turn_ns; /* when --rate allows the next key */
	enum status status;
	json_t *errors;
};

struct sink *
sink_new(const struct options *o)
{
	struct sink *s = allocated(calloc(1, sizeof(*s)));

	s->o = o;
	s->writer = o->dry_run ? NULL : writer_new(o);
	s->skips = skips_new(o);
	if (s->writer != NULL)
		writer_report_to(s->writer, s->skips);
	s->started_ms = monotonic_ms();
	s->errors = allocated(json_array());
	(void)pthread_mutex_init(&s->lock, NULL);
	return s;
}

void
sink_free(struct sink **s)
{
	if ((*s)->writer != NULL)
		writer_free(&(*s)->writer);
	skips_free(&(*s)->skips);
	json_decref((*s)->errors);
	(void)pthread_mutex_destroy(&(*s)->lock);
	free(*s);
	*s = NULL;
}

void
sink_lane_init(struct sink_lane *lane, struct sink *s)
{
	*lane = (struct sink_lane){.sink = s,
	    .shows_bytes = true,
	    .writer = s->writer != NULL ? writer_lane_new(s->writer) : NULL};
}

void
sink_lane_fini(struct sink_lane *lane)
{
	sink_flush(lane);
	if (lane->writer != NULL)
		writer_lane_free(&lane->writer);
}

/* Only an item of Redis keeps its milliseconds. Others are rounded down, so that they never outlive
 * their original. Returns false if the item has expired. */
static bool
set_expiry(struct writer_item *stored, const struct import_item *item, uint32_t max_ttl)
{
	const uint64_t now = realtime_ms(), latest = now + max_ttl * UINT64_C(1000);
	uint64_t at = item->expires_ms;

	if (max_ttl > 0 && (at == 0 || at > latest))
		at = latest;
	stored->expires = at / 1000;
	stored->ms = item->is_redis && at != 0 ? (uint16_t)(at % 1000 + 1) : 0;
	return item->expires_ms == 0 || stored->expires * 1000 + stored->ms > now;
}

static unsigned
database_of(const struct sink *s, const struct import_item *item)
{
	return s->o->has_redis_db ? s->o->redis_db : item->database;
}

static struct slice
name_of(const struct sink *s, const struct import_item *item, char buffer[KEY_NAME_MAX])
{
	return item->is_redis ? key_encode(buffer, database_of(s, item), item->key) : item->key;
}

/* Queues STORED with TAIL, the rest of a long key, in front of its value. */
static void
put_with_tail(struct writer_lane *writer, struct writer_item stored, struct slice tail)
{
	struct buffer whole = {0};

	if (tail.len > 0) {
		buffer_put(&whole, tail.ptr, tail.len);
		buffer_put(&whole, stored.value.ptr, stored.value.len);
		stored.value = buffer_bytes(&whole);
	}
	writer_put(writer, &stored);
	buffer_fini(&whole);
}

bool
sink_put(struct sink_lane *lane, const struct import_item *item, struct writer_receipt *receipt)
{
	struct sink *s = lane->sink;
	char name[KEY_NAME_MAX];
	struct writer_item stored = {.key = name_of(s, item, name),
	    .value = item->value,
	    .flags = item->flags,
	    .is_structure = item->is_structure,
	    .receipt = receipt};

	stored.base64 = key_name_form(stored.key) == 0 && key_needs_base64(stored.key);
	if (!item->is_redis && !key_fits_meta(item->key)) {
		sink_skip_key(s, SKIP_KEY_LENGTH, item->database, item->key);
		return false;
	}
	if (!set_expiry(&stored, item, s->o->import.max_ttl)) {
		sink_skip_key(s, SKIP_EXPIRED, item->database, item->key);
		return false;
	}
	if (lane->writer != NULL)
		put_with_tail(lane->writer, stored,
		    item->is_redis ? key_tail(database_of(s, item), item->key) : SLICE_LITERAL(""));
	lane->items++;
	lane->bytes += item->key.len + item->value.len;
	return true;
}

void
sink_take_back(
    struct sink_lane *lane, const struct import_item *item, const struct writer_receipt *receipt)
{
	struct sink *s = lane->sink;
	char name[KEY_NAME_MAX];

	if (receipt->fate == WRITER_STORED) {
		writer_take_back(lane->writer, name_of(s, item, name), receipt);
	} else if (receipt->fate == WRITER_IN_DOUBT) {
		json_t *key = printable_text(item->key);

		sink_fail(s, STATUS_REFUSED,
		    "key %s in database %u may be stale: the target did not confirm whether this import "
		    "stored it. Delete the key, unless the target had it before",
		    json_string_value(key), item->is_redis ? database_of(s, item) : 0);
		json_decref(key);
	}
}

void
sink_put_libraries(struct sink *s, struct slice payload)
{
	struct fleet fleet;
	uint64_t refused;

	if (s->o->dry_run) {
		progress_note(
		    "the source has libraries of functions, so the target needs --scripts");
		return;
	}
	fleet_init(&fleet, s->o);
	if ((refused = restore_libraries(s->o, &fleet, payload)) > 0)
		sink_fail(s, STATUS_REFUSED,
		    "the target has refused libraries of functions: %" PRIu64
		    "; it needs --scripts, and the user the permission script",
		    refused);
	fleet_fini(&fleet);
}

void
sink_flush(struct sink_lane *lane)
{
	struct sink *s = lane->sink;

	if (lane->writer != NULL)
		writer_flush(lane->writer);
	progress_add(lane->items, lane->shows_bytes ? lane->bytes : 0);
	(void)pthread_mutex_lock(&s->lock);
	s->items += lane->items;
	s->bytes += lane->bytes;
	(void)pthread_mutex_unlock(&s->lock);
	lane->items = lane->bytes = 0;
}

void
sink_skip(struct sink *s, enum skip why)
{
	progress_add(1, 0);
	skips_add_unnamed(s->skips, why, 1);
}

void
sink_skip_key(struct sink *s, enum skip why, unsigned database, struct slice key)
{
	progress_add(1, 0);
	skips_add(s->skips, why, database, key);
}

struct skips *
sink_skips(struct sink *s)
{
	return s->skips;
}

size_t
sink_step(const struct sink *s, size_t most)
{
	const size_t step = s->o->import.rate / STEPS_PER_SECOND;

	return s->o->import.rate == 0 || step > most ? most : step > 0 ? step : 1;
}

/* Time that was not used earns no credit, so a pause is not followed by a burst. */
bool
sink_pace(struct sink *s, size_t count)
{
	const uint32_t rate = s->o->import.rate;
	uint64_t now = monotonic_ns(), turn;

	(void)pthread_mutex_lock(&s->lock);
	turn = s->next_turn_ns > now ? s->next_turn_ns : now;
	s->next_turn_ns = rate > 0 ? turn + count * 1000 * NS_PER_MS / rate : 0;
	(void)pthread_mutex_unlock(&s->lock);
	for (; !interrupt_pending(); now = monotonic_ns()) {
		const uint64_t ms = turn > now ? (turn - now) / NS_PER_MS : 0;

		if (ms == 0)
			return true;
		rest(ms < NAP_MS ? (unsigned)ms : NAP_MS);
	}
	return false;
}

void
sink_fail(struct sink *s, enum status status, const char *format, ...)
{
	va_list arguments;
	char *text;

	va_start(arguments, format);
	text = allocated(vasprintf(&text, format, arguments) < 0 ? NULL : text);
	va_end(arguments);
	progress_note("%s", text);
	(void)pthread_mutex_lock(&s->lock);
	s->status = s->status == STATUS_OK ? status : s->status;
	(void)json_array_append_new(s->errors, json_of(slice_of_string(text)));
	(void)pthread_mutex_unlock(&s->lock);
	free(text);
}

bool
sink_has_stored(struct sink *s)
{
	return s->writer != NULL && writer_counts(s->writer).stored > 0;
}

json_t *
sink_result(struct sink *s, enum status *status)
{
	const struct writer_counts counts = s->writer != NULL
	    ? writer_counts(s->writer)
	    : (struct writer_counts){.stored = s->items};
	json_t *result = allocated(json_pack("{s:b, s:I, s:n, s:I, s:I, s:I, s:I, s:I, s:O}",
	    "dry_run", s->o->dry_run, "imported", (json_int_t)counts.stored, "skipped",
	    "taken_back", (json_int_t)counts.taken_back, "rewritten", (json_int_t)counts.rewritten,
	    "unconfirmed", (json_int_t)counts.unconfirmed, "bytes_read", (json_int_t)s->bytes,
	    "milliseconds", (json_int_t)(monotonic_ms() - s->started_ms), "errors", s->errors));

	*status = s->status;
	skips_report(s->skips, result, status);
	return result;
}
