/* ringctl/restore/census.c: see census.h. */
#include "ringctl/restore/census.h"

#include "ringctl/progress.h"
#include "ringctl/restore/access.h"
#include "ringctl/restore/filter.h"

#define RECOUNT_MS  50u
#define SWEEPING_MS 3000u /* within which a server that has flushed items frees some */
#define STEP_ITEMS  1024u /* between two updates of the progress display */

/* ---------------------------------------------------------------- from statistics */

static void
count_one(void *census, unsigned node)
{
	struct census *c = census;
	const struct address address = fleet_address(&c->fleet, node);
	const char *why;
	json_t *stats = client_group_at(c->fleet.o, &address, "", "curr_items", &why);

	c->why[node] = stats == NULL ? why : NULL;
	c->items[node] = figure_number(text_in(stats, "curr_items"));
	c->evictions[node] = figure_number(text_in(stats, "evictions"));
	c->flushes[node] = figure_number(text_in(stats, "cmd_flush"));
	json_decref(stats);
}

enum target
census_take(struct census *c)
{
	enum target target = TARGET_EMPTY;

	in_parallel(fleet_count(&c->fleet), count_one, c);
	for (unsigned i = 0; i < fleet_count(&c->fleet); i++) {
		if (c->items[i] > 0)
			return TARGET_HAS_ITEMS;
		if (c->why[i] != NULL && fleet_has_keys(&c->fleet, i)) {
			target = TARGET_UNKNOWN;
			c->silent = i;
		}
	}
	return target;
}

static long long
total_of(const struct census *c, const long long *counts)
{
	long long total = 0;

	for (unsigned i = 0; i < fleet_count(&c->fleet); i++)
		total += counts[i] > 0 ? counts[i] : 0;
	return total;
}

enum target
census_take_settled(struct census *c)
{
	enum target target = census_take(c);
	uint64_t fell_at = monotonic_ms();
	const uint64_t deadline = fell_at + 1000 * (uint64_t)c->fleet.o->wait;

	while (target == TARGET_HAS_ITEMS && total_of(c, c->flushes) > 0 &&
	    monotonic_ms() < fell_at + SWEEPING_MS && monotonic_ms() < deadline) {
		const long long before = total_of(c, c->items);

		rest(RECOUNT_MS);
		target = census_take(c);
		if (total_of(c, c->items) > before)
			break;
		if (total_of(c, c->items) < before)
			fell_at = monotonic_ms();
	}
	return target;
}

uint64_t
census_evictions_since(const struct census *before)
{
	struct census now = {.fleet = before->fleet};
	uint64_t sum = 0;

	(void)census_take(&now);
	for (unsigned i = 0; i < fleet_count(&now.fleet); i++)
		if (before->why[i] == NULL && now.evictions[i] > before->evictions[i])
			sum += (uint64_t)(now.evictions[i] - before->evictions[i]);
	return sum;
}

/* ---------------------------------------------------------------- key by key */

struct listing {
	const struct options *o;
	const struct walk *walk; /* the caller's */
	struct tally {
		uint64_t items, bytes, selected;
	} lanes[WALK_LANES];
};

static void
expect_items(void *listing UNUSED, uint64_t items)
{
	progress_expect(PROGRESS_ITEMS, items);
}

static void
visit(void *listing, unsigned lane, const struct walk_item *item)
{
	struct listing *l = listing;
	struct tally *t = &l->lanes[lane];
	const bool is_selected = filter_selects(l->o, item->record);

	t->selected += is_selected;
	t->bytes += item->key.len + item->value.len;
	if (++t->items == STEP_ITEMS) {
		progress_add(t->items, t->bytes);
		t->items = t->bytes = 0;
	}
	if (l->walk->visit != NULL && (is_selected || item->kind == WALK_FUNCTIONS))
		l->walk->visit(l->walk->context, lane, item);
}

uint64_t
census_walk(const struct fleet *fleet, const char *label, const struct walk *walk)
{
	struct listing listing = {.o = fleet->o, .walk = walk};
	uint64_t selected = 0;
	struct fleet own;

	fleet_copy(&own, fleet);
	progress_begin(label);
	(void)walk_cluster(&own,
	    &(struct walk){.begin = expect_items,
		.visit = visit,
		.context = &listing,
		.command = "restore",
		.outcome = walk->outcome});
	progress_end();
	fleet_fini(&own);
	for (unsigned i = 0; i < WALK_LANES; i++)
		selected += listing.lanes[i].selected;
	return selected;
}

enum target
census_take_selected(struct census *c)
{
	const struct walk walk = {.outcome = "nothing was restored"};

	if (!filter_is_set(c->fleet.o) || !access_can_list(&c->fleet))
		return census_take_settled(c);
	(void)census_take(c);
	return census_walk(&c->fleet, "check the target", &walk) > 0 ? TARGET_HAS_ITEMS
								     : TARGET_EMPTY;
}
