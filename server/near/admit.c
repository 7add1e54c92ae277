/* server/near/admit.c: decides which keys are cached, and for whom.
 *
 * Keys without an entry compete for the slots of near.candidates. Workers update a slot without a
 * lock, so a read may go uncounted. With --hot-keys a slot is
 *
 *	[hash, 24 bits][second, 16 bits][reads in that second, 24 bits]
 *
 * and a read of another key lowers the count (Boyer and Moore's majority vote). On a sidecar, a slot
 * is the hash of its last key.
 */
#include "server/core/logins.h"
#include "server/near/impl.h"
#include "server/settings/settings.h"

#define COUNT_BITS  UINT64_C(0x0000000000ffffff)
#define SECOND_BITS UINT64_C(0x000000ffff000000)
#define HASH_BITS   UINT64_C(0xffffff0000000000)

/* From this --hot-keys-rate on, only one read in SAMPLE touches the shared table. */
#define SAMPLED_RATE 500u
#define SAMPLE       8u

/* A fixed stride could always skip the same key of a multi-get. */
static bool
is_sampled(struct near_worker *nw)
{
	nw->random = nw->random * 1664525u + 1013904223u;
	return nw->random <= UINT32_MAX / SAMPLE;
}

static bool
is_hot(struct worker *w, uint64_t *slot, uint64_t hash)
{
	const uint32_t rate = w->server->settings->hot_keys_rate;
	const uint32_t step = rate >= SAMPLED_RATE ? SAMPLE : 1;
	const uint64_t mine = (hash & HASH_BITS) | ((uint64_t)w->now << 24 & SECOND_BITS);
	uint64_t word;

	if (step > 1 && !is_sampled(w->near))
		return false;
	word = load_relaxed(slot);
	if (((word ^ mine) & SECOND_BITS) != 0 || (word & COUNT_BITS) < step)
		word = mine;
	word = (word & ~COUNT_BITS) == mine ? word + step : word - step;
	store_relaxed(slot, (word & COUNT_BITS) < rate ? word : 0);
	return (word & COUNT_BITS) >= rate;
}

bool
near_admits(struct worker *w, const struct store_key *key)
{
	const struct near *n = w->near->near;
	uint64_t *slot = &n->candidates[key->hash & n->mask];

	ASSERT(worker_is_own(w));
	if (!n->is_sidecar)
		return is_hot(w, slot, key->hash);
	if (load_relaxed(&n->bytes) < near_capacity(n) / 8 * 7 || load_relaxed(slot) == key->hash)
		return true;
	store_relaxed(slot, key->hash);
	return false;
}

/* Returns NEAR_USERS if NAME has no number. */
static unsigned
find_user(const struct near *n, struct slice name)
{
	/* Pairs with the release in add_user. */
	const uint32_t count = load_acquire(&n->user_count);

	for (unsigned i = 0; i < count; i++)
		if (slice_equal(name, slice_of(n->users[i].name, n->users[i].len)))
			return i;
	return NEAR_USERS;
}

static unsigned
add_user(struct near *n, struct slice name)
{
	unsigned i;

	if (name.len > sizeof(n->users[0].name) || load_relaxed(&n->user_count) == NEAR_USERS)
		return NEAR_USERS;
	lock_take(&n->lock);
	if ((i = find_user(n, name)) == NEAR_USERS && n->user_count < NEAR_USERS) {
		i = n->user_count;
		n->users[i].len = (uint8_t)name.len;
		memcpy(n->users[i].name, name.ptr, name.len);
		store_release(&n->user_count, i + 1);
	}
	lock_release(&n->lock);
	return i;
}

unsigned
near_user_of(struct near *n, const struct conn *c)
{
	const struct slice name = n->is_sidecar ? conn_user_name(c) : SLICE_LITERAL("");
	unsigned i;

	if (name.len == 0)
		return 0;
	i = find_user(n, name);
	return likely(i < NEAR_USERS) ? i : add_user(n, name);
}
