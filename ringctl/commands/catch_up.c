/* ringctl/commands/catch_up.c: what is to be known, and to be over, before the cluster is given another list of nodes.
 *
 * A node that comes to hold a key by a list gets it by comparing what it has with those who held it before. Another
 * list, before that is over, may take the key from those as well; so the comparisons between all nodes that answer are
 * waited for. A node that does not answer is waited for by nobody: it may be the one that is to be taken out.
 */
#include <stdio.h>
#include <stdlib.h>

#include "cluster/agreement/map.h"
#include "ringctl/commands/commands.h"
#include "ringctl/time_limit.h"

#define POLL_MS  100
#define TEXT_MAX AWAITED_MAX
#define TELL_MS  5000u /* from one word about the progress to the next */

/* ---------------------------------------------------------------- the latest list */

bool
learn_from(const struct options *o, const struct topology_node *node, struct topology **latest)
{
	const struct address a = address_of(node);
	struct topology *theirs = NULL;
	const char *why;
	json_t *stats = client_cluster_at(o, &a, &theirs, &why);
	bool later = stats != NULL && topology_epoch(theirs) > topology_epoch(*latest) &&
	    slice_equal(topology_options(theirs)->cluster, topology_options(*latest)->cluster);

	json_decref(stats);
	if (later) {
		topology_free(latest);
		*latest = theirs;
	} else {
		topology_free(&theirs);
	}
	return later;
}

/* Asks the nodes of T; true where one of them has a later list than *LATEST, which that is then. T may be *LATEST. */
static bool
learn_from_all(const struct options *o, const struct topology *t, struct topology **latest)
{
	for (unsigned i = 0; i < topology_count(t); i++)
		if (learn_from(o, topology_node(t, i), latest))
			return true;
	return false;
}

void
latest_topology(
    const struct options *o, json_t *stats, struct topology **t, const struct topology *others)
{
	const char *asked = text_in(stats, "self");
	uint64_t epoch = topology_epoch(*t);

	if (others != NULL)
		while (learn_from_all(o, others, t))
			;
	while (learn_from_all(o, *t, t))
		;
	if (topology_epoch(*t) > epoch)
		(void)fprintf(stderr,
		    "ringctl: continuing with the latest topology, epoch %llu; %s was still at epoch %llu\n",
		    (unsigned long long)topology_epoch(*t),
		    asked != NULL ? asked : "the first node that responded",
		    (unsigned long long)epoch);
}

/* ---------------------------------------------------------------- comparisons */

/* What the nodes say of their comparisons; NULL: no answer. */
struct asked {
	const struct topology *t;
	json_t *stats[TOPOLOGY_NODES_MAX];
};

static void
ask_all(const struct options *o, struct asked *a)
{
	for (unsigned i = 0; i < topology_count(a->t); i++) {
		const char *why;

		a->stats[i] = client_replication_at(o, topology_node(a->t, i), &why);
	}
}

static void
forget_all(struct asked *a)
{
	for (unsigned i = 0; i < topology_count(a->t); i++)
		json_decref(a->stats[i]);
}

/* Whether the statistic TEXT is the epoch of the list, or a later one, or the node lacks it. */
static bool
has_epoch(const struct asked *a, const char *text)
{
	return figure_unsigned(text, UINT64_MAX) >= topology_epoch(a->t);
}

/* Whether node I waits for nothing; of the first that it waits for TEXT tells. */
static bool
is_through(const struct asked *a, unsigned i, char text[TEXT_MAX])
{
	struct slice name = topology_node_name(a->t, i), other;

	if (a->stats[i] == NULL)
		return true;
	if (!has_epoch(a, text_in(a->stats[i], "epoch")) ||
	    !has_epoch(a, text_in(a->stats[i], "marked"))) {
		(void)snprintf(text, TEXT_MAX, "%.*s to apply it", (int)name.len, name.ptr);
		return false;
	}
	for (unsigned j = 0; j < topology_count(a->t); j++) {
		const char *copies;

		other = topology_node_name(a->t, j);
		copies = node_figure(a->stats[i], other, "copies_pending");
		if (j == i || a->stats[j] == NULL ||
		    (has_epoch(a, node_figure(a->stats[i], other, "compared")) &&
			figure_unsigned(copies, 0) == 0))
			continue;
		(void)snprintf(text, TEXT_MAX, "%.*s to resync with %.*s", (int)name.len, name.ptr,
		    (int)other.len, other.ptr);
		return false;
	}
	return true;
}

bool
have_resynced(
    const struct options *o, const struct topology *t, const struct map_set *up, char *text)
{
	struct asked a = {.t = t};
	bool through = true;

	ask_all(o, &a);
	for (unsigned i = 0; through && i < topology_count(t); i++) {
		struct slice name = topology_node_name(t, i);

		(void)snprintf(text, TEXT_MAX, "%.*s to respond", (int)name.len, name.ptr);
		through = (a.stats[i] != NULL || !map_set_has(up, i)) && is_through(&a, i, text);
	}
	forget_all(&a);
	return through;
}

/* Tells how far the nodes are that catch up. */
static void
tell_progress(const struct options *o, const struct topology *t)
{
	json_t *stats = client_cluster_of(o, t), *troubles, *one;
	char text[TEXT_MAX];
	size_t i;

	if (stats == NULL)
		return;
	troubles = health_troubles(o, t, stats, true);
	json_array_foreach(troubles, i, one)
	{
		health_tell(one, text, sizeof(text));
		(void)fprintf(stderr, "ringctl: %s\n", text);
	}
	json_decref(troubles);
	json_decref(stats);
}

void
await_comparisons(const struct options *o, const struct topology *t)
{
	unsigned long long epoch = topology_epoch(t);
	struct time_limit time_limit = time_limit_begin(o, o->wait);
	uint64_t tell = monotonic_ms() + TELL_MS;
	const struct map_set none = {{0}};
	char text[TEXT_MAX] = "";

	if (o->force || have_resynced(o, t, &none, text))
		return;
	(void)fprintf(stderr,
	    "ringctl: topology epoch %llu is still being applied: waiting for %s (up to %d s)\n",
	    epoch, text, o->wait);
	while (!have_resynced(o, t, &none, text)) {
		if (time_limit_with_nodes_is_over(&time_limit))
			die(STATUS_REFUSED,
			    "nothing was changed: after %d s, topology epoch %llu is still waiting for %s. Another change now could lose items; use --force to "
			    "make it anyway",
			    time_limit_seconds(&time_limit), epoch, text);
		if (monotonic_ms() >= tell) {
			tell_progress(o, t);
			tell = monotonic_ms() + TELL_MS;
		}
		rest(POLL_MS);
	}
}
