/* ringctl/restore/footprint.h: whether the target would take an item, and how much memory it needs.
 *
 * A structure can need several times its size in a backup. So the server's own code builds each one
 * in a scratch store, which also finds those that are malformed. It holds one structure at a time.
 */
#ifndef RINGCTL_RESTORE_FOOTPRINT_H
#define RINGCTL_RESTORE_FOOTPRINT_H

#include "cluster/logfile.h"
#include "ringctl/import/capacity.h"

struct footprint;

/* TARGET must outlive the result. HAS_JOINED: this thread uses a store already, as for a journal. */
struct footprint *footprint_new(const struct capacity *target, bool has_joined);
void footprint_free(struct footprint **f);

/* Sets *BYTES to the memory for ITEM. Returns SKIP_NONE, or why the target refuses it: SKIP_TYPE,
 * SKIP_TOO_LARGE or SKIP_NO_MEMORY. COMPRESSES: its pool does. One thread at a time calls it. */
enum skip footprint_measure(
    struct footprint *f, const struct logfile_record *item, bool compresses, uint64_t *bytes);

/* Returns the bytes that the items so far leave unused in the last page of each size class. */
uint64_t footprint_slack(const struct footprint *f);

/* Between these calls, the thread that has made F may block, and only other threads measure. */
void footprint_lend(struct footprint *f);
void footprint_reclaim(struct footprint *f);

#endif
