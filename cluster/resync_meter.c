/* cluster/resync_meter.c: see resync_meter.h. */
#include "cluster/resync_meter.h"

#include <sys/param.h>

#include "base/assert.h"

#define NEW_WEIGHT     0.25  /* of a sample in a rate */
#define BYTES_PER_UNIT 1024u /* a large item is copied in many steps */

/* A rate below one per second is forgotten. */
static double
smoothed(double rate, uint64_t before, uint64_t now, uint64_t milliseconds)
{
	const double fresh = (double)(now - MIN(before, now)) * 1000 / (double)milliseconds;

	rate = rate == 0 ? fresh : rate + NEW_WEIGHT * (fresh - rate);
	return rate >= 1 ? rate : 0;
}

bool
resync_meter_add(struct resync_meter *m, const struct resync_sample *now)
{
	const struct resync_sample last = m->last;
	const uint64_t work = now->done - last.done;

	ASSERT(now->at > last.at && now->done >= last.done);
	m->last = *now;
	if (now->epoch != last.epoch || now->at - m->worked_at >= RESYNC_METER_QUIET_MS)
		m->spent = m->size = 0;
	if (now->steps_total == 0)
		m->steps = 0;
	else if (last.steps_total != 0 && now->steps_done >= last.steps_done)
		m->steps = smoothed(m->steps, last.steps_done, now->steps_done, now->at - last.at);
	if (last.at != 0)
		m->items =
		    smoothed(m->items, last.items, work > 0 ? now->items : 0, now->at - last.at);
	if (work == 0)
		return false;
	m->worked_at = now->at;
	m->size = MAX(m->size, now->items + now->bytes / BYTES_PER_UNIT + now->steps_total);
	if (m->spent > RESYNC_METER_PASSES * m->size)
		return false;
	m->spent += work;
	m->progress += work;
	return true;
}

uint64_t
resync_meter_seconds_left(const struct resync_meter *m)
{
	const struct resync_sample *s = &m->last;

	if (m->steps == 0 || s->steps_done >= s->steps_total)
		return 0;
	return (uint64_t)((double)(s->steps_total - s->steps_done) / m->steps) + 1;
}
