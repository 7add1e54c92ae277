/* ringctl/backup/consistent.c: see consistent.h. */
#include "ringctl/backup/consistent.h"

#include "ringctl/backup/pause.h"
#include "ringctl/backup/staging.h"
#include "ringctl/progress.h"

struct consistent {
	struct fleet *fleet;
	const struct walk *consumer;
	const char *beside;
	struct walk_moments moments;
	struct write_pause *pause; /* NULL while writes go on */
	struct staging *staging;   /* NULL: the items go straight to CONSUMER */
	uint64_t paused_ms;
};

static bool
needs_pause(struct walk_moments moments)
{
	return moments.primaries != 1 || moments.fixed != 1 || moments.has_old_peer;
}

static void
show_progress(const char *label)
{
	progress_end();
	progress_begin(label);
}

static void
prepare(void *consistent)
{
	struct consistent *c = consistent;

	if (c->pause == NULL && needs_pause(walk_probe(c->fleet)))
		c->pause = write_pause_begin(c->fleet, c->consumer->outcome);
}

static bool
fixed(void *consistent)
{
	struct consistent *c = consistent;

	if (c->pause == NULL)
		return !needs_pause(c->moments);
	if (c->moments.fixed < c->moments.primaries)
		return write_pause_begin_reading(c->pause);
	if (!write_pause_has_held(c->pause))
		return false;
	c->paused_ms += write_pause_end(&c->pause);
	return true;
}

static void
begin(void *consistent, uint64_t estimate)
{
	struct consistent *c = consistent;

	ASSERT(c->staging == NULL);
	if (c->pause == NULL && c->consumer->moments != NULL)
		*c->consumer->moments = c->moments;
	if (c->pause != NULL) {
		c->staging = staging_new(c->consumer, c->beside);
		show_progress("reading while writes wait");
		progress_expect(PROGRESS_ITEMS, estimate);
	} else if (c->consumer->begin != NULL) {
		c->consumer->begin(c->consumer->context, estimate);
	}
}

static void
visit(void *consistent, unsigned lane, const struct walk_item *item)
{
	const struct consistent *c = consistent;

	if (c->staging != NULL)
		staging_add(c->staging, lane, item->record);
	else
		c->consumer->visit(c->consumer->context, lane, item);
}

static void
end_lane(void *consistent, unsigned lane)
{
	const struct consistent *c = consistent;

	if (c->staging != NULL)
		staging_end_lane(c->staging, lane);
	else if (c->consumer->end_lane != NULL)
		c->consumer->end_lane(c->consumer->context, lane);
}

/* Writes must not wait for a node to recover. */
static void
interrupted(void *consistent, const char *trouble)
{
	struct consistent *c = consistent;

	if (c->staging != NULL)
		die(STATUS_NO_SERVER, "%s, while writes were paused; %s", trouble,
		    c->consumer->outcome);
	if (c->pause != NULL)
		c->paused_ms += write_pause_end(&c->pause);
}

static bool
restart(void *consistent)
{
	const struct consistent *c = consistent;

	ASSERT(c->staging == NULL);
	return c->consumer->restart != NULL && c->consumer->restart(c->consumer->context);
}

unsigned
walk_consistently(
    struct fleet *fleet, const struct walk *walk, const char *beside, uint64_t *paused_ms)
{
	struct consistent c = {.fleet = fleet, .consumer = walk, .beside = beside};
	const struct walk inner = {.moments = &c.moments,
	    .prepare = prepare,
	    .fixed = fixed,
	    .interrupted = interrupted,
	    .restart = restart,
	    .begin = begin,
	    .uses_high_databases = walk->uses_high_databases,
	    .visit = visit,
	    .end_lane = end_lane,
	    .context = &c,
	    .command = walk->command,
	    .fails_on_loss = walk->fails_on_loss,
	    .outcome = walk->outcome};
	unsigned interruptions = walk_cluster(fleet, &inner);

	while (c.pause != NULL && !write_pause_has_held(c.pause)) {
		progress_note("a write from before the pause has arrived late; reading again");
		staging_free(&c.staging);
		interruptions += 1 + walk_cluster(fleet, &inner);
	}
	if (c.pause != NULL) {
		ASSERT(c.staging != NULL);
		c.paused_ms += write_pause_end(&c.pause);
		show_progress(walk->command);
		staging_replay(c.staging);
		staging_free(&c.staging);
	}
	*paused_ms = c.paused_ms;
	return interruptions;
}
