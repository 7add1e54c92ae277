/* t/agreement/search_leases.c: what nodes may do next that hold leases: ask for one, turn to a new map, release keys. */
#include <string.h>

#include "cluster/agreement/founding.h"
#include "t/agreement/search.h"
#include "t/agreement/search_item.h"
#include "t/agreement/search_world.h"

static void
unpack_lease(const struct world *s, unsigned x, struct lease *l)
{
	const struct node *node = &s->nodes[x];

	*l = (struct lease){
	    .map = map_of(node->map), .length = is.lease, .released = map_of(released_by(s, x))};
	for (unsigned i = 0; i < l->map->voter_count; i++)
		l->granted[i] = node->granted[i] == 0 ? 0 : NOW + node->granted[i] - is.lease;
}

static void
pack_lease(struct world *s, unsigned x, const struct lease *l)
{
	for (unsigned i = 0; i < l->map->voter_count; i++) {
		uint64_t end = l->granted[i] + is.lease;

		s->nodes[x].granted[i] = end <= NOW ? 0 : (uint8_t)(end - NOW);
	}
}

static void
count_down(uint8_t *time)
{
	if (*time > 0)
		(*time)--;
}

void
pass_time(struct world *s)
{
	for (unsigned x = 0; x < is.nodes; x++) {
		struct node *node = &s->nodes[x];

		count_down(&node->silence);
		for (unsigned y = 0; y < is.nodes; y++) {
			count_down(&node->quiet[y]);
			count_down(&node->granted[y]);
		}
	}
}

/* Whether the node X has one of the keys by the map M. Without, neither its lease matters nor that it turns to the map. */
static bool
has_role(unsigned m, unsigned x)
{
	bool has = false;

	for (unsigned k = 0; k < is.keys && m != 0; k++) {
		struct map_roles roles = maps[m].roles[k];

		has |= roles.owner == x || (is.keys > 1 && roles.copy == x);
	}
	return has;
}

/* The voter of X lets the node Y answer; its answer comes at once, or a tick later. */
static void
grant(const struct world *s, unsigned x, unsigned y)
{
	struct vote_message answer,
	    question = {.type = VOTE_LEASE,
		.voter = id_of(s->nodes[x].voter),
		.epoch = epoch_of(s->nodes[y].map),
		.node = y + 1,
		.incarnation = 1,
		.asked = NOW};
	struct world t = *s;
	struct lease l;

	if (!ask(&t, x, &question, &answer) || answer.type != VOTE_GRANTED)
		return;
	unpack_lease(s, y, &l);
	lease_granted(&l, &answer, NOW);
	pack_lease(&t, y, &l);
	search_next(&t, "the voter of node # gives node # a lease", x, y, 0);
	if (!is.late)
		return;
	pass_time(&t);
	unpack_lease(s, y, &l);
	for (unsigned i = 0; i < l.map->voter_count; i++)
		l.granted[i] -= l.granted[i] > 0;
	answer.asked--;
	lease_granted(&l, &answer, NOW);
	pack_lease(&t, y, &l);
	search_next(&t, "the voter of node # gives node # a lease, and a tick passes", x, y, 0);
}

static void
turn(const struct world *s, unsigned x, unsigned m)
{
	struct world t = *s;

	if (epoch_of(m) <= epoch_of(s->nodes[x].map) || !has_role(m, x) || s->nodes[x].ended ||
	    (is.founds && s->nodes[x].map == 0 && epoch_of(m) == 1))
		return;
	t.nodes[x].map = (uint16_t)m;
	if (is.writes > 0 && maps[m].roles[0].owner == x)
		item_mark(&t.item, x, epoch_of(m) - 1);
	memset(t.nodes[x].granted, 0, sizeof(t.nodes[x].granted));
	search_next(&t, "node # turns to map #", x, m, 0);
}

/* The node X has lost its file, and asks the others whether it may answer by the list of its command line. */
static void
serve(const struct world *s, unsigned x)
{
	struct vote_message answer,
	    question = {.type = VOTE_MAP, .epoch = 1, .map = map_of(s->decided[0])};
	struct world t = *s;
	struct founding f;

	if (!is.founds || s->nodes[x].map != 0 || maps[s->decided[0]].voters != 0)
		return;
	founding_begin(&f, question.map);
	for (unsigned y = 0; y < is.nodes; y++)
		if (ask(&t, y, &question, &answer))
			founding_heard(&f, y, &answer);
	if (!founding_serves(&f))
		return;
	t.nodes[x].map = s->decided[0];
	search_next(&t, "node # answers by its list again", x, 0, 0);
}

/* The node X releases what a proposal takes from it. */
static void
release(const struct world *s, unsigned x)
{
	unsigned m = s->nodes[x].map, e = epoch_of(m);

	for (unsigned b = 0; b < is.ballots && e > 0 && e <= is.epochs; b++) {
		uint16_t proposal = s->ballots[e - 1][b].proposal;
		struct world t = *s;
		struct lease l;

		unpack_lease(s, x, &l);
		if (proposal == 0 || released_by(s, x) != 0 ||
		    !map_set_has(losers_of(proposal), x) || !lease_release(&l, map_of(proposal)))
			continue;
		t.releases[e - 1][x] = proposal;
		search_next(&t, "node # releases what map # takes from it", x, proposal, 0);
	}
}

/* The voter of X hears that Y has released keys. */
static void
note_release(const struct world *s, unsigned x, unsigned y)
{
	unsigned e = epoch_of(s->nodes[x].file.map);
	struct vote_message answer,
	    question = {.type = VOTE_RELEASE,
		.voter = id_of(s->nodes[x].voter),
		.epoch = e,
		.node = y + 1,
		.incarnation = 1};
	struct world t = *s;

	if (e == 0 || e > EPOCHS || s->releases[e - 1][y] == 0)
		return;
	question.digest = maps[s->releases[e - 1][y]].map->digest;
	(void)ask(&t, x, &question, &answer);
	search_next(&t, "the voter of node # hears what node # has released", x, y, 0);
}

/* The process of X ends, or the voter of a node hears that it has. */
static void
end(const struct world *s, unsigned x)
{
	struct world t = *s;

	if (!is.deaths)
		return;
	if (!s->nodes[x].ended) {
		t.nodes[x].ended = true;
		t.nodes[x].map = 0;
		memset(t.nodes[x].granted, 0, sizeof(t.nodes[x].granted));
		search_next(&t, "the process of node # ends", x, 0, 0);
		return;
	}
	for (unsigned y = 0; y < is.nodes; y++) {
		struct vote_message answer,
		    question = {.type = VOTE_GONE,
			.voter = id_of(s->nodes[y].voter),
			.epoch = epoch_of(s->nodes[y].file.map),
			.node = x + 1,
			.incarnation = 1};

		t = *s;
		(void)ask(&t, y, &question, &answer);
		search_next(&t, "the voter of node # hears that node # has ended", y, x, 0);
	}
}

void
step_leases(const struct world *s)
{
	for (unsigned x = 0; x < is.nodes; x++) {
		end(s, x);
		for (unsigned e = 0; e <= EPOCHS; e++)
			turn(s, x, s->decided[e]);
		if (is.founds)
			turn(s, x, s->nodes[x].file.map);
		serve(s, x);
		if (is.releases)
			release(s, x);
		for (unsigned y = 0; y < is.nodes; y++) {
			if (has_role(s->nodes[y].map, y))
				grant(s, x, y);
			if (is.releases)
				note_release(s, x, y);
		}
	}
}

static void
next_item(const void *state, const struct item *item, const char *text, unsigned a, unsigned b)
{
	struct world t = *(const struct world *)state;

	t.item = *item;
	search_next(&t, text, a, b, 0);
}

const char *
judge_clients(const struct world *s)
{
	struct item_view v = {
	    .state = s, .next = next_item, .nodes = is.nodes, .writes = is.writes};

	for (unsigned e = 0; e <= EPOCHS; e++)
		v.by_epoch[e] = map_of(s->decided[e]);
	for (unsigned x = 0; x < is.nodes; x++) {
		struct vote own = vote_of(s, &s->nodes[x], &s->nodes[x].file);
		struct lease l;

		if (s->nodes[x].map == 0)
			continue;
		unpack_lease(s, x, &l);
		v.by_node[x] = (struct item_node){.map = l.map,
		    .released = l.released,
		    .until = lease_until(&l, &own),
		    .had_lease = true};
	}
	return step_item(&v, &s->item);
}

unsigned
who_answers(const struct world *s, unsigned k)
{
	unsigned set = 0;

	for (unsigned x = 0; x < is.nodes; x++) {
		struct vote own = vote_of(s, &s->nodes[x], &s->nodes[x].file);
		struct lease l;

		if (s->nodes[x].map == 0)
			continue;
		unpack_lease(s, x, &l);
		if (lease_until(&l, &own) > NOW && lease_keeps(&l, points[k]))
			set |= 1u << x;
	}
	return set;
}
