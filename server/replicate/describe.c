/* server/replicate/describe.c: see describe.h. */
#include "server/replicate/describe.h"

#include <string.h>

#include "slab/structure.h"

void
describe_item(struct replicate *r, const struct store_key *key, const struct store_view *view,
    struct description *d)
{
	*d = (struct description){
	    .record = {.kind = RECORD_SET, .key = slice_of(key->data, key->len)},
	    .view = view,
	    .stored = view->size};
	describe_head(r, view, &d->record);
	if (view->type == STORE_STRING)
		return;
	d->record.kind = structure_view_is_tree(view) ? RECORD_SLICE : RECORD_PACKED;
	d->record.flags = view->type;
	d->stored = key_name_parse(d->record.key).tail_len;
	if (d->record.kind == RECORD_PACKED)
		d->data = structure_view_entries(view);
	else
		d->record.flags |= RECORD_TREE;
}

void
describe_deletion(const struct store_key *key, uint64_t seqno, struct description *d)
{
	*d = (struct description){
	    .record = {
		.kind = RECORD_DELETE, .key = slice_of(key->data, key->len), .seqno = seqno}};
}

void
describe_edits(struct description *d, uint64_t before, struct slice edits)
{
	d->record.kind = RECORD_EDIT;
	d->record.version = before;
	d->data = edits;
}

void
describe_without_value(struct description *d, enum record_kind kind)
{
	d->record.kind = kind;
	d->stored = d->data.len = 0;
}

void
description_write(const struct store *st, struct description *d, char *to)
{
	d->record.value.len = d->stored + d->data.len;
	to = record_write(to, &d->record);
	if (d->stored > 0)
		store_view_read(st, d->view, 0, to, d->stored);
	if (d->data.len > 0)
		memcpy(to + d->stored, d->data.ptr, d->data.len);
}
