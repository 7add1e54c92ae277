/* slab/timed.c: the clock in milliseconds.
 *
 * An item's life field has its expiry in seconds, rounded down. Only when that second has come does
 * anybody look at the milliseconds in its ext, and then reads the owner's clock. So no thread has to
 * keep a shared millisecond counter up to date, and other items cost nothing.
 */
#include "slab/expire.h"

#define DOWNTIME_MAX (INT64_C(1) << 27) /* seconds: four years */

static _Thread_local uint64_t held_ms;

void
store_clock_source_set(struct store *st, store_clock_source *read, void *context)
{
	st->clock_source = read;
	st->clock_context = context;
}

uint64_t
store_clock_hold(uint64_t ms)
{
	const uint64_t previous = held_ms;

	held_ms = ms;
	return previous;
}

uint64_t
store_clock_ms(const struct store *st)
{
	const uint64_t least = load_relaxed(&st->now) * UINT64_C(1000);
	uint64_t ms;

	if (unlikely(held_ms != 0))
		return held_ms;
	ms = st->clock_source != NULL ? st->clock_source(st->clock_context) : 0;
	return ms > least ? ms : least;
}

void
store_epoch_set(struct store *st, int64_t epoch_ms)
{
	store_relaxed(&st->epoch_ms, epoch_ms);
}

int64_t
store_epoch(const struct store *st)
{
	return load_relaxed(&st->epoch_ms);
}

/* WALL is truncated, and may come from a coarse clock: the result can be two seconds short. The
 * owner's clock makes up for that. */
bool
store_epoch_resume(struct store *st, int64_t epoch_ms, uint32_t saved, uint64_t wall)
{
	int64_t now;

	if (epoch_ms <= 0 || wall > UINT32_MAX)
		return false;
	now = ((int64_t)wall * 1000 - epoch_ms) / 1000;
	if (now + 2 < saved || now > saved + DOWNTIME_MAX || now > STORE_EXPTIME_MAX)
		return false;
	store_clock_set(st, now > saved ? (uint32_t)now : saved);
	store_epoch_set(st, epoch_ms);
	return true;
}

bool
item_lingers(const struct store *st, const struct item *it)
{
	const uint16_t ms = item_ms(it);

	return ms != 0 && store_clock_ms(st) < item_expiry(it) * UINT64_C(1000) + ms;
}

bool
store_view_is_extended(const struct store_key *key, const struct store_view *view)
{
	return (item_ext_kind(view->item) & EXT_MS) ||
	    key_name_form(slice_of(key->data, key->len)) != 0;
}
