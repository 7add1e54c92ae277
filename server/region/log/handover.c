/* server/region/log/handover.c: what nodes tell each other of their logs, and the wait of a planned handover.
 *
 * START (news.h) is the latest that the sender would have for a range of the receiver, by the frame's epoch.
 * LATE has a bit for each node whose log begins after what the sender's followers need. So all nodes refuse
 * a handover together, and none holds its writes in vain.
 *
 * The pools say since when the sender has made notes. Nodes install a table of pools at different moments, so
 * the replica's own start of a pool does not prove that. A process names its pools only after it has served,
 * because until then the report of its predecessor is the one that counts.
 */
#include <endian.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>
#include <xxhash.h>

#include "base/log.h"
#include "base/monotonic.h"
#include "cluster/arcs.h"
#include "cluster/changes.h"
#include "server/link/cluster.h"
#include "server/link/link.h"
#include "server/region/follow/follow.h"
#include "server/region/log/impl.h"
#include "server/region/stream/stream.h"
#include "server/settings/settings.h"

#define HANDOVER_MS 30000u /* a node counts as late for at most so long after its start has moved */

/* A report with late nodes is repeated, and counts only for a while: its sender may be down. */
#define REPEAT_MS 250u
#define LATE_MS   750u

#define REFUSED_MS 500u
#define QUIET_MS   8000u /* after so long without a handover, the next one is logged again */

#define FAILOVER_MS   5000u /* a restarted node waits so long for its failover */
#define SILENT_LEASES 2u    /* a failover takes a little more than one */

#define HEAD_WORDS 2u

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

uint64_t
region_log_signature(struct region *r, unsigned slot)
{
	struct quota_pool pools[QUOTA_SLOTS];

	copy_pools(r, pools);
	return signature_of(pools, slot);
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

/* The report of NODE_ID. A new one takes the place of the oldest, if there is no other. */
static struct log_report *
find_report(struct log_starts *s, uint64_t node_id) REQUIRES(s->lock)
{
	struct log_report *p, *oldest = s->reports;

	for (p = s->reports; p < s->reports + TOPOLOGY_NODES_MAX && p->node_id != 0; p++) {
		if (p->node_id == node_id)
			return p;
		oldest = p->epoch < oldest->epoch ? p : oldest;
	}
	p = p < s->reports + TOPOLOGY_NODES_MAX ? p : oldest;
	*p = (struct log_report){.node_id = node_id};
	return p;
}

static uint64_t
bit_of(uint64_t node_id)
{
	return UINT64_C(1) << node_id % 64;
}

/* Returns the nodes that are waited for: their logs may begin after NEED, or they lack checkpoints.
 * *OVERDUE has the others. */
static uint64_t
find_late(struct region *r, struct log_starts *s, uint64_t epoch, uint64_t need, uint64_t *overdue)
    REQUIRES(s->lock)
{
	const uint64_t now = monotonic_ms();
	uint64_t late = 0;

	*overdue = 0;
	for (unsigned i = 0; i < s->count; i++) {
		struct log_report *p =
		    s->nodes[i].node_id != 0 ? find_report(s, s->nodes[i].node_id) : NULL;

		if (p == NULL)
			continue;
		/* RULE(HANDOVER) */
		if ((need == REGION_NEVER ||
			(p->epoch == epoch && !region_is_gap(need, p->news.start))) &&
		    !follow_awaits_receipt(r, epoch, i)) {
			p->late_since = 0;
			continue;
		}
		if (p->late_since == 0)
			p->late_since = now;
		*(now - p->late_since < HANDOVER_MS && !s->is_impatient ? &late : overdue) |=
		    bit_of(p->node_id);
	}
	return late;
}

static void
tell_peers(struct worker *w, struct log_starts *s, uint64_t late) REQUIRES(s->lock)
{
	struct region *r = w->server->region;
	uint64_t words[HEAD_WORDS + 2 * QUOTA_SLOTS] = {0, htole64(late)}, latest = 0, serial;
	size_t count = 0;

	if (late != s->late_told || (late != 0 && monotonic_ms() - s->late_told_at >= REPEAT_MS)) {
		s->late_told = late;
		s->late_told_at = monotonic_ms();
		s->serial++;
	}
	serial = s->serial + region_log_starts_version(r);
	for (unsigned i = 0; i < s->count; i++) {
		struct link *l = link_to(w, i);

		if (l == NULL || !link_up(l) || link_version(l) < FRAME_VERSION_0_4 ||
		    (s->told[i].serial == serial && s->told[i].generation == link_generation(l)))
			continue;
		if (count == 0)
			count = HEAD_WORDS + describe_pools(r, words + HEAD_WORDS, &latest);
		words[0] = htole64(MAX(s->nodes[i].highest, latest));
		if (link_write(l, FRAME_REGION, NEWS_LOG_START, 0,
			slice_of((const char *)words,
			    (s->has_served ? count : HEAD_WORDS) * sizeof(words[0]))))
			s->told[i] = (struct log_told){serial, link_generation(l)};
	}
}

void
handover_tick(struct worker *w, struct log_starts *s)
{
	const uint64_t need = stream_followers_need(w->server->region);
	uint64_t overdue;

	lock_take(&s->lock);
	if (s->epoch == topology_epoch(w->cluster->topology))
		tell_peers(w, s, find_late(w->server->region, s, s->epoch, need, &overdue));
	lock_release(&s->lock);
}

bool
handover_on_report(struct link *l, const struct frame *frame)
{
	struct region *r = link_worker(l)->server->region;
	struct log_news news;
	struct log_starts *s;
	struct log_report *p;

	if (!log_news_read(frame->body, &news))
		return false;
	/* The sender may have got the table of pools first. */
	if ((s = log_starts_make(r)) == NULL)
		return true;
	lock_take(&s->lock);
	p = find_report(s, link_node_id(l));
	if (news.start != p->news.start)
		p->late_since = 0;
	if (news.pools > 0)
		p->news = news;
	p->news.start = news.start;
	p->news.late = news.late;
	p->epoch = frame->epoch;
	p->heard_at = monotonic_ms();
	lock_release(&s->lock);
	return true;
}

uint64_t
handover_pool_start(struct log_starts *s, uint64_t node_id, uint64_t signature)
{
	const struct log_report *p = find_report(s, node_id);

	for (unsigned i = 0; i < p->news.pools; i++)
		if (p->news.signatures[i] == signature)
			return p->news.pool_starts[i];
	return REGION_NEVER;
}

void
handover_take_from(struct region *r, struct log_starts *s, uint64_t node_id)
{
	const uint64_t from_now = region_log_start(region_now(&r->clock));
	struct quota_pool pools[QUOTA_SLOTS];

	copy_pools(r, pools);
	for (unsigned slot = 0; slot < QUOTA_SLOTS; slot++) {
		const uint64_t start = handover_pool_start(s, node_id, signature_of(pools, slot));

		log_raise_start(r, slot, MIN(start, from_now));
	}
}

/* ---------------------------------------------------------------- the wait */

/* By the index of a primary: its late nodes. */
struct lateness {
	uint64_t late[TOPOLOGY_NODES_MAX];
	uint64_t overdue; /* of this node */
	unsigned self;
};

/* False if no node is late or overdue. */
static bool
gather_lateness(struct region *r, struct lateness *l)
{
	struct log_starts *s = r != NULL ? load_acquire(&r->log->starts) : NULL;
	const struct topology *t;
	uint64_t need, any = 0;

	if (s == NULL || !load_acquire(&r->is_used))
		return false;
	t = r->server->cluster->topology;
	need = stream_followers_need(r);
	l->overdue = 0;
	l->self = TOPOLOGY_NODES_MAX;
	lock_take(&s->lock);
	for (unsigned i = 0; i < topology_count(t); i++) {
		const uint64_t id = topology_node(t, i)->id;

		if (id == r->server->cluster->node_id) {
			l->self = i;
			l->late[i] = find_late(r, s, topology_epoch(t), need, &l->overdue);
		} else {
			const struct log_report *p = find_report(s, id);

			l->late[i] = monotonic_ms() - p->heard_at < LATE_MS ? p->news.late : 0;
		}
		any |= l->late[i];
	}
	lock_release(&s->lock);
	return (any | l->overdue) != 0;
}

/* A failover can include the failback of a node that has the only copies of some keys. That must not wait. */
static bool
may_be_failover(const struct topology *t, const struct topology *next)
{
	bool loses = false, gains = false;

	for (unsigned i = 0, j; i < topology_count(t); i++) {
		if (!topology_find_id(next, topology_node(t, i)->id, &j))
			continue;
		loses |= topology_node(t, i)->eligible && !topology_node(next, j)->eligible;
		gains |= !topology_node(t, i)->eligible && topology_node(next, j)->eligible;
	}
	return loses && gains;
}

static void
note_verdict(struct log_starts *s, struct slice heir, bool waits)
{
	const uint64_t now = monotonic_ms();
	uint64_t *last = waits ? &s->refused_at : &s->given_up_at;
	bool is_news;

	lock_take(&s->lock);
	is_news = *last == 0 || now - *last >= QUIET_MS;
	*last = now;
	lock_release(&s->lock);
	if (is_news && waits)
		log_info(
		    "delaying the handover to %.*s until it can continue the streams between regions without a gap",
		    (int)heir.len, heir.ptr);
	else if (is_news)
		log_warn(
		    "handing keys over to %.*s, although it cannot continue the streams between regions yet; a follower may have a gap",
		    (int)heir.len, heir.ptr);
}

static bool
delays(struct region *r, const struct lateness *l, const struct topology *next)
{
	const struct topology *t = r->server->cluster->topology;
	struct arcs arcs = arcs_of(t, next);
	struct slice overdue = {0};

	if (may_be_failover(t, next))
		return false;
	while (arcs_next(&arcs)) {
		uint16_t primary, heir;
		uint64_t id;

		if (topology_holders(t, (uint32_t)arcs.begin, &primary, 1) == 0 ||
		    topology_holders(next, (uint32_t)arcs.begin, &heir, 1) == 0 ||
		    (id = topology_node(next, heir)->id) == topology_node(t, primary)->id)
			continue;
		if (l->late[primary] & bit_of(id)) {
			note_verdict(r->log->starts, topology_node_name(next, heir), true);
			return true;
		}
		if (primary == l->self && (l->overdue & bit_of(id)))
			overdue = topology_node_name(next, heir);
	}
	if (overdue.len > 0)
		note_verdict(r->log->starts, overdue, false);
	return false;
}

bool
region_delays_handover(struct region *r, const struct topology *next)
{
	struct lateness l;

	return gather_lateness(r, &l) && delays(r, &l, next);
}

bool
region_delays_request(struct region *r, bool wants_keys)
{
	struct topology *next;
	struct lateness l;
	bool waits;

	if (!gather_lateness(r, &l) || l.self == TOPOLOGY_NODES_MAX ||
	    topology_with_mark(&next, r->server->cluster->topology, l.self, wants_keys) !=
		TOPOLOGY_OK)
		return false;
	waits = delays(r, &l, next);
	topology_free(&next);
	return waits;
}

void
region_stop_delaying(struct region *r)
{
	struct log_starts *s = r != NULL ? load_acquire(&r->log->starts) : NULL;

	if (s == NULL)
		return;
	lock_take(&s->lock);
	s->is_impatient = true;
	lock_release(&s->lock);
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

/* ---------------------------------------------------------------- a quick restart */

/* False if a range has no replica, or a peer has not served or may have missed writes. A failover could then drop
 * items that only this node's files have. A peer that has not reported yet is no obstacle. */
static bool
replicas_may_take_over(const struct cluster *cl, struct log_starts *s) REQUIRES(s->lock)
{
	const struct topology *t = cl->topology;
	bool away[TOPOLOGY_NODES_MAX];
	unsigned self;

	if (topology_is_durable(t) || !topology_find_id(t, cl->node_id, &self) ||
	    !topology_node(t, self)->eligible)
		return false;
	for (unsigned i = 0; i < topology_count(t); i++) {
		const struct topology_node *node = topology_node(t, i);
		const struct log_report *p;

		away[i] = !node->eligible;
		if (i == self || away[i] || node->witness)
			continue;
		p = find_report(s, node->id);
		if (p->epoch == topology_epoch(t) &&
		    (p->news.pools == 0 || p->news.start >= START_PENDING))
			return false;
	}
	return !changes_need(t, self, away);
}

/* Voters that wait for this node's files must not give up first. */
static uint64_t
failover_wait_ms(const struct settings *s)
{
	return s->recover_wait > 0 ? MIN(FAILOVER_MS, s->recover_wait * 1000 / 2) : FAILOVER_MS;
}

void
region_stay_silent(struct region *r, uint64_t lease)
{
	const struct cluster *cl = r->server->cluster;
	const uint64_t wait = SILENT_LEASES * lease;
	const struct timespec pause = {
	    (time_t)(wait / REGION_SECOND), (long)(wait % REGION_SECOND)};
	unsigned self;

	if (cl == NULL || !load_acquire(&r->is_used) || !topology_is_durable(cl->topology) ||
	    !topology_find_id(cl->topology, cl->node_id, &self) ||
	    !topology_node(cl->topology, self)->eligible)
		return;
	log_info("waiting %llu ms, so that the replicas can continue the streams between regions",
	    (unsigned long long)(wait / REGION_MS));
	(void)nanosleep(&pause, NULL);
}

bool
region_awaits_failover(struct region *r)
{
	struct log_starts *s = r != NULL ? load_acquire(&r->log->starts) : NULL;
	const uint64_t now = monotonic_ms();
	bool waits;

	if (s == NULL || !load_acquire(&r->is_used))
		return false;
	lock_take(&s->lock);
	if (s->failover_end == 0)
		s->failover_end = now + failover_wait_ms(r->server->settings);
	waits = now < s->failover_end && !s->has_served &&
	    replicas_may_take_over(r->server->cluster, s);
	if (!waits)
		s->failover_end = now;
	lock_release(&s->lock);
	return waits;
}
