/* server/journal/manifest.h: the file that says which files belong to a data directory.
 *
 * Unpacking an archive over a directory deletes nothing, but it replaces the manifest. The server
 * enters each file there before it creates the file. So a file that the manifest does not cover is
 * younger than the manifest, and mixture.h can tell the two times apart.
 *
 * Releases before 0.6.0 leave the manifest as it is. Their segments lack LOGFILE_IN_MANIFEST, and so
 * do those for which the manifest could not be written. An int result is 0 or an errno. */
#ifndef SERVER_JOURNAL_MANIFEST_H
#define SERVER_JOURNAL_MANIFEST_H

#include <stdbool.h>
#include <stdint.h>

#include "base/slice.h"

#define MANIFEST_NAME "manifest"

/* The files that a directory gets only when they are first needed. */
enum side_file { SIDE_MARKER, SIDE_FUNCTIONS, SIDE_POOLS, SIDE_SETTINGS, SIDE_USERS, SIDE_FILES };
#define SIDE_FILES_ALL ((1u << SIDE_FILES) - 1)

struct manifest {
	uint64_t id;     /* of the log; 0 after all files were set aside */
	uint32_t last;   /* the log has no later segment */
	bool is_stopped; /* no server is writing, so the log's files are complete */
	unsigned files;  /* a bit for each side_file that may exist */

	/* While a mixture is being separated; otherwise 0. The segments FIRST to LAST stay. */
	uint32_t separated_at; /* Unix time */
	uint32_t tag;          /* random, for the name of the subdirectory */
	uint32_t first;
	uint32_t highest; /* of all segments, also those that are set aside */
};

/* Returns the kind of the file NAME, or SIDE_FILES. */
enum side_file manifest_kind_of(const char *name);

/* False unless BYTES are those of a valid file. */
bool manifest_decode(struct manifest *m, struct slice bytes);

/* DIRECTORY is a descriptor. The first returns ENOENT also if the file is damaged. */
int manifest_read(struct manifest *m, int directory);
int manifest_write(const struct manifest *m, int directory);

/* replace_file for a side file, which a manifest beside PATH gets first. Any thread that may block. */
int manifest_replace_file(const char *path, struct slice bytes);

/* ---------------------------------------------------------------- for the syncer
 *
 * These do nothing with a disk from the options. */

struct journal;

struct manifest_keeper {
	uint32_t covered; /* atomic: the LAST of the file on the disk; 0 until it is written */
	bool has_warned, was_put_back;
};

/* After the load: no new segment gets a number that the manifest has had. */
void manifest_resume(struct journal *j);

/* Call it before creating the segment NUMBER. */
void manifest_cover(struct journal *j, uint32_t number);

/* Call it after the last change of the segments. */
void manifest_stop(struct journal *j);

#endif
