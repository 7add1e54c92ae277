/* server/resp/announce.c: see announce.h.
 *
 * Worker 0 sends one FRAME_ANNOUNCE on each new outgoing link. It is a list of entries, of which the
 * first is the sender's own. Numbers are little endian, and the ports are those that the node has
 * opened, without the offset:
 *
 *	[node id 8][offset 8][cluster port 8][replica port 8][sentinel port 8][length 4][host]
 *
 * With the flag HAS_ALL_PORTS, [sentinel replica port 8] follows the sentinel port.
 *
 * What a node says of itself replaces all else. What it says of others only fills gaps.
 */
#include "server/resp/announce.h"

#include <endian.h>
#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

#include "base/host_port.h"
#include "base/lock.h"
#include "server/core/listen.h"
#include "server/link/cluster.h"
#include "server/link/link.h"
#include "server/resp/session.h"
#include "server/settings/settings.h"

/* Nodes announce themselves before they join, and stay in the table after they have left. */
#define ENTRIES_MAX (2 * TOPOLOGY_NODES_MAX)

/* A flag of the frame, since FRAME_VERSION_0_6. */
#define HAS_ALL_PORTS 1u

struct entry {
	uint64_t node_id;
	int32_t offset;
	struct announced said; /* without the client port; the host may be empty */
};

struct announcements {
	uint64_t
	    version; /* atomic; raised under LOCK, so a reader who sees it waits for the change */
	struct lock lock;
	unsigned count GUARDED_BY(lock);
	unsigned hand GUARDED_BY(lock); /* the entry that was reused last */
	struct entry entries[ENTRIES_MAX] GUARDED_BY(lock);
};

struct announcements *
announcements_new(void)
{
	struct announcements *a = calloc(1, sizeof(*a));

	if (a != NULL)
		lock_init(&a->lock, LOCK_ANNOUNCED);
	return a;
}

void
announcements_free(struct announcements **announcements)
{
	if (*announcements != NULL)
		lock_fini(&(*announcements)->lock);
	free(*announcements);
	*announcements = NULL;
}

uint64_t
announced_version(const struct server *server)
{
	return load_relaxed(&server->resp->announcements->version);
}

/* ---------------------------------------------------------------- the table */

static struct entry
own_entry(const struct worker *w)
{
	const struct settings *s = w->server->settings;
	const struct announce_option option = redis_announce_option(s);
	struct entry e = {.node_id = w->cluster != NULL ? w->cluster->cluster->node_id : 0,
	    .offset = option.offset};

	ASSERT(host_copy(e.said.host, sizeof(e.said.host), option.host));
	for (enum port_role role = PORT_CLUSTER; role < PORT_ROLES; role++)
		e.said.ports[role] = redis_port(s, role);
	return e;
}

static struct entry *
find(struct announcements *a, uint64_t node_id) REQUIRES(a->lock)
{
	for (unsigned i = 0; i < a->count; i++)
		if (a->entries[i].node_id == node_id)
			return &a->entries[i];
	return NULL;
}

/* A full table gives up the entry of a node that T does not list. It goes round, because the latest
 * such entry may belong to a node that is about to join. */
static struct entry *
free_entry(struct announcements *a, const struct topology *t) REQUIRES(a->lock)
{
	unsigned index;

	if (a->count < ENTRIES_MAX)
		return &a->entries[a->count++];
	do
		a->hand = (a->hand + 1) % ENTRIES_MAX;
	while (topology_find_id(t, a->entries[a->hand].node_id, &index));
	return &a->entries[a->hand];
}

static bool
is_same(const struct entry *a, const struct entry *b)
{
	return a->offset == b->offset && strcmp(a->said.host, b->said.host) == 0 &&
	    memcmp(a->said.ports, b->said.ports, sizeof(a->said.ports)) == 0;
}

static void
learn(struct worker *w, const struct entry *e, bool is_first_hand)
{
	struct announcements *a = w->server->resp->announcements;
	struct entry *known;

	lock_take(&a->lock);
	known = find(a, e->node_id);
	if (known == NULL || (is_first_hand && !is_same(known, e))) {
		*(known != NULL ? known : free_entry(a, w->cluster->topology)) = *e;
		bump_relaxed(&a->version, 1);
	}
	lock_release(&a->lock);
}

/* ---------------------------------------------------------------- for clients */

unsigned
announced_self(const struct worker *w)
{
	return w->cluster != NULL ? w->cluster->self : 0;
}

static struct entry
entry_of(const struct worker *w, unsigned node)
{
	struct announcements *a = w->server->resp->announcements;
	struct entry e = {0};
	const struct entry *known;

	if (node == announced_self(w))
		return own_entry(w);
	lock_take(&a->lock);
	if ((known = find(a, topology_node(w->cluster->topology, node)->id)) != NULL)
		e = *known;
	lock_release(&a->lock);
	return e;
}

void
announced_node(const struct conn *c, unsigned node, struct announced *out)
{
	const struct worker *w = c->worker;
	const struct entry e = entry_of(w, node);

	*out = e.said;
	if (w->cluster != NULL && node != CLUSTER_NOT_LISTED) {
		const struct topology_node *listed = topology_node(w->cluster->topology, node);

		out->ports[PORT_CLIENT] = listed->port;
		if (out->host[0] == '\0')
			ASSERT(host_copy(out->host, sizeof(out->host), listed->host));
	} else {
		struct endpoint here;

		out->ports[PORT_CLIENT] = listen_client_port(w->server->listen);
		if (out->host[0] == '\0') {
			endpoint_local(c->fd, &here);
			endpoint_host(&here, out->host);
		}
	}
	for (enum port_role role = PORT_CLIENT; role < PORT_ROLES; role++) {
		const int32_t told = out->ports[role] + e.offset;

		out->ports[role] =
		    out->ports[role] != 0 && told > 0 && told <= UINT16_MAX ? (uint16_t)told : 0;
	}
}

/* A standalone server has no id of its own. Its port stands in, because a host name may change. */
static uint64_t
id_of(const struct worker *w, unsigned node)
{
	if (w->cluster == NULL)
		return w->server->settings->redis_cluster_port;
	return node == w->cluster->self ? w->cluster->cluster->node_id
					: topology_node(w->cluster->topology, node)->id;
}

void
announced_id(
    const struct worker *w, unsigned node, enum port_role role, char id[ANNOUNCED_ID_DIGITS + 1])
{
	const uint64_t node_id = htole64(id_of(w, node));
	const XXH128_hash_t head = XXH3_128bits_withSeed(&node_id, sizeof(node_id), role);

	(void)snprintf(id, ANNOUNCED_ID_DIGITS + 1, "%016llx%016llx%08x",
	    (unsigned long long)head.high64, (unsigned long long)head.low64,
	    (unsigned)XXH3_64bits_withSeed(&node_id, sizeof(node_id), role));
}

/* ---------------------------------------------------------------- between nodes */

static enum port_role
last_port(unsigned flags)
{
	return flags & HAS_ALL_PORTS ? PORT_SENTINEL_REPLICA : PORT_SENTINEL;
}

static void
write_entry(struct buffer *body, unsigned flags, const struct entry *e)
{
	buffer_append_u64(body, e->node_id);
	buffer_append_u64(body, (uint64_t)(int64_t)e->offset);
	for (enum port_role role = PORT_CLUSTER; role <= last_port(flags); role++)
		buffer_append_u64(body, e->said.ports[role]);
	buffer_append_counted(body, slice_of_string(e->said.host));
}

static bool
take_entry(struct slice *body, unsigned flags, struct entry *e)
{
	struct slice host;
	uint64_t number;

	*e = (struct entry){0};
	if (!slice_take_u64(body, &e->node_id) || !slice_take_u64(body, &number) ||
	    (int64_t)number < -UINT16_MAX || (int64_t)number > UINT16_MAX)
		return false;
	e->offset = (int32_t)number;
	for (enum port_role role = PORT_CLUSTER; role <= last_port(flags); role++) {
		if (!slice_take_u64(body, &number) || number > UINT16_MAX)
			return false;
		e->said.ports[role] = (uint16_t)number;
	}
	return slice_take_counted(body, &host) &&
	    (host.len == 0 || redis_is_announced_host(host)) &&
	    host_copy(e->said.host, sizeof(e->said.host), host);
}

static void
announce(struct link *l)
{
	const struct worker *w = link_worker(l);
	struct announcements *a = w->server->resp->announcements;
	const struct entry own = own_entry(w), blank = {0};
	const uint8_t flags = link_version(l) >= FRAME_VERSION_0_6 ? HAS_ALL_PORTS : 0;
	struct buffer body = {0};
	unsigned index;

	write_entry(&body, flags, &own);
	lock_take(&a->lock);
	for (unsigned i = 0; i < a->count; i++)
		if (!is_same(&a->entries[i], &blank) &&
		    topology_find_id(w->cluster->topology, a->entries[i].node_id, &index))
			write_entry(&body, flags, &a->entries[i]);
	lock_release(&a->lock);
	if (body.failed || !link_write(l, FRAME_ANNOUNCE, flags, 0, buffer_bytes(&body)))
		link_break(l, "out of memory");
	buffer_fini(&body);
}

/* A peer that has gone back to an earlier release has none of these ports. */
void
announce_link_up(struct link *l)
{
	struct worker *w = link_worker(l);

	if (w->id != 0 || !link_outgoing(l) || w->server->resp == NULL)
		return;
	if (link_version(l) >= FRAME_VERSION_0_4)
		announce(l);
	else
		learn(w, &(struct entry){.node_id = link_node_id(l)}, true);
}

bool
announce_on_frame(struct link *l, const struct frame *frame)
{
	struct worker *w = link_worker(l);
	struct slice body = frame->body;

	if (link_role(l) != HANDSHAKE_PEER)
		return false;
	for (bool is_first = true; body.len > 0; is_first = false) {
		struct entry e;

		if (!take_entry(&body, frame->flags, &e) ||
		    (is_first && e.node_id != link_node_id(l)))
			return false;
		if (w->server->resp != NULL && e.node_id != w->cluster->cluster->node_id)
			learn(w, &e, is_first);
	}
	return true;
}
