/* server/replicate/describe.h: makes records of items and their changes. The caller keeps the key's
 * stripe locked until the description is written. */
#ifndef SERVER_REPLICATE_DESCRIBE_H
#define SERVER_REPLICATE_DESCRIBE_H

#include "items/record.h"
#include "server/replicate/state.h"
#include "server/replicate/wall_clock.h"
#include "server/replicate/wins.h"

/* Puts into RECORD all of ITEM but its key and its bytes. */
static ALWAYS_INLINE void
describe_head(struct replicate *r, const struct item_record *item, struct record *record)
{
	record->seqno = item->seqno;
	record->stamp = store_seqno(r->store);
	record->version = item->token;
	record->marks = item->marks & (STORE_STALE | STORE_WON | STORE_TAGGED);
	if (unlikely(item->marks & STORE_WON))
		record->sent = wins_token(r, item->key);
	if (item->ms == 0)
		record->expiry = expiry_to_wall(r, item->exptime);
	else
		expiry_ms_to_record(r, item->view, record);
	record->flags = item->flags;
	record->size = item->size;
}

/* RECORD is the head, and ITEM has the bytes. */
struct description {
	struct record record;
	struct item_record item;
};

/* A RECORD_SET, a RECORD_PACKED, or a RECORD_SLICE without entries. With CHANGE, a RECORD_EDIT or a
 * RECORD_PATCH, which has no room for a version that a client has chosen. */
void describe_item(struct replicate *r, const struct store_key *key, const struct store_view *view,
    const struct structure_change *change, struct description *d);

/* A RECORD_MOVE for the item in VIEW, which MOVE has just stored. */
void describe_move(struct replicate *r, const struct store_key *key, const struct store_view *view,
    const struct group_move *move, struct description *d);
void describe_deletion(const struct store_key *key, uint64_t seqno, struct description *d);

/* Changes the result of describe_item. */
void describe_without_value(struct description *d, enum record_kind kind);

static inline size_t
description_size(const struct description *d)
{
	return RECORD_HEAD + d->record.key.len + item_record_len(&d->item);
}

void description_write(struct description *d, char *to);

#endif
