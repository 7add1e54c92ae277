/* slab/tree/form.c: chooses how a structure lies in memory, and moves it from one form to the next.
 *
 *	packed   FORM_PLAIN  -- if that saves a tenth -->  FORM_DENSE
 *	tree     FORM_DENSE  -- when it outgrows that -->  FORM_NODES
 *
 * Only compaction makes a tree with nodes dense again (shrink.c).
 */
#include "slab/class.h"
#include "slab/quota/slot.h"
#include "slab/tree/state.h"

#define ITEM_OVERHEAD_MAX (ITEM_HEADER + STORE_KEY_MAX + 32u)
#define SAMPLED           3u  /* entries that tell whether a structure has numbers */
#define SAVING_PART       10u /* of the item */

/* The readers and the limits of a packed structure use these in either form. */
static void
follow_dense(struct structure *s)
{
	s->state->packed.count = dense_count(&s->state->dense);
	s->state->packed.len = s->is_tree ? 0 : s->state->dense.plain_len;
}

static void
become_dense(struct structure *s)
{
	s->form = FORM_DENSE;
	s->is_tree = s->state->dense.is_tree;
	s->count = dense_count(&s->state->dense);
	follow_dense(s);
}

void
form_load_dense(struct structure *s, enum store_type type, struct slice stored)
{
	dense_load(&s->state->dense, type, stored);
	become_dense(s);
}

/* What a chunk leaves for the dense form. */
static uint32_t
dense_room(const struct structure *s, uint32_t chunk)
{
	const size_t taken = ITEM_OVERHEAD_MAX + s->tail.len;

	return chunk > taken ? chunk - (uint32_t)taken : 0;
}

/* Chunks above a quarter of a page would waste much of it. */
static bool
prepare_edit(struct structure *s)
{
	const struct store *st = s->store;

	s->state->dense.most =
	    dense_room(s, st->page_size / 4 < st->chunk_max ? st->page_size / 4 : st->chunk_max);
	return dense_reserve_window(&s->state->dense);
}

/* ---------------------------------------------------------------- to nodes */

static void
begin_nodes(struct structure *s)
{
	state_begin_tree(s, &(struct tree_head){0});
	if (s->state->tree.is_draft && !spare_item_alloc(s))
		s->failure = STRUCTURE_NO_MEMORY;
}

void
form_make_nodes(struct structure *s)
{
	struct dense *d = &s->state->dense;
	char plain[ENTRY_HEAD_MAX + STRUCTURE_PACKED_BYTES];

	if (s->form == FORM_NODES)
		return;
	ASSERT(s->is_tree);
	begin_nodes(s);
	for (uint32_t rank = 0; rank < dense_count(d) && !structure_has_failed(s); rank++) {
		struct dense_entry e;

		dense_entry(d, rank, &e);
		ASSERT(dense_entry_size(&e) <= sizeof(plain));
		(void)dense_entry_put(&e, plain);
		structure_spend(s, EFFORT_EDIT);
		tree_insert(&s->state->tree, rank, plain);
	}
	s->count = s->state->tree.head.count;
}

/* The finder of expired fields reads the end of an item (due.c), where a dense tree has no entry. */
bool
form_settle(struct structure *s)
{
	if (s->form == FORM_DENSE && s->is_tree && s->count > 0 &&
	    (s->type == STORE_EXPIRING_HASH ||
		s->state->dense.size > dense_room(s, s->store->chunk_max)))
		form_make_nodes(s);
	return !structure_has_failed(s);
}

/* ---------------------------------------------------------------- from nodes */

static bool
copy_entry_to_dense(struct structure *s, uint32_t rank)
{
	struct tree *t = &s->state->tree;
	struct entry e = tree_decode_lengths(t, tree_seek(t, rank));
	char body[SHORT_MAX];

	if (entry_len(e) > sizeof(body))
		return false;
	if (e.key_len > 0)
		memcpy(body, structure_key(s, rank).ptr, e.key_len);
	if (e.value_len > 0)
		memcpy(body + e.key_len, structure_value(s, rank).ptr, e.value_len);
	e.body = body;
	structure_spend(s, EFFORT_EDIT);
	return dense_insert(&s->state->dense, rank, e);
}

bool
form_copy_to_dense(struct structure *s)
{
	const uint32_t sections = s->type == STORE_HASH || s->type == STORE_ZSET ? 2 : 1;
	struct tree *t = &s->state->tree;
	struct dense *d = &s->state->dense;

	ASSERT(structure_has_nodes(s));
	if (s->count > sections * dense_direct_max(s->type) || !prepare_edit(s))
		return false;
	if (!scratch_reserve_entry(t, SHORT_MAX))
		return false;
	dense_begin(d, s->type, true);
	for (uint32_t rank = 0; rank < s->count; rank++)
		if (!copy_entry_to_dense(s, rank))
			return false;
	dense_measure(d);
	return d->size <= d->most;
}

/* ---------------------------------------------------------------- from the plain form */

/* False, and S is unchanged, if the entries do not fit or memory is out. */
static bool
make_dense(struct structure *s, bool is_tree)
{
	struct packed *p = &s->state->packed;
	struct dense *d = &s->state->dense;

	if (!prepare_edit(s))
		return false;
	dense_begin(d, s->type, is_tree);
	for (uint32_t rank = 0; rank < p->count; rank++)
		if (!dense_insert(d, rank, packed_entry(p, rank)))
			return false;
	structure_spend(s, (uint64_t)p->count * EFFORT_EDIT);
	dense_measure(d);
	become_dense(s);
	return true;
}

static bool
begins_with_numbers(struct slice entries, uint32_t sampled)
{
	const char *at = entries.ptr;
	int64_t n;

	for (; sampled > 0 && at < entries.ptr + entries.len; sampled--) {
		const struct entry e = entry_at(at);

		if (integer_parse(slice_of(e.body, e.key_len), &n) ||
		    integer_parse(slice_of(e.body + e.key_len, e.value_len), &n))
			return true;
		at = e.body + entry_len(e);
	}
	return false;
}

static __attribute__((noinline)) bool
compress_numbers(struct structure *s)
{
	struct packed *p = &s->state->packed;
	const uint32_t least = PACKED_HEADER + (ITEM_HEADER + s->key->len + p->len) / SAVING_PART;
	const char *at;
	int saving = 0;

	if (p->len <= least)
		return false;
	at = packed_entries(p);
	for (uint32_t left = p->count; left > 0; left--) {
		const struct entry e = entry_at(at);

		saving += dense_saving(s->type, e);
		at = e.body + entry_len(e);
	}
	return saving >= (int)least && make_dense(s, false);
}

/* The elements of a list are alike. */
bool
form_compress(struct structure *s)
{
	return s->form == FORM_PLAIN &&
	    begins_with_numbers(
		packed_before_delay(&s->state->packed), s->type == STORE_LIST ? 1 : SAMPLED) &&
	    compress_numbers(s);
}

/* A type that lays out its tree anew has just removed all entries, and is about to insert one more. */
void
form_grow(struct structure *s)
{
	struct packed *p = &s->state->packed;

	if (s->form == FORM_DENSE && p->count > 0) {
		if (!prepare_edit(s)) {
			s->failure = STRUCTURE_NO_MEMORY;
			begin_nodes(s);
			return;
		}
		dense_grow(&s->state->dense);
		dense_measure(&s->state->dense);
		become_dense(s);
	} else if (s->state->removed >= dense_direct_max(s->type) || !make_dense(s, true)) {
		begin_nodes(s);
		for (uint32_t rank = 0; rank < p->count && !structure_has_failed(s); rank++) {
			packed_index(p, rank);
			tree_insert(&s->state->tree, rank, packed_entries(p) + p->offsets[rank]);
		}
	}
}

size_t
form_put_plain(struct dense *d, char to[STRUCTURE_PACKED_BYTES])
{
	char *at = to;

	ASSERT(!d->is_tree && d->plain_len <= STRUCTURE_PACKED_BYTES);
	for (uint32_t rank = 0; rank < d->cells; rank++) {
		struct dense_entry e;

		dense_entry(d, rank, &e);
		at = dense_entry_put(&e, at);
	}
	ASSERT((size_t)(at - to) == d->plain_len);
	return d->plain_len;
}

/* ---------------------------------------------------------------- edits of the dense form */

static bool
begin_edit(struct structure *s)
{
	structure_spend(s, EFFORT_EDIT);
	if (!prepare_edit(s))
		s->failure = STRUCTURE_NO_MEMORY;
	return !structure_has_failed(s);
}

static bool
end_edit(struct structure *s, bool is_done)
{
	dense_measure(&s->state->dense);
	if (likely(is_done))
		follow_dense(s);
	else
		form_make_nodes(s);
	return is_done || structure_has_failed(s);
}

bool
form_insert(struct structure *s, uint32_t rank, const char *encoded)
{
	return !begin_edit(s) ||
	    end_edit(s, dense_insert(&s->state->dense, rank, entry_at(encoded)));
}

bool
form_set_value(struct structure *s, uint32_t rank, struct slice value)
{
	return !begin_edit(s) || end_edit(s, dense_set_value(&s->state->dense, rank, value));
}

bool
form_remove(struct structure *s, uint32_t rank, uint32_t n)
{
	/* The type is about to lay out its entries anew, and they may not be worth this form. A hash
	 * that loses its last deadline keeps the form, because a removal must need no memory. */
	if (!s->is_tree && n == s->count && s->type != STORE_EXPIRING_HASH) {
		s->form = FORM_PLAIN;
		s->state->packed.count = s->state->packed.len = s->state->packed.known = 0;
		return true;
	}
	return !begin_edit(s) || end_edit(s, dense_remove(&s->state->dense, rank, n));
}

/* ---------------------------------------------------------------- the whole store */

uint64_t
forms_dense_pages(const struct store *st, const struct slab_class *c)
{
	uint64_t pages = 0;

	for (uint32_t n = st->node_class + 1; n <= slot_classes(st, c->slot); n++) {
		const struct slab_class *other = slot_class(st, c->slot, n);

		if (other->number > st->node_class &&
		    (other->first == c->first || class_shields_items(st, other)))
			pages += load_relaxed(&other->npages);
	}
	return pages;
}

static bool
queue_has_dense(const struct store *st, const struct queue *q)
{
	for (uint32_t ref = q->head; ref != 0; ref = item_at(st, ref)->next)
		if (item_dense_bits(item_at(st, ref)) & DENSE_MARK)
			return true;
	return false;
}

bool
forms_have_dense(const struct store *st)
{
	for (uint32_t id = 1; st->was_timed && id <= classes_made(st); id++)
		if (queue_has_dense(st, &st->classes[id].small) ||
		    queue_has_dense(st, &st->classes[id].main))
			return true;
	return false;
}
