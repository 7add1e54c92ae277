/* ringctl/backup/coverage.h: what a backup still lacks, so that it gets each key exactly once.
 *
 * A node sends its keys in no useful order. If it finishes, its ranges of the ring are covered. If
 * it does not, the ranges stay open and the next primary sends them from the start; a 64-bit hash
 * of each key that was already saved filters the repeats. A collision costs one item.
 *
 * Any number of threads may call coverage_lacks while nobody changes the coverage.
 */
#ifndef RINGCTL_BACKUP_COVERAGE_H
#define RINGCTL_BACKUP_COVERAGE_H

#include "cluster/ranges.h"
#include "ringctl/buffer.h"
#include "ringctl/fleet.h"

struct coverage {
	struct ranges open;
	uint64_t *saved; /* a hash table with linear probing; 0 = free */
	size_t saved_count, saved_slots;
};

/* Starts with the whole ring open. */
void coverage_init(struct coverage *c);
void coverage_fini(struct coverage *c);

bool coverage_is_complete(const struct coverage *c);

/* Sets NEEDED for each node of F that is the primary of an open range. */
void coverage_needs(
    const struct coverage *c, const struct fleet *f, bool needed[TOPOLOGY_NODES_MAX]);

/* Closes the ranges of the nodes of F that are FINISHED. */
void coverage_close(
    struct coverage *c, const struct fleet *f, const bool finished[TOPOLOGY_NODES_MAX]);

/* The hashes of the keys that one node has sent. Only a failure needs them, so most wait in a file in
 * $TMPDIR, or in memory if that cannot be written. A zeroed list is empty. */
struct key_hashes {
	struct buffer recent;
	int fd;         /* valid if FILED is not 0 */
	uint64_t filed; /* bytes */
};

void key_hashes_add(struct key_hashes *h, struct slice key);
void key_hashes_fini(struct key_hashes *h);

/* Notes that the keys in HASHES are saved, although their ranges stay open. Returns their number. */
size_t coverage_remember(struct coverage *c, const struct key_hashes *hashes);

/* Whether KEY is in an open range and not saved yet. */
bool coverage_lacks(const struct coverage *c, const struct fleet *f, struct slice key);

#endif
