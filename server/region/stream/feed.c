/* server/region/stream/feed.c: one source of one pool: its settings, and the state that it reports. */
#include <inttypes.h>
#include <stdlib.h>

#include "base/log.h"
#include "server/region/stream/follower.h"
#include "server/settings/settings.h"

/* For so long without all its ranges, a feed is just connecting: a failover takes that time. */
#define GRACE_TICKS TICKS(1000u)

/* The same if no node that has answered before has a fault. */
#define PATIENCE_TICKS TICKS(3000u)

/* ---------------------------------------------------------------- life */

static void
feed_free(struct feed *feed)
{
	places_fini(feed);
	remote_release(&feed->access);
	ring_times_fini(&feed->position.since);
	LIST_REMOVE(feed, entry);
	free(feed);
}

void
feeds_free(struct follower *f)
{
	for (struct feed *feed = LIST_FIRST(&f->feeds), *next; feed != NULL; feed = next) {
		next = LIST_NEXT(feed, entry);
		feed_free(feed);
	}
}

/* Copies the settings of FEED's pool and the name of its source. Returns the source's serial. */
static uint64_t
read_settings(struct feed *feed)
{
	struct region *r = feed->follower->region;
	const struct region_pool *pool = &r->pools[feed->source.slot];
	uint64_t serial;

	lock_take(&r->lock);
	feed->pool = pool->settings;
	memcpy(feed->name, pool->sources[feed->source.index].name, sizeof(feed->name));
	serial = load_relaxed(&pool->sources[feed->source.index].serial);
	lock_release(&r->lock);
	return serial;
}

static void
review(struct feed *feed)
{
	const uint32_t redelete = feed->pool.redelete;
	struct place *place;
	struct tap *tap;

	if (read_settings(feed) != feed->source.serial) {
		feed_free(feed);
		return;
	}
	FOR_TAPS(tap, place, feed)
		tap_review(tap, feed->pool.redelete != redelete);
}

static bool
provide(struct follower *f, unsigned slot, unsigned index)
{
	struct feed *feed;

	LIST_FOREACH(feed, &f->feeds, entry)
		if (feed->source.slot == slot && feed->source.index == index)
			return true;
	if ((feed = malloc(sizeof(*feed))) == NULL)
		return false;
	*feed = (struct feed){
	    .follower = f, .source = {.slot = slot, .index = index}, .covered_at = f->now};
	LIST_INSERT_HEAD(&f->feeds, feed, entry);
	if ((feed->source.serial = read_settings(feed)) == 0)
		feed_free(feed);
	return true;
}

bool
feeds_update(struct follower *f)
{
	for (struct feed *feed = LIST_FIRST(&f->feeds), *next; feed != NULL; feed = next) {
		next = LIST_NEXT(feed, entry);
		review(feed);
	}
	for (unsigned slot = 0; slot < QUOTA_SLOTS; slot++)
		for (unsigned i = 0; i < QUOTA_FOLLOW_MAX; i++)
			if (load_relaxed(&f->region->pools[slot].sources[i].serial) != 0 &&
			    !provide(f, slot, i))
				return false;
	return true;
}

static void
track_remote(struct feed *feed)
{
	struct remotes *remotes = feed->follower->region->remotes;

	if (remotes_version(remotes, feed->name) ==
	    (feed->access != NULL ? feed->access->version : 0))
		return;
	places_fini(feed);
	remote_release(&feed->access);
	feed->needs_login = false;
	feed->access = remotes_acquire(remotes, feed->name);
	if (feed->access != NULL && !places_init(feed)) {
		places_fini(feed);
		remote_release(&feed->access);
	}
}

static void
track_position(struct feed *feed)
{
	struct region *r = feed->follower->region;
	struct follow_position position = {0};

	if ((feed->has_position && follow_view(r, feed->source) == feed->position.view) ||
	    !follow_position(r, feed->source, &position))
		return;
	ring_times_fini(&feed->position.since);
	feed->position = position;
	feed->has_position = feed->has_changed = true;
}

/* ---------------------------------------------------------------- the state */

static uint64_t
unless_covered(const void *context UNUSED, uint64_t open, uint64_t covered)
{
	return covered == RING_TIME_NONE ? open : RING_TIME_NONE;
}

static bool
is_covered(const struct feed *feed)
{
	struct ring_times open = {0};
	const struct place *place;
	const struct tap *tap;
	bool is_whole = feed->has_position && ring_times_copy(&open, &feed->position.since);

	FOR_TAPS(tap, place, feed)
		if (is_whole && tap->is_flowing)
			is_whole =
			    ring_times_combine(&open, &open, &tap->ranges, unless_covered, NULL);
	is_whole = is_whole && ring_times_lowest(&open) == RING_TIME_NONE;
	ring_times_fini(&open);
	return is_whole;
}

/* A listed address may be that of a spare node or a sidecar, so its fault weighs least. */
enum weight { NO_FAULT, STRANGER_IS_DOWN, NODE_IS_DOWN, IS_REFUSED };

struct suspect {
	enum weight weight;
	const struct diagnosis *diagnosis;
	const struct place *place;
	const char *node_name;
};

static void
weigh(struct suspect *worst, const struct diagnosis *diagnosis, const struct place *place,
    const struct tap *tap)
{
	const bool is_node = place->member != 0 || (tap != NULL && tap->greeting.node != 0);
	enum weight weight = is_node ? NODE_IS_DOWN : STRANGER_IS_DOWN;

	if (diagnosis->state == REGION_REFUSED)
		weight = IS_REFUSED;
	if (diagnosis->cause != NULL && weight > worst->weight)
		*worst = (struct suspect){
		    weight, diagnosis, place, tap != NULL ? tap->greeting.node_name : ""};
}

/* Sets T to the diagnosis of the likeliest suspect, or to none. */
static enum weight
find_diagnosis(const struct feed *feed, struct diagnosis *t)
{
	struct suspect worst = {NO_FAULT, NULL, NULL, NULL};
	const struct place *place;
	const struct tap *tap;
	bool is_ipv6, has_name;

	LIST_FOREACH(place, &feed->places, entry) {
		weigh(&worst, &place->diagnosis, place, NULL);
		LIST_FOREACH(tap, &place->taps, entry)
			weigh(&worst, &tap->diagnosis, place, tap);
	}
	if (worst.diagnosis == NULL)
		return NO_FAULT;
	is_ipv6 = strchr(worst.place->server.host, ':') != NULL;
	has_name = worst.node_name[0] != '\0';
	diagnosis_set(t, worst.diagnosis->state, "%s%s%s%s%s:%u %s", worst.node_name,
	    has_name ? " at " : "", is_ipv6 ? "[" : "", worst.place->server.host,
	    is_ipv6 ? "]" : "", worst.place->server.port, worst.diagnosis->text);
	t->cause = worst.diagnosis->cause;
	return worst.weight;
}

static enum weight
find_fault(const struct feed *feed, struct diagnosis *t)
{
	if (feed->follower->region->server->settings->region == NULL)
		diagnosis_set(
		    t, REGION_REFUSED, "this node has no region name; start it with --region");
	else if (feed->access == NULL)
		diagnosis_set(t, REGION_REFUSED,
		    "this node has no remote %s; add --remote %s,servers=... and reload",
		    feed->name, feed->name);
	else
		return find_diagnosis(feed, t);
	return IS_REFUSED;
}

static bool
has_open_tap(const struct feed *feed)
{
	const struct place *place;
	const struct tap *tap;

	FOR_TAPS(tap, place, feed)
		if (tap->has_replied)
			return true;
	return false;
}

/* Returns the state. T, which is zeroed, gets what the log should have. */
static enum region_state
judge(const struct feed *feed, struct diagnosis *t)
{
	const uint64_t waited = feed->follower->now - feed->covered_at;
	enum weight weight;

	if (feed->has_position && ring_times_lowest(&feed->position.since) == RING_TIME_NONE)
		return REGION_STANDBY;
	weight = find_fault(feed, t);
	if (weight == IS_REFUSED && !feed->is_covered &&
	    (!feed->has_streamed || waited >= GRACE_TICKS))
		return REGION_REFUSED;
	if (weight != IS_REFUSED && !feed->is_covered && waited >= GRACE_TICKS) {
		if (weight == NODE_IS_DOWN || (weight == STRANGER_IS_DOWN && !has_open_tap(feed)))
			return REGION_DOWN;
		if (waited >= PATIENCE_TICKS && feed->has_position) {
			if (weight == NO_FAULT)
				diagnosis_set(t, REGION_DOWN,
				    "no node that has answered is the primary of some keys; check that region with ringctl status");
			return REGION_DOWN;
		}
	}
	if (weight != IS_REFUSED)
		t->cause = NULL;
	return feed->is_covered ? REGION_STREAMING : REGION_CONNECTING;
}

static void
log_once(struct feed *feed, const struct diagnosis *t)
{
	for (unsigned i = 0; i < feed->logged_count; i++)
		if (feed->logged[i] == t->cause)
			return;
	if (feed->logged_count == FEED_CAUSES)
		return;
	feed->logged[feed->logged_count++] = t->cause;
	log_warn("pool %s cannot follow region %s: %s", feed->pool.name, feed->name, t->text);
}

static int64_t
furthest_clock(const struct feed *feed)
{
	const struct place *place;
	const struct tap *tap;
	int64_t furthest = 0;

	FOR_TAPS(tap, place, feed)
		if (imaxabs(tap->clock_offset) > imaxabs(furthest))
			furthest = tap->clock_offset;
	return furthest;
}

static void
publish(struct feed *feed, enum region_state state, const char *error)
{
	struct region *r = feed->follower->region;
	struct region_source *source = &r->pools[feed->source.slot].sources[feed->source.index];
	const int64_t clock_offset = furthest_clock(feed);

	lock_take(&r->lock);
	if (load_relaxed(&source->serial) == feed->source.serial) {
		source->status.state = state;
		region_text_copy(
		    source->status.error, sizeof(source->status.error), slice_of_string(error));
		store_relaxed(&source->status.clock_offset, clock_offset);
	}
	lock_release(&r->lock);
}

static void
report(struct feed *feed)
{
	struct diagnosis diagnosis = {0};
	const enum region_state state = judge(feed, &diagnosis);

	if (state == REGION_STREAMING && !feed->has_streamed) {
		log_notice("pool %s follows region %s", feed->pool.name, feed->name);
		feed->logged_count = 0;
	}
	if (state != REGION_CONNECTING)
		feed->has_streamed = state == REGION_STREAMING;
	if (diagnosis.cause != NULL)
		log_once(feed, &diagnosis);
	publish(feed, state, state >= REGION_DOWN ? diagnosis.text : "");
}

void
feed_tick(struct feed *feed)
{
	track_remote(feed);
	track_position(feed);
	if (feed->follower->region->server->settings->region != NULL)
		places_tick(feed);
	if (feed->has_changed)
		feed->is_covered = is_covered(feed);
	feed->has_changed = false;
	if (feed->is_covered)
		feed->covered_at = feed->follower->now;
	report(feed);
}
