/* ringctl/commands/top.c: the cluster at this moment, in one view that is new each second: what `status`, `ring`, `latency` and `hotkeys` tell. What is
 * wrong stands first, since a terminal may have no room for all. The dashboard (server/http/dashboard) shows the same. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "ringctl/commands/commands.h"
#include "ringctl/commands/findings.h"
#include "ringctl/table.h"

#define EACH_MS   1000
#define ANSWER_MS 1000 /* a node that is gone is not to hold up the view for long */
#define HOT_SHOWN 10u
#define COLUMNS   80u /* of output that does not go to a terminal */

/* Kinds of requests below this part of a node's requests say nothing of how long its clients wait. */
#define RARE 100

/* ---------------------------------------------------------------- asking */

/* Returns the addresses of all nodes, as --server has them, from malloc: any of them may be gone the next time. */
static char *
servers_of(const struct topology *t)
{
	size_t size = 1, used = 0;
	char *servers;

	for (unsigned i = 0; i < topology_count(t); i++)
		size += topology_node(t, i)->host.len + sizeof("[]:65535/65535,");
	servers = allocated(malloc(size));
	for (unsigned i = 0; i < topology_count(t); i++) {
		const struct topology_node *node = topology_node(t, i);
		bool is_ipv6 = memchr(node->host.ptr, ':', node->host.len) != NULL;

		used += (size_t)snprintf(servers + used, size - used, "%s%s%.*s%s:%u/%u",
		    i > 0 ? "," : "", is_ipv6 ? "[" : "", (int)node->host.len, node->host.ptr,
		    is_ipv6 ? "]" : "", node->port, node->peer_port);
	}
	return servers;
}

/* Adds up what NODE, of `latency`, has answered in the last second. One that does not tell has no "rate". */
static json_t *
answers_of(json_t *node)
{
	json_t *requests = json_object_get(node, "requests"), *one;
	long long rate = 0, hits = 0, misses = 0, p99 = 0;
	const char *name;

	if (requests == NULL)
		return json_pack("{s:O}", "name", json_object_get(node, "name"));
	json_object_foreach(requests, name, one)
	{
		long long count = number_in(one, "count_1s");

		rate += count;
		hits += strstr(name, ":get_hit") != NULL ? count : 0;
		misses += strstr(name, ":get_miss") != NULL ? count : 0;
	}
	json_object_foreach(requests, name, one)
	{
		if (number_in(one, "count_1s") * RARE > rate && number_in(one, "p99_1s") > p99)
			p99 = number_in(one, "p99_1s");
	}
	return json_pack("{s:O, s:I, s:I, s:I, s:I}", "name", json_object_get(node, "name"), "rate",
	    (json_int_t)rate, "hits", (json_int_t)hits, "misses", (json_int_t)misses, "p99_ns",
	    (json_int_t)p99);
}

static json_t *
look(const struct options *o, bool in_cluster)
{
	const struct arguments none = {0};
	enum status status = STATUS_OK;
	json_t *view = in_cluster ? status_overview(o, &status) : json_object();
	json_t *ring = in_cluster ? run_ring(o, &none, &status) : NULL;
	json_t *latency = run_latency(o, &none, &status), *nodes = json_array(), *one;
	size_t i;

	json_array_foreach(json_object_get(latency, "nodes"), i, one)
	{
		(void)json_array_append_new(nodes, answers_of(one));
	}
	json_decref(latency);
	json_array_foreach(json_object_get(view, "nodes"), i, one)
	{
		json_t *owner = find_by(json_object_get(ring, "nodes"), "name",
		    slice_of_string(string_in(one, "name")));

		if (owner != NULL)
			(void)json_object_set(one, "share", json_object_get(owner, "share"));
	}
	json_decref(ring);
	(void)json_object_set_new(view, "answers", nodes);
	(void)json_object_set_new(view, "hotkeys", run_hotkeys(o, &none, &status));
	return view;
}

/* ---------------------------------------------------------------- showing */

static double
percent_in(json_t *object, const char *name)
{
	return 100.0 * json_real_value(json_object_get(object, name));
}

static void
add_cell(json_t *row, json_t *text)
{
	(void)json_array_append_new(row, text);
}

/* NODE is the entry of `status`, or NULL for a standalone server. */
static json_t *
node_row(json_t *answers, json_t *node)
{
	json_t *row = json_pack(
	    "[O, s]", json_object_get(answers, "name"), node != NULL ? node_state(node) : "up");
	char ratio[HIT_RATIO_MAX];

	if (json_object_get(answers, "rate") == NULL)
		return row;
	add_cell(row, json_sprintf("%lld", number_in(answers, "rate")));
	add_cell(row, json_sprintf("%.1f", (double)number_in(answers, "p99_ns") / 1000));
	add_cell(row,
	    json_string(
		hit_ratio(ratio, number_in(answers, "hits"), number_in(answers, "misses"))));
	if (json_object_get(node, "epoch") == NULL)
		return row;
	add_cell(row, json_sprintf("%.1f%%", percent_in(node, "share")));
	add_cell(row, json_sprintf("%lld", primary_keys(node)));
	add_cell(row, json_sprintf("%lld", number_in(node, "copy_items")));
	add_cell(row, json_sprintf("%lld", number_in(node, "bytes") >> 20));
	add_cell(row, json_sprintf("%lld", number_in(node, "limit_maxbytes") >> 20));
	add_cell(row, json_sprintf("%.1f", (double)number_in(node, "lag_us") / 1000));
	return row;
}

static void
write_nodes(FILE *out, json_t *answers, json_t *nodes, size_t width)
{
	static const struct table_column columns[] = {
	    {"node", 0, 0},
	    {"state", 0, 0},
	    {"req/s", 7, 0},
	    {"p99 us", 7, 0},
	    {"hits", 7, 0},
	    {"share", 6, 4},
	    {"primary", 0, 3},
	    {"replica", 0, 6},
	    {"used MB", 0, 1},
	    {"max MB", 0, 5},
	    {"lag ms", 0, 2},
	};
	const size_t standalone_columns = 5;
	json_t *rows = json_array(), *one;
	size_t i;

	json_array_foreach(answers, i, one)
	{
		(void)json_array_append_new(rows,
		    node_row(one, find_by(nodes, "name", slice_of_string(string_in(one, "name")))));
	}
	(void)fputc('\n', out);
	table_write(out, columns,
	    nodes != NULL ? sizeof(columns) / sizeof(columns[0]) : standalone_columns, rows, width);
	json_decref(rows);
}

static void
write_hot(FILE *out, json_t *keys, size_t width)
{
	static const struct table_column columns[] = {
	    {"hot key", 40, 0}, {"req/s", 10, 0}, {"share", 8, 0}};
	json_t *rows = json_array();

	for (size_t i = 0; i < json_array_size(keys) && i < HOT_SHOWN; i++) {
		json_t *one = json_array_get(keys, i);

		(void)json_array_append_new(rows,
		    json_pack("[O, o, o]", json_object_get(one, "key_text"),
			json_sprintf("%lld", number_in(one, "rate")),
			json_sprintf("%.2f%%", percent_in(one, "share"))));
	}
	if (json_array_size(rows) > 0) {
		(void)fputc('\n', out);
		table_write(out, columns, sizeof(columns) / sizeof(columns[0]), rows, width);
	}
	json_decref(rows);
}

/* Writes what is wrong in the cluster, and what to do. */
static void
write_state(FILE *out, json_t *view, size_t width)
{
	json_t *verdict = allocated(findings_verdict(view));

	paragraph_write(out, json_string_value(verdict), width);
	json_decref(verdict);
	findings_write(out, view, "", width);
}

/* Writes what all nodes do together. */
static void
write_total(FILE *out, json_t *view, size_t width)
{
	long long hits = 0, misses = 0;
	char ratio[HIT_RATIO_MAX], cluster[256] = "", text[512];
	json_t *one;
	size_t i;

	json_array_foreach(json_object_get(view, "answers"), i, one)
	{
		hits += number_in(one, "hits");
		misses += number_in(one, "misses");
	}
	if (json_object_get(view, "nodes") != NULL)
		(void)snprintf(cluster, sizeof(cluster), "; cluster %s, epoch %lld, %lld replica%s",
		    string_in(view, "cluster_id"), number_in(view, "epoch"),
		    number_in(view, "replicas"), number_in(view, "replicas") == 1 ? "" : "s");
	(void)snprintf(text, sizeof(text), "%lld req/s, hit ratio %s%s",
	    number_in(json_object_get(view, "hotkeys"), "rate"), hit_ratio(ratio, hits, misses),
	    cluster);
	paragraph_write(out, text, width);
}

static void
write_view(FILE *out, json_t *view)
{
	const size_t width = terminal_width(COLUMNS);
	json_t *nodes = json_object_get(view, "nodes");

	if (nodes != NULL)
		write_state(out, view, width);
	write_total(out, view, width);
	write_nodes(out, json_object_get(view, "answers"), nodes, width);
	write_hot(out, json_object_get(json_object_get(view, "hotkeys"), "keys"), width);
}

void
print_top(json_t *view)
{
	write_view(stdout, view);
}

/* Prints the lines of TEXT for which the terminal has room, so that the first ones stay in sight. */
static void
print_screen(const char *text)
{
	struct winsize size;
	size_t rows = SIZE_MAX, columns = SIZE_MAX;

	if (ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_row > 1 && size.ws_col > 0) {
		rows = size.ws_row - 1u;
		columns = size.ws_col;
	}
	while (*text != '\0') {
		size_t len = strcspn(text, "\n"), needs = len == 0 ? 1 : (len - 1) / columns + 1;

		if (needs > rows)
			break;
		rows -= needs;
		(void)printf("%.*s\n", (int)len, text);
		text += len + (text[len] == '\n');
	}
	(void)fflush(stdout);
}

/* Shows VIEW in place of the last one. */
static void
show_view(json_t *view)
{
	char *text = NULL;
	size_t len;
	FILE *out = allocated(open_memstream(&text, &len));

	write_view(out, view);
	if (fclose(out) != 0)
		die(STATUS_USAGE, "out of memory");
	/* To the first place of the screen, and nothing behind it. */
	(void)fputs("\033[H\033[J", stdout);
	print_screen(text);
	free(text);
}

/* Makes *SERVERS, which is from malloc or NULL, the addresses of the nodes that the cluster has at this moment. False where the server is no
 * member of one. Dies where none answers. */
static bool
find_nodes(struct options *o, char **servers)
{
	struct topology *t;
	json_t *stats = client_cluster_if_any(o, &t);

	if (stats == NULL)
		return false;
	free(*servers);
	*servers = servers_of(t);
	o->server = *servers;
	topology_free(&t);
	json_decref(stats);
	return true;
}

json_t *
run_top(const struct options *o, const struct arguments *a, enum status *status)
{
	struct options all = *o;
	char *servers = NULL;
	json_t *view;

	(void)a;
	(void)status;
	if (!o->has_timeout)
		all.timeout = ANSWER_MS;
	for (;;) {
		view = look(&all, find_nodes(&all, &servers));
		if (o->json || !isatty(STDOUT_FILENO))
			break;
		show_view(view);
		json_decref(view);
		rest(EACH_MS);
	}
	free(servers);
	return view;
}
