/* t/replicate/test_converge.c: random commands, while links break, nodes are lost, keys move and
 * everything is flushed. Once all is quiet, all holders of a key have the same item.
 * REPLICATION_ROUNDS multiplies the rounds.
 */
#include "server/replicate/anti_entropy.h"
#include "server/replicate/state.h"
#include "t/lib/rounds.h"
#include "t/replicate/keys.h"

#define STEPS 6000u

/* What the last command left under a key. It holds as long as no node is lost and no key moves. */
struct wanted {
	bool there;
	uint64_t value; /* the seed of its bytes */
	uint32_t size, flags, exptime;
	uint8_t marks;
};

struct load {
	struct sim *sim;
	struct wanted wanted[KEYS];
	bool restarts, flushes, moves;
	bool anti_entropy; /* the faults are rounds of anti-entropy, all the time */
	unsigned faults;   /* in 1000 steps */
	uint64_t values;   /* how many were made */
};

static char value_buffer[VALUE_MAX];

static void
fill(char *to, size_t n, uint64_t seed)
{
	struct random_state r = {seed};

	for (size_t i = 0; i < n; i++)
		to[i] = (char)(i % 8 == 0 ? random_next(&r) : (uint64_t)to[i - 1] * 3);
}

static uint32_t
some_size(struct random_state *r)
{
	switch (random_below(r, 20)) {
	case 0:
		return (uint32_t)random_below(r, VALUE_MAX);
	case 1:
		return 8000 + (uint32_t)random_below(r, 1000);
	case 2:
		return 0;
	default:
		return (uint32_t)random_below(r, 300);
	}
}

/* ---------------------------------------------------------------- commands, at the primary */

static void
do_set(struct load *l, struct store *st, const struct store_key *key, struct wanted *wanted)
{
	struct random_state *r = &l->sim->chance;
	struct store_head head = {.size = some_size(r),
	    .flags = random_below(r, 2) == 0 ? (uint32_t)random_next(r) : 0,
	    .exptime = random_below(r, 2) == 0 ? 1000 + (uint32_t)random_below(r, 9999) : 0};
	struct store_put how = {
	    .mode = STORE_SET, .version = random_below(r, 10) == 0 ? random_next(r) >> 1 : 0};
	struct store_pending pending;
	uint64_t version;

	head.versioned = how.version != 0;
	*wanted = (struct wanted){.there = true,
	    .value = ++l->values,
	    .size = (uint32_t)head.size,
	    .flags = head.flags,
	    .exptime = head.exptime};
	fill(value_buffer, head.size, wanted->value);
	assert_int_equal(store_offer(st, &pending, key, &head, value_buffer), STORE_OK);
	assert_int_equal(store_put(st, key, &pending, &how, &version), STORE_OK);
}

static void
do_change(struct load *l, struct store *st, const struct store_key *key, struct wanted *wanted)
{
	struct random_state *r = &l->sim->chance;
	struct store_entry entry;

	store_enter(st, key, &entry);
	if (entry.found && random_below(r, 2) == 0) {
		wanted->exptime = 1000 + (uint32_t)random_below(r, 9999);
		store_entry_touch(&entry, wanted->exptime);
	} else if (entry.found) {
		bool won = random_below(r, 2) == 0;

		wanted->marks |= won ? STORE_WON : STORE_STALE;
		store_entry_mark(
		    &entry, won ? STORE_WON : STORE_STALE, 0, won ? 0 : STORE_VERSION_NEXT);
	}
	store_leave(&entry);
}

static void
do_command(struct load *l)
{
	struct random_state *r = &l->sim->chance;
	unsigned n = (unsigned)random_below(r, KEYS);
	char name[NAME_ROOM];
	struct slice key = name_of(n, name);
	unsigned i = (unsigned)random_below(r, l->sim->count);
	struct sim_node *node = &l->sim->nodes[i];
	struct store_key k = store_key(node->store, key.ptr, key.len);

	if (!sim_is_primary(l->sim, key, i))
		return;
	replicate_worker_enter(node->workers[random_below(r, SIM_WORKERS)]);
	switch (random_below(r, 8)) {
	case 0:
		(void)store_delete(node->store, &k);
		l->wanted[n].there = false;
		break;
	case 1:
	case 2:
		do_change(l, node->store, &k, &l->wanted[n]);
		break;
	default:
		do_set(l, node->store, &k, &l->wanted[n]);
		break;
	}
}

/* Flushes all nodes in two rounds, as the cluster does: asks for the highest version,
 * then flushes up to it. */
static void
do_flush(struct load *l)
{
	struct sim *sim = l->sim;
	uint64_t highest = 0;

	for (unsigned i = 0; i < sim->count; i++)
		if (store_seqno(sim->nodes[i].store) > highest)
			highest = store_seqno(sim->nodes[i].store);
	for (unsigned i = 0; i < sim->count; i++)
		store_flush_seqno(sim->nodes[i].store, highest + 1, STORE_FROM_PEER);
	for (unsigned i = 0; i < KEYS; i++)
		l->wanted[i].there = false;
}

/* Lets links be full from now on, or not: streams stop, and some frames are refused. */
static void
do_fullness(struct sim *sim)
{
	sim_unsent_extra = random_below(&sim->chance, 4) == 0 ? (size_t)2 << 20 : 0;
	sim_full = random_below(&sim->chance, 4) == 0 ? 30 : 0;
}

static void
do_fault(struct load *l)
{
	struct sim *sim = l->sim;
	struct sim_link *link = &sim->links[random_below(&sim->chance, SIM_LINKS)];

	if (!link->used)
		return;
	do_fullness(sim);
	if (l->anti_entropy) {
		anti_entropy_request(link->side[0].session->peer, "a test");
		return;
	}
	if (link->up)
		sim_link_down(sim, link);
	else
		sim_link_up(sim, link);
	if (l->flushes && random_below(&sim->chance, 30) == 0)
		do_flush(l);
	if (l->moves && random_below(&sim->chance, 20) == 0)
		sim_publish(sim, random_below(&sim->chance, 3) == 0);
	if (l->restarts && random_below(&sim->chance, 30) == 0)
		sim_restart(sim, (unsigned)random_below(&sim->chance, sim->count));
}

/* ---------------------------------------------------------------- checks */

static void
check_wanted(struct load *l, unsigned n, const struct found *f, unsigned node, const char *value)
{
	const struct wanted *w = &l->wanted[n];

	assert_int_equal(f->there, w->there);
	if (!f->there)
		return;
	assert_int_equal(f->size, w->size);
	assert_int_equal(f->flags, w->flags);
	assert_int_equal(f->marks, w->marks);
	assert_int_equal(f->expiry, w->exptime == 0 ? 0 : (int64_t)w->exptime + node);
	fill(value_buffer, w->size, w->value);
	assert_memory_equal(value, value_buffer, w->size);
}

static void
check_key(struct load *l, unsigned n)
{
	static char first_value[VALUE_MAX], value[VALUE_MAX];
	char name[NAME_ROOM];
	struct slice key = name_of(n, name);
	unsigned primary = sim_primary(l->sim, key);
	struct found first = look(l->sim, primary, key, first_value);

	assert_false(first.copy);
	assert_int_equal(replicate_marked_epoch(l->sim->nodes[primary].replicate), sim_epoch);
	if (!l->restarts && !l->moves)
		check_wanted(l, n, &first, primary, first_value);
	for (unsigned i = 0; i < l->sim->count; i++) {
		struct found f = look(l->sim, i, key, value);

		if (i == primary)
			continue;
		if (!sim_holds(l->sim, key, i)) {
			assert_false(f.there);
			continue;
		}
		if (f.there != first.there || f.seqno != first.seqno)
			print_error("key %u, node %u: there %d, seqno %llu; primary %u: %d, %llu\n",
			    n, i, f.there, (unsigned long long)f.seqno, primary, first.there,
			    (unsigned long long)first.seqno);
		assert_int_equal(f.there, first.there);
		assert_int_equal(f.seqno, first.seqno);
		assert_int_equal(f.version, first.version);
		assert_int_equal(f.expiry, first.expiry);
		assert_int_equal(f.flags, first.flags);
		assert_int_equal(f.marks, first.marks);
		assert_int_equal(f.size, first.size);
		assert_memory_equal(value, first_value, f.size);
		assert_true(f.copy || !f.there);
	}
}

static void
converge(struct load *l, unsigned seeds)
{
	struct random_state seed;

	random_init(&seed);
	seeds = SIZED((seeds + 2) / 3, seeds);
	if (getenv("REPLICATION_ROUNDS") != NULL)
		seeds *= (unsigned)strtoul(getenv("REPLICATION_ROUNDS"), NULL, 10);
	for (unsigned round = 0; round < seeds; round++) {
		struct sim sim = {.count = 2 + (unsigned)random_below(&seed, 2),
		    .memory = 64u << 20,
		    .backlog = (size_t)4096 << random_below(&seed, 8)};

		sim.copies = 1 + (unsigned)random_below(&seed, sim.count - 1);
		sim.chance.state = random_next(&seed);
		l->sim = &sim;
		memset(l->wanted, 0, sizeof(l->wanted));
		sim_start(&sim);
		for (unsigned i = 0; i < STEPS; i++) {
			if (random_below(&sim.chance, 1000) < l->faults)
				do_fault(l);
			else if (random_below(&sim.chance, 2) == 0)
				do_command(l);
			else
				sim_step(&sim);
		}
		sim_unsent_extra = sim_full = 0;
		assert_true(sim_settle(&sim));
		for (unsigned n = 0; n < KEYS; n++)
			check_key(l, n);
		sim_stop(&sim);
	}
}

static void
without_faults(void **state)
{
	struct load l = {0};

	(void)state;
	converge(&l, 10);
}

static void
with_anti_entropy(void **state)
{
	struct load l = {.faults = 20, .anti_entropy = true};

	(void)state;
	converge(&l, 12);
}

static void
with_links_cut(void **state)
{
	struct load l = {.faults = 20};

	(void)state;
	converge(&l, 24);
}

static void
with_flushes(void **state)
{
	struct load l = {.faults = 20, .flushes = true};

	(void)state;
	converge(&l, 12);
}

static void
with_nodes_lost(void **state)
{
	struct load l = {.faults = 20, .restarts = true};

	(void)state;
	converge(&l, 18);
}

/* check_key also wants the marks of copies to be right. */
static void
with_keys_moved(void **state)
{
	struct load l = {.faults = 20, .moves = true};

	(void)state;
	converge(&l, 18);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(without_faults),
	    cmocka_unit_test(with_anti_entropy),
	    cmocka_unit_test(with_links_cut),
	    cmocka_unit_test(with_flushes),
	    cmocka_unit_test(with_nodes_lost),
	    cmocka_unit_test(with_keys_moved),
	};

	return cmocka_run_group_tests(tests, sim_join, sim_leave);
}
