/* ringctl/time_limit.c: see time_limit.h. */
#include "ringctl/time_limit.h"

#include <errno.h>
#include <string.h>
#include <sys/param.h>

#include "ringctl/ringctl.h"

#define LOOKS 20u /* within a limit */

/* A load that no peer reports counts as progress for so long. That is 256 GB from a slow disk. */
#define UNSEEN_LOAD_MS (UINT64_C(8192) * 1000)

struct time_limit
time_limit_begin(const struct options *o, int seconds)
{
	const uint64_t now = monotonic_ms(), limit = (uint64_t)seconds * 1000;

	return (struct time_limit){.o = o,
	    .begun = now,
	    .limit = limit,
	    .end = now + limit,
	    .look_at = now + limit / LOOKS};
}

bool
time_limit_is_over(struct time_limit *p, uint64_t count)
{
	if (count != p->count && !p->o->has_wait)
		p->end = MAX(p->end, monotonic_ms() + p->limit);
	p->count = count;
	return monotonic_ms() >= p->end;
}

int
time_limit_seconds(const struct time_limit *p)
{
	return (int)((p->end - p->begun) / 1000);
}

static bool
refuses(const struct options *o, struct address a, uint16_t port)
{
	struct options plain = *o;
	struct channel channel;
	const char *why;

	plain.cert = NULL;
	a.peer_port = port;
	if (!secure_open_peer(&channel, &plain, &a, &why))
		return strcmp(why, strerror(ECONNREFUSED)) == 0;
	channel_close(&channel);
	return false;
}

/* A node opens its client port before it loads, and its peer port afterwards. Waiting clients may
 * have filled the backlog of the first. */
static bool
is_server_loading(const struct options *o)
{
	struct slice list = slice_of_string(o->server);
	struct address a;

	while (address_next(&list, &a))
		if (a.peer_port != 0 && refuses(o, a, a.peer_port) && !refuses(o, a, a.port))
			return true;
	return false;
}

/* A node that comes or goes changes the sum of the resyncs too, which is no progress. Neither is a load
 * that has begun again, until it gets further than before. */
static bool
have_nodes_advanced(struct time_limit *p)
{
	const char *why;
	struct topology *t;
	json_t *stats = client_cluster_try(p->o, &t, &why);
	uint64_t work = 0;
	unsigned nodes = 0;
	bool advances = false;

	if (stats == NULL)
		return monotonic_ms() - p->begun < UNSEEN_LOAD_MS && is_server_loading(p->o);
	for (unsigned i = 0; i < topology_count(t); i++) {
		const struct slice name = topology_node_name(t, i);
		const char *resync = node_figure(stats, name, "resync_progress");
		const uint64_t loaded =
		    figure_unsigned(node_figure(stats, name, "load_done_bytes"), 0);

		nodes += resync != NULL;
		work += figure_unsigned(resync, 0);
		advances |= loaded > p->loaded[i];
		p->loaded[i] = MAX(p->loaded[i], loaded);
	}
	advances |= nodes == p->nodes && work > p->work;
	p->nodes = nodes;
	p->work = work;
	json_decref(stats);
	topology_free(&t);
	return advances;
}

bool
time_limit_with_nodes_is_over(struct time_limit *p)
{
	if (p->o->has_wait || monotonic_ms() < p->look_at)
		return time_limit_is_over(p, p->count);
	p->look_at = monotonic_ms() + p->limit / LOOKS;
	return time_limit_is_over(p, p->count + have_nodes_advanced(p));
}
