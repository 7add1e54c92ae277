/* t/agreement/assembly.c: see assembly.h. */
#include "t/agreement/assembly.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "cluster/changes.h"
#include "cluster/compat_state.h"

/* ---------------------------------------------------------------- what the agreement calls */

static bool
happens(struct assembly *a, unsigned percent)
{
	return random_below(&a->r, 100) < percent;
}

static void
post(struct assembly *a, unsigned from, unsigned to, const char *bytes, size_t size)
{
	mail_post(&a->messages, a->now + MILLISECOND / 10 + random_below(&a->r, a->delay + 1), from,
	    to, bytes, size);
}

static void
on_send(void *context, uint64_t node, const struct vote_message *m)
{
	static char bytes[VOTE_MESSAGE_MAX];
	struct assembly_node *n = context;
	struct assembly *a = n->all;
	size_t size = vote_message_encode(m, bytes);

	for (unsigned i = 0; i < a->count; i++) {
		if (a->nodes[i].id != node || a->cut[n->index][i] || happens(a, a->lost))
			continue;
		post(a, n->index, i, bytes, size);
		if (happens(a, a->twice))
			post(a, n->index, i, bytes, size);
	}
}

static bool
on_save(void *context, const struct vote *vote)
{
	struct assembly_node *n = context;

	if (n->disk_fails)
		return false;
	free(n->file);
	n->file = malloc(VOTE_FILE_MAX);
	ASSERT(n->file != NULL);
	n->file_size = vote_file_encode(vote, n->file);
	n->file = realloc(n->file, n->file_size);
	return true;
}

static struct map *
copy_of(const struct map *map)
{
	struct map *copy;

	ASSERT(map_decode(&copy, map->bytes) == TOPOLOGY_OK);
	return copy;
}

static void
on_release(void *context, const struct map *next)
{
	struct assembly_node *n = context;

	if (n->keeps_keys || map_epoch(next) != map_epoch(n->map) + 1 ||
	    (n->release != NULL && n->release->digest == next->digest))
		return;
	map_free(&n->release);
	n->release = copy_of(next);
	n->released = false;
	n->release_due = n->all->now + random_below(&n->all->r, 12 * MILLISECOND);
}

static void
on_follow(void *context, const struct map *map)
{
	struct assembly_node *n = context;

	map_free(&n->next);
	n->next = copy_of(map);
	n->map_due = n->all->now + random_below(&n->all->r, 5 * MILLISECOND);
	n->ready_due = n->all->now + random_below(&n->all->r, 300 * MILLISECOND);
	n->whole_due = n->ready_due;
}

static void
on_skip(void *context, const struct map *map)
{
	const struct assembly_node *n = context;

	ASSERT(map_epoch(map) < map_epoch(n->agreement.voter.vote.map));
}

static void
on_ask(void *context, const struct registry_request *request)
{
	struct assembly_node *n = context;
	struct assembly *a = n->all;
	uint64_t due = a->now + MILLISECOND / 2 + random_below(&a->r, a->delay + 1);

	ASSERT(n->asked_at == 0);
	n->asked++;
	n->asked_at = a->now;

	/* Some come when the node has long given them up. */
	if (happens(a, a->lost))
		due += random_below(&a->r, 3000 * MILLISECOND);
	if (!a->cut_shelf[n->index] && !happens(a, a->lost))
		shelf_send(&a->shelf, request, n->index, n->asked, due);
}

static uint64_t
covered_until(void *node, uint64_t epoch, unsigned index)
{
	const struct assembly_node *n = node;

	(void)epoch;
	return map_set_has(&n->lacks, index) ? 0 : UINT64_MAX;
}

static unsigned
learner_rank(void *node)
{
	return ((const struct assembly_node *)node)->learner_rank;
}

static const struct agreement_caller caller = {
    on_send, on_save, on_release, on_follow, on_skip, on_ask, covered_until, learner_rank};

/* ---------------------------------------------------------------- a node */

static uint64_t
incarnation_of(const struct assembly_node *n)
{
	return (n->is_signed ? compat_sign(0) : 0) | (uint64_t)(n->index + 1) << 32 | n->starts;
}

/* The keeper writes into the page what the agreement says. */
static void
write_page(struct assembly_node *n)
{
	const struct map *maps[] = {n->agreement.before.map, n->agreement.lease.map};

	for (unsigned i = 0; i < 2; i++) {
		uint64_t epoch = maps[i] == NULL ? 0 : map_epoch(maps[i]);

		n->page.epochs[epoch % 4] = epoch;
		n->page.until[epoch % 4] = agreement_until(&n->agreement, epoch);
	}
}

static bool
keeper_runs(const struct assembly_node *n)
{
	return n->keeper && n->all->now >= n->stands;
}

static bool
server_runs(const struct assembly_node *n)
{
	return n->server && n->all->now >= n->stands && n->all->now >= n->frozen;
}

static void
begin_keeper(struct assembly_node *n, const struct vote *vote)
{
	struct assembly *a = n->all;
	const struct agreement_options options = {.node = n->id,
	    .incarnation = incarnation_of(n),
	    .lease = ASSEMBLY_LEASE,
	    .random = random_next(&a->r),
	    .grace = a->grace,
	    .recover_wait = vote->map != NULL ? a->log_wait : 0,
	    .save_wait = a->log_wait,
	    .logs = a->log_wait > 0,
	    .authority = n->has_shelf,
	    .caller = &caller,
	    .context = n};

	ASSERT(agreement_init(&n->agreement, &options, vote, a->list, n->clock));
	agreement_list(&n->agreement, a->list, agreement_suits(a->list, n->has_shelf), n->clock);
	n->keeper = n->server = true;
	n->page = (struct assembly_page){{0}, {0}};
	write_page(n);
}

void
assembly_start(struct assembly *a, unsigned node, bool with_file)
{
	struct assembly_node *n = &a->nodes[node];
	struct vote vote = {.id = random_next(&a->r) | 1};
	const struct map first = {.history = 0};

	ASSERT(!n->keeper && !n->server);
	if (with_file && n->file != NULL)
		ASSERT(vote_file_decode(&vote, slice_of(n->file, n->file_size)));
	n->starts++;
	n->has_shelf = a->has_shelf;
	n->asked++;
	n->asked_at = 0;
	n->stands = n->frozen = 0;
	n->turned = a->now;
	n->fenced = false;
	n->released = false;
	ASSERT(map_new(&n->map, a->list, &first) == TOPOLOGY_OK);
	n->ready_due = a->now + random_below(&a->r, 500 * MILLISECOND);
	n->whole_due = n->ready_due;
	begin_keeper(n, &vote);
}

static void
end_server(struct assembly_node *n)
{
	map_free(&n->map);
	map_free(&n->next);
	map_free(&n->release);
	n->server = false;
}

static void
end_keeper(struct assembly_node *n)
{
	agreement_fini(&n->agreement);
	n->keeper = false;
}

void
assembly_crash(struct assembly *a, unsigned node)
{
	struct assembly_node *n = &a->nodes[node];

	if (!n->server || !keeper_runs(n))
		return;
	end_server(n);
	agreement_gone(&n->agreement, 0, n->clock);
	end_keeper(n);
}

void
assembly_kill(struct assembly *a, unsigned node)
{
	struct assembly_node *n = &a->nodes[node];

	if (!n->server)
		return;
	end_server(n);
	end_keeper(n);
}

void
assembly_freeze(struct assembly *a, unsigned node, bool all, uint64_t milliseconds)
{
	struct assembly_node *n = &a->nodes[node];

	n->frozen = a->now + milliseconds * MILLISECOND;
	if (all)
		n->stands = n->frozen;
}

/* ---------------------------------------------------------------- answers */

/* Whether the server may answer for the key at POINT, as owner or, without OWNS, as first copy. */
static bool
answers(const struct assembly_node *n, uint32_t point, bool owns)
{
	uint64_t epoch, until;
	struct map_roles roles;
	unsigned self;

	if (!server_runs(n))
		return false;
	epoch = map_epoch(n->map);
	until = n->page.epochs[epoch % 4] == epoch ? n->page.until[epoch % 4] : 0;
	if (n->clock >= until || !topology_find_id(n->map->topology, n->id, &self))
		return false;
	roles = map_roles(n->map, point);
	if ((owns ? roles.owner : roles.copy) != self)
		return false;
	return !n->released || !map_moves(n->map, n->release, point);
}

unsigned
assembly_owner(const struct assembly *a, unsigned point)
{
	for (unsigned i = 0; i < a->count; i++)
		if (answers(&a->nodes[i], a->points[point], true))
			return i;
	return MAP_NOBODY;
}

uint64_t
assembly_epoch(const struct assembly *a)
{
	uint64_t epoch = 0;

	for (unsigned i = 0; i < a->count; i++)
		if (a->nodes[i].server && map_epoch(a->nodes[i].map) > epoch)
			epoch = map_epoch(a->nodes[i].map);
	return epoch;
}

/* Whether the node has the first copy of the keys at POINT. */
static bool
is_copy(const struct map *map, uint32_t point, uint64_t node)
{
	unsigned copy = map_roles(map, point).copy;

	return copy != MAP_NOBODY && topology_node(map->topology, copy)->id == node;
}

/* The key of a point has one owner at most, and no node answers reads by an older map that is no copy by the owner's. */
static void
judge(struct assembly *a, unsigned point, unsigned interval)
{
	unsigned owner = assembly_owner(a, point);
	const struct assembly_node *o = &a->nodes[owner == MAP_NOBODY ? 0 : owner];

	if (owner == MAP_NOBODY) {
		a->without[point] += interval * MILLISECOND;
		if (a->without[point] > a->longest)
			a->longest = a->without[point];
		return;
	}
	a->without[point] = 0;
	for (unsigned i = 0; i < a->count; i++) {
		const struct assembly_node *n = &a->nodes[i];

		if (i == owner)
			continue;
		if (answers(n, a->points[point], true))
			panic("at %" PRIu64 " ms a key has two owners: %u by epoch %" PRIu64
			      ", %u by epoch %" PRIu64,
			    a->now / MILLISECOND, owner, map_epoch(o->map), i, map_epoch(n->map));
		if (answers(n, a->points[point], false) && map_epoch(n->map) < map_epoch(o->map) &&
		    !is_copy(o->map, a->points[point], n->id))
			panic("at %" PRIu64 " ms %u answers reads by epoch %" PRIu64
			      " and is no copy by epoch %" PRIu64,
			    a->now / MILLISECOND, i, map_epoch(n->map), map_epoch(o->map));
	}
}

/* ---------------------------------------------------------------- time */

static void
deliver(struct assembly *a)
{
	while (a->messages != NULL && a->messages->due <= a->now) {
		struct mail *m = a->messages;
		struct assembly_node *n = &a->nodes[m->to];
		struct vote_message message;

		a->messages = m->next;
		if (n->keeper && !keeper_runs(n)) {
			/* The kernel keeps it. */
			post(a, m->from, m->to, m->bytes, m->size);
		} else if (n->keeper) {
			ASSERT(vote_message_decode(&message, slice_of(m->bytes, m->size)));
			agreement_take(&n->agreement, a->nodes[m->from].id, &message, n->clock);
			write_page(n);
		}
		free(m);
	}
}

/* Requests come to the shelf, and answers to the nodes. */
static void
visit_shelf(struct assembly *a)
{
	struct shelf_call *c;

	while (a->now >= a->shelf.stands && (c = shelf_next(&a->shelf, a->now)) != NULL) {
		struct assembly_node *n = &a->nodes[c->node];

		if (!c->answered) {
			shelf_answer(&a->shelf, c,
			    happens(a, a->lost)
				? 0
				: a->now + MILLISECOND / 2 + random_below(&a->r, a->delay + 1));
			continue;
		}
		if (keeper_runs(n) && c->number == n->asked && n->asked_at != 0 &&
		    !a->cut_shelf[n->index]) {
			n->asked_at = 0;
			agreement_answered(&n->agreement, c->answer, n->clock);
			write_page(n);
		}
		shelf_call_free(&c);
	}
}

/* What has had no answer for long is given up, and may still come to the shelf. */
static void
give_up_request(struct assembly_node *n)
{
	if (n->asked_at == 0 || n->all->now - n->asked_at < ASSEMBLY_LEASE / 2)
		return;
	n->asked_at = 0;
	agreement_answered(&n->agreement, NULL, n->clock);
}

/* The server has all that its map gives it. If it owns keys, the copies that others have in its place go (server/membership/repair/replace.c). */
static void
tell_whole(struct assembly_node *n)
{
	const struct topology *t = n->map->topology;
	struct topology_node nodes[TOPOLOGY_NODES_MAX];
	struct topology *next;
	unsigned self;

	agreement_whole(&n->agreement, map_epoch(n->map), n->clock);
	if (!topology_find_id(t, n->id, &self) || !topology_node(t, self)->replaced ||
	    !topology_node(t, self)->eligible ||
	    n->agreement.voter.vote.map->job.state == MAP_JOB_RUNS)
		return;
	memcpy(nodes, topology_nodes(t), topology_count(t) * sizeof(nodes[0]));
	nodes[self].replaced = false;
	ASSERT(topology_with_nodes(&next, t, nodes, topology_epoch(t) + 1) == TOPOLOGY_OK);
	if (changes_keep_owners(t, next))
		agreement_wish(&n->agreement, next, n->clock);
	topology_free(&next);
}

static void
turn_server(struct assembly_node *n)
{
	struct assembly *a = n->all;

	if (n->next != NULL && a->now >= n->map_due) {
		map_free(&n->map);
		n->map = n->next;
		n->next = NULL;
		n->released = false;
		map_free(&n->release);
		if (keeper_runs(n))
			agreement_list(&n->agreement, n->map->topology,
			    agreement_suits(n->map->topology, n->has_shelf), n->clock);
	}
	if (n->release != NULL && !n->released && a->now >= n->release_due &&
	    map_epoch(n->release) == map_epoch(n->map) + 1) {
		n->released = true;
		if (keeper_runs(n))
			agreement_released(&n->agreement, n->release->digest, n->clock);
	}
	if (n->ready_due != 0 && a->now >= n->ready_due && keeper_runs(n))
		agreement_ready(&n->agreement, map_epoch(n->map));
	if (n->whole_due != 0 && a->now >= n->whole_due && keeper_runs(n)) {
		tell_whole(n);
		n->whole_due = a->now + 100 * MILLISECOND;
	}
}

/* The keeper sees that the server stands: it fences it, and the others may have its keys. */
static void
watch_server(struct assembly_node *n)
{
	if (server_runs(n)) {
		n->turned = n->all->now;
		n->fenced = false;
	} else if (!n->fenced && n->all->now - n->turned > ASSEMBLY_STANDS) {
		n->fenced = true;
		n->starts++;
		memset(&n->page, 0, sizeof(n->page));
		agreement_gone(&n->agreement, incarnation_of(n), n->clock);
		n->ready_due = n->frozen + 100 * MILLISECOND;
	}
}

void
assembly_run(struct assembly *a, uint64_t milliseconds)
{
	/* Many nodes are looked at less often. */
	unsigned interval = 1 + a->count / 16;

	for (uint64_t i = 0; i < milliseconds; i++) {
		a->now += MILLISECOND;
		for (unsigned x = 0; x < a->count; x++)
			a->nodes[x].clock += MILLISECOND + a->nodes[x].rate;
		deliver(a);
		visit_shelf(a);
		for (unsigned x = 0; x < a->count; x++) {
			struct assembly_node *n = &a->nodes[x];

			if (server_runs(n))
				turn_server(n);
			if (!keeper_runs(n) || (a->now / MILLISECOND + x) % 10 != 0)
				continue;
			if (n->server)
				watch_server(n);
			give_up_request(n);
			agreement_set_abstains(&n->agreement, n->disk_fails, n->clock);
			agreement_tick(&n->agreement, n->clock);
			write_page(n);
		}
		for (unsigned p = 0; p < ASSEMBLY_POINTS && a->now / MILLISECOND % interval == 0;
		     p++)
			judge(a, p, interval);
	}
}

static void
tell(const struct assembly_node *n)
{
	const struct agreement *g = &n->agreement;
	const struct map *map;
	unsigned self;

	(void)fprintf(
	    stderr, "node %u: server %d%s", n->index, n->server, server_runs(n) ? "" : " stands");
	if (!n->keeper) {
		(void)fprintf(stderr, ", no keeper\n");
		return;
	}
	map = g->voter.vote.map;
	(void)fprintf(stderr, " by epoch %" PRIu64 " released %d; map %" PRIu64 " voted %d voters",
	    map_epoch(n->map), n->released, map_epoch(map), g->voter.vote.proposal != NULL);
	for (unsigned i = 0; i < map->voter_count; i++)
		(void)fprintf(stderr, " %" PRIx64 "%s", map->voters[i].id >> 48,
		    map->voters[i].id == g->voter.vote.id ? "=own" : "");
	(void)fprintf(stderr, " (own %" PRIx64 ")", g->voter.vote.id >> 48);
	if (topology_find_id(map->topology, n->id, &self))
		(void)fprintf(stderr, "; eligible %d incarnation %" PRIx64 "/%" PRIx64,
		    topology_node(map->topology, self)->eligible, map->incarnations[self],
		    g->options.incarnation);
	(void)fprintf(stderr,
	    " ready %d phase %d founds %d serves %d released %d lease %" PRId64 " ms alone %" PRIu64
	    "\n",
	    g->ready != 0, g->phase, g->founds, g->serves, g->released != 0,
	    (int64_t)(agreement_until(g, map_epoch(n->map)) - n->clock) / (int64_t)MILLISECOND,
	    g->alone / MILLISECOND);
	if (n->has_shelf)
		(void)fprintf(stderr,
		    "	authority %" PRIu64 " decides %" PRIu64 " has %d step %d own %" PRIu64
		    " map %" PRIu64 " epoch %" PRIu64 " replaced %d written %" PRId64
		    " ms ago, word %" PRId64 "\n",
		    g->authority.id, g->decides, g->authority.has, g->authority.step,
		    g->authority.own, g->authority.map, g->authority.epoch, g->authority.replaced,
		    (int64_t)(n->clock - g->authority.written) / (int64_t)MILLISECOND,
		    (int64_t)(n->clock - lease_word(&g->lease)) / (int64_t)MILLISECOND);
}

bool
assembly_is_settled(const struct assembly *a)
{
	uint64_t epoch = assembly_epoch(a);

	for (unsigned i = 0; i < a->count; i++)
		if (server_runs(&a->nodes[i]) && map_epoch(a->nodes[i].map) != epoch)
			return false;
	for (unsigned p = 0; p < ASSEMBLY_POINTS; p++)
		if (assembly_owner(a, p) == MAP_NOBODY)
			return false;
	return true;
}

uint64_t
assembly_settle(struct assembly *a, uint64_t milliseconds)
{
	uint64_t begun = a->now;

	while (!assembly_is_settled(a)) {
		if (a->now - begun <= milliseconds * MILLISECOND) {
			assembly_run(a, 1);
			continue;
		}
		for (unsigned i = 0; i < a->count; i++)
			tell(&a->nodes[i]);
		panic("at %" PRIu64 " ms: not settled after %" PRIu64 " ms", a->now / MILLISECOND,
		    milliseconds);
	}
	return (a->now - begun) / MILLISECOND;
}

/* ---------------------------------------------------------------- operators, and lists */

void
assembly_wish(struct assembly *a, unsigned node, const struct topology *t)
{
	agreement_wish(&a->nodes[node].agreement, t, a->nodes[node].clock);
}

void
assembly_begin_job(struct assembly *a, unsigned node, const struct topology *goal, bool returns)
{
	agreement_begin_job(&a->nodes[node].agreement, goal, returns, a->nodes[node].clock);
}

void
assembly_tell_list(struct assembly *a, const struct topology *t)
{
	const struct map first = {.history = 0};

	for (unsigned i = 0; i < a->count; i++) {
		struct assembly_node *n = &a->nodes[i];

		map_free(&n->map);
		ASSERT(map_new(&n->map, t, &first) == TOPOLOGY_OK);
		agreement_list(&n->agreement, t, agreement_suits(t, n->has_shelf), n->clock);
		write_page(n);
	}
}

const struct map *
assembly_newest_map(const struct assembly *a)
{
	const struct map *newest = NULL;

	for (unsigned i = 0; i < a->count; i++) {
		const struct map *map = a->nodes[i].agreement.voter.vote.map;

		if (a->nodes[i].keeper && (newest == NULL || map_epoch(map) > map_epoch(newest)))
			newest = map;
	}
	ASSERT(newest != NULL);
	return newest;
}

void
assembly_heal(struct assembly *a)
{
	memset(a->cut, 0, sizeof(a->cut));
	memset(a->cut_shelf, 0, sizeof(a->cut_shelf));
	a->lost = a->twice = 0;
	a->delay = MILLISECOND;
	a->shelf.stands = 0;
	for (unsigned i = 0; i < a->count; i++) {
		a->nodes[i].disk_fails = false;
		if (!a->nodes[i].server)
			assembly_start(a, i, true);
	}
}

void
assembly_report(
    const struct assembly *a, const char *what, uint64_t sum, uint64_t worst, unsigned n)
{
	printf("%s: nobody owned some keys for %" PRIu64 " ms on average, %" PRIu64
	       " at worst; epoch %" PRIu64 "\n",
	    what, sum / n / MILLISECOND, worst / MILLISECOND, assembly_epoch(a));
}

bool
assembly_has_copy(const struct assembly *a, unsigned point)
{
	uint16_t holders[TOPOLOGY_HOLDERS_MAX];
	unsigned n = topology_copies(a->list, a->points[point], holders);

	for (unsigned i = 0; i < n; i++)
		if (server_runs(&a->nodes[holders[i]]))
			return true;
	return false;
}

/* ---------------------------------------------------------------- life */

void
assembly_begin(struct assembly *a, unsigned count, struct random_state r)
{
	const struct topology_options options = {.cluster = SLICE_LITERAL("test"),
	    .epoch = 1,
	    .kind = a->kind,
	    .points = a->kind == RING_NATIVE ? 20 : 0,
	    .replicas = 2};
	static char list[ASSEMBLY_NODES * 16];
	size_t length = 0;

	a->r = r;
	a->count = count;
	a->now = a->delay = MILLISECOND;
	a->shelf.number = 1000;
	for (unsigned i = 0; i < count; i++) {
		length += (size_t)snprintf(
		    list + length, sizeof(list) - length, "%sn%u=x:%u", i > 0 ? "," : "", i, i + 1);
		if (a->zones > 0)
			length += (size_t)snprintf(
			    list + length, sizeof(list) - length, "@z%u", i * a->zones / count);
	}
	ASSERT(topology_parse(&a->list, &options, slice_of(list, length)) == TOPOLOGY_OK);
	for (unsigned i = 0; i < ASSEMBLY_POINTS; i++)
		a->points[i] = (uint32_t)random_next(&a->r);
	for (unsigned i = 0; i < count; i++) {
		struct assembly_node *n = &a->nodes[i];

		n->all = a;
		n->index = i;
		n->id = topology_node(a->list, i)->id;
		n->clock = MILLISECOND + random_below(&a->r, 1000) * 1000 * MILLISECOND;
		n->rate = random_below(&a->r, MILLISECOND / 100);
		assembly_start(a, i, false);
	}
}

void
assembly_end(struct assembly *a)
{
	for (unsigned i = 0; i < a->count; i++) {
		assembly_kill(a, i);
		free(a->nodes[i].file);
	}
	while (a->messages != NULL) {
		struct mail *m = a->messages;

		a->messages = m->next;
		free(m);
	}
	shelf_clear(&a->shelf);
	topology_free(&a->list);
}
