/* ringctl/verify/collect.c: reads the source and the cluster into the ledger; see verify.h. */
#include <inttypes.h>
#include <sys/param.h>

#include "proto/resp/library.h"
#include "ringctl/backup/walk.h"
#include "ringctl/buffer.h"
#include "ringctl/import/rdb_load.h"
#include "ringctl/progress.h"
#include "ringctl/restore/filter.h"
#include "ringctl/upstream/lookup.h"
#include "ringctl/verify/verify.h"

#define STEP_KEYS 1024u
#define TEXT_MAX  2048u

/* What one thread has read since its last step. */
struct tally {
	struct verification *v;
	enum side side;
	uint64_t keys, bytes;
};

void
verify_fail(struct verification *v, enum status status, const char *text)
{
	progress_note("%s", text);
	(void)pthread_mutex_lock(&v->lock);
	v->status = v->status == STATUS_OK ? status : v->status;
	(void)json_array_append_new(v->errors, json_of(slice_of_string(text)));
	(void)pthread_mutex_unlock(&v->lock);
}

static void
publish(struct tally *t)
{
	progress_add(t->keys, t->bytes);
	(void)pthread_mutex_lock(&t->v->lock);
	t->v->records += t->keys;
	(void)pthread_mutex_unlock(&t->v->lock);
	t->keys = t->bytes = 0;
}

/* For the sides that no crawl paces. */
static void
keep_pace(struct tally *t)
{
	struct pace *pace = &t->v->paces[t->side];

	if (t->keys >= pace_step(pace, STEP_KEYS)) {
		(void)pace_wait(pace, (size_t)t->keys);
		publish(t);
	}
}

static void
add(struct tally *t, unsigned database, struct slice key, const struct fingerprint *f)
{
	const struct options *o = t->v->o;

	database = t->side == SIDE_SOURCE && o->has_redis_db ? o->redis_db : database;
	if (f->type != FINGERPRINT_ABSENT && filter_selects_key(o, key))
		ledger_add(t->v->ledger, t->side, database, key, f);
	t->keys++;
	t->bytes += key.len + f->size;
}

static void
add_item(struct tally *t, const struct import_item *item)
{
	struct fingerprint f;

	(void)fingerprint_init(&f, item, t->v->started_ms);
	add(t, item->database, item->key, &f);
}

static void
add_library(struct verification *v, enum side side, struct slice code)
{
	char error[LIBRARY_ERROR_MAX];
	struct library_head head;
	struct fingerprint f;

	if (v->o->prefix_count > 0)
		return;
	(void)fingerprint_init(&f, &(struct import_item){.value = code}, 0);
	f.type = FINGERPRINT_LIBRARY;
	if (library_parse_head(code, &head, error))
		ledger_add(v->ledger, side, LEDGER_LIBRARIES, slice_of_string(head.name), &f);
	else
		verify_fail(v, STATUS_REFUSED,
		    "a library of functions has a first line or a size that Ringcache does not accept");
}

static void
add_libraries(struct verification *v, enum side side, struct slice payload)
{
	struct buffer code = {0};
	bool ok = library_restore_begin(&payload);

	while (ok && payload.len > 0)
		if ((ok = library_restore(&payload, &code) == NULL))
			add_library(v, side, buffer_bytes(&code));
	if (!ok)
		verify_fail(v, STATUS_REFUSED, "the libraries of functions cannot be read");
	buffer_fini(&code);
}

/* ---------------------------------------------------------------- the cluster */

static void
expect_items(void *tallies UNUSED, uint64_t items)
{
	progress_expect(PROGRESS_ITEMS, items);
}

static bool
is_in_scope(const struct verification *v, const struct walk_item *item)
{
	return item->kind != WALK_HIDDEN && (!v->has_database || item->database == v->database) &&
	    (!v->only_memcached || key_name_form(item->record->key) == 0);
}

static void
visit_item(void *tallies, unsigned lane, const struct walk_item *item)
{
	struct tally *t = (struct tally *)tallies + lane;

	if (item->kind == WALK_FUNCTIONS)
		add_libraries(t->v, SIDE_CLUSTER, item->value);
	else if (is_in_scope(t->v, item))
		add_item(t,
		    &(struct import_item){.key = item->key,
			.value = item->value,
			.flags = item->flags,
			.expires_ms = item->expires_ms,
			.database = item->database,
			.is_structure = item->kind == WALK_STRUCTURE});
	keep_pace(t);
}

static void
end_lane(void *tallies, unsigned lane)
{
	publish((struct tally *)tallies + lane);
}

static void
collect_cluster(struct verification *v)
{
	struct tally *tallies = allocated(calloc(WALK_LANES, sizeof(*tallies)));

	for (unsigned lane = 0; lane < WALK_LANES; lane++)
		tallies[lane] = (struct tally){.v = v, .side = SIDE_CLUSTER};
	(void)walk_cluster(&v->fleet,
	    &(struct walk){.begin = expect_items,
		.visit = visit_item,
		.end_lane = end_lane,
		.context = tallies,
		.command = "verify",
		.outcome = "nothing was compared"});
	free(tallies);
}

/* ---------------------------------------------------------------- servers */

static void *
begin_tally(void *verification)
{
	struct tally *t = allocated(malloc(sizeof(*t)));

	*t = (struct tally){.v = verification, .side = SIDE_SOURCE};
	return t;
}

static void
take_reading(void *tally, size_t i UNUSED, const struct reading *r)
{
	struct tally *t = tally;
	const struct fingerprint f = lookup_fingerprint(r, t->v->started_ms);

	add(t, r->item.database, r->item.key, &f);
}

static bool
read_step(void *tally, struct fetcher *fetcher, const struct listed_key *keys, size_t count,
    uint64_t *bytes)
{
	struct tally *t = tally;
	const bool ok = fetcher_read(fetcher,
	    (struct fetch){.keys = keys, .count = count, .visit = take_reading, .context = t});

	*bytes += t->bytes;
	publish(t);
	return ok;
}

static void
skip_key(void *verification, enum skip why, unsigned database, struct slice key)
{
	struct tally t = {.v = verification, .side = SIDE_SOURCE};

	add(&t, database, key,
	    &(struct fingerprint){
		.type = why == SKIP_MISPLACED ? FINGERPRINT_ABSENT : FINGERPRINT_UNREADABLE});
	publish(&t);
}

static void
fail(void *verification, enum status status, const char *text)
{
	verify_fail(verification, status, text);
}

static void
collect_side(void *verification, unsigned side)
{
	struct verification *v = verification;

	if (side == SIDE_CLUSTER)
		collect_cluster(v);
	else
		crawl_run(v->crawl,
		    &(struct crawl_work){.begin = begin_tally,
			.end = free,
			.step = read_step,
			.skip = skip_key,
			.fail = fail,
			.pace = &v->paces[SIDE_SOURCE],
			.context = v});
}

void
collect_servers(struct verification *v)
{
	if (v->crawl->libraries.payload.len > 0)
		add_libraries(v, SIDE_SOURCE, buffer_bytes(&v->crawl->libraries.payload));
	if (v->crawl->libraries.lost > 0)
		findings_add(&v->findings, DIFFERENCE_UNREADABLE,
		    &(struct pair){.database = LEDGER_LIBRARIES,
			.key = SLICE_LITERAL("libraries of functions"),
			.sides = {{.type = FINGERPRINT_UNREADABLE},
			    {.type = FINGERPRINT_UNREADABLE}}},
		    0);
	progress_begin("verify");
	progress_expect(PROGRESS_ITEMS, v->crawl->keys);
	in_parallel(SIDES, collect_side, v);
	progress_end();
}

/* ---------------------------------------------------------------- files */

static ssize_t
read_on(void *in, char *to, size_t most)
{
	const ssize_t n = file_read(((const struct file_input *)in)->fd, to, most);

	progress_add(0, n > 0 ? (uint64_t)n : 0);
	return n;
}

static void
add_record(struct tally *t, enum rdb_record_kind kind, const struct rdb_record *record)
{
	const struct import_item *item = &record->item;

	if (kind == RDB_RECORD_SKIPPED &&
	    (record->skip == SKIP_GONE ||
		(item->expires_ms != 0 && item->expires_ms <= t->v->started_ms)))
		t->keys++;
	else if (kind == RDB_RECORD_KEY || (record->skip == SKIP_DATABASE && t->v->o->has_redis_db))
		add_item(t, item);
	else if (kind == RDB_RECORD_SKIPPED && item->database >= KEY_DATABASES &&
	    !t->v->o->has_redis_db)
		findings_add(&t->v->findings, DIFFERENCE_UNREADABLE,
		    &(struct pair){.database = item->database,
			.key = item->key,
			.sides[SIDE_SOURCE].type = FINGERPRINT_UNREADABLE},
		    0);
	else if (kind == RDB_RECORD_SKIPPED)
		add(t, item->database, item->key,
		    &(struct fingerprint){.type = FINGERPRINT_UNREADABLE});
	else if (kind == RDB_RECORD_LIBRARY)
		add_library(t->v, SIDE_SOURCE, record->value);
	t->bytes = 0;
	keep_pace(t);
}

static void
collect_rdb(struct tally *t, struct file_input *in)
{
	struct rdb_file *file = allocated(rdb_file_new(file_head(in), read_on, in));
	enum rdb_record_kind kind;
	struct rdb_record record;
	char text[TEXT_MAX];

	progress_begin("verify");
	progress_expect(PROGRESS_BYTES, in->size);
	while ((kind = rdb_file_next(file, &record)) != RDB_RECORD_END && kind != RDB_RECORD_ERROR)
		add_record(t, kind, &record);
	publish(t);
	progress_end();
	if (kind == RDB_RECORD_ERROR) {
		(void)snprintf(text, sizeof(text), "%s: %s", json_string_value(in->name),
		    rdb_file_error(file));
		verify_fail(t->v, STATUS_REFUSED, text);
	} else if (rdb_has_trailer(file, in->fd)) {
		(void)snprintf(text, sizeof(text),
		    "%s: the RDB file ends at byte %" PRIu64
		    ", and other data follows. " VERIFY_NO_AOF,
		    json_string_value(in->name), rdb_file_offset(file));
		verify_fail(t->v, STATUS_REFUSED, text);
	}
	rdb_file_free(&file);
}

/* A line has flags, even if its key is one of Redis. */
static void
put_line(void *tally, const struct import_item *item)
{
	struct import_item line = *item;

	line.is_redis = false;
	add_item(tally, &line);
}

static void
put_libraries(void *tally, struct slice payload)
{
	add_libraries(((struct tally *)tally)->v, SIDE_SOURCE, payload);
}

static void
collect_lines(struct tally *t, const struct file_input *in)
{
	const struct sink_diversion diversion = {put_line, put_libraries, t};
	struct sink *sink = sink_new_diverted(t->v->o, &diversion);
	enum status status;
	json_t *result;

	file_import(in, sink);
	result = sink_result(sink, &status);
	t->v->records += t->keys;
	t->v->status = t->v->status == STATUS_OK ? status : t->v->status;
	(void)json_array_extend(t->v->errors, json_object_get(result, "errors"));
	json_decref(result);
	sink_free(&sink);
}

void
collect_file(struct verification *v, struct file_input *in)
{
	struct tally t = {.v = v, .side = SIDE_SOURCE};

	if (in->is_rdb)
		collect_rdb(&t, in);
	else
		collect_lines(&t, in);
	progress_begin("verify the cluster");
	collect_cluster(v);
	progress_end();
}

/* ---------------------------------------------------------------- backups and journals */

static void
add_saved(void *tally, unsigned lane UNUSED, const struct logfile_record *record)
{
	const struct key_parts parts = key_name_parse(record->key);
	const size_t tail_len = MIN(parts.tail_len, record->value.len);
	struct import_item item = {.key = parts.head,
	    .value = record->value,
	    .flags = record->flags,
	    .expires_ms = record->expiry * UINT64_C(1000) + record->ms - (record->ms != 0),
	    .database = parts.db,
	    .is_structure = record->type != LOGFILE_STRING};
	struct buffer key = {0};

	if (key_name_is_hidden(record->key))
		return;
	if (tail_len > 0) {
		buffer_put(&key, parts.head.ptr, parts.head.len);
		buffer_put(&key, item.value.ptr, tail_len);
		slice_advance(&item.value, tail_len);
		item.key = buffer_bytes(&key);
	}
	if (input_item_is_supported(record))
		add_item(tally, &item);
	else
		add(tally, parts.db, item.key,
		    &(struct fingerprint){.type = FINGERPRINT_UNREADABLE});
	buffer_fini(&key);
}

void
collect_backup(struct verification *v, struct input *in)
{
	struct tally t = {.v = v, .side = SIDE_SOURCE};
	char text[TEXT_MAX], fault[INFILE_FAULT_MAX];

	if (!input_pass(in, "verify", 1, add_saved, &t) || in->journal.damaged) {
		(void)snprintf(text, sizeof(text), "%s %s", in->name,
		    in->is_journal ? "has a damaged journal" : infile_fault(&in->file, fault));
		verify_fail(v, STATUS_REFUSED, text);
	}
	v->records += t.keys;
	v->has_libraries = input_covers_libraries(in);
	if (v->has_libraries && in->has_functions)
		add_libraries(v, SIDE_SOURCE, buffer_bytes(&in->functions));
	progress_begin("verify the cluster");
	collect_cluster(v);
	progress_end();
}
