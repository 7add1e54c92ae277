/* slab/tree/open.c: opens and closes structures, and describes them to holders of a view. */
#include "slab/compress/hooks.h"
#include "slab/index.h"
#include "slab/locks/loan.h"
#include "slab/thread.h"
#include "slab/tree/spare.h"
#include "slab/tree/state.h"

#define TRIES_MAX    250u              /* each has half as many spare nodes again */
#define PREFETCH_MAX 512u              /* bytes of an item */
#define SCRATCH_KEPT ((size_t)2 << 20) /* a thread frees larger buffers after use */

static _Thread_local struct structure_state thread_state;

void
state_trim(struct structure_state *state, size_t kept)
{
	struct tree *t = &state->tree;

	if (unlikely(state->edits.capacity > kept))
		buffer_fini(&state->edits);
	if (unlikely(t->undo.capacity > kept))
		buffer_fini(&t->undo);
	/* Every command reserves room for the tree's longest entry, and few of them use it. */
	if (unlikely(t->written >= kept)) {
		buffer_fini(&t->key);
		buffer_fini(&t->value);
		t->written = 0;
	}
	if (kept < DENSE_WINDOW)
		dense_fini(&state->dense);
}

void
state_leave_thread(void)
{
	state_trim(&thread_state, 0);
}

void
structure_init(struct structure *s, struct store *st, const struct store_key *key,
    struct slice tail, enum store_type type)
{
	s->store = st;
	s->key = key;
	s->tail = tail;
	s->wanted_type = (uint8_t)type;
	s->spare_item = s->spare_nodes = s->spare_count = s->spare_small = 0;
	s->tries = 0;
	s->expired_before = 0;
}

void
structure_fini(struct structure *s)
{
	if (likely((s->spare_item | s->spare_count | s->spare_small) == 0))
		return;
	spare_item_free(s);
	spare_nodes_free(s);
}

/* ---------------------------------------------------------------- opening */

void
structure_prefetch_header(const struct store_key *key)
{
	if (key->hint != NULL)
		prefetch_bytes(key->hint, ITEM_HEADER);
}

void
structure_prefetch(const struct store *st, const struct store_key *key, bool writes)
{
	const struct item *it = key->hint;
	uint32_t size;

	if (it == NULL || key->lapses != thread_lapses || item_is_large(it) || !item_has_ext(it))
		return;
	size = ITEM_HEADER + load_relaxed(&it->nkey) + load_relaxed(&it->vlen);
	prefetch_bytes(it, size < PREFETCH_MAX ? size : PREFETCH_MAX);
	/* An item that outgrows its chunk leaves its queue. */
	if (writes) {
		prefetch_chunk(st, load_relaxed(&it->next), ITEM_HEADER);
		prefetch_chunk(st, load_relaxed(&it->prev), ITEM_HEADER);
	}
}

static bool
has_wanted_type(const struct structure *s, const struct store_view *view)
{
	return view->type != STORE_STRING &&
	    (view->type == s->wanted_type || s->wanted_type == STORE_STRING ||
		store_type_family(view->type) == store_type_family(s->wanted_type));
}

/* VIEW may be torn. False if the structure is too large. */
static ALWAYS_INLINE bool
copy_packed(struct structure *s, const struct store_view *view)
{
	const size_t tail_len = key_name_tail_len(slice_of(s->key->data, s->key->len));
	const size_t len = view->size - tail_len - PACKED_HEADER;
	struct packed *p = &s->state->packed;

	if (view->value == NULL || len > sizeof(p->bytes))
		return false;
	chunk_read(&p->header, view->value + tail_len, PACKED_HEADER);
	store_copy(p->bytes, view->value + tail_len + PACKED_HEADER, len);
	p->len = (uint32_t)len;
	s->count = p->count = p->header;
	return true;
}

static void
take_view(struct structure *s, const struct store_view *view)
{
	s->found = true;
	s->type = view->type;
	s->seqno = view->version;
	s->stamp.exptime = view->exptime;
	s->stamp.ms = view->ms;
}

/* Tries to copy a small structure without a lock. The hint only spares trees a second lookup. */
static bool
open_unlocked(struct structure *s)
{
	const unsigned count = s->how & STRUCTURE_COUNT ? STORE_READ_COUNT : 0;
	const struct item *hint = s->key->hint;
	const struct packed *p = &s->state->packed;
	struct store_view view;
	bool copied;

	if (load_relaxed(&hint->vlen) > PACKED_HEADER + STRUCTURE_PACKED_BYTES)
		return false;
	if (!store_read_begin(s->store, s->key, STORE_READ_ANY | STORE_READ_META | count, &view))
		return true;
	copied = has_wanted_type(s, &view) && copy_packed(s, &view);
	if (store_read_end(s->store, &view) && copied) {
		take_view(s, &view);
		if (p->header & DENSE_MARK)
			form_load_dense(s, view.type,
			    slice_of((const char *)p + offsetof(struct packed, header),
				PACKED_HEADER + p->len));
		return true;
	}
	state_begin(s, s->state);
	return false;
}

static ALWAYS_INLINE enum structure_result
open_item(struct structure *s, const struct store_view *view)
{
	const size_t tail_len = key_name_tail_len(slice_of(s->key->data, s->key->len));
	const struct slice stored = slice_of(view->value + tail_len, view->size - tail_len);
	struct packed *p = &s->state->packed;

	if (view->size < tail_len + PACKED_HEADER)
		return STRUCTURE_INVALID;
	if (dense_bits(stored) & DENSE_MARK) {
		form_load_dense(s, view->type, stored);
		return STRUCTURE_OK;
	}
	if (stored.len - PACKED_HEADER > sizeof(p->bytes))
		return STRUCTURE_INVALID;
	p->entries = stored.ptr + PACKED_HEADER;
	p->len = (uint32_t)stored.len - PACKED_HEADER;
	s->count = p->count = dense_bits(stored);
	return STRUCTURE_OK;
}

static enum structure_result
open_locked(struct structure *s)
{
	const struct store_view *view = &s->entry.view;
	struct tree *t = &s->state->tree;

	if (!s->entry.found || (s->how & STRUCTURE_REPLACE))
		return STRUCTURE_OK;
	if (!has_wanted_type(s, view))
		return STRUCTURE_WRONG_TYPE;
	if (s->how & STRUCTURE_COUNT)
		store_entry_count(&s->entry);
	take_view(s, view);
	if (!item_is_large(view->item))
		return open_item(s, view);
	state_begin_tree(s, item_tree(view->item));
	if (!scratch_reserve_entry(t, t->head.longest))
		return STRUCTURE_NO_MEMORY;
	return STRUCTURE_OK;
}

static __attribute__((noinline)) enum structure_result
open_lent(struct structure *s)
{
	const struct store_view view = store_value_view(s->key, &store_lent->view);
	struct packed *p = &s->state->packed;

	ASSERT(!(s->how & (STRUCTURE_WRITE | STRUCTURE_LOCK)));
	if (!has_wanted_type(s, &view))
		return STRUCTURE_WRONG_TYPE;
	ASSERT(view.size <= sizeof(p->bytes));
	memcpy(p->bytes, view.value, view.size);
	p->len = view.size;
	s->count = p->count = store_lent->count;
	take_view(s, &view);
	s->state->is_locked = false;
	s->state->is_open = true;
	return STRUCTURE_OK;
}

enum structure_result
structure_open(struct structure *s, unsigned how)
{
	struct structure_state *state = &thread_state;
	enum structure_result result = STRUCTURE_OK;

	ASSERT(!state->is_open);
	state_begin(s, state);
	s->how = (uint8_t)how;
	if (store_is_lent(s->key))
		return open_lent(s);
	if ((how & STRUCTURE_WRITE) &&
	    s->tail.len != key_name_tail_len(slice_of(s->key->data, s->key->len)))
		return STRUCTURE_INVALID;
	if ((how & STRUCTURE_WRITE) && store_compresses(s->store))
		compressor_keep_reserve(s->store);
	state->is_locked = (how & (STRUCTURE_WRITE | STRUCTURE_LOCK)) || !open_unlocked(s);
	if (state->is_locked) {
		store_enter(s->store, s->key, &s->entry);
		if ((result = open_locked(s)) != STRUCTURE_OK)
			store_leave(&s->entry);
	}
	state->is_open = result == STRUCTURE_OK;
	return result;
}

/* ---------------------------------------------------------------- closing */

static void
leave(struct structure *s)
{
	struct structure_state *state = s->state;

	ASSERT(state->is_open);
	state->is_open = false;
	if (!state->is_locked)
		return;
	store_leave(&s->entry);
	state->edits.len = 0;
	if (structure_has_nodes(s))
		undo_forget(&state->tree);
	if (structure_has_nodes(s) || state->edits.capacity > SCRATCH_KEPT)
		state_trim(state, SCRATCH_KEPT);
}

void
structure_cancel(struct structure *s)
{
	if (s->state->tree.undo.len > 0)
		undo_all(&s->state->tree);
	leave(s);
}

static bool
lacks_nodes(const struct structure *s)
{
	return structure_has_nodes(s) &&
	    (s->state->tree.lacking | s->state->tree.lacking_size) != 0;
}

/* Sets aside what the cancelled S has lacked, without evicting S itself. */
static bool
set_aside(struct structure *s)
{
	const uint32_t outer = thread_protected;
	bool enough;

	if (++s->tries > TRIES_MAX)
		return false;
	thread_protected = s->entry.found ? s->entry.view.ref : 0;
	enough = lacks_nodes(s) ? spare_nodes_fill(&s->state->tree) : spare_item_alloc(s);
	thread_protected = outer;
	return enough;
}

enum structure_result
structure_close(struct structure *s)
{
	const struct structure_change change = {s->seqno, buffer_bytes(&s->state->edits)};
	enum structure_result result = s->failure;

	if (result == STRUCTURE_OK &&
	    (change.edits.len > 0 || s->stamp.seqno != 0 || (s->how & STRUCTURE_REPLACE)))
		result = structure_commit(s, &change);
	if (likely(result == STRUCTURE_OK)) {
		s->tries = 0;
		leave(s);
		return result;
	}
	/* Afterwards only those nodes are spare that the edits have used. */
	if (lacks_nodes(s))
		spare_nodes_free(s);
	structure_cancel(s);
	return result != STRUCTURE_AGAIN || set_aside(s) ? result : STRUCTURE_NO_MEMORY;
}

/* ---------------------------------------------------------------- views */

struct structure *
view_reader_init(struct view_reader *r, struct store *st, const struct store_key *key,
    const struct store_view *view, const struct tree_head *head)
{
	struct structure *s = &r->structure;
	struct tree *t = &r->state.tree;

	ASSERT(view->locked && view->type != STORE_STRING);
	*s = (struct structure){.store = st, .key = key};
	state_init(&r->state);
	state_begin(s, &r->state);
	take_view(s, view);
	if (!item_is_large(view->item))
		return open_item(s, view) == STRUCTURE_OK ? s : NULL;
	state_begin_tree(s, head != NULL ? head : item_tree(view->item));
	return scratch_reserve_entry(t, t->head.longest) ? s : NULL;
}

void
view_reader_fini(struct view_reader *r)
{
	state_trim(&r->state, 0);
}

bool
structure_view_is_tree(const struct store_view *view)
{
	return view->type != STORE_STRING &&
	    (item_is_large(view->item) || (dense_bits(item_stored(view->item)) & DENSE_TREE));
}

bool
structure_view_has_nodes(const struct store_view *view)
{
	return view->type != STORE_STRING && item_is_large(view->item);
}

/* The thread's own state may belong to the edit that is being observed. */
static __attribute__((noinline)) struct slice
expand(enum store_type type, struct slice stored)
{
	static _Thread_local char plain[STRUCTURE_PACKED_BYTES];
	struct dense d;

	d.window = NULL;
	dense_load(&d, type, stored);
	return slice_of(plain, form_put_plain(&d, plain));
}

struct slice
structure_view_entries(const struct store_view *view)
{
	struct slice stored;

	ASSERT(view->type != STORE_STRING && !item_is_large(view->item));
	stored = item_stored(view->item);
	if (dense_bits(stored) & DENSE_MARK)
		return expand(view->type, stored);
	return slice_of(stored.ptr + PACKED_HEADER, stored.len - PACKED_HEADER);
}

uint32_t
structure_view_count(const struct store_view *view)
{
	struct dense_head head;
	struct slice stored;

	if (item_is_tree(view->item))
		return item_tree(view->item)->count;
	stored = item_stored(view->item);
	if (!(dense_bits(stored) & DENSE_TREE))
		return dense_bits(stored) & DENSE_COUNT;
	memcpy(&head, stored.ptr, sizeof(head));
	return (uint32_t)head.direct + head.links;
}

uint64_t
structure_view_bytes(const struct store_view *view)
{
	return item_asks(view->item);
}

uint32_t
structure_view_longest(const struct store_view *view)
{
	return item_is_tree(view->item) ? item_tree(view->item)->longest : 0;
}
