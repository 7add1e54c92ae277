/* t/agreement/search_calm.c: whatever has happened, the cluster goes on when messages arrive again: its keys have an owner
 * after a few leases.
 *
 * Where nothing is founded the node 0 is gone, but not quite: the voter of node 1, and nobody else, still hears that it
 * wants its lease. A founding needs all nodes.
 */
#include "base/assert.h"
#include "cluster/agreement/founding.h"
#include "t/agreement/search_world.h"

static struct voter voters[NODES];
static uint64_t now;
static unsigned first; /* of the nodes that are there */

/* Has the voter of X take QUESTION in its own name, and writes what it wants to. */
static struct vote_message
take(unsigned x, struct vote_message question)
{
	struct vote_message answer = {.type = VOTE_REFUSED};
	struct vote vote;

	question.voter = voters[x].vote.id;
	if (voter_take(&voters[x], &question, now, &vote, &answer) == VOTER_WRITES)
		voter_wrote(&voters[x], &vote, now);
	return answer;
}

static struct vote_message
ask_lease(unsigned x, unsigned node, const struct map *map)
{
	return take(x,
	    (struct vote_message){.type = VOTE_LEASE,
		.epoch = map_epoch(map),
		.node = node + 1,
		.incarnation = 1,
		.asked = now});
}

/* Tells all the newest map that one of them knows, or that of the command line, and begins a founding with their answers. */
static const struct map *
tell_newest(const struct map *list, struct founding *f)
{
	const struct map *newest = list;

	for (unsigned x = first; x < is.nodes; x++) {
		const struct map *map = voters[x].vote.map;

		if (map != NULL && map_epoch(map) > map_epoch(newest))
			newest = map;
	}
	founding_begin(f, newest);
	for (unsigned x = first; x < is.nodes; x++) {
		struct vote_message answer = take(x,
		    (struct vote_message){
			.type = VOTE_MAP, .epoch = map_epoch(newest), .map = newest});

		founding_heard(f, x, &answer);
	}
	return newest;
}

static bool
votes(const struct map *map, unsigned x)
{
	bool named = false;

	for (unsigned i = 0; i < map->voter_count; i++)
		named |= map->voters[i].id == voters[x].vote.id;
	return named;
}

/* Begins a ballot above all others, by a voter of the map or, in a founding, by any. Returns the node that has opened it,
 * or NODES where nobody can. */
static unsigned
begin(struct proposer *p, const struct founding *f)
{
	enum founding_state state = founding_state(f);
	unsigned opener = NODES;
	struct vote_message answer;
	uint64_t above = 0;
	struct vote vote;

	for (unsigned x = first; x < is.nodes; x++) {
		if (votes(f->map, x) || state == FOUNDING_READY)
			opener = x;
		if (voters[x].vote.promised.number > above)
			above = voters[x].vote.promised.number;
	}
	if (state == FOUNDING_WAITS || opener == NODES)
		return NODES;
	ASSERT(voter_open(&voters[opener], above, now, &vote, &answer));
	voter_wrote(&voters[opener], &vote, now);
	if (state == FOUNDING_READY)
		proposer_found(p, &voters[opener], f);
	else
		proposer_begin(p, &voters[opener]);
	(void)proposer_promised(p, &answer);
	return opener;
}

/* Gets the promises, and returns the map that is proposed: without the node 0 if that is gone, with the voters that are
 * there in a founding. */
static const struct map *
propose(struct proposer *p)
{
	unsigned number = number_of(p->map), eligible = (1u << is.nodes) - (1u << first);
	unsigned named = maps[number].voters, founded = 0;

	for (unsigned x = first; x < is.nodes; x++) {
		struct vote_message answer = take(x,
		    (struct vote_message){
			.type = VOTE_PREPARE, .epoch = map_epoch(p->map), .ballot = p->ballot});

		(void)proposer_promised(p, &answer);
	}
	if (p->need == p->count && is.founds) {
		founded = UINT8_MAX;
		named = 0;
		for (unsigned x = 0; x < is.nodes; x++)
			named |= 1u << (voters[x].vote.id - id_of(0));
	}
	return proposer_propose(p, map_of(find_map(number, eligible, named, founded)));
}

/* Asks for votes again and again, for some leases. */
static bool
decide(struct proposer *p, unsigned opener, const struct map *proposal)
{
	bool decided = false;

	for (uint64_t end = now + 4 * (uint64_t)is.lease; !decided && now < end; now++) {
		if (first > 0)
			(void)ask_lease(1, 0, p->map);
		for (unsigned x = first; x < is.nodes; x++) {
			struct vote_message answer = take(x,
			    (struct vote_message){.type = VOTE_ACCEPT,
				.epoch = map_epoch(p->map),
				.ballot = p->ballot,
				.map = proposal});

			decided = proposer_accepted(p, &voters[opener], &answer);
		}
	}
	return decided;
}

/* Whether the owner of the key 0 by MAP is there and gets a lease. */
static bool
has_owner(const struct map *map)
{
	unsigned owner = map_roles(map, points[0]).owner;
	struct lease l = {0};

	if (map->voter_count == 0 || owner < first)
		return false;
	lease_begin(&l, map, is.lease);
	for (unsigned x = first; x < is.nodes; x++) {
		struct vote_message answer = ask_lease(x, owner, map);

		lease_granted(&l, &answer, now);
	}
	return lease_until(&l, &voters[first].vote) > now;
}

const char *
judge_calm(const struct world *s)
{
	static struct proposer p;
	static struct founding f;

	now = NOW;
	first = is.founds ? 0 : 1;
	for (unsigned x = first; x < is.nodes; x++)
		unpack(s, x, &voters[x]);
	/* A vote that was under way has to be finished first: who has voted gives no lease to those that lose keys. */
	for (unsigned round = 0; round < 4; round++) {
		const struct map *map = tell_newest(map_of(s->decided[0]), &f), *proposal;
		unsigned opener;

		if (has_owner(map))
			return NULL;
		opener = begin(&p, &f);
		if (opener == NODES)
			return is.founds ? "nobody can open a ballot" : NULL;
		proposal = propose(&p);
		if (!decide(&p, opener, proposal))
			return "a vote waits for ever";
		(void)take(opener,
		    (struct vote_message){
			.type = VOTE_MAP, .epoch = map_epoch(proposal), .map = proposal});
	}
	return "no owner gets a lease";
}
