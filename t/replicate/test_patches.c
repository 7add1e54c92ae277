/* t/replicate/test_patches.c: small changes of large strings, from both workers and under faults.
 * Every string that any node shows is one that a primary had under the same sequence number. While no
 * node has lost anything, a replica also has each waited write, and a hash tag only as it was between
 * two transactions. All holders converge. REPLICATION_ROUNDS multiplies the rounds.
 */
#include <xxhash.h>

#include "server/replicate/state.h"
#include "slab/strings/string_edit.h"
#include "t/replicate/structures.h"

#define STEPS    2500u
#define FAMILIES 6u /* the even ones are a hash tag with MEMBERS keys, the odd ones one key */
#define MEMBERS  2u
#define LARGE    100000u

enum {
	CUTS = 1,
	OLD_PEERS = 2, /* a link can come up with a node that knows no patches */
	OVERFLOWS = 4,
	RESTARTS = 8,
	FAILOVERS = 16,
	EVICTIONS = 32,
	DURABLE = 64
};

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

static struct sim sim;
static struct family families[FAMILIES];
static unsigned faults, waits_done, patches_applied;
static char value[VALUE_MAX];

/* What the primaries have stored. */
static struct version {
	uint64_t seqno, digest;
} versions[4 * STEPS];
static unsigned version_count;

static unsigned
below(size_t n)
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

/* ---------------------------------------------------------------- every change of every store */

static uint64_t
digest_of(const struct store *st, const struct store_view *view)
{
	static char bytes[VALUE_MAX];

	store_view_read(st, view, 0, bytes, view->size);
	return XXH3_64bits_withSeed(bytes, view->size, view->flags);
}

static void
observe(void *st, const struct store_mutation *m)
{
	struct version v;
	unsigned i = version_count;

	if (m->event != STORE_EVENT_SET && m->event != STORE_EVENT_MARK)
		return;
	v = (struct version){store_view_seqno(m->view), digest_of(st, m->view)};
	if (m->origin == STORE_FROM_CLIENT) {
		assert_true(version_count < sizeof(versions) / sizeof(versions[0]));
		versions[version_count++] = v;
		return;
	}
	while (i > 0 && memcmp(&versions[i - 1], &v, sizeof(v)) != 0)
		i--;
	if (i == 0)
		fail_msg("no primary had these %u bytes", m->view->size);
	patches_applied += m->event == STORE_EVENT_SET && m->change != NULL;
}

static void
watch_node(unsigned node)
{
	store_observe(sim.nodes[node].store, observe, sim.nodes[node].store);
}

/* ---------------------------------------------------------------- writes */

/* Returns N bytes that compress well. */
static const char *
text(size_t n)
{
	static char bytes[VALUE_MAX];
	const uint64_t mark = random_next(&sim.chance);

	memset(bytes, 'a' + (int)below(26), n);
	memcpy(bytes + (n > sizeof(mark) ? below(n - sizeof(mark)) : 0), &mark, sizeof(mark));
	return bytes;
}

static void
set(struct store *st, const struct store_key *key, size_t size)
{
	const struct store_head head = {.size = size, .flags = below(2)};

	assert_int_equal(store_set(st, key, &head, text(size)), STORE_OK);
}

static void
join(struct store *st, const struct store_key *key, enum store_mode mode, size_t size)
{
	struct store_pending pending;
	uint64_t version;

	assert_int_equal(
	    store_offer(st, &pending, key, &(struct store_head){.size = size}, text(size)),
	    STORE_OK);
	assert_int_equal(
	    store_put(st, key, &pending, &(struct store_put){.mode = mode}, &version), STORE_OK);
}

/* As SETRANGE does it: SPANS places change in a copy, which may be longer. */
static void
rewrite(struct store *st, const struct store_key *key, unsigned spans, size_t growth)
{
	struct store_pending pending;
	struct store_entry entry;
	struct string_edit edit;
	struct store_head head;

	store_enter(st, key, &entry);
	head = (struct store_head){.size = entry.view.size + growth, .flags = entry.view.flags};
	store_view_read(st, &entry.view, 0, value, entry.view.size);
	memset(value + entry.view.size, 0, growth);
	store_leave(&entry);
	while (spans-- > 0)
		value[below(head.size)] ^= 1;
	assert_int_equal(store_alloc(st, &pending, key, &head), STORE_OK);
	assert_int_equal(store_pending_write(st, &pending, value, head.size), STORE_OK);
	string_edit_find(st, key, &pending, &edit);
	store_enter(st, key, &entry);
	assert_true(string_edit_put(&entry, &pending, &edit, 0, 0));
	store_leave(&entry);
}

static void
patch(struct store *st, const struct store_key *key, unsigned spans)
{
	struct store_entry entry;
	bool may_patch;

	store_enter(st, key, &entry);
	may_patch = store_entry_may_patch(&entry);
	for (unsigned i = 0; may_patch && i < spans; i++) {
		const size_t n = 1 + below(8);

		store_entry_patch(&entry, below(entry.view.size - n + 1), text(n), n);
	}
	if (may_patch)
		store_entry_patched(&entry);
	store_leave(&entry);
	if (!may_patch)
		rewrite(st, key, spans, 0);
}

static void
expire(struct store *st, const struct store_key *key, uint64_t at)
{
	struct store_entry entry;
	uint64_t seqno;
	bool is_done;

	store_enter(st, key, &entry);
	seqno = store_view_seqno(&entry.view);
	is_done = store_entry_expire(&entry, at);
	store_leave(&entry);
	assert_true(is_done || store_expire(st, key, seqno, at) == STORE_OK);
}

/* A pin makes writers copy the string. */
static struct store_pin *
pin_at(unsigned node, struct slice name)
{
	struct store *st = sim.nodes[node].store;
	const struct store_key key = store_key(st, name.ptr, name.len);
	struct store_pin *pin = NULL;
	struct store_entry entry;

	store_enter(st, &key, &entry);
	if (entry.found && entry.view.size > 8192)
		pin = store_view_pin(&entry.view);
	store_leave(&entry);
	return pin;
}

static void
change(unsigned node, struct slice name)
{
	struct store *st = sim.nodes[node].store;
	const struct store_key key = store_key(st, name.ptr, name.len);
	const unsigned what = below(40);
	struct store_entry entry;
	uint32_t size;

	store_enter(st, &key, &entry);
	size = entry.found ? entry.view.size : 0;
	store_leave(&entry);
	if (size == 0 || size > LARGE || what < 3)
		set(st, &key, 3500 + below(below(2) == 0 ? 1000 : 40000));
	else if (what < 4)
		(void)store_delete(st, &key);
	else if (what < 14)
		join(st, &key, what < 6 ? STORE_PREPEND : STORE_APPEND,
		    below(what == 6 ? 20000 : 50));
	else if (what < 19)
		rewrite(st, &key, below(what == 14 ? 200 : 4), below(what == 15 ? 20000 : 2));
	else if (what < 25)
		expire(st, &key, what < 22 ? 0 : 5000000 + below(1000));
	else
		patch(st, &key, 1 + below(what == 25 ? 200 : 4));
}

static void
read_state(unsigned n, unsigned node, uint64_t *state)
{
	for (unsigned i = 0; i < MEMBERS; i++)
		state[i] = seqno_at(&sim, node, member(n, i));
}

static bool
loses_nothing(void)
{
	return (faults & ~(unsigned)(CUTS | OLD_PEERS)) == 0;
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
	if (loses_nothing() && f->waits_for == 0) {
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
evict(unsigned node, struct slice name)
{
	struct store *st = sim.nodes[node].store;
	const struct store_key key = store_key(st, name.ptr, name.len);

	(void)store_unlink_older(st, &key, STORE_SEQNO_MAX, STORE_EVENT_EVICT, STORE_FROM_SELF);
}

/* Each node takes over the keys of the node before it, whose messages it ignores from now on. */
static void
fail_over(void)
{
	for (unsigned i = 0; i < sim.count; i++) {
		for (unsigned l = 0; l < SIM_LINKS; l++)
			if (sim.links[l].up && sim.links[l].side[1].node == i)
				applier_finish(sim.links[l].side[1].session);
		replicate_fence(sim.nodes[i].replicate, sim_ids[(i + sim.count - 1) % sim.count],
		    sim_epoch + 1);
		replicate_set_successor(sim.nodes[i].replicate, sim_epoch + 1);
	}
	sim_move(&sim);
}

static void
fault(void)
{
	struct sim_link *link =
	    &sim.links[below((size_t)sim.count * (sim.count - 1) * SIM_WORKERS)];
	const unsigned node = below(sim.count);

	sim_unsent_extra = below(6) == 0 ? (size_t)2 << 20 : 0;
	/* Two replicas that cannot reach their primary repair each other key by key. */
	if (below(4) == 0 && (!loses_nothing() || faults == 0 || sim.copies == 1))
		replicate_compare(
		    sim.nodes[link->side[0].node].replicate, sim_ids[link->side[1].node]);
	if (!link->up) {
		sim_link_up(&sim, link);
		link->side[0].session->is_before_0_4 = (faults & OLD_PEERS) && below(3) == 0;
	} else if ((faults & CUTS) && below(3) == 0) {
		sim_link_down(&sim, link);
	}
	if (below(3) == 0)
		(void)store_compress_all(sim.nodes[node].store);
	if (faults & EVICTIONS)
		evict(node, member(below(FAMILIES), 0));
	if ((faults & FAILOVERS) && below(10) == 0)
		fail_over();
	if ((faults & RESTARTS) && below(10) == 0) {
		commit_all();
		sim_restart(&sim, node);
		watch_node(node);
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

/* Of all that must be equal on the holders of NAME; 0 without an item. */
static uint64_t
digest_at(unsigned node, struct slice name)
{
	struct store *st = sim.nodes[node].store;
	const struct store_key key = store_key(st, name.ptr, name.len);
	struct store_entry entry;
	uint64_t digest = 0;

	store_enter(st, &key, &entry);
	if (entry.found)
		digest = digest_of(st, &entry.view) + 2 * store_view_seqno(&entry.view) +
		    (entry.view.exptime != 0);
	store_leave(&entry);
	return digest;
}

static void
check_converged(unsigned n)
{
	const unsigned primary = sim_primary(&sim, member(n, 0));

	for (unsigned node = 0; node < sim.count; node++) {
		for (unsigned i = 0; i < MEMBERS; i++) {
			const struct slice name = member(n, i);
			const uint64_t found = digest_at(node, name);

			if (found != 0 || !(faults & EVICTIONS))
				assert_int_equal(found,
				    sim_holds(&sim, name, node) ? digest_at(primary, name) : 0);
		}
		assert_int_equal(stats_of(&sim, primary, node).copies_pending, 0);
	}
	check_wait(&families[n]);
	assert_int_equal(families[n].waits_for, 0);
}

static void
start(void)
{
	version_count = 0;
	memset(families, 0, sizeof(families));
	sim_start(&sim);
	for (unsigned i = 0; i < sim.count; i++)
		watch_node(i);
	assert_true(sim_settle(&sim));
}

static void
run_step(void)
{
	const unsigned node = below(sim.count);
	struct store_pin *pin;

	if (below(50) == 0)
		fault();
	pin = below(4) == 0 ? pin_at(node, member(below(FAMILIES), 0)) : NULL;
	if (below(5) == 0)
		command(below(FAMILIES));
	for (unsigned n = 0; n < 4; n++)
		sim_step(&sim);
	if (pin != NULL)
		store_unpin(sim.nodes[node].store, pin);
}

static void
run_round(void)
{
	start();
	for (unsigned i = 0; i < STEPS; i++) {
		run_step();
		if (loses_nothing() || (sim.durable && !(faults & FAILOVERS)))
			check_history(i % FAMILIES);
	}
	commit_all();
	sim_unsent_extra = 0;
	assert_true(sim_settle(&sim));
	for (unsigned n = 0; n < FAMILIES; n++)
		check_converged(n);
	for (unsigned i = 0; i < sim.count; i++)
		store_check(sim.nodes[i].store);
	sim_stop(&sim);
}

static void
converges(void **state)
{
	const char *rounds = getenv("REPLICATION_ROUNDS");
	struct random_state seed;

	faults = *(unsigned *)*state;
	waits_done = patches_applied = 0;
	random_init(&seed);
	for (unsigned long i = 3 * (rounds != NULL ? strtoul(rounds, NULL, 10) : 1); i > 0; i--) {
		sim = (struct sim){
		    .memory = 64u << 20, .compresses = true, .chance.state = random_next(&seed)};
		sim.durable = faults & DURABLE;
		sim.count = 2 + below(2);
		sim.copies = 1 + below(sim.count - 1);
		sim.backlog = faults & OVERFLOWS ? (size_t)8192 << below(8) : (size_t)8 << 20;
		run_round();
	}
	assert_true(patches_applied > 0 && (!loses_nothing() || waits_done > 30));
}

/* ---------------------------------------------------------------- single cases */

static struct slice name;
static struct store_key key;

static struct store *
enter(unsigned worker)
{
	replicate_worker_enter(sim.nodes[0].workers[worker]);
	return sim.nodes[0].store;
}

/* Node 0 is the primary of a large string, and node 1 its replica. */
static void
start_with_string(bool is_durable)
{
	static char room[NAME_ROOM];

	sim = (struct sim){.count = 2,
	    .copies = 1,
	    .memory = 32u << 20,
	    .backlog = 1u << 20,
	    .durable = is_durable};
	random_init(&sim.chance);
	start();
	name = name_of_primary(&sim, 0, room);
	key = store_key(enter(0), name.ptr, name.len);
	set(enter(0), &key, LARGE);
	assert_true(sim_settle(&sim));
	patches_applied = 0;
}

static void
expect_equal_and_stop(void)
{
	assert_true(sim_settle(&sim));
	assert_int_equal(digest_at(1, name), digest_at(0, name));
	sim_stop(&sim);
}

static void
small_changes_send_no_value(void **state)
{
	(void)state;
	for (int is_durable = 0; is_durable < 2; is_durable++) {
		start_with_string(is_durable);
		patch(enter(0), &key, 3);
		expire(enter(1), &key, 0);
		expire(enter(0), &key, 5000001);
		join(enter(1), &key, STORE_APPEND, 10);
		join(enter(0), &key, STORE_PREPEND, 10);
		rewrite(enter(1), &key, 2, 30000);
		assert_true(sim_settle(&sim));
		assert_int_equal(patches_applied, 5);
		assert_in_range(stats_of(&sim, 0, 1).edit_bytes, 1, 6 * 60);
		expect_equal_and_stop();
	}
}

static void
a_patch_that_overtakes_its_base_leaves_the_older_value(void **state)
{
	uint64_t before;

	(void)state;
	start_with_string(false);
	before = digest_at(1, name);
	/* The log's worker sends the patch before the other worker has had a turn. */
	for (unsigned worker = 0; stats_of(&sim, 1, 0).edits_missed == 0; worker++) {
		assert_true(worker < SIM_WORKERS && sim_settle(&sim));
		before = digest_at(1, name);
		set(enter(1 - worker), &key, LARGE);
		patch(enter(worker), &key, 1);
		sim_time += 2000;
		sim_turn(&sim, 0, worker);
		while (sim_deliver(&sim, &sim.links[worker], 0))
			continue;
	}
	assert_int_equal(digest_at(1, name), before);
	expect_equal_and_stop();
}

static void
an_older_replica_gets_a_copy_for_the_patches_in_the_log(void **state)
{
	(void)state;
	start_with_string(false);
	for (unsigned i = 0; i < SIM_WORKERS; i++)
		sim_link_down(&sim, &sim.links[i]);
	patch(enter(0), &key, 1);
	join(enter(1), &key, STORE_APPEND, 10);
	for (unsigned i = 0; i < SIM_WORKERS; i++) {
		sim_link_up(&sim, &sim.links[i]);
		sim.links[i].side[0].session->is_before_0_4 = true;
	}
	assert_true(sim_settle(&sim));
	assert_in_range(stats_of(&sim, 0, 1).edit_bytes, LARGE, LARGE + 1000);
	patch(enter(0), &key, 1);
	assert_true(sim_settle(&sim));
	assert_int_equal(patches_applied + stats_of(&sim, 1, 0).edits_missed, 0);
	expect_equal_and_stop();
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
	    cmocka_unit_test(small_changes_send_no_value),
	    cmocka_unit_test(a_patch_that_overtakes_its_base_leaves_the_older_value),
	    cmocka_unit_test(an_older_replica_gets_a_copy_for_the_patches_in_the_log),
	    WITH(0),
	    WITH(CUTS),
	    WITH(CUTS | OLD_PEERS),
	    WITH(CUTS | EVICTIONS),
	    WITH(CUTS | OVERFLOWS | RESTARTS),
	    WITH(CUTS | OVERFLOWS | FAILOVERS),
	    WITH(DURABLE | CUTS | OVERFLOWS),
	    WITH(DURABLE | CUTS | FAILOVERS),
	};

	return cmocka_run_group_tests(tests, sim_join, sim_leave);
}
