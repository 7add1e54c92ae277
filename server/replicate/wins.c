/* server/replicate/wins.c: see wins.h. */
#include "server/replicate/wins.h"

#include "base/atomics.h"
#include "server/replicate/state.h"

void
wins_note(struct replicate *r, const struct store_key *key, uint32_t token)
{
	store_relaxed(&r->wins[key->hash % WIN_PLACES], token);
}

uint32_t
wins_token(const struct replicate *r, const struct store_key *key)
{
	return load_relaxed(&r->wins[key->hash % WIN_PLACES]);
}
