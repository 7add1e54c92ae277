/* ringctl/commands/joined.c: `joined`, which waits for new nodes. Unlike `wait`, it succeeds while
 * the node that they replace is down. */
#include "ringctl/ringctl.h"
#include "ringctl/time_limit.h"

#define POLL_MS 200u

/* Whether the node NAME is up and has its keys, by T and the STATS that came with T. */
static bool
has_joined(const struct topology *t, json_t *stats, struct slice name)
{
	if (figure_unsigned(node_figure(stats, name, "epoch"), 0) != topology_epoch(t))
		return false;
	if (figure_number(node_figure(stats, name, "incomplete")) != 0)
		return false;
	for (unsigned i = 0; i < topology_count(t); i++)
		if (slice_equal(topology_node_name(t, i), name))
			return topology_node(t, i)->eligible || topology_node(t, i)->witness;
	return false;
}

/* Returns the first of NAMES that has not joined, or NULL. */
static const char *
first_missing(const struct topology *t, json_t *stats, const struct arguments *names)
{
	for (int i = 0; i < names->count; i++)
		if (!has_joined(t, stats, slice_of_string(names->words[i])))
			return names->words[i];
	return NULL;
}

/* The same, as NODE sees it. */
static const char *
first_missing_at(
    const struct options *o, const struct topology_node *node, const struct arguments *names)
{
	const struct address address = address_of(node);
	const char *why, *missing;
	struct topology *t;
	json_t *stats = client_cluster_at(o, &address, &t, &why);

	if (stats == NULL)
		return names->words[0];
	missing = first_missing(t, stats, names);
	json_decref(stats);
	topology_free(&t);
	return missing;
}

/* The next command may ask any node, so all nodes that are up must agree. */
static const char *
first_missing_anywhere(const struct options *o, const struct arguments *names)
{
	struct topology *t;
	json_t *stats = client_cluster(o, &t);
	const char *missing = first_missing(t, stats, names);

	for (unsigned i = 0; i < topology_count(t) && missing == NULL; i++)
		if (node_figure(stats, topology_node_name(t, i), "epoch") != NULL)
			missing = first_missing_at(o, topology_node(t, i), names);
	json_decref(stats);
	topology_free(&t);
	return missing;
}

json_t *
run_joined(const struct options *o, const struct arguments *a, enum status *status)
{
	struct time_limit time_limit = time_limit_begin(o, o->job_wait);
	const char *missing, *reported = NULL;
	json_t *names = json_array();

	(void)status;
	while ((missing = first_missing_anywhere(o, a)) != NULL) {
		if (time_limit_with_nodes_is_over(&time_limit))
			die(STATUS_REFUSED,
			    "%s has not joined within %d s; see its log and ringctl status",
			    missing, time_limit_seconds(&time_limit));
		if (missing != reported)
			(void)fprintf(stderr, "ringctl: waiting: %s has not joined yet\n", missing);
		reported = missing;
		rest(POLL_MS);
	}
	for (int i = 0; i < a->count; i++)
		(void)json_array_append_new(names, json_of(slice_of_string(a->words[i])));
	return json_pack("{s:o}", "joined", names);
}

void
print_joined(json_t *result)
{
	json_t *names = json_object_get(result, "joined");

	for (size_t i = 0; i < json_array_size(names); i++)
		(void)printf("%s has joined\n", json_string_value(json_array_get(names, i)));
}
