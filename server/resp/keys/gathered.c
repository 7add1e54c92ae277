/* server/resp/keys/gathered.c: see gathered.h. LCS, MSETNX and MSETEX are in strings/. */
#include "server/resp/keys/gathered.h"

#include <stdlib.h>

#include "base/assert.h"
#include "server/command/lifetime.h"
#include "server/command/room.h"
#include "server/core/conn.h"
#include "server/push/notify.h"
#include "server/resp/item.h"
#include "server/resp/keys/databases.h"
#include "server/resp/keys/expiry.h"
#include "server/resp/reply.h"
#include "server/resp/types/collection.h"
#include "server/resp/types/transfer.h"
#include "slab/flash/stubs.h"
#include "slab/flush.h"
#include "slab/strings/string_move.h"

#define SAME_OBJECT "ERR source and destination objects are the same"

/* ---------------------------------------------------------------- at the key's primary */

static void
describe(struct resp_item *item, const struct worker *w, const struct store_view *view)
{
	const uint64_t deadline = item->found ? store_view_expiry(view) : DEADLINE_NEVER;

	item->flags = item->found ? view->flags : 0;
	item->piece.type = item->found ? view->type : STORE_STRING;
	item->ttl_ms = deadline_left(w, deadline);
	if (deadline != DEADLINE_NEVER && item->ttl_ms == 0)
		item->ttl_ms = 1;
}

/* Whether the structure in VIEW stays in the store: see struct resp_item. */
static bool
stays_stored(const struct resp_item *item, const struct store_view *view)
{
	if (item->piece.rank != 0)
		return false;
	if (item->moves_tree && structure_view_is_tree(view))
		return true;
	return item->copies_chunk && !structure_view_has_nodes(view);
}

static bool
read_value(const struct target *t, struct resp_item *item, char **copy)
{
	struct store_entry entry;
	struct snapshot s;
	bool stays;

	item_enter_living(t, &entry);
	store_entry_read_value(&entry);
	if (entry.found && target_access(t) != 0)
		store_entry_count(&entry);
	stays = entry.found && entry.view.type != STORE_STRING && stays_stored(item, &entry.view);
	item->piece.is_tree = stays && structure_view_is_tree(&entry.view);
	snapshot_take(&s, t, &entry);
	store_leave(&entry);
	item->found = s.found;
	item->seqno = s.seqno;
	describe(item, t->conn->worker, &s.view);
	item->piece.next = 0;
	if (stays) {
		item->value = (struct slice){NULL, 0};
		return true;
	}
	if (s.view.type != STORE_STRING)
		return transfer_read(t, item, copy);
	if (item->moves_string && s.view.size >= STRING_MOVE_SIZE_MIN) {
		item->value = (struct slice){NULL, s.view.size};
		snapshot_release(&s, t);
		return true;
	}
	*copy = malloc((size_t)s.view.size + 1);
	if (*copy != NULL) {
		snapshot_copy(&s, t, *copy);
		item->value = slice_of(*copy, s.view.size);
	}
	snapshot_release(&s, t);
	return *copy != NULL;
}

/* The result may be ROOM. */
static const struct target *
target_of_item(struct conn *c, const struct resp_item *item, struct target *room)
{
	if (item->target != NULL)
		return item->target;
	target_init(room, c, item->db, item->name);
	return room;
}

/* Only a step has to tell of a hash whether it is small: see step_shows_update. */
bool
resp_item_read(struct conn *c, struct resp_item *item, bool with_value, char **copy)
{
	struct store_view view;
	struct target room;
	const struct target *t = target_of_item(c, item, &room);

	item->flushed = store_flushed_key(t->store, &t->key);
	item->value = slice_of("", 0);
	if (with_value)
		return read_value(t, item, copy);
	item->found = item_peek(t, 0, &view);
	describe(item, c->worker, &view);
	if (item->target == NULL && store_type_family(item->piece.type) == STORE_HASH)
		item->piece.is_tree = !room_is_small_hash(c->worker, &t->key);
	return true;
}

/* Whether a flush that has reached this node covers the source of ITEM. It had not reached the
 * source's primary when the value was read. */
static bool
has_flushed_source(const struct target *t, const struct resp_item *item)
{
	struct target source;

	target_init(&source, t->conn, item->source_db, item->source);
	return item->seqno <= store_flushed_key(t->store, &source.key);
}

static bool
overlaps_flush(const struct target *t, const struct resp_item *item)
{
	const uint64_t flushed = store_flushed_key(t->store, &t->key);

	return flushed > item->flushed ||
	    (item->seqno != 0 && item->seqno <= flushed && has_flushed_source(t, item));
}

/* A command that has read before a flush counts as earlier than that flush. Otherwise RENAME would
 * bring a flushed value back under another key. The key is locked, so no client sees the put. */
void
resp_item_follow_flush(const struct target *t, const struct resp_item *item)
{
	if (!overlaps_flush(t, item))
		return;
	notify_begin(NOTIFY_SILENT);
	(void)store_delete(t->store, &t->key);
	notify_end();
}

bool
resp_item_stays_in_pool(struct conn *c, const struct resp_item *item)
{
	struct target source, t;

	target_init(&source, c, item->source_db, item->source);
	target_init(&t, c, item->db, item->name);
	return quota_slot(t.store, &source.key) == quota_slot(t.store, &t.key);
}

uint64_t
resp_item_deadline(const struct target *t, const struct resp_item *item)
{
	const uint64_t fresh = lifetime_deadline(t->conn->worker, &t->key, 0);

	if (item->ttl_ms != 0)
		return deadline_in(t->conn->worker, item->ttl_ms);
	if (fresh != DEADLINE_NEVER && item->seqno != 0 && resp_item_stays_in_pool(t->conn, item))
		return DEADLINE_NEVER;
	return fresh;
}

static enum store_result
apply_structure(const struct target *t, const struct resp_item *item)
{
	const enum structure_result result = transfer_store(t, item);

	if (result == STRUCTURE_NOT_SHARED)
		return STORE_NOT_STORED;
	return result == STRUCTURE_OK ? STORE_OK : STORE_NO_MEMORY;
}

bool
resp_item_is_refused(enum store_result result)
{
	return result == STORE_NOT_STORED || item_is_refused(result);
}

bool
resp_item_reply_refusal(struct conn *c, enum store_result result)
{
	return result == STORE_NOT_STORED ? collection_reply_refusal(c, STRUCTURE_NOT_SHARED)
					  : item_reply_refusal(c, result);
}

enum store_result
resp_item_apply(struct conn *c, const struct resp_item *item)
{
	struct store_head head = {.flags = item->flags, .size = item->value.len};
	enum store_result result = STORE_OK;
	struct target room;
	const struct target *t = target_of_item(c, item, &room);

	if (item->change == ITEM_PUT && item->piece.type != STORE_STRING)
		return apply_structure(t, item);
	if (item->change == ITEM_PUT)
		store_head_expire(&head, resp_item_deadline(t, item));
	notify_begin((enum notify_change)item->event);
	if (item->change == ITEM_PUT && item->expiry.form != EXPIRY_NONE)
		result = resp_item_set(t, item);
	else if (item->change == ITEM_PUT)
		result = item_set(t, &head, item->value.ptr, STORE_SET);
	else if (item->change == ITEM_DELETE)
		(void)item_delete(t, NULL);
	notify_end();
	if (item->change != ITEM_DELETE && result == STORE_OK)
		resp_item_follow_flush(t, item);
	return result;
}

/* ---------------------------------------------------------------- arguments
 *
 * Functions that return a string return an error, or NULL. */

static const char *
parse_copy(const struct resp_call *call, unsigned *db, bool *replaces)
{
	const char *error = NULL;

	for (uint32_t i = 3; i < call->argc && error == NULL; i++)
		if (resp_word_is(call->argv[i], "replace"))
			*replaces = true;
		else if (resp_word_is(call->argv[i], "db") && i + 1 < call->argc)
			error = resp_parse_database(call, ++i, db);
		else
			error = RESP_SYNTAX_ERROR;
	return error;
}

unsigned
resp_gathered_target_db(const struct resp_call *call, unsigned db)
{
	bool replaces;

	if (call->cmd->op == OP_RESP_MOVE)
		(void)resp_parse_database(call, 2, &db);
	else if (call->cmd->op == OP_RESP_COPY)
		(void)parse_copy(call, &db, &replaces);
	return db;
}

/* ---------------------------------------------------------------- the commands */

static bool
is_same_key(const struct resp_item *items)
{
	return items[0].db == items[1].db && slice_equal(items[0].name, items[1].name);
}

/* Plans to give the second key the item of the first. False if there is nothing to do. */
static bool
plan_copy(struct resp_item *items, bool replaces, enum notify_change event)
{
	if (!items[0].found || is_same_key(items) || (items[1].found && !replaces))
		return false;
	items[1].value = items[0].value;
	items[1].piece = items[0].piece;
	items[1].seqno = items[0].seqno;
	items[1].source = items[0].name;
	items[1].source_db = items[0].db;
	items[1].source_target = items[0].target;
	items[1].flags = items[0].flags;
	items[1].ttl_ms = items[0].ttl_ms;
	items[1].change = ITEM_PUT;
	items[1].event = (uint8_t)event;
	return true;
}

static bool
plan_move(struct resp_item *items, bool replaces, enum notify_change event)
{
	if (!plan_copy(items, replaces, event))
		return false;
	items[0].change = items[0].piece.next == 0 ? ITEM_DELETE : ITEM_KEEP;
	items[0].event = (uint8_t)event;
	return true;
}

void
resp_exec_rename(const struct resp_call *call)
{
	(void)plan_move(call->items, true, NOTIFY_RENAME);
	if (call->items[0].found)
		resp_ok(call->conn);
	else
		resp_error(call->conn, "ERR no such key");
}

void
resp_exec_renamenx(const struct resp_call *call)
{
	if (call->items[0].found)
		resp_integer(call->conn, plan_move(call->items, false, NOTIFY_RENAME));
	else
		resp_error(call->conn, "ERR no such key");
}

void
resp_exec_copy(const struct resp_call *call)
{
	bool replaces = false;
	unsigned db;
	const char *error = parse_copy(call, &db, &replaces);

	if (error != NULL || is_same_key(call->items))
		resp_error(call->conn, "%s", error != NULL ? error : SAME_OBJECT);
	else
		resp_integer(call->conn, plan_copy(call->items, replaces, NOTIFY_COPY));
}

void
resp_exec_move(const struct resp_call *call)
{
	unsigned db;
	const char *error = resp_parse_database(call, 2, &db);

	if (error != NULL || is_same_key(call->items))
		resp_error(call->conn, "%s", error != NULL ? error : SAME_OBJECT);
	else
		resp_integer(call->conn, plan_move(call->items, false, NOTIFY_MOVE));
}
