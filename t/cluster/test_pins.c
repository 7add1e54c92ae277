/* t/cluster/test_pins.c: lists of pins agree with an array, and survive a topology's text. */
#include <criterion/criterion.h>

#include "cluster/pins.h"
#include "cluster/topology.h"
#include "t/lib/random.h"

#define CELLS      16u
#define CELL_SHIFT 28
#define STEPS_MAX  12u /* each of three nodes can leave, and one can arrive after each */
#define HEAD       "ringcache-topology 1 1 test "
#define TAIL       " 150 1 a=x:1#000000000000000a,b=x:2#000000000000000b,c=x:3#000000000000000c"

static void
expect_cells(struct slice pins, const uint64_t wanted[CELLS])
{
	uint64_t found[CELLS] = {0};
	struct pin pin;

	cr_assert(pins_are_valid(pins, true) && !pins_are_changing(pins));
	while (pin_take(&pins, &pin))
		for (unsigned i = pin.first >> CELL_SHIFT; i <= pin.last >> CELL_SHIFT; i++)
			found[i] = pin.node;
	cr_assert_arr_eq(found, wanted, sizeof(found));
}

Test(pins, steps_reach_any_edit)
{
	uint64_t cells[CELLS] = {0};
	struct buffer now = {0};
	struct random_state r;

	random_init(&r);
	for (unsigned round = 0; round < 2000; round++) {
		const unsigned first = (unsigned)random_below(&r, CELLS);
		const unsigned end = first + 1 + (unsigned)random_below(&r, CELLS - first);
		const struct pin pin = {first << CELL_SHIFT,
		    (uint32_t)(((uint64_t)end << CELL_SHIFT) - 1), PIN_SETTLED, random_below(&r, 4),
		    SLICE_LITERAL("")};
		struct buffer edit = {0}, goal = {0};

		pin_append(&edit, &pin);
		pins_edit(buffer_bytes(&now), buffer_bytes(&edit), &goal);
		for (unsigned step = 0; step < STEPS_MAX; step++) {
			struct buffer next = {0}, cancelled = {0};

			pins_step(buffer_bytes(&now), buffer_bytes(&goal), &next);
			buffer_fini(&now);
			now = next;
			pins_cancel(buffer_bytes(&now), &cancelled);
			if (step == 0)
				expect_cells(buffer_bytes(&cancelled), cells);
			buffer_fini(&cancelled);
		}
		for (unsigned i = first; i < end; i++)
			cells[i] = pin.node;
		expect_cells(buffer_bytes(&now), cells);
		buffer_fini(&edit);
		buffer_fini(&goal);
	}
	buffer_fini(&now);
}

Test(pins, a_step_changes_the_pins_of_one_node)
{
	struct buffer next = {0};

	pins_step(
	    SLICE_LITERAL("|00000001-00000001<000000000000000a|00000002-00000002<000000000000000b"
			  "|00000003-00000003<000000000000000a"),
	    SLICE_LITERAL(""), &next);
	cr_assert(
	    slice_equal(buffer_bytes(&next), SLICE_LITERAL("|00000002-00000002<000000000000000b")));
	buffer_fini(&next);
}

Test(pins, a_label_has_no_separator_and_is_cut)
{
	const char long_key[200] = "k";
	char label[PIN_LABEL_MAX];

	cr_assert(slice_equal(pin_label(label, SLICE_LITERAL("{a b}|,<\n%")),
	    SLICE_LITERAL("{a%20b}%7C%2C%3C%0A%25")));
	cr_assert(slice_equal(pin_label(label, slice_of(long_key, sizeof(long_key))),
	    SLICE_LITERAL("k%00%00%00%00%00%00%00%00%00%00%00%00%00%00...")));
}

Test(pins, a_topology_has_only_valid_pins)
{
	static const char *const wrong[] = {
	    HEAD "native|00000002-00000001=000000000000000a" TAIL,
	    HEAD
	    "native|00000001-00000005=000000000000000a|00000005-00000006=000000000000000b" TAIL,
	    HEAD "native|00000001-00000001?000000000000000a" TAIL,
	    HEAD "native|00000001-00000001=0a" TAIL,
	    HEAD "native|" TAIL,
	    HEAD "slots|00000001-00000001=000000000000000a" TAIL,
	    HEAD "single|00000001-00000001=000000000000000a" TAIL,
	};
	struct topology *t, *again;
	uint16_t holders[TOPOLOGY_HOLDERS_MAX];

	for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++)
		cr_assert_neq(
		    topology_decode(&t, slice_of_string(wrong[i])), TOPOLOGY_OK, "%s", wrong[i]);
	cr_assert_eq(topology_decode(&t,
			 SLICE_LITERAL(HEAD "native|00000000-00000000=000000000000000bkey"
					    "|00000001-ffffffff=000000000000000c" TAIL)),
	    TOPOLOGY_OK);
	cr_assert_eq(topology_decode(&again, topology_encode(t)), TOPOLOGY_OK);
	for (uint64_t point = 0; point <= UINT32_MAX; point += point / 2 + 1) {
		cr_assert_eq(topology_copies(again, (uint32_t)point, holders), 2);
		cr_assert_eq(holders[0], point == 0 ? 1 : 2);
	}
	topology_free(&again);
	topology_free(&t);
}
