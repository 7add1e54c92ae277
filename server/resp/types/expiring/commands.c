/* server/resp/types/expiring/commands.c: the commands that set and report the expiry of fields.
 *
 * Functions that parse return false after an error reply. */
#include "server/core/compat.h"
#include "server/resp/keys/expiry.h"
#include "server/resp/types/collection.h"
#include "server/resp/types/expiring/deadlines.h"
#include "server/resp/types/expiring/reaper.h"
#include "server/resp/types/members.h"
#include "server/resp/types/pops.h"

#define BAD_COUNT "ERR numfields should be greater than 0 and match the provided number of fields"
#define NO_FIELDS "ERR Mandatory argument FIELDS is missing or not at the right position"

/* The reply for one field. */
enum { NO_FIELD = -2, NO_DEADLINE = -1, UNCHANGED, CHANGED, REMOVED };

/* A condition of HSETEX, for the key or for all fields. */
enum presence { ANY, ABSENT, PRESENT };

struct request {
	uint32_t next;    /* the index of the next field */
	uint32_t checked; /* HSETEX: the same while it checks FIELDS */
	enum expiry_form form;
	uint64_t deadline; /* 0 = none */
	bool removes;      /* the deadline has passed, or this is HGETDEL */
	bool has_written;  /* a deadline */
	unsigned conditions;
	enum presence key, fields;
};

/* ---------------------------------------------------------------- arguments */

/* The index of the word FIELDS, from I on. Without one it is argc - 1, where no count follows. */
static uint32_t
find_fields(const struct resp_call *call, uint32_t i)
{
	while (i + 1 < call->argc && !resp_word_is(call->argv[i], "fields"))
		i++;
	return i;
}

/* Checks the count behind the word FIELDS, which is at AT. Each field has STEP arguments. */
static bool
parse_count(
    const struct resp_call *call, uint32_t at, uint32_t step, const char *error, struct request *r)
{
	int64_t count = 0;

	if (at + 1 < call->argc && !resp_integer_arg(call, at + 1, &count))
		return false;
	r->next = r->checked = at + 2;
	if (count > 0 && count < call->argc && r->next + (uint64_t)count * step == call->argc)
		return true;
	resp_error(call->conn, "%s", error);
	return false;
}

/* For a command that has only a key and fields. */
static bool
parse_fields(const struct resp_call *call, const char *error, struct request *r)
{
	if (resp_word_is(call->argv[2], "fields"))
		return parse_count(call, 2, 1, error, r);
	resp_error(call->conn, NO_FIELDS);
	return false;
}

/* Also refuses a deadline that some member of the cluster could not store. */
static bool
parse_time(const struct resp_call *call, const struct expiry_option *option, struct request *r)
{
	struct worker *w = call->conn->worker;
	char why[COMPAT_WHY_MAX];

	r->form = option->form;
	if (!expiry_option_unix_ms(call, option, &r->deadline))
		return false;
	r->removes = r->deadline != 0 && r->deadline <= expiry_unix_now(w);
	if (r->deadline == 0 || r->removes)
		return true;
	if (!compat_permits_0_4(w, why)) {
		resp_error(call->conn, "ERR %s", why);
		return false;
	}
	reapers_start(w);
	return true;
}

/* Takes WORD if it is IF_ABSENT or IF_PRESENT, and does not contradict *CONDITION. */
static bool
take_presence(
    struct slice word, const char *if_absent, const char *if_present, enum presence *condition)
{
	const enum presence named = resp_word_is(word, if_absent) ? ABSENT
	    : resp_word_is(word, if_present)                      ? PRESENT
								  : ANY;

	if (named == ANY || (*condition != ANY && *condition != named))
		return false;
	*condition = named;
	return true;
}

/* The arguments of HSETEX if SETS, otherwise of HGETEX. */
static bool
parse_options(const struct resp_call *call, bool sets, struct request *r)
{
	const uint32_t at = find_fields(call, 2);
	struct expiry_option option = {0};

	for (uint32_t i = 2; i < at && at + 1 < call->argc; i++) {
		if (sets &&
		    (take_presence(call->argv[i], "nx", "xx", &r->key) ||
			take_presence(call->argv[i], "fnx", "fxx", &r->fields)))
			continue;
		if (!expiry_option_take(
			call, &i, sets ? EXPIRY_KEEPTTL : EXPIRY_PERSIST, &option) ||
		    i == at) {
			resp_syntax_error(call->conn);
			return false;
		}
	}
	return parse_count(call, at, sets ? 2 : 1, BAD_COUNT, r) && parse_time(call, &option, r);
}

/* ---------------------------------------------------------------- reporting */

static int64_t
time_of(struct collection *k, enum expiry_form form, struct slice field, uint64_t now)
{
	const struct deadline_place place = deadlines_find(&k->s, field);
	uint64_t ms = place.deadline;

	if (!deadlines_field_exists(&k->s, place, field))
		return NO_FIELD;
	if (ms == 0)
		return NO_DEADLINE;
	if (form == EXPIRY_EX || form == EXPIRY_PX)
		ms = ms > now ? ms - now : 0;
	return (int64_t)(form == EXPIRY_EX || form == EXPIRY_EXAT ? (ms + 500) / 1000 : ms);
}

static void
report_body(struct collection *k, void *state)
{
	const uint64_t now = expiry_unix_now(k->conn->worker);
	struct request *r = state;

	if (!k->is_resumed)
		resp_array(k->conn, k->call->argc - r->next);
	for (; r->next < k->call->argc && !collection_pause(k); r->next++)
		resp_integer(k->conn, time_of(k, r->form, k->call->argv[r->next], now));
}

static void
report(const struct resp_call *call, enum expiry_form form)
{
	struct request r = {.form = form};

	if (parse_fields(call, RESP_SYNTAX_ERROR, &r))
		collection_read(call, STORE_HASH, report_body, &r, sizeof(r));
}

void
resp_exec_httl(const struct resp_call *call)
{
	report(call, EXPIRY_EX);
}

void
resp_exec_hpttl(const struct resp_call *call)
{
	report(call, EXPIRY_PX);
}

void
resp_exec_hexpiretime(const struct resp_call *call)
{
	report(call, EXPIRY_EXAT);
}

void
resp_exec_hpexpiretime(const struct resp_call *call)
{
	report(call, EXPIRY_PXAT);
}

/* ---------------------------------------------------------------- changing deadlines */

static bool
adds_deadlines(const struct request *r)
{
	return r->deadline != 0 && !r->removes;
}

static enum notify_change
event_of(const struct request *r)
{
	if (r->deadline == 0)
		return r->removes ? NOTIFY_HDEL : NOTIFY_HPERSIST;
	return r->removes ? NOTIFY_HEXPIRED : NOTIFY_HEXPIRE;
}

/* A command that repeats a deadline still changes its key, which takes one edit. */
static void
write_deadline(
    struct structure *s, struct request *r, struct deadline_place place, struct slice field)
{
	if (place.deadline != r->deadline)
		deadlines_set_at(s, place, field, r->deadline);
	else if (place.deadline != 0 && !r->has_written)
		structure_set_value(s, place.rank, structure_value(s, place.rank));
	r->has_written = r->deadline != 0;
}

/* Does what R asks for to FIELD. Returns the reply of HEXPIRE and HPERSIST. */
static int
change_field(struct collection *k, struct request *r, struct slice field)
{
	struct structure *s = &k->s;
	const struct deadline_place place = deadlines_find(s, field);
	uint32_t rank;

	if (!deadlines_field_exists(s, place, field))
		return NO_FIELD;
	if (!expiry_is_allowed(r->conditions, place.deadline, r->deadline))
		return UNCHANGED;
	if (r->removes) {
		if (members_find(s, field, &rank))
			members_remove(s, rank);
		k->expired++;
		return REMOVED;
	}
	if (place.deadline == 0 && r->deadline == 0)
		return NO_DEADLINE;
	write_deadline(s, r, place, field);
	return CHANGED;
}

static void
change_body(struct collection *k, void *state)
{
	struct request *r = state;

	if (!k->is_resumed)
		resp_array(k->conn, k->call->argc - r->next);
	for (; r->next < k->call->argc && !collection_pause_writes(k, adds_deadlines(r)); r->next++)
		resp_integer(k->conn, change_field(k, r, k->call->argv[r->next]));
}

static void
expire(const struct resp_call *call, enum expiry_form form)
{
	const struct expiry_option option = {form, call->argv[2]};
	const uint32_t at = find_fields(call, 3);
	struct request r = {0};

	if ((at + 1 == call->argc || expiry_parse_conditions(call, at, &r.conditions)) &&
	    parse_count(call, at, 1, BAD_COUNT, &r) && parse_time(call, &option, &r))
		collection_write(call, STORE_HASH, event_of(&r), change_body, &r, sizeof(r));
}

void
resp_exec_hexpire(const struct resp_call *call)
{
	expire(call, EXPIRY_EX);
}

void
resp_exec_hpexpire(const struct resp_call *call)
{
	expire(call, EXPIRY_PX);
}

void
resp_exec_hexpireat(const struct resp_call *call)
{
	expire(call, EXPIRY_EXAT);
}

void
resp_exec_hpexpireat(const struct resp_call *call)
{
	expire(call, EXPIRY_PXAT);
}

void
resp_exec_hpersist(const struct resp_call *call)
{
	struct request r = {0};

	if (parse_fields(call, BAD_COUNT, &r))
		collection_write(call, STORE_HASH, event_of(&r), change_body, &r, sizeof(r));
}

/* ---------------------------------------------------------------- HGETEX and HGETDEL */

static void
get_body(struct collection *k, void *state)
{
	struct request *r = state;
	uint32_t rank;

	if (!k->is_resumed)
		resp_array(k->conn, k->call->argc - r->next);
	for (; r->next < k->call->argc && !collection_pause_replies(k, adds_deadlines(r));
	     r->next++) {
		const struct slice field = k->call->argv[r->next];

		if (!members_find(&k->s, field, &rank)) {
			resp_null(k->conn);
			continue;
		}
		resp_bulk(k->conn, structure_value(&k->s, rank));
		if (r->removes) {
			pop_keep_reply(k->conn);
			members_remove(&k->s, rank);
			k->expired += r->deadline != 0;
		} else if (r->form != EXPIRY_NONE) {
			write_deadline(&k->s, r, deadlines_find(&k->s, field), field);
		}
	}
}

void
resp_exec_hgetex(const struct resp_call *call)
{
	struct request r = {0};

	if (parse_options(call, false, &r))
		collection_write(call, STORE_HASH, event_of(&r), get_body, &r, sizeof(r));
}

void
resp_exec_hgetdel(const struct resp_call *call)
{
	struct request r = {.removes = true};

	if (parse_fields(call, BAD_COUNT, &r))
		collection_write(call, STORE_HASH, event_of(&r), get_body, &r, sizeof(r));
}

/* ---------------------------------------------------------------- HSETEX */

static bool
holds(enum presence condition, bool is_present)
{
	return condition == ANY || is_present == (condition == PRESENT);
}

/* False after a pause, or after the reply that a condition does not hold. */
static bool
check_presence(struct collection *k, struct request *r)
{
	bool may_set = k->is_resumed || holds(r->key, members_count_living(&k->s) > 0);
	uint32_t rank;

	for (; may_set && r->fields != ANY && r->checked < k->call->argc; r->checked += 2) {
		if (collection_pause_writes(k, true))
			return false;
		may_set = holds(r->fields, members_find(&k->s, k->call->argv[r->checked], &rank));
	}
	if (!may_set)
		resp_integer(k->conn, 0);
	return may_set;
}

static void
set_field(struct structure *s, const struct request *r, struct slice field, struct slice value)
{
	uint32_t rank;
	const bool found = members_find(s, field, &rank);

	if (r->removes) {
		if (found)
			members_remove(s, rank);
		return;
	}
	if (found)
		members_set_value(s, rank, value);
	else
		members_insert(s, rank, field, value);
	if (r->form != EXPIRY_KEEPTTL)
		deadlines_set(s, field, r->deadline);
}

static void
set_body(struct collection *k, void *state)
{
	const struct slice *argv = k->call->argv;
	struct request *r = state;

	if (!check_presence(k, r))
		return;
	if (r->deadline != 0 && k->event == NOTIFY_HSET)
		k->then = event_of(r);
	for (; r->next < k->call->argc; r->next += 2) {
		if (collection_pause_writes(k, true))
			return;
		set_field(&k->s, r, argv[r->next], argv[r->next + 1]);
		k->expired += r->removes;
	}
	resp_integer(k->conn, 1);
}

void
resp_exec_hsetex(const struct resp_call *call)
{
	struct request r = {0};

	if (parse_options(call, true, &r))
		collection_write(call, STORE_HASH, NOTIFY_HSET, set_body, &r, sizeof(r));
}
