/* t/agreement/search_votes.c: what voters may do next: open a ballot, propose, promise, accept, count, learn a map, fail. */
#include <string.h>

#include "base/assert.h"
#include "cluster/agreement/founding.h"
#include "t/agreement/search.h"
#include "t/agreement/search_world.h"

/* ---------------------------------------------------------------- proposals */

/* Returns the founding in which these voters have answered. */
static const struct founding *
founding_of(const struct map *map, unsigned asked)
{
	static struct founding f;

	founding_begin(&f, map);
	for (unsigned i = 0; i < IDS; i++) {
		struct vote_message answer = {
		    .type = VOTE_NOTED, .voter = id_of(i), .epoch = map_epoch(map)};

		if (asked >> i & 1)
			founding_heard(&f, i % is.nodes, &answer);
	}
	return &f;
}

/* Makes P the proposer of the ballot B behind epoch E, which has got the promises of the set HEARD. */
static bool
resume(const struct world *s, unsigned e, unsigned b, unsigned heard, struct proposer *p)
{
	const struct ballot_state *ballot = &s->ballots[e][b - 1];
	static struct voter own;
	bool enough = false;

	own.vote = (struct vote){.id = ballot_of(s, e, b).voter,
	    .map = map_of(ballot->behind),
	    .promised = ballot_of(s, e, b)};
	if (ballot->asked != 0)
		proposer_found(p, &own, founding_of(own.vote.map, ballot->asked));
	else
		proposer_begin(p, &own);
	for (unsigned i = 0; i < IDS; i++) {
		unsigned said = ballot->promised[i];
		struct vote_message answer = {.type = VOTE_PROMISED,
		    .voter = id_of(i),
		    .epoch = e + 1,
		    .ballot = own.vote.promised};

		if (!(heard >> i & 1) || said == 0)
			continue;
		answer.accepted = ballot_of(s, e, said - 1);
		answer.map = said == 1 ? NULL : map_of(s->ballots[e][said - 2].proposal);
		enough = proposer_promised(p, &answer);
	}
	return enough;
}

/* Returns the voters that are in the place of those before, where some have lost their files. */
static unsigned
renewed(const struct world *s, const struct ballot_state *ballot)
{
	unsigned voters = maps[ballot->behind].voters, set = 0;

	for (unsigned i = 0; i < IDS; i++) {
		if (ballot->asked != 0 && i % is.nodes < 3)
			set |= ballot->asked & 1u << i;
		if (ballot->asked == 0 && voters >> i & 1)
			set |= 1u << s->nodes[i % is.nodes].voter;
	}
	return set;
}

static void
propose_any(const struct world *s, unsigned e, unsigned b, unsigned heard)
{
	const struct ballot_state *ballot = &s->ballots[e][b - 1];
	static struct proposer p;

	for (const struct wish *w = is.wishes; w->behind != 0; w++) {
		unsigned voters = w->voters;
		struct world t = *s;
		uint16_t wish;

		if (!(w->behind >> e & 1))
			continue;
		if (w->voters == SAME)
			voters = maps[ballot->behind].voters;
		else if (w->voters == RENEWED)
			voters = renewed(s, ballot);
		wish = find_map(ballot->behind, w->eligible, voters, ballot->asked != 0 ? b : 0);
		(void)resume(s, e, b, heard, &p);
		t.ballots[e][b - 1].proposal = number_of(proposer_propose(&p, map_of(wish)));
		search_next(&t, "ballot # after epoch # proposes map #", b, e + 1,
		    t.ballots[e][b - 1].proposal);
	}
}

/* The opener of a ballot proposes, by any of the promises that are there. */
static void
propose(const struct world *s, unsigned e, unsigned b)
{
	static struct proposer p;
	unsigned promised = 0, bound = 0;
	bool free = false;

	for (unsigned i = 0; i < IDS; i++)
		promised |= (unsigned)(s->ballots[e][b - 1].promised[i] > 0) << i;
	for (unsigned heard = promised; heard != 0; heard = (heard - 1) & promised) {
		struct world t = *s;
		uint16_t proposal;

		if (!resume(s, e, b, heard, &p))
			continue;
		proposal = number_of(proposer_propose(&p, NULL));
		if (proposal == 0 && !free)
			propose_any(s, e, b, heard);
		free |= proposal == 0;
		if (proposal == 0 || proposal == bound)
			continue;
		bound = t.ballots[e][b - 1].proposal = proposal;
		search_next(&t, "ballot # after epoch # proposes map # again", b, e + 1, proposal);
	}
}

/* Whether the voter with the file OWN finds the proposal of a ballot decided, when it has heard all votes. */
static bool
is_decided(const struct world *s, unsigned e, unsigned b, const struct vote *own)
{
	static struct proposer p;
	static struct voter v;
	bool decided = false;

	(void)resume(s, e, b, 0, &p);
	p.proposal = map_of(s->ballots[e][b - 1].proposal);
	v.vote = *own;
	for (unsigned i = 0; i < IDS; i++) {
		struct vote_message answer = {
		    .type = VOTE_ACCEPTED, .voter = id_of(i), .epoch = e + 1, .ballot = p.ballot};

		if (s->ballots[e][b - 1].accepted >> i & 1)
			decided = proposer_accepted(&p, &v, &answer);
	}
	return decided;
}

/* Notes what is decided as soon as it is, whether anybody counts it or not. */
static void
note_decided(struct world *s, unsigned e, unsigned b)
{
	const struct ballot_state *ballot = &s->ballots[e][b - 1];
	struct vote own = {.id = ballot_of(s, e, b).voter,
	    .map = map_of(ballot->behind),
	    .promised = ballot_of(s, e, b)};

	if (is.founds || !is_decided(s, e, b, &own))
		return;
	s->broken |= s->decided[e + 1] != 0 && s->decided[e + 1] != ballot->proposal;
	s->decided[e + 1] = ballot->proposal;
}

/* The voter of X counts the votes of a ballot, and learns what is decided. */
static void
count(const struct world *s, unsigned x, unsigned e, unsigned b)
{
	uint16_t proposal = s->ballots[e][b - 1].proposal;
	struct vote own = vote_of(s, &s->nodes[x], &s->nodes[x].file);
	struct vote_message answer,
	    question = {.type = VOTE_MAP, .epoch = e + 2, .map = map_of(proposal)};
	struct world t = *s;

	if (!is.founds || proposal == 0 || !is_decided(s, e, b, &own))
		return;
	(void)ask(&t, x, &question, &answer);
	search_next(&t, "node # counts the votes of ballot # for map #", x, b, proposal);
}

/* ---------------------------------------------------------------- voters */

/* Finds out who is asked in a ballot that node X opens: 0 = the voters of its map. False where it cannot open one. */
static bool
find_asked(struct world *s, unsigned x, uint16_t *asked)
{
	unsigned m = s->nodes[x].file.map, named = maps[m].voters;
	struct vote_message answer,
	    question = {.type = VOTE_MAP, .epoch = epoch_of(m), .map = map_of(m)};
	struct founding f;

	*asked = 0;
	if (is.founds) {
		founding_begin(&f, map_of(m));
		for (unsigned y = 0; y < is.nodes; y++)
			if (ask(s, y, &question, &answer))
				founding_heard(&f, y, &answer);
		if (founding_state(&f) == FOUNDING_READY) {
			for (unsigned y = 0; y < is.nodes; y++)
				*asked |= (uint16_t)(1u << s->nodes[y].voter);
			return true;
		}
	}
	return (named >> s->nodes[x].voter & 1) != 0;
}

static void
open_ballot(const struct world *s, unsigned x, unsigned e, unsigned b)
{
	static struct voter v;
	struct world t = *s;
	struct ballot_state *ballot = &t.ballots[e][b - 1];
	struct vote_message answer;
	struct vote vote;

	if ((is.openers != 0 && !(is.openers >> x & 1)) || !find_asked(&t, x, &ballot->asked))
		return;
	unpack(&t, x, &v);
	if (!voter_open(&v, b - 1, NOW, &vote, &answer) || vote.promised.number != b)
		return;
	ballot->opener = (uint8_t)(s->nodes[x].voter + 1);
	ballot->behind = s->nodes[x].file.map;
	ballot->promised[s->nodes[x].voter] = (uint8_t)(1 + answer.accepted.number);
	voter_wrote(&v, &vote, NOW);
	pack(&t, x, &v);
	search_next(&t, "node # opens ballot # after epoch #", x, b, e + 1);
}

/* The write fails that QUESTION asks for: the disk may have it, the voter goes on without, and says nothing. */
static void
fail_to_write(
    const struct world *s, unsigned x, const struct vote_message *question, const char *text)
{
	static struct voter v;
	struct world t = *s;
	struct vote_message answer;
	struct vote vote;

	if (s->failures == is.failures)
		return;
	unpack(s, x, &v);
	if (voter_take(&v, question, NOW, &vote, &answer) != VOTER_WRITES)
		return;
	pack(&t, x, &v);
	t.nodes[x].disk = file_of(&vote);
	t.failures++;
	search_next(&t, text, x, (unsigned)vote.promised.number, 0);
}

/* The voter of X is asked for a promise and a vote, as the voter I, which it may have been before it lost its file. */
static void
vote(const struct world *s, unsigned x, unsigned i, unsigned e, unsigned b)
{
	struct vote_message answer,
	    question = {.type = VOTE_PREPARE,
		.voter = id_of(i),
		.epoch = e + 1,
		.ballot = ballot_of(s, e, b)};
	struct world t = *s;

	if (ask(&t, x, &question, &answer) && answer.type == VOTE_PROMISED) {
		t.ballots[e][b - 1].promised[i] = (uint8_t)(1 + answer.accepted.number);
		search_next(&t, "node # promises ballot # after epoch #", x, b, e + 1);
		fail_to_write(s, x, &question, "node # fails to write the promise for ballot #");
	}
	if (s->ballots[e][b - 1].proposal == 0)
		return;
	t = *s;
	question.type = VOTE_ACCEPT;
	question.map = map_of(s->ballots[e][b - 1].proposal);
	if (!ask(&t, x, &question, &answer))
		return;
	if (answer.type == VOTE_ACCEPTED) {
		t.ballots[e][b - 1].accepted |= (uint16_t)(1u << i);
		note_decided(&t, e, b);
		fail_to_write(s, x, &question, "node # fails to write its vote for ballot #");
	}
	search_next(&t, "node # is asked to accept ballot # after epoch #", x, b, e + 1);
}

static void
learn(const struct world *s, unsigned x, unsigned m)
{
	struct vote_message answer,
	    question = {.type = VOTE_MAP, .epoch = epoch_of(m), .map = map_of(m)};
	struct world t = *s;

	if (epoch_of(m) <= epoch_of(s->nodes[x].file.map))
		return;
	(void)ask(&t, x, &question, &answer);
	search_next(&t, "the voter of node # learns map #", x, m, 0);
	fail_to_write(s, x, &question, "node # fails to write a map");
}

/* Whether the voter of NODE would forget anything. */
static bool
has_granted(const struct node *node)
{
	bool granted = memcmp(&node->file, &node->disk, sizeof(node->file)) != 0;

	for (unsigned y = 0; y < is.nodes; y++)
		granted |= node->quiet[y] > 0;
	return granted;
}

static void
fail(const struct world *s, unsigned x)
{
	static struct voter v;
	struct vote vote = vote_of(s, &s->nodes[x], &s->nodes[x].disk);
	struct world t = *s;

	if (is.restarts && has_granted(&s->nodes[x])) {
		voter_start(&v, &vote, is.lease, NOW);
		pack(&t, x, &v);
		search_next(&t, "the voter of node # starts anew", x, 0, 0);
	}
	if (s->blanks == is.blanks || s->nodes[x].voter + is.nodes >= IDS)
		return;
	t = *s;
	t.nodes[x].voter += (uint8_t)is.nodes;
	t.blanks++;
	if (is.founds) {
		t.nodes[x].map = 0;
		memset(t.nodes[x].granted, 0, sizeof(t.nodes[x].granted));
	}
	vote = (struct vote){.id = id_of(t.nodes[x].voter)};
	voter_start(&v, &vote, is.lease, NOW);
	pack(&t, x, &v);
	search_next(&t, "node # loses its file", x, 0, 0);
}

static void
step_voter(const struct world *s, unsigned x)
{
	unsigned e = epoch_of(s->nodes[x].file.map);

	for (unsigned f = 0; f <= EPOCHS; f++)
		learn(s, x, s->decided[f]);
	for (unsigned y = 0; is.founds && y < is.nodes; y++)
		learn(s, x, s->nodes[y].file.map);
	fail(s, x);
	if (e == 0 || e-- > is.epochs)
		return;
	for (unsigned b = 1; b <= is.ballots; b++) {
		if (s->ballots[e][b - 1].opener == 0) {
			open_ballot(s, x, e, b);
			continue;
		}
		for (unsigned i = x; i <= s->nodes[x].voter; i += is.nodes)
			vote(s, x, i, e, b);
		count(s, x, e, b);
	}
}

void
step_votes(const struct world *s)
{
	for (unsigned x = 0; x < is.nodes; x++)
		step_voter(s, x);
	for (unsigned e = 0; e < is.epochs; e++)
		for (unsigned b = 1; b <= is.ballots; b++)
			if (s->ballots[e][b - 1].opener != 0 && s->ballots[e][b - 1].proposal == 0)
				propose(s, e, b);
}
