/* t/replicate/test_groups.c: random changes, renames and transactions on structures and strings,
 * from both workers and under faults. All holders converge. While no node has lost anything, a replica only
 * ever shows a hash tag as the primary had it between two transactions, and has each waited write.
 * A durable replica also keeps its tags whole after an overflow.
 * REPLICATION_ROUNDS multiplies the rounds.
 */
#include "t/lib/rounds.h"
#include "t/replicate/structures.h"

#define STEPS    4000u
#define FAMILIES 8u /* the even ones are a hash tag with MEMBERS keys, the odd ones one key */
#define MEMBERS  3u

struct family {
	unsigned node, worker; /* of the open group */
	bool is_open;
	struct change_group group;
	uint64_t states[STEPS + 2][MEMBERS]; /* sequence numbers at the primary, oldest first */
	unsigned last, waited;               /* in STATES; replicas must have WAITED or later */
	unsigned waits_for;                  /* likewise; 0 = WAIT is not in use */
	struct replicate_worker *waiter;
	struct replicate_wait wait;
};

enum {
	CUTS = 1,
	OVERFLOWS = 2,
	FLUSHES = 4,
	RESTARTS = 8,
	MOVES = 16,
	EVICTIONS = 32,
	DURABLE = 64
};

static struct sim sim;
static struct family families[FAMILIES];
static unsigned faults, waits_done;

static unsigned
below(unsigned n)
{
	return (unsigned)random_below(&sim.chance, n);
}

/* Valid until the next call. */
static struct slice
member(unsigned family, unsigned i)
{
	static char name[32];

	if (family % 2 == 1)
		return name_of(family, name);
	return slice_of(name, (size_t)snprintf(name, sizeof(name), DATABASE_1 "{%u}%u", family, i));
}

/* ---------------------------------------------------------------- commands */

static void
change(unsigned node, struct slice name)
{
	struct store *st = sim.nodes[node].store;
	const struct store_key key = store_key(st, name.ptr, name.len);
	const struct store_head head = {.size = below(4) == 0 ? 8 + below(150000) : 20};
	const unsigned what = below(40);
	struct store_entry entry;

	if (what < 2) {
		(void)store_delete(st, &key);
	} else if (what < 6) {
		assert_int_equal(
		    store_set(st, &key, &head, some_bytes(&sim, head.size).ptr), STORE_OK);
	} else if (what < 8) {
		const unsigned most = below(6) == 0 ? 2000 : 400;

		link_whole(&sim, node, name, 1 + below(what == 6 ? 5 : most));
	} else if (what < 10) {
		store_enter(st, &key, &entry);
		if (entry.found)
			store_entry_touch(&entry, 5000 * below(2));
		store_leave(&entry);
	} else {
		const unsigned inserts = below(6);

		edit(&sim, node, name, inserts, below(4));
	}
}

/* Sometimes the source first gets a version that no replica hears of. */
static void
rename_member(unsigned node, unsigned n)
{
	const unsigned i = below(MEMBERS);
	struct slice from = member(n, i);
	struct store_entry entry;
	struct store_key key;
	char name[32];

	from.ptr = memcpy(name, from.ptr, from.len);
	key = store_key(sim.nodes[node].store, from.ptr, from.len);
	store_enter_from(sim.nodes[node].store, &key, &entry, STORE_FROM_DISK);
	if (entry.found && structure_view_is_tree(&entry.view) && below(4) == 0)
		store_entry_touch(&entry, 0);
	store_leave(&entry);
	move_item(&sim, node, from, member(n, (i + 1 + below(MEMBERS - 1)) % MEMBERS));
}

static void
read_state(unsigned n, unsigned node, uint64_t *state)
{
	for (unsigned i = 0; i < MEMBERS; i++)
		state[i] = seqno_at(&sim, node, member(n, i));
}

static void
commit(unsigned n)
{
	struct family *f = &families[n];
	struct replicate_worker *w = sim.nodes[f->node].workers[f->worker];

	replicate_worker_enter(w);
	change_group_end(&f->group);
	f->is_open = false;
	read_state(n, f->node, f->states[f->last + 1]);
	if (memcmp(f->states[f->last], f->states[f->last + 1], sizeof(f->states[0])) == 0)
		return;
	f->last++;
	if (faults <= CUTS && f->waits_for == 0) {
		f->waits_for = f->last;
		f->waiter = w;
		replicate_wait_begin(w, &f->wait, 1 + n, sim.copies, 0);
	}
}

/* A group stays open over several steps, as that of a script does. */
static void
command(unsigned n)
{
	struct family *f = &families[n];
	struct change_group *outer;

	if (!f->is_open) {
		f->node = sim_primary(&sim, member(n, 0));
		f->worker = below(SIM_WORKERS);
		f->is_open = below(3) == 0;
	}
	replicate_worker_enter(sim.nodes[f->node].workers[f->worker]);
	replicate_track_writer(sim.nodes[f->node].workers[f->worker], 1 + n);
	outer = change_group_enter(f->is_open ? &f->group : NULL);
	for (unsigned i = 0; i <= f->is_open && sim_is_primary(&sim, member(n, 0), f->node); i++)
		if (n % 2 == 0 && below(4) == 0)
			rename_member(f->node, n);
		else
			change(f->node, member(n, below(MEMBERS)));
	change_group_leave(outer);
	if (!f->is_open || below(2) == 0)
		commit(n);
}

static void
commit_all(void)
{
	for (unsigned n = 0; n < FAMILIES; n++)
		if (families[n].is_open)
			commit(n);
}

/* ---------------------------------------------------------------- faults */

static void
flush_all(void)
{
	uint64_t highest = 0;

	for (unsigned i = 0; i < sim.count; i++)
		if (store_seqno(sim.nodes[i].store) > highest)
			highest = store_seqno(sim.nodes[i].store);
	for (unsigned i = 0; i < sim.count; i++)
		store_flush_seqno(sim.nodes[i].store, highest + 1, STORE_FROM_PEER);
}

static void
evict(unsigned n)
{
	const struct slice name = member(n, below(MEMBERS));
	struct store *st = sim.nodes[sim_primary(&sim, name)].store;
	const struct store_key key = store_key(st, name.ptr, name.len);

	(void)store_unlink_older(st, &key, STORE_SEQNO_MAX, STORE_EVENT_EVICT, STORE_FROM_SELF);
}

static void
fault(void)
{
	struct sim_link *link = &sim.links[below(sim.count * (sim.count - 1) * SIM_WORKERS)];

	sim_unsent_extra = below(6) == 0 ? (size_t)2 << 20 : 0;
	sim_full = below(4) == 0 ? 30 : 0;
	/* Two replicas that cannot reach their primary repair each other key by key. */
	if (below(4) == 0 && (faults != CUTS || sim.copies == 1))
		replicate_compare(
		    sim.nodes[link->side[0].node].replicate, sim_ids[link->side[1].node]);
	if (!link->up)
		sim_link_up(&sim, link);
	else if ((faults & CUTS) && below(3) == 0)
		sim_link_down(&sim, link);
	if (faults & EVICTIONS)
		evict(below(FAMILIES));
	if ((faults & FLUSHES) && below(10) == 0)
		flush_all();
	if ((faults & MOVES) && below(10) == 0)
		sim_publish(&sim, below(3) == 0);
	if ((faults & RESTARTS) && below(10) == 0) {
		commit_all();
		sim_restart(&sim, below(sim.count));
	}
}

/* ---------------------------------------------------------------- checks */

static void
check_wait(struct family *f)
{
	if (f->waits_for == 0)
		return;
	replicate_worker_enter(f->waiter);
	if (!replicate_wait_done(f->waiter, &f->wait))
		return;
	assert_int_equal(replicate_wait_end(f->waiter, &f->wait), sim.copies);
	f->waited = f->waits_for;
	f->waits_for = 0;
	waits_done++;
}

static void
check_history(unsigned n)
{
	struct family *f = &families[n];
	const unsigned primary = sim_primary(&sim, member(n, 0));
	uint64_t state[MEMBERS];

	check_wait(f);
	for (unsigned i = 1; i <= sim.copies; i++) {
		unsigned at = f->waited;

		read_state(n, (primary + i) % sim.count, state);
		while (at <= f->last && memcmp(state, f->states[at], sizeof(state)) != 0)
			at++;
		if (at > f->last)
			fail_msg("family %u: a replica has none of the states %u to %u", n,
			    f->waited, f->last);
	}
}

static void
check_converged(unsigned n)
{
	const unsigned primary = sim_primary(&sim, member(n, 0));

	for (unsigned node = 0; node < sim.count; node++) {
		for (unsigned i = 0; i < MEMBERS; i++) {
			if (sim_holds(&sim, member(n, i), node))
				assert_same(&sim, primary, node, member(n, i));
			else
				assert_int_equal(seqno_at(&sim, node, member(n, i)), 0);
		}
		assert_int_equal(stats_of(&sim, primary, node).lag_operations, 0);
		assert_int_equal(stats_of(&sim, primary, node).copies_pending, 0);
	}
	check_wait(&families[n]);
	assert_int_equal(families[n].waits_for, 0);
	for (unsigned i = 0; faults <= (CUTS | OVERFLOWS) && i < MEMBERS; i++)
		assert_int_equal(
		    seqno_at(&sim, primary, member(n, i)), families[n].states[families[n].last][i]);
}

static void
run_round(void)
{
	memset(families, 0, sizeof(families));
	sim_start(&sim);
	assert_true(sim_settle(&sim));
	for (unsigned i = 0; i < STEPS; i++) {
		if (below(50) == 0)
			fault();
		else if (below(5) == 0)
			command(below(FAMILIES));
		for (unsigned n = 0; n < 4; n++)
			sim_step(&sim);
		if (faults <= CUTS || (sim.durable && !(faults & MOVES)))
			check_history(i % FAMILIES);
	}
	commit_all();
	sim_unsent_extra = sim_full = 0;
	assert_true(sim_settle(&sim));
	for (unsigned n = 0; n < FAMILIES; n++)
		check_converged(n);
	sim_stop(&sim);
}

static void
converges(void **state)
{
	const char *rounds = getenv("REPLICATION_ROUNDS");
	struct random_state seed;

	faults = *(unsigned *)*state;
	waits_done = 0;
	random_init(&seed);
	for (unsigned long i = SIZED(2u, 4u) * (rounds != NULL ? strtoul(rounds, NULL, 10) : 1);
	     i > 0; i--) {
		sim = (struct sim){.memory = 64u << 20, .chance.state = random_next(&seed)};
		sim.durable = faults & DURABLE;
		sim.count = 2 + below(2);
		sim.copies = 1 + below(sim.count - 1);
		sim.backlog = faults & OVERFLOWS ? (size_t)8192 << below(8) : (size_t)8 << 20;
		run_round();
	}
	assert_true(faults > CUTS || waits_done > 50);
}

#define WITH(faults)                                                                               \
	{                                                                                          \
		.name = "with " #faults, .test_func = converges, .initial_state = &(unsigned)      \
		{                                                                                  \
			faults                                                                     \
		}                                                                                  \
	}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    WITH(0),
	    WITH(CUTS),
	    WITH(CUTS | OVERFLOWS),
	    WITH(CUTS | FLUSHES | EVICTIONS),
	    WITH(CUTS | OVERFLOWS | RESTARTS),
	    WITH(CUTS | OVERFLOWS | MOVES),
	    WITH(DURABLE | CUTS | OVERFLOWS),
	    WITH(DURABLE | CUTS | OVERFLOWS | MOVES),
	};

	return cmocka_run_group_tests(tests, sim_join, sim_leave);
}
