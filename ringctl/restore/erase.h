/* ringctl/restore/erase.h: deletes what `restore --replace` has planned to delete. */
#ifndef RINGCTL_RESTORE_ERASE_H
#define RINGCTL_RESTORE_ERASE_H

#include "ringctl/restore/census.h"
#include "ringctl/restore/plan.h"
#include "ringctl/writer.h"

/* Deletes the selected keys, returns their count, and takes CENSUS anew. From then on, an
 * error or a signal also prints that the target is incomplete. */
uint64_t erase_target(const struct plan *plan, struct census *census, struct writer *writer);

#endif
