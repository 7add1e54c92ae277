/* t/membership/test_advance.c: which notices of a load renew the keeper's wait for a node. */
#include "server/membership/status/advance.h"

#include <inttypes.h>

#include "t/membership/scene.h"
#include "t/membership/whole_wrap.h"

static struct scene scene;
static bool is_loading; /* such a node connects as an operator */
static unsigned renewals;

WRAP(enum handshake_role, link_role, (const struct link *l))
{
	return is_loading ? HANDSHAKE_OPERATOR : __real_link_role(l);
}

WRAP(bool, votes_may_rule, (const struct cluster *cl))
{
	return is_loading || __real_votes_may_rule(cl);
}

WRAP(void, votes_report,
    (struct membership_thread * t, enum keeper_message_type what, uint64_t node_id))
{
	(void)t;
	(void)node_id;
	renewals += what == KEEPER_ADVANCE;
}

static void
notify(unsigned node, unsigned done)
{
	struct link *l = link_to(node_worker(&scene.nodes, 0), node);
	char words[64];

	(void)snprintf(words, sizeof(words), " %" PRIu64 " %u 1000 5", link_node_id(l), done);
	assert_true(advance_on_notice(l, slice_of_string(words)));
}

/* Whether the keeper hears of an advance after NODE has loaded DONE bytes. */
static bool
renews(unsigned node, unsigned done)
{
	renewals = 0;
	notify(node, done);
	advance_tick(&scene.thread);
	return renewals > 0;
}

static void
a_load_that_starts_over_counts_once_it_gets_further(void **state)
{
	(void)state;
	scene_begin(&scene, 3, 0);
	scene.cluster->advance = advance_new();
	is_loading = true;
	assert_true(renews(1, 100) && renews(1, 200));
	for (unsigned crash = 0; crash < 3; crash++)
		assert_false(renews(1, 100) || renews(1, 200));
	assert_true(renews(2, 100));
	assert_true(renews(1, 201));

	/* The crash comes before the keeper has heard of the advance. */
	notify(1, 300);
	assert_true(renews(1, 100));
	is_loading = false;
	advance_free(&scene.cluster->advance);
	scene_end(&scene);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(a_load_that_starts_over_counts_once_it_gets_further),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
