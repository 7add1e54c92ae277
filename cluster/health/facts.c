/* cluster/health/facts.c: see facts.h. */
#include "cluster/health/facts.h"

#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/number.h"

#define EXPIRING_SECONDS (UINT64_C(14) * 24 * 3600)
#define LAG_US           1000000u
#define RESYNC_US        2000000u

static const struct field {
	const char *name;
	size_t offset;
	bool is_text;
} fields[] = {
#define TEXT(name)   {#name, offsetof(struct node_facts, name), true},
#define NUMBER(name) {#name, offsetof(struct node_facts, name), false},
#include "cluster/health/tbl/facts.h"
    {NULL, 0, false},
};

struct facts *
facts_new(const struct topology *t, uint64_t now)
{
	const size_t count = t != NULL ? topology_count(t) : 0;
	struct facts *f = calloc(1, sizeof(*f) + (count + 1) * sizeof(f->nodes[0]));

	if (f != NULL)
		*f = (struct facts){t, now, (unsigned)count};
	return f;
}

void
facts_take_at(struct facts *f, unsigned node, struct slice name, struct slice value)
{
	const struct field *field = fields;
	uint64_t number;
	char *to;

	ASSERT(node <= f->count);
	while (field->name != NULL && !slice_is(name, field->name))
		field++;
	if (field->name == NULL)
		return;
	to = (char *)&f->nodes[node] + field->offset;
	if (field->is_text)
		memcpy(to, &value, sizeof(value));
	else if (number_parse_u64(value, &number))
		memcpy(to, &number, sizeof(number));
}

void
facts_take(struct facts *f, struct slice name, struct slice value)
{
	const char *colon = name.len > 0 ? memrchr(name.ptr, ':', name.len) : NULL;
	const struct slice node = {name.ptr, colon != NULL ? (size_t)(colon - name.ptr) : 0};
	unsigned index = f->count;

	if (colon != NULL) {
		if (f->topology == NULL || !topology_find(f->topology, node, &index))
			return;
		slice_advance(&name, node.len + 1);
	}
	facts_take_at(f, index, name, value);
}

/* ---------------------------------------------------------------- roles */

void
facts_set_down(struct facts *f, unsigned node)
{
	ASSERT(node < f->count);
	f->nodes[node].state = SLICE_LITERAL("unreachable");
}

bool
facts_is_down(const struct facts *f, unsigned node)
{
	return node < f->count && slice_is(f->nodes[node].state, "unreachable");
}

bool
facts_is_serving(const struct facts *f, unsigned node)
{
	if (node == f->count)
		return f->topology == NULL;
	return topology_node(f->topology, node)->eligible &&
	    !topology_node(f->topology, node)->witness;
}

bool
facts_is_primary(const struct facts *f, unsigned node)
{
	if (node < f->count && topology_is_single(f->topology))
		return topology_slot_primary(f->topology, 0) == node;
	return facts_is_serving(f, node);
}

/* ---------------------------------------------------------------- rules */

/* Most readiness states have the name of their cause. */
static uint64_t
causes_of_readiness(const struct node_facts *n)
{
	if (slice_is(n->health, "ok") || (n->incomplete && slice_is(n->health, "no_lease")))
		return 0;
	if (slice_is(n->health, "incomplete"))
		return cause_bit(PROBLEM_REPLICA_INCOMPLETE);
	return causes_read(n->health);
}

static uint64_t
causes_of_journal(const struct node_facts *n, bool is_serving)
{
	if (n->journal_state.len == 0 || slice_is(n->journal_state, "ok"))
		return 0;
	if (!is_serving || !(n->durable || n->sync_always))
		return cause_bit(PROBLEM_JOURNAL_BEHIND);
	if (slice_is(n->journal_state, "full"))
		return cause_bit(PROBLEM_DISK_FULL);
	return cause_bit(
	    slice_is(n->journal_state, "behind") ? PROBLEM_DISK_SLOW : PROBLEM_DISK_FAILING);
}

static uint64_t
causes_of_connections(const struct node_facts *n)
{
	if (n->max_connections == 0)
		return 0;
	if (n->curr_connections >= n->max_connections)
		return cause_bit(PROBLEM_CONNECTION_LIMIT);
	return cause_if(PROBLEM_FEW_CONNECTIONS,
	    n->curr_connections >= n->max_connections - n->max_connections / 10);
}

static uint64_t
causes_of_certificate(const struct node_facts *n, uint64_t now)
{
	if (n->ssl_cert_ends == 0)
		return 0;
	if (n->ssl_cert_ends <= now)
		return cause_bit(PROBLEM_CERTIFICATE_EXPIRED);
	return cause_if(PROBLEM_CERTIFICATE_EXPIRING, n->ssl_cert_ends - now < EXPIRING_SECONDS);
}

/* While a node is down, the others have writes for it, and a resync with it due. */
static bool
is_catching_up(const struct facts *f, const struct node_facts *n)
{
	if (n->learning && topology_is_durable(f->topology))
		return true;
	for (unsigned i = 0; i < f->count; i++)
		if (facts_is_down(f, i))
			return false;
	return n->lag_us > LAG_US || n->due_us > RESYNC_US;
}

static uint64_t
causes_of_member(const struct facts *f, unsigned node)
{
	const struct node_facts *n = &f->nodes[node];
	const struct topology *t = f->topology;
	const struct topology_node *entry = topology_node(t, node);
	const bool is_primary = facts_is_primary(f, node);
	uint64_t set = 0;

	if (n->incomplete)
		set |= cause_bit(is_primary ? PROBLEM_DATA_INCOMPLETE : PROBLEM_REPLICA_INCOMPLETE);
	else if (n->withheld && is_primary)
		set |= cause_bit(PROBLEM_RECOVERING);
	if (n->health.ptr == NULL && n->voters > 0 && !n->authority) /* release 0.2.0 */
		set |= cause_if(PROBLEM_NO_QUORUM, n->voters_heard <= n->voters / 2);
	set |= cause_if(PROBLEM_NO_COORDINATOR, n->authority && n->voters_heard == 0);
	set |= cause_if(PROBLEM_REPLICA_INCOMPLETE, n->lacks_writes || n->cannot_store.len > 0);
	set |= cause_if(PROBLEM_CATCHING_UP, entry->awaited || is_catching_up(f, n));
	if (!entry->eligible && !entry->witness)
		set |= cause_bit(
		    n->failback_wait_seconds > 0 ? PROBLEM_FAILBACK_DELAYED : PROBLEM_DRAINED);
	set |= cause_if(PROBLEM_RELAYED, n->relayed_peers > 0);
	/* A new cluster becomes durable with its first vote. */
	if (!slice_is(n->health, "starting"))
		set |= cause_if(
		    PROBLEM_DURABILITY_OFF, n->durable && !topology_is_durable(t) && f->count > 1);
	set |= cause_if(PROBLEM_DATABASE_PAUSED, topology_options(t)->paused != 0);
	return set;
}

static uint64_t
apply_rules(const struct facts *f, unsigned node)
{
	const struct node_facts *n = &f->nodes[node];
	uint64_t set = n->observed;

	set |= causes_of_readiness(n);
	set |= causes_of_journal(n, facts_is_serving(f, node));
	set |= causes_of_connections(n);
	set |= causes_of_certificate(n, f->now);
	set |= cause_if(PROBLEM_DURABILITY_LIMITED, n->evicting_pools || n->unjournaled_pools);
	set |= cause_if(PROBLEM_PAUSED, n->pause.len > 0);
	return node < f->count ? set | causes_of_member(f, node) : set;
}

/* Whether no majority has the users of NODE. Users that are cluster state converge automatically. */
static bool
has_odd_users(const struct facts *f, unsigned node)
{
	const struct node_facts *n = &f->nodes[node];
	unsigned same = 0, other = 0;

	if (node == f->count || n->users_digest.len == 0 || slice_is(n->users_mode, "cluster"))
		return false;
	for (unsigned i = 0; i < f->count; i++) {
		if (slice_equal(f->nodes[i].users_digest, n->users_digest))
			same++;
		else if (f->nodes[i].users_digest.len > 0)
			other++;
	}
	return other >= same;
}

static bool
reaches_all_primaries(const struct facts *f)
{
	for (unsigned i = 0; i < f->count; i++)
		if (facts_is_down(f, i) && facts_is_primary(f, i))
			return false;
	return true;
}

/* A node also reports causes of its peers. The reader finds those at the peers themselves. */
uint64_t
facts_causes_at(const struct facts *f, unsigned node)
{
	const uint64_t of_peers = cause_bit(PROBLEM_PRIMARY_DOWN) | cause_bit(PROBLEM_NODE_DOWN) |
	    cause_bit(PROBLEM_USERS_DIFFER);
	const struct node_facts *n = &f->nodes[node];
	uint64_t set = 0;

	ASSERT(node <= f->count);
	if (facts_is_down(f, node))
		return cause_bit(
		    facts_is_primary(f, node) ? PROBLEM_PRIMARY_DOWN : PROBLEM_NODE_DOWN);
	if (n->problems.ptr != NULL)
		set = causes_read(n->problems);
	else if (n->state.ptr != NULL || node == f->count)
		set = apply_rules(f, node);
	if ((set & cause_bit(PROBLEM_PRIMARY_DOWN)) && reaches_all_primaries(f))
		set |= cause_bit(PROBLEM_LINK_DOWN);
	return (set & ~of_peers) | cause_if(PROBLEM_USERS_DIFFER, has_odd_users(f, node));
}

uint64_t
facts_causes(const struct facts *f)
{
	uint64_t set = 0;

	for (unsigned i = 0; i <= f->count; i++)
		set |= facts_causes_at(f, i);
	return causes_without_symptom(set);
}
