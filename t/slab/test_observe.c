/* t/slab/test_observe.c: each of two observers sees every change with its origin, and flushes. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "slab/store.h"

#define OBSERVERS 2u

struct seen {
	unsigned count;
	struct store_mutation first, last; /* their pointers are only compared with NULL */
};

static struct store *st;
static struct store_key key;
static struct seen seen[OBSERVERS];

static void
record(void *context, const struct store_mutation *m)
{
	struct seen *s = context;

	if (s->count++ == 0)
		s->first = *m;
	s->last = *m;
}

static void
set_up(void)
{
	const struct store_options options = {.memory_limit = 1u << 20};
	const char *error;

	store_thread_join();
	cr_assert_eq(store_new(&st, &options, &error), 0, "%s", error);
	key = store_key(st, "key", 3);
	for (unsigned i = 0; i < OBSERVERS; i++)
		store_observe(st, record, &seen[i]);
}

static void
tear_down(void)
{
	store_check(st);
	store_free(&st);
	store_thread_leave();
}

TestSuite(observe, .init = set_up, .fini = tear_down);

/* Checks that each observer has seen this one event since the last check, and returns its version. */
static uint64_t
expect(enum store_event event, enum store_origin origin)
{
	for (unsigned i = 0; i < OBSERVERS; i++) {
		cr_assert_eq(seen[i].count, 1);
		cr_assert_eq(seen[i].last.event, event);
		cr_assert_eq(seen[i].last.origin, origin);
		cr_assert_eq(seen[i].last.key == NULL, event >= STORE_EVENT_FLUSH);
		seen[i].count = 0;
	}
	return seen[0].last.version;
}

static void
set(uint32_t exptime)
{
	const struct store_head head = {.size = 1, .exptime = exptime};

	cr_assert_eq(store_set(st, &key, &head, "x"), STORE_OK);
	(void)expect(STORE_EVENT_SET, STORE_FROM_CLIENT);
}

static void
put_from(const struct store_key *k, size_t size, enum store_origin origin)
{
	static const char value[1000];
	const struct store_head head = {.size = size};
	const struct store_newer newer = {.seqno = store_seqno(st) + 1, .origin = origin};
	struct store_pending pending;
	uint64_t version;

	cr_assert_eq(store_offer(st, &pending, k, &head, value), STORE_OK);
	cr_assert_eq(
	    store_put(st, k, &pending, &(struct store_put){.newer = &newer}, &version), STORE_OK);
}

Test(observe, a_new_item_and_an_overwrite_have_their_origin)
{
	set(0);
	set(0);
	put_from(&key, 1, STORE_FROM_PEER);
	(void)expect(STORE_EVENT_SET, STORE_FROM_PEER);
	put_from(&key, 2, STORE_FROM_DISK);
	(void)expect(STORE_EVENT_SET, STORE_FROM_DISK);
}

Test(observe, the_origin_of_an_entry_ends_with_the_entry)
{
	struct store_entry entry;

	set(0);
	store_enter_from(st, &key, &entry, STORE_FROM_PEER);
	store_entry_touch(&entry, 100);
	(void)expect(STORE_EVENT_TOUCH, STORE_FROM_PEER);
	store_leave(&entry);
	store_enter(st, &key, &entry);
	store_entry_delete(&entry);
	(void)expect(STORE_EVENT_DELETE, STORE_FROM_CLIENT);
	store_leave(&entry);
}

Test(observe, a_peer_deletes_and_evicts)
{
	static const enum store_event events[] = {STORE_EVENT_DELETE, STORE_EVENT_EVICT};

	for (unsigned i = 0; i < 2; i++) {
		set(0);
		cr_assert_eq(
		    store_unlink_older(st, &key, store_seqno(st), events[i], STORE_FROM_PEER),
		    STORE_OK);
		(void)expect(events[i], STORE_FROM_PEER);
	}
}

Test(observe, expiry_comes_from_the_store_whoever_finds_the_item)
{
	set(5);
	store_clock_set(st, 6);
	cr_assert_eq(
	    store_unlink_older(st, &key, store_seqno(st), STORE_EVENT_DELETE, STORE_FROM_PEER),
	    STORE_NOT_FOUND);
	(void)expect(STORE_EVENT_EXPIRE, STORE_FROM_SELF);
}

/* Replication must report such an eviction, although it ignores the peer's write. */
Test(observe, making_room_for_a_peer_comes_from_the_store)
{
	for (unsigned i = 0; i < 10000 && seen[0].count <= 1; i++) {
		char name[16];
		const struct store_key k =
		    store_key(st, name, (size_t)snprintf(name, sizeof(name), "%u", i));

		seen[0].count = 0;
		put_from(&k, 1000, STORE_FROM_PEER);
		store_thread_quiescent();
	}
	cr_assert_eq(seen[0].first.event, STORE_EVENT_EVICT);
	cr_assert_eq(seen[0].first.origin, STORE_FROM_SELF);
	cr_assert_eq(seen[0].last.origin, STORE_FROM_PEER);
}

Test(observe, a_flush_is_reported_if_it_raises_the_mark)
{
	set(0);
	store_flush(st, 0);
	cr_assert_eq(expect(STORE_EVENT_FLUSH, STORE_FROM_CLIENT), store_seqno(st));
	store_flush_seqno(st, 1000, STORE_FROM_PEER);
	cr_assert_eq(expect(STORE_EVENT_FLUSH, STORE_FROM_PEER), 1000);
	store_flush_seqno(st, 999, STORE_FROM_PEER);
	store_flush(st, 0);
	cr_assert_eq(seen[0].count, 0);
}

Test(observe, a_delayed_flush_is_reported_when_scheduled_due_and_cancelled)
{
	store_flush(st, 10);
	cr_assert_eq(expect(STORE_EVENT_FLUSH_AT, STORE_FROM_CLIENT), 10);
	set(0);
	store_clock_set(st, 10);
	cr_assert_eq(expect(STORE_EVENT_FLUSH, STORE_FROM_SELF), store_seqno(st));
	store_flush(st, 20);
	cr_assert_eq(expect(STORE_EVENT_FLUSH_AT, STORE_FROM_CLIENT), 20);
	store_flush(st, 0);
	cr_assert_eq(expect(STORE_EVENT_FLUSH_AT, STORE_FROM_CLIENT), 0);
}
