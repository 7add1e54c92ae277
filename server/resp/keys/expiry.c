/* server/resp/keys/expiry.c: the commands that set and report a key's expiry. See also expiry.h. */
#include "server/resp/keys/expiry.h"

#include "server/command/command.h"
#include "server/command/lifetime.h"
#include "server/command/missed.h"
#include "server/core/clock.h"
#include "server/core/conn.h"
#include "server/core/worker.h"
#include "server/exec/count.h"
#include "server/push/notify.h"
#include "server/resp/item.h"
#include "server/resp/reply.h"

/* ---------------------------------------------------------------- times */

static int64_t
unix_ms_of(const struct worker *w, uint64_t deadline)
{
	return (int64_t)deadline + clock_epoch_ms(w->server->clock);
}

uint64_t
expiry_unix_now(const struct worker *w)
{
	return (uint64_t)unix_ms_of(w, w->now_ms);
}

uint64_t
deadline_at(const struct worker *w, int64_t unix_ms)
{
	const int64_t now = unix_ms_of(w, w->now_ms);

	return unix_ms <= now ? DEADLINE_PAST : deadline_in(w, (uint64_t)unix_ms - (uint64_t)now);
}

uint64_t
deadline_in(const struct worker *w, uint64_t ms)
{
	return w->now_ms + ms;
}

uint64_t
deadline_left(const struct worker *w, uint64_t deadline)
{
	return deadline > w->now_ms ? deadline - w->now_ms : 0;
}

uint64_t
deadline_in_pool(const struct target *t, enum expiry_form form, uint64_t deadline)
{
	const struct worker *w = t->conn->worker;

	if (form == EXPIRY_NONE || form == EXPIRY_KEEPTTL)
		return lifetime_deadline(w, &t->key, 0);
	if ((form == EXPIRY_EX || form == EXPIRY_PX) && deadline > w->now_ms)
		return lifetime_deadline(w, &t->key, deadline - w->now_ms);
	return deadline;
}

/* Makes *TIME a Unix time in milliseconds. False if that does not fit into 64 bits. */
static inline bool
to_unix_ms(const struct worker *w, enum expiry_form form, int64_t *time)
{
	const bool in_seconds = form == EXPIRY_EX || form == EXPIRY_EXAT;
	const bool is_relative = form == EXPIRY_EX || form == EXPIRY_PX;

	return !__builtin_mul_overflow(*time, in_seconds ? 1000 : 1, time) &&
	    !__builtin_add_overflow(*time, is_relative ? unix_ms_of(w, w->now_ms) : 0, time);
}

static bool
deadline_of(const struct worker *w, enum expiry_form form, int64_t time, uint64_t *deadline)
{
	if (!to_unix_ms(w, form, &time))
		return false;
	*deadline = deadline_at(w, time);
	return true;
}

static void
reply_invalid_time(const struct resp_call *call)
{
	resp_error(call->conn, "ERR invalid expire time in '%s' command", call->row->name);
}

/* ---------------------------------------------------------------- options of SET and GETEX */

const char *const expiry_form_names[] = {
    [EXPIRY_EX] = "ex",
    [EXPIRY_PX] = "px",
    [EXPIRY_EXAT] = "exat",
    [EXPIRY_PXAT] = "pxat",
    [EXPIRY_KEEPTTL] = "keepttl",
    [EXPIRY_PERSIST] = "persist",
};

static enum expiry_form
form_of(struct slice word)
{
	for (unsigned form = EXPIRY_EX; form <= EXPIRY_PERSIST; form++)
		if (resp_word_is(word, expiry_form_names[form]))
			return (enum expiry_form)form;
	return EXPIRY_NONE;
}

static bool
has_time(enum expiry_form form)
{
	return form >= EXPIRY_EX && form <= EXPIRY_PXAT;
}

bool
expiry_option_take(
    const struct resp_call *call, uint32_t *i, enum expiry_form word, struct expiry_option *option)
{
	const enum expiry_form form = form_of(call->argv[*i]);

	if (option->form != EXPIRY_NONE && option->form != form)
		return false;
	option->form = form;
	if (!has_time(form))
		return form == word;
	if (*i + 1 == call->argc)
		return false;
	option->time = call->argv[++*i];
	return true;
}

bool
expiry_option_deadline(
    const struct resp_call *call, const struct expiry_option *option, uint64_t *deadline)
{
	int64_t time;

	*deadline = DEADLINE_NEVER;
	if (!has_time(option->form))
		return true;
	if (!resp_parse_integer(option->time, &time))
		resp_error(call->conn, RESP_NOT_AN_INTEGER);
	else if (time <= 0 || !deadline_of(call->conn->worker, option->form, time, deadline))
		reply_invalid_time(call);
	return *deadline != DEADLINE_NEVER;
}

bool
expiry_option_unix_ms(
    const struct resp_call *call, const struct expiry_option *option, uint64_t *unix_ms)
{
	int64_t time;

	*unix_ms = DEADLINE_NEVER;
	if (!has_time(option->form))
		return true;
	if (!resp_parse_integer(option->time, &time))
		resp_error(call->conn, RESP_NOT_AN_INTEGER);
	else if (time < 0 || !to_unix_ms(call->conn->worker, option->form, &time))
		reply_invalid_time(call);
	else
		*unix_ms = time > 0 ? (uint64_t)time : DEADLINE_PAST;
	return *unix_ms != DEADLINE_NEVER;
}

/* ---------------------------------------------------------------- changing an expiry */

enum { IF_NONE = 1u, IF_ANY = 2u, IF_LATER = 4u, IF_EARLIER = 8u }; /* NX, XX, GT and LT */

struct change {
	enum expiry_form form;
	uint64_t deadline;
	unsigned conditions;
	struct snapshot *value; /* receives the item, unless it is NULL */
	unsigned tries;
	bool found, made;
};

bool
expiry_is_allowed(unsigned conditions, uint64_t present, uint64_t deadline)
{
	if (present == DEADLINE_NEVER)
		return !(conditions & (IF_ANY | IF_LATER));
	return !(conditions & IF_NONE) && (!(conditions & IF_LATER) || deadline > present) &&
	    (!(conditions & IF_EARLIER) || deadline < present);
}

/* If other writers overtake the rewriting this often, the expiry is rounded up to a second. */
#define REWRITES_MAX 100

/* False if the item has no room for milliseconds, and has to be rewritten. */
static bool
change_in_place(struct store_entry *entry, const struct change *change)
{
	struct store_head head;

	if (change->deadline == DEADLINE_PAST) {
		store_entry_delete(entry);
	} else if (!store_entry_expire(entry, change->deadline)) {
		if (change->tries < REWRITES_MAX)
			return false;
		store_head_expire(&head, change->deadline);
		store_entry_touch_ms(entry, head.exptime, head.ms);
	}
	return true;
}

static enum store_result
change_once(const struct target *t, struct change *change)
{
	struct store_entry entry;
	uint64_t seqno;
	bool done;

	store_enter(t->store, &t->key, &entry);
	if (change->value != NULL)
		snapshot_take(change->value, t, &entry);
	change->found = entry.found;
	change->made = (change->value != NULL ? store_entry_has_string(&entry) : entry.found) &&
	    expiry_is_allowed(change->conditions, store_view_expiry(&entry.view), change->deadline);
	if (entry.found)
		store_entry_count(&entry);
	seqno = entry.found ? store_view_seqno(&entry.view) : 0;
	done = !change->made || change_in_place(&entry, change);
	store_leave(&entry);
	if (!change->found && change->deadline == DEADLINE_PAST)
		return command_remove_missing(t->conn->worker, &t->key) ? STORE_OK : STORE_EXISTS;
	if (!change->found && !(change->conditions & IF_LATER))
		missed_expiry(t->conn->worker, &t->key, change->deadline);
	return done ? STORE_OK : store_expire(t->store, &t->key, seqno, change->deadline);
}

/* This never fails. As in Redis, a key can be given an expiry while memory is full. */
static void
change_expiry(const struct target *t, struct change *change)
{
	change->deadline = deadline_in_pool(t, change->form, change->deadline);
	notify_begin(change->deadline == DEADLINE_NEVER ? NOTIFY_PERSIST : NOTIFY_EXPIRE);
	for (; change_once(t, change) != STORE_OK; change->tries++)
		if (change->value != NULL)
			snapshot_release(change->value, t);
	notify_end();
	count_touch(t->conn->worker, &t->key, change->found);
}

static void
reply_change(const struct resp_call *call, struct change *change)
{
	struct target t;

	target_of(&t, call, 0);
	note_lookup(t.conn, &t.key);
	change_expiry(&t, change);
	resp_integer(t.conn, change->made);
}

static unsigned
condition_of(struct slice word)
{
	static const char *const names[] = {"nx", "xx", "gt", "lt"};

	for (unsigned bit = 0; bit < sizeof(names) / sizeof(names[0]); bit++)
		if (resp_word_is(word, names[bit]))
			return 1u << bit;
	return 0;
}

bool
expiry_parse_conditions(const struct resp_call *call, uint32_t end, unsigned *conditions)
{
	struct conn *c = call->conn;

	for (uint32_t i = 3; i < end; i++) {
		const struct slice word = call->argv[i];

		if (condition_of(word) == 0) {
			resp_error(c, "ERR Unsupported option %.*s", resp_shown(word), word.ptr);
			return false;
		}
		*conditions |= condition_of(word);
	}
	if ((*conditions & IF_NONE) && *conditions != IF_NONE)
		resp_error(
		    c, "ERR NX and XX, GT or LT options at the same time are not compatible");
	else if ((*conditions & IF_LATER) && (*conditions & IF_EARLIER))
		resp_error(c, "ERR GT and LT options at the same time are not compatible");
	else
		return true;
	return false;
}

static void
expire(const struct resp_call *call, enum expiry_form form)
{
	struct change change = {.form = form};
	int64_t time;

	if (!expiry_parse_conditions(call, call->argc, &change.conditions) ||
	    !resp_integer_arg(call, 2, &time))
		return;
	if (deadline_of(call->conn->worker, form, time, &change.deadline))
		reply_change(call, &change);
	else
		reply_invalid_time(call);
}

void
resp_exec_expire(const struct resp_call *call)
{
	expire(call, EXPIRY_EX);
}

void
resp_exec_pexpire(const struct resp_call *call)
{
	expire(call, EXPIRY_PX);
}

void
resp_exec_expireat(const struct resp_call *call)
{
	expire(call, EXPIRY_EXAT);
}

void
resp_exec_pexpireat(const struct resp_call *call)
{
	expire(call, EXPIRY_PXAT);
}

void
resp_exec_persist(const struct resp_call *call)
{
	reply_change(call,
	    &(struct change){
		.form = EXPIRY_PERSIST, .deadline = DEADLINE_NEVER, .conditions = IF_ANY});
}

static void
miss_getex(const struct target *t, const struct expiry_option *option)
{
	struct worker *w = t->conn->worker;
	uint64_t deadline;
	int64_t time;

	if (has_time(option->form) && resp_parse_integer(option->time, &time) && time > 0 &&
	    deadline_of(w, option->form, time, &deadline))
		missed_expiry(w, &t->key, deadline_in_pool(t, option->form, deadline));
	count_touch(w, &t->key, false);
	note_get(t->conn, &t->key, false);
	notify_miss(w, t->db, t->name);
	resp_null(t->conn);
}

/* Redis checks the time only if the key exists. */
static void
get_and_expire(const struct resp_call *call, const struct expiry_option *option)
{
	struct snapshot value;
	struct change change = {.form = option->form, .value = &value};
	struct target t;

	target_of(&t, call, 0);
	if (!item_peek(&t, 0, &value.view)) {
		miss_getex(&t, option);
	} else if (!item_reply_wrong_type(t.conn, value.view.type) &&
	    expiry_option_deadline(call, option, &change.deadline)) {
		change.conditions = change.deadline == DEADLINE_NEVER ? IF_ANY : 0;
		change_expiry(&t, &change);
		note_get(t.conn, &t.key, change.found);
		snapshot_reply(&value, &t);
	}
}

void
resp_exec_getex(const struct resp_call *call)
{
	struct expiry_option option = {0};

	for (uint32_t i = 2; i < call->argc; i++)
		if (!expiry_option_take(call, &i, EXPIRY_PERSIST, &option)) {
			resp_syntax_error(call->conn);
			return;
		}
	if (option.form == EXPIRY_NONE)
		resp_exec_get(call);
	else
		get_and_expire(call, &option);
}

/* ---------------------------------------------------------------- reporting an expiry */

static int64_t
time_in(const struct worker *w, enum expiry_form form, uint64_t deadline)
{
	const int64_t ms = form == EXPIRY_EX || form == EXPIRY_PX
	    ? (int64_t)deadline_left(w, deadline)
	    : unix_ms_of(w, deadline);

	return form == EXPIRY_EX || form == EXPIRY_EXAT ? (ms + 500) / 1000 : ms;
}

static void
reply_expiry(const struct resp_call *call, enum expiry_form form)
{
	struct store_view view;
	struct target t;

	target_of(&t, call, 0);
	if (!item_inspect(&t, 0, &view))
		resp_integer(t.conn, -2);
	else if (store_view_expiry(&view) == DEADLINE_NEVER)
		resp_integer(t.conn, -1);
	else
		resp_integer(t.conn, time_in(t.conn->worker, form, store_view_expiry(&view)));
}

void
resp_exec_ttl(const struct resp_call *call)
{
	reply_expiry(call, EXPIRY_EX);
}

void
resp_exec_pttl(const struct resp_call *call)
{
	reply_expiry(call, EXPIRY_PX);
}

void
resp_exec_expiretime(const struct resp_call *call)
{
	reply_expiry(call, EXPIRY_EXAT);
}

void
resp_exec_pexpiretime(const struct resp_call *call)
{
	reply_expiry(call, EXPIRY_PXAT);
}
