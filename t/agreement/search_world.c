/* t/agreement/search_world.c: see search_world.h. */
#include "t/agreement/search_world.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "cluster/agreement/rules.h"
#include "t/agreement/search.h"

static_assert(sizeof(struct world) % 8 == 0 && sizeof(struct world) <= SEARCH_STATE, "a state");

struct limits is;
struct known_map maps[MAPS];
uint32_t points[KEYS];

static unsigned map_count;

uint64_t
id_of(unsigned voter)
{
	return 100 + voter;
}

/* ---------------------------------------------------------------- maps */

void
make_topology(struct topology **t, uint64_t epoch, unsigned eligible)
{
	const struct topology_options options = {.cluster = SLICE_LITERAL("search"),
	    .epoch = epoch,
	    .points = 1,
	    .replicas = is.nodes - 1};
	static const char *const names[] = {"a", "b", "c", "d", "e"};
	char list[128] = "";
	size_t n = 0;

	for (unsigned x = 0; x < is.nodes; x++)
		n += (size_t)snprintf(list + n, sizeof(list) - n, "%s%s=h:%u#%016x%s",
		    x > 0 ? "," : "", names[x], x + 1, x + 1, eligible >> x & 1 ? "" : "~");
	ASSERT(topology_parse(t, &options, slice_of(list, n)) == TOPOLOGY_OK);
}

unsigned
epoch_of(unsigned number)
{
	return number == 0 ? 0 : (unsigned)map_epoch(maps[number].map);
}

static void
make_map(struct known_map *known)
{
	/* Its history is its number: so no two maps are the same. */
	struct map form = {.history = (uint64_t)(known - maps)};
	struct topology *t;

	for (unsigned i = 0; i < IDS; i++)
		if (known->voters >> i & 1)
			form.voters[form.voter_count++] =
			    (struct map_voter){i % is.nodes + 1, id_of(i)};
	for (unsigned x = 0; x < is.nodes; x++)
		form.incarnations[x] = 1;
	make_topology(&t, epoch_of(known->behind) + 1, known->eligible);
	ASSERT(map_new(&known->map, t, &form) == TOPOLOGY_OK);
	topology_free(&t);
	for (unsigned k = 0; k < KEYS; k++)
		known->roles[k] = map_roles(known->map, points[k]);
}

uint16_t
find_map(unsigned behind, unsigned eligible, unsigned voters, unsigned founded)
{
	unsigned m = 1;

	for (; m <= map_count; m++)
		if (maps[m].behind == behind && maps[m].eligible == eligible &&
		    maps[m].voters == voters && maps[m].founded == founded)
			return (uint16_t)m;
	ASSERT(m < MAPS);
	maps[m] = (struct known_map){.behind = (uint16_t)behind,
	    .eligible = (uint8_t)eligible,
	    .founded = (uint8_t)founded,
	    .voters = (uint16_t)voters};
	make_map(&maps[m]);
	map_count = m;
	return (uint16_t)m;
}

uint16_t
number_of(const struct map *map)
{
	return map == NULL ? 0 : (uint16_t)map->history;
}

const struct map *
map_of(unsigned number)
{
	return number == 0 ? NULL : maps[number].map;
}

const struct map_set *
losers_of(unsigned number)
{
	struct known_map *known = &maps[number];

	if (known->losers_known != rules_left_out + 1)
		map_losers(map_of(known->behind), known->map, &known->losers);
	known->losers_known = rules_left_out + 1;
	return &known->losers;
}

uint16_t
released_by(const struct world *s, unsigned x)
{
	unsigned e = epoch_of(s->nodes[x].map);

	return e == 0 || e > EPOCHS ? 0 : s->releases[e - 1][x];
}

/* ---------------------------------------------------------------- voters */

struct ballot
ballot_of(const struct world *s, unsigned e, unsigned b)
{
	return b == 0 ? (struct ballot){0, 0}
		      : (struct ballot){b, id_of(s->ballots[e][b - 1].opener - 1u)};
}

struct vote
vote_of(const struct world *s, const struct node *node, const struct file *file)
{
	struct vote vote = {.id = id_of(node->voter), .map = map_of(file->map)};
	unsigned e = epoch_of(file->map);

	if (e == 0 || e > EPOCHS)
		return vote;
	vote.promised = ballot_of(s, e - 1, file->promised);
	vote.accepted = ballot_of(s, e - 1, file->accepted);
	if (file->accepted > 0)
		vote.proposal = map_of(s->ballots[e - 1][file->accepted - 1].proposal);
	return vote;
}

struct file
file_of(const struct vote *vote)
{
	return (struct file){
	    number_of(vote->map), (uint8_t)vote->promised.number, (uint8_t)vote->accepted.number};
}

void
unpack(const struct world *s, unsigned x, struct voter *v)
{
	const struct node *node = &s->nodes[x];
	unsigned e = epoch_of(node->file.map);

	v->vote = vote_of(s, node, &node->file);
	v->silence = lease_silence(is.lease);
	if (v->vote.proposal != NULL)
		v->losers = *losers_of(number_of(v->vote.proposal));
	v->barred = (struct map_set){{node->barred}};
	v->gone = (struct map_set){{node->gone}};
	v->quiet_until = NOW + node->silence;
	for (unsigned y = 0; y < is.nodes; y++) {
		const struct map *released =
		    node->released >> y & 1 ? map_of(s->releases[e - 1][y]) : NULL;

		v->quiet[y] = NOW + node->quiet[y];
		v->released[y] = released != NULL ? released->digest : 0;
	}
}

static uint8_t
ticks(uint64_t time)
{
	return time <= NOW ? 0 : (uint8_t)(time - NOW);
}

void
pack(struct world *s, unsigned x, const struct voter *v)
{
	struct node *node = &s->nodes[x];

	node->file = node->disk = file_of(&v->vote);
	/* Without keys nobody has a lease that a silence would wait for. */
	node->silence = is.keys == 0 ? 0 : ticks(v->quiet_until);
	node->released = 0;
	node->gone = (uint8_t)v->gone.words[0];
	node->barred = is.barred ? (uint8_t)v->barred.words[0] : 0;
	for (unsigned y = 0; y < is.nodes; y++) {
		node->quiet[y] = ticks(v->quiet[y]);
		node->released |= (uint8_t)((v->released[y] != 0) << y);
	}
}

bool
ask(struct world *s, unsigned x, const struct vote_message *question, struct vote_message *answer)
{
	static struct voter v;
	struct file disk = s->nodes[x].disk;
	struct vote vote;
	enum voter_step step;

	unpack(s, x, &v);
	step = voter_take(&v, question, NOW, &vote, answer);
	if (step == VOTER_WRITES)
		voter_wrote(&v, &vote, NOW);
	pack(s, x, &v);
	if (step != VOTER_WRITES)
		s->nodes[x].disk = disk;
	return step != VOTER_IGNORES;
}

/* ---------------------------------------------------------------- begin and end */

struct world
world_begin(unsigned eligible, unsigned voters)
{
	struct world s = {.item.marks = {1}};
	struct topology *t;

	world_end();
	make_topology(&t, 1, ~0u);
	/* Each node has one point on the ring. */
	for (unsigned i = 0; i < is.nodes; i++) {
		uint32_t point = ring_point(topology_ring(t), i);
		unsigned owner = ring_owner(topology_ring(t), point);

		if (owner < KEYS)
			points[owner] = point;
	}
	topology_free(&t);
	s.decided[0] = find_map(0, eligible, voters, 0);
	for (unsigned x = 0; x < is.nodes; x++) {
		s.nodes[x].voter = (uint8_t)x;
		s.nodes[x].map = s.nodes[x].file.map = s.nodes[x].disk.map = s.decided[0];
	}
	return s;
}

void
world_end(void)
{
	for (; map_count > 0; map_count--)
		map_free(&maps[map_count].map);
}
