/* server/replicate/describe.h: makes records of items and their changes. The caller keeps the key's
 * stripe locked until the description is written. */
#ifndef SERVER_REPLICATE_DESCRIBE_H
#define SERVER_REPLICATE_DESCRIBE_H

#include "server/replicate/state.h"
#include "server/replicate/wall_clock.h"
#include "server/replicate/wins.h"

/* Puts into RECORD what VIEW says of the item, but for the value. RECORD has its key. */
static inline void
describe_head(struct replicate *r, const struct store_view *view, struct record *record)
{
	record->seqno = store_view_seqno(view);
	record->stamp = store_seqno(r->store);
	record->version = view->version != record->seqno ? view->version : 0;
	record->marks = view->marks & (STORE_STALE | STORE_WON | STORE_TAGGED);
	if (unlikely(view->marks & STORE_WON)) {
		const struct store_key key = store_key(r->store, record->key.ptr, record->key.len);

		record->sent = wins_token(r, &key);
	}
	if (view->ms == 0)
		record->expiry = expiry_to_wall(r, NULL, view->exptime);
	else
		expiry_ms_to_record(r, view, record);
	record->flags = view->flags;
	record->size = view->size;
}

/* A record whose value is the first STORED bytes of VIEW's value, followed by DATA. */
struct description {
	struct record record;
	const struct store_view *view;
	size_t stored;
	struct slice data;
};

/* A RECORD_SET, a RECORD_PACKED, or a RECORD_SLICE without entries. */
void describe_item(struct replicate *r, const struct store_key *key, const struct store_view *view,
    struct description *d);
void describe_deletion(const struct store_key *key, uint64_t seqno, struct description *d);

/* These change the result of describe_item. */
void describe_edits(struct description *d, uint64_t before, struct slice edits);
void describe_without_value(struct description *d, enum record_kind kind);

static inline size_t
description_size(const struct description *d)
{
	return RECORD_HEAD + d->record.key.len + d->stored + d->data.len;
}

void description_write(const struct store *st, struct description *d, char *to);

#endif
