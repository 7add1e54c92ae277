/* t/journal/test_failures.c: each allocation of a load fails in turn. A key then has its last value or
 * none, and never one that the log has overwritten. */
#include <criterion/criterion.h>

#include "server/journal/replay.h"
#include "t/journal/rig.h"
#include "t/lib/failures.h"

enum { SMALL, IN_PARTS, DEFERRED, PATCHED, PACKED, TREE, EDITED, MOVED, SOURCE, KEYS };

static struct rig rig;

__typeof__(replay_block) real_block __asm__("__real_replay_block");
__typeof__(replay_block) wrap_block __asm__("__wrap_replay_block");

bool
wrap_block(struct replay *r, const struct logfile_block *block)
{
	bool is_valid;

	failures.is_armed = true;
	is_valid = real_block(r, block);
	failures.is_armed = false;
	return is_valid;
}

static void
write_log(void)
{
	struct random_state chance = {7};
	struct change_group group = {0};

	for (unsigned key = 0; key < KEYS; key++)
		rig_set(&rig, key, (struct rig_item){.id = 1, .size = key == PATCHED ? 10000 : 10});
	rig_link_list(&rig, EDITED, true, &chance);
	rig_link_list(&rig, SOURCE, true, &chance);
	rig_sync(&rig);
	rig_set(&rig, SMALL, (struct rig_item){.id = 2, .size = 500});
	rig_set(&rig, IN_PARTS, (struct rig_item){.id = 2, .size = 9000});
	rig_set(&rig, DEFERRED, (struct rig_item){.id = 2, .size = 100000});
	rig_append(&rig, PATCHED, 100);
	rig_link_list(&rig, PACKED, false, &chance);
	rig_link_list(&rig, TREE, true, &chance);
	(void)change_group_enter(&group);
	cr_assert(rig_move(&rig, SOURCE, MOVED));
	change_group_leave(NULL);
	change_group_end(&group);
	for (unsigned i = 0; i < 10; i++) {
		(void)rig_edit(&rig, i % 2 == 0 ? EDITED : TREE, &chance);
		(void)saver_step(rig.journal);
		(void)writer_step(rig.journal);
	}
	rig_sync(&rig);
}

/* Returns the keys that are missing, as bits. */
static unsigned
compare(const struct rig_item *last)
{
	unsigned missing = 0;

	for (unsigned key = 0; key < KEYS; key++) {
		const struct rig_item item = rig_get(&rig, key);

		cr_assert(item.id == 0 || (item.id == last[key].id && item.size == last[key].size),
		    "key %u is stale after allocation %u has failed", key, failures.first);
		missing |= (unsigned)(item.id != last[key].id) << key;
	}
	store_check(rig.store);
	return missing;
}

/* Returns the keys that some failure has cost. */
static unsigned
fail_each(bool persists)
{
	unsigned missing = 0, lost;
	bool has_failed = true;

	for (unsigned first = 1; has_failed; first++) {
		struct rig_item last[KEYS];

		cr_assert(first < 5000);
		rig_init(&rig, 1);
		rig_start(&rig);
		write_log();
		for (unsigned key = 0; key < KEYS; key++)
			last[key] = rig_get(&rig, key);
		failures = (__typeof__(failures)){.persists = persists, .first = first};
		rig_restart(&rig, RIG_KILL);
		has_failed = failures.count >= first;
		missing |= lost = compare(last);
		cr_assert(has_failed || lost == 0);

		failures = (__typeof__(failures)){0};
		rig_restart(&rig, RIG_KILL);
		(void)compare(last);
		rig_fini(&rig);
	}
	return missing;
}

Test(failures, one_allocation_fails)
{
	cr_assert_neq(fail_each(false), 0);
}

Test(failures, all_allocations_fail_from_one_on)
{
	cr_assert_eq(fail_each(true), (1u << SOURCE) - 1);
}
