/* slab/tree/blob.c: the part of a large entry that does not fit into its leaf.
 *
 * The blobs of an entry form a tree, not a chain, so the page mover reaches the item in a few steps.
 */
#include "slab/tree/tree.h"

static char *
blob_bytes(struct node *n)
{
	return n->data + (size_t)BLOB_FANOUT * REF_BYTES;
}

static struct node *
blob_at(const struct store *st, uint32_t first, uint32_t number)
{
	struct node *above;

	if (number == 0)
		return node_at(st, first);
	above = blob_at(st, first, (number - 1) / BLOB_FANOUT);
	return node_at(st, link_load(node_link(st, above, (number - 1) % BLOB_FANOUT)));
}

struct slice
blob_read(struct tree *t, struct entry e, uint32_t offset, uint32_t len, char *to)
{
	const uint32_t kept = entry_kept(t->store, e), room = blob_room(t->store);
	uint32_t done = 0;

	if (len == 0 || offset + len <= kept)
		return slice_of(e.body + (len > 0 ? offset : 0), len);
	if (offset < kept) {
		done = kept - offset;
		memcpy(to, e.body + offset, done);
	}
	while (done < len) {
		const uint32_t at = offset + done - kept, rest = room - at % room;
		const uint32_t n = len - done < rest ? len - done : rest;
		struct node *blob = blob_at(t->store, link_load(e.body + kept), at / room);

		memcpy(to + done, blob_bytes(blob) + at % room, n);
		done += n;
	}
	structure_spend(t->owner, len / EFFORT_BYTES);
	return slice_of(to, len);
}

static uint32_t
write_from(struct tree *t, uint32_t parent, struct slice bytes, size_t number)
{
	const size_t room = blob_room(t->store), at = number * room;
	const size_t first = BLOB_FANOUT * number + 1;
	struct node *n = node_new(t, NODE_BLOB, parent);
	const uint32_t ref = ref_of(t->store, n);
	uint32_t i = 0;

	chunk_write(blob_bytes(n), bytes.ptr + at, bytes.len - at < room ? bytes.len - at : room);
	for (; i < BLOB_FANOUT && (first + i) * room < bytes.len; i++) {
		const uint32_t child = write_from(t, ref, bytes, first + i);

		chunk_write(node_link(t->store, n, i), &child, sizeof(child));
	}
	store_relaxed(&n->count, (uint16_t)i);
	return ref;
}

uint32_t
blob_write(struct tree *t, uint32_t parent, struct slice bytes)
{
	return write_from(t, parent, bytes, 0);
}
