/* server/replicate/edits/backoff.h: the trees that this node has had no memory for.
 *
 * The next edit of such a tree would start another copy. So the node refuses the tree for a second,
 * and for four times as long after each further failure, up to about an hour. With --durable it is
 * always a second, because no write to the tree is confirmed meanwhile.
 * Any thread may call these, also with a stripe locked.
 */
#ifndef SERVER_REPLICATE_EDITS_BACKOFF_H
#define SERVER_REPLICATE_EDITS_BACKOFF_H

#include <stdbool.h>

struct replicate;
struct store_key;

/* Does nothing while a backoff lasts. */
void backoff_begin(struct replicate *r, const struct store_key *key);
bool backoff_lasts(const struct replicate *r, const struct store_key *key);

#endif
