/* t/membership/test_unsafe.c: when a replica counts as overfull. t/membership/strict.py runs the updates. */
#include <criterion/criterion.h>

#include "server/core/server.h"
#include "server/membership/status/peer_view.h"
#include "server/membership/status/unsafe.h"
#include "slab/headroom/memory_ceiling.h"
#include "t/slab/structures.h"

#define LIMIT (UINT64_C(8) << 20)
#define SIZE  1000u

static struct server server;

/* Copies are missing from the count of keys, and so from the share of keys without a TTL. */
static void
replicate(uint32_t first, uint32_t end)
{
	static char value[SIZE];

	memory_ceiling_applies = true;
	for (uint32_t n = first; n < end; n++) {
		const struct store_key key = store_key(st, (char *)&n, sizeof(n));
		const struct store_head head = {.size = SIZE};
		const struct store_put put = {.marks = STORE_COPY};
		struct store_pending pending;
		uint64_t version;

		cr_assert_eq(store_offer(st, &pending, &key, &head, value), STORE_OK);
		cr_assert_eq(store_put(st, &key, &pending, &put, &version), STORE_OK);
	}
}

Test(unsafe, only_the_primaries_know_what_a_volatile_policy_keeps)
{
	const struct peer_view unknown = {0}, fitting = {.has_all_primaries = true};
	const struct peer_view exceeding = {
	    .has_all_primaries = true, .unevictable_bytes = 2 * LIMIT};

	set_up();
	server.store = st = make_store((struct store_options){.memory_limit = LIMIT,
	    .memory_ceiling = 2 * LIMIT,
	    .eviction = STORE_EVICT_VOLATILE_LRU,
	    .threads = 1});
	replicate(0, 1000);
	cr_assert(!unsafe_is_overfull(&server, &unknown));
	replicate(1000, 10000);
	cr_assert_eq(store_unevictable_bytes(st), 0);
	cr_assert(unsafe_is_overfull(&server, &unknown));
	cr_assert(unsafe_is_overfull(&server, &exceeding));
	cr_assert(!unsafe_is_overfull(&server, &fitting));
	store_free(&st);
}
