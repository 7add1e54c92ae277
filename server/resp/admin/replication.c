/* server/resp/admin/replication.c: see replication.h.
 *
 * The real replicas are never listed, because clients would connect to them. Applications pass the
 * count of replicas to WAIT, and monitoring alerts on it. So the cluster port lists the replica port
 * only while a real replica can confirm writes.
 */
#include "server/resp/admin/replication.h"

#include <sys/param.h>

#include "server/forward/keyspace.h"
#include "server/link/cluster.h"
#include "server/link/link.h"
#include "server/resp/call.h"
#include "server/resp/sentinel/sentinel.h"
#include "server/resp/slots/map.h"
#include "server/settings/settings.h"

static unsigned
real_replicas(struct worker *w)
{
	const struct cluster_worker *cw = w->cluster;
	unsigned holders = 0;

	if (cw == NULL)
		return 0;
	for (unsigned i = 0; i < topology_count(cw->topology); i++)
		holders += survey_needs(w, i) && (i == cw->self || link_node_answers(w, i));
	return holders > 0 ? MIN(holders - 1, topology_options(cw->topology)->replicas) : 0;
}

static bool
lists_replica_port(const struct conn *c)
{
	return c->session->port == PORT_CLUSTER && real_replicas(c->worker) > 0;
}

/* Only if all keys have one primary do they have the same replicas. */
static unsigned
connected_replicas(const struct conn *c)
{
	const struct cluster_worker *cw = c->worker->cluster;

	if (resp_is_cluster_client(c))
		return lists_replica_port(c);
	return cw != NULL && topology_is_single(cw->topology) ? real_replicas(c->worker) : 0;
}

static int
offset_of(const struct conn *c)
{
	return resp_is_cluster_client(c) ? SLOT_MAP_OFFSET : 0;
}

/* The master of which a port reports to be a replica. */
struct followed {
	struct announced node;
	uint16_t port;
	bool is_up;
};

/* Whether C's port reports the replica role. If so, fills in *MASTER. */
static bool
is_replica(const struct conn *c, enum role_question question, struct followed *master)
{
	if (c->session->port == PORT_REPLICA) {
		announced_node(c, slot_map_own_primary(c->worker), &master->node);
		master->port = master->node.ports[PORT_CLUSTER];
		master->is_up = true;
		return true;
	}
	if (!sentinel_reports_replica(c, question))
		return false;
	master->is_up = sentinel_find_master(c, &master->node);
	master->port = master->node.ports[PORT_CLIENT];
	return true;
}

void
resp_write_replication(struct buffer *text, const struct conn *c)
{
	struct followed master;
	struct announced self;
	unsigned replicas = 0;

	if (is_replica(c, ASKED_BY_INFO, &master)) {
		buffer_printf(text,
		    "role:slave\r\nmaster_host:%s\r\nmaster_port:%u\r\nmaster_link_status:%s\r\n"
		    "master_last_io_seconds_ago:0\r\nmaster_sync_in_progress:0\r\n"
		    "slave_repl_offset:%d\r\nslave_priority:0\r\nslave_read_only:0\r\n",
		    master.node.host, master.port, master.is_up ? "up" : "down", offset_of(c));
	} else {
		buffer_printf(text, "role:master\r\n");
		replicas = connected_replicas(c);
	}
	buffer_printf(text, "connected_slaves:%u\r\n", replicas);
	if (resp_is_cluster_client(c) && replicas > 0) {
		announced_node(c, announced_self(c->worker), &self);
		buffer_printf(text, "slave0:ip=%s,port=%u,state=online,offset=%d,lag=0\r\n",
		    self.host, self.ports[PORT_REPLICA], offset_of(c));
	}
	buffer_printf(text,
	    "master_failover_state:no-failover\r\nmaster_replid:%s\r\nmaster_repl_offset:%d\r\n",
	    c->worker->server->resp->run_id, offset_of(c));
}

static void
reply_as_replica(struct conn *c, const struct followed *master)
{
	resp_array(c, 5);
	resp_bulk_string(c, "slave");
	resp_bulk_string(c, master->node.host);
	resp_integer(c, master->port);
	resp_bulk_string(c, master->is_up ? "connected" : "connect");
	resp_integer(c, offset_of(c));
}

static void
reply_as_primary(struct conn *c)
{
	const bool has_replica = lists_replica_port(c);
	struct announced self;

	resp_array(c, 3);
	resp_bulk_string(c, "master");
	resp_integer(c, offset_of(c));
	resp_array(c, has_replica);
	if (!has_replica)
		return;
	announced_node(c, announced_self(c->worker), &self);
	resp_array(c, 3);
	resp_bulk_string(c, self.host);
	resp_bulk_integer(c, self.ports[PORT_REPLICA]);
	resp_bulk_integer(c, offset_of(c));
}

void
resp_exec_role(const struct resp_call *call)
{
	struct followed master;

	if (is_replica(call->conn, ASKED_BY_ROLE, &master))
		reply_as_replica(call->conn, &master);
	else
		reply_as_primary(call->conn);
}
