/* server/exec/storage.c: storage commands, as far as they are the same on all surfaces: making the new item, of a value
 * that is whole or that arrives piece by piece, and refusing it where there is no room. What differs stands in the
 * struct storage of each surface.
 */
#include "base/assert.h"
#include "proto/reply.h"
#include "server/command/lifetime.h"
#include "server/command/missed.h"
#include "server/core/worker.h"
#include "server/exec/exec.h"
#include "server/exec/impl.h"

static const struct storage *
storage_of(const struct command *cmd)
{
	static const struct storage *const storages[] = {
	    [SURFACE_CLASSIC] = &classic_storage,
	    [SURFACE_META] = &meta_storage,
	    [SURFACE_BINARY] = &binary_storage,
	    [SURFACE_REST] = &rest_storage,
	};

	ASSERT(command_infos[cmd->op].flags & CMD_VALUE);
	return unlikely(cmd->op == OP_RESTORE) ? &restore_storage
					       : storages[command_infos[cmd->op].surface];
}

bool
storage_make(struct worker *w, struct store_pending *pending, const struct store_key *key,
    const struct store_head *head, const char *value)
{
	return store_alloc(w->store, pending, key, head) == STORE_OK &&
	    store_pending_write(w->store, pending, value, head->size) == STORE_OK;
}

/* Answers that there is no room for the value, as RESULT says. A set removes the item that it should have replaced,
 * as in memcached: a client must not read the old value for the new one. */
static void
refuse(struct conn *c, const struct command *cmd, const struct store_key *key,
    enum store_result result)
{
	ASSERT(result == STORE_TOO_LARGE || result == STORE_NO_MEMORY);
	if (result == STORE_TOO_LARGE)
		counter_add(c->worker, store_too_large, 1);
	else
		counter_add(c->worker, store_no_memory, 1);
	if (command_infos[cmd->op].flags & CMD_SET)
		command_unlink(c, cmd, key);
	note_set(c, cmd, key, result);
	storage_of(cmd)->refuse(c, cmd, result == STORE_TOO_LARGE);
}

/* Puts PENDING, which has its whole value, and answers. */
static void
put(struct conn *c, const struct command *cmd, const struct store_key *key,
    struct store_pending *pending)
{
	enum store_result result = storage_of(cmd)->put(c, cmd, key, pending);

	counter_add(c->worker, cmd_set, 1);
	if (unlikely(result == STORE_NO_MEMORY)) {
		refuse(c, cmd, key, result);
		return;
	}
	if (unlikely(result == STORE_NOT_STORED || result == STORE_NOT_FOUND))
		missed_edit(c->worker, key);
	note_set(c, cmd, key, result);
}

/* ---------------------------------------------------------------- values that are whole */

void
storage_store(struct conn *c, const struct command *cmd, const struct store_key *key, bool offer)
{
	struct store_head head = storage_of(cmd)->item(c->worker, cmd, key);
	struct store *st = c->worker->store;
	struct store_pending pending;
	enum store_result result;

	note_lookup(c, key);
	if (likely(offer)) {
		result = store_offer(st, &pending, key, &head, cmd->value.ptr);
	} else {
		result = store_alloc(st, &pending, key, &head);
		if (result == STORE_OK)
			result = store_pending_write(st, &pending, cmd->value.ptr, cmd->value.len);
	}
	if (likely(result == STORE_OK))
		put(c, cmd, key, &pending);
	else
		refuse(c, cmd, key, result);
}

void
exec_store(struct conn *c, const struct command *cmd, const struct store_key *key)
{
	storage_store(c, cmd, key, true);
}

/* A set has no condition, so nothing but want of memory refuses it: one call of the store does it all. */
void
exec_set(struct conn *c, const struct command *cmd, const struct store_key *key)
{
	struct worker *w = c->worker;
	struct store_head head = {
	    .flags = cmd->client_flags,
	    .exptime = lifetime_exptime(w, key, cmd->exptime),
	    .size = cmd->size,
	};
	enum store_result result;

	note_lookup(c, key);
	result = store_set(w->store, key, &head, cmd->value.ptr);
	counter_add(w, cmd_set, result != STORE_TOO_LARGE);
	if (unlikely(result != STORE_OK)) {
		refuse(c, cmd, key, result);
		return;
	}
	note_set(c, cmd, key, result);
	exec_reply_unless_quiet(c, cmd, REPLY_STORED);
}

/* ---------------------------------------------------------------- values that arrive piece by piece */

bool
storage_begin(struct conn *c, const struct command *cmd, const struct store_key *key,
    struct store_pending *pending)
{
	struct store_head head = storage_of(cmd)->item(c->worker, cmd, key);
	enum store_result result;

	ASSERT(worker_is_own(c->worker) && cmd->size > c->worker->server->limits.inline_value_max);
	result = store_alloc(c->worker->store, pending, key, &head);
	if (result == STORE_OK)
		return true;
	refuse(c, cmd, key, result);
	return false;
}

void
storage_fail(struct conn *c, const struct command *cmd, const struct store_key *key)
{
	refuse(c, cmd, key, STORE_NO_MEMORY);
}

void
storage_end(struct conn *c, const struct command *cmd, const struct store_key *key,
    struct store_pending *pending)
{
	ASSERT(worker_is_own(c->worker) && pending->written == pending->size);
	note_lookup(c, key);
	put(c, cmd, key, pending);
}
