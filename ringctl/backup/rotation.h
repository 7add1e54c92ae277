/* ringctl/backup/rotation.h: adds a dated backup to a directory, and prunes the older ones.
 *
 * A run has the directory's lock from start to end, and takes these steps in this order:
 *
 *	1. remove the temporary files of killed runs
 *	2. write the backup under a temporary name, sync it, and read it back
 *	3. save the catalog with the new backup, and with any sharp drop before it
 *	4. give the backup its name
 *	5. delete the obsolete backups
 *
 * A crash can therefore leave entries without a file, which the next run forgets, but neither an
 * unlisted backup nor an unnoticed drop.
 */
#ifndef RINGCTL_BACKUP_ROTATION_H
#define RINGCTL_BACKUP_ROTATION_H

#include "ringctl/backup/output.h"
#include "ringctl/parsers/keep.h"
#include "ringctl/ringctl.h"

struct rotation;

/* Creates DIRECTORY if necessary, waits up to WAIT seconds for another run, and takes step 1. Dies
 * if that fails. DIRECTORY must outlive the result. */
struct rotation *rotation_new(const char *directory, struct keep keep, int wait);
void rotation_free(struct rotation **r);

/* Takes the other steps for OUT, which is complete and was opened at a catalog_new_path. Adds the
 * outcome to RESULT. Dies before step 5, and returns false if that step has failed. */
bool rotation_commit(struct rotation *r, struct output *out, json_t *result);

/* Prints the counts that rotation_commit has added to RESULT, if any. */
void rotation_print(json_t *result);

/* If the directory PATH has dated backups, prints how to use those, and returns true. */
bool rotation_hint_at_files(const char *path);

#endif
