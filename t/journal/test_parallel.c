/* t/journal/test_parallel.c: a crew loads the same store as one thread, from a journal and from a
 * memory file. It is a plain program, because ThreadSanitizer cannot run Criterion. */
#include <errno.h>
#include <unistd.h>

#include "base/log.h"
#include "server/journal/lanes.h"
#include "slab/crew.h"
#include "slab/flush.h"
#include "slab/subclass.h"
#include "t/journal/rig.h"
#include "t/lib/rounds.h"

#define KEYS    UNLESS_SANITIZED(6000u, 1500u)
#define LISTS   40u /* the first keys */
#define CHANGES UNLESS_SANITIZED(9000u, 2000u)
#define RUNS    UNLESS_SANITIZED(SIZED(3u, 100u), SIZED(1u, 10u)) /* of each case */
#define MEMORY  ((size_t)64 << 20)
#define FULL    ((size_t)UNLESS_SANITIZED(8, 3) << 20)

enum variant {
	PLAIN,
	DURABLE,
	CLUSTERED,
	POOLS,
	FULL_CACHE,
	FULL_DURABLE,
	LOWER_LIMIT,
	LOWER_ITEM_LIMIT,
	DAMAGED,
	UNREADABLE,
	VARIANTS
};

/* All that a start has loaded. */
struct outcome {
	struct rig_item items[KEYS];
	unsigned count;
	bool has_started, is_complete, is_clean;
	uint32_t clock;
	char note[16];
};

static struct rig rig;
static struct random_state chance;
static struct sim_disk crashed;
static uint32_t unreadable_from; /* the offset in each segment; 0 = none */
static uint64_t deferred, serial, exclusions;
static bool runs_out_of_memory;

static uint32_t
below(uint64_t n)
{
	return (uint32_t)random_below(&chance, n);
}

/* ---------------------------------------------------------------- hooks */

bool __real_lanes_defer(struct replay *r, const struct logfile_block *block, uint32_t time);
bool __wrap_lanes_defer(struct replay *r, const struct logfile_block *block, uint32_t time);
void __real_crew_exclude(void);
void __wrap_crew_exclude(void);
void __real_crew_run(struct crew *c, size_t count, crew_task *task, void *context);
void __wrap_crew_run(struct crew *c, size_t count, crew_task *task, void *context);

bool
__wrap_lanes_defer(struct replay *r, const struct logfile_block *block, uint32_t time)
{
	const bool is_deferred = __real_lanes_defer(r, block, time);

	deferred += is_deferred;
	serial += !is_deferred;
	return is_deferred;
}

void
__wrap_crew_exclude(void)
{
	const bool was_sharing = crew_is_sharing();

	__real_crew_exclude();
	if (was_sharing)
		exclusions++;
}

/* The worst that a lane without memory can do to the others: overdraft_make_room moves the clock as
 * far as it may, before they have begun. */
void
__wrap_crew_run(struct crew *c, size_t count, crew_task *task, void *context)
{
	if (runs_out_of_memory && rig.store->overdraft.time > store_clock(rig.store))
		store_clock_set(rig.store, rig.store->overdraft.time);
	__real_crew_run(c, count, task, context);
}

static ssize_t (*read_simulated)(struct journal_disk *, int, char *, size_t, uint64_t);

/* The simulated disk is for one thread. */
static ssize_t
read_locked(struct journal_disk *disk, int fd, char *to, size_t n, uint64_t offset)
{
	static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
	ssize_t result;

	if (unreadable_from != 0 && offset + n > unreadable_from)
		return -EIO;
	(void)pthread_mutex_lock(&mutex);
	result = read_simulated(disk, fd, to, n, offset);
	(void)pthread_mutex_unlock(&mutex);
	return result;
}

/* ---------------------------------------------------------------- writing */

static void
change_key(uint32_t size_most)
{
	const unsigned key = LISTS + below(below(4) == 0 ? 50 : KEYS - LISTS), kind = below(1000);
	struct rig_item item = {.id = 1 + below(1000000), .size = 1 + below(size_most)};

	item.ttl = below(5) == 0 ? 1 + below(90) : 0;
	item.version = below(20) == 0 ? 1 + below(1000) : 0;
	if (kind < 3)
		item.size = 1 + below(100000);
	if (kind < 700)
		rig_set(&rig, key, item);
	else if (kind < 780)
		rig_delete(&rig, key);
	else if (kind < 840)
		rig_touch(&rig, key, below(200));
	else if (kind < 860)
		rig_expire(&rig, key, 1 + below(200));
	else if (kind < 890)
		rig_append(&rig, key, 1 + below(600));
	else
		(void)rig_edit(&rig, below(LISTS), &chance);
}

/* The journal's threads may run while the group is open. */
static void
transact(uint32_t size_most, bool commits)
{
	struct change_group group = {0};
	const unsigned from = below(LISTS + 50);

	(void)change_group_enter(&group);
	for (unsigned n = 1 + below(4); n > 0; n--)
		change_key(size_most);
	if (below(100) == 0)
		(void)rig_move(&rig, from, (from < LISTS ? 0 : LISTS + 50) + (from + 1) % LISTS);
	change_group_leave(NULL);
	if (!commits || below(20) == 0)
		rig_sync(&rig);
	if (!commits)
		(void)change_group_abort(&group);
	change_group_end(&group);
}

static void
disturb(void)
{
	const unsigned kind = below(40);
	char text[8];

	(void)snprintf(text, sizeof(text), "%u", 10 + below(50));
	if (kind == 0 && below(3) == 0)
		store_flush(rig.store, 0);
	else if (kind < 3)
		(void)store_flush_prefix_now(
		    rig.store, 0, slice_of_string(text), STORE_FROM_CLIENT, STORE_SEQNO_MAX);
	else if (kind < 6 && rig.journal != NULL)
		journal_snapshot(rig.journal);
	else if (kind < 20)
		rig_pass(&rig, below(8 * SECOND_US));
	else if (rig.options.clustered)
		(void)journal_note(rig.journal, slice_of_string(text));
}

/* A snapshot advances in single steps, so that its records lie between those of clients. */
static void
write_log(uint32_t size_most)
{
	for (unsigned n = 0; n < CHANGES; n++) {
		if (below(8) == 0)
			transact(size_most, true);
		else
			change_key(size_most);
		if (below(200) == 0)
			disturb();
		if (below(20) == 0) {
			(void)saver_step(rig.journal);
			(void)writer_step(rig.journal);
			(void)syncer_step(rig.journal);
		}
		if (below(1000) == 0)
			rig_sync(&rig);
	}
	if (below(2) == 0)
		transact(size_most, false);
}

/* ---------------------------------------------------------------- comparing */

static void
describe(struct outcome *o)
{
	store_check(rig.store);
	o->clock = store_clock(rig.store);
	for (unsigned key = 0; key < KEYS; key++) {
		o->items[key] = rig_get(&rig, key);
		o->count += o->items[key].id != 0;
	}
}

/* Whether each item of A is in B. */
static bool
is_within(const struct outcome *a, const struct outcome *b)
{
	for (unsigned key = 0; key < KEYS; key++) {
		const struct rig_item *x = &a->items[key], *y = &b->items[key];

		if (x->id != 0 &&
		    (x->id != y->id || x->size != y->size || x->ttl != y->ttl ||
			x->version != y->version || x->marks != y->marks)) {
			log_info("key %u: value %u and %u, TTL %u and %u", key, x->id, y->id,
			    x->ttl, y->ttl);
			return false;
		}
	}
	return true;
}

static bool
is_same(const struct outcome *a, const struct outcome *b)
{
	return a->count == b->count && a->clock == b->clock && is_within(a, b);
}

/* The log that the start leaves must not bring a dropped item back. */
static void
load(struct outcome *o, size_t limit, unsigned threads)
{
	static struct outcome again;

	*o = again = (struct outcome){0};
	sim_disk_fini(&rig.disk);
	sim_disk_copy(&rig.disk, &crashed);
	rig.store_options.memory_limit = limit;
	rig.store_options.load_threads = threads;
	if (!(o->has_started = rig_try_start(&rig)))
		return;
	describe(o);
	o->is_complete = journal_loaded(rig.journal)->complete;
	o->is_clean = journal_loaded(rig.journal)->clean;
	if (rig.journal->note_len > 0)
		memcpy(o->note, rig.journal->note, rig.journal->note_len);
	rig_end(&rig, RIG_STOP);
	if (threads == 1 || unreadable_from != 0)
		return;
	rig.store_options.memory_limit = MEMORY;
	rig.store_options.item_size_max = 0;
	rig_start(&rig);
	describe(&again);
	for (unsigned key = 0; key < KEYS; key++)
		ASSERT(again.items[key].id == 0 || again.items[key].id == o->items[key].id);
	rig_end(&rig, RIG_KILL);
}

static void
begin(enum variant variant)
{
	rig_init(&rig, random_next(&chance));
	read_simulated = rig.disk.calls.read;
	rig.disk.calls.read = read_locked;
	unreadable_from = 0;
	rig.options.buffer_size = 4 << 20;
	rig.options.segment_size = 1 << 20;
	rig.options.clustered = variant == CLUSTERED;
	rig.store_options.memory_limit =
	    variant == FULL_CACHE || variant == FULL_DURABLE ? FULL : MEMORY;
	rig.store_options.threads = 4;
	rig.store_options.subclasses = 1 + below(4);
	rig.store_options.split_pages = 2;
	if (variant == DURABLE || variant == FULL_DURABLE)
		rig_make_durable(&rig);
	if (variant == POOLS)
		rig.pools = "a,prefix=1,max=4m;b,prefix=2,eviction=noeviction";
}

static void
damage(enum variant variant)
{
	struct sim_file *f = sim_disk_nth(&rig.disk, (int)below(2));

	if (variant == DAMAGED && f != NULL && f->size > 0)
		sim_file_flip(f, below(f->size));
	if (variant == UNREADABLE)
		unreadable_from = 900000;
	if (variant == LOWER_ITEM_LIMIT)
		rig.store_options.item_size_max = 1024;
}

/* If a serial load has to evict, a crew may choose other items, but must lose no more. */
static void
compare_journal(enum variant variant)
{
	static struct outcome ample, alone, crew;
	size_t limit;

	begin(variant);
	limit = variant == LOWER_LIMIT ? FULL / 2 : rig.store_options.memory_limit;
	rig_start(&rig);
	write_log(limit < MEMORY ? 5000 : 600);
	rig_end(&rig, (enum rig_end)below(3));
	damage(variant);
	sim_disk_copy(&crashed, &rig.disk);
	load(&ample, MEMORY, 1);
	load(&alone, limit, 1);
	load(&crew, limit, 2 + below(3));
	log_info("variant %d: %u items, %u alone, %u by a crew", variant, ample.count, alone.count,
	    crew.count);
	ASSERT(crew.has_started == alone.has_started && crew.is_clean == alone.is_clean);
	ASSERT(crew.is_complete == alone.is_complete && strcmp(crew.note, alone.note) == 0);
	if (is_same(&alone, &ample))
		ASSERT(is_same(&crew, &alone));
	else
		ASSERT(is_within(&crew, &ample) && crew.count >= alone.count / 10 * 9);
	sim_disk_fini(&crashed);
	rig_fini(&rig);
}

/* The three writes are in three blocks, which the lanes replay together. */
static void
keep_a_touched_item(void)
{
	const uint64_t before = deferred;

	begin(PLAIN);
	rig_start(&rig);
	rig_pass(&rig, SECOND_US);
	rig_set(&rig, 1, (struct rig_item){.id = 1, .size = 10, .ttl = 3});
	rig_sync(&rig);
	rig_pass(&rig, SECOND_US);
	rig_touch(&rig, 1, 1000);
	rig_sync(&rig);
	rig_pass(&rig, 4 * SECOND_US);
	rig_set(&rig, 2, (struct rig_item){.id = 2, .size = 10});
	rig_sync(&rig);
	rig.store_options.load_threads = 2;
	runs_out_of_memory = true;
	rig_restart(&rig, RIG_STOP);
	runs_out_of_memory = false;
	ASSERT(deferred >= before + 3);
	ASSERT(rig_get(&rig, 1).id == 1);
	rig_fini(&rig);
}

/* ---------------------------------------------------------------- memory files */

/* A digest of all queues, with those of the subclasses in a row. */
static uint64_t
eviction_order(void)
{
	const struct store *st = rig.store;
	uint64_t digest = 0;

	for (uint32_t id = 2; id < 2 * (classes_made(st) + 1); id++) {
		const struct slab_class *first = &st->classes[id / 2];

		for (unsigned n = 0; first->first == first && n < subclass_count(st, first); n++) {
			const struct slab_class *c = subclass_at(st, first, n);

			for (uint32_t ref = id % 2 != 0 ? c->main.head : c->small.head; ref != 0;
			     ref = item_at(st, ref)->next)
				digest = digest * 1000003 + ref * 2 + id % 2;
		}
	}
	return digest;
}

static bool
open_file(unsigned threads)
{
	const char *why;

	rig.store_options.load_threads = threads;
	ASSERT(store_new(&rig.store, &rig.store_options, &why) == 0);
	return store_restarted(rig.store, &why);
}

/* Lets the head of a queue skip an item. The checksums will be sound. */
static void
break_queue(void)
{
	const struct store *st = rig.store;

	for (uint32_t id = 1; id <= classes_made(st); id++) {
		if (st->classes[id].small.count >= 3) {
			struct item *it = item_at(st, st->classes[id].small.head);

			it->next = item_at(st, it->next)->next;
			return;
		}
	}
	panic("no queue has three items");
}

static void
compare_file(const char *path, enum variant variant)
{
	static struct outcome before, after;
	uint64_t order;

	begin(variant);
	rig.store_options.memory_file = path;
	(void)open_file(1);
	if (rig.pools != NULL)
		rig_set_pools(&rig, rig.pools);
	for (unsigned n = 0; n < CHANGES; n++)
		change_key(variant == FULL_CACHE ? 5000 : 600);
	before = (struct outcome){0};
	describe(&before);
	order = eviction_order();
	for (unsigned threads = 4; threads > 0; threads--) {
		ASSERT(store_save(rig.store, 0, NULL, 0) == 0);
		store_free(&rig.store);
		rig.store_options.subclasses = threads > 2 ? rig.store_options.subclasses : threads;
		ASSERT(open_file(threads));
		after = (struct outcome){0};
		describe(&after);
		ASSERT(is_same(&after, &before) && (threads <= 2 || eviction_order() == order));
	}
	break_queue();
	ASSERT(store_save(rig.store, 0, NULL, 0) == 0);
	store_free(&rig.store);
	ASSERT(!open_file(4));
	store_free(&rig.store);
	rig_fini(&rig);
}

int
main(void)
{
	char path[64], meta[80];

	(void)alarm(SIZED(300, 3000));
	random_init(&chance);
	(void)snprintf(path, sizeof(path), "./test_parallel.%ld.mem", (long)getpid());
	(void)snprintf(meta, sizeof(meta), "%s.meta.new", path);
	keep_a_touched_item();
	for (unsigned run = 0; run < RUNS; run++) {
		for (enum variant variant = PLAIN; variant < VARIANTS; variant++)
			compare_journal(variant);
		compare_file(path, run % 2 == 0 ? FULL_CACHE : POOLS);
		(void)unlink(path);
		(void)unlink(meta);
	}
	printf("%llu blocks deferred, %llu not, %llu exclusions\n", (unsigned long long)deferred,
	    (unsigned long long)serial, (unsigned long long)exclusions);
	ASSERT(deferred > serial && serial > 0 && exclusions > 0);
	return 0;
}
