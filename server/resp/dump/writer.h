/* server/resp/dump/writer.h: writes one moment of the store as an RDB file.
 *
 * One thread calls these functions, and waits for the disk. It has joined the store, and is paused.
 */
#ifndef SERVER_RESP_DUMP_WRITER_H
#define SERVER_RESP_DUMP_WRITER_H

#include "proto/resp/rdb_file.h"
#include "server/core/worker.h"

/* The first aux field of our files. */
#define DUMP_OWN_MARK "ringcache-dump"

struct dump_order {
	struct server *server;
	int fd;                   /* an empty file */
	const char *directory;    /* for the scratch */
	bool is_for_valkey;       /* decides the encoding of fields with TTLs */
	bool has_only_functions;  /* and no keys */
	const bool *is_cancelled; /* atomic */
};

struct dump_writer;

/* Sets *WRITER, which needs dump_writer_free in any case. Returns 0 or an error of file.h. */
int dump_writer_new(struct dump_writer **writer, const struct dump_order *order);
void dump_writer_free(struct dump_writer **writer);

/* Makes the present the moment. The worker W calls this at a barrier, while the writer's thread
 * waits. False if the store has too many moments. */
bool dump_writer_fix(struct dump_writer *writer, struct worker *w);

struct dump_written {
	uint64_t size;
	enum rdb_version version;
};

/* Writes and syncs the whole file. Returns 0 or an error. */
int dump_writer_run(struct dump_writer *writer, struct dump_written *result);

#endif
