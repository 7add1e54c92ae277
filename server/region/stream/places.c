/* server/region/stream/places.c: where the nodes of a source are.
 *
 * The addresses of --remote may be those of proxies or of a NAT, and then the members' own ones may
 * not work. So a member is called at its own address only if no listed one has last led to it.
 */
#include <stdlib.h>

#include "server/region/stream/follower.h"

#define LOOKUP_TICKS TICKS(1000u)
#define IDLE_TICKS   TICKS(10000u) /* added to that while no range is missing */
#define MEMBER_TICKS TICKS(2000u)  /* for which the listed addresses may look for a member */
#define PLACES_MAX   (REMOTE_SERVERS_MAX + 2 * TOPOLOGY_NODES_MAX)

/* ---------------------------------------------------------------- life */

static struct place *
place_new(struct feed *feed, const char *host, uint16_t port, const char *listed_name)
{
	struct place *place = malloc(sizeof(*place));

	if (place == NULL)
		return NULL;
	*place = (struct place){.feed = feed, .server.port = port, .listed_name = listed_name};
	region_text_copy(place->server.host, sizeof(place->server.host), slice_of_string(host));
	LIST_INSERT_HEAD(&feed->places, place, entry);
	return place;
}

static void
place_leave(struct place *place)
{
	for (struct tap *tap = LIST_FIRST(&place->taps), *next; tap != NULL; tap = next) {
		next = LIST_NEXT(tap, entry);
		tap_free(&tap);
	}
	resolve_cancel(&place->resolve);
	place->diagnosis.cause = NULL;
}

static void
place_free(struct place *place)
{
	place_leave(place);
	LIST_REMOVE(place, entry);
	free(place);
}

bool
places_init(struct feed *feed)
{
	const struct remote *remote = &feed->access->remote;

	for (unsigned i = remote->server_count; i-- > 0;)
		if (place_new(feed, remote->servers[i].host, remote->servers[i].port,
			remote->servers[i].host) == NULL)
			return false;
	return true;
}

void
places_fini(struct feed *feed)
{
	for (struct place *place = LIST_FIRST(&feed->places), *next; place != NULL; place = next) {
		next = LIST_NEXT(place, entry);
		place_free(place);
	}
}

static unsigned
count_taps(const struct place *place, enum tap_phase phase)
{
	const struct tap *tap;
	unsigned count = 0;

	LIST_FOREACH(tap, &place->taps, entry)
		count += tap->phase == phase;
	return count;
}

/* ---------------------------------------------------------------- addresses */

static bool
is_same_address(const struct resolved_address *a, const struct resolved_address *b)
{
	return a->len == b->len && memcmp(&a->address, &b->address, a->len) == 0;
}

static bool
is_in_list(const struct address_list *list, const struct resolved_address *address)
{
	for (uint32_t i = 0; i < list->count; i++)
		if (is_same_address(&list->at[i], address))
			return true;
	return false;
}

static bool
has_tap(const struct place *place, const struct resolved_address *address)
{
	const struct tap *tap;

	LIST_FOREACH(tap, &place->taps, entry)
		if (is_same_address(&tap->address, address))
			return true;
	return false;
}

/* If the name server fails, the known addresses stay. */
static void
on_addresses(void *context, const struct address_list *list)
{
	struct place *place = context;

	place->resolve = NULL;
	for (struct tap *tap = LIST_FIRST(&place->taps), *next; tap != NULL && list->count > 0;
	     tap = next) {
		next = LIST_NEXT(tap, entry);
		if (tap->phase <= TAP_DUPLICATE && !is_in_list(list, &tap->address))
			tap_free(&tap);
	}
	for (uint32_t i = 0; i < list->count; i++)
		if (!has_tap(place, &list->at[i]))
			(void)tap_new(place, &list->at[i]);
	if (LIST_EMPTY(&place->taps))
		diagnosis_set(&place->diagnosis, REGION_DOWN,
		    "cannot be resolved; check the host name and DNS");
	else
		place->diagnosis.cause = NULL;
}

static void
look_up(struct place *place)
{
	const struct follower *f = place->feed->follower;
	struct address_list list;

	place->due_at = f->now + LOOKUP_TICKS;
	resolve_numeric(place->server.host, place->server.port, &list);
	if (list.count > 0)
		on_addresses(place, &list);
	else
		place->resolve = resolve_start(
		    f->base, place->server.host, place->server.port, on_addresses, place);
}

/* ---------------------------------------------------------------- members */

static bool
is_reached_by_list(const struct feed *feed, uint64_t member)
{
	const struct place *place;
	const struct tap *tap;

	LIST_FOREACH(place, &feed->places, entry) {
		if (place->member != 0)
			continue;
		LIST_FOREACH(tap, &place->taps, entry)
			if (tap->greeting.node == member)
				return true;
	}
	return false;
}

/* Whether every listed address has led to a node, so that none can lead to a further one. */
static bool
is_list_exhausted(const struct feed *feed)
{
	const struct place *place;

	LIST_FOREACH(place, &feed->places, entry)
		if (place->member == 0 &&
		    (LIST_EMPTY(&place->taps) ||
			count_taps(place, TAP_CLOSED) + count_taps(place, TAP_ASKING) +
				count_taps(place, TAP_ACCEPTED) >
			    0))
			return false;
	return true;
}

static void
meet(const struct tap *tap, const struct region_member *member)
{
	struct feed *feed = tap->feed;
	struct place *place;
	unsigned count = 0;

	LIST_FOREACH(place, &feed->places, entry) {
		if (place->member == member->id && place->server.port == member->port &&
		    strcmp(place->server.host, member->host) == 0) {
			place->is_known = true;
			return;
		}
		count++;
	}
	if (count >= PLACES_MAX ||
	    (place = place_new(feed, member->host, member->port, tap->place->listed_name)) == NULL)
		return;
	place->member = member->id;
	place->is_known = true;
	place->due_at = feed->follower->now + MEMBER_TICKS;
}

static bool
has_latest_epoch(const struct tap *tap)
{
	const struct place *place;
	const struct tap *other;

	FOR_TAPS(other, place, tap->feed)
		if (other->phase == TAP_GREETED && other->greeting.epoch > tap->greeting.epoch)
			return false;
	return true;
}

void
places_learn(const struct tap *tap, struct slice members)
{
	struct region_member member;
	struct place *place, *next;

	LIST_FOREACH(place, &tap->feed->places, entry)
		place->is_known = place->member == 0;
	while (region_member_take(&members, &member))
		meet(tap, &member);
	if (!has_latest_epoch(tap))
		return;
	for (place = LIST_FIRST(&tap->feed->places); place != NULL; place = next) {
		next = LIST_NEXT(place, entry);
		if (!place->is_known && count_taps(place, TAP_GREETED) == 0)
			place_free(place);
	}
}

/* ---------------------------------------------------------------- the tick */

static bool
wants_addresses(const struct place *place, bool is_urgent)
{
	const uint64_t now = place->feed->follower->now;

	if (LIST_EMPTY(&place->taps) && place->diagnosis.cause == NULL)
		return is_urgent || now >= place->due_at;
	if (!place->feed->is_covered)
		return now >= place->due_at;
	return (LIST_EMPTY(&place->taps) || count_taps(place, TAP_CLOSED) > 0) &&
	    now >= place->due_at + IDLE_TICKS;
}

static void
place_tick(struct place *place, bool is_urgent)
{
	const struct feed *feed = place->feed;
	const uint64_t now = feed->follower->now;
	struct tap *tap;

	if (place->member != 0 && is_reached_by_list(feed, place->member)) {
		place_leave(place);
		place->due_at = now + MEMBER_TICKS;
		return;
	}
	if (place->resolve == NULL && wants_addresses(place, is_urgent))
		look_up(place);
	LIST_FOREACH(tap, &place->taps, entry)
		tap_tick(tap);
}

void
places_tick(struct feed *feed)
{
	const bool is_urgent = is_list_exhausted(feed);
	struct place *place;

	LIST_FOREACH(place, &feed->places, entry)
		place_tick(place, is_urgent);
}
