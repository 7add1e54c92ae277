/* server/replicate/describe.c: see describe.h. */
#include "server/replicate/describe.h"

void
describe_item(struct replicate *r, const struct store_key *key, const struct store_view *view,
    const struct structure_change *change, struct description *d)
{
	static const enum record_kind kinds[] = {[ITEM_STRING] = RECORD_SET,
	    [ITEM_PATCH] = RECORD_PATCH,
	    [ITEM_PACKED] = RECORD_PACKED,
	    [ITEM_SLICE] = RECORD_SLICE,
	    [ITEM_EDITS] = RECORD_EDIT};

	d->item = item_record_of_change(r->store, key, view, change);
	d->record =
	    (struct record){.kind = kinds[d->item.kind], .key = slice_of(key->data, key->len)};
	describe_head(r, &d->item, &d->record);
	if (view->type != STORE_STRING)
		d->record.flags = view->type | (structure_view_is_tree(view) ? RECORD_TREE : 0);
	if (change != NULL)
		d->record.version = d->item.base;
}

void
describe_move(struct replicate *r, const struct store_key *key, const struct store_view *view,
    const struct group_move *move, struct description *d)
{
	const struct structure_change change = {
	    move->seqno, slice_of(move->source->data, move->source->len)};

	describe_item(r, key, view, &change, d);
	d->record.kind = RECORD_MOVE;
	d->record.offset = view->type;
}

void
describe_deletion(const struct store_key *key, uint64_t seqno, struct description *d)
{
	*d = (struct description){
	    .record = {
		.kind = RECORD_DELETE, .key = slice_of(key->data, key->len), .seqno = seqno}};
}

void
describe_without_value(struct description *d, enum record_kind kind)
{
	d->record.kind = kind;
	d->item.tail.len = d->item.value.len = 0;
}

void
description_write(struct description *d, char *to)
{
	d->record.value.len = item_record_len(&d->item);
	item_record_copy(&d->item, record_write(to, &d->record));
}
