/* server/resp/types/object/pieces.c: the text command `restore` for structures (doc/dev/statistics-and-json.md).
 *
 * Each piece is a command of its own, which adds its members to the connection's draft. So a large
 * structure needs neither a large input buffer nor a lock. The last piece gets the verdict. */
#include <stdlib.h>

#include "proto/reply.h"
#include "server/core/alarm.h"
#include "server/core/compat.h"
#include "server/exec/count.h"
#include "server/resp/function/function.h"
#include "server/resp/impl.h"
#include "server/resp/item.h"
#include "server/resp/types/collection.h"
#include "server/resp/types/members.h"
#include "server/resp/types/object/object.h"
#include "slab/quota.h"

/* Nothing evicts a draft, so it is given up if the next piece takes this long. */
#define PATIENCE_MS 60000u

struct object_upload {
	struct alarm alarm; /* the first member */
	LIST_ENTRY(object_upload) entry;
	struct conn *conn;
	uint64_t offset; /* of the next piece */
	bool replaces;   /* the key's item, if it has one */
	struct buffer tail;
	struct buffer rest; /* the beginning of an element */
	struct object_builder builder;
	struct store_key key;
	char name[STORE_KEY_MAX];
};

static struct object_upload *
upload_of(const struct conn *c)
{
	struct object_upload *u;

	LIST_FOREACH(u, &c->worker->object_uploads, entry)
		if (u->conn == c)
			return u;
	return NULL;
}

static void
abandon(struct conn *c)
{
	struct object_upload *u = upload_of(c);

	if (u == NULL)
		return;
	LIST_REMOVE(u, entry);
	alarm_cancel(c->worker, &u->alarm);
	object_builder_fini(&u->builder);
	buffer_fini(&u->tail);
	buffer_fini(&u->rest);
	free(u);
}

static void
on_timeout(struct alarm *alarm)
{
	abandon(((struct object_upload *)alarm)->conn);
}

static bool
has_item(struct store *st, const struct store_key *key)
{
	struct store_entry entry;
	bool found;

	store_enter(st, key, &entry);
	found = entry.found;
	store_leave(&entry);
	return found;
}

/* If the key has an item that stays, no draft is built, since that could evict others. */
static void
begin(struct conn *c, const struct store_key *key, bool replaces)
{
	struct object_upload *u = calloc(1, sizeof(*u));
	struct store *st = c->worker->store;
	const size_t tail_len = key_name_tail_len(slice_of(key->data, key->len));

	abandon(c);
	if (u == NULL)
		return;
	u->conn = c;
	u->alarm.ring = on_timeout;
	u->key = store_key(st, memcpy(u->name, key->data, key->len), key->len);
	if (tail_len > 0)
		(void)buffer_extend(&u->tail, tail_len);
	object_builder_init(&u->builder, st, &u->key, buffer_bytes(&u->tail));
	u->replaces = replaces;
	if (!replaces && has_item(st, key))
		u->builder.failure = STRUCTURE_REFUSED;
	LIST_INSERT_HEAD(&c->worker->object_uploads, u, entry);
}

static void
add_piece(struct object_upload *u, struct slice piece)
{
	const size_t lacking = u->offset < u->tail.len ? u->tail.len - (size_t)u->offset : 0;
	const size_t of_tail = lacking < piece.len ? lacking : piece.len;
	struct slice input;

	if (of_tail > 0)
		memcpy(u->tail.data + u->offset, piece.ptr, of_tail);
	u->offset += piece.len;
	slice_advance(&piece, of_tail);
	if (u->builder.failure == STRUCTURE_OK)
		buffer_append(&u->rest, piece);
	if (u->rest.failed || u->tail.failed)
		u->builder.failure = STRUCTURE_NO_MEMORY;
	input = buffer_bytes(&u->rest);
	(void)object_build(&u->builder, &input, UINT64_MAX);
	if (input.len < u->rest.len)
		memmove(u->rest.data, input.ptr, input.len);
	u->rest.len = input.len;
}

/* Returns the reply. RECEIPT is room for object_receipt, or NULL if the client wants none. */
static struct slice
finish(struct object_upload *u, const struct store_head *head, char *receipt)
{
	struct worker *w = u->conn->worker;
	const bool overwrites = u->replaces && has_item(w->store, &u->key);
	enum structure_result result;
	char why[COMPAT_WHY_MAX];

	if (object_has_deadlines(&u->builder) && !compat_permits_0_4(w, why))
		return SLICE_LITERAL(
		    "SERVER_ERROR hash fields can expire only once all nodes run release 0.4.0\r\n");
	note_lookup(u->conn, &u->key);
	counter_add(w, cmd_set, 1);
	notify_begin(NOTIFY_RESTORE);
	result = object_link(&u->builder, head, u->replaces ? STORE_SET : STORE_ADD);
	notify_end();
	switch (result) {
	case STRUCTURE_OK:
		if (overwrites)
			return SLICE_LITERAL("HD r\r\n");
		return receipt != NULL ? object_receipt(receipt, u->builder.draft->seqno)
				       : SLICE_LITERAL("HD\r\n");
	case STRUCTURE_REFUSED:
		return SLICE_LITERAL("NS\r\n");
	case STRUCTURE_ENTRY_TOO_LARGE:
		counter_add(w, store_too_large, 1);
		return REPLY_TOO_LARGE;
	case STRUCTURE_TOO_LARGE:
	case STRUCTURE_NO_MEMORY:
		counter_add(w, store_no_memory, 1);
		quota_count_refusal(w->store, &u->key);
		return REPLY_NO_MEMORY;
	default:
		return REPLY_BAD_STRUCTURE;
	}
}

static void
restore(struct conn *c, const struct command *cmd, const struct store_key *key,
    const struct store_head *head)
{
	const bool has_more = cmd->meta.flags & META_FLAG('m');
	const bool has_receipt = cmd->meta.flags & META_FLAG('c');
	struct object_upload *u;
	uint64_t effort;

	if (cmd->meta.delta == 0)
		begin(c, key, !has_receipt && (cmd->meta.flags & META_FLAG('r')));
	if ((u = upload_of(c)) == NULL || u->offset != cmd->meta.delta ||
	    !slice_equal(cmd->key, slice_of(u->name, u->key.len))) {
		abandon(c);
		resp_raw(c, REPLY_PIECE_MISSING);
		return;
	}
	effort = progress_count;
	add_piece(u, cmd->value);
	effort = progress_count - effort;
	if (has_more) {
		alarm_set(c->worker, &u->alarm, worker_clock_ms(c->worker) + PATIENCE_MS);
		resp_raw(c, SLICE_LITERAL("HD\r\n"));
	} else {
		char receipt[OBJECT_RECEIPT_MAX];

		resp_raw(c, finish(u, head, has_receipt ? receipt : NULL));
		abandon(c);
	}
	/* A command that begins a report does not wait for the disk or the replicas. */
	if (effort >= WORKER_STEP_WORK && (has_more || !c->worker->holds_writes))
		resp_pace(c, effort);
}

static uint32_t
length_of(struct structure *s)
{
	return s->type == STORE_STREAM ? stream_meta(s).length : members_count(s);
}

const struct object_ops resp_object_ops = {object_write, restore, abandon, item_type_name,
    length_of, functions_dump, object_write_members, object_read_members};
