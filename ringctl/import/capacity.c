/* ringctl/import/capacity.c: see capacity.h. */
#include "ringctl/import/capacity.h"

#define DEFAULT_ITEM_MAX (1u << 20)
#define DEFAULT_LIMIT    (64u << 20)
#define FLAGS_BYTES      4u
#define ITEM_OVERHEAD    59u /* what -I counts beside key and value, as in memcached */

/* A node before 0.5.0 does not report its latest expiry. Its clock ends after 17 years, of which its
 * journal may have used a part. */
#define ASSUMED_SECONDS (UINT64_C(16) * 365 * 86400)
#define SKEW_SECONDS    5u

struct inquiry {
	const struct fleet *fleet;
	struct answer {
		json_t *stats, *settings, *cluster;
	} answers[TOPOLOGY_NODES_MAX];
};

static void
ask_node(void *inquiry, unsigned node)
{
	const struct fleet *f = ((struct inquiry *)inquiry)->fleet;
	struct answer *a = &((struct inquiry *)inquiry)->answers[node];
	const struct address address = fleet_address(f, node);
	const char *why;

	if (!fleet_has_keys(f, node) ||
	    (a->stats = client_group_at(f->o, &address, "", "limit_maxbytes", &why)) == NULL)
		return;
	a->settings = client_group_at(f->o, &address, "settings", NULL, &why);
	if (f->topology != NULL)
		a->cluster = client_group_at(f->o, &address, "cluster", NULL, &why);
}

static uint64_t
figure(json_t *stats, const char *name, uint64_t otherwise)
{
	json_t *value = json_object_get(stats, name);

	return json_is_integer(value) ? (uint64_t)json_integer_value(value)
				      : figure_unsigned(json_string_value(value), otherwise);
}

/* See memory_ceiling_key_max in slab/headroom/memory_ceiling.h. */
static uint64_t
key_max_of(const struct answer *a)
{
	const uint64_t limit = figure(a->stats, "limit_maxbytes", 0);
	const uint64_t ceiling = figure(a->stats, "memory_ceiling_bytes", 0);

	if (ceiling == 0 || strcmp(string_in(a->settings, "evictions"), "off") != 0)
		return limit / 2;
	return a->cluster != NULL && ceiling / 2 < limit ? ceiling / 2 : limit;
}

static uint64_t
distant_ms_of(json_t *stats)
{
	const uint64_t assumed =
	    realtime_ms() / 1000 - figure(stats, "uptime", 0) + ASSUMED_SECONDS;

	return (figure(stats, "latest_expiry", assumed) - SKEW_SECONDS) * 1000;
}

static void
add_node(struct capacity *c, struct slice name, const struct answer *a)
{
	const uint64_t key_max = key_max_of(a),
		       item_max = figure(a->settings, "item_size_max", DEFAULT_ITEM_MAX),
		       items = figure(a->stats, "curr_items", 0),
		       limit = figure(a->stats, "limit_maxbytes", DEFAULT_LIMIT);

	c->items += a->cluster != NULL
	    ? figure_unsigned(node_figure(a->cluster, name, "own_items"), items)
	    : items;
	c->item_max = c->is_known && c->item_max < item_max ? c->item_max : item_max;
	if (!c->is_known || limit < c->memory_limit)
		c->memory_limit = limit;
	c->key_max = c->key_max < key_max ? c->key_max : key_max;
	if (!c->is_known || distant_ms_of(a->stats) < c->distant_ms)
		c->distant_ms = distant_ms_of(a->stats);
	c->has_scripts |= strcmp(string_in(a->settings, "scripts"), "yes") == 0;
	c->lacks_scripts |= strcmp(string_in(a->settings, "scripts"), "no") == 0;
	c->is_known = true;
	(void)json_object_setn_new_nocheck(c->evictions, name.ptr, name.len,
	    json_integer((json_int_t)figure(a->stats, "evictions", 0)));
}

void
capacity_init(struct capacity *c, const struct fleet *fleet)
{
	struct inquiry inquiry = {.fleet = fleet};
	unsigned replicas;

	*c = (struct capacity){.memory_limit = DEFAULT_LIMIT,
	    .item_max = DEFAULT_ITEM_MAX,
	    .key_max = UINT64_MAX,
	    .distant_ms = distant_ms_of(NULL),
	    .copies = 1,
	    .evictions = allocated(json_object())};
	if (fleet == NULL)
		return;
	in_parallel(fleet_count(fleet), ask_node, &inquiry);
	for (unsigned node = 0; node < fleet_count(fleet); node++) {
		const struct answer *a = &inquiry.answers[node];

		if (a->stats != NULL)
			add_node(c, fleet_name(fleet, node), a);
		json_decref(a->stats);
		json_decref(a->settings);
		json_decref(a->cluster);
	}
	replicas = fleet->topology != NULL ? topology_options(fleet->topology)->replicas : 0;
	while (c->copies <= replicas && c->copies < json_object_size(c->evictions))
		c->copies++;
}

void
capacity_fini(struct capacity *c)
{
	json_decref(c->evictions);
}

enum skip
capacity_refusal(const struct capacity *c, const struct import_item *item, size_t largest)
{
	const size_t overhead = ITEM_OVERHEAD + (item->flags != 0 ? FLAGS_BYTES : 0);

	if ((item->is_structure ? largest : item->key.len + item->value.len + overhead) >
	    c->item_max)
		return SKIP_TOO_LARGE;
	return item->is_structure && item->value.len > c->key_max ? SKIP_NO_MEMORY : SKIP_NONE;
}

/* Primaries and replicas evict on their own, and count alike. Only the primaries' items tell which. */
uint64_t
capacity_evicted(const struct capacity *before, const struct capacity *after, uint64_t added)
{
	uint64_t evictions = 0, missing;
	const char *name;
	json_t *now;

	json_object_foreach(
	    after->evictions, name, now) if (json_object_get(before->evictions, name) != NULL &&
	    json_integer_value(now) > number_in(before->evictions, name)) evictions +=
	    (uint64_t)(json_integer_value(now) - number_in(before->evictions, name));
	if (after->copies == 1 || before->items + added <= after->items)
		return (evictions + after->copies - 1) / after->copies;
	missing = before->items + added - after->items;
	return missing < evictions ? missing : evictions;
}
