/* t/agreement/search_source.c: the source rule (cluster/agreement/source.h) in every order of events.
 *
 * Three nodes hold one key, and the first eligible node is its primary. Clients set and delete the
 * key. Items expire, tombstones get lost, backlogs overflow, nodes fail, resync and return.
 *
 * The primary must never hold a value older than a write that it has seen itself, or than a write
 * that is no longer in flight to any eligible replica.
 */
#include <string.h>

#include "cluster/agreement/rules.h"
#include "cluster/agreement/source.h"
#include "t/agreement/search.h"

#define NODES 3u

struct item {
	uint8_t version; /* 0 = there is none */
	uint8_t write;   /* the number of the write that made it */
};

struct holder {
	struct item item;
	uint8_t deleted, forgotten;
	uint8_t trust; /* enum source_trust */
	bool eligible;
	bool in_flight; /* the primary's last write has not arrived */
	uint8_t seen;   /* the last write that this node has applied; only the judge reads it */
};

struct state {
	struct holder nodes[NODES];
	struct item late; /* a record of the previous primary that is still on its way */
	uint8_t version;  /* the last version that was issued */
	uint8_t lane;     /* versions are even or odd: a new process does not issue one twice */
	uint8_t writes, writes_max;
	uint8_t settled;  /* no value older than this write may be served */
	uint8_t last;     /* the primary's last write; 0 = it has made none */
	uint8_t failures; /* that may still happen */
	uint8_t restarts; /* in which the primary forgets the versions of the cluster */
	uint8_t padding[6];
};

static unsigned
primary_of(const struct state *s)
{
	unsigned node = 0;

	while (!s->nodes[node].eligible)
		node++;
	return node;
}

static uint8_t
higher(uint8_t a, uint8_t b)
{
	return a > b ? a : b;
}

/* Offers S as a next state. The last write settles when no eligible replica waits for it. */
static void
offer(struct state *s, const char *text, unsigned a, unsigned b)
{
	bool in_flight = false;

	for (unsigned n = 0; n < NODES; n++)
		in_flight |= s->nodes[n].eligible && s->nodes[n].in_flight;
	if (!in_flight)
		s->settled = higher(s->settled, s->last);
	search_next(s, text, a, b, 0);
}

static void
put(struct holder *h, struct item item)
{
	if (item.version > h->item.version && item.version > h->deleted)
		h->item = item;
}

static void
remove_up_to(struct holder *h, uint8_t version)
{
	h->deleted = higher(h->deleted, version);
	if (h->item.version <= version)
		h->item = (struct item){0};
}

/* ---------------------------------------------------------------- clients and streams */

static void
write_key(const struct state *before, bool deletes)
{
	struct state s = *before;
	struct holder *primary = &s.nodes[primary_of(&s)];

	primary->seen = s.last = ++s.writes;
	s.version = higher(s.version, primary->item.version) + 1;
	if (s.version % 2 != s.lane)
		s.version++;
	if (deletes)
		remove_up_to(primary, s.version);
	else
		primary->item = (struct item){s.version, s.writes};
	for (unsigned n = 0; n < NODES; n++)
		s.nodes[n].in_flight = &s.nodes[n] != primary;
	offer(&s, deletes ? "a client deletes the key" : "a client sets the key", 0, 0);
}

static void
forget(const struct state *before, unsigned node)
{
	struct state s = *before;
	struct holder *h = &s.nodes[node];

	h->forgotten = higher(h->forgotten, h->item.version);
	h->item = (struct item){0};
	offer(&s, "the item expires or is evicted on node #", node, 0);
	s = *before;
	h->forgotten = higher(h->forgotten, h->deleted);
	h->deleted = 0;
	offer(&s, "node # loses its tombstone", node, 0);
}

static void
stream(const struct state *before, unsigned node)
{
	const struct holder *primary = &before->nodes[primary_of(before)];
	struct state s = *before;
	struct holder *h = &s.nodes[node];

	h->in_flight = false;
	h->seen = h->trust == SOURCE_CURRENT ? s.last : h->seen;
	if (primary->item.version != 0)
		put(h, primary->item);
	else
		remove_up_to(h, s.version);
	offer(&s, "the write reaches node #", node, 0);
	s = *before;
	h->in_flight = false;
	h->trust = higher(h->trust, SOURCE_BEHIND);
	offer(&s, "the backlog for node # overflows", node, 0);
}

static void
deliver_late(const struct state *before)
{
	struct state s = *before;
	struct holder *h = &s.nodes[primary_of(&s)];
	const struct source_memory memory = {h->deleted, h->forgotten};

	if (h->item.version != 0 || source_may_fill(s.late.version, &memory))
		put(h, s.late);
	s.late = (struct item){0};
	offer(&s, "a record of the previous primary arrives", 0, 0);
}

/* ---------------------------------------------------------------- resyncs */

static struct source_side
side_of(const struct state *s, unsigned node)
{
	const struct holder *h = &s->nodes[node];

	return (struct source_side){
	    h->item.version, node == primary_of(s), h->eligible, (enum source_trust)h->trust};
}

/* Node OURS judges the item that node THEIRS lists. */
static void
judge(struct state *s, unsigned ours, unsigned theirs)
{
	struct holder *here = &s->nodes[ours], *there = &s->nodes[theirs];
	const struct source_side our_side = side_of(s, ours), their_side = side_of(s, theirs);
	const struct source_memory memory = {here->deleted, here->forgotten};

	if (there->item.version == 0)
		return;
	switch (source_judge(&our_side, &their_side, &memory)) {
	case SOURCE_REPLACE:
		here->item = there->item;
		break;
	case SOURCE_FETCH:
		put(here, there->item);
		break;
	case SOURCE_DELETE:
		remove_up_to(there, there->item.version);
		break;
	case SOURCE_KEEP:
		break;
	}
}

static void
resync(const struct state *before, unsigned node)
{
	const unsigned primary = primary_of(before);
	struct state s = *before;

	judge(&s, primary, node);
	judge(&s, node, primary);
	s.nodes[node].trust = SOURCE_CURRENT;
	offer(&s, "node # resyncs with the primary", node, 0);
}

/* ---------------------------------------------------------------- faults */

/* The primary fails. If no eligible node is left, the node NEXT becomes eligible at once. */
static void
fail_over(const struct state *before, unsigned next)
{
	struct state s = *before;
	struct holder *failed = &s.nodes[primary_of(&s)], *heir;
	bool any = false;

	s.failures--;
	s.late = failed->item;
	s.last = 0;
	failed->eligible = false;
	for (unsigned n = 0; n < NODES; n++) {
		any |= s.nodes[n].eligible;
		s.nodes[n].in_flight = false;
		if (!s.nodes[n].eligible)
			s.nodes[n].trust = higher(s.nodes[n].trust, SOURCE_BEHIND);
	}
	s.nodes[next].eligible |= !any;
	heir = &s.nodes[primary_of(&s)];
	if (!source_keeps_items((enum source_trust)heir->trust)) {
		*heir = (struct holder){.eligible = true};
		s.late = (struct item){0};
	}
	heir->trust = SOURCE_CURRENT;
	/* Writes in flight to the heir are lost with the primary. */
	for (unsigned n = 0; n < NODES; n++)
		s.nodes[n].seen = s.nodes[n].seen < heir->seen ? s.nodes[n].seen : heir->seen;
	offer(&s, "the primary fails, and node # takes over", primary_of(&s), 0);
}

/* A planned change waits until the returning node has every write. */
static void
fail_back(const struct state *before, unsigned node)
{
	struct state s = *before;

	for (unsigned n = 0; n < NODES; n++)
		if (s.nodes[n].in_flight)
			return;
	s.nodes[node].eligible = true;
	s.late = (struct item){0};
	offer(&s, "node # fails back", node, 0);
}

/* The primary restarts without its state, and issues versions from the start again. */
static void
restart_alone(const struct state *before)
{
	const unsigned primary = primary_of(before);
	struct state s = *before;

	s.restarts--;
	s.lane = 1;
	s.version = s.last = 0;
	s.late = (struct item){0};
	for (unsigned n = 0; n < NODES; n++) {
		s.nodes[n].in_flight = false;
		s.nodes[n].deleted = s.nodes[n].seen = 0;
		s.nodes[n].trust = SOURCE_VOID;
	}
	s.nodes[primary] = (struct holder){.eligible = true};
	offer(&s, "the primary restarts alone", 0, 0);
}

/* ---------------------------------------------------------------- the model */

static void
replica_events(const struct state *s, unsigned node)
{
	const struct holder *h = &s->nodes[node];

	if (h->in_flight)
		stream(s, node);
	resync(s, node);
	if (!h->eligible && h->trust == SOURCE_CURRENT)
		fail_back(s, node);
	if (s->failures > 0)
		fail_over(s, node);
}

static const char *
model(const void *state)
{
	const struct state *s = state;
	const struct holder *primary = &s->nodes[primary_of(s)];

	if (primary->item.version != 0 && primary->item.write < higher(s->settled, primary->seen))
		return "a deleted or overwritten value is served";
	for (unsigned deletes = 0; deletes < 2 && s->writes < s->writes_max; deletes++)
		write_key(s, deletes);
	for (unsigned n = 0; n < NODES; n++) {
		forget(s, n);
		if (n != primary_of(s))
			replica_events(s, n);
	}
	if (s->late.version != 0)
		deliver_late(s);
	if (s->restarts > 0)
		restart_alone(s);
	return NULL;
}

static void
try_case(const char *name, struct state first, uint64_t states, const int *needed)
{
	for (unsigned n = 0; n < NODES; n++)
		first.nodes[n].eligible = true;
	search_try(&(struct search_case){name, model, &first, sizeof(first), states, 0, needed});
}

void
search_source(void)
{
	try_case("source rule, two writes and two failures",
	    (struct state){.writes_max = 2, .failures = 2}, 4000000,
	    (const int[]){RULE_SOURCE_LACKS, RULE_SOURCE_FORGOTTEN, RULE_SOURCE_HEIR, -1});
	try_case("source rule, a primary that restarts alone",
	    (struct state){.writes_max = 3, .restarts = 1}, 4000000,
	    (const int[]){RULE_SOURCE_VOID, -1});
	try_case("source rule, all faults together",
	    (struct state){.writes_max = 3, .failures = 3, .restarts = 1}, 2000000,
	    (const int[]){-1});
}
