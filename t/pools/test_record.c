/* t/pools/test_record.c: the syntax of a table, the merging of --pool, and the voting rules. */
#include <criterion/criterion.h>

#include "server/pools/change.h"

#define COUNT_OF(a) (sizeof(a) / sizeof((a)[0]))

static char error[QUOTA_ERROR_SIZE];

static struct quota_table
table_of(const char *text)
{
	struct quota_table t;

	cr_assert(quota_table_parse(&t, slice_of_string(text), error), "%s: %s", text, error);
	return t;
}

static void
expect_table(struct quota_table t, const char *expected)
{
	char text[QUOTA_TABLE_TEXT_SIZE];

	(void)quota_table_print(&t, text);
	cr_expect_str_eq(text, expected);
}

Test(pools, spellings)
{
	expect_table(table_of(" b\t--Prefix='x%2c%00', MIN=1.5GiB ttl=90min; a prefix=default;"),
	    "a,prefix=default;b,prefix=x%2C%00,min=1536m,ttl=90m");
	expect_table(table_of("default eviction=allkeys-LRU jitter=5 compress=on journal=0 ttl=60"),
	    "default,eviction=lru,ttl=1m,jitter=5%,compress=yes,journal=no");
	expect_table(
	    table_of("default max=1g eviction=s3fifo; default max=default eviction=default"), "");
}

Test(pools, refusals_change_nothing)
{
	static const char *const rows[][2] = {
	    {"", "expected a pool name"},
	    {"prefix=b", "expected a pool name"},
	    {"b", "needs a prefix"},
	    {"b prefix=%61", "same prefix"},
	    {"b prefix=5%", "%25"},
	    {"b prefix=b:*", "not a pattern"},
	    {"b prefix='b", "closing quote"},
	    {"b prefix=b;c", "%3B"},
	    {"b prefix=b min=41%", "101%"},
	    {"default prefix=b", "cannot have a prefix"},
	    {"a max=59%", "min is above max"},
	    {"a max=0%", "max must be"},
	    {"a max=101%", "max must be"},
	    {"a min=20", "min must be"},
	    {"a min=0.4%", "min must be"},
	    {"a jitter=0.1", "jitter must be"},
	    {"a ttl=500ms", "ttl must be"},
	    {"a ttl = 1h", "without spaces"},
	    {"a eviction=never", "noeviction"},
	    {"a ttl=1h size=1g", "unknown setting \"size\""},
	};
	struct quota_table t = table_of("a,prefix=a,min=60%");

	for (size_t i = 0; i < COUNT_OF(rows); i++) {
		cr_assert(
		    !quota_table_set(&t, slice_of_string(rows[i][0]), error), "%s", rows[i][0]);
		cr_expect(strstr(error, rows[i][1]) != NULL, "%s: %s", rows[i][0], error);
	}
	expect_table(t, "a,prefix=a,min=60%");
}

Test(pools, only_changed_options_replace_a_pool)
{
	const struct quota_table options = table_of("a,prefix=b;b,prefix=a;c,prefix=c;e,prefix=e");
	struct pools_record r = {
	    .declared = table_of("a,prefix=a;b,prefix=b;c,prefix=c;d,prefix=d;e,prefix=e"),
	    .table =
		table_of("a,prefix=a,ttl=1;b,prefix=b;c,prefix=c,ttl=1;d,prefix=d;f,prefix=f")};

	cr_assert(pools_declare(&r, &options, error));
	expect_table(r.table, "a,prefix=b;b,prefix=a;c,prefix=c,ttl=1s;f,prefix=f");
}

Test(pools, a_table_that_does_not_fit_can_be_repaired)
{
	const struct pools_vote node = {.memory = 64 << 20, .smallest_max = 4 << 20};
	const struct quota_table bad =
	    table_of("a,prefix=a,max=1%;b,prefix=b,max=1%;default,min=2g");
	const struct quota_table better = table_of("a,prefix=a;b,prefix=b,max=1%;default,min=1g");

	cr_expect(pools_change_fits(&bad, &better, &node, error));
	cr_expect(!pools_change_fits(&better, &bad, &node, error));
}

/* Each change sets one more bit in a number in the table. */
enum { NODES = 3, FRAMES = 12, CHANGES = 40, STEPS = 600, RUNS = 150 };

static struct world {
	struct node {
		struct pools_state state;
		struct pools_vote heard[NODES];
		struct pools_ballot ballot;
		uint64_t bit; /* that it has written with BALLOT */
	} nodes[NODES];
	struct pools_state frames[FRAMES]; /* frame I is from node I % NODES */
	unsigned changes;
	uint64_t confirmed;
} world;

static bool
has_majority(const struct node *n, pools_vote_test *agrees)
{
	unsigned count = 0;

	for (unsigned i = 0; i < NODES; i++)
		count += agrees(n == &world.nodes[i] ? &n->state.vote : &n->heard[i], n->ballot);
	return n->ballot.number != 0 && 2 * count > NODES;
}

static void
propose(struct node *n, bool may_give_up)
{
	const bool leads = n->ballot.number != 0 && pools_vote_promises(&n->state.vote, n->ballot);
	struct pools_record next = n->state.record;

	n->state.vote.saved = next.ballot;
	if (n->bit != 0 && has_majority(n, pools_vote_accepts)) {
		world.confirmed |= n->bit;
		n->ballot.number = 0;
	} else if (leads && n->bit == 0 && has_majority(n, pools_vote_promises)) {
		n->bit = UINT64_C(1) << world.changes++;
		next.table.pools[0].min.bytes |= n->bit;
		next.ballot = n->ballot;
		pools_state_write(&n->state, &next);
	} else if (!leads && may_give_up) {
		n->ballot = pools_state_promise(&n->state, (uint64_t)(n - world.nodes), 0);
		n->bit = 0;
	}
}

static void
take_step(unsigned *seed)
{
	struct node *n = &world.nodes[rand_r(seed) % NODES];
	const int frame = rand_r(seed) % FRAMES, kind = rand_r(seed) % 16;

	if (kind < 5) {
		propose(n, kind == 0);
	} else if (kind < 12) {
		world.frames[frame] = world.nodes[frame % NODES].state;
	} else {
		n->heard[frame % NODES] = world.frames[frame].vote;
		(void)pools_state_merge(&n->state, &world.frames[frame]);
	}
}

Test(pools, no_confirmed_change_is_lost)
{
	struct pools_state *last = &world.nodes[0].state;
	unsigned seed = 1;
	int confirmed = 0;

	for (unsigned run = 0; run < RUNS; run++) {
		memset(&world, 0, sizeof(world));
		for (unsigned step = 0; step < STEPS && world.changes < CHANGES; step++)
			take_step(&seed);
		for (unsigned i = 1; i < NODES; i++)
			(void)pools_state_merge(last, &world.nodes[i].state);
		cr_assert_eq(world.confirmed & ~last->record.table.pools[0].min.bytes, 0);
		confirmed += __builtin_popcountll(world.confirmed);
	}
	cr_expect_gt(confirmed, RUNS / 2, "only %d changes were confirmed", confirmed);
}
