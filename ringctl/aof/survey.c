/* ringctl/aof/survey.c: the first pass. It finds damage before anything is written, and learns
 * which databases and keys the commands use, and where SWAPDB leaves each database. */
#include <inttypes.h>

#include "base/number.h"
#include "proto/resp/keys.h"
#include "ringctl/aof/impl.h"
#include "ringctl/aof/spared.h"
#include "ringctl/fleet.h"
#include "ringctl/parsers/rdb_file.h"
#include "ringctl/progress.h"
#include "ringctl/replay/translate.h"

#define FILTER_BYTES_MIN ((size_t)4 << 10)
#define FILTER_BYTES_MAX ((size_t)16 << 20)
#define SHOW_BYTES       ((uint64_t)1 << 20)

struct survey {
	struct aof *a;
	struct translator translator;
	struct spared *spared;
	uint32_t db;
	uint64_t shown; /* offset of the file in the progress display */

	/* What an unfinished MULTI must not leave behind. */
	struct tally {
		uint64_t commands;
		uint16_t
		    origin[REPLAY_DATABASES]; /* the number that each database had at the start */
	} now, before_multi;
	bool in_multi;
};

bool
aof_is_held(const struct aof *a, struct slice key)
{
	return a->names_all || key_filter_has(&a->named, key_hash(0, key));
}

static void
use_database(struct survey *s, uint32_t db)
{
	struct aof *a = s->a;

	a->has_several |= a->has_db && db != a->first_db;
	a->first_db = a->has_db ? a->first_db : db;
	a->has_db = true;
	a->highest_db = db > a->highest_db ? db : a->highest_db;
	if (db < REPLAY_DATABASES)
		a->databases[s->now.origin[db]] = true;
}

static void
name_key(struct aof *a, struct slice key)
{
	key_filter_add(&a->named, key_hash(0, key));
}

static void
see_swap(struct survey *s, const struct step *step)
{
	uint32_t x, y;
	uint16_t first;

	if (!number_parse_u32(step->argv[1], &x) || !number_parse_u32(step->argv[2], &y) || x == y)
		return;
	s->a->has_several = true;
	if (!fleet_has_database(s->a->o, x > y ? x : y)) {
		use_database(s, x > y ? x : y);
		return;
	}
	first = s->now.origin[x];
	s->now.origin[x] = s->now.origin[y];
	s->now.origin[y] = first;
}

static unsigned
origin_of(const struct survey *s, uint32_t db)
{
	return db < REPLAY_DATABASES ? s->now.origin[db] : db;
}

static void
see_step(void *survey, const struct step *step)
{
	struct survey *s = survey;
	const uint32_t to_db = step->destination_db >= 0 ? (uint32_t)step->destination_db : s->db;

	if (step->op == OP_RESP_SWAPDB)
		see_swap(s, step);
	if (step->kind == STEP_GLOBAL || step->argc < 2)
		return;
	use_database(s, s->db);
	use_database(s, to_db);
	spared_see_step(s->spared, step, origin_of(s, s->db), origin_of(s, to_db));
	s->a->names_all |= step->kind == STEP_SCRIPT || step->op == OP_RESP_SORT;
	if (step->kind == STEP_UPDATE) {
		const struct resp_row *row = resp_row(step->op);
		const struct resp_keys keys = resp_row_keys(row, step->argv, step->argc);

		for (uint32_t i = 0; i < keys.count; i++)
			name_key(s->a, step->argv[resp_keys_index(row, keys, i)]);
		return;
	}
	name_key(s->a, step->argv[1]);
	if (step->kind == STEP_TRANSFER)
		name_key(s->a, step->argv[step->argc - 1]);
}

/* Returns NULL, or what is wrong with the command. */
static const char *
see_command(struct survey *s, const struct slice *argv, uint32_t argc)
{
	if (resp_word_is(argv[0], "select"))
		return argc == 2 && number_parse_u32(argv[1], &s->db) && s->db < UINT32_MAX
		    ? NULL
		    : "SELECT has no valid database";
	if (resp_word_is(argv[0], "multi")) {
		s->before_multi = s->in_multi ? s->before_multi : s->now;
		s->in_multi = true;
	} else if (resp_word_is(argv[0], "exec") || resp_word_is(argv[0], "discard")) {
		s->now = s->in_multi && argv[0].len != strlen("exec") ? s->before_multi : s->now;
		s->in_multi = false;
	} else {
		s->now.commands++;
		(void)allocated(translate(&s->translator, argv, argc) ? s : NULL);
	}
	return NULL;
}

static void
show(struct survey *s, uint64_t offset, uint64_t at_least)
{
	if (offset < s->shown + at_least)
		return;
	progress_add(0, offset - s->shown);
	s->shown = offset;
}

static bool
survey_preamble(struct survey *s, struct aof_file *f)
{
	struct aof_cursor cursor = {f->fd, 0, f->end};
	char head[RDB_MAGIC_SIZE];
	const ssize_t n = aof_read(&cursor, head, sizeof(head));
	enum rdb_record_kind kind;
	struct rdb_record record;
	struct rdb_file *file;

	if (n <= 0 || !rdb_file_has_magic(slice_of(head, (size_t)n)))
		return true;
	file = allocated(rdb_file_new(slice_of(head, (size_t)n), aof_read, &cursor));
	while (
	    (kind = rdb_file_next(file, &record)) != RDB_RECORD_END && kind != RDB_RECORD_ERROR) {
		if (kind == RDB_RECORD_KEY || kind == RDB_RECORD_SKIPPED)
			use_database(s, record.item.database);
		if (kind == RDB_RECORD_KEY && record.item.expires_ms != 0)
			spared_see_deadline(s->spared, record.item.key);
		show(s, rdb_file_offset(file), SHOW_BYTES);
	}
	if (kind == RDB_RECORD_ERROR)
		sink_fail(s->a->sink, STATUS_REFUSED, "%s: %s. Nothing was imported",
		    json_string_value(f->name), rdb_file_error(file));
	f->commands_at = rdb_file_offset(file);
	rdb_file_free(&file);
	return kind == RDB_RECORD_END;
}

/* As in Redis, only the last file may end early: a crash leaves no other file unfinished. */
static bool
accept_truncation(struct survey *s, struct aof_file *f, uint64_t complete)
{
	struct aof *a = s->a;
	const char *name = json_string_value(f->name), *what = s->in_multi ? "MULTI" : "command";

	if (f != &a->files[a->count - 1] || option_text(a->o, OPTION_STRICT) != NULL) {
		sink_fail(a->sink, STATUS_REFUSED,
		    "%s: the file ends inside the %s at byte %" PRIu64 "%s. Nothing was imported",
		    name, what, complete,
		    f != &a->files[a->count - 1] ? ", and further files follow" : " (--strict)");
		return false;
	}
	progress_note("%s: the file ends inside the %s at byte %" PRIu64 "; its last %" PRIu64
		      " bytes are left out, as Redis would",
	    name, what, complete, f->end - complete);
	s->now = s->in_multi ? s->before_multi : s->now;
	a->truncated = f->end - complete;
	f->end = complete;
	return true;
}

static bool
survey_commands(struct survey *s, struct aof_file *f)
{
	struct aof_cursor cursor = {f->fd, f->commands_at, f->end};
	struct aof_reader reader = {.read = aof_read,
	    .context = &cursor,
	    .offset = f->commands_at,
	    .renamed = s->a->renamed};
	uint64_t complete = reader.offset, begin = reader.offset;
	enum aof_result result;
	const char *why = NULL;

	s->db = 0;
	while ((result = aof_next(&reader)) == AOF_COMMAND &&
	    (why = see_command(s, reader.argv, reader.argc)) == NULL) {
		complete = s->in_multi ? complete : reader.offset;
		begin = reader.offset;
		show(s, reader.offset, SHOW_BYTES);
	}
	aof_reader_fini(&reader);
	show(s, f->end, 0);
	if (why == NULL && result != AOF_ERROR)
		return (result == AOF_END && !s->in_multi) || accept_truncation(s, f, complete);
	sink_fail(s->a->sink, STATUS_REFUSED,
	    "%s: the file is damaged at byte %" PRIu64 ": %s. Nothing was imported; "
	    "redis-check-aof --fix cuts a copy off before the damage",
	    json_string_value(f->name), why != NULL ? begin : reader.offset,
	    why != NULL ? why : reader.why);
	return false;
}

bool
aof_survey(struct aof *a)
{
	struct survey s = {.a = a, .translator = {.emit = see_step, .context = &s}};
	size_t filter_bytes = FILTER_BYTES_MIN;
	bool ok = true;

	while (filter_bytes < at_start_fit(FILTER_BYTES_MAX) && filter_bytes < a->bytes / 16)
		filter_bytes *= 2;
	(void)allocated(key_filter_init(&a->named, filter_bytes) ? a : NULL);
	for (uint16_t db = 0; db < REPLAY_DATABASES; db++)
		s.now.origin[db] = db;
	s.spared = spared_new();
	progress_begin("check");
	progress_expect(PROGRESS_BYTES, a->bytes);
	for (unsigned i = 0; ok && i < a->count; i++) {
		s.shown = 0;
		ok = (i > 0 || survey_preamble(&s, &a->files[i])) &&
		    survey_commands(&s, &a->files[i]);
	}
	progress_end();
	a->commands = s.now.commands;
	for (uint16_t db = 0; db < REPLAY_DATABASES; db++)
		a->order[s.now.origin[db]] = db;
	spared_free(&s.spared);
	translator_fini(&s.translator);
	return ok;
}
