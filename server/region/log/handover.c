/* server/region/log/handover.c: what nodes tell each other of their logs, and the wait of a planned handover.
 *
 *	NEWS_LOG_START:  [start 8] and for each shared pool [signature 8][start 8]       little endian
 *
 * The first START is the latest that the sender would have for a range of the receiver, by the frame's epoch.
 * The pools say since when the sender has made notes. Nodes install a table of pools at different moments, so
 * the replica's own start of a pool does not prove that. A process names its pools only after it has served,
 * because until then the report of its predecessor is the one that counts.
 */
#include <endian.h>
#include <string.h>
#include <sys/param.h>
#include <xxhash.h>

#include "base/log.h"
#include "base/monotonic.h"
#include "cluster/agreement/map.h"
#include "cluster/arcs.h"
#include "server/link/cluster.h"
#include "server/link/link.h"
#include "server/region/log/impl.h"
#include "server/region/stream/stream.h"

/* The keeper repeats its request every 20 ms. After this pause it is for another handover. */
#define REQUEST_PAUSE_MS 5000u
#define REFUSED_MS       500u

/* ---------------------------------------------------------------- reports */

/* Equal on nodes that share the pool in SLOT in the same way, with the same keys. */
static uint64_t
signature_of(const struct quota_pool *pools, unsigned slot)
{
	const struct quota_pool *pool = &pools[slot];
	uint64_t sum = XXH3_64bits_withSeed(pool->name, strlen(pool->name), pool->share);

	for (const struct quota_pool *p = pools; p < pools + QUOTA_SLOTS; p++)
		if (p->name[0] != '\0' && p->prefix_len >= pool->prefix_len &&
		    memcmp(p->prefix, pool->prefix, pool->prefix_len) == 0)
			sum += XXH3_64bits(p->prefix, p->prefix_len);
	return sum;
}

static void
copy_pools(struct region *r, struct quota_pool pools[QUOTA_SLOTS])
{
	for (unsigned slot = 0; slot < QUOTA_SLOTS; slot++)
		(void)region_pool_settings(r, slot, &pools[slot]);
}

/* Writes the signatures and starts of the pools, and returns the number of words. Raises *LATEST to the starts. */
static size_t
describe_pools(struct region *r, uint64_t *words, uint64_t *latest)
{
	struct quota_pool pools[QUOTA_SLOTS];
	size_t count = 0;

	copy_pools(r, pools);
	for (unsigned slot = 0; slot < QUOTA_SLOTS; slot++) {
		const uint64_t start = load_relaxed(&r->log->pool_starts[slot]);

		*latest = MAX(*latest, start);
		if (start == 0 || start == REGION_NEVER)
			continue;
		words[count++] = htole64(signature_of(pools, slot));
		words[count++] = htole64(start);
	}
	return count;
}

static void
tell_peers(struct worker *w, struct log_starts *s) REQUIRES(s->lock)
{
	struct region *r = w->server->region;
	const uint64_t serial = s->serial + region_log_starts_version(r);
	uint64_t words[1 + 2 * QUOTA_SLOTS], latest = 0;
	size_t count = 0;

	for (unsigned i = 0; i < s->count; i++) {
		struct link *l = link_to(w, i);

		if (l == NULL || !link_up(l) || link_version(l) < FRAME_VERSION_0_4 ||
		    (s->told[i].serial == serial && s->told[i].generation == link_generation(l)))
			continue;
		if (count == 0)
			count = 1 + describe_pools(r, words + 1, &latest);
		words[0] = htole64(MAX(s->nodes[i].highest, latest));
		if (link_write(l, FRAME_REGION, NEWS_LOG_START, 0,
			slice_of(
			    (const char *)words, (s->has_served ? count : 1) * sizeof(words[0]))))
			s->told[i] = (struct log_told){serial, link_generation(l)};
	}
}

void
handover_tick(struct worker *w, struct log_starts *s)
{
	lock_take(&s->lock);
	if (s->epoch == topology_epoch(w->cluster->topology))
		tell_peers(w, s);
	lock_release(&s->lock);
}

/* The report of NODE_ID, or else the oldest one. */
static struct log_report *
find_report(struct log_starts *s, uint64_t node_id) REQUIRES(s->lock)
{
	struct log_report *oldest = s->reports;

	for (struct log_report *p = s->reports; p < s->reports + TOPOLOGY_NODES_MAX; p++) {
		if (p->node_id == node_id || p->node_id == 0)
			return p;
		oldest = p->epoch < oldest->epoch ? p : oldest;
	}
	return oldest;
}

bool
handover_on_report(struct link *l, const struct frame *frame)
{
	struct region *r = link_worker(l)->server->region;
	const size_t pools = frame->body.len / 16;
	struct slice body = frame->body;
	struct log_starts *s;
	struct log_report *p;

	if (body.len % 16 != 8 || pools > QUOTA_SLOTS)
		return false;
	/* The sender may have got the table of pools first. */
	if ((s = log_starts_make(r)) == NULL)
		return true;
	lock_take(&s->lock);
	if ((p = find_report(s, link_node_id(l)))->node_id != link_node_id(l))
		*p = (struct log_report){.node_id = link_node_id(l)};
	p->epoch = frame->epoch;
	(void)slice_take_u64(&body, &p->start);
	for (unsigned i = 0; i < pools; i++) {
		(void)slice_take_u64(&body, &p->signatures[i]);
		(void)slice_take_u64(&body, &p->pool_starts[i]);
		p->pools = i + 1;
	}
	lock_release(&s->lock);
	return true;
}

void
handover_take_from(struct region *r, struct log_starts *s, uint64_t node_id)
{
	const struct log_report *p = find_report(s, node_id);
	const uint64_t from_now = region_log_start(region_now(&r->clock));
	struct quota_pool pools[QUOTA_SLOTS];

	copy_pools(r, pools);
	for (unsigned slot = 0; slot < QUOTA_SLOTS; slot++) {
		uint64_t own = load_relaxed(&r->log->pool_starts[slot]), start = from_now;

		for (unsigned i = 0; p->node_id == node_id && i < p->pools; i++)
			if (p->signatures[i] == signature_of(pools, slot))
				start = MIN(start, p->pool_starts[i]);
		if (own != 0 && own < start &&
		    __atomic_compare_exchange_n(&r->log->pool_starts[slot], &own, start, false,
			__ATOMIC_RELAXED, __ATOMIC_RELAXED))
			(void)__atomic_add_fetch(&r->log->starts_version, 1, __ATOMIC_RELEASE);
	}
}

/* ---------------------------------------------------------------- the wait */

/* Finds a node that gets ranges of this one by NEXT, and whose log begins after NEED. Waiting would not help
 * one that is no replica yet. */
static bool
find_late_heir(const struct cluster *cl, struct log_starts *s, const struct topology *next,
    uint64_t need, uint16_t *heir) REQUIRES(s->lock)
{
	struct arcs arcs = arcs_of(cl->topology, next);

	while (arcs_next(&arcs)) {
		const uint32_t point = (uint32_t)arcs.begin;
		const struct log_report *p;
		unsigned primary;
		uint64_t id;

		if (!cluster_owns(cl, cl->topology, point) ||
		    topology_holders(next, point, heir, 1) == 0 ||
		    (id = topology_node(next, *heir)->id) == cl->node_id ||
		    !map_holds(cl->topology, point, id, &primary))
			continue;
		p = find_report(s, id);
		/* RULE(HANDOVER) */
		if (p->node_id != id || p->epoch != topology_epoch(cl->topology) ||
		    region_is_gap(need, p->start))
			return true;
	}
	return false;
}

static bool
keeps_waiting(struct log_starts *s, uint64_t epoch, struct slice heir, unsigned patience_ms)
    REQUIRES(s->lock)
{
	const uint64_t now = monotonic_ms();

	if (s->wait_epoch != epoch || now - s->asked_at > REQUEST_PAUSE_MS) {
		log_info(
		    "delaying the handover to %.*s until other regions have read the changes that it lacks",
		    (int)heir.len, heir.ptr);
		s->wait_epoch = epoch;
		s->wait_since = now;
		s->has_given_up = false;
	}
	s->asked_at = now;
	if (now - s->wait_since < patience_ms) {
		s->refused_at = now;
		return true;
	}
	if (!s->has_given_up)
		log_warn(
		    "handing keys over to %.*s, although another region is still behind after %u s; that region will have a gap",
		    (int)heir.len, heir.ptr, patience_ms / 1000);
	s->has_given_up = true;
	return false;
}

bool
region_delays_handover(struct region *r, const struct topology *next, unsigned patience_ms)
{
	struct log_starts *s = r != NULL ? load_acquire(&r->log->starts) : NULL;
	uint64_t need;
	uint16_t heir;
	bool delays;

	if (s == NULL)
		return false;
	need = stream_followers_need(r);
	lock_take(&s->lock);
	delays = need != REGION_NEVER && find_late_heir(r->server->cluster, s, next, need, &heir) &&
	    keeps_waiting(s, topology_epoch(next), topology_node_name(next, heir), patience_ms);
	lock_release(&s->lock);
	return delays;
}

bool
region_handover_waits(struct region *r)
{
	struct log_starts *s = r != NULL ? load_acquire(&r->log->starts) : NULL;
	bool waits;

	if (s == NULL)
		return false;
	lock_take(&s->lock);
	waits = s->refused_at != 0 && monotonic_ms() - s->refused_at < REFUSED_MS;
	lock_release(&s->lock);
	return waits;
}
