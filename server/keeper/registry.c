/* server/keeper/registry.c: the authority outside of the cluster (cluster/agreement/authority.h), where the node has been given one: brings the agreement's
 * requests there, and writes a list of the nodes beside each map, for others to read:
 *
 *	{"cluster":{"id":"main","epoch":7,"ring":"ketama","replicas":1},
 *	 "nodes":[{"name":"a","host":"10.0.0.1","port":11211,"zone":"x","weight":1,"state":"owns"}, ...]}
 */
#include <string.h>

#include "base/json.h"
#include "base/log.h"
#include "server/core/lease.h"
#include "server/keeper/impl.h"

#define KEY_NODES "nodes"

/* An answer may take such a part of a lease. */
#define ANSWER_PART 2u

/* ---------------------------------------------------------------- the list of nodes */

static const char *
state_of(const struct map *map, unsigned index)
{
	const struct topology_node *node = topology_node(map->topology, index);

	if (node->witness)
		return "witness";
	if (node->eligible)
		return "owns";
	switch (map->incarnations[index]) {
	case MAP_JOINS:
		return "joins";
	case MAP_MARKED:
	case MAP_ASIDE:
	case MAP_RETURNS:
		return "aside";
	default:
		return "lost";
	}
}

/* Writes it to OUT. */
static void
write_nodes(FILE *out, const struct map *map)
{
	const struct topology *t = map->topology;
	const struct topology_options *options = topology_options(t);
	struct json j = {.out = out};

	json_open(&j, NULL, '{');
	json_open(&j, "cluster", '{');
	json_put_string(&j, "id", options->cluster);
	json_put_number(&j, "epoch", options->epoch);
	json_put_string(&j, "ring", slice_of_string(ring_kind_name(options->kind)));
	json_put_number(&j, "replicas", options->replicas);
	json_close(&j, '}');
	json_open(&j, "nodes", '[');
	for (unsigned i = 0; i < topology_count(t); i++) {
		const struct topology_node *node = topology_node(t, i);

		json_open(&j, NULL, '{');
		json_put_string(&j, "name", topology_node_name(t, i));
		json_put_string(&j, "host", node->host);
		json_put_number(&j, "port", node->port);
		json_put_string(&j, "zone", node->zone);
		json_put_number(&j, "weight", node->weight);
		json_put_string(&j, "state", slice_of_string(state_of(map, i)));
		json_close(&j, '}');
	}
	json_close(&j, ']');
	json_close(&j, '}');
}

/* Adds the list to a request that writes a map. Without memory it is written with the next one. */
static char *
add_nodes(struct registry_request *r)
{
	struct map *map = NULL;
	char *text = NULL;
	size_t size = 0;
	FILE *out;

	for (unsigned i = 0; i < r->write_count && map == NULL; i++)
		if (strcmp(r->writes[i].key, AUTHORITY_KEY_MAP) == 0)
			(void)map_decode(&map, r->writes[i].value);
	if (map == NULL || (out = open_memstream(&text, &size)) == NULL) {
		map_free(&map);
		return NULL;
	}
	write_nodes(out, map);
	if (fclose(out) == 0 && r->write_count < REGISTRY_WRITES_MAX)
		r->writes[r->write_count++] =
		    (struct registry_write){.key = KEY_NODES, .value = slice_of(text, size)};
	map_free(&map);
	return text;
}

/* ---------------------------------------------------------------- questions and answers */

/* The log tells once what stands there, if it is not the map of this cluster. */
static void
tell_what_is_there(struct keeper_process *k)
{
	const struct authority *o = &k->agreement.authority;

	if (o->replaced && !k->replaced)
		log_error(
		    "another process was started as this node, so this process is no longer a primary; stop one of the two");
	k->replaced = o->replaced;
	if (o->has == k->has)
		return;
	if (o->has == AUTHORITY_HAS_FOREIGN)
		log_error(
		    "%s/" AUTHORITY_KEY_MAP
		    " in etcd holds another cluster's topology, so automatic failover is suspended. Use a different key prefix in --authority, or "
		    "delete the key if it is unused",
		    k->options->etcd->urls.prefix);
	else if (o->has == AUTHORITY_HAS_GARBAGE)
		log_error(
		    "another etcd client overwrote %s/" AUTHORITY_KEY_MAP
		    " with an invalid topology; the cluster restores the key once all nodes respond",
		    k->options->etcd->urls.prefix);
	else if (o->has == AUTHORITY_HAS_OURS)
		log_info("%s/" AUTHORITY_KEY_MAP " in etcd holds this cluster's topology",
		    k->options->etcd->urls.prefix);
	k->has = o->has;
}

static void
on_answer(void *keeper, const struct registry_answer *answer)
{
	struct keeper_process *k = keeper;

	agreement_answered(&k->agreement, answer, answer_clock());
	tell_what_is_there(k);
	keeper_write_page(k);
}

bool
registry_begin(struct keeper_process *k)
{
	if (k->options->etcd == NULL)
		return true;
	k->etcd = etcd_new(k->base, k->options->etcd, on_answer, k);
	return k->etcd != NULL;
}

void
registry_ask(struct keeper_process *k, const struct registry_request *request)
{
	struct registry_request r = *request;
	char *nodes = add_nodes(&r);

	etcd_ask(k->etcd, &r, k->options->lease / ANSWER_PART);
	free(nodes);
}
