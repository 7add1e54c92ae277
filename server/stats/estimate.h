/* server/stats/estimate.h: makes one answer to `stats memory` from a census of the store, in slices.
 *
 * A sampled item stands for 1 / P items, where P is its probability. The store knows its exact
 * totals, so the difference to the estimated totals is then shared out among the rows, in
 * proportion to their variances. That is the best linear correction: the rows add up to what
 * `stats` reports, and an item that was certain to be found stays as it is.
 *
 * One worker uses an estimate from start to end.
 */
#ifndef SERVER_STATS_ESTIMATE_H
#define SERVER_STATS_ESTIMATE_H

#include "base/buffer.h"

struct estimate;
struct server;

/* Begins an estimate for the keys with PREFIX. NULL if memory is out. */
struct estimate *estimate_new(const struct server *server, struct slice prefix, uint64_t seed);
void estimate_free(struct estimate **estimate);

/* Does a slice of the work, in well below a millisecond. False if there is none left. */
bool estimate_step(struct estimate *e);

/* After the last step: appends the lines "<name> <value>\n". Those that show keys or prefixes come
 * last, and the result is the length of OUT before them. OUT fails if memory has run out. */
size_t estimate_write(const struct estimate *e, struct buffer *out);

#endif
