/* server/membership/restart/loaders.c: see loaders.h. */
#include "server/membership/restart/loaders.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "base/atomics.h"
#include "base/log.h"
#include "cluster/changes.h"
#include "net/resolve.h"
#include "server/core/server.h"
#include "server/membership/impl.h"
#include "server/membership/status/advance.h"
#include "server/settings/settings.h"

#define LOOK_MS 250u

/* A peer may load for ten minutes, or for as long as this node's -m takes at 100 MB/s. That time
 * counts from the last advance that any peer has reported. */
#define LIMIT_MS     600000u
#define BYTES_PER_MS 100000u

/* A connection attempt without an answer is replaced after so many milliseconds. */
#define CONNECT_MS 2000u

enum loads {
	LOADS_NOT,
	LOADS_PERHAPS, /* the first attempt to connect has not ended yet */
	LOADS,
};

struct loader {
	struct membership_thread *thread;
	uint64_t node_id;
	struct resolve *lookup;
	int fd; /* to the client port; -1 = none */
	unsigned tries;
	uint64_t tried; /* as monotonic_ms */
	bool wanted;    /* in the present look */
	bool logged, warned;
	LIST_ENTRY(loader) entry;
};

/* ---------------------------------------------------------------- one peer */

static void
hang_up(struct loader *l)
{
	resolve_cancel(&l->lookup);
	if (l->fd >= 0)
		(void)close(l->fd);
	l->fd = -1;
}

/* Keepalive probes end the connection if the peer's machine dies during the load. */
static void
connect_to(void *loader, const struct address_list *list)
{
	struct loader *l = loader;
	const int second = 1;

	l->lookup = NULL;
	if (list->count > 0)
		l->fd = dial_connect(l->thread, &list->at[l->tries % list->count]);
	if (l->fd < 0)
		return;
	(void)setsockopt(l->fd, IPPROTO_TCP, TCP_KEEPIDLE, &second, sizeof(second));
	(void)setsockopt(l->fd, IPPROTO_TCP, TCP_KEEPINTVL, &second, sizeof(second));
}

static void
try_client_port(struct loader *l, const struct topology_node *node)
{
	char host[TOPOLOGY_NAME_MAX + 1];
	struct address_list list;

	hang_up(l);
	l->tries++;
	l->tried = monotonic_ms();
	memcpy(host, node->host.ptr, node->host.len);
	host[node->host.len] = '\0';
	resolve_numeric(host, node->port, &list);
	if (list.count > 0)
		connect_to(l, &list);
	else
		l->lookup = resolve_start(l->thread->base, host, node->port, connect_to, l);
}

static enum loads
look_at(struct loader *l, const struct topology_node *node)
{
	struct pollfd state = {.fd = l->fd, .events = POLLOUT | POLLRDHUP};
	bool late;

	(void)poll(&state, 1, 0);
	if (state.revents == POLLOUT)
		return LOADS;
	late = monotonic_ms() - l->tried >= CONNECT_MS;
	if (l->lookup == NULL && (l->fd < 0 || state.revents != 0 || late)) {
		try_client_port(l, node);
		late = false;
	}
	return l->tries == 1 && !late ? LOADS_PERHAPS : LOADS_NOT;
}

/* ---------------------------------------------------------------- all peers */

/* NULL if memory is out. */
static struct loader *
loader_of(struct membership_thread *t, uint64_t node_id)
{
	struct loader *l;

	LIST_FOREACH(l, &t->loaders.peers, entry)
		if (l->node_id == node_id)
			return l;
	if ((l = malloc(sizeof(*l))) == NULL)
		return NULL;
	*l = (struct loader){.thread = t, .node_id = node_id, .fd = -1};
	LIST_INSERT_HEAD(&t->loaders.peers, l, entry);
	return l;
}

/* Frees the loaders that the last look did not want. */
static void
sweep(struct loaders *all)
{
	struct loader *next;

	for (struct loader *l = LIST_FIRST(&all->peers); l != NULL; l = next) {
		next = LIST_NEXT(l, entry);
		if (l->wanted) {
			l->wanted = false;
			continue;
		}
		hang_up(l);
		LIST_REMOVE(l, entry);
		free(l);
	}
}

static void
warn_if_overdue(struct loader *l, struct slice name)
{
	const struct membership_thread *t = l->thread;

	if (l->warned ||
	    monotonic_ms() - t->known.begun <
		t->cluster->server->settings->recover_wait * UINT64_C(1000))
		return;
	log_warn("still waiting for peer %.*s, whose journal is needed after ringctl shutdown. "
		 "To go on without it and lose items, restart the nodes with --recover-wait=0",
	    (int)name.len, name.ptr);
	l->warned = true;
}

/* With voters, the logs of the replicas can stand in for that of a slow node. Without voters, every
 * log must confirm the others. */
static bool
is_awaited(
    struct membership_thread *t, unsigned index, const bool *unmet, enum loaders_absent absent)
{
	const struct topology *top = t->cluster->topology;
	const struct topology_node *node = topology_node(top, index);
	const struct slice name = topology_node_name(top, index);
	const bool votes = votes_may_rule(t->cluster);
	const bool rejects =
	    known_is_failing(&t->known, node->id) && !known_is_unreachable(&t->known, node->id);
	enum loads loads;
	struct loader *l;

	if (node->witness || (votes && !node->eligible) || (rejects && absent == ABSENT_IGNORED) ||
	    (l = loader_of(t, node->id)) == NULL)
		return false;
	l->wanted = true;
	loads = look_at(l, node);
	if ((loads == LOADS_NOT && absent == ABSENT_IGNORED) ||
	    (votes && absent != ABSENT_AWAITED && !changes_need(top, index, unmet)))
		return false;
	if (loads == LOADS_NOT)
		warn_if_overdue(l, name);
	if (loads == LOADS && !l->logged)
		log_notice("peer %.*s is still loading its journal; waiting for it", (int)name.len,
		    name.ptr);
	l->logged |= loads == LOADS;
	return true;
}

static bool
any_is_awaited(struct membership_thread *t, enum loaders_absent absent)
{
	const struct topology *top = t->cluster->topology;
	const unsigned count = (unsigned)topology_count(top);
	bool unmet[TOPOLOGY_NODES_MAX], any = false;

	for (unsigned i = 0; i < count; i++)
		unmet[i] = topology_node(top, i)->id != t->cluster->node_id &&
		    !known_has_met(&t->known, topology_node(top, i)->id);
	for (unsigned i = 0; i < count; i++)
		any |= unmet[i] && is_awaited(t, i, unmet, absent);
	return any;
}

static bool
has_time_left(const struct membership_thread *t, uint64_t now)
{
	const uint64_t waited = now - MIN(now, MAX(t->known.begun, advance_last_load(t->cluster)));

	return waited < LIMIT_MS ||
	    waited < load_relaxed(&t->cluster->server->settings->memory_limit) / BYTES_PER_MS;
}

bool
loaders_tick(struct membership_thread *t, enum loaders_absent absent)
{
	struct loaders *all = &t->loaders;
	const uint64_t now = monotonic_ms();

	ASSERT(membership_thread_is_own(t));
	if (now < all->next)
		return all->awaited;
	all->next = now + LOOK_MS;
	all->awaited =
	    (absent != ABSENT_IGNORED || has_time_left(t, now)) && any_is_awaited(t, absent);
	sweep(all);
	if (all->awaited && votes_may_rule(t->cluster))
		votes_wait_again(t);
	return all->awaited;
}

void
loaders_fini(struct loaders *all)
{
	sweep(all);
}
