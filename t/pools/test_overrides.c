/* t/pools/test_overrides.c: the table of cluster-wide settings, its formats, and its place in the vote. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "server/pools/record.h"

static const char *
value_in(const struct overrides *t, const char *name)
{
	static struct override entry;

	return overrides_find(t, name, &entry) ? entry.value : "none";
}

Test(overrides, a_change_is_whole_or_absent)
{
	struct overrides t = {0};
	struct override entry;
	char word[64];
	unsigned count = 0;

	cr_assert(overrides_change(
	    &t, SLICE_LITERAL("threads=2 of-a-later-release=x=y sync=always"), 1, false));
	cr_assert(overrides_change(&t, SLICE_LITERAL("threads=2 sync absent"), 2, false));
	cr_expect(slice_is(overrides_text(&t), "of-a-later-release 1 x=y\nthreads 2 2\n"));
	cr_expect(!overrides_change(&t, SLICE_LITERAL("threads=3 Bad=1"), 3, false));
	cr_expect(!overrides_change(&t, SLICE_LITERAL("threads=3 empty="), 3, false));
	cr_expect(!overrides_change(&t, SLICE_LITERAL("threads=3\nuser"), 3, false));
	cr_expect(overrides_find(&t, "threads", &entry) && entry.stamp == 2);
	do
		(void)snprintf(word, sizeof(word), "name-%u=a-value-of-some-length", count++);
	while (count < OVERRIDES_SIZE && overrides_change(&t, slice_of_string(word), 4, false));
	cr_expect(count > 100 && count < 130, "%u entries fit", count);
	cr_expect(overrides_change(&t, SLICE_LITERAL("name-0"), 5, false));
	cr_expect_str_eq(value_in(&t, "of-a-later-release"), "x=y");
}

Test(overrides, every_damage_of_the_file_is_noticed)
{
	struct pools_settings saved = {.ballot = {7, 1}}, loaded;
	struct buffer file = {0};

	cr_assert(overrides_change(&saved.table, SLICE_LITERAL("threads=2"), 7, false));
	pools_settings_encode(&saved, &file);
	cr_assert(pools_settings_decode(&loaded, buffer_bytes(&file)));
	cr_expect_str_eq(value_in(&loaded.table, "threads"), "2");
	for (size_t i = 0; i < file.len; i++) {
		cr_expect(!pools_settings_decode(&loaded, slice_of(file.data, i)));
		file.data[i] ^= 1;
		cr_expect(!pools_settings_decode(&loaded, buffer_bytes(&file)));
		file.data[i] ^= 1;
	}
	buffer_fini(&file);
}

/* ---------------------------------------------------------------- competing proposers */

#define NODES   4 /* the last one runs release 0.3.0: it does not vote, but proposes and relays */
#define MEMBERS 3
#define FRAMES  (2 * NODES)
#define RUNS    30
#define STEPS   1500
#define CHANGES 64

/* The fields of an empty table, no proposal and no objection. */
#define NEW_FIELDS (16 + 4 + 16 + 8 + 4 + 4 + 8 + 4 + 4 + 8 + 4)

static struct {
	struct node {
		struct pools_state state;
		struct pools_vote heard[NODES];
		struct pools_ballot ballot;
		unsigned change;
		bool has_written;
	} nodes[NODES];
	struct pools_state frames[FRAMES]; /* frame I is from node I % NODES */
	unsigned changes;
	uint64_t confirmed;
} world;

static bool
has_majority(const struct node *n, pools_vote_test *agrees)
{
	unsigned count = 0;

	for (unsigned i = 0; i < MEMBERS; i++)
		count += agrees(n == &world.nodes[i] ? &n->state.vote : &n->heard[i], n->ballot);
	return n->ballot.number != 0 && 2 * count > MEMBERS;
}

static void
propose(struct node *n, bool may_give_up)
{
	const bool leads = n->ballot.number != 0 && pools_vote_promises(&n->state.vote, n->ballot);
	const bool is_old = n == &world.nodes[MEMBERS];
	struct pools_record next = n->state.record;

	n->state.vote.saved = next.ballot;
	if (n->has_written &&
	    has_majority(n, is_old ? pools_vote_accepts : pools_vote_accepts_settings)) {
		world.confirmed |= is_old ? 0 : UINT64_C(1) << n->change;
		n->ballot.number = 0;
	} else if (leads && !n->has_written && has_majority(n, pools_vote_promises)) {
		n->has_written = true;
		next.ballot = n->ballot;
		if (is_old)
			pools_state_write(&n->state, &next);
		else
			cr_assert(pools_state_write_settings(&n->state));
	} else if (!leads && may_give_up) {
		n->ballot = pools_state_promise(&n->state, (uint64_t)(n - world.nodes), 0);
		n->has_written = false;
		n->change = world.changes++;
		(void)snprintf(
		    n->state.proposal.change, OVERRIDE_CHANGE_SIZE, "s%u=yes", n->change);
	}
}

/* Release 0.3.0 sends none of the new fields. */
static void
send_frame(int frame)
{
	struct pools_state state = world.nodes[frame % NODES].state;
	struct buffer bytes = {0};

	if (frame % NODES < MEMBERS) {
		world.frames[frame] = state;
		return;
	}
	state.settings = (struct pools_settings){0};
	state.proposal = (struct pools_proposal){0};
	pools_state_encode(&state, &bytes);
	cr_assert(
	    pools_state_decode(&world.frames[frame], slice_of(bytes.data, bytes.len - NEW_FIELDS)));
	buffer_fini(&bytes);
}

static void
take_step(unsigned *seed)
{
	struct node *n = &world.nodes[rand_r(seed) % NODES];
	const int frame = rand_r(seed) % FRAMES, kind = rand_r(seed) % 16;

	if (kind < 5) {
		propose(n, kind == 0);
	} else if (kind < 11) {
		send_frame(frame);
	} else {
		n->heard[frame % NODES] = world.frames[frame].vote;
		(void)pools_state_merge(&n->state, &world.frames[frame]);
	}
}

Test(overrides, no_confirmed_change_is_lost)
{
	struct pools_state *last = &world.nodes[0].state;
	unsigned seed = 1;
	int confirmed = 0;
	char name[16];

	for (unsigned run = 0; run < RUNS; run++) {
		memset(&world, 0, sizeof(world));
		for (unsigned i = 0; i < NODES; i++)
			pools_state_init(&world.nodes[i].state);
		for (unsigned step = 0; step < STEPS && world.changes < CHANGES; step++)
			take_step(&seed);
		for (unsigned i = 1; i < MEMBERS; i++)
			(void)pools_state_merge(last, &world.nodes[i].state);
		for (unsigned change = 0; change < CHANGES; change++) {
			(void)snprintf(name, sizeof(name), "s%u", change);
			if (world.confirmed >> change & 1)
				cr_assert_str_eq(value_in(&last->settings.table, name), "yes");
		}
		confirmed += __builtin_popcountll(world.confirmed);
	}
	cr_expect_gt(confirmed, RUNS / 2, "only %d changes were confirmed", confirmed);
}
