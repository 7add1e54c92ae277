/* server/resp/types/transfer.c: see transfer.h. */
#include "server/resp/types/transfer.h"

#include <assert.h>
#include <endian.h>

#include "server/exec/count.h"
#include "server/resp/expiry.h"
#include "server/resp/item.h"
#include "server/resp/types/collection.h"
#include "server/resp/types/zset/zset.h"
#include "slab/flush.h"

/* The second argument of a piece. Numbers are little-endian. */
struct head {
	uint64_t ttl_ms, flushed, seqno; /* as in struct resp_item */
	uint8_t type, is_tree, is_first, is_last, event, source_db, is_members, unused;
};

static_assert(sizeof(struct head) == 32, "nodes exchange this");

void
transfer_put(struct program *p, struct slice key, const struct transfer_put *put)
{
	static const struct resp_item none = {.source = {"", 0}};
	const struct resp_item *copy = put->copy != NULL ? put->copy : &none;
	const struct head head = {htole64(copy->ttl_ms), htole64(copy->flushed),
	    htole64(copy->seqno), (uint8_t)put->type, put->is_tree, put->is_first, put->is_last,
	    (uint8_t)put->event, (uint8_t)copy->source_db, put->is_members, 0};

	PROGRAM_CALL(p, SLICE_LITERAL("_put"), key, slice_of((const char *)&head, sizeof(head)),
	    copy->source, put->entries);
}

/* ---------------------------------------------------------------- at the key's primary */

static bool
read_head(const struct resp_call *call, struct head *head)
{
	if (!call->conn->inner || call->argv[2].len != sizeof(*head) ||
	    call->argv[3].len > KEY_BYTES_MAX)
		return false;
	memcpy(head, call->argv[2].ptr, sizeof(*head));
	return head->event < NOTIFY_CHANGES && head->source_db < KEY_DATABASES;
}

static enum structure_result
link_draft(const struct resp_call *call, const struct target *t, const struct head *head)
{
	struct structure *draft = call->session->draft;
	const struct resp_item item = {.seqno = le64toh(head->seqno),
	    .flushed = head->seqno != 0 ? le64toh(head->flushed) : call->session->draft_flushed,
	    .source = call->argv[3],
	    .source_db = head->source_db};
	struct store_head expiry = {0};
	enum structure_result result;

	if (draft->count == 0) {
		(void)item_delete(t, NULL);
		return STRUCTURE_OK;
	}
	if (head->ttl_ms != 0)
		store_head_expire(&expiry, deadline_in(t->conn->worker, le64toh(head->ttl_ms)));
	draft->stamp.exptime = expiry.exptime;
	draft->stamp.ms = expiry.ms;
	note_lookup(t->conn, &t->key);
	notify_begin((enum notify_change)head->event);
	result = structure_draft_link(draft, NULL, NULL);
	notify_end();
	item_count_change(t, result == STRUCTURE_OK ? STORE_OK : STORE_NO_MEMORY);
	resp_item_follow_flush(t, &item);
	return result;
}

static void
add_members(struct structure *draft, struct slice entries)
{
	struct slice member, value;

	while (entries.len > 0 && !structure_has_failed(draft))
		if (!structure_take_entry(&entries, &member, &value))
			draft->failure = STRUCTURE_INVALID;
		else if (draft->type == STORE_ZSET)
			(void)zset_put(draft, member, zset_score_of(value));
		else
			(void)members_put(draft, member, value);
}

static enum structure_result
add_piece(const struct resp_call *call, const struct head *head)
{
	struct resp_session *s = call->session;
	struct target t;

	target_of(&t, call, 0);
	if (head->is_first) {
		structure_draft_free(&s->draft);
		s->draft = structure_draft_new(t.store, &t.key, t.tail, head->type, head->is_tree);
		s->draft_flushed = store_flushed_key(t.store, &t.key);
	}
	if (s->draft == NULL)
		return STRUCTURE_NO_MEMORY;
	if (s->draft->key->hash != t.key.hash)
		return STRUCTURE_INVALID;
	s->draft->effort = 0;
	if (head->is_members)
		add_members(s->draft, call->argv[4]);
	else
		structure_import(s->draft, call->argv[4]);
	worker_add_effort(t.conn->worker, s->draft->effort * COLLECTION_BYTES_PER_EFFORT);
	if (structure_has_failed(s->draft) || !head->is_last)
		return s->draft->failure;
	return link_draft(call, &t, head);
}

void
resp_exec_transfer_put(const struct resp_call *call)
{
	struct head head = {0};
	const enum structure_result result =
	    read_head(call, &head) ? add_piece(call, &head) : STRUCTURE_INVALID;

	if (result != STRUCTURE_OK || head.is_last)
		structure_draft_free(&call->session->draft);
	if (!collection_reply_refusal(call->conn, result))
		resp_ok(call->conn);
}
