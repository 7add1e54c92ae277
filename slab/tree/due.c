/* slab/tree/due.c: finds the hashes that have expired fields, without a list of them.
 *
 * A page knows a time before which no field of its items expires (DUE). A walk first forgets that
 * time, then looks at the page's items, and notes their times again. A writer first writes the item,
 * then lowers DUE. A full fence stands between the two steps of each, so one sees what the other did.
 * This is the method of slab/expire.c, but the walkers are the threads that may edit a hash.
 */
#include "slab/tree/due.h"

#include "slab/queue.h"
#include "slab/tree/state.h"

#define STEP_CHUNKS  64u
#define STEP_PAGES   1024u
#define EFFORT_CHUNK 20u

static const struct structure_times never = {UINT64_MAX, UINT64_MAX};

/* The last entry of the tree IT, or an empty one if that has a blob. */
static struct slice
last_entry(struct store *st, struct item *it)
{
	struct structure owner = {0};
	struct tree t = {.store = st, .owner = &owner, .head = *item_tree(it)};
	const struct entry last = tree_entry(&t, t.head.count - 1);

	return slice_of(last.body, cell_is_excerpt(last) ? 0 : entry_len(last));
}

/* The caller holds the stripe, or the class of a packed item. In that case the result may be torn. */
static struct structure_times
item_times(struct store *st, struct item *it)
{
	const struct slice bytes = item_is_large(it)
	    ? last_entry(st, it)
	    : slice_of(item_value(it), load_relaxed(&it->vlen));
	struct structure_times times;

	if (bytes.len < sizeof(times))
		return never;
	chunk_read(&times, bytes.ptr + bytes.len - sizeof(times), sizeof(times));
	return (struct structure_times){be64toh(times.first), be64toh(times.last)};
}

struct structure_times
structure_view_times(struct store *st, const struct store_view *view)
{
	return view->type == STORE_EXPIRING_HASH ? item_times(st, view->item) : never;
}

/* ---------------------------------------------------------------- pages */

/* DUE is inverted, so that a new page has no time. */
static void
page_note(struct store *st, uint32_t page, uint64_t at)
{
	raise_relaxed(&st->pages[page].due, ~at);
}

void
due_note(struct store *st, uint32_t ref)
{
	const uint32_t page = ref_page(st, ref);

	if (!load_relaxed(&st->has_expiring_hashes))
		store_relaxed(&st->has_expiring_hashes, true);
	fence_all(&st->pages[page].due);
	page_note(st, page, item_times(st, item_at(st, ref)).first);
}

void
due_note_all(struct store *st)
{
	st->has_expiring_hashes = true;
	for (uint32_t page = 0; page < st->pages_made; page++)
		page_note(st, page, 0);
}

static bool
queue_has_any(const struct store *st, const struct queue *q)
{
	for (uint32_t ref = q->head; ref != 0; ref = item_at(st, ref)->next)
		if (item_type(item_at(st, ref)) == STORE_EXPIRING_HASH)
			return true;
	return false;
}

bool
due_has_any(const struct store *st)
{
	for (uint32_t id = 1; st->has_expiring_hashes && id <= classes_made(st); id++)
		if (queue_has_any(st, &st->classes[id].small) ||
		    queue_has_any(st, &st->classes[id].main))
			return true;
	return false;
}

bool
structure_due_is_possible(const struct store *st)
{
	return load_relaxed(&st->has_expiring_hashes);
}

/* ---------------------------------------------------------------- walks */

/* Takes the next page that is due, among a few. Of several walks, only one gets it. */
static void
take_page(struct store *st, struct structure_walk *w, uint64_t now)
{
	const uint32_t made = load_relaxed(&st->pages_made);

	for (uint32_t i = 0; i < STEP_PAGES && w->page < made; i++, w->page++) {
		uint64_t *due = &st->pages[w->page].due;

		w->effort++;
		if (~load_relaxed(due) < now &&
		    __atomic_exchange_n(due, 0, __ATOMIC_RELAXED) != 0) {
			fence_all(due);
			w->has_page = true;
			w->chunk = 0;
			return;
		}
	}
}

/* Whether chunk REF may be a hash that is due. If so, copies its key. */
static bool
look_at(struct store *st, struct structure_walk *w, uint32_t ref, uint64_t now)
{
	struct item *it = item_at(st, ref);
	const uint8_t nkey = load_acquire(&it->nkey);
	uint64_t first = 0;

	w->effort += EFFORT_CHUNK;
	if (nkey == 0 || nkey > STORE_KEY_MAX || item_type(it) != STORE_EXPIRING_HASH)
		return false;
	if (queue_holds(st, ref) && !item_is_large(it))
		first = item_times(st, it).first;
	if (first >= now) {
		page_note(st, w->page, first);
		return false;
	}
	chunk_read(w->name, it->data, nkey);
	w->key = store_key(st, w->name, nkey);
	return true;
}

/* Looks at the next chunks of the walk's page, up to one for which look_at is true. */
static bool
look_at_batch(struct store *st, struct structure_walk *w, uint64_t now)
{
	struct slab_class *c = &st->classes[load_acquire(&st->page_class[w->page])];
	const struct page *p = &st->pages[w->page];
	bool found = false;

	w->has_page = false;
	if (c->id == 0)
		return false;
	lock_take(&c->lock);
	if (load_relaxed(&st->page_class[w->page]) == c->id && p->state == PAGE_ACTIVE) {
		for (uint32_t i = 0; i < STEP_CHUNKS && w->chunk < p->carved && !found; i++)
			found = look_at(st, w, page_chunk(st, w->page, c, w->chunk++), now);
		w->has_page = found || w->chunk < p->carved;
	} else {
		page_note(st, w->page, now); /* the mover may give the page up */
	}
	lock_release(&c->lock);
	return found;
}

static bool
is_due(struct store *st, struct structure_walk *w, uint64_t now)
{
	struct store_entry entry;
	uint64_t first = UINT64_MAX;

	w->effort += EFFORT_SEEK;
	store_enter(st, &w->key, &entry);
	if (entry.found && (first = structure_view_times(st, &entry.view).first) >= now)
		page_note(st, ref_page(st, entry.view.ref), first);
	store_leave(&entry);
	return first < now;
}

enum structure_step
structure_due_step(struct store *st, struct structure_walk *w, uint64_t now)
{
	if (!w->has_page)
		take_page(st, w, now);
	if (!w->has_page)
		return w->page < load_relaxed(&st->pages_made) ? STRUCTURE_STEP_MORE
							       : STRUCTURE_STEP_END;
	if (look_at_batch(st, w, now) && is_due(st, w, now))
		return STRUCTURE_STEP_FOUND;
	w->page += !w->has_page;
	return STRUCTURE_STEP_MORE;
}

void
structure_due_again(struct store *st, const struct structure_walk *w, uint64_t at)
{
	ASSERT(w->has_page);
	page_note(st, w->page, at);
}
