/* server/resp/sentinel/replies.c: SENTINEL, and ROLE and `INFO sentinel` on the sentinel port.
 *
 * An entry has all of Redis' fields in Redis' order, because some clients read them by position.
 */
#include <stdio.h>
#include <stdlib.h>

#include "base/log.h"
#include "server/link/cluster.h"
#include "server/resp/sentinel/impl.h"
#include "server/settings/settings.h"

/* The pairs that begin each entry, and those that follow for masters and replicas. */
#define COMMON_FIELDS 11u
#define SERVER_FIELDS 3u

/* Lettuce checks no role. It closes its connection to an address that is no longer listed, so after a
 * failback it would lose the commands in flight to the old master's client port. */
static struct view *
view_for(const struct conn *c)
{
	struct view *v = view_new(c);

	if (v != NULL && c->session->follows_roles)
		view_adapt_to_roles(v);
	else if (v != NULL && sentinel_library_is(c, "Lettuce"))
		view_use_client_ports(v);
	return v;
}

/* ---------------------------------------------------------------- counts */

/* A client that follows roles sets a second master aside for good, and copes badly with a later
 * master that it has not been told of. */
static bool
is_listed_replica(const struct view *v, const struct view_node *n, const struct view_master *m)
{
	if (!view_is_replica(n, m->node))
		return false;
	if (v->is_by_role)
		return n->reports_role;
	if (n->reports_role && n == v->masters[0].node)
		return false; /* it reports the role master */
	return n->is_up;
}

static unsigned
count_replicas(const struct view *v, const struct view_master *m)
{
	unsigned count = 0;

	for (unsigned i = 0; i < v->count; i++)
		count += is_listed_replica(v, &v->nodes[i], m);
	return count;
}

static unsigned
count_other_sentinels(const struct view *v, bool only_up)
{
	unsigned count = 0;

	for (unsigned i = 0; i < v->count; i++)
		count += view_is_sentinel(&v->nodes[i]) && (v->nodes[i].is_up || !only_up);
	return count;
}

/* The majority of the voters. */
static unsigned
quorum_of(const struct worker *w)
{
	const struct keeper_page *page =
	    w->cluster != NULL ? w->cluster->cluster->keeper.page : NULL;

	return page != NULL ? load_relaxed(&page->voters) / 2 + 1 : 1;
}

/* ---------------------------------------------------------------- entries */

static void
text_field(struct conn *c, const char *name, const char *text)
{
	resp_bulk_string(c, name);
	resp_bulk_string(c, text);
}

static void
number_field(struct conn *c, const char *name, uint64_t number)
{
	resp_bulk_string(c, name);
	resp_bulk_integer(c, (int64_t)number);
}

/* Begins the entry for N's port of ROLE, which the caller completes with MORE fields. */
static void
begin_entry(struct conn *c, struct slice name, const struct view_node *n, enum port_role role,
    const char *flags, unsigned more)
{
	resp_map(c, COMMON_FIELDS + (role != PORT_SENTINEL ? SERVER_FIELDS : 0) + more);
	resp_bulk_string(c, "name");
	resp_bulk(c, name);
	text_field(c, "ip", n->told.host);
	number_field(c, "port", n->told.ports[role]);
	text_field(c, "runid", role != PORT_SENTINEL ? n->server_id : n->sentinel_id);
	text_field(c, "flags", flags);
	number_field(c, "link-pending-commands", 0);
	number_field(c, "link-refcount", 1);
	number_field(c, "last-ping-sent", 0);
	number_field(c, "last-ok-ping-reply", n->quiet_ms);
	number_field(c, "last-ping-reply", n->quiet_ms);
	number_field(c, "down-after-milliseconds", c->worker->server->settings->peer_timeout);
	if (role == PORT_SENTINEL)
		return;
	number_field(c, "info-refresh", n->quiet_ms);
	text_field(c, "role-reported", role == PORT_CLIENT ? "master" : "slave");
	number_field(c, "role-reported-time", n->quiet_ms);
}

/* As in Redis, num-other-sentinels includes those that are down: redis-py's min_other_sentinels
 * would otherwise refuse the new master after a crash. */
static void
reply_master(struct conn *c, const struct view *v, const struct view_master *m)
{
	begin_entry(c, v->names.list[m - v->masters], m->node, PORT_CLIENT,
	    m->is_down ? "s_down,master" : "master", 6);
	number_field(c, "config-epoch", v->basis.epoch);
	number_field(c, "num-slaves", count_replicas(v, m));
	number_field(c, "num-other-sentinels", count_other_sentinels(v, false));
	number_field(c, "quorum", quorum_of(c->worker));
	number_field(c, "failover-timeout", c->worker->server->settings->peer_timeout);
	number_field(c, "parallel-syncs", 1);
}

static void
reply_replica(struct conn *c, const struct view_node *n, const struct view_master *m)
{
	char name[VIEW_ADDRESS_MAX];

	begin_entry(c, slice_of_string(view_name(n, PORT_SENTINEL_REPLICA, name)), n,
	    PORT_SENTINEL_REPLICA, n->is_up ? "slave" : "s_down,slave", 7);
	number_field(c, "master-link-down-time", 0);
	text_field(
	    c, "master-link-status", n->is_up && n->is_in_sync && !m->is_down ? "ok" : "err");
	text_field(c, "master-host", m->node->told.host);
	number_field(c, "master-port", m->node->told.ports[PORT_CLIENT]);
	number_field(c, "slave-priority", 100);
	number_field(c, "slave-repl-offset", 0);
	number_field(c, "replica-announced", 1);
}

static void
reply_sentinel(struct conn *c, const struct view_node *n)
{
	begin_entry(c, slice_of_string(n->sentinel_id), n, PORT_SENTINEL, "sentinel", 3);
	number_field(c, "last-hello-message", n->quiet_ms);
	text_field(c, "voted-leader", "?");
	number_field(c, "voted-leader-epoch", 0);
}

/* ---------------------------------------------------------------- replies about one name */

typedef void name_reply(struct conn *c, const struct view *v, const struct view_master *m);

static void
reply_address(struct conn *c, const struct view *v, const struct view_master *m)
{
	if (!v->basis.has_quorum) {
		resp_null_array(c);
		return;
	}
	resp_array(c, 2);
	resp_bulk_string(c, m->node->told.host);
	resp_bulk_integer(c, m->node->told.ports[PORT_CLIENT]);
}

/* Predis sends reads to a replica by default, and fails if that reports the role master. */
static void
reply_replicas(struct conn *c, const struct view *v, const struct view_master *m)
{
	const bool lists = !sentinel_library_is(c, "predis");

	resp_array(c, lists ? count_replicas(v, m) : 0);
	for (unsigned i = 0; lists && i < v->count; i++)
		if (is_listed_replica(v, &v->nodes[i], m))
			reply_replica(c, &v->nodes[i], m);
}

static void
reply_sentinels(struct conn *c, const struct view *v, const struct view_master *m UNUSED)
{
	resp_array(c, count_other_sentinels(v, true));
	for (unsigned i = 0; i < v->count; i++)
		if (view_is_sentinel(&v->nodes[i]) && v->nodes[i].is_up)
			reply_sentinel(c, &v->nodes[i]);
}

static void
reply_quorum(struct conn *c, const struct view *v, const struct view_master *m UNUSED)
{
	const unsigned usable = count_other_sentinels(v, true) + 1;
	char text[96];

	if (!v->basis.has_quorum) {
		resp_error(c,
		    "NOQUORUM %u usable Sentinels. Not enough available Sentinels to reach the "
		    "majority and authorize a failover",
		    usable);
	} else if (v->count > 1 && !c->worker->cluster->votes) {
		resp_error(c,
		    "NOQUORUM %u usable Sentinels. This cluster has no automatic failover: see "
		    "ringctl status",
		    usable);
	} else {
		(void)snprintf(text, sizeof(text),
		    "OK %u usable Sentinels. Quorum and failover authorization can be reached",
		    usable);
		resp_simple(c, text);
	}
}

/* StackExchange.Redis takes the first word of the event +sentinel for a name. */
static void
warn_of_name(const struct resp_call *call)
{
	struct sentinel *sentinel = call->conn->worker->server->resp->sentinel;
	const struct slice name =
	    resp_is_one_word(call->argv[2]) ? call->argv[2] : SLICE_LITERAL("(not printable)");

	if (!slice_is(name, "sentinel") && add_relaxed(&sentinel->unknown_names, 1) == 0)
		log_warn(
		    "a Sentinel client asked for the unknown master \"%.*s\": add the name to --sentinel-names, or correct the client",
		    resp_shown(name), name.ptr);
}

static void
reply_for_name(const struct resp_call *call, name_reply *reply)
{
	struct conn *c = call->conn;
	struct view *v = view_for(c);
	unsigned i = 0;

	if (v == NULL) {
		resp_memory_error(c);
		return;
	}
	while (i < v->names.count && !slice_equal(v->names.list[i], call->argv[2]))
		i++;
	if (i < v->names.count) {
		reply(c, v, &v->masters[i]);
	} else {
		warn_of_name(call);
		if (reply == reply_address)
			resp_null_array(c);
		else
			resp_error(c, "ERR No such master with that name");
	}
	free(v);
}

void
resp_exec_sentinel_address(const struct resp_call *call)
{
	reply_for_name(call, reply_address);
}

void
resp_exec_sentinel_master(const struct resp_call *call)
{
	reply_for_name(call, reply_master);
}

void
resp_exec_sentinel_replicas(const struct resp_call *call)
{
	reply_for_name(call, reply_replicas);
}

void
resp_exec_sentinel_sentinels(const struct resp_call *call)
{
	reply_for_name(call, reply_sentinels);
}

void
resp_exec_sentinel_ckquorum(const struct resp_call *call)
{
	reply_for_name(call, reply_quorum);
}

/* ---------------------------------------------------------------- other replies */

void
resp_exec_sentinel_masters(const struct resp_call *call)
{
	struct view *v = view_for(call->conn);

	if (v == NULL) {
		resp_memory_error(call->conn);
		return;
	}
	resp_array(call->conn, v->names.count);
	for (unsigned i = 0; i < v->names.count; i++)
		reply_master(call->conn, v, &v->masters[i]);
	free(v);
}

/* No other sentinel lists a node that is not a member. */
void
resp_exec_sentinel_myid(const struct resp_call *call)
{
	const struct worker *w = call->conn->worker;
	const unsigned self = w->cluster != NULL ? w->cluster->self : 0;
	char id[ANNOUNCED_ID_DIGITS + 1];

	if (self != CLUSTER_NOT_LISTED)
		announced_id(w, self, PORT_SENTINEL, id);
	resp_bulk_string(call->conn, self != CLUSTER_NOT_LISTED ? id : w->server->resp->run_id);
}

void
resp_exec_sentinel_change(const struct resp_call *call)
{
	resp_error(call->conn,
	    "ERR '%s' is not supported: change the cluster with ringctl, and the master names "
	    "with --sentinel-names",
	    call->row->name);
}

void
sentinel_exec_role(const struct resp_call *call)
{
	struct conn *c = call->conn;
	struct sentinel_names names;

	sentinel_names_of(c->worker->server->settings, &names);
	resp_array(c, 2);
	resp_bulk_string(c, "sentinel");
	resp_array(c, names.count);
	for (unsigned i = 0; i < names.count; i++)
		resp_bulk(c, names.list[i]);
}

void
sentinel_write_info(struct buffer *text, struct conn *c)
{
	struct view *v = view_for(c);

	if (v == NULL) {
		text->failed = true;
		return;
	}
	buffer_printf(text,
	    "sentinel_masters:%u\r\nsentinel_tilt:0\r\nsentinel_tilt_since_seconds:-1\r\n"
	    "sentinel_running_scripts:0\r\nsentinel_scripts_queue_length:0\r\n"
	    "sentinel_simulate_failure_flags:0\r\n",
	    v->names.count);
	for (unsigned i = 0; i < v->names.count; i++) {
		const struct view_master *m = &v->masters[i];

		buffer_printf(text,
		    "master%u:name=%.*s,status=%s,address=%s:%u,slaves=%u,sentinels=%u\r\n", i,
		    (int)v->names.list[i].len, v->names.list[i].ptr, m->is_down ? "sdown" : "ok",
		    m->node->told.host, m->node->told.ports[PORT_CLIENT], count_replicas(v, m),
		    count_other_sentinels(v, false) + 1);
	}
	free(v);
}
