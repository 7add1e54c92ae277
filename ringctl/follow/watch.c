/* ringctl/follow/watch.c: see watch.h. */
#include "ringctl/follow/watch.h"

#include <xxhash.h>

#include "base/key_name.h"
#include "base/losses.h"
#include "base/number.h"
#include "proto/resp/table.h"
#include "ringctl/fleet.h"
#include "ringctl/key_text.h"
#include "ringctl/resp_session.h"

#define INFO_MAX    (1u << 20)
#define TIMEOUT_MS  1000
#define THOROUGH_MS 1000u /* between two reads of the topology, the losses and the flushes */
#define SPARE_NODES 5u

struct figures {
	uint64_t process; /* a hash of its run_id; 0: it has never answered */
	uint64_t evictions, writes, database_flushes;
};

struct node {
	char name[TOPOLOGY_NAME_MAX + 8];
	struct session session;
	struct figures figures;
	uint64_t losses, flushes;
	bool has_counted_flushes, was_flushed;
	bool answered; /* in the last poll */
	bool has_restarted;
	struct node *next;
};

struct watch {
	struct options o;
	struct fleet fleet;
	struct node *nodes; /* all that were ever seen */
	uint64_t refreshed_ms;
};

static const char *
explain(struct session *s UNUSED, int error UNUSED)
{
	return "no answer";
}

static struct node *
node_at(struct watch *w, unsigned i)
{
	const struct slice name = fleet_name(&w->fleet, i);
	struct node *n = w->nodes;

	while (n != NULL && !slice_is(name, n->name))
		n = n->next;
	if (n != NULL)
		return n;
	n = allocated(calloc(1, sizeof(*n)));
	ASSERT(name.len < sizeof(n->name));
	memcpy(n->name, name.ptr, name.len);
	n->next = w->nodes;
	return w->nodes = n;
}

static bool
connect_to(struct watch *w, unsigned i, struct session *s)
{
	static const struct session_kind kind = {INFO_MAX, UINT64_MAX, explain};
	const struct address address = fleet_address(&w->fleet, i);
	struct session_reply reply;

	if (!session_connect(s, &kind, &w->o, &address) || w->o.user == NULL)
		return s->is_open;
	return resp_session_log_in(s, &w->o, &reply);
}

static bool
ask_info(struct watch *w, unsigned i, const struct slice *argv, uint32_t argc, struct slice *info)
{
	struct session *s = &node_at(w, i)->session;
	struct session_reply reply;

	if (!s->is_open && !connect_to(w, i, s))
		return false;
	buffer_put_command(&s->output, argv, argc);
	if (!resp_session_read(s, INFO_MAX, &reply))
		return false;
	if (reply.type != '$' || reply.number < 0)
		return session_fail(s, "INFO is refused");
	*info = reply.text;
	return true;
}

/* NAME is "set" or "xgroup|create". */
static bool
is_write(struct slice name)
{
	unsigned op = resp_find(RESP_OP_NONE, slice_take_until(&name, '|'));

	if (op != RESP_OP_NONE && name.len > 0)
		op = resp_find(op, name);
	return op != RESP_OP_NONE && (resp_row(op)->flags & CMD_WRITE) && op != OP_RESP_DEL &&
	    op != OP_RESP_UNLINK && op != OP_RESP_HDEL;
}

static struct figures
figures_of(struct slice info)
{
	struct figures f = {0};

	while (info.len > 0) {
		struct slice line = slice_take_until(&info, '\n');
		struct slice name = slice_take_until(&line, ':');
		struct slice value = slice_take_until(&line, '\r');
		uint64_t calls;

		if (slice_is(name, "run_id"))
			f.process = XXH3_64bits(value.ptr, value.len) | 1;
		else if (slice_is(name, "evicted_keys"))
			(void)number_parse_u64(value, &f.evictions);
		else if (!slice_take_prefix(&name, "cmdstat_") ||
		    !slice_take_prefix(&value, "calls=") ||
		    !number_parse_u64(slice_take_until(&value, ','), &calls))
			continue;
		else if (slice_is(name, "flushdb") || slice_is(name, "swapdb"))
			f.database_flushes += calls;
		else if (is_write(name))
			f.writes += calls;
	}
	return f;
}

/* A counter falls if the statistics are reset. */
static uint64_t
rise(uint64_t before, uint64_t now)
{
	return now >= before ? now - before : now;
}

/* Counts the losses after which no node may have a key. */
static bool
has_new_losses(struct watch *w, unsigned i, bool is_first)
{
	static const enum loss_reason reasons[] = {
	    LOSS_DISCARDED, LOSS_NO_COPY, LOSS_RESYNC, LOSS_PROMOTE};
	const struct address address = fleet_address(&w->fleet, i);
	struct node *n = node_at(w, i);
	const uint64_t before = n->losses;
	const char *why;
	json_t *stats = client_group_at(&w->o, &address, "losses", NULL, &why);

	if (stats == NULL)
		return false;
	n->losses = 0;
	for (size_t r = 0; r < sizeof(reasons) / sizeof(*reasons); r++) {
		const struct slice reason = slice_of_string(loss_name(reasons[r]));

		n->losses += figure_unsigned(node_figure(stats, reason, "lost_items"), 0) +
		    figure_unsigned(node_figure(stats, reason, "uncounted"), 0);
	}
	json_decref(stats);
	return !is_first && rise(before, n->losses) > 0;
}

static void
count_flushes(struct watch *w, unsigned i)
{
	const struct address address = fleet_address(&w->fleet, i);
	struct node *n = node_at(w, i);
	const uint64_t before = n->flushes;
	const char *why;
	json_t *stats = client_group_at(&w->o, &address, "", "cmd_flush", &why);

	if (stats == NULL)
		return;
	n->flushes = figure_unsigned(text_in(stats, "cmd_flush"), 0);
	n->was_flushed |= n->has_counted_flushes && rise(before, n->flushes) > 0;
	n->has_counted_flushes = true;
	json_decref(stats);
}

static void
poll_node(struct watch *w, unsigned i, bool is_thorough, struct findings *found)
{
	const struct slice request[] = {SLICE_LITERAL("INFO"), SLICE_LITERAL("server"),
	    SLICE_LITERAL("stats"), SLICE_LITERAL("commandstats")};
	struct node *n = node_at(w, i);
	const struct figures before = n->figures;
	const bool had_answered = n->answered;
	struct slice info;

	if (!(n->answered = ask_info(w, i, request, 4, &info)))
		return;
	n->figures = figures_of(info);
	if (before.process == n->figures.process) {
		found->evictions += rise(before.evictions, n->figures.evictions);
		found->writes += had_answered ? rise(before.writes, n->figures.writes) : 0;
		found->database_flushes +=
		    had_answered ? rise(before.database_flushes, n->figures.database_flushes) : 0;
	} else if (before.process != 0) {
		n->has_restarted = true;
		n->losses = n->flushes = 0;
		n->has_counted_flushes = false;
	}
	if (!is_thorough && before.process == n->figures.process)
		return;
	count_flushes(w, i);
	if (w->fleet.topology != NULL)
		found->has_lost_data |= has_new_losses(w, i, before.process == 0);
}

/* Unlike fleet_refresh, it does not pause. */
static void
refresh_topology(struct watch *w)
{
	struct topology *newer = NULL;

	w->refreshed_ms = monotonic_ms();
	if (w->fleet.topology == NULL)
		return;
	json_decref(client_cluster_from(&w->o, w->fleet.topology, &newer));
	if (newer != NULL && topology_epoch(newer) > topology_epoch(w->fleet.topology)) {
		topology_free(&w->fleet.topology);
		w->fleet.topology = newer;
	} else {
		topology_free(&newer);
	}
}

/* A node that joins also counts an old flush when it hears of it, so all nodes must agree. */
static bool
was_flushed(struct watch *w)
{
	unsigned flushed = 0, others = 0;

	for (unsigned i = 0; i < fleet_count(&w->fleet); i++) {
		if (fleet_has_keys(&w->fleet, i) && node_at(w, i)->answered) {
			flushed += node_at(w, i)->was_flushed;
			others += !node_at(w, i)->was_flushed;
		}
	}
	return flushed > 0 && others == 0;
}

/* A key survives as many restarts as it has replicas. Whether each node had recovered before the
 * next one restarted is unknown, so the restarts add up. */
static struct findings
poll_nodes(struct watch *w, bool is_thorough)
{
	const struct topology *t = w->fleet.topology;
	unsigned replicas = t != NULL ? topology_options(t)->replicas : 0;
	unsigned holders = 0, silent = 0, restarted = 0;
	struct findings found = {0};

	for (unsigned i = 0; i < fleet_count(&w->fleet); i++) {
		if (!fleet_has_keys(&w->fleet, i))
			continue;
		poll_node(w, i, is_thorough, &found);
		holders++;
		silent += !node_at(w, i)->answered;
	}
	for (const struct node *n = w->nodes; n != NULL; n = n->next)
		restarted += n->has_restarted;
	found.has_lost_data |= restarted > replicas;
	for (struct node *n = w->nodes; n != NULL && found.has_lost_data; n = n->next)
		n->has_restarted = false;
	replicas = holders > replicas ? replicas : holders - (holders > 0);
	found.is_down = silent > replicas;
	found.was_flushed = was_flushed(w);
	return found;
}

struct findings
watch_poll(struct watch *w, bool is_thorough)
{
	is_thorough |= monotonic_ms() - w->refreshed_ms >= THOROUGH_MS;
	if (is_thorough)
		refresh_topology(w);
	return poll_nodes(w, is_thorough);
}

void
watch_list_servers(const struct watch *w, struct buffer *list)
{
	const unsigned count = w->fleet.topology != NULL ? fleet_count(&w->fleet) : 0;

	buffer_printf(list, "%s", w->o.server);
	for (unsigned i = 0; i < count && i < SPARE_NODES; i++) {
		const struct address a = fleet_address(&w->fleet, i);
		const bool is_ipv6 = memchr(a.host.ptr, ':', a.host.len) != NULL;

		if (a.port != w->fleet.server.port || !slice_equal(a.host, w->fleet.server.host))
			buffer_printf(list, ",%s%.*s%s:%u", is_ipv6 ? "[" : "", (int)a.host.len,
			    a.host.ptr, is_ipv6 ? "]" : "", a.port);
	}
	buffer_append(list, slice_of("", 1));
	(void)allocated(list->failed ? NULL : list);
}

void
watch_databases(struct watch *w, bool has_keys[KEY_DATABASES])
{
	const struct slice request[] = {SLICE_LITERAL("INFO"), SLICE_LITERAL("keyspace")};
	struct slice info = SLICE_LITERAL("");

	memset(has_keys, 0, KEY_DATABASES * sizeof(*has_keys));
	for (unsigned i = 0; i < fleet_count(&w->fleet) && info.len == 0; i++)
		if (fleet_has_keys(&w->fleet, i))
			(void)ask_info(w, i, request, 2, &info);
	while (info.len > 0) {
		struct slice line = slice_take_until(&info, '\n');
		uint32_t db;

		if (slice_take_prefix(&line, "db") &&
		    number_parse_u32(slice_take_until(&line, ':'), &db) && db < KEY_DATABASES)
			has_keys[db] = true;
	}
}

/* A line is "POOL NAME,SETTING=VALUE,...". */
json_t *
watch_pool_with_ttl(struct watch *w)
{
	struct session s = {0};
	json_t *found = NULL;
	struct slice line;
	bool has_line =
	    session_ask(&s, &w->o, &w->fleet.server, SLICE_LITERAL("pools list\r\n"), &line);

	for (; has_line && slice_take_prefix(&line, "POOL "); has_line = session_line(&s, &line)) {
		const struct slice name = slice_take_until(&line, ',');

		while (line.len > 0 && found == NULL) {
			const struct slice setting = slice_take_until(&line, ',');

			if (slice_has_prefix(setting, "ttl=") ||
			    slice_has_prefix(setting, "jitter="))
				found = printable_text(name);
		}
	}
	session_close(&s);
	return found;
}

struct watch *
watch_new(const struct options *o)
{
	struct watch *w = allocated(calloc(1, sizeof(*w)));

	w->o = *o;
	w->o.secret = NULL;
	fleet_init(&w->fleet, o);
	w->o.timeout = o->has_timeout ? o->timeout : TIMEOUT_MS;
	return w;
}

void
watch_free(struct watch **w)
{
	for (struct node *n = (*w)->nodes, *next; n != NULL; n = next) {
		next = n->next;
		session_close(&n->session);
		free(n);
	}
	fleet_fini(&(*w)->fleet);
	free(*w);
	*w = NULL;
}
