/* server/resp/strings/set.c: SET and the other commands that store a whole new value. */
#include "server/command/command.h"
#include "server/core/conn.h"
#include "server/exec/count.h"
#include "server/push/notify.h"
#include "server/resp/item.h"
#include "server/resp/keys/expiry.h"
#include "server/resp/keys/gathered.h"
#include "server/resp/reply.h"
#include "slab/sharing.h"

struct set {
	struct slice value;
	enum store_mode mode;         /* NX is STORE_ADD; XX and IFEQ are STORE_REPLACE */
	const struct slice *expected; /* of IFEQ, or NULL */
	struct expiry_option expiry;
	bool get;

	/* What follows from these. */
	uint64_t deadline;
	struct store_head head;
};

static bool
is_allowed(const struct set *set, const struct store_entry *entry)
{
	if (set->get && entry->found && !store_entry_has_string(entry))
		return false;
	return set->mode == STORE_SET || entry->found == (set->mode == STORE_REPLACE);
}

/* For KEEPTTL: gives the head the expiry of VIEW, or that of a new key. False if it had another. */
static bool
adopt_expiry(struct set *set, const struct store_view *view)
{
	struct store_head *head = &set->head;
	const struct store_head was = *head;

	if (view != NULL) {
		head->exptime = view->exptime;
		head->ms = view->ms;
	} else {
		store_head_expire(head, set->deadline);
	}
	return head->exptime == was.exptime && head->ms == was.ms;
}

/* Returns STORE_EXISTS if PENDING has to be made again, with the expiry that the head now has,
 * and STORE_NOT_FOUND if a past expiry has found nothing to delete. */
static enum store_result
exchange_locked(struct store_entry *entry, struct set *set, struct store_pending *pending,
    const struct target *t, struct snapshot *old)
{
	if (set->expiry.form == EXPIRY_KEEPTTL && is_allowed(set, entry) &&
	    !adopt_expiry(set, entry->found ? &entry->view : NULL))
		return STORE_EXISTS;
	if (set->get || set->expected != NULL)
		snapshot_take(old, t, entry);
	if (set->get && !entry->found)
		notify_miss(t->conn->worker, t->db, t->name);
	if (!is_allowed(set, entry) ||
	    (set->expected != NULL && !snapshot_equals(old, t, *set->expected)))
		return STORE_NOT_STORED;
	if (set->deadline != DEADLINE_PAST)
		return (set->mode == STORE_SET ? store_entry_set : store_entry_put)(
			   entry, pending, 0, 0)
		    ? STORE_OK
		    : STORE_NO_MEMORY;
	if (!entry->found)
		return STORE_NOT_FOUND;
	store_entry_delete(entry);
	return STORE_OK;
}

static enum store_result
exchange_once(const struct target *t, struct set *set, struct snapshot *old)
{
	struct store_pending pending = {0};
	enum store_result result = STORE_OK;
	struct store_entry entry;

	if (set->deadline != DEADLINE_PAST)
		result = item_make(t, &set->head, set->value.ptr, &pending);
	if (result != STORE_OK)
		return result;
	store_enter(t->store, &t->key, &entry);
	result = exchange_locked(&entry, set, &pending, t, old);
	store_leave(&entry);
	store_abort(t->store, &pending);
	if (result != STORE_NOT_FOUND)
		return result;
	return command_remove_missing(t->conn->worker, &t->key) ? STORE_OK : STORE_EXISTS;
}

/* For the forms that need the previous item. With GET or IFEQ, OLD receives it.
 * A refused IFEQ keeps that item, which may be another client's lock. */
static enum store_result
exchange(const struct target *t, struct set *set, struct snapshot *old)
{
	enum store_result result;
	struct store_view view;

	note_lookup(t->conn, &t->key);
	if (set->expiry.form == EXPIRY_KEEPTTL) {
		(void)adopt_expiry(set, item_peek(t, 0, &view) ? &view : NULL);
		notify_begin(NOTIFY_SET_KEEPTTL);
	}
	do {
		result = exchange_once(t, set, old);
	} while (result == STORE_EXISTS);
	notify_end();
	if (set->expected != NULL)
		item_count_change(t, result);
	else
		item_count_set(t, set->mode, result);
	return result;
}

/* SET has the deadline of its option. OLD is as for exchange. */
static ALWAYS_INLINE enum store_result
store_value(const struct target *t, struct set *set, struct snapshot *old)
{
	set->deadline = deadline_in_pool(t, set->expiry.form, set->deadline);
	set->head.size = set->value.len;
	store_head_expire(&set->head, set->deadline);
	old->view.pin = NULL;
	old->view.type = STORE_STRING;
	if (set->get || set->expected != NULL || set->expiry.form == EXPIRY_KEEPTTL ||
	    set->deadline == DEADLINE_PAST)
		return exchange(t, set, old);
	return item_set(t, &set->head, set->value.ptr, set->mode);
}

enum store_result
resp_item_set(const struct target *t, const struct resp_item *item)
{
	struct set set = {.value = item->value, .expiry = item->expiry, .deadline = item->deadline};
	struct snapshot old;

	return store_value(t, &set, &old);
}

static void
run_set(const struct resp_call *call, struct set *set)
{
	enum store_result result;
	struct snapshot old;
	struct target t;

	if (!expiry_option_deadline(call, &set->expiry, &set->deadline))
		return;
	target_of(&t, call, 0);
	result = store_value(&t, set, &old);
	if (set->get && !item_is_refused(result)) {
		snapshot_reply(&old, &t);
		return;
	}
	snapshot_release(&old, &t);
	if (item_reply_refusal(t.conn, result) || item_reply_wrong_type(t.conn, old.view.type))
		return;
	if (result == STORE_OK)
		resp_ok(t.conn);
	else
		resp_null(t.conn);
}

static bool
take_option(const struct resp_call *call, uint32_t *i, struct set *set)
{
	const struct slice word = call->argv[*i];

	if (resp_word_is(word, "ifeq") && set->mode == STORE_SET && *i + 1 < call->argc) {
		set->mode = STORE_REPLACE;
		set->expected = &call->argv[++*i];
		return true;
	}
	if (resp_word_is(word, "nx") && set->mode != STORE_REPLACE)
		set->mode = STORE_ADD;
	else if (resp_word_is(word, "xx") && set->mode != STORE_ADD && set->expected == NULL)
		set->mode = STORE_REPLACE;
	else if (resp_word_is(word, "get"))
		set->get = true;
	else
		return expiry_option_take(call, i, EXPIRY_KEEPTTL, &set->expiry);
	return true;
}

void
resp_exec_set(const struct resp_call *call)
{
	struct set set = {.value = call->argv[2]};

	for (uint32_t i = 3; i < call->argc; i++)
		if (!take_option(call, &i, &set)) {
			resp_syntax_error(call->conn);
			return;
		}
	run_set(call, &set);
}

void
resp_exec_setex(const struct resp_call *call)
{
	run_set(call, &(struct set){.value = call->argv[3], .expiry = {EXPIRY_EX, call->argv[2]}});
}

void
resp_exec_psetex(const struct resp_call *call)
{
	run_set(call, &(struct set){.value = call->argv[3], .expiry = {EXPIRY_PX, call->argv[2]}});
}

void
resp_exec_getset(const struct resp_call *call)
{
	run_set(call, &(struct set){.value = call->argv[2], .get = true});
}

/* It goes on after a refusal, so that no key keeps its previous value. */
void
resp_exec_mset(const struct resp_call *call)
{
	enum store_result first = STORE_OK;

	if (call->argc % 2 == 0) {
		resp_arity_error(call);
		return;
	}
	for (uint32_t i = 0; i < call->argc / 2; i++) {
		const struct slice value = call->argv[2 * i + 2];
		enum store_result result;
		struct store_head head;
		struct target t;

		target_of(&t, call, i);
		head = item_head_new(&t, value.len);
		result = item_set(&t, &head, value.ptr, STORE_SET);
		first = first != STORE_OK ? first : result;
	}
	if (!item_reply_refusal(call->conn, first))
		resp_ok(call->conn);
}

static void
set_only_key(const struct resp_call *call, struct set *set)
{
	enum store_result result;
	struct snapshot old;
	struct target t;

	target_of(&t, call, 0);
	set->value = call->argv[resp_key_index(call, 0) + 1];
	result = store_value(&t, set, &old);
	if (!item_reply_refusal(call->conn, result))
		resp_integer(call->conn, result == STORE_OK);
}

void
resp_exec_setnx(const struct resp_call *call)
{
	set_only_key(call, &(struct set){.mode = STORE_ADD});
}

/* For a gathered command: sets all keys if the mode of SET allows it for each. */
static void
set_all_or_none(const struct resp_call *call, struct set *set)
{
	if (call->items == NULL) {
		set_only_key(call, set);
		return;
	}
	for (uint32_t i = 0; i < resp_key_count(call); i++) {
		if (set->mode == (call->items[i].found ? STORE_ADD : STORE_REPLACE)) {
			resp_integer(call->conn, 0);
			return;
		}
	}
	for (uint32_t i = 0; i < resp_key_count(call); i++) {
		struct resp_item *item = &call->items[i];

		item->change = ITEM_PUT;
		item->value = call->argv[resp_key_index(call, i) + 1];
		/* Nothing of the previous value stays. */
		item->piece = (struct item_piece){0};
		item->flags = 0;
		item->ttl_ms = 0;
		item->expiry = set->expiry;
		item->deadline = set->deadline;
	}
	resp_integer(call->conn, 1);
}

void
resp_exec_msetnx(const struct resp_call *call)
{
	if (has_whole_pairs(call))
		set_all_or_none(call, &(struct set){.mode = STORE_ADD});
	else
		resp_arity_error(call);
}

void
resp_exec_msetex(const struct resp_call *call)
{
	bool is_valid = resp_key_count(call) > 0;
	struct set set = {0};
	int64_t count;

	if (!resp_parse_integer(call->argv[1], &count) || count < 1 || count > INT32_MAX) {
		resp_error(call->conn, "ERR invalid numkeys value or out of range");
		return;
	}
	for (uint32_t i = 2 + 2 * resp_key_count(call); is_valid && i < call->argc; i++)
		is_valid = take_option(call, &i, &set);
	if (!is_valid || set.get || set.expected != NULL)
		resp_syntax_error(call->conn);
	else if (expiry_option_deadline(call, &set.expiry, &set.deadline))
		set_all_or_none(call, &set);
}
