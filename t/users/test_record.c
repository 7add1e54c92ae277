/* t/users/test_record.c: the rules of the vote on the users, with competing proposers, late and lost
 * reports, slow disks, crashes and lost files. A text is the set of its edits, as bits of the digest. */
#include <criterion/criterion.h>

#include "server/pools/round.h"
#include "server/users/record.h"
#include "t/lib/random.h"
#include "t/lib/rounds.h"

#define NODES_MAX 5u
#define STEPS     3000u

struct node {
	struct users_report own, heard[NODES_MAX], in_flight[NODES_MAX];
	struct users_state disk, being_saved;
	enum { IDLE, PROMISING, ACCEPTING, AGREEING } step;
	struct pools_ballot ballot;
	uint64_t edit, written;
};

static struct {
	unsigned count, edits;
	struct node nodes[NODES_MAX];
	uint64_t history[65]; /* the agreed text of each version */
	uint64_t confirmed;   /* edits whose client has got OK */
} world;

static struct random_state chance;
static unsigned confirmations, lost_files;

static unsigned
number_of(const struct node *n)
{
	return (unsigned)(n - world.nodes);
}

static struct pools_tally
count_votes(const struct node *n)
{
	struct pools_tally t = {.members = world.count, .connected = world.count};

	for (unsigned i = 0; i < world.count; i++) {
		const struct users_report *r = i == number_of(n) ? &n->own : &n->heard[i];

		if (n->step == PROMISING)
			t.agreeing += users_promises(r, &n->own.state, n->ballot);
		else if (n->step == AGREEING)
			t.agreeing += users_agrees(r, n->ballot);
		else if (pools_ballot_compare(n->own.state.record.ballot, n->ballot) == 0)
			t.agreeing += users_accepts(r, n->ballot);
	}
	t.has_straggler =
	    n->step == PROMISING && !users_promises(&n->own, &n->own.state, n->ballot);
	return t;
}

static void
write_edit(struct node *n)
{
	struct users_state *s = &n->own.state;
	const bool is_present =
	    users_fate_of(&s->record, n->edit, n->written) == USERS_EDIT_PRESENT;

	ASSERT(is_present == ((s->record.digest & n->edit) != 0));
	users_state_write(s, n->edit, s->record.digest | n->edit);
	if (!is_present && (n->written == 0 || s->record.version < n->written))
		n->written = s->record.version;
	n->step = ACCEPTING;
}

static void
advance(struct node *n)
{
	struct users_state *s = &n->own.state;
	const bool is_overtaken =
	    n->step != AGREEING && pools_ballot_compare(s->promised, n->ballot) != 0;
	const enum pools_step step =
	    pools_step_of(count_votes(n), n->step != PROMISING, is_overtaken);

	if (step == POOLS_STEP_WAITS)
		return;
	if (step == POOLS_STEP_LOST) {
		n->step = IDLE;
	} else if (n->step == PROMISING) {
		write_edit(n);
	} else if (n->step == ACCEPTING) {
		users_state_agree(s, &s->record);
		n->step = AGREEING;
	} else {
		world.confirmed |= n->edit;
		confirmations++;
		n->edit = n->written = 0;
		n->step = IDLE;
	}
}

static void
propose(struct node *n)
{
	if (n->step != IDLE || !n->own.state.is_voter || world.edits == 64)
		return;
	if (n->edit == 0)
		n->edit = UINT64_C(1) << world.edits++;
	n->ballot = users_state_promise(&n->own.state, number_of(n));
	n->step = PROMISING;
}

/* The peers forget the reports of the old process when they meet the new one. */
static void
restart(struct node *n, struct users_state disk)
{
	*n = (struct node){.own.state = disk, .disk = disk, .being_saved = disk};
	for (struct node *peer = world.nodes; peer < world.nodes + world.count; peer++)
		peer->heard[number_of(n)] = peer->in_flight[number_of(n)] =
		    (struct users_report){0};
}

/* A node that would be current has every confirmed edit. */
static void
probe(struct node *n)
{
	unsigned covered = 0, voters = 0;

	for (const struct node *peer = world.nodes; peer < world.nodes + world.count; peer++) {
		const struct users_vote vote = users_vote_of(&peer->own.state);

		if (users_state_covers(&n->own.state, &vote)) {
			covered++;
			voters += vote.is_voter;
		}
	}
	if (voters < users_read_quorum(world.count) && covered < world.count)
		return;
	ASSERT((n->own.state.agreed.digest & world.confirmed) == world.confirmed);
	n->own.state.is_voter = true;
}

/* Only one node at a time lacks its file. */
static void
lose_file(struct node *n)
{
	for (unsigned i = 0; i < world.count; i++)
		if (!world.nodes[i].disk.is_voter)
			return;
	lost_files++;
	restart(n, (struct users_state){0});
}

static void
act(struct node *n, unsigned peer, uint64_t action)
{
	if (action < 450) {
		n->heard[peer] = n->in_flight[peer];
		n->in_flight[peer] = world.nodes[peer].own;
		if (action < 350) /* otherwise the text has not arrived */
			(void)users_state_merge(&n->own.state, &n->heard[peer].state);
	} else if (action < 700) {
		n->disk = n->being_saved;
		n->own.saved = users_vote_of(&n->disk);
		n->being_saved = n->own.state;
	} else if (action < 982) {
		if (n->step != IDLE)
			advance(n);
		probe(n);
	} else if (action < 994) {
		propose(n);
	} else if (action < 999) {
		restart(n, n->disk);
	} else {
		lose_file(n);
	}
}

/* All nodes use the same text for a version, and it has all edits of the earlier versions. */
static void
check_agreed(const struct users_record *r)
{
	ASSERT((uint64_t)__builtin_popcountll(r->digest) == r->version);
	for (unsigned v = 0; v <= r->version; v++)
		ASSERT((world.history[v] & r->digest) == world.history[v]);
	world.history[r->version] = r->digest;
}

Test(users, nodes_use_only_what_lasts)
{
	const unsigned runs = SIZED(100, 3000);

	random_init(&chance);
	for (unsigned run = 0; run < runs; run++) {
		unsigned isolated = NODES_MAX;

		memset(&world, 0, sizeof(world));
		world.count = 2 + run % (NODES_MAX - 1);
		for (unsigned step = 0; step < STEPS; step++) {
			const unsigned self = (unsigned)random_below(&chance, world.count);
			unsigned peer = (unsigned)random_below(&chance, world.count);

			if (random_below(&chance, 200) == 0)
				isolated = (unsigned)random_below(&chance, NODES_MAX + 1);
			if (self == isolated || peer == isolated)
				peer = self;
			act(&world.nodes[self], peer, random_below(&chance, 1000));
			check_agreed(&world.nodes[self].own.state.agreed);
		}
	}
	cr_assert(confirmations > runs && lost_files > runs, "%u, %u", confirmations, lost_files);
}

Test(users, a_higher_promise_prevents_an_acceptance)
{
	struct users_state proposer = {.is_voter = true};
	struct users_report peer = {.state.is_voter = true};
	const struct pools_ballot ballot = users_state_promise(&proposer, 1);

	users_state_write(&proposer, 7, 7);
	(void)users_state_promise(&peer.state, 2);
	cr_assert(users_state_merge(&peer.state, &proposer));
	peer.saved = users_vote_of(&peer.state);
	cr_expect_not(users_accepts(&peer, ballot));
}

Test(users, the_fate_of_an_old_edit_is_unknown)
{
	struct users_state s = {0};

	for (uint64_t edit = 1; edit <= USERS_RECENT_EDITS + 1; edit++)
		users_state_write(&s, edit, edit);
	cr_expect_eq(users_fate_of(&s.record, 1, 1), USERS_EDIT_FORGOTTEN);
	cr_expect_eq(users_fate_of(&s.record, 2, 2), USERS_EDIT_PRESENT);
	cr_expect_eq(users_fate_of(&s.record, 999, 2), USERS_EDIT_ABSENT);
}

Test(users, every_damage_to_the_file_is_noticed)
{
	struct users_file file = {
	    .record_text = SLICE_LITERAL("ops all\n"), .agreed_text = SLICE_LITERAL("")};
	struct buffer bytes = {0};
	unsigned accepted = 0;

	users_state_write(&file.state, 1, users_digest(file.record_text));
	users_file_encode(&file, &bytes);
	for (size_t i = 0; i < bytes.len; i++) {
		accepted += users_file_decode(&file, slice_of(bytes.data, i));
		bytes.data[i] ^= 4;
		accepted += users_file_decode(&file, buffer_bytes(&bytes));
		bytes.data[i] ^= 4;
	}
	cr_expect_eq(accepted, 0);
	cr_expect(users_file_decode(&file, buffer_bytes(&bytes)) &&
	    slice_is(file.record_text, "ops all\n"));
	buffer_fini(&bytes);
}
