/* server/replicate/wins.h: which forwarded mg has won an item (STORE_WON).
 *
 * The reply with W can be lost with its link or its primary. The mg is then repeated with the *token*
 * of its first attempt (link_call_token), and gets W again if the item was won with that token. A
 * request has one reply, so its client is still the only winner.
 *
 * Each win overwrites the place of its key in a small table, at the primary and, through the item's
 * record, at the replicas. If two keys share a place, the earlier win cannot be repeated.
 *
 * Any thread may call these functions. The key's stripe lock orders a token with the item's mark.
 */
#ifndef SERVER_REPLICATE_WINS_H
#define SERVER_REPLICATE_WINS_H

#include <stdint.h>

struct replicate;
struct store_key;

#define WIN_PLACES 65536u

/* KEY is being won. TOKEN is 0 if the winner is a client of the primary, or unknown. */
void wins_note(struct replicate *r, const struct store_key *key, uint32_t token);

/* The token of the last win in the place of KEY. */
uint32_t wins_token(const struct replicate *r, const struct store_key *key);

#endif
