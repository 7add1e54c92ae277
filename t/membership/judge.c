/* t/membership/judge.c: watches the nodes for what the rule's exceptions depend on, and reports
 * violations. See judge.h. */
#include "t/membership/judge.h"

#include <stdarg.h>
#include <stdio.h>
#include <unistd.h>

#include "base/number.h"
#include "cluster/ring.h"
#include "server/forward/flush_news.h"
#include "server/replicate/replicate.h"
#include "server/replicate/shortfall.h"

/* The cluster waits --recover-wait for nodes that have stopped cleanly with the only copy of a range.
 * It counts from their last message, shortly before their exit. */
#define ORDERLY_GRACE (9800 * MILLISECOND)

uint64_t
judge_now(struct judge *j)
{
	j->stamp = j->all->now > j->stamp ? j->all->now : j->stamp + 1;
	return j->stamp;
}

/* ---------------------------------------------------------------- violations */

uint64_t
judge_peek(const struct judge *j, unsigned node, unsigned key, char *value)
{
	struct store *store = j->all->nodes[node].m.server.store;
	struct store_entry entry;
	struct store_key k;
	uint64_t version;

	value[0] = '\0';
	if (j->all->nodes[node].phase == WHOLE_DOWN)
		return 0;
	k = store_key(store, j->keys[key], strlen(j->keys[key]));
	store_enter(store, &k, &entry);
	version = entry.found ? entry.view.version : 0;
	if (entry.found && entry.view.value != NULL)
		(void)snprintf(value, 16, "%.*s", entry.view.size < 15 ? (int)entry.view.size : 15,
		    entry.view.value);
	store_leave(&entry);
	return version;
}

void
judge_fail(const struct judge *j, unsigned key, const char *format, ...)
{
	char text[512], value[16];
	va_list args;

	va_start(args, format);
	(void)vsnprintf(text, sizeof(text), format, args);
	va_end(args);
	whole_print(j->all);
	if (key < JUDGE_KEYS)
		write_history_print(&j->history, key);
	for (unsigned i = 0; key < JUDGE_KEYS && i < j->all->options.count; i++) {
		uint64_t version = judge_peek(j, i, key, value);

		if (version != 0)
			(void)fprintf(stderr, "%c has %s, version %" PRIx64 "%s\n", 'a' + i, value,
			    version, j->nodes[i].keys >> key & 1 ? ", as the primary" : "");
	}
	(void)printf("violation at %" PRIu64 " ms: %s\n", j->all->now / MILLISECOND, text);
	(void)fflush(stdout);
	_exit(JUDGE_VIOLATION);
}

/* ---------------------------------------------------------------- faults */

void
judge_note_failure(struct judge *j, unsigned failed, enum judge_failure how)
{
	judge_pipelines_start(j);
	j->failed |= failed;
	j->undrained |= failed;
	j->disorderly |= how != JUDGE_ORDERLY && !j->all->options.durable;
	write_history_fault(&j->history,
	    j->disorderly ? (unsigned)__builtin_popcount(j->failed) : 0, how != JUDGE_UNNOTICED,
	    judge_now(j));
}

void
judge_note_lost_votes(struct judge *j)
{
	if (__builtin_popcount(j->failed) > 1 && !j->all->options.durable)
		write_history_votes_lost(&j->history, (unsigned)__builtin_popcount(j->failed));
}

void
judge_note_lost_links(struct judge *j, unsigned nodes)
{
	for (unsigned i = 0; i < WHOLE_NODES; i++)
		if (nodes >> i & 1)
			j->nodes[i].lost_link = j->all->now;
}

static void
on_evicted(void *judge, struct slice key)
{
	struct judge *j = judge;

	if (j->all->options.durable)
		return;
	for (unsigned i = 0; i < JUDGE_KEYS && key.ptr[0] == 'k'; i++)
		if (slice_equal(key, slice_of_string(j->keys[i])))
			j->history.evicted[i] = judge_now(j);
}

/* ---------------------------------------------------------------- watching the nodes */

static uint32_t
keys_of(const struct judge *j, const struct topology *t, uint64_t id)
{
	uint32_t keys = 0;

	for (unsigned key = 0; key < JUDGE_KEYS; key++) {
		uint16_t owner = map_roles_of(t, j->points[key]).owner;

		if (owner != MAP_NOBODY && topology_node(t, owner)->id == id)
			keys |= 1u << key;
	}
	return keys;
}

/* Under -M, KEYS are handed to the owners by T. An owner that has refused items may lack them. */
static void
note_hand_over(struct judge *j, const struct topology *t, uint32_t keys)
{
	for (unsigned i = 0; i < j->all->options.count; i++) {
		const struct whole_node *n = &j->all->nodes[i];
		struct store_stats stats;
		uint32_t taken;

		if (n->phase == WHOLE_DOWN)
			continue;
		store_stats(n->m.server.store, &stats);
		taken = stats.no_memory > 0 ? keys & keys_of(j, t, n->id) : 0;
		for (unsigned key = 0; key < JUDGE_KEYS; key++)
			if (taken >> key & 1)
				j->history.evicted[key] = judge_now(j);
	}
}

/* NODE has taken the topology T. Nodes that are behind lose the keys that T gives to others. */
static void
note_topology(struct judge *j, unsigned node, const struct topology *t)
{
	for (unsigned i = 0; i < j->all->options.count; i++) {
		struct judge_node *n = &j->nodes[i];
		uint32_t keys;

		if (i != node && n->epoch >= topology_epoch(t))
			continue;
		keys = keys_of(j, t, j->all->nodes[i].id);
		if (n->keys & ~keys)
			write_history_failover(&j->history, i, n->keys & ~keys, judge_now(j));
		if (n->answers && j->all->options.no_eviction && !j->all->options.durable)
			note_hand_over(j, t, n->keys & ~keys);
		if (i == node)
			n->keys = keys;
	}
	j->nodes[node].epoch = topology_epoch(t);
	j->changed = true;
	judge_pipelines_start(j);
}

/* Once every node that answers goes by a topology without the failed nodes, and has no link that
 * they relayed, the failover is over. */
static void
note_drained(struct judge *j)
{
	unsigned drained = 0, owning = 0, dead_tunnels = 0;

	for (unsigned i = 0; i < j->all->options.count; i++) {
		dead_tunnels |= j->nodes[i].answers ? j->nodes[i].dead_tunnels : 0;
		for (unsigned k = 0; k < j->all->options.count && j->nodes[i].answers; k++) {
			const struct topology *t = j->all->nodes[i].cluster->topology;
			unsigned index;

			if (topology_find_id(t, j->all->nodes[k].id, &index) &&
			    topology_node(t, index)->eligible)
				owning |= 1u << k;
			else
				drained |= 1u << k;
		}
	}
	j->undrained &= ~(drained & ~owning);
	if (j->undrained == 0 && dead_tunnels == 0)
		write_history_decided(&j->history);
}

static bool
has_leased_node(const struct judge *j)
{
	for (unsigned i = 0; i < j->all->options.count; i++)
		if (j->nodes[i].answers)
			return true;
	return false;
}

/* How long the cluster waits for NODE, which is down: see "Complete holders" in doc/guarantees.md.
 * A failed machine is only unreachable, so a learner replaces it after --failover-grace. */
static uint64_t
wait_for_files(const struct judge *j, unsigned node)
{
	const struct whole_node *down = &j->all->nodes[node];

	for (unsigned i = 0; down->machine_is_down && i < j->all->options.count; i++) {
		const struct whole_node *peer = &j->all->nodes[i];
		const struct topology *t =
		    peer->phase != WHOLE_DOWN ? peer->cluster->topology : NULL;

		if (t != NULL && topology_replaced(t) > 0 &&
		    replicate_learner_rank(peer->cluster->replicate, down->keeper_options.node) ==
			RANK_SUCCESSOR)
			return down->keeper_options.grace;
	}
	return ORDERLY_GRACE;
}

/* Without replicas nobody votes, and a node has no quorum if it reaches less than most nodes. */
static bool
reads_without_quorum(const struct judge *j, struct worker *w)
{
	const struct whole_options *o = &j->all->options;

	const struct keeper_page *page = w->cluster->cluster->keeper.page;

	/* A paused worker learns of its standing only when it resumes. */
	return w->cluster->standing == CLUSTER_READS ||
	    (!o->refuses && w->cluster->votes && page != NULL && load_relaxed(&page->minority)) ||
	    (o->replicas == 0 && !o->refuses && j->failed != 0 && !flush_has_quorum(w));
}

/* A node also loses a link if the relay of that link fails, or is partitioned from the far end. */
static void
watch_tunnels(struct judge *j, unsigned node)
{
	const unsigned dead = whole_dead_tunnels(&j->all->nodes[node]);

	if (dead & ~j->nodes[node].dead_tunnels)
		judge_note_lost_links(j, 1u << node);
	j->nodes[node].dead_tunnels = dead;
}

/* A node with an ample ceiling has no excuse for refusing a write. */
static bool
lacks_write(const struct whole_node *n, uint64_t primary)
{
	if (n->all->options.large_list && shortfall_has_long_copy(n->cluster->replicate, primary))
		return true;
	return n->ceiling != WHOLE_AMPLE_CEILING &&
	    shortfall_is_binding(n->cluster->replicate, primary);
}

static void
watch_refusals(struct judge *j, unsigned node)
{
	struct whole *a = j->all;

	if (!a->options.durable || !a->options.no_eviction || (j->refusing >> node & 1))
		return;
	a->current = &a->nodes[node];
	for (unsigned i = 0; i < a->options.count; i++)
		if (i != node && lacks_write(&a->nodes[node], a->nodes[i].id))
			j->refusing |= 1u << node;
	if (!(j->refusing >> node & 1))
		return;
	whole_note(a, "    %c lacks a write", 'a' + node);
	if (a->options.ceiling &&
	    topology_epoch(a->nodes[node].cluster->topology) == j->calm_epoch && j->failed == 0)
		judge_fail(
		    j, JUDGE_KEYS, "unsettled: %c is incomplete without a fault", 'a' + node);
}

static void
watch(struct judge *j, unsigned node)
{
	const struct whole_node *real = &j->all->nodes[node];
	struct judge_node *n = &j->nodes[node];
	bool up = real->phase != WHOLE_DOWN;
	bool same = up && real->cluster->incarnation == n->incarnation;
	bool answers =
	    whole_is_running(real) && real->m.worker->cluster->standing == CLUSTER_ANSWERS;

	if (n->answers && !(answers && same))
		write_history_failover(&j->history, node, n->keys, judge_now(j));
	/* A paused node reaches nobody, and without voters no lease stops it when it resumes. */
	if (same && answers && !n->answers && j->all->options.replicas == 0 &&
	    !j->all->options.refuses)
		n->without_quorum = j->all->now;
	n->answers = answers;
	if (!same)
		n->keys = 0;
	if (!up)
		n->lost_link = 0; /* a link of an earlier process excuses nothing */
	if (!up && !j->disorderly && !j->all->options.durable && (j->undrained >> node & 1) &&
	    j->all->now > n->last_up + wait_for_files(j, node) && has_leased_node(j))
		judge_note_failure(j, 1u << node, JUDGE_NOTICED);
	if (!up)
		return;
	n->last_up = j->all->now;
	watch_tunnels(j, node);
	watch_refusals(j, node);
	n->incarnation = real->cluster->incarnation;
	if (!same || topology_epoch(real->cluster->topology) != n->epoch)
		note_topology(j, node, real->cluster->topology);
	if (reads_without_quorum(j, real->m.worker))
		n->without_quorum = j->all->now;
}

static void
trace_item(struct judge *j, unsigned node)
{
	char value[16];
	uint64_t version = judge_peek(j, node, j->traced, value);

	if (version != j->versions[node])
		whole_note(j->all, "    %c has k%u = %s, version %" PRIx64, 'a' + node, j->traced,
		    version != 0 ? value : "nothing", version);
	j->versions[node] = version;
}

void
judge_step(struct judge *j, uint64_t limit)
{
	struct whole *a = j->all;

	whole_step(a, j->due < limit ? j->due : limit);
	for (unsigned i = 0; i < a->options.count; i++) {
		watch(j, i);
		if (j->traced < JUDGE_KEYS)
			trace_item(j, i);
	}
	if (j->changed && j->undrained != 0)
		note_drained(j);
	j->changed = false;
	judge_queues_step(j);
	judge_convoys_step(j);
	judge_list_step(j);
	judge_placement_step(j);
	if (a->replied || a->now >= j->due)
		judge_clients_run(j);
}

void
judge_run(struct judge *j, uint64_t milliseconds)
{
	uint64_t end = j->all->now + milliseconds * MILLISECOND;

	while (j->all->now < end)
		judge_step(j, end);
}

/* ---------------------------------------------------------------- life */

void
judge_begin(struct judge *j, struct whole *a)
{
	const char *trace = getenv("TRACE");
	unsigned salt = (unsigned)random_below(&a->r, 100000);
	enum ring_kind kind = topology_kind(a->nodes[0].cluster->topology);
	uint32_t traced;

	*j = (struct judge){
	    .all = a, .traced = JUDGE_KEYS, .rests = true, .pipeline_random = {salt}};
	if (trace != NULL && number_parse_u32(slice_of_string(trace), &traced))
		j->traced = traced;
	write_history_init(&j->history, &a->options);
	a->evicted = on_evicted;
	a->context = j;
	a->keys = j->keys;
	a->key_count = a->options.queues || a->options.large_list ? 0 : JUDGE_KEYS;
	judge_placement_begin(j);
	if (a->options.switches)
		kind = j->placement.kind | j->placement.grouped * RING_GROUPED;
	for (unsigned key = 0; key < JUDGE_KEYS; key++) {
		(void)snprintf(j->keys[key], sizeof(j->keys[key]), "k%u.%u", key, salt);
		j->points[key] = ring_hash_key(kind, slice_of_string(j->keys[key]));
	}
}

static void
connection_fini(struct judge *j, struct whole_client *c)
{
	whole_disconnect(j->all, c);
	answer_free(&c->request);
	answer_free(&c->reply);
}

void
judge_end(struct judge *j)
{
	judge_list_end(j);
	for (size_t i = 0; i < sizeof(j->clients) / sizeof(j->clients[0]); i++)
		connection_fini(j, &j->clients[i].connection);
	for (unsigned i = 0; i < WHOLE_NODES; i++)
		connection_fini(j, &j->pipelines[i].client.connection);
	judge_queues_end(j);
	judge_convoys_end(j);
	j->all->evicted = NULL;
	write_history_fini(&j->history);
}
