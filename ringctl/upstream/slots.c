/* ringctl/upstream/slots.c: see slots.h. */
#include "ringctl/upstream/slots.h"

#include <pthread.h>
#include <stdatomic.h>

#include "base/number.h"
#include "ringctl/progress.h"
#include "ringctl/upstream/redis_client.h"

struct slots {
	struct redis_cluster view;
	pthread_mutex_t lock; /* guards the rest during a round */
	bool is_open[SLOT_COUNT];
	struct slot_share **importers; /* the shares of the next round that are known already */
	size_t importer_count;
};

struct slots *
slots_new(const struct redis_cluster *cluster, uint32_t database)
{
	struct slots *s = allocated(calloc(1, sizeof(*s)));

	redis_cluster_copy(&s->view, cluster);
	for (unsigned i = 0; i < s->view.count; i++)
		s->view.nodes[i].database = database;
	for (unsigned slot = 0; slot < SLOT_COUNT; slot++)
		s->is_open[slot] = cluster->owner[slot] != REDIS_NO_OWNER;
	(void)pthread_mutex_init(&s->lock, NULL);
	return s;
}

void
slots_free(struct slots **s)
{
	for (size_t i = 0; i < (*s)->importer_count; i++)
		free((*s)->importers[i]);
	free((*s)->importers);
	(void)pthread_mutex_destroy(&(*s)->lock);
	redis_cluster_fini(&(*s)->view);
	free(*s);
	*s = NULL;
}

const struct redis_cluster *
slots_cluster(const struct slots *s)
{
	return &s->view;
}

unsigned
slots_open(const struct slots *s)
{
	unsigned count = 0;

	for (unsigned slot = 0; slot < SLOT_COUNT; slot++)
		count += s->is_open[slot];
	return count;
}

void
slots_refresh(struct slots *s, const struct upstream_settings *settings, unsigned round)
{
	(void)redis_cluster_refresh(&s->view, settings, round);
}

/* ---------------------------------------------------------------- before a round */

static struct slot_share *
share_new(const struct url_server *server, uint64_t id, bool is_importing)
{
	struct slot_share *share = allocated(calloc(1, sizeof(*share)));

	share->server = *server;
	share->id = id;
	share->is_importing = is_importing;
	return share;
}

void
slots_plan(struct slots *s, void (*visit)(void *context, struct slot_share *share), void *context)
{
	bool is_planned[SLOT_COUNT] = {false};

	for (size_t i = 0; i < s->importer_count; i++) {
		for (unsigned slot = 0; slot < SLOT_COUNT; slot++)
			is_planned[slot] |= s->importers[i]->has[slot];
		visit(context, s->importers[i]);
	}
	s->importer_count = 0;
	for (unsigned node = 0; node < s->view.primaries; node++) {
		struct slot_share *share = NULL;

		for (unsigned slot = 0; slot < SLOT_COUNT; slot++) {
			if (!s->is_open[slot] || is_planned[slot] || s->view.owner[slot] != node)
				continue;
			if (share == NULL)
				share = share_new(&s->view.nodes[node], s->view.ids[node], false);
			share->has[slot] = true;
		}
		if (share != NULL)
			visit(context, share);
	}
}

/* ---------------------------------------------------------------- after a listing */

/* A line of NODES, the reply to CLUSTER NODES, begins with "ID HOST:PORT@BUS_PORT". */
static bool
find_node(const struct upstream *asked, struct slice nodes, struct slice id, struct url_server *to)
{
	while (nodes.len > 0) {
		struct slice line = slice_take_until(&nodes, '\n');

		if (slice_equal(slice_take_until(&line, ' '), id))
			return redis_parse_address(asked, slice_take_until(&line, '@'), to);
	}
	return false;
}

static void
add_importer(struct slots *s, const struct url_server *server, unsigned slot)
{
	size_t i = 0;

	while (i < s->importer_count && strcmp(s->importers[i]->server.name, server->name) != 0)
		i++;
	if (i == s->importer_count) {
		s->importers = allocated(
		    reallocarray(s->importers, ++s->importer_count, sizeof(struct slot_share *)));
		s->importers[i] = share_new(server, 0, true);
	}
	s->importers[i]->has[slot] = true;
}

/* In NODES, the node that was asked has "[SLOT->-ID]" for each slot that it is migrating. */
static void
reopen_migrating(struct slots *s, const struct slot_share *share, const struct upstream *asked,
    struct slice nodes)
{
	for (struct slice rest = nodes; rest.len > 0;) {
		struct url_server importer;
		struct slice word;
		uint32_t slot;

		(void)slice_take_until(&rest, '[');
		word = slice_take_until(&rest, ']');
		if (!number_parse_u32(slice_take_until(&word, '-'), &slot) || slot >= SLOT_COUNT ||
		    !share->has[slot] || !slice_take_prefix(&word, ">-"))
			continue;
		s->is_open[slot] = true;
		if (find_node(asked, nodes, word, &importer))
			add_importer(s, &importer, slot);
	}
}

static void
note_refusal(const struct upstream *node)
{
	static atomic_bool is_noted;

	if (!atomic_exchange(&is_noted, true))
		progress_note(
		    "%s refuses CLUSTER NODES, so keys can be missed if their slot is being "
		    "migrated; grant the user +cluster|nodes",
		    node->server->name);
}

/* A migration that ends between the two requests shows in both. */
bool
slots_confirm(struct slots *s, const struct slot_share *share, struct upstream *node)
{
	struct redis_cluster now = {0};
	redisReply *nodes;
	bool ok;

	REDIS_QUEUE(node, SLICE_LITERAL("CLUSTER"), SLICE_LITERAL("NODES"));
	ok = (nodes = redis_receive(node)) != NULL && redis_cluster_read(&now, node);
	if (ok && nodes->type != REDIS_REPLY_STRING)
		note_refusal(node);
	(void)pthread_mutex_lock(&s->lock);
	for (unsigned slot = 0; ok && slot < SLOT_COUNT; slot++)
		if (share->has[slot])
			s->is_open[slot] = !share->is_importing &&
			    (now.owner[slot] >= now.count || now.ids[now.owner[slot]] != share->id);
	if (ok && nodes->type == REDIS_REPLY_STRING)
		reopen_migrating(s, share, node, redis_text(nodes));
	(void)pthread_mutex_unlock(&s->lock);
	redis_cluster_fini(&now);
	freeReplyObject(nodes);
	return ok;
}

void
slots_abandon(struct slots *s, const struct slot_share *share)
{
	(void)pthread_mutex_lock(&s->lock);
	for (unsigned slot = 0; slot < SLOT_COUNT; slot++)
		s->is_open[slot] &= !share->has[slot];
	(void)pthread_mutex_unlock(&s->lock);
}
