/* server/replicate/edits/backoff.c: see backoff.h. The table has the end times of the backoffs,
 * with the level in the lowest bits. */
#include "server/replicate/edits/backoff.h"

#include "server/core/durable.h"
#include "server/replicate/state.h"

#define FIRST_US   UINT64_C(1000000)
#define LEVEL_BITS UINT64_C(7)
#define LEVEL_MAX  6u

/* A tree that has stayed for so long begins at the first level again. */
#define FORGIVEN_US (600 * FIRST_US)

void
backoff_begin(struct replicate *r, const struct store_key *key)
{
	const uint64_t now = r->transport->clock(), end = tombstone_find(r->backoffs, key->hash);
	uint64_t level = end & LEVEL_BITS;

	if (now < end)
		return;
	level = DURABLE_OPTION(PROMPT_RETRY, &r->options) || end == 0 || now > end + FORGIVEN_US
	    ? 0
	    : level + (level < LEVEL_MAX);
	tombstone_put(
	    r->backoffs, key->hash, ((now + (FIRST_US << 2 * level)) & ~LEVEL_BITS) | level);
}

bool
backoff_lasts(const struct replicate *r, const struct store_key *key)
{
	return r->transport->clock() < tombstone_find(r->backoffs, key->hash);
}
