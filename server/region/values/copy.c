/* server/region/values/copy.c: see copy.h. All copies of a node share one rate. */
#include "server/region/values/copy.h"

#include "cluster/arcs.h"
#include "server/command/routes.h"
#include "server/flash/loads.h"
#include "server/region/follow/follow.h"
#include "server/settings/settings.h"

#define SCAN_STEPS  8u
#define STEP_EFFORT 300u

/* A paused copy continues at the next tick, so it may save up the time until then. */
#define BURST_NS (REGION_MS * 2 * REGION_TICK_MS)

/* Without --refill-rate, copies rest this many times their effort while the worker has clients. */
#define REST_FACTOR 10u
#define CLIENTS_MS  100u

static bool
visit(void *context, const struct store_key *key, const struct store_view *view)
{
	const struct copy *c = context;
	const struct slice name = slice_of(key->data, key->len);
	struct stub stub;

	if (quota_slot(c->worker->store, key) != c->slot || key_name_is_hidden(name) ||
	    ring_times_at(c->ranges, arcs_point(c->kind, name)) == RING_TIME_NONE)
		return false;
	if (store_view_is_stub(view)) {
		stub_of(&stub, key, view);
		(void)flash_peek_ahead(&stub);
	}
	return true;
}

static bool
take(void *context, const struct store_key *key)
{
	struct copy *c = context;

	parcel_pack(c->parcel, c->worker, c->slot, key, c->share);
	c->awaits_value = c->parcel->content == PARCEL_AWAITED;
	return !c->awaits_value;
}

static const struct item_scan_ops copy_ops = {.visit = visit, .take = take};

void
copy_begin(struct copy *c, uint64_t horizon)
{
	item_scan_begin(&c->scan, c->worker->store, &copy_ops, c);
	c->horizon = horizon;
	c->state = COPY_WALKS;
}

void
copy_fini(struct copy *c)
{
	if (c->share != NULL)
		command_routes(c->worker)->share->free(&c->share);
	item_scan_fini(&c->scan);
}

static struct region_stamp
stamp_of(const struct copy *c, uint64_t progress)
{
	return region_stamp_copy(progress, follow_checkpoint(c->worker->server->region, c->slot));
}

bool
copy_has_share(struct copy *c)
{
	struct worker *w = c->worker;
	uint64_t digest, node_id;

	if (w->cluster == NULL)
		return true;
	if (c->share == NULL)
		c->share = command_routes(w)->share->take(w, &digest, &node_id);
	return c->share != NULL && command_routes(w)->share->is_intact(w, c->share);
}

bool
copy_is_due(struct copy *c, uint64_t progress)
{
	const struct region_values *v = c->worker->server->region->values;
	const uint64_t base = c->state == COPY_WALKS ? stamp_of(c, progress).base : 0;

	return base != 0 && base >= c->horizon &&
	    load_relaxed(&v->copies_until) <= monotonic_ns() && copy_has_share(c);
}

/* The stamp is taken before the item is read. */
uint64_t
copy_step(struct copy *c, struct parcel *p, uint64_t progress)
{
	const uint64_t steps = c->scan.steps;

	ASSERT(c->state == COPY_WALKS);
	c->parcel = p;
	p->kind = REGION_COPY;
	p->stamp = stamp_of(c, progress);
	p->logged = REGION_NEVER;
	p->effort = STEP_EFFORT;
	if (item_scan_run(&c->scan, SCAN_STEPS) == ITEM_SCAN_DONE)
		c->state = COPY_WALKED;
	p->body.changed =
	    key_history_entry(&p->history) ? p->history.stamp.time : p->history.horizon;
	if (p->content != PARCEL_ITEM)
		parcel_empty(p, c->worker);
	return p->effort + (c->scan.steps - steps) * STEP_EFFORT;
}

static bool
has_clients(struct copy *c)
{
	const struct counters *n = &c->worker->counters;
	const uint64_t now = monotonic_ms();
	const uint64_t requests = load_relaxed(&n->get_hits) + load_relaxed(&n->get_misses) +
	    load_relaxed(&n->cmd_set) + load_relaxed(&n->cmd_touch);

	if (requests != c->requests)
		c->served_ms = now;
	c->requests = requests;
	return now - c->served_ms < CLIENTS_MS;
}

void
copy_charge(struct copy *c, uint64_t bytes, uint64_t effort)
{
	const struct server *server = c->worker->server;
	const uint64_t rate = server->settings->refill_rate, now = monotonic_ns();
	uint64_t *until = &server->region->values->copies_until;

	if (rate == 0 && !has_clients(c))
		return;
	raise_relaxed(until, now > BURST_NS ? now - BURST_NS : 0);
	(void)add_relaxed(until, rate != 0 ? bytes * REGION_SECOND / rate : effort * REST_FACTOR);
}
