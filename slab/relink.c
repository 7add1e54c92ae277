/* slab/relink.c: enters the items of a loaded memory file into a new index. See restart.c.
 *
 * Only one thread could follow a queue, and would wait for memory at each item. So a crew reads the
 * pages instead. It still checks the queues: each link between two items is seen from both ends, so a
 * hash of all links forwards must equal that of all links backwards.
 */
#include "slab/relink.h"

#include <stdlib.h>

#include "slab/compress/value.h"
#include "slab/index.h"
#include "slab/keyspace.h"
#include "slab/presence.h"
#include "slab/queue.h"
#include "slab/strings/seek.h"
#include "slab/subclass.h"
#include "slab/tree/node.h"
#include "slab/unlink.h"

#define BIN_ITEMS 32u

/* Items that wait for the lock of one stripe. */
struct bin {
	uint64_t hashes[BIN_ITEMS];
	uint32_t refs[BIN_ITEMS];
	uint32_t count;
};

struct relink {
	struct store *store;
	struct slice subclasses;
	uint32_t stripes;
	struct bin *bins; /* for each member, one for each stripe */

	/* Atomic. The end of crew_run publishes them. */
	uint64_t *reached;
	struct queue *parts; /* see part_of; HEAD is not set */
	uint64_t balance;    /* the hashes of the links forwards, less those backwards */
	bool is_unsound;
};

void
load_pass_report(
    const struct store *st, unsigned member, enum load_pass pass, size_t page, size_t pages)
{
	/* Sixteenths of the usual time of a load that are over when a pass begins. */
	static const size_t begins[] = {[PASS_CHECK] = 0, [PASS_INDEX] = 4, [PASS_FREE] = 15, 16};
	const uint64_t done = begins[pass] * (pages - page) + begins[pass + 1] * page;

	if (member == 0 && st->options.on_load != NULL)
		st->options.on_load(st->options.load_context, (done << st->page_shift) / 16,
		    (uint64_t)pages << st->page_shift);
}

/* ---------------------------------------------------------------- chunks */

/* Notes that chunk N of PAGE was reached; true = it was reached before. REACHED has a bit for each
 * chunk that a page of the smallest class has. */
static bool
reached_before(const struct store *st, uint64_t *reached, uint32_t page, uint32_t n)
{
	size_t place = (size_t)page * st->classes[1].per_page + n;
	uint64_t bit = 1ull << (place % 64);

	return __atomic_fetch_or(&reached[place / 64], bit, __ATOMIC_RELAXED) & bit;
}

/* Whether REF names a carved chunk that was not reached before. */
static bool
chunk_reach(const struct store *st, uint64_t *reached, uint32_t ref)
{
	uint32_t page, within;
	const struct slab_class *c;

	if (ref == 0 || (page = ref_page(st, ref)) >= st->pages_made || st->page_class[page] == 0)
		return false;
	c = &st->classes[st->page_class[page]];
	within = ref - page_chunk(st, page, c, 0);
	return within % c->ref_step == 0 && within / c->ref_step < st->pages[page].carved &&
	    !reached_before(st, reached, page, within / c->ref_step);
}

static bool
pieces_reach(const struct store *st, uint64_t *reached, uint32_t ref)
{
	uint64_t size = 0;
	uint32_t prev = 0;

	for (uint32_t p = item_aux(item_at(st, ref))->piece; p != 0; p = piece_at(st, p)->next) {
		if (!chunk_reach(st, reached, p) || piece_at(st, p)->owner != ref ||
		    piece_at(st, p)->prev != prev || size % piece_capacity(st) != 0 ||
		    piece_at(st, p)->used > st->classes[ref_class(st, p)].chunk_size - PIECE_HEADER)
			return false;
		/* Earlier releases do not number the pieces. */
		piece_at(st, p)->number = (uint16_t)(size / piece_capacity(st));
		size += piece_at(st, p)->used;
		prev = p;
	}
	return size == item_aux(item_at(st, ref))->size;
}

static bool
node_reach(void *context, uint32_t ref)
{
	const struct relink *r = context;

	if (!chunk_reach(r->store, r->reached, ref))
		return false;
	(void)add_relaxed(&r->store->classes[ref_class(r->store, ref)].nodes, 1);
	return true;
}

static void
free_unreached(void *context, size_t number, unsigned member)
{
	const struct relink *r = context;
	struct store *st = r->store;
	const uint32_t page = (uint32_t)number;
	const struct slab_class *c = &st->classes[st->page_class[page]];
	const size_t first = (size_t)page * st->classes[1].per_page;

	load_pass_report(st, member, PASS_FREE, page, st->pages_made);
	for (uint32_t n = st->pages[page].carved; c->id != 0 && n-- > 0;)
		if (!(r->reached[(first + n) / 64] >> (first + n) % 64 & 1))
			chunk_free(st, page_chunk(st, page, c, n));
}

/* ---------------------------------------------------------------- the index */

static void
bin_empty(struct relink *r, struct bin *bin)
{
	struct store *st = r->store;
	struct stripe *s = stripe_of(st, bin->hashes[0]);

	for (uint32_t i = 0; i < bin->count; i++)
		__builtin_prefetch(bucket_of(st, bin->hashes[i]), 1);
	stripe_lock(s);
	stripe_change(s);
	for (uint32_t i = 0; i < bin->count; i++) {
		const struct item *it = item_at(st, bin->refs[i]);
		const struct store_key key = {
		    .data = it->data, .len = it->nkey, .hash = bin->hashes[i]};

		presence_note(st, s, &key);
		if (!index_insert(st, key.hash, bin->refs[i]))
			store_relaxed(&r->is_unsound, true);
	}
	stripe_unlock(s);
	bin->count = 0;
	index_grow(st);
}

static void
bin_add(struct relink *r, unsigned member, uint32_t ref)
{
	const struct store *st = r->store;
	const uint64_t hash = item_key(st, item_at(st, ref)).hash;
	struct bin *bin =
	    &r->bins[(size_t)member * r->stripes] + (stripe_of(st, hash) - st->stripes);

	bin->hashes[bin->count] = hash;
	bin->refs[bin->count++] = ref;
	if (bin->count == BIN_ITEMS)
		bin_empty(r, bin);
}

static void
bins_empty(void *context, size_t number, unsigned member)
{
	struct relink *r = context;

	(void)member;
	for (size_t i = number * r->stripes; i < (number + 1) * r->stripes; i++)
		if (r->bins[i].count > 0)
			bin_empty(r, &r->bins[i]);
}

/* ---------------------------------------------------------------- queues */

/* Writes only where the link changes, so that the pages of a file on disk stay clean. */
static void
link_set(uint32_t *link, uint32_t ref)
{
	if (*link != ref)
		*link = ref;
}

void
queue_join(const struct store *st, struct queue *to, const struct queue *more)
{
	if (more->count == 0)
		return;
	link_set(&item_at(st, more->head)->prev, to->tail);
	link_set(to->tail != 0 ? &item_at(st, to->tail)->next : &to->head, more->head);
	to->tail = more->tail;
	to->count += more->count;
}

/* Saved queues are numbered from 0, two for each class. */
static uint32_t
queue_number(const struct store *st, const struct item *it)
{
	return (saved_id(st, queue_class(st, it)) - 1) * 2 + !!(it->life & LIFE_MAIN);
}

/* The items that one subclass has contributed to a saved queue. */
static struct queue *
part_of(const struct relink *r, uint32_t queue, unsigned subclass)
{
	return &r->parts[queue * SUBCLASSES_MAX + subclass];
}

/* The finalizer of MurmurHash3. */
static uint64_t
link_hash(uint32_t queue, uint32_t from, uint32_t to)
{
	uint64_t x = ((uint64_t)from << 32 | to) + queue * UINT64_C(0x9e3779b97f4a7c15);

	x = (x ^ x >> 33) * UINT64_C(0xff51afd7ed558ccd);
	x = (x ^ x >> 33) * UINT64_C(0xc4ceb9fe1a85ec53);
	return x ^ x >> 33;
}

static unsigned
page_subclass(const struct relink *r, uint32_t ref)
{
	const uint32_t page = ref_page(r->store, ref);

	return page < r->subclasses.len ? (uint8_t)r->subclasses.ptr[page] % SUBCLASSES_MAX : 0;
}

/* Whether NEXT is not in the part SUBCLASS, to which its predecessor belongs. A large item is in part
 * 0 wherever its chunk is. So this seldom has to read NEXT. */
static bool
leaves_part(const struct relink *r, unsigned subclass, uint32_t next)
{
	return next == 0 ||
	    (page_subclass(r, next) != subclass &&
		(subclass != 0 || !item_is_large(item_at(r->store, next))));
}

/* Gives each part of the saved queue FROM to its subclass. */
static bool
queue_load(struct relink *r, uint32_t queue, const struct queue *from)
{
	const struct store *st = r->store;
	struct queue *loaded[SUBCLASSES_MAX];
	unsigned count = 0;
	uint32_t head = from->head;
	uint64_t items = 0;

	for (unsigned n = 0; n < SUBCLASSES_MAX; n++) {
		struct queue *part = part_of(r, queue, n);
		struct slab_class *c;

		if (part->count == 0)
			continue;
		if (head == 0 || part->tail == 0)
			return false;
		c = queue_class(st, item_at(st, head));
		part->head = head;
		head = item_at(st, part->tail)->next;
		items += part->count;
		loaded[count] = queue % 2 != 0 ? &c->main : &c->small;
		queue_join(st, loaded[count++], part);
	}
	while (count-- > 0)
		link_set(&item_at(st, loaded[count]->tail)->next, 0);
	return head == 0 && items == from->count;
}

static bool
queues_load(struct relink *r, const struct meta_class *saved, uint32_t count)
{
	for (uint32_t queue = 0; queue < 2 * count; queue++) {
		const struct queue *q =
		    queue % 2 != 0 ? &saved[queue / 2].main : &saved[queue / 2].small;

		r->balance += link_hash(queue, 0, q->head) - link_hash(queue, q->tail, 0);
	}
	for (uint32_t queue = 0; queue < 2 * count; queue++) {
		const struct queue *q =
		    queue % 2 != 0 ? &saved[queue / 2].main : &saved[queue / 2].small;

		if (r->balance != 0 || !queue_load(r, queue, q))
			return false;
	}
	return true;
}

/* ---------------------------------------------------------------- items */

static bool
item_load(struct relink *r, uint32_t ref)
{
	struct store *st = r->store;
	struct item *it = item_at(st, ref);

	if (item_head_size(it) > st->classes[ref_class(st, ref)].chunk_size ||
	    (it->next != 0 && ref_page(st, it->next) >= st->pages_made))
		return false;
	if (item_is_tree(it))
		tree_head_upgrade(st, item_tree(it));
	if (queue_class_id(st, it) == st->slot_base[ref_slot(st, ref)])
		return false;
	if (vlen_pinnable(it->vlen))
		item_aux(it)->references = 1;
	if (item_is_large(it) && !pieces_reach(st, r->reached, ref))
		return false;
	if (item_is_tree(it) && !tree_is_sound(st, ref, node_reach, r))
		return false;
	if (item_is_compressed(it)) {
		if (!compressed_is_sound(st, it))
			return false;
		compressed_link(st, it);
	}
	thread_count_bytes(st, queue_class_id(st, it), item_asks(it));
	if (item_is_copy(it))
		item_count_copy(st, it, true);
	keyspace_count(st, it, TALLY_NONE, item_tally(it));
	return true;
}

/* The items of a page are mostly in two parts, which all threads would otherwise write. */
static void
page_load(void *context, size_t number, unsigned member)
{
	struct relink *r = context;
	struct store *st = r->store;
	const uint32_t page = (uint32_t)number;
	const struct slab_class *c = &st->classes[st->page_class[page]];
	struct queue *parts[2] = {NULL, NULL};
	uint64_t counts[2] = {0, 0}, balance = 0;

	load_pass_report(st, member, PASS_INDEX, page, st->pages_made);
	for (uint32_t n = 0; c->id != 0 && n < st->pages[page].carved; n++) {
		const uint32_t ref = page_chunk(st, page, c, n);
		const struct item *it = item_at(st, ref);
		uint32_t queue;
		unsigned subclass;

		if (!queue_holds(st, ref))
			continue;
		if (reached_before(st, r->reached, page, n) || !item_load(r, ref)) {
			store_relaxed(&r->is_unsound, true);
			return;
		}
		bin_add(r, member, ref);
		queue = queue_number(st, it);
		subclass = item_is_large(it) ? 0 : page_subclass(r, ref);
		balance += link_hash(queue, ref, it->next) - link_hash(queue, it->prev, ref);
		if (leaves_part(r, subclass, it->next))
			store_relaxed(&part_of(r, queue, subclass)->tail, ref);
		if (item_is_large(it)) {
			(void)add_relaxed(&part_of(r, queue, 0)->count, 1);
		} else {
			parts[queue % 2] = part_of(r, queue, subclass);
			counts[queue % 2]++;
		}
	}
	for (unsigned i = 0; i < 2; i++)
		if (parts[i] != NULL)
			(void)add_relaxed(&parts[i]->count, counts[i]);
	(void)add_relaxed(&r->balance, balance);
}

bool
relink_items(struct store *st, struct crew *crew, const struct meta_class *saved, uint32_t count,
    struct slice subclasses)
{
	const size_t chunks = (size_t)st->pages_made * st->classes[1].per_page;
	const uint32_t stripes = (uint32_t)(st->stripe_bits / CACHE_LINE) + 1;
	struct relink r = {.store = st,
	    .subclasses = subclasses,
	    .stripes = stripes,
	    .bins = calloc((size_t)crew_size(crew) * stripes, sizeof(*r.bins)),
	    .reached = calloc(chunks / 64 + 1, sizeof(*r.reached)),
	    .parts = calloc((size_t)count * 2 * SUBCLASSES_MAX, sizeof(*r.parts))};
	bool is_sound = r.bins != NULL && r.reached != NULL && r.parts != NULL;

	if (is_sound) {
		crew_run(crew, st->pages_made, page_load, &r);
		crew_run(crew, crew_size(crew), bins_empty, &r);
		is_sound = !r.is_unsound && queues_load(&r, saved, count);
	}
	if (is_sound)
		crew_run(crew, st->pages_made, free_unreached, &r);
	free(r.parts);
	free(r.reached);
	free(r.bins);
	return is_sound;
}
