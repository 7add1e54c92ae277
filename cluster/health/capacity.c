/* cluster/health/capacity.c: see capacity.h. */
#include "cluster/health/capacity.h"

#include <sys/param.h>

#include "base/assert.h"
#include "cluster/arcs.h"

#define BYTES_MAX 0x1p62
#define MEGABYTE  1048576.0

/* Adds to HELD, by index, each node's part of RING_SPACE. */
static void
add_shares(const struct topology *t, uint64_t *held)
{
	struct arcs arcs = arcs_of(t, t);

	while (arcs_next(&arcs)) {
		uint16_t holders[TOPOLOGY_HOLDERS_MAX];
		const unsigned n =
		    topology_holders(t, (uint32_t)arcs.begin, holders, TOPOLOGY_HOLDERS_MAX);

		for (unsigned i = 0; i < n; i++)
			held[holders[i]] += arcs.end - arcs.begin;
	}
}

/* Releases before 0.5.0 report neither problems nor writable_bytes. */
static uint64_t
writable_at(const struct node_facts *n)
{
	if (n->problems.ptr != NULL)
		return n->writable_bytes;
	return n->limit_maxbytes - MIN(n->bytes, n->limit_maxbytes);
}

/* Values on flash have the node's own ratio of primaries to replicas. */
static double
used_at(const struct node_facts *n)
{
	const double own = (double)(n->bytes - MIN(n->copy_bytes, n->bytes));

	return n->bytes > 0 ? own + (double)n->stored_flash_bytes * own / (double)n->bytes : 0;
}

/* The part of the ring that a node with SHARE holds after one of the SERVING nodes has failed, and
 * the others have re-replicated its keys. */
static double
share_after_failure(const struct topology *t, unsigned serving, double share)
{
	const unsigned replicas = topology_options(t)->replicas;

	if (replicas == 0)
		return share;
	if (serving <= replicas + 2)
		return 1;
	return MIN(share * serving / (serving - 1), 1);
}

/* The memory that a node with SHARE must leave free for that. */
static double
failover_room(const struct facts *f, const struct node_facts *n, unsigned serving, double share)
{
	const uint64_t limit = n->memory_fits_bytes > 0 ? n->memory_fits_bytes : n->limit_maxbytes;

	if (f->topology == NULL || !topology_is_durable(f->topology))
		return 0;
	return (double)limit * (1 - share / share_after_failure(f->topology, serving, share));
}

static enum capacity_doubt
doubt_of(const struct facts *f, const uint64_t *held)
{
	const uint64_t recovery = cause_bit(PROBLEM_DATA_INCOMPLETE) |
	    cause_bit(PROBLEM_RECOVERING) | cause_bit(PROBLEM_WAITING);
	const uint64_t causes = facts_causes(f);
	enum capacity_doubt doubt = (causes & recovery) ? CAPACITY_RECOVERING : CAPACITY_KNOWN;
	bool has_quorum = false;

	for (unsigned i = 0; i <= f->count; i++) {
		const struct node_facts *n = &f->nodes[i];

		if (n->limit_maxbytes > 0 &&
		    !(facts_causes_at(f, i) & cause_bit(PROBLEM_NO_QUORUM)))
			has_quorum = true;
		if (held[i] > 0 && facts_is_primary(f, i) && n->limit_maxbytes == 0)
			doubt = CAPACITY_SILENT_PRIMARY;
		/* Releases before 0.6.0 report neither their persistence nor their free flash. */
		if (doubt == CAPACITY_KNOWN && n->flash_state.len > 0 && n->persistence.ptr == NULL)
			doubt = CAPACITY_OLD_FLASH;
	}
	return !has_quorum && (causes & cause_bit(PROBLEM_NO_QUORUM)) ? CAPACITY_NO_QUORUM : doubt;
}

bool
capacity_of(const struct facts *f, struct capacity *c)
{
	uint64_t held[TOPOLOGY_NODES_MAX + 1] = {0};
	double used = 0, least = BYTES_MAX, least_now = BYTES_MAX, on_flash = 0;
	unsigned serving = 0;

	if (f->topology != NULL)
		add_shares(f->topology, held);
	else
		held[0] = RING_SPACE;
	*c = (struct capacity){.doubt = doubt_of(f, held)};
	for (unsigned i = 0; i <= f->count; i++)
		serving += facts_is_serving(f, i);
	for (unsigned i = 0; i <= f->count; i++) {
		const struct node_facts *n = &f->nodes[i];
		const double share = (double)held[i] / (double)RING_SPACE;
		const double room = (double)writable_at(n) + (double)n->writable_flash_bytes;
		double writable;

		if (held[i] == 0 || n->limit_maxbytes == 0 || !facts_is_serving(f, i))
			continue;
		used += used_at(n);
		least_now = MIN(least_now, room / share);
		writable = MAX(room - failover_room(f, n, serving, share), 0) / share;
		if (writable < least) {
			least = writable;
			on_flash = (double)n->writable_flash_bytes / share;
			c->limited_by = i;
		}
	}
	if (least == BYTES_MAX && c->doubt == CAPACITY_KNOWN)
		c->doubt = CAPACITY_SILENT_PRIMARY;
	ASSERT(least <= least_now);
	c->used = (uint64_t)MIN(used, BYTES_MAX);
	c->writable = (uint64_t)least;
	c->on_flash = (uint64_t)MIN(on_flash, least);
	c->for_failover = (uint64_t)(least_now - least);
	return least < BYTES_MAX;
}

/* ---------------------------------------------------------------- words */

static const char *const doubts[] = {
    [CAPACITY_NO_QUORUM] = "there is no quorum",
    [CAPACITY_SILENT_PRIMARY] = "a primary has not reported its memory",
    [CAPACITY_RECOVERING] = "a primary does not have all of its items",
    [CAPACITY_OLD_FLASH] = "a node of an older release does not report its free flash",
};

/* Starts the next of the REMARKS. */
static struct buffer *
next_remark(struct buffer *remarks)
{
	if (remarks->len > 0)
		buffer_printf(remarks, "; ");
	return remarks;
}

static void
write_remarks(const struct facts *f, const struct capacity *c, struct buffer *remarks)
{
	const struct node_facts *n = &f->nodes[c->limited_by];

	if (c->limited_by < f->count) {
		buffer_printf(remarks, "limited by ");
		buffer_append(remarks, topology_node_name(f->topology, c->limited_by));
	}
	if (n->memory_fits_bytes > 0)
		buffer_printf(
		    next_remark(remarks), "-m exceeds the machine's or container's memory");
	if (c->on_flash > 0)
		buffer_printf(next_remark(remarks), "%.1f MB of that on flash, for large strings",
		    (double)c->on_flash / MEGABYTE);
	if (c->for_failover > 0)
		buffer_printf(next_remark(remarks), "another %.1f MB is needed for a failover",
		    (double)c->for_failover / MEGABYTE);
	if (n->persistence.ptr != NULL && n->refusing_pools == 0 && n->memory_fits_bytes == 0)
		buffer_printf(next_remark(remarks), "then items are evicted");
}

void
capacity_describe(const struct facts *f, const struct capacity *c, struct buffer *text)
{
	struct buffer remarks = {0};

	if (c->doubt != CAPACITY_KNOWN) {
		buffer_printf(text, "unknown (%s)", doubts[c->doubt]);
		return;
	}
	buffer_printf(text, "%.1f MB stored, and %.1f MB can still be written",
	    (double)c->used / MEGABYTE, (double)c->writable / MEGABYTE);
	write_remarks(f, c, &remarks);
	if (remarks.len > 0)
		buffer_printf(text, " (%.*s)", (int)remarks.len, buffer_bytes(&remarks).ptr);
	buffer_fini(&remarks);
}
