/* server/region/follow/copies.c: which ranges of a pool with share=values have yet to be copied.
 *
 * A range stays in followed_source.uncopied until a copy has ended that began after the last request.
 * So whichever inflow has the range next repeats an interrupted copy.
 */
#include "server/region/follow/state.h"

static void
publish(struct followed_source *source)
{
	store_relaxed(
	    &source->status->is_copying, ring_times_lowest(&source->uncopied) != RING_TIME_NONE);
}

static uint64_t
wanted_at(const void *now, uint64_t wanted, uint64_t range)
{
	return range != RING_TIME_NONE ? *(const uint64_t *)now : wanted;
}

void
copies_want(struct region_follow *f, const struct followed_pool *pool,
    struct followed_source *source, const struct ring_times *ranges)
{
	uint64_t now;

	if (pool->settings.share != QUOTA_SHARE_VALUES)
		return;
	now = region_now(&f->region->clock);
	(void)ring_times_combine(&source->uncopied, &source->uncopied, ranges, wanted_at, &now);
	(void)ring_times_combine(
	    &source->uncopied, &source->uncopied, &f->owned, ring_time_within, NULL);
	publish(source);
}

uint64_t
copies_wanted(const struct followed_source *source, const struct ring_times *ranges)
{
	struct ring_times part = {0};
	uint64_t wanted;

	if (source->gap != 0 || ring_times_lowest(&source->uncopied) == RING_TIME_NONE)
		return 0;
	(void)ring_times_combine(&part, &source->uncopied, ranges, ring_time_within, NULL);
	wanted = ring_times_highest(&part);
	ring_times_fini(&part);
	return wanted != RING_TIME_NONE ? wanted : 0;
}

static uint64_t
unless_copied(const void *copied, uint64_t wanted, uint64_t range)
{
	return range != RING_TIME_NONE && wanted <= *(const uint64_t *)copied ? RING_TIME_NONE
									      : wanted;
}

void
copies_end(struct followed_source *source, const struct ring_times *ranges, uint64_t wanted)
{
	if (ring_times_lowest(&source->uncopied) == RING_TIME_NONE)
		return;
	(void)ring_times_combine(
	    &source->uncopied, &source->uncopied, ranges, unless_copied, &wanted);
	if (ring_times_lowest(&source->uncopied) == RING_TIME_NONE)
		(void)add_relaxed(&source->status->copies, 1);
	publish(source);
}

/* ---------------------------------------------------------------- `regions copy` */

static const char *
copy_pool(struct region *r, struct slice name)
{
	struct region_follow *f = r->follow;
	const char *reply = "OK\r\n";
	struct followed_pool *pool;
	unsigned slot;

	if (!region_pool_find(r, name, &slot))
		return "CLIENT_ERROR no such shared pool\r\n";
	pool = &f->pools[slot];
	lock_take(&f->lock);
	if (pool->settings.follows == 0)
		reply = "CLIENT_ERROR the pool follows no region\r\n";
	else if (pool->settings.share != QUOTA_SHARE_VALUES)
		reply = "CLIENT_ERROR only a pool with share=values can be copied\r\n";
	FOR_EACH_SOURCE(source, pool) {
		copies_want(f, pool, source, &f->owned);
	}
	lock_release(&f->lock);
	return reply;
}

void
follow_copy_command(struct conn *c, const struct command *cmd)
{
	outq_append_slice(&c->out, &c->worker->source,
	    slice_of_string(copy_pool(c->worker->server->region, cmd->admin.words[0])));
}
