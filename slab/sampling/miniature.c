/* slab/sampling/miniature.c: what more memory would bring, by small caches that hold a sample of the keys.
 *
 * A miniature runs S3-FIFO as evict.c does, but by bytes, for all classes together and without
 * values. Its memory is a share of that of the cache it stands for, as the sample is a share of the
 * keys. It sees the misses of the store, what is stored, and those reads that raise an item's hit
 * counter: any others would change nothing in a larger cache either.
 *
 * Of the other policies a miniature holds only what the store has evicted, as much as the additional
 * memory takes, and forgets the oldest first. For LRU that is what a larger cache would hold beside
 * the store's items (Mattson et al., "Evaluation techniques for storage hierarchies", 1970); for the
 * others it is an estimate.
 *
 * Source: Waldspurger, Saemundsson, Ahmad, Park, "Cache Modeling and Optimization using Miniature
 * Simulations", USENIX ATC 2017.
 */
#include "slab/sampling/miniature.h"
#include "base/assert.h"
#include "slab/item.h"
#include "slab/split.h"

#define EVICT_MOST 64u /* keys looked at for one that comes */

/* ---------------------------------------------------------------- lists */

/* The link of the key K in the list of the miniature N; MINIATURES stands for the list GONE. */
static struct link *
link_of(struct miniatures *m, unsigned n, uint16_t k)
{
	ASSERT(k > 0 && k <= m->made);
	return n == MINIATURES ? &m->keys[k].gone : &m->keys[k].in[n].link;
}

static void
list_push(struct miniatures *m, struct list *list, unsigned n, uint16_t k)
{
	*link_of(m, n, k) = (struct link){.older = list->newest};
	if (list->newest != 0)
		link_of(m, n, list->newest)->newer = k;
	else
		list->oldest = k;
	list->newest = k;
	list->count++;
}

static void
list_remove(struct miniatures *m, struct list *list, unsigned n, uint16_t k)
{
	const struct link link = *link_of(m, n, k);

	ASSERT(list->count > 0);
	if (link.newer != 0)
		link_of(m, n, link.newer)->older = link.older;
	else
		list->newest = link.older;
	if (link.older != 0)
		link_of(m, n, link.older)->newer = link.newer;
	else
		list->oldest = link.newer;
	list->count--;
}

void
miniatures_add(struct miniatures *m, uint16_t k)
{
	list_push(m, &m->gone, MINIATURES, k);
}

void
miniatures_remove(struct miniatures *m, uint16_t k)
{
	ASSERT(m->keys[k].held == 0);
	list_remove(m, &m->gone, MINIATURES, k);
}

/* ---------------------------------------------------------------- keys in a miniature */

static struct list *
list_at(struct miniature *mini, enum place place)
{
	ASSERT(place != PLACE_OUT);
	return place == PLACE_MAIN ? &mini->main : &mini->small;
}

static void
enter(struct miniatures *m, unsigned n, uint16_t k, enum place place)
{
	struct sampled_key *key = &m->keys[k];

	ASSERT(key->in[n].place == PLACE_OUT);
	if (key->held++ == 0)
		list_remove(m, &m->gone, MINIATURES, k);
	list_push(m, list_at(&m->all[n], place), n, k);
	m->all[n].bytes += key->size;
	key->in[n].place = (uint8_t)place;
}

static void
leave(struct miniatures *m, unsigned n, uint16_t k)
{
	struct sampled_key *key = &m->keys[k];

	list_remove(m, list_at(&m->all[n], key->in[n].place), n, k);
	m->all[n].bytes -= key->size;
	key->in[n].place = PLACE_OUT;
	key->in[n].hits = 0;
	if (--key->held == 0)
		list_push(m, &m->gone, MINIATURES, k);
}

void
miniatures_forget(struct miniatures *m, uint16_t k)
{
	for (unsigned n = 0; n < MINIATURES; n++)
		if (m->keys[k].in[n].place != PLACE_OUT)
			leave(m, n, k);
}

void
miniatures_resize(struct miniatures *m, uint16_t k, uint32_t size)
{
	struct sampled_key *key = &m->keys[k];

	for (unsigned n = 0; n < MINIATURES; n++)
		if (key->in[n].place != PLACE_OUT)
			m->all[n].bytes += (uint64_t)size - key->size;
	key->size = size;
}

/* ---------------------------------------------------------------- what happens to a key */

/* Whether the miniature N has evicted K so lately that S3-FIFO would have a ghost of it. */
static bool
is_ghost(const struct miniatures *m, unsigned n, uint16_t k)
{
	const struct miniature *mini = &m->all[n];
	uint32_t left = m->keys[k].in[n].left;

	return left != 0 && mini->clock - left <= mini->small.count + mini->main.count;
}

/* Evicts the key in line, or gives it another round if it has earned one. */
static void
evict_next(struct miniatures *m, unsigned n)
{
	struct miniature *mini = &m->all[n];
	bool main = split_takes_main(mini->small.count, mini->main.count, load_relaxed(&m->share));
	uint16_t k = main ? mini->main.oldest : mini->small.oldest;
	struct resident *in = &m->keys[k].in[n];

	if (in->hits < (main ? 1 : m->promote_hits)) {
		leave(m, n, k);
		in->left = ++mini->clock;
		return;
	}
	list_remove(m, list_at(mini, in->place), n, k);
	list_push(m, &mini->main, n, k);
	in->place = PLACE_MAIN;
	in->hits = main ? in->hits - 1 : 0;
}

static void
put(struct miniatures *m, unsigned n, uint16_t k, enum place place)
{
	struct miniature *mini = &m->all[n];

	if (m->keys[k].in[n].place == PLACE_OUT)
		enter(m, n, k, place);
	for (unsigned i = 0; i < EVICT_MOST && mini->bytes > mini->room; i++)
		evict_next(m, n);
}

void
miniatures_store(struct miniatures *m, uint16_t k)
{
	if (m->promote_hits == 0) {
		miniatures_forget(m, k);
		return;
	}
	for (unsigned n = 0; n < MINIATURES; n++)
		put(m, n, k, is_ghost(m, n, k) ? PLACE_MAIN : PLACE_SMALL);
}

void
miniatures_evict(struct miniatures *m, uint16_t k)
{
	for (unsigned n = 1; n < MINIATURES && m->promote_hits == 0; n++)
		put(m, n, k, PLACE_MAIN);
}

unsigned
miniatures_read(struct miniatures *m, uint16_t k)
{
	unsigned missing = 0;

	for (unsigned n = 0; n < MINIATURES; n++) {
		struct resident *in = &m->keys[k].in[n];

		if (in->place == PLACE_OUT)
			missing |= 1u << n;
		else if (m->promote_hits > 0 && in->hits < HITS_MAX)
			in->hits++;
	}
	return missing;
}

void
miniatures_set_room(struct miniatures *m, uint64_t bytes)
{
	static const unsigned percents[MINIATURES] = {0, ADVICE_PERCENTS};

	for (unsigned n = 0; n < MINIATURES; n++)
		m->all[n].room = bytes * percents[n] / 100 + (m->promote_hits > 0 ? bytes : 0);
}

/* ---------------------------------------------------------------- checking */

/* Walks over LIST from the newest key, and returns how many bytes the keys take. PLACE is where the miniature N has them. */
static uint64_t
check_list(const struct miniatures *m, const struct list *list, unsigned n, enum place place)
{
	uint64_t bytes = 0;
	uint32_t count = 0;
	uint16_t newer = 0;

	for (uint16_t k = list->newest; k != 0; k = m->keys[k].in[n].link.older) {
		const struct resident *in = &m->keys[k].in[n];

		ASSERT(++count <= list->count);
		ASSERT(in->place == place && in->link.newer == newer && in->hits <= HITS_MAX);
		bytes += m->keys[k].size;
		newer = k;
	}
	ASSERT(count == list->count && list->oldest == newer);
	return bytes;
}

void
miniatures_check(const struct miniatures *m)
{
	uint32_t held = 0, places = 0, gone = 0;

	for (unsigned n = 0; n < MINIATURES; n++) {
		const struct miniature *mini = &m->all[n];

		ASSERT(mini->bytes ==
		    check_list(m, &mini->small, n, PLACE_SMALL) +
			check_list(m, &mini->main, n, PLACE_MAIN));
		places += mini->small.count + mini->main.count;
	}
	for (uint32_t k = 1; k <= m->made; k++) {
		held += m->keys[k].held;
		gone += m->keys[k].hash != 0 && m->keys[k].held == 0;
	}
	ASSERT(held == places && gone == m->gone.count);
}
