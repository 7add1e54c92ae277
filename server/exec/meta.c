/* server/exec/meta.c: the meta commands.
 *
 * The flags of a request take effect in their order, as in memcached: a t in front of a T returns the old time to live,
 * behind it the new one. An mg that changes nothing reads without a lock. If it finds a stale item that no client has
 * been told to recompute, it reads again under the lock of the item, so that exactly one client is told (W, "won").
 */
#include "proto/meta.h"

#include "base/assert.h"
#include "proto/reply.h"
#include "server/command/lifetime.h"
#include "server/command/missed.h"
#include "server/command/routes.h"
#include "server/core/logins.h"
#include "server/core/region_hooks.h"
#include "server/core/worker.h"
#include "server/exec/exec.h"
#include "server/exec/impl.h"
#include "server/exec/value.h"
#include "server/exec/watch.h"
#include "slab/flash/stubs.h"

static_assert(
    REPLY_META_MAX + REPLY_NUMBER_MAX <= PROTO_SHORT_REPLY_MAX, "a reply can be held back");

static bool
has(const struct command *cmd, char flag)
{
	return (cmd->meta.flags & META_FLAG(flag)) != 0;
}

/* The version that the client chooses for the item (E); 0 = the next. */
static uint64_t
wanted_version(const struct command *cmd)
{
	return has(cmd, 'E') ? cmd->meta.explicit_cas & STORE_VERSION_MAX : 0;
}

/* The REST API shares these executors, and differs only in its replies. */
static bool
is_rest(const struct command *cmd)
{
	return unlikely(command_infos[cmd->op].surface == SURFACE_REST);
}

static char *
write_reply(char *p, enum meta_code code, const struct command *cmd, const struct meta_facts *facts)
{
	return is_rest(cmd) ? rest_reply_meta(p, code, facts) : reply_meta(p, code, cmd, facts);
}

/* Answers with CODE and what FACTS say to the flags. */
static void
reply_code(
    struct conn *c, const struct command *cmd, enum meta_code code, const struct meta_facts *facts)
{
	char *p;

	if (reply_meta_quiet(cmd, code))
		return;
	if ((p = outq_reserve(&c->out, &c->worker->source, REPLY_META_MAX)) != NULL)
		outq_commit(&c->out, write_reply(p, code, cmd, facts));
}

/* ---------------------------------------------------------------- time to live */

/* What the flags make of the expiry of an item, on the store's clock. */
struct expiry {
	uint32_t shown; /* as t returns it */
	uint32_t after; /* as all flags leave it */
	bool changed;   /* by T or N */
	bool recache;   /* R says that the item expires too soon */
};

/* Works the flags of CMD through for an item that expires at EXPTIME, or that CMD has CREATED. */
static void
work_expiry(const struct worker *w, const struct command *cmd, const struct store_key *key,
    bool created, uint32_t exptime, struct expiry *result)
{
	struct slice rest = cmd->meta.tokens, flag;

	*result = (struct expiry){.shown = exptime, .after = exptime};
	while (meta_flag_next(&rest, &flag)) {
		uint32_t *after = &result->after;

		if (flag.ptr[0] == 'T')
			*after = lifetime_exptime(w, key, cmd->meta.ttl);
		else if (flag.ptr[0] == 'N' && created)
			*after = lifetime_exptime(w, key, cmd->meta.vivify_ttl);
		else if (flag.ptr[0] == 'R' && !created && *after != 0)
			result->recache |= *after < exec_exptime(w, cmd->meta.recache_ttl);
		else if (flag.ptr[0] == 't')
			result->shown = *after;
	}
	result->changed = created || has(cmd, 'T');
}

/* Returns the seconds that are left until EXPTIME; -1 = it never comes. */
static int64_t
time_left(const struct worker *w, uint32_t exptime)
{
	if (exptime == 0)
		return -1;
	return exptime > w->now ? exptime - w->now : 0;
}

/* ---------------------------------------------------------------- mg */

void
meta_facts_of(const struct worker *w, const struct store_view *view, struct meta_facts *facts)
{
	*facts = (struct meta_facts){
	    .cas = cas_shown(w, view->version),
	    .ttl = time_left(w, view->exptime),
	    .size = view->size,
	    .flags = view->flags,
	    .age = view->age,
	    .fetched = view->fetched,
	    .stale = (view->marks & STORE_STALE) != 0,
	    .others_won = (view->marks & STORE_WON) != 0,
	    .binary_key = (view->marks & STORE_TAGGED) != 0,
	};
}

/* Whether the item is stale and no client has been told to recompute it. */
static bool
to_be_won(const struct store_view *view)
{
	return (view->marks & (STORE_STALE | STORE_WON)) == STORE_STALE;
}

/* A miss counts as a get even with T: nothing was touched. */
static void
mg_miss(struct conn *c, const struct command *cmd, const struct store_key *key)
{
	count_get(c->worker, key, false);
	reply_code(c, cmd, META_EN, NULL);
}

static void
mg_count_hit(struct worker *w, const struct command *cmd, const struct store_key *key)
{
	if (has(cmd, 'T'))
		count_touch(w, key, true);
	else
		count_get(w, key, true);
}

/* What the head of an answer is made of. */
struct mg_context {
	const struct worker *worker;
	const struct command *command;
	const struct meta_facts *facts; /* NULL: those of the view */
	enum meta_code code;
};

static char *
mg_head(char *p, const void *context, const struct store_view *view)
{
	const struct mg_context *mg = context;
	struct meta_facts facts;

	if (mg->facts != NULL)
		return write_reply(p, mg->code, mg->command, mg->facts);
	if (likely(mg->command->meta.flags == META_FLAG('v') && view->marks == 0 &&
		!is_rest(mg->command)))
		return reply_meta_size(p, view->size);
	meta_facts_of(mg->worker, view, &facts);
	return write_reply(p, mg->code, mg->command, &facts);
}

static struct value_format
mg_format(const struct mg_context *mg)
{
	return (struct value_format){
	    .head = mg_head,
	    .context = mg,
	    .head_max = REPLY_META_MAX,
	    .tail = mg->code == META_VA && !is_rest(mg->command) ? SLICE_LITERAL("\r\n")
								 : SLICE_LITERAL(""),
	    .omit = mg->code != META_VA,
	};
}

enum mg_result { MG_MISS, MG_ANSWERED, MG_WIN };

/* Reads without a lock, and answers if there is an item. MG_WIN: there is a stale one to be won, *SEEN, and nothing
 * is answered. */
static enum mg_result
mg_read(
    struct conn *c, const struct command *cmd, const struct store_key *key, struct store_view *seen)
{
	struct worker *w = c->worker;
	struct mg_context mg = {w, cmd, NULL, has(cmd, 'v') ? META_VA : META_HD};
	struct value_format format = mg_format(&mg);
	unsigned how = STORE_READ_META | (has(cmd, 'v') ? STORE_READ_VALUE : 0) |
	    (has(cmd, 'u') ? 0 : STORE_READ_COUNT);
	char *end = NULL;

	do {
		if (!store_read_begin(w->store, key, how, seen))
			return MG_MISS;
		if (seen->pin == NULL && !to_be_won(seen))
			end = value_copied(c, seen, &format);
	} while (!store_read_end(w->store, seen));
	if (unlikely(to_be_won(seen))) {
		if (seen->pin != NULL)
			store_unpin(w->store, seen->pin);
		return MG_WIN;
	}
	if (seen->pin != NULL)
		value_pinned(c, seen, seen->pin, &format);
	else if (end != NULL)
		outq_commit(&c->out, end);
	return MG_ANSWERED;
}

/* Makes the empty item that N asks for in PENDING. Without N, or without memory, PENDING stays empty. */
static void
mg_make_empty(struct worker *w, const struct command *cmd, const struct store_key *key,
    struct store_pending *pending)
{
	struct store_head head = {.versioned = has(cmd, 'E'), .tagged = has(cmd, 'b')};
	struct expiry expiry;

	if (!has(cmd, 'N'))
		return;
	work_expiry(w, cmd, key, true, 0, &expiry);
	head.exptime = expiry.after;
	(void)storage_make(w, pending, key, &head, "");
}

/* Whether C's client may be told to recompute KEY. Each replica would choose a winner of its own. */
static bool
may_win(struct conn *c, const struct command *cmd, const struct store_key *key)
{
	struct worker *w = c->worker;

	return !is_rest(cmd) && conn_may_refill(c) &&
	    (w->cluster == NULL || command_routes(w)->primary(w, key, false) == ROUTE_LOCAL);
}

static bool
has_won(const struct conn *c, const struct store_key *key)
{
	return c->inner && c->worker->cluster != NULL && command_routes(c->worker)->has_won(c, key);
}

static void
win_begin(struct conn *c, const struct command *cmd, const struct store_key *key)
{
	if (c->worker->cluster != NULL)
		command_routes(c->worker)->win_begin(c, cmd, key);
}

static void
win_end(struct conn *c, const struct store_key *key)
{
	if (c->worker->cluster != NULL)
		command_routes(c->worker)->win_end(c, key);
}

/* Changes the item of ENTRY as the flags ask, and fills in FACTS for the answer, with hits and age as they were
 * before this access. SEEN is what mg_read has found, which has counted the access already, or NULL. */
static void
mg_change(struct conn *c, const struct command *cmd, struct store_entry *entry, bool created,
    bool can_win, const struct store_view *seen, struct meta_facts *facts)
{
	struct worker *w = c->worker;
	struct expiry expiry;

	work_expiry(w, cmd, entry->key, created, created ? 0 : entry->view.exptime, &expiry);
	meta_facts_of(w, &entry->view, facts);
	facts->ttl = time_left(w, expiry.shown);
	if (seen != NULL) {
		facts->age = seen->age;
		facts->fetched = seen->fetched;
	}
	facts->others_won = !created && (entry->view.marks & STORE_WON) != 0;
	facts->won = created || (!facts->others_won && (facts->stale || expiry.recache) && can_win);
	if (facts->others_won && has_won(c, entry->key)) {
		facts->others_won = false;
		facts->won = true;
	}
	if (expiry.changed)
		store_entry_touch(entry, expiry.after);
	if (facts->won && !created && can_win) {
		win_begin(c, cmd, entry->key);
		store_entry_mark(entry, STORE_WON, 0, 0);
	}
	if (seen == NULL && !has(cmd, 'u'))
		store_entry_count(entry);
}

/* Reads and changes the item under its lock, and answers. SEEN is as for mg_change. False if there is no item. */
static bool
mg_locked(struct conn *c, const struct command *cmd, const struct store_key *key,
    const struct store_view *seen)
{
	struct worker *w = c->worker;
	struct store_pending pending = {0};
	struct mg_context mg = {.worker = w, .command = cmd};
	struct value_format format;
	struct meta_facts facts;
	struct store_entry entry;
	struct store_view view;
	const bool can_win = may_win(c, cmd, key);
	const uint32_t exptime = has(cmd, 'T') ? lifetime_exptime(w, key, cmd->meta.ttl) : 0;
	bool created = false;

	ASSERT(seen == NULL || to_be_won(seen));
	mg_make_empty(w, cmd, key, &pending);
	store_enter(w->store, key, &entry);
	if (has(cmd, 'v') && has(cmd, 'N'))
		store_entry_need_value(&entry);
	else if (has(cmd, 'v'))
		store_entry_want_value(&entry, has(cmd, 'T') ? &exptime : NULL);
	if (!entry.found && pending.ref != 0) {
		win_begin(c, cmd, key);
		created = store_entry_put(&entry, &pending, wanted_version(cmd), STORE_WON);
	}
	if (!store_entry_has_string(&entry)) {
		store_leave(&entry);
		store_abort(w->store, &pending);
		win_end(c, key);
		if (has(cmd, 'T'))
			missed_touch(w, key, exptime);
		return false;
	}
	mg_change(c, cmd, &entry, created, can_win, seen, &facts);
	view = entry.view;
	mg.facts = &facts;
	mg.code = has(cmd, 'v') && !(has(cmd, 'C') && cmd->meta.compare_cas == facts.cas) ? META_VA
											  : META_HD;
	format = mg_format(&mg);
	value_leave(c, &entry, &view, &format);
	store_abort(w->store, &pending);
	win_end(c, key);
	return true;
}

/* Whether CMD needs the item's lock from the start: T and R may change the item, and with C its version decides what
 * is answered. */
static bool
mg_needs_lock(const struct command *cmd)
{
	return (cmd->meta.flags & (META_FLAG('T') | META_FLAG('R') | META_FLAG('C'))) != 0;
}

void
exec_meta_get(struct conn *c, const struct command *cmd, const struct store_key *key)
{
	const bool needs_lock = mg_needs_lock(cmd) || has_won(c, key);
	struct store_view seen;
	enum mg_result result = MG_MISS;
	bool hit = false;

	counter_add(c->worker, cmd_meta, 1);
	if (!needs_lock)
		result = mg_read(c, cmd, key, &seen);
	if (result == MG_ANSWERED)
		hit = true;
	else if (result == MG_WIN || needs_lock || has(cmd, 'N'))
		hit = mg_locked(c, cmd, key, result == MG_WIN ? &seen : NULL);
	note_get(c, key, hit);
	if (hit)
		mg_count_hit(c->worker, cmd, key);
	else
		mg_miss(c, cmd, key);
}

/* ---------------------------------------------------------------- ms */

static enum meta_code
stored_code(enum store_result result)
{
	switch (result) {
	case STORE_OK:
		return META_HD;
	case STORE_EXISTS:
		return META_EX;
	case STORE_NOT_FOUND:
		return META_NF;
	default:
		return META_NS;
	}
}

/* Stores with I and C: a value for an older version than the item's is stored too, and is stale. */
static enum store_result
put_stale(struct worker *w, const struct command *cmd, const struct store_key *key,
    struct store_pending *pending, uint64_t *version)
{
	uint64_t asked = cas_asked(w, cmd->meta.compare_cas);
	enum store_result result = STORE_OK;
	struct store_entry entry;

	ASSERT(pending->offer == NULL);
	store_enter(w->store, key, &entry);
	if (entry.found && store_is_version(w->store, &entry.view, asked))
		asked = entry.view.version;
	if (!store_entry_has_string(&entry)) {
		result = STORE_NOT_FOUND;
	} else if (asked == 0 || asked > entry.view.version) {
		result = STORE_EXISTS;
	} else {
		bool stale = asked < entry.view.version;
		uint8_t marks = stale ? (entry.view.marks & STORE_WON) | STORE_STALE : 0;
		const struct store_view old = entry.view;

		if (!store_entry_put(&entry, pending, wanted_version(cmd), marks))
			result = STORE_NO_MEMORY;
		else if (stale)
			store_entry_touch_ms(&entry, old.exptime, old.ms);
		*version = entry.view.version;
	}
	store_leave(&entry);
	store_abort(w->store, pending);
	return result;
}

static bool
is_append(const struct command *cmd)
{
	return cmd->meta.mode == 'A' || cmd->meta.mode == 'P';
}

static enum store_mode
put_mode(const struct command *cmd)
{
	switch (cmd->meta.mode) {
	case 'E':
		return STORE_ADD;
	case 'R':
		return STORE_REPLACE;
	case 'A':
		return STORE_APPEND;
	case 'P':
		return STORE_PREPEND;
	default:
		return STORE_SET;
	}
}

static enum store_result
put_by_flags(struct worker *w, const struct command *cmd, const struct store_key *key,
    struct store_pending *pending, uint64_t *version)
{
	uint64_t asked = has(cmd, 'C') ? cas_asked(w, cmd->meta.compare_cas) : 0;
	struct store_put put = {
	    .mode = put_mode(cmd),
	    .compare = has(cmd, 'C') && cmd->meta.mode != 'E' && !(is_append(cmd) && asked == 0),
	    .compare_to = asked,
	    .create = is_append(cmd) && has(cmd, 'N'),
	    .version = wanted_version(cmd),
	};
	enum store_result result;

	if (put.compare && has(cmd, 'I') && !is_append(cmd))
		result = put_stale(w, cmd, key, pending, version);
	else
		result = store_put(w->store, key, pending, &put, version);
	if (put.compare && !is_append(cmd))
		count_cas(w, result);
	if (is_append(cmd) && result == STORE_NOT_FOUND)
		return STORE_NOT_STORED;
	return result;
}

/* Returns the size of the value of KEY. After an append nothing else tells it. */
static uint32_t
size_now(struct worker *w, const struct store_key *key)
{
	struct store_view view;

	do {
		if (!store_read_begin(w->store, key, 0, &view))
			return 0;
	} while (!store_read_end(w->store, &view));
	return view.size;
}

static struct store_head
meta_item(const struct worker *w, const struct command *cmd, const struct store_key *key)
{
	return (struct store_head){
	    .flags = cmd->client_flags,
	    .exptime = lifetime_exptime(w, key, cmd->exptime),
	    .size = cmd->size,
	    .versioned = has(cmd, 'E'),
	    .tagged = has(cmd, 'b'),
	};
}

static enum store_result
meta_put(struct conn *c, const struct command *cmd, const struct store_key *key,
    struct store_pending *pending)
{
	struct meta_facts facts = {.size = cmd->size};
	enum store_result result = put_by_flags(c->worker, cmd, key, pending, &facts.cas);

	facts.cas = cas_shown(c->worker, facts.cas);
	counter_add(c->worker, cmd_meta, 1);
	if (result == STORE_OK && is_append(cmd) && has(cmd, 's'))
		facts.size = size_now(c->worker, key);
	if (result != STORE_NO_MEMORY)
		reply_code(c, cmd, stored_code(result), result == STORE_OK ? &facts : NULL);
	return result;
}

/* q does not silence these errors. */
static void
meta_refuse(struct conn *c, const struct command *cmd UNUSED, bool too_large)
{
	exec_reply(c, too_large ? REPLY_TOO_LARGE : REPLY_NO_MEMORY);
}

const struct storage meta_storage = {meta_item, meta_put, meta_refuse};
const struct storage rest_storage = {meta_item, meta_put, rest_refuse};

/* put_stale, which I may need, takes no offer. */
void
exec_meta_set(struct conn *c, const struct command *cmd, const struct store_key *key)
{
	storage_store(c, cmd, key, !has(cmd, 'I'));
}

/* ---------------------------------------------------------------- md */

/* Does to the item of ENTRY what the flags ask: deletes it, or empties it (x), or marks it as stale (I).
 * Redis clients ignore that mark, so a structure is deleted instead. */
static enum store_result
md_change(struct worker *w, const struct command *cmd, struct store_entry *entry,
    struct store_pending *emptied)
{
	ASSERT(entry->found && (emptied->ref != 0) == has(cmd, 'x'));
	if (has(cmd, 'x') && !store_entry_put(entry, emptied, wanted_version(cmd), 0))
		return STORE_NO_MEMORY;
	if (has(cmd, 'I') && store_entry_has_string(entry)) {
		uint64_t version = wanted_version(cmd);

		if (has(cmd, 'T'))
			store_entry_touch(entry, lifetime_exptime(w, entry->key, cmd->meta.ttl));
		store_entry_mark(
		    entry, STORE_STALE, STORE_WON, version != 0 ? version : STORE_VERSION_NEXT);
	} else if (!has(cmd, 'x')) {
		store_entry_delete(entry);
		count_delete(w, true);
	}
	return STORE_OK;
}

static enum store_result
md_locked(struct worker *w, const struct command *cmd, const struct store_key *key,
    struct store_pending *emptied)
{
	struct store_entry entry;
	enum store_result result;

	store_enter(w->store, key, &entry);
	if (!entry.found)
		result = STORE_NOT_FOUND;
	else if (has(cmd, 'C') && !cas_is(w, &entry.view, cmd->meta.compare_cas))
		result = STORE_EXISTS;
	else
		result = md_change(w, cmd, &entry, emptied);
	store_leave(&entry);
	return result;
}

void
exec_meta_delete(struct conn *c, const struct command *cmd, const struct store_key *key)
{
	struct worker *w = c->worker;
	struct store_pending emptied = {0};
	struct store_head head = {
	    .flags = cmd->client_flags,
	    .versioned = has(cmd, 'E'),
	    .tagged = has(cmd, 'b'),
	};
	enum store_result result = STORE_OK;
	struct watch_item item;

	counter_add(c->worker, cmd_meta, 1);
	note_lookup(c, key);
	note_item(c, key, &item);
	if (has(cmd, 'x')) {
		head.exptime = lifetime_exptime(w, key, has(cmd, 'T') ? cmd->meta.ttl : 0);
		if (!storage_make(w, &emptied, key, &head, ""))
			result = STORE_NO_MEMORY;
	}
	region_intent = INTENT_DELETE;
	if (result == STORE_OK)
		result = md_locked(w, cmd, key, &emptied);
	region_intent = INTENT_AS_SEEN;
	if (result == STORE_NOT_FOUND && !has(cmd, 'C'))
		result = command_remove(w, key);
	else if (result == STORE_NOT_FOUND)
		command_remove_in_regions(w, key);
	store_abort(w->store, &emptied);
	if (result == STORE_NO_MEMORY) {
		exec_reply(c, REPLY_NO_MEMORY_OTHER);
		return;
	}
	if (result != STORE_OK)
		count_delete(w, false);
	note_delete(c, cmd, key, result == STORE_OK, has(cmd, 'I') || has(cmd, 'x') ? NULL : &item);
	reply_code(c, cmd, stored_code(result), NULL);
}

/* ---------------------------------------------------------------- ma */

static void
ma_answer(struct conn *c, const struct command *cmd, const struct store_key *key,
    const struct delta *delta)
{
	struct worker *w = c->worker;
	struct meta_facts facts = {.cas = delta->cas};
	struct expiry expiry;
	char *p;

	if (cmd->noreply)
		return;
	work_expiry(w, cmd, key, delta->created, delta->old_exptime, &expiry);
	facts.ttl = time_left(w, expiry.shown);
	p = outq_reserve(&c->out, &c->worker->source, REPLY_META_MAX + REPLY_NUMBER_MAX);
	if (p != NULL)
		outq_commit(&c->out, reply_meta_number(p, cmd, &facts, delta->number));
}

void
exec_meta_arithmetic(struct conn *c, const struct command *cmd, const struct store_key *key)
{
	struct worker *w = c->worker;
	struct expiry expiry;
	struct delta delta = {
	    .decrement = cmd->meta.mode == 'D',
	    .amount = cmd->meta.delta,
	    .compare = has(cmd, 'C') && cmd->meta.compare_cas != 0,
	    .compare_to = has(cmd, 'C') ? cmd->meta.compare_cas : 0,
	    .version = wanted_version(cmd),
	    .touch = has(cmd, 'T'),
	    .exptime = has(cmd, 'T') ? lifetime_exptime(w, key, cmd->meta.ttl) : 0,
	    .create = has(cmd, 'N'),
	    .initial = cmd->meta.initial,
	    .tagged = has(cmd, 'b'),
	};
	enum delta_result result;

	counter_add(c->worker, cmd_meta, 1);
	work_expiry(w, cmd, key, true, 0, &expiry);
	delta.create_exptime = expiry.after;
	result = delta_apply(c, key, &delta);
	if (result == DELTA_OK)
		ma_answer(c, cmd, key, &delta);
	else if (result == DELTA_NOT_FOUND)
		reply_code(c, cmd, META_NF, NULL);
	else if (result == DELTA_EXISTS)
		reply_code(c, cmd, META_EX, NULL);
	else
		exec_reply(
		    c, result == DELTA_NO_MEMORY ? REPLY_NO_MEMORY_OTHER : REPLY_NON_NUMERIC);
}

/* ---------------------------------------------------------------- me, mn */

void
exec_meta_debug(struct conn *c, const struct command *cmd, const struct store_key *key)
{
	struct worker *w = c->worker;
	struct meta_facts facts;
	struct store_view view;
	unsigned slab_class;
	char *p;

	counter_add(c->worker, cmd_meta, 1);
	note_lookup(c, key);
	do {
		if (!store_read_begin(w->store, key, STORE_READ_META, &view)) {
			exec_reply(c, REPLY_META_MISS);
			return;
		}
		meta_facts_of(w, &view, &facts);
		slab_class = store_view_class(w->store, &view);
	} while (!store_read_end(w->store, &view));
	if ((p = outq_reserve(&c->out, &w->source, REPLY_ME_MAX)) != NULL)
		outq_commit(&c->out,
		    reply_me(p, cmd, &facts, slab_class, (size_t)item_total(w, key, &view)));
}

void
exec_meta_noop(struct conn *c, const struct command *cmd UNUSED, const struct store_key *key UNUSED)
{
	counter_add(c->worker, cmd_meta, 1);
	exec_reply(c, REPLY_META_NOOP);
}
