/* ringctl/backup/destination.h: where a backup goes: to a file, a pipe or a directory. */
#ifndef RINGCTL_BACKUP_DESTINATION_H
#define RINGCTL_BACKUP_DESTINATION_H

#include "ringctl/backup/output.h"
#include "ringctl/ringctl.h"

struct destination {
	char *path;                /* of the new backup; "-" is standard output */
	struct rotation *rotation; /* NULL unless it goes to a directory */
};

/* Opens OUT for ARGUMENT, --keep and --zstd. Dies if that fails. */
void destination_init(
    struct destination *d, struct output *out, const struct options *o, const char *argument);
void destination_fini(struct destination *d);

/* After output_finish: puts the backup in place or dies, and adds the outcome to RESULT. The previous
 * backup is kept if the new one is a sharp drop from it. Returns the exit status. */
enum status destination_commit(struct destination *d, struct output *out, json_t *result);

/* Prints what has become of the older backups. */
void destination_print(json_t *result);

#endif
