/* slab/balance/balance.c: chooses which class gives a page to which.
 *
 * By marginal hits. The worth of a class is how many of its ghosts were asked for, for each page
 * that the ghosts would fill, times the square root of its chunk size (or another power:
 * --balance). Once a window, the class with the least worth gives a page to the one with the most,
 * if that is worth 1.3 times as much. A window has as many requests as there are items, or writes
 * half the memory. The worth is smoothed by half.
 *
 * Ghosts say nothing about a class that has hardly any pages yet, and nothing at all where nobody
 * reads. So a class that has evicted a page full of items may also claim a page from an idle class:
 * one that nobody hit lately, of which nobody missed what it evicted, and whose next item in line
 * is older than that of the claimant.
 *
 * Sessions are all read at about the same age, so one page too few can lose all of them. Their class
 * (split.h) grows faster, shrinks slowly, and stops shrinking when their first reads come late.
 * Rather than evict a young unread item, it takes a page that the pool kept back. Such top-ups end if
 * no late first reads follow, so a flood of writes gains little by them.
 *
 * A class that is being written gives up its last page only to a class that has no memory at all.
 *
 * Pages that a class no longer needs go back to the pool, from where the next class gets them
 * without delay.
 */
#include <math.h>

#include "slab/balance/balance.h"
#include "slab/balance/donor.h"
#include "slab/compact.h"
#include "slab/compress/hooks.h"
#include "slab/evict.h"
#include "slab/flash/hooks.h"
#include "slab/ghost.h"
#include "slab/maintenance.h"
#include "slab/move.h"
#include "slab/policy.h"
#include "slab/quota/slot.h"
#include "slab/ref.h"
#include "slab/split.h"
#include "slab/subclass.h"
#include "slab/thread.h"

#define NEWS_MOST        0.5 /* see slot_news */
#define NEWS_LEAST       0.03
#define MOVE_SHARE       50   /* one page in so many may move in a window */
#define STEP_CLAIM       64   /* units of work that an allocation does on a move */
#define STEP_BYTES       128  /* and one more for so many bytes that its class has evicted */
#define STEP_MOST        1536 /* but no more than this: about half a millisecond */
#define STEP_MAINTENANCE 512
#define NOISE_FACTOR     2    /* ghost hits up to so many times those by chance count for nothing */
#define NOISE_SETS       4096 /* that count is random, so one is added per this many writes */
#define CLAIM_MOST       32768 /* units of work for a chunk that cannot come in another way */
#define SPARE_SHARE      32    /* a cache seeks spare pages again if they are one in so many */
#define SPARE_TRIES      3
#define CLAIM_TRIES      16
#define REST_FULL        10  /* milliseconds between two slices of maintenance */
#define REST             20  /* the same while memory is not full */
#define REST_UNUSED      100 /* the same while less than half of the memory has ever been used */
#define REST_MOVER       1   /* the same while another thread has the mover */
#define QUIET_SHARE      16 /* a class is idle if this share of the limit is written without a hit */

/* For classes with items that are written first and read later. */
#define URGENCY       4  /* the factor for the worth and the growth of a class that loses them */
#define STAKE_FACTOR  16 /* a late first read counts as this many ghost hits against giving a page */
#define YIELD_PART    8  /* such a class gives one page in this many per window */
#define PAGES_FEW     3  /* it keeps this many pages, */
#define CALM_WINDOWS  64 /* for this many windows after a loss */
#define TOP_UP_SHARE  16 /* top-ups take one page in this many per window */
#define READ_PART     16 /* top-ups go on after one late first read per this many writes, */
#define TRIAL_WINDOWS 2  /* within this many windows */
#define TRIAL_SHARE   32 /* until then, they end at one page in this many */

static const double exponents[] = {
    [STORE_BALANCE_HITS] = 0.5,
    [STORE_BALANCE_BALANCED] = 0.75,
    [STORE_BALANCE_BYTES] = 1.0,
};

/* ---------------------------------------------------------------- windows */

/* The hits that C would have gained with one more ghost window of items. If only a larger extension
 * would have paid, that counts in proportion. */
static double
take_ghost_hits(struct slab_class *c, uint64_t sets) REQUIRES(c->lock)
{
	const uint64_t noise =
	    __atomic_exchange_n(&c->ghosts.by_chance, 0, __ATOMIC_RELAXED) + sets / NOISE_SETS;
	double best = 0, hits = -NOISE_FACTOR * (double)noise;

	c->ghosts.hits[GHOST_NEAR_RANGES - 1] +=
	    __atomic_exchange_n(&c->ghosts.elsewhere, 0, __ATOMIC_RELAXED);
	for (unsigned range = 0; range < GHOST_RANGES; range++) {
		hits += (double)c->ghosts.hits[range];
		c->ghosts.hits[range] = 0;
		best = fmax(best, hits / fmax(1, ghost_reach(range)));
	}
	return best;
}

/* Sets what keeps C from giving pages in the next window. WEIGHT turns hits into worth. */
static void
protect_unread(const struct store *st, struct slab_class *c, double weight, bool is_active)
    REQUIRES(c->lock)
{
	const uint64_t late = load_relaxed(&c->split.late_reads);

	if (c->urgent)
		c->wary = CALM_WINDOWS;
	else if (c->wary > 0)
		c->wary--;
	c->pages_kept = 0;
	if (is_active && split_is_cautious(c)) {
		c->pages_kept = c->npages;
		if (c->npages > PAGES_FEW || c->wary == 0)
			c->pages_kept -= (c->npages + YIELD_PART - 1) / YIELD_PART;
		/* A flood of writes makes a class cautious too, which must not cost other pools. */
		if (!store_has_pools(st) || c->is_read_late || c->wary > 0)
			weight *= STAKE_FACTOR;
	}
	c->stake = ((double)(late - c->window_late_reads) * weight + c->stake) / 2;
	c->window_late_reads = late;
}

/* SETS are those of the last window. Only late first reads show that C needs more pages. */
static void
allow_top_ups(struct slab_class *c, uint64_t sets) REQUIRES(c->lock)
{
	const uint64_t late = load_relaxed(&c->split.late_reads) - c->window_late_reads;

	c->is_read_late =
	    c->urgent || late * READ_PART > sets || (sets > 0 && c->split.awaited > 0);
	if (c->is_read_late)
		c->vain_windows = 0;
	else if (c->wanted_top_up)
		c->vain_windows++;
	c->wanted_top_up = false;
	if (c->topped_up > 0)
		c->topped_up--;
	c->peak_pages = c->npages;
	store_relaxed(&c->may_top_up,
	    class_eviction(c) == STORE_EVICT_S3FIFO && c->vain_windows < TRIAL_WINDOWS);
}

/* The factor for the worth of all classes of SLOT. A pool gains nothing by having larger items. */
static double
slot_weight(const struct store *st, unsigned slot)
{
	double pages = 0, sum = 0;

	for (uint32_t n = 1; store_has_pools(st) && n <= slot_classes(st, slot); n++) {
		const struct slab_class *c = slot_class(st, slot, n);
		const double held = load_relaxed(&c->npages);

		pages += held;
		sum += held * sqrt(c->chunk_size);
	}
	return pages > 0 ? pages / sum : 1;
}

/* The part of the worth of SLOT's classes that the last window decides. */
static double
slot_news(const struct store *st, unsigned slot) REQUIRES(st->mover.lock)
{
	uint64_t requests = 0, chunks = 1;

	if (!store_has_pools(st))
		return NEWS_MOST;
	for (uint32_t n = 1; n <= slot_classes(st, slot); n++) {
		const struct slab_class *c = slot_class(st, slot, n);

		requests +=
		    thread_hits(st, c->id) - c->window_hits + class_writes(st, c) - c->window_sets;
		chunks += load_relaxed(&c->used);
	}
	return fmax(NEWS_LEAST, NEWS_MOST * (double)requests / (double)(requests + chunks));
}

static void
window_class(struct store *st, struct slab_class *c, double factor, double news)
    REQUIRES(st->mover.lock)
{
	const uint64_t hits = thread_hits(st, c->id), sets = class_writes(st, c);
	double worth, old, ghosts, weight;

	lock_take(&c->lock);
	ghosts = take_ghost_hits(c, sets - c->window_sets);
	weight = factor * c->per_page * pow(c->chunk_size, exponents[st->options.balance]) /
	    (double)ghost_window(c);
	if (class_has_nodes(c) &&
	    thread_bytes(st, c->id) > (c->small.count + c->main.count) * c->chunk_size)
		weight *= (double)(c->small.count + c->main.count) / (double)(c->used + 1);
	__atomic_load(&c->worth, &old, __ATOMIC_RELAXED);
	c->urgent = split_loses_items(c);
	if (store_has_pools(st))
		old *= (c->window_pages + 1.0) / (c->npages + 1.0);
	worth = ghosts * weight * (c->urgent ? URGENCY : 1) * news + old * (1 - news);
	__atomic_store(&c->worth, &worth, __ATOMIC_RELAXED);
	allow_top_ups(c, sets - c->window_sets);
	protect_unread(st, c, weight, hits != c->window_hits && sets != c->window_sets);
	store_relaxed(
	    &c->hit_rate, c->npages == 0 ? 0 : (hits - c->window_hits + c->npages - 1) / c->npages);
	store_relaxed(&c->ghost_rate, (uint64_t)ghosts);
	c->window_pages = c->npages;
	c->window_hits = hits;
	c->window_sets = sets;
	lock_release(&c->lock);
}

/* Sets the next mark if enough of the BYTES written so far have come since the last one. */
static void
mark_turn(struct store *st, uint64_t bytes) REQUIRES(st->mover.lock)
{
	uint64_t limit = (uint64_t)load_relaxed(&st->pages_limit) << st->page_shift;

	if ((bytes - st->mover.mark_bytes) * QUIET_SHARE < limit)
		return;
	for (uint32_t id = 1; id <= classes_made(st); id++) {
		struct slab_class *c = &st->classes[id];
		uint64_t hits = thread_hits(st, id), sets = class_writes(st, c);

		if (sets != c->mark_sets)
			c->written = load_relaxed(&st->now);
		c->mark_sets = sets;
		c->quiet = hits == c->mark_hits;
		if (!c->quiet)
			c->read_at = load_relaxed(&st->now);
		c->mark_hits = hits;
	}
	st->mover.mark_bytes = bytes;
}

/* Begins a new window if the present one is over. */
static void
window_turn(struct store *st) REQUIRES(st->mover.lock)
{
	uint64_t requests = thread_requests(st), bytes = thread_set_bytes(st);

	ASSERT(lock_is_held(&st->mover.lock));
	mark_turn(st, bytes);
	if (requests - st->mover.window_requests < items_roughly(st) &&
	    (bytes - st->mover.window_bytes) * 2 <
		((uint64_t)load_relaxed(&st->pages_limit) << st->page_shift))
		return;
	if (requests == st->mover.window_requests)
		return;
	for (unsigned slot = 0; slot < slots_made(st); slot++) {
		const double factor = slot_weight(st, slot), news = slot_news(st, slot);

		for (uint32_t n = 1; n <= slot_classes(st, slot); n++)
			window_class(st, slot_class(st, slot, n), factor, news);
		for (uint32_t n = 1; n <= st->nclasses; n++)
			subclasses_share_worth(st, slot_class(st, slot, n));
	}
	st->mover.window_requests = requests;
	st->mover.window_bytes = bytes;
	st->mover.moves_left = URGENCY * (1 + load_relaxed(&st->pages_limit) / MOVE_SHARE);
	st->mover.top_ups_left = load_relaxed(&st->pages_limit) / TOP_UP_SHARE;
}

/* ---------------------------------------------------------------- claims */

/* Takes the mover; WAIT: even if another thread has it. That thread may wait until this one lets go
 * of what it read, so this one pauses meanwhile. */
static bool
mover_take(struct store *st, bool wait) TRY_ACQUIRES(true, st->mover.lock) NO_LOCK_ANALYSIS
{
	if (lock_try(&st->mover.lock))
		return true;
	if (!wait)
		return false;
	store_thread_pause();
	lock_take(&st->mover.lock);
	store_thread_resume();
	return true;
}

/* What is left of the share of this request. Without a maintenance thread the request does all the
 * work. */
static uint64_t
share_left(const struct store *st)
{
	if (load_relaxed(&st->wake) == NULL)
		return STEP_MOST;
	return thread_share > thread_worked ? thread_share - thread_worked : 0;
}

/* How much work an allocation does on the donor's page. For CLAIM_RESERVE so much that the next
 * page comes before the last one is used up; else in step with what the class evicts for want of
 * pages. */
static unsigned
claim_budget(const struct store *st, const struct slab_class *c, enum claim how)
    REQUIRES(st->mover.lock)
{
	uint64_t bytes = (uint64_t)load_relaxed(&c->since_grant) * c->chunk_size;
	uint64_t budget = STEP_CLAIM + bytes / STEP_BYTES, left = share_left(st);

	if (how == CLAIM_RESERVE)
		budget = STEP_CLAIM + 2 * st->classes[st->mover.from].per_page / c->per_page;
	budget = budget < left ? budget : left;
	return budget < STEP_MOST ? (unsigned)budget : STEP_MOST;
}

/* Does a step of the move for a request that has not done its share yet; else leaves that to the
 * maintenance thread. */
static enum move_state
claim_work(struct store *st, struct slab_class *c, enum claim how) REQUIRES(st->mover.lock)
{
	unsigned budget = claim_budget(st, c, how);

	ASSERT(budget <= STEP_MOST);
	if (budget == 0)
		(void)maintenance_wake(st);
	return budget == 0 ? MOVE_UNDER_WAY : move_step(st, budget, false);
}

/* Redirects PAGE, which is on its way to class *TO, to C. False if the quotas forbid that. */
static bool
redirect(const struct store *st, uint32_t page, uint32_t *to, const struct slab_class *c)
    REQUIRES(st->mover.lock)
{
	const unsigned payer = st->pages[page].payer;

	if (payer != c->slot &&
	    (slot_is_capped(c->pool) || (*to != 0 && st->classes[*to].slot == payer)))
		return false;
	*to = c->id;
	return true;
}

/* Lets the mover empty a page for C, unless it is at one already; false = there is none. A class
 * that needs a page gets the one under way for another. */
static bool
claim_start(struct store *st, struct slab_class *c, enum claim how) REQUIRES(st->mover.lock)
{
	uint32_t from, to = c->id;

	if (st->mover.page != NONE) {
		if (how >= CLAIM_NEED)
			(void)redirect(st, st->mover.page, &st->mover.to, c);
		return true;
	}
	if (st->mover.nleaving >= LEAVING_MAX)
		return false;
	window_turn(st);
	from = donor_choose(st, c, how != CLAIM_WANT);
	if (how == CLAIM_WANT && eviction_takes_any(class_eviction(c))) {
		to = subclass_heir(st, c)->id;
		if (from == 0 && donor_is_too_large(st, c))
			from = c->id;
	}
	if (from == 0 || from == to || !move_start(st, from, to))
		return false;
	if (how >= CLAIM_RESERVE)
		(void)maintenance_wake(st);
	return true;
}

/* Gives C the oldest of the pages that are empty already, after waiting for its readers; false =
 * there is none. */
static bool
claim_empty(struct store *st, struct slab_class *c) REQUIRES(st->mover.lock)
{
	if (st->mover.nleaving == 0)
		return false;
	ASSERT(lock_is_held(&st->mover.lock));
	(void)redirect(st, st->mover.leaving[0].page, &st->mover.leaving[0].to, c);
	move_await(st, st->mover.leaving[0].number);
	return move_arrivals(st, c->id);
}

/* Goes all the way to a page for C. A page can hold an item that a thread is making or sending just
 * now; then another page will do. */
static bool
claim_press(struct store *st, struct slab_class *c) REQUIRES(st->mover.lock)
{
	uint64_t end = thread_worked + CLAIM_MOST;

	for (int tries = 0; tries < CLAIM_TRIES && thread_worked < end;) {
		if (claim_empty(st, c))
			return true;
		if (st->mover.nleaving > 0)
			continue;
		if (!claim_start(st, c, CLAIM_MUST))
			return false;
		tries += move_step(st, STEP_MOST, false) == MOVE_GIVEN_UP;
	}
	return false;
}

/* Does a step towards a page for C; true = one has come. */
static bool
claim_step(struct store *st, struct slab_class *c, enum claim how) REQUIRES(st->mover.lock)
{
	enum move_state state = MOVE_GIVEN_UP;

	if (move_arrivals(st, c->id))
		return true;
	if (how >= CLAIM_NEED && st->mover.nleaving > 0 &&
	    redirect(st, st->mover.leaving[0].page, &st->mover.leaving[0].to, c))
		return false;
	if (claim_start(st, c, how))
		state = claim_work(st, c, how);
	else
		class_granted(c, c->per_page / 2 + 1); /* so that it does not try again at once */
	return state == MOVE_LEFT && move_arrivals(st, c->id);
}

/* Gives C a page that the pool kept back. The maintenance thread sees to another. */
static bool
claim_reserve(struct store *st, struct slab_class *c, enum page_reserve reserve)
{
	uint32_t page = page_pool_take(st, c->slot, reserve);
	bool gained;

	if (page == NONE)
		return false;
	lock_take(&c->lock);
	gained = class_add_page(st, c, page);
	if (gained)
		class_granted(c, c->per_page);
	lock_release(&c->lock);
	(void)maintenance_wake(st);
	return gained;
}

/* Whether C's pool can neither get a page nor free one. Its writes then fail without the mover. */
static bool
slot_is_stuck(const struct store *st, const struct slab_class *c)
{
	if (class_eviction(c) != STORE_EVICT_NONE || !slot_is_capped(c->pool))
		return false;
	for (uint32_t n = 1; n <= slot_classes(st, c->slot); n++)
		if (class_can_spare(st, slot_class(st, c->slot, n)))
			return false;
	return load_relaxed(&c->pool->leaving) == 0;
}

bool
balance_claim(struct store *st, struct slab_class *c, enum claim how)
{
	bool came;

	ASSERT(c->id > 0 && c->id <= classes_made(st));
	if (slot_is_stuck(st, c))
		return false;
	if (load_relaxed(&st->automove) == 0 && how == CLAIM_WANT &&
	    class_eviction(c) != STORE_EVICT_NONE)
		return false;
	if (how >= CLAIM_NEED &&
	    claim_reserve(st, c, how == CLAIM_MUST ? RESERVE_ALL : RESERVE_SOME))
		return true;
	if (!mover_take(st, how == CLAIM_MUST))
		return false;
	came = how == CLAIM_MUST ? claim_press(st, c) : claim_step(st, c, how);
	lock_release(&st->mover.lock);
	/* Pages may have become free while this thread waited. */
	return came || (how == CLAIM_MUST && claim_reserve(st, c, RESERVE_ALL));
}

/* Gets C a page from donor_for_share. After a failure, its pool waits for the next second. */
static bool
claim_share(struct store *st, struct slab_class *c)
{
	const uint32_t now = load_relaxed(&st->now);
	bool came = false;

	if (now < load_relaxed(&c->pool->claim_at) || load_relaxed(&c->pool->pages) == 0)
		return false;
	if (load_relaxed(&st->automove) != 0 && !slot_is_capped(c->pool) &&
	    load_relaxed(&c->pool->pages) < quota_share(st) && mover_take(st, true)) {
		came = donor_for_share(st, c) != 0 && claim_press(st, c);
		lock_release(&st->mover.lock);
	}
	if (!came)
		store_relaxed(&c->pool->claim_at, now + 1);
	return came;
}

bool
balance_claim_due(struct store *st, struct slab_class *c)
{
	bool came;

	if (quota_is_owed(st, c))
		return balance_claim(st, c, CLAIM_MUST);
	if (claim_share(st, c))
		return true;
	if (!load_relaxed(&st->strays.left_room) || slot_is_capped(c->pool) ||
	    !mover_take(st, true))
		return false;
	came = (st->mover.nleaving > 0 || donor_with_spare(st, c) != 0) && claim_press(st, c);
	store_relaxed(&st->strays.left_room, came);
	lock_release(&st->mover.lock);
	return came;
}

/* claim_press, but it starts no move that evicts. */
static bool
claim_spare(struct store *st, struct slab_class *c) REQUIRES(st->mover.lock)
{
	const uint64_t end = thread_worked + CLAIM_MOST;

	for (unsigned failures = 0; failures < SPARE_TRIES && thread_worked++ < end;) {
		uint32_t from;

		move_await(st, st->mover.left);
		(void)move_arrivals(st, 0);
		if (class_has_room(c) || claim_reserve(st, c, RESERVE_KEPT))
			return true;
		if ((from = donor_with_spare(st, c)) == 0)
			return false;
		if (st->mover.page == NONE && !move_start(st, from, c->id))
			return false;
		failures += move_step(st, STEP_MOST, false) == MOVE_GIVEN_UP;
	}
	return false;
}

bool
balance_claim_spare(struct store *st, struct slab_class *c)
{
	bool came = false;

	if (class_bars_writes(st, c))
		return false;
	if (balance_reuses_pages(st) && mover_take(st, true)) {
		came = claim_spare(st, c);
		lock_release(&st->mover.lock);
	}
	if (!came)
		store_relaxed(&c->pool->lacks_spare, true);
	return came;
}

bool
balance_claim_by_policy(struct store *st, struct slab_class *c)
{
	struct victim own;

	if (load_relaxed(&c->npages) == 0)
		store_relaxed(&c->until_comparison, 0u);
	if (load_relaxed(&st->automove) == 0 || !evict_preview(st, c, &own) ||
	    policy_donor(st, c) == 0 || !balance_claim(st, c, CLAIM_MUST))
		return false;
	store_relaxed(&c->until_comparison, 0u);
	return true;
}

/* Classes with few items hand spare pages back and forth, so only growth is limited. */
static bool
top_up(struct store *st, struct slab_class *c) REQUIRES(st->mover.lock)
{
	const struct slab_class *from = &st->classes[donor_any(st, c)];
	const bool grows = load_relaxed(&c->npages) >= c->peak_pages;
	const uint32_t all = load_relaxed(&st->pages_limit);
	const uint32_t most = c->is_read_late
	    ? all / 2
	    : (store_has_pools(st) ? load_relaxed(&c->pool->pages) : all) / TRIAL_SHARE;
	const uint32_t cost = c->is_read_late ? 1 : TRIAL_SHARE / TOP_UP_SHARE;

	c->wanted_top_up = true;
	if ((grows && (st->mover.top_ups_left < cost || load_relaxed(&c->npages) >= most)) ||
	    load_relaxed(&from->npages) <= PAGES_FEW || class_serves_sessions(from) ||
	    slot_is_capped(c->pool) || (from->slot != c->slot && !c->is_read_late)) {
		store_relaxed(&c->may_top_up, false);
		return false;
	}
	if (!claim_reserve(st, c, RESERVE_SOME))
		return false;
	if (grows) {
		st->mover.top_ups_left -= cost;
		c->peak_pages = load_relaxed(&c->npages);
	}
	c->topped_up = TRIAL_WINDOWS;
	return true;
}

bool
balance_top_up(struct store *st, struct slab_class *c)
{
	bool needed, came;

	if (!load_relaxed(&c->split.holds_sessions) || load_relaxed(&st->automove) == 0)
		return false;
	lock_take(&c->lock);
	needed = split_victim_awaits_read(st, c);
	lock_release(&c->lock);
	if (!needed || !mover_take(st, false))
		return false;
	came = top_up(st, c);
	lock_release(&st->mover.lock);
	return came;
}

/* ---------------------------------------------------------------- maintenance */

/* How many of the pages that wait for readers will go to the pool. */
static uint32_t
pages_to_pool(const struct store *st) REQUIRES(st->mover.lock)
{
	uint32_t n = 0;

	for (unsigned i = 0; i < st->mover.nleaving; i++)
		n += st->mover.leaving[i].to == 0;
	return n;
}

static bool
is_short_of_pages(const struct store *st)
{
	for (unsigned slot = 0; slot < slots_made(st); slot++)
		if (slot_is_capped(&st->slots[slot]))
			return true;
	return load_relaxed(&st->limit_kept);
}

/* The pages that the classes of SLOT could get without an eviction. */
static uint64_t
spare_pages_for(const struct store *st, unsigned slot) REQUIRES(st->mover.lock)
{
	uint64_t pages = 0;

	for (uint32_t id = 1; id <= classes_made(st); id++) {
		const struct slab_class *c = &st->classes[id];
		const uint64_t spare =
		    c == c->first ? subclasses_free_chunks(st, c) / c->per_page : 0;

		if (spare > 0 && quota_may_move(st, c, slot_class(st, slot, 1)))
			pages += spare;
	}
	return pages;
}

/* Clears LACKS_SPARE where memory was freed. A busy cache always has a few spare pages, which are not
 * worth a request's wait. */
static void
review_spare_pages(struct store *st) REQUIRES(st->mover.lock)
{
	for (unsigned slot = 0; slot < slots_made(st); slot++) {
		struct quota_slot *s = &st->slots[slot];
		const bool evicts = eviction_takes_any(load_relaxed(&s->eviction));
		const uint32_t ignored = evicts ? 1 + load_relaxed(&s->pages) / SPARE_SHARE : 0;

		if (load_relaxed(&s->lacks_spare) && spare_pages_for(st, slot) > ignored)
			store_relaxed(&s->lacks_spare, false);
	}
}

/* The pages above the limit that will go without another eviction. */
static uint32_t
pages_expected(const struct store *st) REQUIRES(st->mover.lock)
{
	uint32_t pages = pages_to_pool(st);

	for (unsigned slot = 0; slot < slots_made(st); slot++)
		pages += compact_advance(st, &st->slots[slot]);
	return pages;
}

/* Starts the next move, if there is reason for one. */
static void
balance_start(struct store *st) REQUIRES(st->mover.lock)
{
	uint32_t from, to, cost;

	from = mover_gave_up(st) ? 0 : donor_for_advance(st);
	if (from != 0) {
		st->mover.is_optional = move_start(st, from, 0);
		return;
	}
	from = mover_gave_up(st) ? 0 : donor_for_quota(st);
	if (from == 0 && page_pool_excess(st) > pages_expected(st))
		from = donor_for_limit(st);
	if (from != 0) {
		(void)move_start(st, from, 0);
		return;
	}
	if (!balance_reuses_pages(st))
		return;
	from = mover_gave_up(st) ? 0 : donor_loose(st);
	if (from != 0) {
		if (move_start(st, from, 0))
			st->mover.is_optional = !store_compresses(st) ||
			    page_pool_taken(st) < load_relaxed(&st->pages_limit);
		return;
	}
	if (load_relaxed(&st->automove) == 0 || st->mover.moves_left == 0 ||
	    !is_short_of_pages(st) || !donor_pair(st, &from, &to))
		return;
	cost = st->classes[to].urgent || store_has_pools(st) ? 1 : URGENCY;
	st->mover.moves_left -= cost < st->mover.moves_left ? cost : st->mover.moves_left;
	(void)move_start(st, from, to);
}

unsigned
balance_maintenance(struct store *st)
{
	enum move_state state = MOVE_GIVEN_UP;
	uint64_t left = 0;

	if (st->overdraft.is_open || !lock_try(&st->mover.lock))
		return REST_MOVER;
	window_turn(st);
	(void)move_arrivals(st, 0);
	review_spare_pages(st);
	if (st->mover.page == NONE)
		balance_start(st);
	if (st->mover.page != NONE && !flash_delays_move(st))
		state = move_step(st, STEP_MAINTENANCE, true);
	if (st->mover.nleaving > 0)
		left = st->mover.left;
	lock_release(&st->mover.lock);
	move_await(st, left);
	/* A page that the mover gave up may stay busy for long, so it does not try again at once. */
	if (left != 0 || state != MOVE_GIVEN_UP)
		return 0;
	if (is_short_of_pages(st))
		return REST_FULL;
	return load_relaxed(&st->pages_made) < load_relaxed(&st->pages_limit) / 2 ? REST_UNUSED
										  : REST;
}

bool
balance_reuses_pages(const struct store *st)
{
	return load_relaxed(&st->automove) != 0 || write_reserve_is_needed(st);
}

void
store_automove_set(struct store *st, unsigned level)
{
	store_relaxed(&st->automove, level);
}
