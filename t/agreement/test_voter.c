/* t/agreement/test_voter.c: one voter, its lease holders and its ballots, step by step. What all of them do together is
 * tried by test_rules.c. */
#include "cluster/agreement/founding.h"
#include "cluster/agreement/lease.h"
#include "t/agreement/maps.h"

#define LENGTH 1000u /* of a lease */
#define START  50000u

static struct map *map, *without_a;
static struct voter v;
static struct vote vote;
static struct vote_message answer;

/* The voter 1 has started long ago, with the map of epoch 5: nodes a, b and c, all voters. */
static void
begin(void)
{
	map = map_of_list("a=x:1,b=x:2,c=x:3", 5, 3);
	without_a = map_of_list("a=x:1~,b=x:2,c=x:3", 6, 3);
	voter_start(&v, &(struct vote){.id = 1, .map = map}, LENGTH, START - 2 * LENGTH);
}

TestSuite(voter, .init = begin, .fini = maps_free);
TestSuite(lease, .init = begin, .fini = maps_free);
TestSuite(proposer, .init = begin, .fini = maps_free);

/* Has the voter take a question, and what it writes arrives on the disk. Returns the type of its answer. */
static enum vote_message_type
take(struct vote_message question, uint64_t now)
{
	enum voter_step step;

	question.voter = question.voter == 0 ? 1 : question.voter;
	question.epoch = question.epoch == 0 ? 5 : question.epoch;
	step = voter_take(&v, &question, now, &vote, &answer);
	if (step == VOTER_WRITES)
		voter_wrote(&v, &vote, now);
	return step == VOTER_IGNORES ? VOTE_MESSAGES : answer.type;
}

static enum vote_message_type
ask_lease(unsigned index, uint64_t now)
{
	return take(
	    (struct vote_message){
		.type = VOTE_LEASE, .node = node_id(map, index), .incarnation = 1, .asked = now},
	    now);
}

static enum vote_message_type
ask_vote(const struct map *proposal, uint64_t number, uint64_t now)
{
	return take(
	    (struct vote_message){.type = VOTE_ACCEPT, .ballot = {number, 2}, .map = proposal},
	    now);
}

Test(voter, votes_when_the_lease_is_over_by_any_clock)
{
	cr_assert_eq(ask_lease(0, START), VOTE_GRANTED);
	cr_assert_eq(ask_vote(without_a, 1, START + LENGTH), VOTE_REFUSED);
	cr_assert_eq(ask_vote(without_a, 1, START + LENGTH + LENGTH / 100 - 1), VOTE_REFUSED);
	cr_assert_eq(ask_vote(without_a, 1, START + LENGTH + LENGTH / 100), VOTE_ACCEPTED);
	cr_assert_eq(ask_lease(0, START + 2 * LENGTH), VOTE_REFUSED);
	cr_assert_eq(ask_lease(1, START + 2 * LENGTH), VOTE_GRANTED);
}

Test(voter, bars_who_holds_up_a_vote)
{
	cr_assert_eq(ask_lease(0, START), VOTE_GRANTED);
	cr_assert_eq(ask_vote(without_a, 1, START + 1), VOTE_REFUSED);
	cr_assert_eq(ask_lease(0, START + 2), VOTE_REFUSED);
	cr_assert_eq(ask_lease(1, START + 2), VOTE_GRANTED);
	cr_assert_eq(ask_vote(without_a, 1, START + 2 * LENGTH), VOTE_ACCEPTED);
}

Test(voter, votes_at_once_for_what_was_released)
{
	struct vote_message release = {.type = VOTE_RELEASE,
	    .node = node_id(map, 0),
	    .incarnation = 1,
	    .digest = without_a->digest};

	cr_assert_eq(ask_lease(0, START), VOTE_GRANTED);
	cr_assert_eq(take(release, START), VOTE_NOTED);
	cr_assert_eq(ask_vote(without_a, 1, START + 1), VOTE_ACCEPTED);
}

Test(voter, votes_at_once_when_the_process_has_ended)
{
	struct vote_message gone = {.type = VOTE_GONE, .node = node_id(map, 0), .incarnation = 1};
	struct map *last = map_of_list("b=x:2,a=x:1~,c=x:3", 7, 3);

	cr_assert_eq(ask_lease(0, START), VOTE_GRANTED);
	cr_assert_eq(take(gone, START), VOTE_NOTED);
	cr_assert_eq(ask_lease(0, START), VOTE_REFUSED);
	cr_assert_eq(ask_vote(without_a, 1, START), VOTE_ACCEPTED);
	/* Also by later maps, wherever the node stands in them. */
	voter_wrote(&v, &(struct vote){.id = 1, .map = last}, START);
	cr_assert(map_set_has(&v.gone, 1));
	cr_assert_not(map_set_has(&v.gone, 0));
}

Test(voter, lets_no_other_process_answer)
{
	struct vote_message lease = {.type = VOTE_LEASE, .node = node_id(map, 0), .incarnation = 2};

	cr_assert_eq(take(lease, START), VOTE_REFUSED);
	lease.node = 99;
	cr_assert_eq(take(lease, START), VOTE_REFUSED);
	lease.node = lease.incarnation = 0;
	cr_assert_eq(take(lease, START), VOTE_REFUSED);
}

Test(voter, ignores_what_is_meant_for_another_one)
{
	cr_assert_eq(
	    take((struct vote_message){.type = VOTE_PREPARE, .voter = 2, .ballot = {1, 2}}, START),
	    VOTE_MESSAGES);
	cr_assert_eq(take((struct vote_message){.type = VOTE_GRANTED}, START), VOTE_MESSAGES);
}

Test(voter, tells_who_is_behind)
{
	struct vote_message prepare = {.type = VOTE_PREPARE, .epoch = 4, .ballot = {1, 2}};

	cr_assert_eq(take(prepare, START), VOTE_MAP);
	cr_assert_eq(answer.map, map);
	prepare.epoch = 6;
	cr_assert_eq(take(prepare, START), VOTE_BEHIND);
	cr_assert_eq(answer.epoch, 5);
	cr_assert_eq(
	    take((struct vote_message){.type = VOTE_MAP, .epoch = 6, .map = without_a}, START),
	    VOTE_NOTED);
	cr_assert_eq(take(prepare, START), VOTE_PROMISED);
}

Test(voter, refuses_another_map_of_its_epoch)
{
	struct map *other = map_of_list("a=x:1,b=x:2,c=x:4", 5, 3);

	cr_assert_eq(take((struct vote_message){.type = VOTE_MAP, .epoch = 5, .map = other}, START),
	    VOTE_REFUSED);
	cr_assert_eq(take((struct vote_message){.type = VOTE_MAP, .epoch = 5, .map = map}, START),
	    VOTE_NOTED);
}

Test(voter, opens_a_higher_ballot_each_time)
{
	uint64_t before = 0;

	for (unsigned i = 0; i < 3; i++) {
		cr_assert(voter_open(&v, i == 2 ? 100 : 0, START, &vote, &answer));
		cr_assert_gt(answer.ballot.number, before);
		before = answer.ballot.number;
		voter_wrote(&v, &vote, START);
		voter_start(&v, &vote, LENGTH, START);
	}
	cr_assert_eq(before, 101);
	cr_assert_not(voter_open(&v, BALLOT_NUMBER_MAX, START, &vote, &answer));
}

/* A lease goes with its node when the next map has another order, and holds up only that node's keys. */
Test(voter, knows_the_leases_of_nodes_that_move_in_the_list)
{
	struct map *next = map_of_list("c=x:3,b=x:2,a=x:1", 6, 0),
		   *last = map_of_list("c=x:3,b=x:2,a=x:1~", 7, 0);
	struct map form = *next, *same_voters;

	memcpy(form.voters, map->voters, sizeof(form.voters));
	form.voter_count = 3;
	cr_assert_eq(map_new(&same_voters, next->topology, &form), TOPOLOGY_OK);
	maps_keep(same_voters);
	cr_assert_eq(ask_lease(0, START), VOTE_GRANTED);
	cr_assert_eq(
	    take((struct vote_message){.type = VOTE_MAP, .epoch = 6, .map = same_voters}, START),
	    VOTE_NOTED);
	cr_assert_eq(v.quiet[2], START + LENGTH + LENGTH / 100);
	cr_assert_eq(v.quiet[0], 0);
	cr_assert_eq(take(
			 (struct vote_message){
			     .type = VOTE_ACCEPT, .epoch = 6, .ballot = {1, 2}, .map = last},
			 START + 1),
	    VOTE_REFUSED);
}

/* ---------------------------------------------------------------- leases */

static void
hear_grant(struct lease *l, uint64_t voter, uint64_t asked, uint64_t now)
{
	lease_granted(l,
	    &(struct vote_message){
		.type = VOTE_GRANTED, .voter = voter, .epoch = 5, .asked = asked},
	    now);
}

Test(lease, lasts_from_the_question_that_a_majority_has_granted)
{
	const struct vote own = {.id = 1, .map = map};
	struct lease l = {0};

	lease_begin(&l, map, LENGTH);
	cr_assert_eq(lease_until(&l, &own), 0);
	hear_grant(&l, 1, START, START);
	hear_grant(&l, 1, START + 5, START + 5);
	cr_assert_eq(lease_until(&l, &own), 0, "one voter of three");
	hear_grant(&l, 9, START, START + 5);
	cr_assert_eq(lease_until(&l, &own), 0, "no voter of this map");
	hear_grant(&l, 2, START + 100, START + 10);
	cr_assert_eq(lease_until(&l, &own), 0, "an answer to a question of the future");
	hear_grant(&l, 3, START, START + 200);
	cr_assert_eq(lease_until(&l, &own), START + LENGTH - LENGTH / 100);
	hear_grant(&l, 2, START + 3, START + 300);
	cr_assert_eq(lease_until(&l, &own), START + 3 + LENGTH - LENGTH / 100);
}

Test(lease, releases_keys_for_one_map_only)
{
	struct map *other = map_of_list("a=x:1,b=x:2~,c=x:3", 6, 3);
	struct lease l = {0};
	uint32_t point = 0;

	while (map_roles(map, point).owner != 0)
		point += 1u << 24;
	lease_begin(&l, map, LENGTH);
	cr_assert(lease_keeps(&l, point));
	cr_assert(lease_release(&l, without_a));
	cr_assert(lease_release(&l, without_a));
	cr_assert_not(lease_release(&l, other));
	cr_assert_not(lease_keeps(&l, point));
}

/* ---------------------------------------------------------------- ballots */

static bool
hear_promise(struct proposer *p, uint64_t voter, struct ballot accepted, const struct map *voted)
{
	return proposer_promised(p,
	    &(struct vote_message){.type = VOTE_PROMISED,
		.voter = voter,
		.epoch = 5,
		.ballot = p->ballot,
		.accepted = accepted,
		.map = voted,
		.silent = {{1}}});
}

Test(proposer, is_bound_by_a_vote_unless_a_majority_has_none)
{
	struct map *wish = map_of_list("a=x:1,b=x:2~,c=x:3", 6, 3);
	struct proposer p, q;

	cr_assert(voter_open(&v, 7, START, &vote, &answer));
	voter_wrote(&v, &vote, START);
	proposer_begin(&p, &v);
	cr_assert_not(hear_promise(&p, 1, (struct ballot){0}, NULL));
	cr_assert_not(hear_promise(&p, 1, (struct ballot){0}, NULL), "the same voter again");
	cr_assert(hear_promise(&p, 2, (struct ballot){3, 2}, without_a));
	cr_assert(proposer_can_take(&p, 0));
	cr_assert_not(proposer_can_take(&p, 1));
	q = p;
	cr_assert_eq(proposer_propose(&p, wish), without_a);
	cr_assert(hear_promise(&q, 3, (struct ballot){0}, NULL));
	cr_assert_eq(proposer_propose(&q, wish), wish);
	cr_assert_eq(proposer_propose(&q, without_a), wish, "a ballot has one proposal");
}

Test(proposer, founds_with_all_nodes)
{
	struct map *list = map_of_list("a=x:1,b=x:2,c=x:3", 1, 0);
	struct vote_message heard = {.type = VOTE_NOTED, .epoch = 1};
	struct founding f;
	struct proposer p;

	voter_start(&v, &(struct vote){.id = 1, .map = list}, LENGTH, START);
	founding_begin(&f, list);
	for (unsigned i = 0; i < 3; i++) {
		cr_assert_eq(founding_state(&f), FOUNDING_WAITS);
		heard.voter = 11 + i;
		founding_heard(&f, i, &heard);
		cr_assert_eq(founding_serves(&f), i > 0);
	}
	cr_assert_eq(founding_state(&f), FOUNDING_READY);
	cr_assert(voter_open(&v, 0, START, &vote, &answer));
	voter_wrote(&v, &vote, START);
	proposer_found(&p, &v, &f);
	cr_assert_eq(p.need, 3);
	cr_assert_eq(p.asked[2].id, 13);
}

Test(proposer, founds_nothing_where_a_majority_of_the_voters_is_left)
{
	struct vote_message heard = {.type = VOTE_NOTED, .epoch = 5};
	struct founding f;

	founding_begin(&f, map);
	for (unsigned i = 0; i < 2; i++) {
		heard.voter = i + 1;
		founding_heard(&f, i, &heard);
	}
	cr_assert_eq(founding_state(&f), FOUNDING_NEEDLESS);
}
