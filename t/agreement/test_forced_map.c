/* t/agreement/test_forced_map.c: which leases a node holds back after a hang, in case `ringctl
 * promote` has given it up meanwhile. This node is b; a is the survivor. */
#include "cluster/agreement/agreement.h"
#include "cluster/agreement/forced_map.h"
#include "t/agreement/maps.h"

#define LEASE 800u
#define EPOCH 2u
enum { A = 1, B = 2, C = 4 };

static struct agreement agreement;
static struct forced_watch watch;
static uint64_t now = 1;

static void
learn(const char *list, uint64_t epoch)
{
	const struct map *form = map_of_list(list, epoch, 3);
	struct topology_options options = *topology_options(form->topology);
	struct topology *t;
	struct map *map;

	options.durable = true;
	cr_assert_eq(topology_parse(&t, &options, slice_of_string(list)), TOPOLOGY_OK);
	cr_assert_eq(map_new(&map, t, form), TOPOLOGY_OK);
	topology_free(&t);
	maps_keep(map);
	agreement.options =
	    (struct agreement_options){.node = node_id(map, 1), .incarnation = 1, .lease = LEASE};
	agreement.voter.vote.map = map;
	agreement.before = agreement.lease;
	lease_begin(&agreement.lease, map, LEASE);
}

/* After DELAY, the VOTERS grant a lease. Returns the newest epoch that is held back. */
static uint64_t
grant(uint64_t delay, unsigned voters)
{
	struct vote_message m = {.type = VOTE_GRANTED, .epoch = map_epoch(agreement.lease.map)};

	m.asked = now += delay;
	for (m.voter = 1; m.voter <= 3; m.voter++)
		if (voters & 1u << (m.voter - 1))
			lease_granted(&agreement.lease, &m, now);
	return forced_map_doubted_epoch(&watch, &agreement, now);
}

static void
start(void)
{
	learn("a=h:1,b=h:2,c=h:3", EPOCH);
	cr_assert_eq(grant(0, A | B | C), 0);
}

static void
resume_without_a(void)
{
	cr_assert_eq(grant(5 * LEASE, B | C), EPOCH);
	cr_assert_gt(agreement_until(&agreement, EPOCH), now);
}

TestSuite(forced_map, .init = start, .fini = maps_free);

Test(forced_map, the_last_voter_ends_the_wait)
{
	resume_without_a();
	cr_assert_eq(grant(1, A), 0);
}

Test(forced_map, a_voter_that_is_down_delays_the_lease_for_a_while)
{
	resume_without_a();
	for (unsigned i = 1; i < 8; i++)
		cr_assert_eq(grant(LEASE / 2, B | C), EPOCH);
	cr_assert_eq(grant(LEASE / 2, B | C), 0);
}

Test(forced_map, a_node_that_was_given_up_never_uses_its_old_lease)
{
	resume_without_a();
	learn("a=h:1,b=h:2~,c=h:3~", EPOCH + FORCED_EPOCHS);
	for (unsigned i = 0; i < 3; i++) {
		const uint64_t doubted = grant(1, 0);

		cr_assert_geq(doubted, EPOCH);
		cr_assert_lt(doubted, EPOCH + FORCED_EPOCHS);
	}
	learn("a=h:1,b=h:2,c=h:3~", EPOCH + FORCED_EPOCHS + 1);
	cr_assert_eq(grant(1, A | B), 0);
}

Test(forced_map, a_drained_node_keeps_its_old_lease)
{
	learn("a=h:1,b=h:2~,c=h:3", EPOCH + 1);
	cr_assert_eq(grant(1, 0), 0);
}
