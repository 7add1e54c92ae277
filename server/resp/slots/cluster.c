/* server/resp/slots/cluster.c: CLUSTER. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "server/core/report.h"
#include "server/link/cluster.h"
#include "server/link/link.h"
#include "server/resp/admin/tools.h"
#include "server/resp/slots/map.h"

#define DISABLED "ERR This instance has cluster support disabled"

/* One step of a long reply copies so many bytes. */
#define PIECE_BYTES ((size_t)64 << 10)

/* ---------------------------------------------------------------- the state of the cluster */

static bool
lacks_quorum(const struct worker *w)
{
	return w->cluster != NULL && cluster_lacks_quorum(w->cluster->cluster);
}

static bool
is_usable(const struct worker *w, const struct slot_map *map)
{
	return !lacks_quorum(w) && map->count > 0 && map->unannounced == NULL;
}

static bool
is_connected(struct worker *w, const struct slot_shard *shard)
{
	const struct link *l;

	if (shard->node == announced_self(w))
		return true;
	l = link_to(w, shard->node);
	return l != NULL && link_up(l);
}

/* A node that is drained, or has returned and awaits its failback, is healthy. */
static bool
has_failed(struct worker *w, const struct slot_shard *shard)
{
	if (!shard->is_ineligible || shard->node == announced_self(w))
		return shard->is_awaited;
	return !link_node_answers(w, shard->node);
}

static void
refuse(struct conn *c, const struct slot_map *map)
{
	struct slice name;

	if (lacks_quorum(c->worker) || map->unannounced == NULL) {
		/* redis-py 4 removes the code, and tries its next node only if the rest has it too. */
		resp_error(c,
		    "CLUSTERDOWN The cluster is down for this node: after CLUSTERDOWN, ask another");
		return;
	}
	name = topology_node_name(c->worker->cluster->topology, map->unannounced->node);
	resp_error(c, "CLUSTERDOWN node %.*s has announced no cluster port: %s", (int)name.len,
	    name.ptr,
	    is_connected(c->worker, map->unannounced) ? "start it with --redis-cluster-port"
						      : "it is unreachable");
}

/* Returns the map, which the caller releases. If clients must not have it, replies and returns NULL. */
static struct slot_map *
take_map(struct conn *c)
{
	struct slot_map *map = slot_map_take(c);

	if (map == NULL) {
		resp_memory_error(c);
	} else if (!is_usable(c->worker, map)) {
		refuse(c, map);
		slot_map_release(&map);
	}
	return map;
}

/* Whether MAP lacks this node, which is then a witness or no member. */
static bool
lacks_self(const struct conn *c, const struct slot_map *map)
{
	for (unsigned i = 0; i < map->members; i++)
		if (map->shards[i].node == announced_self(c->worker))
			return false;
	return true;
}

/* The lines of CLUSTER NODES. */
static unsigned
known_nodes(const struct conn *c, const struct slot_map *map)
{
	return 2 * (map->members + lacks_self(c, map));
}

/* The state is ok although slots have failed, as in Redis without cluster-require-full-coverage. */
void
resp_exec_cluster_info(const struct resp_call *call)
{
	struct conn *c = call->conn;
	struct slot_map *map = slot_map_take(c);
	struct buffer text = {0};
	unsigned suspected = 0, failed;

	if (map == NULL) {
		resp_memory_error(c);
		return;
	}
	failed = map->unserved;
	for (const struct slot_shard *s = map->shards; s < map->shards + map->count; s++) {
		if (s->is_awaited)
			failed += s->slots;
		else if (!is_connected(c->worker, s))
			suspected += s->slots;
	}
	buffer_printf(&text,
	    "cluster_state:%s\r\ncluster_slots_assigned:%u\r\ncluster_slots_ok:%u\r\n"
	    "cluster_slots_pfail:%u\r\ncluster_slots_fail:%u\r\n"
	    "cluster_known_nodes:%u\r\ncluster_size:%u\r\n"
	    "cluster_current_epoch:%" PRIu64 "\r\ncluster_my_epoch:%" PRIu64 "\r\n",
	    is_usable(c->worker, map) ? "ok" : "fail", SLOT_COUNT, SLOT_COUNT - suspected - failed,
	    suspected, failed, known_nodes(c, map), map->count, map->epoch, map->epoch);
	slot_map_release(&map);
	resp_reply_text(c, &text);
}

/* ---------------------------------------------------------------- SLOTS and SHARDS */

/* A client that reads slowly holds the shared map, and not a copy of it. */
struct map_report {
	struct conn_report report; /* the first member */
	struct slot_map *map;
	struct slice rest; /* of a reply in MAP */
	struct buffer end; /* follows REST */
};

static enum report_result
map_report_more(struct conn *c, struct conn_report *report)
{
	struct map_report *r = (struct map_report *)report;
	const size_t n = MIN(r->rest.len, PIECE_BYTES);

	resp_raw(c, slice_of(r->rest.ptr, n));
	slice_advance(&r->rest, n);
	if (r->rest.len > 0)
		return REPORT_MORE;
	if (r->end.len > 0)
		resp_raw(c, buffer_bytes(&r->end));
	return REPORT_DONE;
}

static void
map_report_free(struct conn_report *report)
{
	struct map_report *r = (struct map_report *)report;

	slot_map_release(&r->map);
	buffer_fini(&r->end);
	free(r);
}

void
resp_exec_cluster_map(const struct resp_call *call)
{
	struct conn *c = call->conn;
	struct slot_map *map = take_map(c);
	const bool is_shards = call->cmd->op == OP_RESP_CLUSTER_SHARDS;
	const struct buffer *replies;
	struct map_report *r;

	if (map == NULL)
		return;
	if ((r = malloc(sizeof(*r))) == NULL) {
		slot_map_release(&map);
		resp_memory_error(c);
		return;
	}
	replies = is_shards ? map->shards_reply : map->slots_reply;
	*r = (struct map_report){.report = {.more = map_report_more, .free = map_report_free},
	    .map = map,
	    .rest = buffer_bytes(&replies[resp_is_3(c)])};
	for (unsigned i = map->count; is_shards && i < map->members; i++)
		slot_map_write_empty(
		    &r->end, c, &map->shards[i], has_failed(c->worker, &map->shards[i]));
	if (r->end.failed) {
		map_report_free(&r->report);
		resp_memory_error(c);
		return;
	}
	report_begin(c, &r->report);
}

/* ---------------------------------------------------------------- NODES and REPLICAS */

/* Writes the line of SHARD's replica port as a replica of PRIMARY, or that of its cluster port if
 * PRIMARY is NULL. The line has no end. Redis writes IPv6 addresses without brackets. */
static void
write_line(struct buffer *text, struct conn *c, const struct slot_shard *shard,
    const struct slot_shard *primary)
{
	const bool is_primary = primary == NULL, is_up = is_connected(c->worker, shard);
	const enum port_role role = is_primary ? PORT_CLUSTER : PORT_REPLICA;
	const bool is_myself = shard->node == announced_self(c->worker) && role == c->session->port;
	const char *failure = is_up ? "" : ",fail?";

	buffer_printf(text, "%s %s:%u@%u %s%s%s %s 0 0 %" PRIu64 " %s",
	    is_primary ? shard->primary_id : shard->replica_id, shard->address.host,
	    shard->address.ports[role], shard->peer_port, is_myself ? "myself," : "",
	    is_primary ? "master" : "slave", has_failed(c->worker, shard) ? ",fail" : failure,
	    is_primary ? "-" : primary->primary_id, cluster_epoch_of(c->worker),
	    is_up ? "connected" : "disconnected");
	if (is_primary)
		buffer_append(text, buffer_bytes(&shard->ranges));
}

static void
add_lines(
    struct buffer *text, struct conn *c, const struct slot_map *map, const struct slot_shard *shard)
{
	write_line(text, c, shard, NULL);
	buffer_append(text, SLICE_LITERAL("\n"));
	for (unsigned i = 0; i < slot_map_replicas(map, shard); i++) {
		write_line(text, c, shard + i, shard);
		buffer_append(text, SLICE_LITERAL("\n"));
	}
}

void
resp_exec_cluster_nodes(const struct resp_call *call)
{
	struct conn *c = call->conn;
	struct slot_map *map = take_map(c);
	struct buffer text = {0};
	struct slot_shard self;

	if (map == NULL)
		return;
	for (unsigned i = 0; i < map->members; i++)
		add_lines(&text, c, map, &map->shards[i]);
	if (lacks_self(c, map)) {
		slot_shard_init(&self, c, announced_self(c->worker));
		add_lines(&text, c, map, &self);
	}
	slot_map_release(&map);
	resp_reply_text(c, &text);
}

static bool
has_id(const struct slot_shard *shard, struct slice id)
{
	return slice_equal(id, slice_of_string(shard->primary_id)) ||
	    slice_equal(id, slice_of_string(shard->replica_id));
}

/* Returns the shard of MAP, or SELF, that has the id in CALL. Otherwise replies and returns NULL. */
static const struct slot_shard *
find_shard(const struct resp_call *call, const struct slot_map *map, struct slot_shard *self)
{
	const struct slice id = call->argv[2];

	for (unsigned i = 0; i < map->members; i++)
		if (has_id(&map->shards[i], id))
			return &map->shards[i];
	slot_shard_init(self, call->conn, announced_self(call->conn->worker));
	if (has_id(self, id))
		return self;
	resp_error(call->conn, "ERR Unknown node %.*s", resp_shown(id), id.ptr);
	return NULL;
}

/* Replies with the replica ports of PRIMARY and of the COUNT - 1 shards that follow it. */
static void
reply_replicas(struct conn *c, const struct slot_shard *primary, unsigned count)
{
	resp_array(c, count);
	for (unsigned i = 0; i < count; i++) {
		struct buffer line = {0};

		write_line(&line, c, primary + i, primary);
		if (line.failed)
			resp_memory_error(c);
		else
			resp_bulk(c, buffer_bytes(&line));
		buffer_fini(&line);
	}
}

void
resp_exec_cluster_replicas(const struct resp_call *call)
{
	struct conn *c = call->conn;
	struct slot_map *map = take_map(c);
	struct slot_shard self;
	const struct slot_shard *shard = map != NULL ? find_shard(call, map, &self) : NULL;

	if (shard != NULL && !slice_equal(call->argv[2], slice_of_string(shard->primary_id)))
		resp_error(c, "ERR The specified node is not a master");
	else if (shard != NULL)
		reply_replicas(c, shard, slot_map_replicas(map, shard));
	slot_map_release(&map);
}

void
resp_exec_cluster_failure_reports(const struct resp_call *call)
{
	struct slot_map *map = take_map(call->conn);
	struct slot_shard self;

	if (map != NULL && find_shard(call, map, &self) != NULL)
		resp_integer(call->conn, 0);
	slot_map_release(&map);
}

/* ---------------------------------------------------------------- the others */

void
resp_exec_cluster_myid(const struct resp_call *call)
{
	const struct worker *w = call->conn->worker;
	char id[ANNOUNCED_ID_DIGITS + 1];

	announced_id(w, announced_self(w),
	    call->cmd->op == OP_RESP_CLUSTER_MYID ? call->session->port : PORT_CLIENT, id);
	resp_bulk_string(call->conn, id);
}

void
resp_exec_cluster_keyslot(const struct resp_call *call)
{
	resp_integer(call->conn, slot_of_key(call->argv[2]));
}

/* Any subcommand on the other ports, and one without a row on these. */
void
resp_exec_cluster(const struct resp_call *call)
{
	const struct slice name = call->argv[1];
	struct conn *c = call->conn;

	if (!resp_is_cluster_client(c))
		resp_error(c, DISABLED);
	else if (resp_word_is(name, "countkeysinslot") || resp_word_is(name, "getkeysinslot"))
		resp_error(c,
		    "ERR keys are not indexed by slot: use SCAN, or ringctl ring KEY to locate a key");
	else
		resp_error(c,
		    "ERR unknown subcommand '%.*s'. Try CLUSTER HELP, or use ringctl to manage the cluster.",
		    resp_shown(name), name.ptr);
}

void
resp_exec_asking(const struct resp_call *call)
{
	if (resp_is_cluster_client(call->conn))
		resp_ok(call->conn);
	else
		resp_error(call->conn, DISABLED);
}
