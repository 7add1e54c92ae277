/* t/cluster/test_ranges.c: sets of ranges agree with a bit mask. */
#include <criterion/criterion.h>

#include "cluster/ranges.h"

#define POINTS 10u

static unsigned
mask_of(struct ring_range range)
{
	return (1u << range.end) - (1u << range.begin);
}

Test(ranges, every_small_set_yields_its_points_in_every_range)
{
	for (unsigned mask = 0; mask < 1u << POINTS; mask++) {
		struct ranges set = {0};

		for (unsigned begin = 0, end = 1; begin < POINTS; begin = end++) {
			while (end < POINTS && (mask >> end & 1) == (mask >> begin & 1))
				end++;
			if (mask >> begin & 1)
				cr_assert(ranges_add(&set, (struct ring_range){begin, end}));
		}
		for (unsigned i = 0; i < POINTS * POINTS; i++) {
			struct ring_range rest = {i / POINTS, i % POINTS + 1}, part;
			const unsigned wanted = rest.begin < rest.end ? mask & mask_of(rest) : 0;
			const bool overlaps = ranges_overlap(&set, rest);
			unsigned got = 0;

			while (ranges_take(&set, &rest, &part))
				got += mask_of(part);
			if (got != wanted || overlaps != (wanted != 0))
				cr_assert_fail("set %x, range %u", mask, i);
		}
		ranges_fini(&set);
	}
}
