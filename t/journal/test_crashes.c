/* t/journal/test_crashes.c: random writes, faults and crashes on a simulated disk.
 *
 * The model keeps every state that each key has had, with the journal's position behind it. After a
 * crash a key may have the last state that was promised to be safe, or any later one. It may also be
 * a miss, unless the run is one in which nothing may be lost. All keys must have their states of
 * one position, and the changes of a group have the position of its end. With --durable
 * nothing may be lost: a start has every key, or is refused because of damage or its limits.
 *
 * By default the seeds are 1 to 1000, or fewer under a sanitizer. RUNS=n tries so many new ones,
 * SEED=n repeats them, and TRACE=1 shows the journal's log. */
#include <criterion/criterion.h>

#include "t/journal/rig.h"
#include "t/lib/rounds.h"

#define KEYS        24u
#define LISTS       3u /* the keys that a run with structures changes */
#define GROUPS      2u /* open at once, with two more keys for each */
#define INTERIM_MAX 8u
#define STATES_MAX  2048u
#define LIVES       3
#define ACTIONS     160 /* in one life */
#define LARGE       8000u

struct state {
	struct rig_item item;
	uint64_t expires; /* in seconds of the disk's clock; 0 = never */
	uint64_t position;
};

enum trouble {
	NO_TROUBLE,
	SLOW_DISK,
	FULL_DISK,
	FLAKY_DISK,
	DEAD_DISK,
	OTHER_LIMITS,
	DAMAGE,
	TROUBLES
};

static struct run {
	struct rig rig;
	uint64_t seed;
	struct random_state chance;
	enum trouble trouble;
	struct state states[KEYS][STATES_MAX];
	unsigned counts[KEYS];
	uint32_t last_id;
	uint64_t last_version;
	uint64_t flushed; /* the position of the last flush */

	struct change_group groups[GROUPS];
	struct change_group *locks[KEYS];
	bool is_deferred[KEYS]; /* for the key's next state */

	/* What open groups have stored so far. A disk fault can leave that without --sync=always. */
	struct state interim[KEYS][INTERIM_MAX];
	unsigned interim_counts[KEYS];

	bool has_structures, has_groups, has_pools, has_large, is_durable;
	bool is_damaged;   /* a load may find the log incomplete */
	bool has_one_past; /* the last load was safe at once */
	bool may_lose;     /* something has happened that may cost items */
	unsigned stepping; /* a bit for each step function that is on the stack */

	/* What --sync promises without a request: the position of a second ago, and of just now. */
	struct {
		uint64_t at, position;
	} rounds[ACTIONS];
	unsigned round_count;
	uint64_t second_old, written;
} run;

static struct {
	uint64_t crashes, in_recovery, hits, snapshots, failures, skipped, dropped, open_groups,
	    provisional, purges;
} seen;

static uint64_t
below(uint64_t n)
{
	return random_below(&run.chance, n);
}

static uint64_t
seconds(void)
{
	return run.rig.disk.now_us / SECOND_US;
}

static bool
is_strict(void)
{
	return run.rig.options.sync == JOURNAL_SYNC_ALWAYS || run.is_durable;
}

/* ---------------------------------------------------------------- the model */

static struct state
state_of(struct rig_item item, uint64_t position)
{
	return (struct state){item, item.ttl != 0 ? seconds() + item.ttl : 0, position};
}

static void
add_state(unsigned key, struct rig_item item, uint64_t position)
{
	ASSERT(run.counts[key] < STATES_MAX);
	run.states[key][run.counts[key]++] = state_of(item, position);
}

/* Returns the last state of KEY up to POSITION. */
static unsigned
state_at(unsigned key, uint64_t position)
{
	unsigned i = 0;

	while (i + 1 < run.counts[key] && run.states[key][i + 1].position <= position)
		i++;
	return i;
}

/* Drops the states that were replaced up to POSITION. */
static void
promise(uint64_t position)
{
	for (unsigned key = 0; key < KEYS; key++) {
		const unsigned first = state_at(key, position);

		run.counts[key] -= first;
		memmove(run.states[key], run.states[key] + first,
		    run.counts[key] * sizeof(struct state));
	}
}

/* It comes after the journal's observer. */
static void
observe(void *context, const struct store_mutation *m)
{
	const uint64_t position = journal_position(run.rig.journal);

	(void)context;
	if (m->event == STORE_EVENT_FLUSH)
		run.flushed = position;
	for (unsigned key = 0; key < KEYS; key++) {
		struct rig_key k;

		if (m->event == STORE_EVENT_FLUSH ||
		    (m->event == STORE_EVENT_EVICT &&
			rig_key(&run.rig, &k, key)->hash == m->key->hash))
			add_state(key, (struct rig_item){0}, position);
	}
}

/* Each start after a crash takes a second off the TTLs. */
#define TTL_SLACK (2u * LIVES)

static bool
matches(const struct state *s, struct rig_item found)
{
	const uint64_t expires = found.ttl != 0 ? seconds() + found.ttl : 0;

	if (found.id == 0)
		return s->item.id == 0 || (s->expires != 0 && s->expires <= seconds() + TTL_SLACK);
	return s->item.id == found.id && s->item.size == found.size &&
	    s->item.marks == found.marks && s->item.version == found.version &&
	    (expires == 0) == (s->expires == 0) && expires <= s->expires &&
	    expires + TTL_SLACK >= s->expires;
}

/* A large value that was on its way to the disk leaves a miss. */
static bool
may_miss(unsigned key, unsigned first)
{
	/* The keys that change_pools can leave out. A tree may be renamed to any key. */
	if (run.has_pools && (key == 1 || key == 2 || key >= 10 || run.has_groups))
		return true;
	if (run.is_durable)
		return false;
	for (unsigned i = first + is_strict(); i < run.counts[key]; i++)
		if (run.states[key][i].item.is_deferred)
			return true;
	return run.may_lose;
}

static void
check_key(unsigned key, struct rig_item found, uint64_t promised)
{
	const unsigned first = state_at(key, promised);
	bool allowed = found.id == 0 && may_miss(key, first);

	for (unsigned i = first; i < run.counts[key]; i++)
		allowed |= matches(&run.states[key][i], found);
	for (unsigned i = 0; !allowed && i < run.counts[key]; i++)
		printf("value %u of %u bytes until second %" PRIu64 ", at position %" PRIu64 "\n",
		    run.states[key][i].item.id, run.states[key][i].item.size,
		    run.states[key][i].expires, run.states[key][i].position);
	if (!allowed)
		cr_assert_fail(
		    "SEED=%" PRIu64
		    " RUNS=1: key %u is %s: it has value %u, but %u was safe (trouble %d, sync %d)",
		    run.seed, key, found.id != 0 ? "stale" : "lost", found.id,
		    run.states[key][first].item.id, (int)run.trouble, (int)run.rig.options.sync);
	seen.hits += found.id != 0;
}

/* A flush is in the heads of blocks, so it can take effect ahead of its position. */
static bool
is_state_at(const struct rig_item *found, uint64_t position, uint64_t promised)
{
	for (unsigned key = 0; key < KEYS; key++)
		if (!matches(&run.states[key][state_at(key, position)], found[key]) &&
		    (found[key].id != 0 ||
			(position >= run.flushed && !may_miss(key, state_at(key, promised)))))
			return false;
	return true;
}

static void
check_whole(const struct rig_item *found, uint64_t promised)
{
	for (unsigned key = 0; key < KEYS; key++)
		for (unsigned i = 0; i < run.counts[key]; i++)
			if (is_state_at(found, run.states[key][i].position, promised))
				return;
	cr_assert_fail("SEED=%" PRIu64
		       " RUNS=1: the keys never had these values together (trouble %d, sync %d)",
	    run.seed, (int)run.trouble, (int)run.rig.options.sync);
}

/* What was loaded is safe at once, unless the journal could not begin. */
static void
check_load(uint64_t promised)
{
	const bool is_safe = !run.rig.journal->broken;
	struct rig_item found[KEYS];

	for (unsigned key = 0; key < KEYS; key++) {
		found[key] = rig_get(&run.rig, key);
		check_key(key, found[key], promised);
	}
	if (run.has_one_past && (is_strict() || !run.may_lose))
		check_whole(found, promised);
	run.has_one_past = is_safe;
	run.flushed = 0;
	for (unsigned key = 0; key < KEYS; key++) {
		run.is_deferred[key] = false;
		for (unsigned i = 0; i < run.counts[key]; i++)
			run.states[key][i].position = 1;
		if (is_safe)
			run.counts[key] = 0;
		add_state(key, found[key], 1);
	}
	if (run.trouble == NO_TROUBLE)
		cr_assert_geq(store_seqno(run.rig.store), run.last_version,
		    "SEED=%" PRIu64 ": a CAS token may repeat", run.seed);
}

/* ---------------------------------------------------------------- clients */

static struct rig_item
random_item(void)
{
	const uint64_t kind = below(20);

	return (struct rig_item){
	    .id = ++run.last_id,
	    .size = (uint32_t)(kind == 0 ? LARGE + below(20000)
		    : kind < 7           ? 2000 + below(5000)
		    : kind < 13          ? 100
					 : below(300)),
	    .ttl = below(4) == 0 ? 1 + (uint32_t)below(20) : 0,
	    .version = below(16) == 0 ? 1 + below(50) : 0,
	    .marks = below(8) == 0 ? (uint8_t)below(8) : 0,
	};
}

static void
invalidate(unsigned key)
{
	struct store_entry entry;
	struct rig_key k;

	store_enter(run.rig.store, rig_key(&run.rig, &k, key), &entry);
	if (entry.found && entry.view.type == STORE_STRING)
		store_entry_mark(&entry, STORE_STALE, STORE_WON, STORE_VERSION_NEXT);
	store_leave(&entry);
}

static void
change_large(unsigned key, uint64_t kind)
{
	struct rig_item item = random_item();

	item.size = LARGE + (uint32_t)below(35000);
	if (kind < 5)
		rig_set(&run.rig, key, item);
	else if (kind < 8)
		rig_append(&run.rig, key, (uint32_t)below(3000));
	else
		rig_expire(&run.rig, key, 1000 + (uint32_t)below(1000));
}

static void
change(unsigned key)
{
	const uint64_t kind = below(20);
	struct rig_key k;

	if (run.has_structures && below(run.has_groups ? 3 : 8) > 0)
		run.is_deferred[key] |= rig_edit(&run.rig, key, &run.chance);
	else if (run.has_large && kind < 11)
		change_large(key, kind);
	else if (kind < 13)
		rig_set(&run.rig, key, random_item());
	else if (kind < 16)
		rig_delete(&run.rig, key);
	else if (kind < 18)
		rig_touch(&run.rig, key, (uint32_t)below(30));
	else if (kind < 19)
		invalidate(key);
	else
		(void)store_unlink_older(run.rig.store, rig_key(&run.rig, &k, key), STORE_SEQNO_MAX,
		    STORE_EVENT_EVICT, STORE_FROM_SELF);
	run.last_version = store_seqno(run.rig.store);
}

/* With --sync=always, a large value can leave a miss only in place of a miss. */
static void
unlock(unsigned key)
{
	const uint64_t position = journal_position(run.rig.journal);
	struct rig_item now = rig_get(&run.rig, key);

	now.is_deferred = is_strict() ? now.size >= LARGE && run.locks[key] == NULL &&
		matches(&run.states[key][run.counts[key] - 1], (struct rig_item){0})
				      : now.size >= LARGE || run.is_deferred[key];
	for (unsigned i = 0; i < run.interim_counts[key] && !is_strict(); i++) {
		add_state(key, run.interim[key][i].item, position);
		run.states[key][run.counts[key] - 1].expires = run.interim[key][i].expires;
	}
	add_state(key, now, position);
	run.interim_counts[key] = 0;
	run.locks[key] = NULL;
}

static void
end_group(struct change_group *group)
{
	change_group_end(group);
	for (unsigned key = 0; key < KEYS; key++)
		if (run.locks[key] == group)
			unlock(key);
}

static unsigned
random_key(void)
{
	return (unsigned)below(run.has_groups         ? LISTS + 2 * GROUPS
		: run.has_structures || run.has_large ? LISTS
						      : KEYS);
}

static void
continue_group(struct change_group *group, unsigned key)
{
	struct change_group *outer = change_group_enter(group);
	const unsigned to = random_key();

	run.locks[key] = group;
	if (run.locks[to] == NULL && below(2) == 0 && rig_move(&run.rig, key, to)) {
		run.locks[to] = group;
		run.is_deferred[to] |= run.is_deferred[key];
		key = to;
	} else {
		change(key);
	}
	change_group_leave(outer);
	run.interim[key][run.interim_counts[key]++] = state_of(rig_get(&run.rig, key), 0);
	if (below(3) == 0 || run.interim_counts[key] == INTERIM_MAX)
		end_group(group);
}

static void
change_key(void)
{
	const unsigned key = random_key();

	if (run.locks[key] != NULL) {
		continue_group(run.locks[key], key);
	} else if (run.has_groups && below(4) > 0) {
		continue_group(&run.groups[below(GROUPS)], key);
	} else {
		change(key);
		unlock(key);
	}
}

/* ---------------------------------------------------------------- threads */

static void
step_one(void)
{
	static bool (*const steps[])(struct journal *) = {writer_step, syncer_step, saver_step};
	const unsigned which = (unsigned)below(3);

	if (run.stepping & 1u << which)
		return;
	run.stepping |= 1u << which;
	(void)steps[which](run.rig.journal);
	run.stepping &= ~(1u << which);
}

/* While one thread is in a system call, the others go on. */
static void
meanwhile(void *context)
{
	const struct journal *j = run.rig.journal;

	(void)context;
	run.may_lose |= !is_strict() &&
	    (run.trouble == FULL_DISK ||
		(j != NULL && (j->broken || j->has_holes || j->filling_holes)));
	while (run.stepping != 0 && below(3) == 0) {
		if (below(2) == 0)
			change_key();
		else
			step_one();
	}
}

/* The threads keep up, as they do on a disk that works. */
static void
let_time_pass(void)
{
	const struct sim_disk *disk = &run.rig.disk;

	rig_run(&run.rig);
	run.rounds[run.round_count].at = disk->now_us;
	run.rounds[run.round_count++].position = journal_position(run.rig.journal);
	rig_pass(&run.rig, below(700000));
	rig_run(&run.rig);
	if (disk->dead || run.rig.journal->writer.is_provisional || run.trouble != NO_TROUBLE ||
	    rig_stats(&run.rig).errors > 0)
		return;
	run.written = journal_position(run.rig.journal);
	for (unsigned i = 0; i < run.round_count && run.rounds[i].at + SECOND_US <= disk->now_us;
	     i++)
		if (run.rig.options.sync != JOURNAL_SYNC_NEVER)
			run.second_old = run.rounds[i].position;
}

static void
toggle_trouble(void)
{
	struct sim_disk *disk = &run.rig.disk;

	if (run.trouble == SLOW_DISK) {
		for (uint64_t i = below(120); i > 0; i--)
			change_key();
	} else if (run.trouble == FULL_DISK) {
		disk->capacity = below(3) == 0 ? 0 : 1 + below(150000);
	} else if (run.trouble == FLAKY_DISK || run.trouble == DEAD_DISK) {
		disk->failing = disk->failing != 0 ? 0 : 1 + (unsigned)below(SIM_ALL_CHANGES);
		disk->fail_one_in = run.trouble == FLAKY_DISK ? 5 : 0;
	}
}

static void
flush(void)
{
	const uint32_t delay = run.is_durable || below(2) == 0 ? 0 : 1 + (uint32_t)below(3);

	/* The model does not follow a flush that comes due between two processes. */
	run.may_lose |= delay > 0;
	store_flush(run.rig.store, delay > 0 ? store_clock(run.rig.store) + delay : 0);
}

static void
change_pools(void)
{
	static const char *const tables[] = {"", "a,prefix=1", "a,prefix=1,journal=no",
	    "a,prefix=2,journal=no", "a,prefix=1,journal=no;b,prefix=11;c,prefix=2,journal=no"};

	seen.purges += run.rig.journal->omissions.purged != 0;
	rig_set_pools(&run.rig, tables[below(5)]);
}

static void
act(void)
{
	const uint64_t kind = below(400);

	if (run.has_pools && below(30) == 0)
		change_pools();
	if (kind == 0)
		store_use_high_databases(run.rig.store); /* the log changes its format */
	if (kind < 150)
		change_key();
	else if (kind < 330)
		for (int i = 0; i < 3; i++)
			step_one();
	else if (kind < 355)
		let_time_pass();
	else if (kind < 385)
		journal_hurry(run.rig.journal);
	else if (kind < 391)
		journal_snapshot(run.rig.journal);
	else if (kind < 399)
		toggle_trouble();
	else
		flush();
}

/* ---------------------------------------------------------------- lives */

static void
count(struct journal_stats stats)
{
	seen.snapshots += stats.snapshots;
	seen.skipped += stats.skipped_values;
	seen.dropped += stats.dropped_segments;
	seen.failures += run.rig.disk.dead ? 0 : stats.resets;
}

/* Returns the position up to which the process had written everything. */
static uint64_t
live(void)
{
	struct rig *r = &run.rig;

	run.round_count = 0;
	run.second_old = run.written = 0;
	store_observe(r->store, observe, NULL);
	for (int i = 0; i < ACTIONS && !r->disk.dead; i++) {
		act();
		promise(journal_synced(r->journal));
	}
	seen.open_groups += r->journal->writer.unfinished.groups.count;
	seen.provisional += r->journal->writer.is_provisional;
	/* Only an orderly stop will write these ends. */
	for (unsigned i = 0; i < GROUPS; i++)
		end_group(&run.groups[i]);
	count(rig_stats(r));
	promise(run.second_old);
	return run.written;
}

/* The last block of an orderly stop vouches for all others. */
static void
damage(void)
{
	struct sim_disk *disk = &run.rig.disk;
	struct sim_file *f = sim_disk_nth(disk, -1 - (int)below(4));

	run.may_lose = run.is_damaged = true;
	if (f != NULL && (run.is_durable || f != sim_disk_nth(disk, -1)) && below(3) == 0)
		sim_file_delete(f);
	else if (f != NULL && f->size > 0)
		sim_file_flip(
		    f, below(below(4) == 0 && f->size > LOGFILE_HEAD ? LOGFILE_HEAD : f->size));
}

/* Returns the position that the way of ending promises, beyond journal_synced. */
static uint64_t
end_life(uint64_t written)
{
	struct rig *r = &run.rig;
	const enum rig_end how =
	    r->disk.dead ? (below(3) == 0 ? RIG_KILL : RIG_POWER_LOSS) : (enum rig_end)below(3);

	if (run.trouble == DAMAGE && !r->disk.dead) {
		r->disk.crash_at = 0;
		rig_end(r, RIG_STOP);
		promise(UINT64_MAX);
		damage();
		return 0;
	}
	seen.crashes += how != RIG_STOP;
	run.may_lose |=
	    how == RIG_STOP && !is_strict() && (run.trouble != NO_TROUBLE || r->disk.crash_at != 0);
	if (how == RIG_STOP && r->disk.crash_at == 0 && r->disk.failing == 0 &&
	    r->disk.capacity == 0 && !r->journal->broken)
		written = UINT64_MAX;
	rig_end(r, how);
	return how == RIG_POWER_LOSS ? 0 : written;
}

static void
choose_limits(void)
{
	struct store_options *o = &run.rig.store_options;

	if (run.trouble != OTHER_LIMITS)
		return;
	o->item_size_max = below(2) == 0 ? 1024 + below(12000) : 0;
	o->memory_limit = below(2) == 0 ? 1 << 20 : 4 << 20;
	run.may_lose = true;
}

/* Starts a process that dies in call CRASH_AT. Returns false if that is before it serves. */
static bool
start(uint64_t crash_at, uint64_t promised)
{
	struct rig *r = &run.rig;

	rig_pass(r, below(4) == 0 ? below(10 * SECOND_US) : below(SECOND_US));
	choose_limits();
	r->disk.crash_at = crash_at;
	if (!rig_try_start(r) && !r->disk.dead && run.trouble == OTHER_LIMITS) {
		r->store_options.item_size_max = 0;
		r->store_options.memory_limit = 4 << 20;
		(void)rig_try_start(r);
	}
	if (r->store == NULL && !r->disk.dead) {
		cr_assert(run.is_damaged, "SEED=%" PRIu64 " RUNS=1: refused (trouble %d)", run.seed,
		    (int)run.trouble);
		return false;
	}
	if (r->disk.dead) {
		seen.in_recovery++;
		rig_end(r, below(2) == 0 ? RIG_KILL : RIG_POWER_LOSS);
		return false;
	}
	ASSERT(!run.is_durable || r->journal->loaded.complete || !r->journal->loaded.found);
	check_load(promised);
	run.may_lose = store_flush_due(r->store) != 0 || (run.may_lose && r->journal->broken) ||
	    r->options.scope == JOURNAL_KEYS ||
	    (!is_strict() && (run.trouble == FULL_DISK || r->journal->broken));
	return true;
}

static void
begin_run(uint64_t seed)
{
	struct journal_options *o = &run.rig.options;

	run.seed = run.chance.state = seed;
	rig_init(&run.rig, random_next(&run.chance));
	o->retain_seconds = seed % 3 == 0 ? 5 : 0;
	run.rig.disk.meanwhile = meanwhile;
	o->sync = below(2) == 0                ? JOURNAL_SYNC_ALWAYS
	    : below(4) == 0 && !run.is_durable ? JOURNAL_SYNC_NEVER
					       : JOURNAL_SYNC_SECOND;
	if (run.is_durable)
		rig_make_durable(&run.rig);
	o->scope = !is_strict() && below(6) == 0 ? JOURNAL_KEYS : JOURNAL_ALL;
	run.trouble = below(4) == 0 ? NO_TROUBLE : (enum trouble)below(TROUBLES);
	run.last_id = 0;
	run.last_version = 0;
	run.may_lose = run.has_one_past = run.is_damaged = false;
	for (unsigned key = 0; key < KEYS; key++) {
		run.counts[key] = 0;
		add_state(key, (struct rig_item){0}, 0);
	}
}

/* The second process dies in call CRASH_AT, or at random if that is 0. Returns whether it did. */
static bool
play(uint64_t seed, uint64_t crash_at)
{
	uint64_t promised = 0;
	bool crashed = false;

	begin_run(seed);
	for (int life = 0; life < LIVES; life++) {
		const uint64_t chosen = below(4) == 0 ? 0 : 1 + below(below(3) == 0 ? 60 : 250);
		const bool is_aimed = crash_at != 0 && life == 1;

		if (start(is_aimed ? crash_at : chosen, promised)) {
			promised = live();
			crashed |= is_aimed && run.rig.disk.dead;
			promised = end_life(promised);
		} else {
			crashed |= is_aimed;
			promised = 0;
		}
	}
	(void)start(0, promised);
	rig_fini(&run.rig);
	return crashed;
}

static uint64_t
run_count(void)
{
	return getenv("RUNS") != NULL ? strtoull(getenv("RUNS"), NULL, 10)
				      : UNLESS_SANITIZED(SIZED(200, 1000), SIZED(20, 200));
}

static uint64_t
first_seed(void)
{
	struct random_state seed = {1};

	if (getenv("RUNS") != NULL || getenv("SEED") != NULL)
		random_init(&seed);
	return seed.state;
}

Test(crashes, never_bring_back_a_stale_value)
{
	const uint64_t runs = run_count();
	const uint64_t first = first_seed();

	for (uint64_t i = 0; i < runs; i++)
		(void)play(first + i, 0);
	printf("%" PRIu64 " crashes, %" PRIu64 " more in recovery, %" PRIu64
	       " items loaded, %" PRIu64 " snapshots, %" PRIu64 " failures, %" PRIu64
	       " values skipped, %" PRIu64 " segments dropped\n",
	    seen.crashes, seen.in_recovery, seen.hits, seen.snapshots, seen.failures, seen.skipped,
	    seen.dropped);
	if (runs >= 1000)
		cr_assert(seen.in_recovery > 0 && seen.hits > 0 && seen.snapshots > 0 &&
		    seen.failures > 0 && seen.skipped > 0 && seen.dropped > 0);
}

Test(crashes, leave_no_structure_stale_or_partial)
{
	const uint64_t first = first_seed();

	run.has_structures = true;
	for (uint64_t i = 0; i < (run_count() + 3) / 4; i++)
		(void)play(first + i, 0);
	cr_assert(run_count() < 1000 || (seen.hits > 0 && seen.snapshots > 0 && seen.failures > 0));
}

Test(crashes, leave_no_part_of_a_group)
{
	const uint64_t first = first_seed();

	run.has_structures = run.has_groups = true;
	for (uint64_t i = 0; i < (run_count() + 3) / 4; i++)
		(void)play(first + i, 0);
	cr_assert(run_count() < 1000 ||
	    (seen.open_groups > 0 && seen.provisional > 0 && seen.snapshots > 0));
}

Test(crashes, lose_no_large_string)
{
	const uint64_t first = first_seed();

	run.has_large = true;
	for (uint64_t i = 0; i < (run_count() + 7) / 8; i++) {
		run.has_groups = (first + i) % 2;
		(void)play(first + i, 0);
	}
}

Test(crashes, leave_nothing_stale_when_pools_change)
{
	const uint64_t first = first_seed();

	run.has_pools = true;
	for (uint64_t i = 0; i < (run_count() + 7) / 8; i++) {
		run.has_structures = (first + i) % 3 > 0;
		run.has_groups = (first + i) % 3 > 1;
		(void)play(first + i, 0);
	}
	cr_assert(run_count() < 1000 || (seen.purges > 0 && seen.hits > 0));
}

Test(crashes, lose_nothing_with_durable)
{
	const uint64_t first = first_seed();

	run.is_durable = true;
	for (uint64_t seed = first; seed - first < (run_count() + 2) / 3; seed++) {
		run.has_groups = seed % 2;
		run.has_structures = seed % 3 == 1;
		run.has_large = seed % 3 == 2;
		run.has_pools = seed % 11 == 0;
		(void)play(seed, 0);
	}
}

Test(crashes, at_every_call)
{
	const uint64_t first = first_seed();

	for (uint64_t i = 0; i < (run_count() + 999) / 1000; i++)
		for (uint64_t call = 1; play(first + i, call); call++)
			;
}
