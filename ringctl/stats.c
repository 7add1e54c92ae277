/* ringctl/stats.c: what nodes say of themselves and of the cluster, as JSON. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "ringctl/host_addresses.h"
#include "ringctl/kept.h"
#include "ringctl/session.h"

void
stats_add_line(json_t *stats, struct slice line)
{
	char *name = allocated(strndup(line.ptr, line.len)), *value = strchr(name, ' ');

	if (value != NULL) {
		*value++ = '\0';
		(void)json_object_set_new_nocheck(stats, name, json_string_nocheck(value));
	}
	free(name);
}

/* Sends REQUEST to the client port at A. Returns the "STAT name value" lines as an object, or NULL
 * with the reason in *WHY. */
static json_t *
ask_stats(const struct options *o, const struct address *a, const char *request, const char **why)
{
	json_t *stats = json_object();
	struct session s = {0};
	struct slice line;
	bool whole = session_ask(&s, o, a, slice_of_string(request), &line);

	/* No END follows an error. */
	if (whole && slice_has_prefix(line, "CLIENT_ERROR"))
		whole = session_fail(&s,
		    memmem(line.ptr, line.len, "not allowed", strlen("not allowed")) != NULL
			? client_disabled
			: client_rejected);
	else if (whole && slice_has_prefix(line, "SERVER_ERROR"))
		whole =
		    session_fail(&s, "the server replied with an error; it may be out of memory");
	/* A server that does not know the request has no such statistics. */
	if (whole && !slice_has_prefix(line, "ERROR"))
		for (; whole && !slice_is(line, "END"); whole = session_line(&s, &line))
			if (slice_take_prefix(&line, "STAT "))
				stats_add_line(stats, line);
	if (s.is_open)
		host_addresses_learn(&s.channel, stats);
	session_release(&s, o, a);
	*why = s.why;
	if (whole)
		return stats;
	json_decref(stats);
	return NULL;
}

json_t *
json_of(struct slice bytes)
{
	json_t *text = json_stringn(bytes.ptr, bytes.len);
	char *escaped, *p;

	if (text != NULL || (escaped = malloc(4 * bytes.len + 1)) == NULL)
		return text;
	p = escaped;
	for (size_t i = 0; i < bytes.len; i++) {
		unsigned char byte = (unsigned char)bytes.ptr[i];

		if (byte < 0x80)
			*p++ = (char)byte;
		else
			p += snprintf(p, 5, "\\x%02x", byte);
	}
	text = json_stringn(escaped, (size_t)(p - escaped));
	free(escaped);
	return text;
}

void
put_count(json_t *object, const char *name, uint64_t count)
{
	(void)json_object_set_new(object, name, json_integer((json_int_t)count));
}

long long
number_in(json_t *object, const char *name)
{
	return json_integer_value(json_object_get(object, name));
}

const char *
text_in(json_t *object, const char *name)
{
	return json_string_value(json_object_get(object, name));
}

const char *
string_in(json_t *object, const char *name)
{
	const char *text = text_in(object, name);

	return text == NULL ? "-" : text;
}

json_t *
find_by(json_t *list, const char *name, struct slice value)
{
	for (size_t i = 0; i < json_array_size(list); i++) {
		const char *text = text_in(json_array_get(list, i), name);

		if (text != NULL && slice_is(value, text))
			return json_array_get(list, i);
	}
	return NULL;
}

const char *
node_figure(json_t *stats, struct slice node, const char *name)
{
	char full[TOPOLOGY_NAME_MAX + 64];

	(void)snprintf(full, sizeof(full), "%.*s:%s", (int)node.len, node.ptr, name);
	return text_in(stats, full);
}

bool
node_is_down(json_t *stats, struct slice node)
{
	const char *state = node_figure(stats, node, "state");

	return state != NULL && strcmp(state, "unreachable") == 0;
}

long long
highest_figure(const struct topology *t, json_t *stats, const char *name)
{
	long long most = 0;

	for (unsigned i = 0; i < topology_count(t); i++) {
		long long value = figure_number(node_figure(stats, topology_node_name(t, i), name));

		most = value > most ? value : most;
	}
	return most;
}

const char *
hit_ratio(char text[HIT_RATIO_MAX], long long hits, long long misses)
{
	if (hits + misses > 0)
		(void)snprintf(
		    text, HIT_RATIO_MAX, "%.2f%%", 100.0 * (double)hits / (double)(hits + misses));
	else
		(void)snprintf(text, HIT_RATIO_MAX, "-");
	return text;
}

/* ---------------------------------------------------------------- nodes that ask their clients for a password */

static void
set_figure(json_t *stats, struct slice node, const char *name, const char *value)
{
	char full[TOPOLOGY_NAME_MAX + 64];

	(void)snprintf(full, sizeof(full), "%.*s:%s", (int)node.len, node.ptr, name);
	(void)json_object_set_new_nocheck(stats, full, json_string_nocheck(value));
}

/* Adds what OP's node says of itself to STATS, as `stats cluster` has it. */
static bool
add_figures(json_t *stats, struct slice node, struct peer_client *op, const char **why)
{
	json_t *own = operator_group_on(op, "", why), *value;
	const char *name;

	if (own == NULL)
		return false;
	json_object_foreach(own, name, value)
	    set_figure(stats, node, name, json_string_value(value));
	json_decref(own);
	return true;
}

/* Connects to the peer port after the client port has failed with *WHY. */
static struct peer_client *
open_instead(const struct options *o, const struct address *a, const char **why)
{
	const bool needs_login = client_is_refusal(*why);
	struct peer_client *op = operator_open(o, a, why);

	if (op == NULL && needs_login && o->secret == NULL)
		*why = secure_blame_login(*why);
	return op;
}

/* The figures of GROUP of the node at A. A node that does not know GROUP answers with others. */
json_t *
operator_group(
    const struct options *o, const struct address *a, const char *group, const char **why)
{
	struct peer_client *op = open_instead(o, a, why);
	json_t *stats = op != NULL ? operator_group_on(op, group, why) : NULL;

	if (stats != NULL || *why == operator_empty_reply)
		kept_put_peer(o, a, &op);
	operator_close(&op);
	return stats;
}

/* Like operator_group, but fails if the node does not know GROUP. */
static json_t *
operator_known_group(
    const struct options *o, const struct address *a, const char *group, const char **why)
{
	json_t *stats = operator_group(o, a, group, why);

	/* A group can be empty, such as the latencies of a node that has had no request. */
	if (stats == NULL && *why == operator_empty_reply)
		return allocated(json_object());
	if (json_object_get(stats, "forwarded_in") == NULL)
		return stats;
	json_decref(stats);
	*why = client_needs_user;
	return NULL;
}

/* `stats replication` of the node at A. Nodes of version 0.1.0 answer with other figures, without "marked". */
static json_t *
operator_replication(const struct options *o, const struct address *a, const char **why)
{
	json_t *stats = operator_group(o, a, "replication", why);

	if (stats == NULL || json_object_get(stats, "marked") != NULL)
		return stats;
	json_decref(stats);
	*why =
	    "this node's version does not report resync progress on the peer port; with -Y, use --user=FILE to query the client port";
	return NULL;
}

/* `stats cluster` of the node at A, without the figures of others. */
static json_t *
operator_cluster(
    const struct options *o, const struct address *a, struct topology **t, const char **why)
{
	struct peer_client *op = open_instead(o, a, why);
	json_t *stats = json_object();
	unsigned self;
	bool whole;

	*t = op == NULL ? NULL : operator_topology(op, why);
	whole = *t != NULL;
	if (whole && topology_find_id(*t, op->handshake.theirs.node_id, &self)) {
		struct slice name = topology_node_name(*t, self);

		(void)json_object_set_new(stats, "self", json_stringn_nocheck(name.ptr, name.len));
		set_figure(stats, name, "state", "self");
		whole = add_figures(stats, name, op, why);
	}
	if (whole && json_object_update_new(stats, operator_group_on(op, "job", why)) == 0)
		kept_put_peer(o, a, &op);
	operator_close(&op);
	if (whole)
		return stats;
	topology_free(t);
	json_decref(stats);
	return NULL;
}

struct others {
	const struct options *o;
	const struct topology *t;
	json_t *stats, *figures[TOPOLOGY_NODES_MAX];
};

static void
ask_other(void *others, unsigned i)
{
	struct others *all = others;
	struct slice name = topology_node_name(all->t, i);
	struct address a = address_of(topology_node(all->t, i));
	struct peer_client *op;
	const char *why;
	bool is_up;

	if (node_figure(all->stats, name, "state") != NULL)
		return;
	all->figures[i] = json_object();
	op = operator_open(all->o, &a, &why);
	is_up = op != NULL && add_figures(all->figures[i], name, op, &why);
	set_figure(all->figures[i], name, "state", is_up ? "linked" : "unreachable");
	if (is_up)
		kept_put_peer(all->o, &a, &op);
	operator_close(&op);
}

/* Adds to STATS the figures of those nodes of T that it lacks. */
static void
complete(const struct options *o, const struct topology *t, json_t *stats)
{
	struct others all = {.o = o, .t = t, .stats = stats};

	if (!is_operator(o))
		return;
	in_parallel((unsigned)topology_count(t), ask_other, &all);
	for (unsigned i = 0; i < topology_count(t); i++) {
		if (all.figures[i] != NULL)
			(void)json_object_update(stats, all.figures[i]);
		json_decref(all.figures[i]);
	}
}

/* ---------------------------------------------------------------- all nodes */

json_t *
client_replication_at(const struct options *o, const struct topology_node *node, const char **why)
{
	const struct address a = address_of(node);
	json_t *stats = ask_stats(o, &a, "stats replication\r\n", why);

	if (stats == NULL && is_operator(o) && client_needs_secret(*why))
		return operator_replication(o, &a, why);
	return stats;
}

json_t *
client_port_group(
    const struct options *o, const struct address *a, const char *group, const char **why)
{
	char request[1024];

	(void)snprintf(
	    request, sizeof(request), "stats%s%s\r\n", group[0] != '\0' ? " " : "", group);
	return ask_stats(o, a, request, why);
}

json_t *
client_group_at(const struct options *o, const struct address *a, const char *group,
    const char *figure, const char **why)
{
	json_t *stats = client_port_group(o, a, group, why);
	const bool at_peer_port = stats == NULL && is_operator(o) && client_needs_secret(*why);

	if (at_peer_port)
		stats = operator_known_group(o, a, group, why);
	if (stats != NULL && figure != NULL && json_object_get(stats, figure) == NULL) {
		json_decref(stats);
		stats = NULL;
		*why = !at_peer_port ? client_unsupported : client_needs_user;
	}
	return stats;
}

json_t *
client_cluster_at(
    const struct options *o, const struct address *a, struct topology **t, const char **why)
{
	json_t *stats = ask_stats(o, a, "stats cluster\r\n", why);
	const char *text = text_in(stats, "full_topology");

	if (stats == NULL && is_operator(o) && client_needs_secret(*why))
		return operator_cluster(o, a, t, why);
	if (stats == NULL)
		return NULL;
	if (text == NULL)
		text = text_in(stats, "topology");
	if (text != NULL && topology_decode(t, slice_of_string(text)) == TOPOLOGY_OK)
		return stats;
	json_decref(stats);
	*why = client_no_member;
	return NULL;
}

json_t *
client_own_figures(const struct options *o)
{
	struct slice list = slice_of_string(o->server);
	const char *why = client_no_member, *peer_why = "", *self;
	struct topology *t = NULL;
	json_t *stats = NULL;
	struct address a;

	while (stats == NULL && address_next(&list, &a)) {
		stats = client_port_group(o, &a, "node", &why);
		if (stats != NULL || !is_operator(o))
			continue;
		if (client_needs_secret(why))
			stats = operator_cluster(o, &a, &t, &why);
		else if (client_is_crowded(why))
			stats = operator_cluster(o, &a, &t, &peer_why);
	}
	topology_free(&t);
	if (stats == NULL && !client_is_refusal(why))
		client_give_up(o, why);
	self = text_in(stats, "self");
	if (self != NULL && self[0] != '\0')
		return stats;
	json_decref(stats);
	return NULL;
}

json_t *
client_cluster_try(const struct options *o, struct topology **t, const char **why)
{
	struct slice list = slice_of_string(o->server);
	struct address a;
	json_t *stats = NULL;

	while (stats == NULL && address_next(&list, &a))
		stats = client_cluster_at(o, &a, t, why);
	if (stats != NULL)
		complete(o, *t, stats);
	return stats;
}

json_t *
client_cluster_from(const struct options *o, const struct topology *t, struct topology **now)
{
	json_t *stats = NULL;

	for (unsigned i = 0; i < topology_count(t) && stats == NULL; i++) {
		const struct address a = address_of(topology_node(t, i));
		const char *why;

		stats = client_cluster_at(o, &a, now, &why);
	}
	if (stats != NULL)
		complete(o, *now, stats);
	return stats;
}

json_t *
client_cluster_of(const struct options *o, const struct topology *t)
{
	for (unsigned i = 0; i < topology_count(t); i++) {
		const struct address a = address_of(topology_node(t, i));
		struct topology *theirs;
		const char *why;
		json_t *stats = client_cluster_at(o, &a, &theirs, &why);
		bool same;

		if (stats == NULL)
			continue;
		same = topology_epoch(theirs) == topology_epoch(t);
		topology_free(&theirs);
		if (same) {
			complete(o, t, stats);
			return stats;
		}
		json_decref(stats);
	}
	return NULL;
}

json_t *
client_cluster(const struct options *o, struct topology **t)
{
	const char *why;
	json_t *stats = client_cluster_try(o, t, &why);

	if (stats == NULL)
		client_give_up(o, why);
	return stats;
}

json_t *
client_cluster_if_any(const struct options *o, struct topology **t)
{
	const char *why;
	json_t *stats = client_cluster_try(o, t, &why);

	if (stats == NULL && why != client_no_member)
		client_give_up(o, why);
	return stats;
}
