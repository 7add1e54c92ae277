/* ringctl/import/rdb_load.h: loads an RDB file into a sink. */
#ifndef RINGCTL_IMPORT_RDB_LOAD_H
#define RINGCTL_IMPORT_RDB_LOAD_H

#include "ringctl/import/file.h"
#include "ringctl/import/sink.h"
#include "ringctl/parsers/rdb_file.h"

struct rdb_load {
	const struct options *o;
	struct sink *sink;
	const char *name; /* of the file or server, printable; it begins each message */

	/* May be NULL. Sees each record first, and may change it. If it returns false, the record is
	 * left out without being counted. */
	bool (*see)(void *context, enum rdb_record_kind kind, struct rdb_record *record);
	void *context;
};

/* Reads FILE to its end. Puts its keys into the sink, at the pace of --rate, counts the skipped ones,
 * reports dropped state, and loads the libraries of functions. With --redis-db, all databases of the
 * file go into that one. Adds items and the file's bytes to the progress display, which the caller
 * begins and ends.
 *
 * Returns when the target has applied everything. False if the file is damaged, which the sink has
 * been told, or if interrupt_pending(). */
bool rdb_load(const struct rdb_load *load, struct rdb_file *file);

/* The same for a starting server (at_start.h), and the file at the start of FD. A key that finds no
 * memory counts as evicted if the policy could evict it. For a volatile policy, the keys with a TTL
 * are loaded last, in a second pass. Returns the size of the RDB file, or 0 in place of false. */
uint64_t rdb_load_at_start(const struct rdb_load *load, int fd);

/* Checks the RDB file at the start of FD before anything is stored, if FD can seek. Other bytes may
 * follow the file. Leaves the position of FD as it is, and shows its own progress. False if the file
 * is damaged, which the sink has been told. */
bool rdb_check(const struct rdb_load *load, int fd);

/* After RDB_RECORD_END: whether FD has other data behind FILE. It reads a little of that. */
bool rdb_has_trailer(const struct rdb_file *file, int fd);

/* Checks and loads IN, which is an RDB file and nothing else, and shows the progress. */
void rdb_import(const struct options *o, struct file_input *in, struct sink *sink);

#endif
