/* t/journal/rig.c: see rig.h. */
#include "t/journal/rig.h"

#include <xxhash.h>

#include "base/log.h"
#include "slab/strings/string_move.h"

#define SHIFTS 4096u

/* The value with an id begins at that offset of these bytes. */
static char pattern[RIG_VALUE_MAX + SHIFTS];

static const char *
value_of(uint32_t id)
{
	return pattern + id % SHIFTS;
}

static void
fill_pattern(void)
{
	struct random_state chance = {1};

	for (size_t i = 0; i < sizeof(pattern); i++)
		pattern[i] = (char)(random_next(&chance) | 1);
}

void
rig_init(struct rig *r, uint64_t seed)
{
	log_set_level(getenv("TRACE") != NULL ? LOG_LEVEL_DEBUG : LOG_LEVEL_ERROR);
	if (pattern[0] == 0)
		fill_pattern();
	store_thread_join();
	sim_disk_init(&r->disk, seed);
	r->options = (struct journal_options){.directory = "sim",
	    .buffer_size = 128 << 10,
	    .segment_size = 16 << 10,
	    .disk = &r->disk.calls};
	r->store_options = (struct store_options){
	    .memory_limit = 4 << 20, .index_power = 6, .threads = 1, .hash_seed = seed};
	r->pools = NULL;
	r->store = NULL;
	r->journal = NULL;
}

void
rig_fini(struct rig *r)
{
	if (r->store != NULL)
		rig_end(r, RIG_KILL);
	sim_disk_fini(&r->disk);
	store_thread_leave();
}

void
rig_set_pools(struct rig *r, const char *text)
{
	char error[QUOTA_ERROR_SIZE];
	struct quota_table table;

	ASSERT(quota_table_parse(&table, slice_of_string(text), error));
	ASSERT(quota_install(r->store, &table));
}

void
rig_make_durable(struct rig *r)
{
	r->options.durable = r->store_options.keeps_strays = true;
	r->store_options.eviction = STORE_EVICT_NONE;
	sim_disk_allow_marker(&r->disk);
}

bool
rig_try_start(struct rig *r)
{
	char error[JOURNAL_ERROR_MAX];
	const char *why;

	r->store_options.hash_seed++;
	r->store_options.memory_max = 2 * r->store_options.memory_limit;
	if ((r->journal = journal_open(&r->options, error)) == NULL)
		panic("%s", error);
	ASSERT(store_new(&r->store, &r->store_options, &why) == 0);
	if (r->pools != NULL)
		rig_set_pools(r, r->pools);
	if (journal_load(r->journal, r->store, NULL, NULL) == 0)
		return true;
	ASSERT(r->options.durable);
	log_info("refused: %s", journal_refusal(r->journal));
	journal_close(&r->journal);
	store_free(&r->store);
	return false;
}

void
rig_start(struct rig *r)
{
	ASSERT(rig_try_start(r));
}

void
rig_end(struct rig *r, enum rig_end how)
{
	r->disk.dead |= how != RIG_STOP;
	journal_close(&r->journal);
	store_free(&r->store);
	sim_disk_restart(&r->disk, how == RIG_POWER_LOSS);
}

void
rig_restart(struct rig *r, enum rig_end how)
{
	rig_end(r, how);
	rig_start(r);
}

void
rig_run(struct rig *r)
{
	unsigned rounds = 0;

	for (bool worked = true; worked;) {
		ASSERT(rounds++ < 1000000);
		worked = saver_step(r->journal);
		worked |= writer_step(r->journal);
		worked |= syncer_step(r->journal);
	}
}

void
rig_sync(struct rig *r)
{
	rig_run(r);
	journal_hurry(r->journal);
	rig_run(r);
}

void
rig_pass(struct rig *r, uint64_t microseconds)
{
	const uint64_t before = r->disk.now_us / SECOND_US;

	r->disk.now_us += microseconds;
	if (r->store != NULL)
		store_clock_set(r->store,
		    store_clock(r->store) + (uint32_t)(r->disk.now_us / SECOND_US - before));
}

/* ---------------------------------------------------------------- items */

const struct store_key *
rig_key(const struct rig *r, struct rig_key *k, unsigned number)
{
	k->key =
	    store_key(r->store, k->name, (size_t)snprintf(k->name, sizeof(k->name), "%u", number));
	return &k->key;
}

static uint32_t
exptime_of(const struct rig *r, uint32_t ttl)
{
	return ttl != 0 ? store_clock(r->store) + ttl : 0;
}

void
rig_set(struct rig *r, unsigned key, struct rig_item item)
{
	const struct store_head head = {.flags = item.id,
	    .exptime = exptime_of(r, item.ttl),
	    .size = item.size,
	    .versioned = item.version != 0,
	    .tagged = item.marks & STORE_TAGGED};
	const struct store_put put = {
	    .version = item.version, .marks = item.marks & (uint8_t)~STORE_TAGGED};
	struct store_pending pending;
	struct rig_key k;
	uint64_t version;

	ASSERT(item.id > 0 && item.size <= RIG_VALUE_MAX);
	if (store_offer(r->store, &pending, rig_key(r, &k, key), &head, value_of(item.id)) !=
		STORE_OK ||
	    store_put(r->store, &k.key, &pending, &put, &version) != STORE_OK)
		rig_delete(r, key);
}

void
rig_delete(struct rig *r, unsigned key)
{
	struct rig_key k;

	(void)store_delete(r->store, rig_key(r, &k, key));
}

void
rig_touch(struct rig *r, unsigned key, uint32_t ttl)
{
	struct store_entry entry;
	struct rig_key k;

	store_enter(r->store, rig_key(r, &k, key), &entry);
	if (entry.found)
		store_entry_touch(&entry, exptime_of(r, ttl));
	store_leave(&entry);
}

void
rig_append(struct rig *r, unsigned key, uint32_t bytes)
{
	const struct rig_item old = rig_get(r, key);
	struct store_pending pending;
	struct rig_key k;
	uint64_t version;

	if (old.size + bytes <= RIG_VALUE_MAX &&
	    store_offer(r->store, &pending, rig_key(r, &k, key),
		&(struct store_head){.size = bytes}, value_of(old.id) + old.size) == STORE_OK)
		(void)store_put(r->store, &k.key, &pending,
		    &(struct store_put){.mode = STORE_APPEND}, &version);
}

void
rig_expire(struct rig *r, unsigned key, uint32_t ttl)
{
	const uint64_t at = exptime_of(r, ttl) * UINT64_C(1000);
	struct store_entry entry;
	uint64_t seqno = 0;
	struct rig_key k;

	store_enter(r->store, rig_key(r, &k, key), &entry);
	if (store_entry_has_string(&entry) && !store_entry_expire(&entry, at))
		seqno = store_view_seqno(&entry.view);
	store_leave(&entry);
	if (seqno != 0)
		(void)store_expire(r->store, &k.key, seqno, at);
}

/* ---------------------------------------------------------------- structures */

static void
edit_once(struct structure *s, struct random_state *chance, uint64_t most)
{
	const uint32_t rank = (uint32_t)random_below(chance, s->count + 1);
	const char *bytes = value_of((uint32_t)random_next(chance));
	const struct slice value = slice_of(bytes, random_below(chance, most));
	const uint64_t kind = rank < s->count ? random_below(chance, 6) : 2;

	if (kind == 0)
		structure_remove(s, rank, rank + 1 < s->count ? 2 : 1);
	else if (kind == 1)
		structure_set_value(s, rank, value);
	else
		structure_insert(s, rank, SLICE_LITERAL(""), slice_of(bytes, 3), value);
}

void
rig_link_list(struct rig *r, unsigned key, bool is_tree, struct random_state *chance)
{
	struct rig_key k;
	struct structure *s = structure_draft_new(
	    r->store, rig_key(r, &k, key), SLICE_LITERAL(""), STORE_LIST, is_tree);

	for (int i = 0; i < 30; i++)
		edit_once(s, chance, is_tree ? 5000 : 50);
	(void)structure_draft_link(s, NULL, NULL);
	structure_draft_free(&s);
}

static bool
move_tree(struct rig *r, const struct store_key *from, uint64_t seqno, const struct store_key *to)
{
	struct structure *s =
	    structure_draft_new(r->store, to, SLICE_LITERAL(""), STORE_LIST, true);
	const bool moved = !structure_has_failed(s) && structure_draft_take(s, from, seqno);

	if (moved)
		(void)structure_draft_link(s, NULL, NULL);
	structure_draft_free(&s);
	return moved;
}

static bool
move_string(
    struct rig *r, const struct store_key *from, struct rig_item item, const struct store_key *to)
{
	const struct store_head head = {.flags = item.id, .size = item.size};
	struct store_pending pending;
	uint64_t version;

	if (store_alloc(r->store, &pending, to, &head) != STORE_OK ||
	    string_move(r->store, from, item.version, STORE_FROM_CLIENT, &pending) != STORE_OK)
		return false;
	(void)store_put(r->store, to, &pending, &(struct store_put){.any_type = true}, &version);
	return true;
}

bool
rig_move(struct rig *r, unsigned from, unsigned to)
{
	const struct rig_item item = rig_get(r, from);
	struct rig_key source, target;
	bool moved;

	change_group_begin_move(rig_key(r, &source, from), item.version);
	if (item.size > 0)
		moved = move_string(r, &source.key, item, rig_key(r, &target, to));
	else
		moved = move_tree(r, &source.key, item.version, rig_key(r, &target, to));
	change_group_end_move();
	return moved;
}

bool
rig_edit(struct rig *r, unsigned key, struct random_state *chance)
{
	const uint64_t kind = random_below(chance, 16);
	unsigned how = STRUCTURE_WRITE;
	enum structure_result result;
	struct structure s;
	struct rig_key k;

	if (kind == 0) {
		const bool is_tree = random_below(chance, 3) > 0;

		rig_link_list(r, key, is_tree, chance);
		return is_tree;
	}
	structure_init(&s, r->store, rig_key(r, &k, key), SLICE_LITERAL(""), STORE_LIST);
	do {
		if ((result = structure_open(&s, how)) == STRUCTURE_OK) {
			edit_once(&s, chance, kind < 3 ? 30000 : 300);
			edit_once(&s, chance, 30);
			result = structure_close(&s);
		} else {
			how |= STRUCTURE_REPLACE;
		}
	} while (result == STRUCTURE_AGAIN || result == STRUCTURE_WRONG_TYPE);
	structure_fini(&s);
	return false;
}

static uint32_t
digest_of(struct rig *r, const struct store_key *key)
{
	struct buffer entries = {0};
	struct structure s;
	uint64_t digest;

	structure_init(&s, r->store, key, SLICE_LITERAL(""), STORE_STRING);
	ASSERT(structure_open(&s, 0) == STRUCTURE_OK);
	(void)structure_export(&s, 0, SIZE_MAX, &entries);
	digest = XXH3_64bits_withSeed(entries.data, entries.len, 2u * s.type + s.is_tree);
	structure_cancel(&s);
	structure_fini(&s);
	buffer_fini(&entries);
	return (uint32_t)digest | 1;
}

/* ---------------------------------------------------------------- reading */

static void
check_pinned(struct store *st, struct store_pin *pin, const struct rig_item *item)
{
	const char *expected = value_of(item->id), *data;
	uint32_t cursor = 0;
	size_t len;

	for (; store_pin_next(st, pin, &cursor, &data, &len); expected += len)
		ASSERT(memcmp(data, expected, len) == 0);
	ASSERT(expected == value_of(item->id) + item->size);
	store_unpin(st, pin);
}

struct rig_item
rig_get(struct rig *r, unsigned key)
{
	struct rig_item item = {0};
	struct store_pin *pin = NULL;
	struct store_entry entry;
	const struct store_view *v = &entry.view;
	struct rig_key k;

	store_enter(r->store, rig_key(r, &k, key), &entry);
	if (entry.found) {
		item = (struct rig_item){v->flags, v->size,
		    v->exptime != 0 ? v->exptime - store_clock(r->store) : 0, v->version, v->marks,
		    false};
		if (v->type != STORE_STRING)
			item.size = 0;
		else if (v->value == NULL && v->size > 0)
			pin = store_entry_pin(&entry);
		else
			ASSERT(v->size == 0 || memcmp(v->value, value_of(item.id), v->size) == 0);
	}
	store_leave(&entry);
	if (entry.found && v->type != STORE_STRING)
		item.id = digest_of(r, &k.key);
	if (pin != NULL)
		check_pinned(r->store, pin, &item);
	return item;
}

struct journal_stats
rig_stats(struct rig *r)
{
	struct journal_stats stats;

	journal_stats(r->journal, &stats);
	return stats;
}
