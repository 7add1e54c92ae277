/* t/agreement/search_item.c: see search_item.h. */
#include "t/agreement/search_item.h"

#include "cluster/agreement/lease.h"
#include "cluster/agreement/rules.h"
#include "cluster/agreement/serve.h"

void
item_mark(struct item *item, unsigned x, unsigned epoch)
{
	item->marks[epoch] = (uint8_t)(item->versions[x] + 1);
}

bool
item_is_marked(const struct item *item, unsigned x, unsigned epoch)
{
	return item->marks[epoch] != 0 && item->versions[x] + 1 >= item->marks[epoch];
}

/* The epoch by which the node X goes, from 0 on. */
static unsigned
epoch_at(const struct item_view *v, unsigned x)
{
	return (unsigned)map_epoch(v->by_node[x].map) - 1;
}

/* What the node X may answer, as long as its lease lasts. */
static enum serve_role
role_of(const struct item_view *v, const struct item *item, unsigned x)
{
	const struct item_node *node = &v->by_node[x];
	struct serve_view view = {.votes = true, .given = node->released != NULL};

	if (node->map == NULL)
		return SERVE_NOTHING;
	view.topology = node->map->topology;
	view.next = view.given ? node->released->topology : NULL;
	view.node = topology_node(view.topology, x)->id;
	return serve_role(&view, points[0], item_is_marked(item, x, epoch_at(v, x)));
}

static bool
may_send(const struct item_view *v, unsigned x, unsigned began)
{
	unsigned epoch = epoch_at(v, x);

	return serve_may_send(RULE(SAME_EPOCH) ? began : epoch, epoch, v->by_node[x].until, NOW);
}

/* ---------------------------------------------------------------- writes */

/* The owner writes. It had a lease when its turn began, which may be over. */
static void
step_write(const struct item_view *v, const struct item *item, unsigned x)
{
	unsigned begin = 4 * epoch_at(v, x), version = item->versions[x] + 1u;
	struct item next = *item;

	if (version <= begin)
		version = begin + 1;
	if (role_of(v, item, x) != SERVE_ALL || !v->by_node[x].had_lease ||
	    version > begin + v->writes)
		return;
	next.versions[x] = (uint8_t)version;
	next.sent |= (uint16_t)(1u << version);
	for (unsigned i = item->versions[x] + 1u; i < version; i++)
		next.lost |= (uint16_t)(1u << i);
	v->next(v->state, &next, "node # writes version #", x, version);
}

static void
step_receive(const struct item_view *v, const struct item *item, unsigned x)
{
	for (unsigned i = 1; i < VERSIONS; i++) {
		struct item next = *item;

		if (!(item->sent >> i & 1))
			continue;
		next.acked[x] |= (uint16_t)(1u << i);
		if (i > item->versions[x])
			next.versions[x] = (uint8_t)i;
		v->next(v->state, &next, "node # receives version #", x, i);
	}
}

/* Whether a client that waits for copies of VERSION at X is still there. */
static bool
waits(const struct item_view *v, unsigned x, unsigned version)
{
	bool waits = map_roles(v->by_epoch[version / 4], points[0]).owner == x;

	for (unsigned e = version / 4; waits && e < epoch_at(v, x); e++)
		waits =
		    serve_waits(v->by_epoch[e]->topology, v->by_epoch[e + 1]->topology, points[0]);
	return waits;
}

/* How many replicas count for VERSION at the primary by MAP. */
static unsigned
copies_of(const struct map *map, const struct item *item, unsigned version)
{
	uint16_t holders[TOPOLOGY_HOLDERS_MAX];
	struct serve_copy copies[TOPOLOGY_HOLDERS_MAX];
	unsigned n = topology_holders(map->topology, points[0], holders, TOPOLOGY_HOLDERS_MAX);
	unsigned count = 0;

	for (unsigned i = 1; i < n; i++)
		if (topology_node(map->topology, holders[i])->eligible)
			copies[count++] =
			    (struct serve_copy){.has = item->acked[holders[i]] >> version & 1};
	return serve_copies(copies, count);
}

static const char *
step_acknowledge(const struct item_view *v, const struct item *item, unsigned x)
{
	const struct item_node *node = &v->by_node[x];

	if (role_of(v, item, x) != SERVE_ALL ||
	    !(may_send(v, x, epoch_at(v, x)) || (!RULE(LOOK_WAITS) && node->had_lease)))
		return NULL;
	for (unsigned i = item->acknowledged + 1u; i <= item->versions[x]; i++) {
		struct item next = *item;

		if (!waits(v, x, i) || copies_of(node->map, item, i) == 0)
			continue;
		if (item->lost >> i & 1)
			return "a write is acknowledged that is lost";
		next.acknowledged = (uint8_t)i;
		v->next(v->state, &next, "node # acknowledges version #, which is on a copy", x, i);
	}
	return NULL;
}

/* ---------------------------------------------------------------- reads */

static void
begin_read(const struct item_view *v, const struct item *item)
{
	for (unsigned x = 0; x < v->nodes; x++) {
		struct item next = *item;

		if (v->by_node[x].map == NULL)
			continue;
		next.read = (struct item_read){.node = (uint8_t)(x + 1),
		    .asked = (uint8_t)(item->acknowledged + 1),
		    .epoch = (uint8_t)epoch_at(v, x)};
		v->next(v->state, &next, "a client asks node #", x, 0);
		if (RULE(LOOK_LAST) || role_of(v, item, x) == SERVE_NOTHING ||
		    !may_send(v, x, next.read.epoch))
			continue;
		next.read.asked = 0;
		next.read.looked = true;
		v->next(v->state, &next, "node # looks at its lease, then for requests", x, 0);
	}
}

static const char *
step_read(const struct item_view *v, const struct item *item)
{
	const struct item_read *r = &item->read;
	unsigned x = r->node - 1u;
	struct item next = *item;

	if (r->node == 0) {
		begin_read(v, item);
		return NULL;
	}
	if (r->found != 0 && r->looked && r->found < r->asked)
		return "a read is answered with an older value";
	if (r->asked == 0) {
		next.read.asked = (uint8_t)(item->acknowledged + 1);
		v->next(v->state, &next, "a client asks node #", x, 0);
		return NULL;
	}
	if (r->found == 0 && role_of(v, item, x) != SERVE_NOTHING) {
		next.read.found = (uint8_t)(item->versions[x] + 1);
		v->next(v->state, &next, "node # finds version #", x, item->versions[x]);
	}
	if (r->found != 0 && !r->looked && v->by_node[x].map != NULL && may_send(v, x, r->epoch)) {
		next.read.looked = true;
		v->next(v->state, &next, "node # looks at its lease", x, 0);
	}
	next.read = (struct item_read){0};
	v->next(v->state, &next, "that read is over", 0, 0);
	return NULL;
}

const char *
step_item(const struct item_view *v, const struct item *item)
{
	const char *wrong = NULL;

	for (unsigned x = 0; wrong == NULL && x < v->nodes; x++) {
		step_receive(v, item, x);
		if (v->by_node[x].map == NULL)
			continue;
		if (role_of(v, item, x) == SERVE_ALL && v->by_node[x].until > NOW &&
		    item->versions[x] < item->acknowledged)
			return "an owner lacks a write that was on a copy";
		step_write(v, item, x);
		wrong = step_acknowledge(v, item, x);
	}
	return wrong == NULL ? step_read(v, item) : wrong;
}
