/* ringctl/import/sink.c: see sink.h. */
#include "ringctl/import/sink.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include "cluster/key_encode.h"
#include "ringctl/backup/libraries.h"
#include "ringctl/buffer.h"
#include "ringctl/import/at_start.h"
#include "ringctl/import/capacity.h"
#include "ringctl/import/fit.h"
#include "ringctl/import/rivals.h"
#include "ringctl/key_text.h"
#include "ringctl/progress.h"
#include "ringctl/shared_pools.h"
#include "ringctl/upstream/pace.h"

/* Redis takes any 63 bits, but `restore` does not. The target shortens this expiry further. */
#define LATEST_MS (UINT32_MAX * UINT64_C(1000))

struct sink {
	const struct options *o;
	struct writer *writer; /* NULL in a dry run */
	struct skips *skips;
	const struct sink_diversion *diversion; /* may be NULL */
	bool has_target;                        /* FLEET has answered */
	struct fleet fleet;
	struct capacity before;     /* the import */
	struct fit *fit;            /* NULL without a target */
	struct shared_pools *pools; /* NULL except in a dry run */
	struct pace pace;
	uint64_t started_ms;
	atomic_bool has_guessed;

	pthread_mutex_t lock;  /* guards the rest */
	uint64_t items, bytes; /* that were put */
	uint64_t libraries;    /* that the target has accepted, or would */
	enum status status;
	json_t *errors;
};

struct sink *
sink_new_diverted(const struct options *o, const struct sink_diversion *diversion)
{
	struct sink *s = allocated(calloc(1, sizeof(*s)));

	s->o = o;
	s->diversion = diversion;
	s->skips = skips_new(o);
	s->pace.rate = o->import.rate;
	s->started_ms = monotonic_ms();
	s->errors = allocated(json_array());
	(void)pthread_mutex_init(&s->lock, NULL);
	return s;
}

struct sink *
sink_new(const struct options *o)
{
	struct sink *s = sink_new_diverted(o, NULL);
	const char *why;

	if (!o->dry_run) {
		s->writer = writer_new(o);
		writer_report_to(s->writer, s->skips);
	}
	s->has_target = fleet_try(&s->fleet, o, &why);
	capacity_init(&s->before, s->has_target ? &s->fleet : NULL);
	if (o->import.max_ttl > 0 &&
	    realtime_ms() + o->import.max_ttl * UINT64_C(1000) < s->before.distant_ms)
		s->before.distant_ms = UINT64_MAX;
	if (s->has_target && (at_start() == NULL || at_start()->eviction == EVICTS_NONE))
		s->fit = fit_new(&s->fleet, false);
	if (o->dry_run)
		s->pools = shared_pools_new(s->has_target ? &s->fleet : NULL);
	if (!s->before.is_known && !o->dry_run && option_text(o, OPTION_STRICT) != NULL)
		progress_note("--strict cannot notice evictions, because the target refuses stats");
	return s;
}

void
sink_free(struct sink **s)
{
	if ((*s)->writer != NULL)
		writer_free(&(*s)->writer);
	if ((*s)->pools != NULL)
		shared_pools_free(&(*s)->pools);
	skips_free(&(*s)->skips);
	capacity_fini(&(*s)->before);
	fit_free(&(*s)->fit);
	fleet_fini(&(*s)->fleet);
	json_decref((*s)->errors);
	(void)pthread_mutex_destroy(&(*s)->lock);
	free(*s);
	*s = NULL;
}

const char *
sink_label(const struct sink *s)
{
	return s->diversion != NULL ? "verify" : "import";
}

static void
warn_early(const struct sink *s)
{
	if (s->fit != NULL && !s->o->dry_run)
		fit_warn(s->fit, true);
}

void
sink_expect_databases(struct sink *s, const uint64_t bytes[KEY_DATABASES])
{
	if (s->fit != NULL)
		fit_expect(s->fit, bytes);
	warn_early(s);
}

void
sink_expect(struct sink *s, uint64_t bytes)
{
	sink_expect_databases(s, (const uint64_t[KEY_DATABASES]){bytes});
}

void
sink_lane_init(struct sink_lane *lane, struct sink *s)
{
	*lane = (struct sink_lane){.sink = s,
	    .shows_bytes = true,
	    .writer = s->writer != NULL ? writer_lane_new(s->writer) : NULL};
	if (s->has_target &&
	    (s->o->dry_run ? s->before.items > 0 : option_text(s->o, OPTION_STRICT) != NULL))
		lane->rivals = rivals_new(&s->fleet, s->skips);
}

void
sink_lane_fini(struct sink_lane *lane)
{
	sink_flush(lane);
	if (lane->writer != NULL)
		writer_lane_free(&lane->writer);
	if (lane->rivals != NULL)
		rivals_free(&lane->rivals);
}

/* Only an item of Redis keeps its milliseconds. Others are rounded down, so that they never outlive
 * their original. Returns false if the item has expired. */
static bool
set_expiry(struct writer_item *stored, const struct import_item *item, uint32_t max_ttl)
{
	const uint64_t now = item->expires_ms != 0 || max_ttl > 0 ? realtime_ms() : 0;
	const uint64_t latest = now + max_ttl * UINT64_C(1000);
	uint64_t at = item->expires_ms < LATEST_MS ? item->expires_ms : LATEST_MS;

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

static enum skip
predict_refusal(struct sink *s, const struct import_item *item, struct slice name, size_t largest)
{
	const enum skip why = capacity_refusal(&s->before, item, largest);

	if (shared_pools_refuse(s->pools, name))
		return SKIP_REFUSED;
	if (why != SKIP_NONE && !s->before.is_known && !atomic_exchange(&s->has_guessed, true))
		progress_note(
		    "%s does not report its settings, so the dry run assumes the default -I",
		    s->o->server);
	return why;
}

/* Does for ITEM what only a dry run and --strict need. Returns false if it is skipped. */
static bool
examine(struct sink_lane *lane, const struct import_item *item, struct writer_item *stored)
{
	struct sink *s = lane->sink;
	struct fingerprint f;
	const size_t largest = fingerprint_init(&f, item, realtime_ms());
	const enum skip why =
	    s->o->dry_run ? predict_refusal(s, item, stored->key, largest) : SKIP_NONE;

	if (why != SKIP_NONE) {
		sink_skip_key(s, why, item->database, item->key);
		return false;
	}
	if (lane->rivals != NULL && rivals_are_full(lane->rivals))
		sink_flush(lane);
	if (lane->rivals != NULL)
		stored->receipt = rivals_add(lane->rivals, item,
		    item->is_redis ? database_of(s, item) : 0, &f, stored->receipt);
	if (s->o->dry_run && stored->receipt != NULL)
		stored->receipt->fate = WRITER_STORED;
	return true;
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

	if (s->diversion != NULL) {
		s->diversion->put(s->diversion->context, item);
		lane->items++;
		return true;
	}
	stored.base64 = key_name_form(stored.key) == 0 && key_needs_base64(stored.key);
	if (!fleet_has_database(s->o, database_of(s, item))) {
		sink_skip_key(s, SKIP_DATABASE, item->database, item->key);
		return false;
	}
	if (!item->is_redis && !key_fits_meta(item->key)) {
		sink_skip_key(s, SKIP_KEY_LENGTH, item->database, item->key);
		return false;
	}
	if (!set_expiry(&stored, item, s->o->import.max_ttl)) {
		sink_skip_key(s, SKIP_EXPIRED, item->database, item->key);
		return false;
	}
	if ((s->o->dry_run || lane->rivals != NULL) && !examine(lane, item, &stored))
		return false;
	if (item->expires_ms > sink_distant_ms(s))
		skips_add(s->skips, SKIP_SHORTENED, item->database, item->key);
	if (lane->writer != NULL)
		put_with_tail(lane->writer, stored,
		    item->is_redis ? key_tail(database_of(s, item), item->key) : SLICE_LITERAL(""));
	if (s->fit != NULL)
		fit_add(s->fit, stored.key, item->key.len + item->value.len);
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

	if (receipt->fate == WRITER_STORED && s->o->dry_run) {
		skips_add(s->skips, SKIP_TAKEN_BACK, item->database, item->key);
	} else if (receipt->fate == WRITER_STORED) {
		writer_take_back(lane->writer, name_of(s, item, name), receipt);
	} else if (receipt->fate == WRITER_IN_DOUBT) {
		json_t *key = printable_text(item->key);

		sink_fail(s, STATUS_REFUSED,
		    "key %s in database %u may be stale: the target did not report whether this import "
		    "stored it. Delete the key, unless the target had it before",
		    json_string_value(key), item->is_redis ? database_of(s, item) : 0);
		json_decref(key);
	}
}

/* Returns how many of COUNT libraries the target would refuse. */
static uint64_t
predict_libraries(struct sink *s, uint64_t count)
{
	if (count > 0 && s->before.lacks_scripts) {
		sink_fail(s, STATUS_REFUSED,
		    "the target would refuse the source's libraries of functions: it needs --scripts");
		return count;
	}
	if (count > 0 && !s->before.has_scripts)
		progress_note(
		    "the source has libraries of functions; the target needs --scripts, which the Redis profiles set");
	return 0;
}

/* Returns how many libraries the target has refused. */
static uint64_t
load_libraries(struct sink *s, struct slice payload)
{
	struct fleet fleet;
	uint64_t refused;

	fleet_init(&fleet, s->o);
	if ((refused = restore_libraries(s->o, &fleet, payload)) > 0)
		sink_fail(s, STATUS_REFUSED,
		    "the target has refused libraries of functions: %" PRIu64
		    ". Start it with --scripts, and give the user the permission script",
		    refused);
	fleet_fini(&fleet);
	return refused;
}

void
sink_put_libraries(struct sink *s, struct slice payload)
{
	uint64_t count;

	if (s->diversion != NULL) {
		s->diversion->put_libraries(s->diversion->context, payload);
		return;
	}
	count = libraries_count(payload);
	count -= s->o->dry_run ? predict_libraries(s, count) : load_libraries(s, payload);
	(void)pthread_mutex_lock(&s->lock);
	s->libraries += count;
	(void)pthread_mutex_unlock(&s->lock);
}

void
sink_flush(struct sink_lane *lane)
{
	struct sink *s = lane->sink;
	uint64_t existing;

	if (lane->writer != NULL)
		writer_flush(lane->writer);
	existing = lane->rivals != NULL ? rivals_settle(lane->rivals) : 0;
	progress_add(lane->items, lane->shows_bytes ? lane->bytes : 0);
	(void)pthread_mutex_lock(&s->lock);
	s->items += lane->items - existing;
	s->bytes += lane->bytes;
	(void)pthread_mutex_unlock(&s->lock);
	lane->items = lane->bytes = 0;
	warn_early(s);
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

bool
sink_has_target(const struct sink *s)
{
	return s->has_target;
}

uint64_t
sink_distant_ms(const struct sink *s)
{
	return s->before.distant_ms;
}

struct skips *
sink_skips(struct sink *s)
{
	return s->skips;
}

size_t
sink_step(const struct sink *s, size_t most)
{
	return pace_step(&s->pace, most);
}

bool
sink_pace(struct sink *s, size_t count)
{
	return pace_wait(&s->pace, count);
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

uint64_t
sink_unconfirmed(struct sink *s)
{
	return s->writer != NULL ? writer_counts(s->writer).unconfirmed : 0;
}

/* Adds to RESULT what the target has lost and kept. The topology may have changed meanwhile. */
static void
add_remains(struct sink *s, json_t *result, uint64_t added)
{
	struct capacity after;
	struct fleet fleet;
	const char *why;

	if (s->writer == NULL || !s->before.is_known || !fleet_try(&fleet, s->o, &why))
		return;
	capacity_init(&after, &fleet);
	if (after.is_known) {
		skips_add_unnamed(s->skips, at_start() != NULL ? SKIP_DROPPED : SKIP_EVICTED,
		    capacity_evicted(&s->before, &after, added));
		(void)json_object_set_new(result, "evicted", json_integer(0));
		(void)json_object_set_new(
		    result, "target_items_before", json_integer((json_int_t)s->before.items));
		(void)json_object_set_new(
		    result, "target_items", json_integer((json_int_t)after.items));
	}
	capacity_fini(&after);
	fleet_fini(&fleet);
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
	json_t *refusal = s->pools != NULL ? shared_pools_refusal(s->pools) : NULL;

	if (refusal != NULL)
		sink_fail(s, STATUS_REFUSED, "%s", json_string_value(refusal));
	json_decref(refusal);
	(void)json_object_set_new(result, "libraries", json_integer((json_int_t)s->libraries));
	*status = s->status;
	if (s->fit != NULL)
		fit_warn(s->fit, false);
	add_remains(s, result, counts.stored - counts.taken_back);
	skips_report(s->skips, result, status);
	return result;
}
