/* ringctl/backup/catalog.h: the list of the backups that ringctl has written to a directory.
 *
 * Only a listed file is ever pruned, so a lost catalog costs disk space and never a backup. The order
 * of the list is that of the runs, whatever the clock said. doc/dev/formats.md describes the file.
 */
#ifndef RINGCTL_BACKUP_CATALOG_H
#define RINGCTL_BACKUP_CATALOG_H

#include "cluster/backup_reader.h"

#define CATALOG_FILE     ".ringctl-catalog"
#define CATALOG_NAME_MAX 64u

struct catalog_entry {
	char name[CATALOG_NAME_MAX];
	uint64_t id, created; /* as in the head of the file */
	struct backup_totals totals;
	uint64_t size, modified_ns; /* of the file when it was last verified; 0 if that failed */
	bool precedes_drop;

	/* Findings of this run, which are not saved. */
	bool is_damaged, is_obsolete, is_gone;
};

struct catalog {
	struct catalog_entry *entries; /* oldest first */
	size_t count, capacity;
};

/* Reads the catalog of DIRECTORY. C is empty if there is none, or after a warning. */
void catalog_init(struct catalog *c, const char *directory);
void catalog_fini(struct catalog *c);

void catalog_add(struct catalog *c, const struct catalog_entry *entry);

/* Removes the entries with IS_GONE. */
void catalog_compact(struct catalog *c);

/* Returns 0 or an errno. The caller has locked the directory. */
int catalog_save(const struct catalog *c, const char *directory);

/* Returns PREFIX, the current time as in "2026-03-01T02-00-00.000Z", and SUFFIX: a path at which
 * nothing exists. The caller frees it. */
char *catalog_dated_path(const char *prefix, const char *suffix);

/* The same for a new backup in DIRECTORY. */
char *catalog_new_path(const char *directory, bool is_compressed);

/* Returns what follows such a time at the start of TEXT, or NULL if there is none. */
const char *catalog_skip_time(const char *text);

/* Returns what follows the name of such a backup at the start of NAME, or NULL if there is none. */
const char *catalog_skip_name(const char *name);

/* Returns the path of NAME in DIRECTORY, which the caller frees. */
char *catalog_path(const char *directory, const char *name);

#endif
