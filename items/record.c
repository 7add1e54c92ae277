/* items/record.c: see record.h. */
#include "items/record.h"

#include "base/long_copy.h"

void
item_record_read(const struct item_record *r, size_t offset, char *to, size_t n)
{
	ASSERT(offset <= r->value.len && n <= r->value.len - offset);
	if (r->kind == ITEM_STRING && n > 0)
		store_view_read(r->store, r->view, offset, to, n);
	else if (n > 0)
		(void)long_copy(to, slice_of(r->value.ptr + offset, n));
}

void
item_record_copy(const struct item_record *r, char *to)
{
	if (r->tail.len > 0)
		store_view_read(r->store, r->view, 0, to, r->tail.len);
	item_record_read(r, 0, to + r->tail.len, r->value.len);
}

void
item_record_append_tail(const struct item_record *r, struct buffer *to)
{
	char *room = r->tail.len > 0 ? buffer_extend(to, r->tail.len) : NULL;

	if (room != NULL)
		store_view_read(r->store, r->view, 0, room, r->tail.len);
}

bool
tree_cursor_next(struct tree_cursor *c, struct structure *tree, size_t bytes, struct buffer *to)
{
	uint32_t count;

	ASSERT(
	    tree->is_tree && c->rank <= tree->count && (c->rank == 0 || c->seqno == tree->seqno));
	count = structure_export(tree, c->rank, bytes, to);
	if (!to->failed)
		*c = (struct tree_cursor){tree->seqno, c->rank + count};
	return !to->failed;
}

bool
tree_cursor_follow(struct tree_cursor *c, const struct structure_change *change, uint64_t seqno)
{
	if (c->seqno == 0 || c->seqno != change->before)
		return false;
	*c = (struct tree_cursor){seqno, structure_edits_shift(change->edits, c->rank)};
	return true;
}
