/* server/exec/classic.c: the classic text commands. Plain gets and sets, alone and in pipelines, seldom come here:
 * see runs.c. */
#include "base/assert.h"
#include "proto/reply.h"
#include "server/command/lifetime.h"
#include "server/command/missed.h"
#include "server/core/worker.h"
#include "server/exec/exec.h"
#include "server/exec/impl.h"
#include "server/exec/value.h"
#include "server/exec/watch.h"
#include "server/settings/settings.h"
#include "slab/flash/stubs.h"

/* ---------------------------------------------------------------- reading */

static ALWAYS_INLINE char *
classic_head(char *p, const void *context, const struct store_view *view)
{
	const struct store_key *key = context;

	return reply_value(p, slice_of(key->data, key->len), view->flags, view->size);
}

static ALWAYS_INLINE char *
classic_head_cas(char *p, const void *context, const struct store_view *view)
{
	const struct store_key *key = context;

	return reply_value_cas(
	    p, slice_of(key->data, key->len), view->flags, view->size, view->version);
}

static char *
classic_head_no_cas(char *p, const void *context, const struct store_view *view)
{
	const struct store_key *key = context;

	return reply_value_cas(p, slice_of(key->data, key->len), view->flags, view->size, 0);
}

static ALWAYS_INLINE struct value_format
classic_format(const struct store_key *key, bool with_cas)
{
	return (struct value_format){
	    .head = with_cas ? classic_head_cas : classic_head,
	    .context = key,
	    .head_max = REPLY_VALUE_MAX - PROTO_KEY_MAX + key->len,
	    .tail = SLICE_LITERAL("\r\n"),
	};
}

static bool
get(struct conn *c, const struct store_key *key)
{
	struct value_format format = classic_format(key, false);

	return value_read(c, key, STORE_READ_VALUE | STORE_READ_COUNT, &format);
}

/* gets with -C: the answer has the token, which is 0. */
static bool
get_no_cas(struct conn *c, const struct store_key *key)
{
	struct value_format format = classic_format(key, false);

	format.head = classic_head_no_cas;
	return value_read(c, key, STORE_READ_VALUE | STORE_READ_COUNT, &format);
}

static bool
get_with_cas(struct conn *c, const struct store_key *key)
{
	struct value_format format = classic_format(key, true);

	if (unlikely(!c->worker->server->settings->cas))
		return get_no_cas(c, key);
	return value_read(c, key, STORE_READ_VALUE | STORE_READ_COUNT, &format);
}

/* gat and gats: answers as get and gets, and sets the expiry. */
static bool
get_and_touch(struct conn *c, const struct store_key *key, bool with_cas, uint32_t exptime)
{
	struct value_format format = classic_format(key, with_cas);
	struct store_entry entry;
	struct store_view view;

	store_enter(c->worker->store, key, &entry);
	store_entry_want_value(&entry, &exptime);
	if (!store_entry_has_string(&entry)) {
		store_leave(&entry);
		missed_touch(c->worker, key, exptime);
		return false;
	}
	store_entry_count(&entry);
	store_entry_touch(&entry, exptime);
	view = entry.view;
	view.version = cas_shown(c->worker, view.version);
	value_leave(c, &entry, &view, &format);
	return true;
}

void
exec_key(struct conn *c, enum opcode op, const struct store_key *key, int32_t exptime)
{
	struct worker *w = c->worker;
	bool hit;

	ASSERT(command_infos[op].flags & CMD_KEYS);
	if (likely(op == OP_GET || op == OP_GETS)) {
		hit = op == OP_GET ? get(c, key) : get_with_cas(c, key);
		count_get(w, key, hit);
	} else {
		hit = get_and_touch(c, key, op == OP_GATS, lifetime_exptime(w, key, exptime));
		count_touch(w, key, hit);
	}
	note_get(c, key, hit);
}

void
exec_keys_end(struct conn *c)
{
	exec_reply(c, REPLY_END);
}

/* Answers the first key. If there are others the connection goes on with them in CONN_KEYS (multiget.c). */
void
exec_get(struct conn *c, const struct command *cmd, const struct store_key *key)
{
	exec_key(c, (enum opcode)cmd->op, key, cmd->exptime);
}

/* ---------------------------------------------------------------- storing */

static struct store_head
classic_item(const struct worker *w, const struct command *cmd, const struct store_key *key)
{
	return (struct store_head){
	    .flags = cmd->client_flags,
	    .exptime = lifetime_exptime(w, key, cmd->exptime),
	    .size = cmd->size,
	};
}

static enum store_result
classic_put(struct conn *c, const struct command *cmd, const struct store_key *key,
    struct store_pending *pending)
{
	static const enum store_mode modes[] = {
	    [OP_SET] = STORE_SET,
	    [OP_ADD] = STORE_ADD,
	    [OP_REPLACE] = STORE_REPLACE,
	    [OP_APPEND] = STORE_APPEND,
	    [OP_PREPEND] = STORE_PREPEND,
	    [OP_CAS] = STORE_SET,
	};
	static const struct slice *const lines[] = {
	    [STORE_OK] = &REPLY_STORED,
	    [STORE_NOT_STORED] = &REPLY_NOT_STORED,
	    [STORE_NOT_FOUND] = &REPLY_NOT_FOUND,
	    [STORE_EXISTS] = &REPLY_EXISTS,
	    [STORE_TOO_LARGE] = &REPLY_NOT_STORED,
	};
	bool compare = cmd->op == OP_CAS;
	struct store_put put = {
	    .mode = modes[cmd->op],
	    .compare = compare,
	    .compare_to = compare ? cas_asked(c->worker, cmd->cas) : 0,
	};
	uint64_t version;
	enum store_result result = store_put(c->worker->store, key, pending, &put, &version);

	if (compare)
		count_cas(c->worker, result);
	if (result != STORE_NO_MEMORY)
		exec_reply_unless_quiet(c, cmd, *lines[result]);
	return result;
}

static void
classic_refuse(struct conn *c, const struct command *cmd, bool too_large)
{
	exec_reply_unless_quiet(c, cmd, too_large ? REPLY_TOO_LARGE : REPLY_NO_MEMORY);
}

const struct storage classic_storage = {classic_item, classic_put, classic_refuse};

/* ---------------------------------------------------------------- changing */

void
exec_arithmetic(struct conn *c, const struct command *cmd, const struct store_key *key)
{
	static const struct slice *const lines[] = {
	    [DELTA_NOT_FOUND] = &REPLY_NOT_FOUND,
	    [DELTA_NOT_NUMERIC] = &REPLY_NON_NUMERIC,
	    [DELTA_EXISTS] = &REPLY_EXISTS,
	    [DELTA_NO_MEMORY] = &REPLY_NO_MEMORY_OTHER,
	};
	struct delta delta = {.decrement = cmd->op == OP_DECR, .amount = cmd->delta};
	enum delta_result result;
	char *p;

	result = delta_apply(c, key, &delta);
	if (result != DELTA_OK)
		exec_reply_unless_quiet(c, cmd, *lines[result]);
	else if (!cmd->noreply &&
	    (p = outq_reserve(&c->out, &c->worker->source, REPLY_NUMBER_MAX)) != NULL)
		outq_commit(&c->out, reply_number(p, delta.number));
}

void
exec_touch(struct conn *c, const struct command *cmd, const struct store_key *key)
{
	struct worker *w = c->worker;
	struct store_entry entry;
	bool found;

	note_lookup(c, key);
	store_enter(w->store, key, &entry);
	found = store_entry_has_string(&entry);
	if (found) {
		store_entry_count(&entry);
		store_entry_touch(&entry, lifetime_exptime(w, key, cmd->exptime));
	}
	store_leave(&entry);
	if (!found)
		missed_touch(w, key, lifetime_exptime(w, key, cmd->exptime));
	count_touch(w, key, found);
	exec_reply_unless_quiet(c, cmd, found ? REPLY_TOUCHED : REPLY_NOT_FOUND);
}

void
exec_delete(struct conn *c, const struct command *cmd, const struct store_key *key)
{
	struct worker *w = c->worker;
	struct watch_item item;
	bool found;

	note_lookup(c, key);
	note_item(c, key, &item);
	found = command_remove(w, key) == STORE_OK;
	count_delete(w, found);
	note_delete(c, cmd, key, found, &item);
	exec_reply_unless_quiet(c, cmd, found ? REPLY_DELETED : REPLY_NOT_FOUND);
}
