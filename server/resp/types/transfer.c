/* server/resp/types/transfer.c: see transfer.h. */
#include "server/resp/types/transfer.h"

#include <endian.h>
#include <string.h>

#include "items/group.h"
#include "server/exec/count.h"
#include "server/resp/item.h"
#include "server/resp/types/collection.h"
#include "server/resp/types/zset/zset.h"
#include "slab/flush.h"
#include "slab/strings/string_move.h"

/* A structure that was evicted since the caller has looked at it is missing. */
bool
transfer_read(const struct target *t, struct resp_item *item, char **copy)
{
	struct item_piece *piece = &item->piece;
	struct buffer entries = {0};
	struct structure s;

	structure_init(&s, t->store, &t->key, t->tail, piece->type);
	if (structure_open(&s, STRUCTURE_LOCK) != STRUCTURE_OK)
		return false;
	item->found = s.found;
	item->seqno = s.seqno;
	piece->type = s.type;
	piece->is_tree = s.is_tree;
	piece->next = piece->rank + structure_export(&s, piece->rank, TRANSFER_PIECE, &entries);
	piece->next = piece->next < s.count ? piece->next : 0;
	structure_cancel(&s);
	structure_fini(&s);
	*copy = entries.data;
	item->value = buffer_bytes(&entries);
	return !entries.failed;
}

static enum structure_result
link_draft(const struct target *t, struct structure *draft, const struct resp_item *item)
{
	struct store_head expiry = {0};
	enum structure_result result;

	if (draft->count == 0) {
		(void)item_delete(t, NULL);
		return STRUCTURE_OK;
	}
	store_head_expire(&expiry, resp_item_deadline(t, item));
	draft->stamp.exptime = expiry.exptime;
	draft->stamp.ms = expiry.ms;
	note_lookup(t->conn, &t->key);
	notify_begin((enum notify_change)item->event);
	result = structure_draft_link(draft, NULL, NULL);
	notify_end();
	if (result == STRUCTURE_NOT_SHARED)
		item_count_change(t, STORE_TOO_LARGE);
	else
		item_count_change(t, result == STRUCTURE_OK ? STORE_OK : STORE_NO_MEMORY);
	if (result == STRUCTURE_OK)
		resp_item_follow_flush(t, item);
	return result;
}

/* Adds MEMBER to a set or sorted set without a search, if its hash is above those of all members. */
static bool
append_member(struct structure *draft, struct slice member, struct slice value)
{
	const uint32_t rank = members_count(draft);
	struct slice last;
	uint32_t hash;

	if (draft->type == STORE_HASH || !structure_has_nodes(draft) || rank == 0)
		return false;
	last = structure_key(draft, rank - 1);
	if (last.len < MEMBERS_PREFIX || last.ptr[0] != MEMBERS_SECTION)
		return false;
	memcpy(&hash, last.ptr + 1, sizeof(hash));
	if (members_hash(member) <= be32toh(hash))
		return false;
	if (draft->type == STORE_ZSET)
		zset_put_at(
		    draft, (struct zset_place){.entry = rank}, member, zset_score_of(value));
	else
		members_insert(draft, rank, member, value);
	return true;
}

/* Most results come in the order of hashes. */
static void
add_members(struct structure *draft, struct slice entries)
{
	struct slice member, value;
	bool are_ordered = true;

	while (entries.len > 0 && !structure_has_failed(draft))
		if (!structure_take_entry(&entries, &member, &value))
			draft->failure = STRUCTURE_INVALID;
		else if ((are_ordered = are_ordered && append_member(draft, member, value)))
			continue;
		else if (draft->type == STORE_ZSET)
			(void)zset_put(draft, member, zset_score_of(value));
		else
			(void)members_put(draft, member, value);
}

/* A packed structure may not fit beside a longer key, and a tree lays out its members differently. */
static bool
changes_layout(const struct target *t, const struct resp_item *item)
{
	const unsigned type = item->piece.type;

	return !item->piece.is_tree && t->tail.len + item->value.len > STRUCTURE_PACKED_BYTES &&
	    (type == STORE_HASH || type == STORE_SET_TYPE || type == STORE_ZSET);
}

static enum structure_result
add_piece(struct resp_session *s, const struct target *t, const struct resp_item *item)
{
	if (item->piece.rank == 0) {
		structure_draft_free(&s->draft);
		s->draft = structure_draft_new(
		    t->store, &t->key, t->tail, item->piece.type, item->piece.is_tree);
		s->draft_source = item->seqno;
	}
	if (s->draft == NULL)
		return STRUCTURE_NO_MEMORY;
	if (s->draft->key->hash != t->key.hash || s->draft_source != item->seqno)
		return STRUCTURE_INVALID;
	if (item->piece.is_tree && !s->draft->is_tree && s->draft->count == 0)
		(void)structure_unpack(s->draft);
	s->draft->effort = 0;
	/* If the source has just been evicted, so has the target, in effect. */
	if (item->value.ptr == NULL && !structure_has_failed(s->draft))
		(void)structure_draft_copy(s->draft, &item->source_target->key, item->seqno);
	else if (item->is_members || changes_layout(t, item))
		add_members(s->draft, item->value);
	else
		structure_import(s->draft, item->value);
	return s->draft->failure;
}

enum structure_result
transfer_store(const struct target *t, const struct resp_item *item)
{
	struct resp_session *s = resp_session_of(t->conn);
	enum structure_result result;

	if (s == NULL)
		return STRUCTURE_NO_MEMORY;
	result = add_piece(s, t, item);
	if (result == STRUCTURE_OK && item->piece.next == 0)
		result = link_draft(t, s->draft, item);
	if (result != STRUCTURE_OK || item->piece.next == 0)
		structure_draft_free(&s->draft);
	return result;
}

/* ---------------------------------------------------------------- renames */

/* If the source has just been evicted, the draft stays empty, as if the target had been evicted. */
static enum store_result
move_tree(const struct target *source, const struct target *t, const struct resp_item *item)
{
	struct structure *draft =
	    structure_draft_new(t->store, &t->key, t->tail, item->piece.type, true);
	bool moved = false;

	if (draft != NULL && !structure_has_failed(draft)) {
		notify_begin((enum notify_change)item->event);
		if (!structure_draft_take(draft, &source->key, item->seqno) &&
		    !structure_has_failed(draft))
			(void)item_delete(source, NULL);
		notify_end();
		moved = !structure_has_failed(draft) && link_draft(t, draft, item) == STRUCTURE_OK;
	}
	structure_draft_free(&draft);
	return moved ? STORE_OK : STORE_NO_MEMORY;
}

static enum store_result
move_string(const struct target *source, const struct target *t, const struct resp_item *item)
{
	const struct store_put put = {.mode = STORE_SET, .any_type = true};
	struct store_head head = {.flags = item->flags, .size = item->value.len};
	struct store_pending pending;
	enum store_result result;
	uint64_t version;

	store_head_expire(&head, resp_item_deadline(t, item));
	note_lookup(t->conn, &t->key);
	result = store_alloc(t->store, &pending, &t->key, &head);
	notify_begin((enum notify_change)item->event);
	if (result == STORE_OK)
		result =
		    string_move(t->store, &source->key, item->seqno, STORE_FROM_CLIENT, &pending);
	if (result == STORE_OK)
		result = store_put(t->store, &t->key, &pending, &put, &version);
	notify_end();
	if (result == STORE_NOT_FOUND) {
		(void)item_delete(source, NULL);
		(void)item_delete(t, NULL);
		return STORE_OK;
	}
	item_count_set(t, STORE_SET, result);
	if (result == STORE_OK)
		resp_item_follow_flush(t, item);
	return result;
}

enum store_result
transfer_move(const struct resp_item *item)
{
	const struct target *source = item->source_target;
	enum store_result result;

	change_group_begin_move(&source->key, item->seqno);
	if (item->piece.type == STORE_STRING)
		result = move_string(source, item->target, item);
	else
		result = move_tree(source, item->target, item);
	change_group_end_move();
	return result;
}

/* ---------------------------------------------------------------- for programs */

/* The second argument of a piece. Nodes exchange it. */
struct head {
	uint8_t type, is_tree, is_first, is_last, event, is_members;
};

static enum structure_result
store_piece(const struct target *t, const struct head *head, struct slice entries)
{
	struct resp_session *session = t->conn->session;
	struct resp_item item = {.value = entries,
	    .piece = {head->type, head->is_tree, !head->is_first, !head->is_last},
	    .is_members = head->is_members,
	    .event = head->event};

	if (head->is_first)
		session->draft_flushed = store_flushed_key(t->store, &t->key);
	item.flushed = session->draft_flushed;
	return transfer_store(t, &item);
}

void
transfer_put(struct program *p, struct slice key, const struct transfer_put *put)
{
	const struct head head = {(uint8_t)put->type, put->is_tree, put->is_first, put->is_last,
	    (uint8_t)put->event, put->is_members};
	struct target t;

	if (!p->is_at_once) {
		PROGRAM_CALL(p, SLICE_LITERAL("_put"), key,
		    slice_of((const char *)&head, sizeof(head)), put->entries);
		return;
	}
	target_init(&t, p->conn, resp_db(p->conn), key);
	if (!collection_reply_refusal(p->conn, store_piece(&t, &head, put->entries)))
		program_yield(p);
}

void
resp_exec_transfer_put(const struct resp_call *call)
{
	const struct head *head = (const struct head *)call->argv[2].ptr;
	struct target t;

	if (call->argv[2].len != sizeof(*head) || head->event >= NOTIFY_CHANGES) {
		resp_syntax_error(call->conn);
		return;
	}
	target_of(&t, call, 0);
	if (!collection_reply_refusal(call->conn, store_piece(&t, head, call->argv[3])))
		resp_ok(call->conn);
}
