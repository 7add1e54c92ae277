/* ringctl/aof/load.c: the second pass. A key of the RDB preamble that no command uses goes to the
 * sink, as in any RDB file. The other keys go to the replayer, which holds their deadlines back and
 * knows if the target has refused them. */
#include <inttypes.h>

#include "proto/resp/dump.h"
#include "proto/resp/rdb.h"
#include "proto/resp/table.h"
#include "ringctl/aof/impl.h"
#include "ringctl/import/rdb_load.h"
#include "ringctl/progress.h"
#include "ringctl/replay/target.h"
#include "ringctl/replay/translate.h"
#include "ringctl/upstream/interrupt.h"

#define WORD(text)       SLICE_LITERAL(text)
#define STEP_COMMANDS    4096u
#define RESTORE_SIZE_MAX ((size_t)32 << 20) /* a larger structure needs the sink's pieces */

struct loader {
	struct aof *a;
	struct buffer payload;
	struct buffer
	    large;        /* the held keys that went to the sink: a database, and a counted key */
	uint64_t records; /* of the preamble */
	size_t allowed;   /* keys or commands that --rate has granted */
};

/* Returns false if the import must stop. */
static bool
pace(struct loader *l)
{
	if (l->allowed-- > 0)
		return true;
	l->allowed = sink_step(l->a->sink, STEP_COMMANDS) - 1;
	if (l->a->o->import.rate > 0)
		replay_flush(l->a->replay);
	return sink_pace(l->a->sink, l->allowed + 1) && replay_state(l->a->replay).lost == NULL;
}

static bool
has_field_deadlines(struct slice object)
{
	return object.len > 0 && translate_type_has_fields((uint8_t)object.ptr[0]);
}

/* Adds the fields of OBJECT to KEY one by one, so that their deadlines are held like any other. */
static void
put_fields(struct aof *a, uint32_t db, struct slice key, struct slice object)
{
	struct rdb_reader reader = {.string_max = IMPORT_VALUE_MAX};
	char text[NUMBER_U64_MAX_LEN];
	enum rdb_status status;
	struct rdb_event event;

	while ((status = rdb_next(&reader, &object, &event)) == RDB_OK) {
		if (event.kind != RDB_MEMBER)
			continue;
		aof_send(a, db, (struct slice[]){WORD("HSET"), key, event.name, event.value}, 4);
		if (event.n.time_ms > 0)
			aof_send(a, db,
			    (struct slice[]){WORD("HPEXPIREAT"), key,
				number_slice(text, (uint64_t)event.n.time_ms), WORD("FIELDS"),
				WORD("1"), event.name},
			    6);
	}
	if (status != RDB_END)
		replay_doubt(a->replay, db, key, "its value is damaged");
	rdb_reader_fini(&reader);
}

/* ---------------------------------------------------------------- the preamble */

static struct slice
payload_of(struct loader *l, struct slice object)
{
	l->payload.len = 0;
	buffer_put(&l->payload, object.ptr, object.len);
	(void)dump_write_tail(buffer_reserve(&l->payload, DUMP_TAIL_SIZE), DUMP_FOR_REDIS_7,
	    dump_checksum(0, object));
	l->payload.len += DUMP_TAIL_SIZE;
	return buffer_bytes(&l->payload);
}

static void
put_held(struct loader *l, const struct import_item *item)
{
	const uint32_t db = item->database;
	const struct slice key = item->key;
	char text[NUMBER_U64_MAX_LEN];

	if (!item->is_structure)
		aof_send(l->a, db, (struct slice[]){WORD("SET"), key, item->value}, 3);
	else if (has_field_deadlines(item->value))
		put_fields(l->a, db, key, item->value);
	else
		aof_send(l->a, db,
		    (struct slice[]){WORD("RESTORE"), key, WORD("0"), payload_of(l, item->value)},
		    4);
	if (item->expires_ms != 0)
		aof_send(l->a, db,
		    (struct slice[]){WORD("PEXPIREAT"), key, number_slice(text, item->expires_ms)},
		    3);
}

/* A starting server would hold a command's value twice. */
static bool
needs_sink(const struct import_item *item)
{
	if (item->value.len <= at_start_fit(RESTORE_SIZE_MAX))
		return false;
	return item->is_structure ? !has_field_deadlines(item->value) : at_start() != NULL;
}

static void
hold_large(struct loader *l, struct import_item *item)
{
	struct replay *r = l->a->replay;

	buffer_append_u64(&l->large, item->database);
	buffer_append_counted(&l->large, item->key);
	replay_note(r, item->database, item->key, item->expires_ms, RDB_TYPE_STRING);
	if (item->expires_ms != 0)
		item->expires_ms = replay_deadline(r, item->expires_ms);
	/* aof_release reports it, unless a command changes it. */
	if (item->expires_ms > sink_distant_ms(l->a->sink))
		item->expires_ms = sink_distant_ms(l->a->sink);
}

static bool
see_record(void *loader, enum rdb_record_kind kind, struct rdb_record *record)
{
	struct loader *l = loader;
	struct aof *a = l->a;
	struct import_item *item = &record->item;

	/* The reports of evictions take memory until they are read. */
	if (at_start() != NULL && ++l->records % STEP_COMMANDS == 0)
		replay_flush(a->replay);
	if (kind == RDB_RECORD_AUX && slice_is(record->name, "lua")) {
		aof_send(a, 0, (struct slice[]){WORD("SCRIPT"), WORD("LOAD"), record->value}, 3);
		return false;
	}
	if (kind != RDB_RECORD_KEY && kind != RDB_RECORD_SKIPPED)
		return true;
	if (aof_is_held(a, item->key) && kind == RDB_RECORD_SKIPPED) {
		replay_doubt(a->replay, item->database, item->key, record->why);
		return false;
	}
	if (aof_is_held(a, item->key) && needs_sink(item)) {
		hold_large(l, item);
	} else if (aof_is_held(a, item->key) && !interrupt_pending()) {
		if (record->dropped != NULL)
			skips_add(sink_skips(a->sink), SKIP_STRIPPED, item->database, item->key);
		(void)pace(l);
		put_held(l, item);
		return false;
	} else if (aof_is_held(a, item->key)) {
		return false;
	}
	if (item->database < REPLAY_DATABASES)
		item->database = a->order[item->database];
	return true;
}

/* The commands must not build on a large key that the sink could not store. */
static void
check_large(struct loader *l)
{
	const struct options *o = l->a->o;
	struct slice rest = buffer_bytes(&l->large), exists[] = {WORD("EXISTS"), {0}};
	/* The sink has counted the reason. A starting server may evict a key that finds no memory. */
	const char *why = at_start() != NULL ? "OOM " : "the target has refused its value";
	uint64_t db;

	(void)allocated(l->large.failed ? NULL : l);
	while (slice_take_u64(&rest, &db) && slice_take_counted(&rest, &exists[1])) {
		const unsigned target_db = o->has_redis_db ? o->redis_db : l->a->order[db];

		if (target_call(replay_target(l->a->replay), target_db, exists, 2).number == 0)
			replay_doubt(l->a->replay, (uint32_t)db, exists[1], why);
	}
}

static bool
load_preamble(struct loader *l, const struct aof_file *f)
{
	struct aof_cursor cursor = {f->fd, 0, f->commands_at};
	const struct rdb_load load = {.o = l->a->o,
	    .sink = l->a->sink,
	    .name = json_string_value(f->name),
	    .see = l->a->replay != NULL ? see_record : NULL,
	    .context = l};
	struct rdb_file *file = allocated(rdb_file_new(WORD(""), aof_read, &cursor));
	const bool ok =
	    at_start() != NULL ? rdb_load_at_start(&load, f->fd) > 0 : rdb_load(&load, file);

	rdb_file_free(&file);
	check_large(l);
	return ok && !interrupt_pending();
}

/* ---------------------------------------------------------------- the commands */

/* The deadlines of fields inside a payload would not be held. */
static bool
restore_fields(struct aof *a, uint32_t db, const struct slice *argv, uint32_t argc)
{
	struct slice expire[] = {WORD("PEXPIRE"), {0}, {0}};

	if (argc < 4 || argv[3].len <= DUMP_TAIL_SIZE || !has_field_deadlines(argv[3]) ||
	    (!resp_word_is(argv[0], "restore") && !resp_word_is(argv[0], "restore-asking")))
		return false;
	aof_send(a, db, (struct slice[]){WORD("DEL"), argv[1]}, 2);
	put_fields(a, db, argv[1], slice_of(argv[3].ptr, argv[3].len - DUMP_TAIL_SIZE));
	for (uint32_t i = 4; i < argc; i++)
		if (resp_word_is(argv[i], "absttl"))
			expire[0] = WORD("PEXPIREAT");
	expire[1] = argv[1];
	expire[2] = argv[2];
	if (!slice_is(argv[2], "0"))
		aof_send(a, db, expire, 3);
	return true;
}

static bool
load_commands(struct loader *l, const struct aof_file *f)
{
	struct aof *a = l->a;
	struct aof_cursor cursor = {f->fd, f->commands_at, f->end};
	struct aof_reader reader = {
	    .read = aof_read, .context = &cursor, .offset = f->commands_at, .renamed = a->renamed};
	uint64_t shown = reader.offset, count = 0;
	enum aof_result result;
	uint32_t db = 0;

	replay_select(a->replay, 0);
	while ((result = aof_next(&reader)) == AOF_COMMAND && pace(l)) {
		if (reader.argc == 2 && resp_word_is(reader.argv[0], "select"))
			(void)number_parse_u32(reader.argv[1], &db);
		if (!restore_fields(a, db, reader.argv, reader.argc))
			replay_command(a->replay, reader.argv, reader.argc, reader.offset);
		if (++count == STEP_COMMANDS || l->allowed == 0) {
			progress_add(count, reader.offset - shown);
			shown = reader.offset;
			count = 0;
		}
	}
	progress_add(count, reader.offset - shown);
	if (result != AOF_COMMAND && (result != AOF_END || reader.offset != f->end))
		sink_fail(a->sink, STATUS_REFUSED,
		    "%s: the file has changed, or cannot be read, at byte %" PRIu64,
		    json_string_value(f->name), reader.offset);
	aof_reader_fini(&reader);
	return result == AOF_END && reader.offset == f->end;
}

void
aof_load(struct aof *a)
{
	struct loader l = {.a = a};
	bool ok;

	sink_expect(a->sink, a->files[0].commands_at);
	progress_begin("import");
	progress_expect(PROGRESS_BYTES, a->bytes - a->truncated);
	ok = a->files[0].commands_at == 0 || load_preamble(&l, &a->files[0]);
	for (unsigned i = 0; ok && a->replay != NULL && i < a->count; i++)
		ok = load_commands(&l, &a->files[i]);
	if (a->replay != NULL)
		replay_flush(a->replay);
	progress_end();
	if (!ok && interrupt_pending())
		sink_fail(a->sink, STATUS_REFUSED,
		    "interrupted; the target has a part of the log. Flush its databases before you "
		    "import again");
	buffer_fini(&l.payload);
	buffer_fini(&l.large);
}
