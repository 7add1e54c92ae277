/* ringctl/backup/kind.h: says in a result whether its items are of one moment. */
#ifndef RINGCTL_BACKUP_KIND_H
#define RINGCTL_BACKUP_KIND_H

#include "cluster/backup_reader.h"
#include "ringctl/backup/walk.h"

/* The kind of a walk that has paused no writes. Warns if an old peer weakens it. */
enum backup_kind backup_kind_of(struct walk_moments moments);

/* Adds "consistency" to RESULT. */
void backup_kind_report(json_t *result, enum backup_kind kind);

/* Prints a line about that, and about "paused_ms". Prints nothing if RESULT has no kind. */
void backup_kind_print(json_t *result);

#endif
