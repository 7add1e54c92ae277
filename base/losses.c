/* base/losses.c: see losses.h. The counters are independent, so all accesses are relaxed. */
#include "base/losses.h"

#include <stdio.h>
#include <time.h>

#include "base/assert.h"
#include "base/atomics.h"
#include "base/log.h"

static const struct {
	const char *name, *text;
} reasons[] = {
#define LOSS(symbol, name, text) {name, text},
#include "base/tbl/losses.h"
#undef LOSS
};

static struct loss totals[LOSS_REASONS];
static struct loss unlogged[LOSS_REASONS]; /* LAST is the time of the last line */

static void
count(struct loss *loss, uint64_t items)
{
	if (items == LOSS_UNKNOWN)
		(void)add_relaxed(&loss->uncounted, 1);
	else
		(void)add_relaxed(&loss->items, items);
}

static struct loss
take(struct loss *loss)
{
	return (struct loss){.items = __atomic_exchange_n(&loss->items, 0, __ATOMIC_RELAXED),
	    .uncounted = __atomic_exchange_n(&loss->uncounted, 0, __ATOMIC_RELAXED)};
}

void
losses_add(enum loss_reason reason, uint64_t items)
{
	ASSERT(reason < LOSS_REASONS);
	store_relaxed(&totals[reason].last, (uint64_t)time(NULL));
	count(&totals[reason], items);
	count(&unlogged[reason], items);
}

struct loss
losses_read(enum loss_reason reason)
{
	const struct loss *total = &totals[reason];

	return (struct loss){load_relaxed(&total->items), load_relaxed(&total->uncounted),
	    load_relaxed(&total->last)};
}

struct loss
losses_total(void)
{
	struct loss total = {0};

	for (enum loss_reason reason = 0; reason < LOSS_REASONS; reason++) {
		const struct loss loss = losses_read(reason);

		total.items += loss.items;
		total.uncounted += loss.uncounted;
		total.last = loss.last > total.last ? loss.last : total.last;
	}
	return total;
}

void
losses_reset(void)
{
	for (unsigned i = 0; i < LOSS_REASONS; i++) {
		store_relaxed(&totals[i].last, 0);
		(void)take(&totals[i]);
	}
}

void
losses_log(unsigned pause)
{
	const uint64_t now = (uint64_t)time(NULL);

	for (unsigned i = 0; i < LOSS_REASONS; i++) {
		char amount[LOSS_AMOUNT_MAX];
		struct loss news;

		if (now - load_relaxed(&unlogged[i].last) < pause)
			continue;
		news = take(&unlogged[i]);
		if (news.items + news.uncounted == 0)
			continue;
		store_relaxed(&unlogged[i].last, now);
		log_warn("lost %s (%s): %s", loss_amount(&news, amount), reasons[i].name,
		    reasons[i].text);
	}
}

const char *
loss_name(enum loss_reason reason)
{
	return reasons[reason].name;
}

const char *
loss_text(enum loss_reason reason)
{
	return reasons[reason].text;
}

const char *
loss_amount(const struct loss *loss, char text[LOSS_AMOUNT_MAX])
{
	if (loss->items == 0)
		return "an unknown number of items";
	(void)snprintf(text, LOSS_AMOUNT_MAX, "%s%llu item%s",
	    loss->uncounted > 0 ? "at least " : "", (unsigned long long)loss->items,
	    loss->items == 1 ? "" : "s");
	return text;
}
