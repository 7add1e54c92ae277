/* ringctl/replay/translate.c: see translate.h. */
#include "ringctl/replay/translate.h"

#include "base/number.h"
#include "proto/resp/keys.h"
#include "proto/resp/rdb.h"

#define EXTRA_WORDS 4u /* that a step can have more than its command */
#define WORD(text)  SLICE_LITERAL(text)

/* A command, and the step that is being built from it. */
struct job {
	struct translator *t;
	const struct slice *argv;
	uint32_t argc;
	struct slice *words;
	struct step step;
	char number[NUMBER_U64_MAX_LEN];
};

enum time_form { TIME_SECONDS = 1, TIME_RELATIVE = 2 };

void
translator_fini(struct translator *t)
{
	buffer_fini(&t->words);
}

bool
translate_type_has_fields(unsigned rdb_type)
{
	return rdb_type == RDB_TYPE_HASH_TIMES ||
	    (rdb_type >= RDB_TYPE_HASH_DEADLINES && rdb_type <= RDB_TYPE_HASH_LISTPACK_DEADLINES);
}

uint64_t
translate_deadline(const struct translator *t, int64_t at)
{
	const uint64_t sane = (uint64_t)(at < 1 ? 1 : at);
	const uint64_t held = (sane > t->floor_ms ? sane : t->floor_ms) + t->hold_ms;

	return held < INT64_MAX ? held : INT64_MAX;
}

/* ---------------------------------------------------------------- building steps */

static void
add(struct job *j, struct slice word)
{
	ASSERT(j->step.argc < j->argc + EXTRA_WORDS);
	j->words[j->step.argc++] = word;
}

static void
add_rest(struct job *j, uint32_t from)
{
	for (uint32_t i = from; i < j->argc; i++)
		add(j, j->argv[i]);
}

static void
begin(struct job *j, enum step_kind kind, struct slice name, struct slice key)
{
	j->step = (struct step){.kind = kind,
	    .op = resp_find(RESP_OP_NONE, name),
	    .argv = j->words,
	    .destination_db = -1};
	add(j, name);
	add(j, key);
}

static void
add_time(struct job *j, uint64_t at)
{
	add(j, slice_of(j->number, (size_t)(number_format_u64(j->number, at) - j->number)));
}

static bool
emit(struct job *j)
{
	j->t->emit(j->t->context, &j->step);
	return true;
}

static bool
is(const struct job *j, uint32_t i, const char *lower)
{
	return i < j->argc && resp_word_is(j->argv[i], lower);
}

/* Reads word I as a time of FORM. */
static bool
read_time(const struct job *j, uint32_t i, unsigned form, uint64_t *at)
{
	int64_t n, ms;

	if (i >= j->argc || !number_parse_i64(j->argv[i], &n))
		return false;
	if (__builtin_mul_overflow(n, form & TIME_SECONDS ? 1000 : 1, &ms) ||
	    __builtin_add_overflow(ms, form & TIME_RELATIVE ? (int64_t)j->t->now_ms : 0, &ms))
		ms = n < 0 ? 0 : INT64_MAX;
	*at = translate_deadline(j->t, ms);
	return true;
}

/* Reads EX, PX, EXAT or PXAT at word I, and its value. */
static bool
read_time_option(const struct job *j, uint32_t i, uint64_t *at)
{
	static const char *const names[] = {"pxat", "exat", "px", "ex"}; /* by enum time_form */

	for (unsigned form = 0; form < 4; form++)
		if (is(j, i, names[form]))
			return read_time(j, i + 1, form, at);
	return false;
}

/* Each of the following functions returns false if it cannot translate the command, and has then
 * emitted nothing. FORM is an enum time_form, or 0. */

static bool
ignore(struct job *j UNUSED, unsigned form UNUSED)
{
	return true;
}

/* ---------------------------------------------------------------- strings and keys */

struct expiry {
	uint64_t at;
	bool is_kept;
};

static bool
read_set_options(const struct job *j, uint32_t i, struct expiry *expiry)
{
	*expiry = (struct expiry){0};
	for (; i < j->argc; i++) {
		if (read_time_option(j, i, &expiry->at) || is(j, i, "ifeq") || is(j, i, "ifne") ||
		    is(j, i, "ifdeq") || is(j, i, "ifdne"))
			i++;
		else if (is(j, i, "keepttl"))
			expiry->is_kept = true;
		else if (!is(j, i, "nx") && !is(j, i, "xx") && !is(j, i, "get"))
			return false;
	}
	return true;
}

static bool
emit_set(struct job *j, struct slice key, struct slice value, struct expiry expiry)
{
	begin(j, expiry.is_kept ? STEP_UPDATE : STEP_REPLACE, WORD("SET"), key);
	add(j, value);
	if (expiry.is_kept) {
		add(j, WORD("KEEPTTL"));
	} else if (expiry.at != 0) {
		add(j, WORD("PXAT"));
		add_time(j, j->step.deadline = expiry.at);
	}
	return emit(j);
}

static bool
set(struct job *j, unsigned form UNUSED)
{
	struct expiry expiry;

	return read_set_options(j, 3, &expiry) && emit_set(j, j->argv[1], j->argv[2], expiry);
}

static bool
setex(struct job *j, unsigned form)
{
	struct expiry expiry = {0};

	return read_time(j, 2, form, &expiry.at) && emit_set(j, j->argv[1], j->argv[3], expiry);
}

static bool
emit_pairs(struct job *j, uint32_t from, uint32_t to)
{
	struct expiry expiry;

	if ((to - from) % 2 != 0 || !read_set_options(j, to, &expiry))
		return false;
	for (uint32_t i = from; i < to; i += 2)
		(void)emit_set(j, j->argv[i], j->argv[i + 1], expiry);
	return true;
}

static bool
mset(struct job *j, unsigned form UNUSED)
{
	return emit_pairs(j, 1, j->argc);
}

static bool
msetex(struct job *j, unsigned form UNUSED)
{
	uint32_t count;

	return number_parse_u32(j->argv[1], &count) && count <= (j->argc - 2) / 2 &&
	    emit_pairs(j, 2, 2 + 2 * count);
}

static bool
del_first(struct job *j, unsigned form UNUSED)
{
	begin(j, STEP_REPLACE, WORD("DEL"), j->argv[1]);
	return emit(j);
}

static bool
del(struct job *j, unsigned form UNUSED)
{
	for (uint32_t i = 1; i < j->argc; i++) {
		begin(j, STEP_REPLACE, WORD("DEL"), j->argv[i]);
		(void)emit(j);
	}
	return true;
}

static bool
emit_expiry(struct job *j, uint64_t at)
{
	begin(j, STEP_EXPIRE, at != 0 ? WORD("PEXPIREAT") : WORD("PERSIST"), j->argv[1]);
	if (at != 0)
		add_time(j, j->step.deadline = at);
	return emit(j);
}

static bool
expire(struct job *j, unsigned form)
{
	uint64_t at;

	return read_time(j, 2, form, &at) && emit_expiry(j, at);
}

static bool
persist(struct job *j, unsigned form UNUSED)
{
	return emit_expiry(j, 0);
}

static bool
getex(struct job *j, unsigned form UNUSED)
{
	uint64_t at = 0;

	return (is(j, 2, "persist") || read_time_option(j, 2, &at)) && emit_expiry(j, at);
}

static bool
restore(struct job *j, unsigned form)
{
	const struct slice payload = j->argv[3];
	uint64_t at = 0;

	for (uint32_t i = 4; i < j->argc; i++)
		form = is(j, i, "absttl") ? 0 : form;
	if (!slice_is(j->argv[2], "0") && !read_time(j, 2, form, &at))
		return false;
	begin(j, STEP_REPLACE, WORD("RESTORE"), j->argv[1]);
	add_time(j, j->step.deadline = at);
	add(j, payload);
	add(j, WORD("REPLACE"));
	add(j, WORD("ABSTTL"));
	j->step.sets_fields = payload.len > 0 && translate_type_has_fields((uint8_t)payload.ptr[0]);
	return emit(j);
}

static bool
rename_key(struct job *j, unsigned form UNUSED)
{
	begin(j, STEP_TRANSFER, WORD("RENAME"), j->argv[1]);
	add(j, j->argv[2]);
	return emit(j);
}

static bool
read_destination(struct job *j, uint32_t i)
{
	uint32_t db;

	if (i >= j->argc || !number_parse_u32(j->argv[i], &db))
		return false;
	j->step.destination_db = db;
	return true;
}

static bool
move(struct job *j, unsigned form UNUSED)
{
	begin(j, STEP_TRANSFER, WORD("MOVE"), j->argv[1]);
	return read_destination(j, 2) && emit(j);
}

static bool
copy(struct job *j, unsigned form UNUSED)
{
	begin(j, STEP_TRANSFER, WORD("COPY"), j->argv[1]);
	add(j, j->argv[2]);
	for (uint32_t i = 3; i < j->argc; i++)
		if (is(j, i, "db") ? !read_destination(j, ++i) : !is(j, i, "replace"))
			return false;
	return emit(j);
}

/* ---------------------------------------------------------------- fields of hashes */

/* FIELDS or IDS at word I has a number, and WIDTH words for each. Returns their end, or 0. */
static uint32_t
list_end(const struct job *j, uint32_t i, uint32_t width)
{
	uint32_t count;

	if (i + 1 >= j->argc || !number_parse_u32(j->argv[i + 1], &count) || count == 0 ||
	    count > (j->argc - i - 2) / width)
		return 0;
	return i + 2 + count * width;
}

struct field_options {
	uint32_t from, to; /* FIELDS, its number and its words */
	struct expiry expiry;
	bool persists;
	struct slice condition;
};

/* Redis 8 accepts options behind the fields too. */
static bool
read_field_options(const struct job *j, uint32_t i, uint32_t width, struct field_options *o)
{
	for (; i < j->argc; i++) {
		if (is(j, i, "fields")) {
			if ((o->to = list_end(j, o->from = i, width)) == 0)
				return false;
			i = o->to - 1;
		} else if (read_time_option(j, i, &o->expiry.at)) {
			i++;
		} else if (is(j, i, "keepttl")) {
			o->expiry.is_kept = true;
		} else if (is(j, i, "persist")) {
			o->persists = true;
		} else if (is(j, i, "nx") || is(j, i, "xx") || is(j, i, "gt") || is(j, i, "lt")) {
			o->condition = j->argv[i];
		} else if (!is(j, i, "fnx") && !is(j, i, "fxx")) {
			return false;
		}
	}
	return o->to != 0;
}

static void
add_fields(struct job *j, const struct field_options *o, uint32_t width)
{
	j->step.fields = j->step.argc + 2;
	j->step.field_count = (o->to - o->from - 2) / width;
	for (uint32_t i = o->from; i < o->to; i++)
		add(j, j->argv[i]);
}

/* The condition stays: Valkey also propagates the fields for which it has failed. */
static bool
emit_field_expiry(struct job *j, const struct field_options *o)
{
	begin(j, STEP_UPDATE, o->persists ? WORD("HPERSIST") : WORD("HPEXPIREAT"), j->argv[1]);
	if (!o->persists)
		add_time(j, o->expiry.at);
	if (o->condition.len > 0)
		add(j, o->condition);
	j->step.sets_fields = !o->persists;
	add_fields(j, o, 1);
	return emit(j);
}

static bool
hexpire(struct job *j, unsigned form)
{
	struct field_options o = {0};

	return read_time(j, 2, form, &o.expiry.at) && read_field_options(j, 3, 1, &o) &&
	    emit_field_expiry(j, &o);
}

static bool
hpersist(struct job *j, unsigned form UNUSED)
{
	struct field_options o = {.persists = true};

	return read_field_options(j, 2, 1, &o) && emit_field_expiry(j, &o);
}

static bool
hgetex(struct job *j, unsigned form UNUSED)
{
	struct field_options o = {0};

	return read_field_options(j, 2, 1, &o) &&
	    ((!o.persists && o.expiry.at == 0) || emit_field_expiry(j, &o));
}

/* With KEEPTTL the old fields matter, so each gets a step in which it can be named. */
static bool
hsetex(struct job *j, unsigned form UNUSED)
{
	struct field_options o = {0};

	if (!read_field_options(j, 2, 2, &o))
		return false;
	for (uint32_t i = o.from + 2; o.expiry.is_kept && i < o.to; i += 2) {
		begin(j, STEP_UPDATE, WORD("HSETEX"), j->argv[1]);
		add(j, WORD("KEEPTTL"));
		add(j, WORD("FIELDS"));
		add(j, WORD("1"));
		j->step.fields = j->step.argc;
		j->step.field_count = 1;
		add(j, j->argv[i]);
		add(j, j->argv[i + 1]);
		(void)emit(j);
	}
	if (o.expiry.is_kept)
		return true;
	begin(j, STEP_UPDATE, WORD("HSETEX"), j->argv[1]);
	if (o.expiry.at != 0) {
		add(j, WORD("PXAT"));
		add_time(j, o.expiry.at);
		j->step.sets_fields = true;
	}
	add_fields(j, &o, 2);
	j->step.field_count = 0;
	return emit(j);
}

static bool
hincrby(struct job *j, unsigned form UNUSED)
{
	begin(j, STEP_UPDATE, j->argv[0], j->argv[1]);
	add_rest(j, 2);
	j->step.fields = 2;
	j->step.field_count = 1;
	return emit(j);
}

/* ---------------------------------------------------------------- streams */

/* XADD and XTRIM. A primary has made the trimming exact, but leaves LIMIT, which only a replica
 * accepts then. The identities of idempotent producers have no place in Ringcache. */
static bool
xadd(struct job *j, unsigned form UNUSED)
{
	uint32_t i = 2;
	bool is_exact = true;

	begin(j, STEP_UPDATE, j->argv[0], j->argv[1]);
	for (; i < j->argc; i++) {
		if ((is(j, i, "maxlen") || is(j, i, "minid")) && i + 1 < j->argc) {
			add(j, j->argv[i++]);
			is_exact = !is(j, i, "~");
			if ((!is_exact || is(j, i, "=")) && i + 1 < j->argc)
				add(j, j->argv[i++]);
			add(j, j->argv[i]);
		} else if ((is(j, i, "limit") && is_exact) || is(j, i, "idmpauto")) {
			i++;
		} else if (is(j, i, "idmp")) {
			i += 2;
		} else if (is(j, i, "nomkstream")) {
			add(j, j->argv[i]);
		} else if (is(j, i, "delref") || is(j, i, "acked")) {
			return false;
		} else if (!is(j, i, "keepref")) {
			break;
		}
	}
	add_rest(j, i);
	return emit(j);
}

/* Only the form that leaves the groups alone. */
static bool
xdelex(struct job *j, unsigned form UNUSED)
{
	const uint32_t ids = is(j, 2, "keepref") ? 3 : 2;

	if (!is(j, ids, "ids") || list_end(j, ids, 1) != j->argc)
		return false;
	begin(j, STEP_UPDATE, WORD("XDEL"), j->argv[1]);
	add_rest(j, ids + 2);
	return emit(j);
}

/* ---------------------------------------------------------------- the table */

static const struct rule {
	struct slice name;
	uint32_t words; /* at least */
	unsigned form;
	bool (*apply)(struct job *j, unsigned form);
} rules[] = {
#define RULE(name, words, form, apply) {{name, sizeof(name) - 1}, words, form, apply},
#include "ringctl/replay/tbl/rules.h"
#undef RULE
};

static bool
emit_as(struct job *j, enum step_kind kind, unsigned op)
{
	j->step = (struct step){
	    .kind = kind, .op = op, .argv = j->argv, .argc = j->argc, .destination_db = -1};
	return emit(j);
}

/* For a command without a rule. */
static bool
pass_on(struct job *j)
{
	unsigned op = resp_find(RESP_OP_NONE, j->argv[0]);
	const struct resp_row *row;

	if (op != RESP_OP_NONE && (resp_row(op)->flags & RESP_CONTAINER) && j->argc > 1)
		op = resp_find(op, j->argv[1]);
	if (op == RESP_OP_NONE || !resp_row_accepts(row = resp_row(op), j->argc) ||
	    (row->flags & (RESP_INTERNAL | RESP_BLOCKING)))
		return false;
	switch (op) {
	case OP_RESP_EVAL:
	case OP_RESP_EVALSHA:
		return emit_as(j, STEP_SCRIPT, op);
	case OP_RESP_FLUSHALL:
	case OP_RESP_FLUSHDB:
	case OP_RESP_SWAPDB:
	case OP_RESP_SCRIPT_LOAD:
	case OP_RESP_FUNCTION_LOAD:
	case OP_RESP_FUNCTION_DELETE:
	case OP_RESP_FUNCTION_FLUSH:
	case OP_RESP_FUNCTION_RESTORE:
		return emit_as(j, STEP_GLOBAL, op);
	default:
		return !(row->flags & CMD_WRITE) || (row->flags & RESP_CHANNELS) ||
		    (resp_row_keys(row, j->argv, j->argc).count > 0 && emit_as(j, STEP_UPDATE, op));
	}
}

bool
translate(struct translator *t, const struct slice *argv, uint32_t argc)
{
	struct job j = {.t = t, .argv = argv, .argc = argc};
	const struct rule *rule = NULL;

	ASSERT(argc > 0);
	t->words.len = 0;
	j.words = (void *)buffer_extend(&t->words, ((size_t)argc + EXTRA_WORDS) * sizeof(*j.words));
	if (j.words == NULL)
		return false;
	for (size_t i = 0; i < sizeof(rules) / sizeof(rules[0]) && rule == NULL; i++)
		if (rules[i].name.len == argv[0].len && resp_word_is(argv[0], rules[i].name.ptr))
			rule = &rules[i];
	if (rule != NULL ? argc < rule->words || !rule->apply(&j, rule->form) : !pass_on(&j))
		(void)emit_as(&j, STEP_UNKNOWN, RESP_OP_NONE);
	return true;
}
