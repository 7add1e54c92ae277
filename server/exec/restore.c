/* server/exec/restore.c: the restore command, which is an `ms` in add mode. See doc/dev/statistics-and-json.md. */
#include <stdio.h>

#include "proto/reply.h"
#include "proto/values_pool.h"
#include "server/core/compat.h"
#include "server/core/objects.h"
#include "server/exec/impl.h"
#include "slab/quota.h"

static bool
has(const struct command *cmd, char flag)
{
	return (cmd->meta.flags & META_FLAG(flag)) != 0;
}

/* The item keeps the expiry that it had, whatever its pool's TTL and jitter are. */
static struct store_head
restore_item(const struct worker *w, const struct command *cmd, const struct store_key *key)
{
	struct store_head head = meta_storage.item(w, cmd, key);

	head.exptime = exec_exptime(w, cmd->exptime);
	if (has(cmd, 'p')) {
		const int64_t at = (int64_t)cmd->meta.initial - clock_epoch_ms(w->server->clock);

		store_head_expire(&head, at > 0 ? (uint64_t)at : 1);
	}
	return head;
}

/* Items of Redis clients must not reach a node that cannot hold them. Replies if it returns false. */
static bool
may_restore_extended(struct conn *c, struct slice name)
{
	char why[COMPAT_WHY_MAX];

	if (compat_permits(c->worker, COMPAT_WRITES, why) &&
	    compat_permits_database(c->worker, key_name_db(name), why))
		return true;
	exec_reply(c, SLICE_LITERAL("SERVER_ERROR "));
	exec_reply(c, slice_of_string(why));
	exec_reply(c, SLICE_LITERAL("\r\n"));
	return false;
}

/* Replies if it returns false. */
static bool
pool_allows(struct conn *c, const struct store_key *key)
{
	const struct quota_rules *rules = quota_rules(c->worker->store);
	const struct quota_pool *pool =
	    rules != NULL ? rules->pools[quota_match(rules, slice_of(key->data, key->len))] : NULL;
	char line[QUOTA_NAME_MAX + sizeof(REPLY_VALUES_POOL "\r\n")];

	if (pool == NULL || pool->share != QUOTA_SHARE_VALUES)
		return true;
	(void)snprintf(line, sizeof(line), REPLY_VALUES_POOL "%s\r\n", pool->name);
	exec_reply(c, slice_of_string(line));
	return false;
}

/* The receipt is the item's sequence number: unlike a CAS token, it exists with -C too, and no client
 * can choose it. */
static enum store_result
add_with_receipt(struct conn *c, const struct store_key *key, struct store_pending *pending)
{
	const struct store_put put = {.mode = STORE_ADD};
	char line[OBJECT_RECEIPT_MAX];
	uint64_t seqno;
	const enum store_result result = store_put(c->worker->store, key, pending, &put, &seqno);

	counter_add(c->worker, cmd_meta, 1);
	if (result == STORE_OK)
		exec_reply(c, object_receipt(line, seqno));
	else if (result != STORE_NO_MEMORY)
		exec_reply(c, SLICE_LITERAL("NS\r\n"));
	return result;
}

static enum store_result
replace(struct conn *c, const struct store_key *key, struct store_pending *pending)
{
	struct store *st = c->worker->store;
	enum store_result result;
	struct store_entry entry;
	uint64_t seqno;
	bool had_item;

	store_enter(st, key, &entry);
	had_item = entry.found;
	store_leave(&entry);
	result = store_put(st, key, pending, &(struct store_put){.mode = STORE_SET}, &seqno);
	counter_add(c->worker, cmd_meta, 1);
	if (result == STORE_OK)
		exec_reply(c, slice_of_string(had_item ? "HD r\r\n" : "HD\r\n"));
	else if (result != STORE_NO_MEMORY)
		exec_reply(c, SLICE_LITERAL("NS\r\n"));
	return result;
}

static enum store_result
restore_put(struct conn *c, const struct command *cmd, const struct store_key *key,
    struct store_pending *pending)
{
	const bool is_extended = has(cmd, 'p') || key_name_form(cmd->key) != 0;

	if (!pool_allows(c, key) || (is_extended && !may_restore_extended(c, cmd->key))) {
		store_abort(c->worker->store, pending);
		return STORE_NOT_STORED;
	}
	if (has(cmd, 'c'))
		return add_with_receipt(c, key, pending);
	return has(cmd, 'r') ? replace(c, key, pending) : meta_storage.put(c, cmd, key, pending);
}

static void
restore_piece(struct conn *c, const struct command *cmd, const struct store_key *key)
{
	const struct object_ops *objects = c->worker->server->objects;
	const struct store_head head = restore_item(c->worker, cmd, key);

	if (objects == NULL || c->inner || has(cmd, 'd'))
		exec_reply(c, REPLY_BAD_FORMAT);
	else if (pool_allows(c, key) && may_restore_extended(c, cmd->key))
		objects->restore(c, cmd, key, &head);
}

static void
restore_refuse(struct conn *c, const struct command *cmd, bool too_large)
{
	meta_storage.refuse(c, cmd, too_large);
}

const struct storage restore_storage = {restore_item, restore_put, restore_refuse};

/* Returns the reply. */
static struct slice
take_back(struct worker *w, const struct command *cmd, const struct store_key *key)
{
	struct store_entry entry;
	bool found, matches;

	do {
		store_enter(w->store, key, &entry);
		found = entry.found;
		matches = found &&
		    (!has(cmd, 'C') || store_view_seqno(&entry.view) == cmd->meta.compare_cas);
		if (matches)
			store_entry_delete(&entry);
		store_leave(&entry);
	} while (!found && !command_remove_missing(w, key));
	return slice_of_string(matches ? "HD\r\n" : found ? "EX\r\n" : "NF\r\n");
}

void
exec_restore(struct conn *c, const struct command *cmd, const struct store_key *key)
{
	if (has(cmd, 'o'))
		restore_piece(c, cmd, key);
	else if (!has(cmd, 'd'))
		storage_store(c, cmd, key, true);
	else
		exec_reply(c, take_back(c->worker, cmd, key));
}
