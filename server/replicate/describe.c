/* server/replicate/describe.c: see describe.h. */
#include "server/replicate/describe.h"

void
describe_item(struct replicate *r, const struct store_key *key, const struct store_view *view,
    struct description *d)
{
	d->item = item_record_of(r->store, key, view);
	d->record = (struct record){.kind = RECORD_SET, .key = slice_of(key->data, key->len)};
	describe_head(r, &d->item, &d->record);
	if (d->item.kind == ITEM_STRING)
		return;
	d->record.kind = d->item.kind == ITEM_SLICE ? RECORD_SLICE : RECORD_PACKED;
	d->record.flags = d->item.type | (d->item.kind == ITEM_SLICE ? RECORD_TREE : 0);
}

void
describe_deletion(const struct store_key *key, uint64_t seqno, struct description *d)
{
	*d = (struct description){
	    .record = {
		.kind = RECORD_DELETE, .key = slice_of(key->data, key->len), .seqno = seqno}};
}

void
describe_edits(struct description *d, const struct structure_change *change)
{
	d->record.kind = RECORD_EDIT;
	d->record.version = change->before;
	item_record_set_change(&d->item, change);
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
