/* t/region/test_recent.c: the table of recent changes. */
#include <criterion/criterion.h>

#include "server/region/values/recent.h"

#define KEYS 3000u

static uint64_t
hash_of(uint64_t key)
{
	return key * UINT64_C(0x9e3779b97f4a7c15);
}

static struct recent_place
look_up(struct recent_changes *t, uint64_t key, const struct region_stamp *next)
{
	struct recent_place place;

	recent_enter(t, hash_of(key), &place);
	recent_leave(&place, next);
	return place;
}

Test(recent, a_change_has_its_entry_or_is_below_the_horizon)
{
	struct recent_changes *t = recent_changes_new(64 << 10);
	static uint64_t times[KEYS];
	unsigned kept = 0, below_highest = 0;

	for (uint64_t i = 1; i <= 5 * KEYS; i++) {
		const uint64_t key = (hash_of(i) >> 20) % KEYS;

		times[key] += 1 + hash_of(i + key) % 1000;
		(void)look_up(t, key, &(struct region_stamp){times[key], i, key});
	}
	for (uint64_t key = 0; key < KEYS; key++) {
		const struct recent_place place = look_up(t, key, NULL);

		if (place.stamp.time != 0)
			cr_assert(place.stamp.time == times[key] && place.stamp.author == key);
		else
			cr_assert_geq(place.horizon, times[key]);
		cr_assert_leq(place.horizon, recent_changes_dropped(t));
		kept += place.stamp.time != 0;
		below_highest += place.horizon < recent_changes_dropped(t);
	}
	cr_assert_eq(kept, 256 * 7);
	cr_assert_gt(below_highest, KEYS * 9 / 10);
	recent_changes_free(&t);
}

Test(recent, a_full_bucket_drops_its_earliest_entry)
{
	struct recent_changes *t = recent_changes_new(256);

	for (uint64_t key = 1; key <= 8; key++)
		(void)look_up(t, key, &(struct region_stamp){.time = key == 4 ? 5 : 10 * key});
	for (uint64_t key = 1; key <= 8; key++)
		cr_assert_eq(look_up(t, key, NULL).stamp.time, key == 4 ? 0 : 10 * key);
	cr_assert_eq(look_up(t, 4, NULL).horizon, 5);

	recent_changes_clear(t);
	cr_assert(look_up(t, 8, NULL).stamp.time == 0 && look_up(t, 8, NULL).horizon == 0);
	cr_assert_eq(recent_changes_dropped(t), 0);
	recent_changes_free(&t);
}
