/* ringctl/backup/pause.h: pauses the writes of all nodes, and proves that nothing has changed.
 *
 * Each node counts its changes (server/exec/backup_pause.h). A *round* waits until each node has
 * been without a half-done transaction, and sums these counts. Two rounds with the same sum show
 * that the cluster rests between transactions: a half-done one could not have ended without a
 * change, so the second round would have waited for it. If a later round has that sum too, all
 * that was read in between is of this state.
 *
 * The program dies if the pause lapses at any node. The nodes end the pause when its connections
 * close. One thread calls the functions.
 */
#ifndef RINGCTL_BACKUP_PAUSE_H
#define RINGCTL_BACKUP_PAUSE_H

#include "ringctl/fleet.h"

/* Returns when the cluster of FLEET rests. No write waits before all primaries have answered,
 * for which they have --wait. OUTCOME is what a failure means, and must outlive the pause. */
struct write_pause *write_pause_begin(const struct fleet *fleet, const char *outcome);

/* Whether nothing has changed since the beginning or the last call. If something has, it returns
 * when the cluster rests again, or dies if that has happened too often. After a change of the
 * topology, only a new pause can hold. */
bool write_pause_has_held(struct write_pause *p);

/* Announces that the items will be read while writes wait. False if the topology has changed. After
 * true, such a change is a lapse, because a second read would double the wait. */
bool write_pause_begin_reading(struct write_pause *p);

/* Frees *PAUSE. Returns for how many milliseconds writes have waited, at least 1. */
uint64_t write_pause_end(struct write_pause **pause);

#endif
