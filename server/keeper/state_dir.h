/* server/keeper/state_dir.h: one node's files in --state-dir. Several nodes may share a directory.
 *
 *	voter-ID  the voter's file (cluster/agreement/vote.h); written as voter-ID.new, synced and renamed
 *	peers-ID  a digest of the --peers with which the voter's file was last written
 *	members-ID  see server/membership/changes/roster.h; written like the voter's file, but by the server
 *	probe-ID  exists for a moment, to check that the directory is writable
 *
 * The functions that take ARG are disk jobs (disk.h) on a struct state_dir. */
#ifndef SERVER_KEEPER_STATE_DIR_H
#define SERVER_KEEPER_STATE_DIR_H

#include <stddef.h>
#include <stdint.h>

#include "cluster/agreement/vote.h"

struct state_dir {
	const char *path;
	uint64_t node;
	uint64_t peers, saved_peers; /* the digest to store, and the stored one; 0 = none */
	int read_error;              /* of the voter's file: 0 or an errno */
	size_t size;
	char bytes[VOTE_FILE_MAX + 1]; /* the voter's file, as read or to be stored */
};

/* Reads both files, and then probes the directory. */
int state_dir_read(void *arg);

/* Stores both files. On success the voter's file is on the disk. */
int state_dir_store(void *arg);

int state_dir_probe(void *arg);

/* Stores BYTES as members-ID. */
int state_dir_store_members(void *arg);

/* Visits the topology in each readable voter-ID and members-ID of the directory PATH. NODE is the ID.
 * HISTORY is that of the map, or 0 if nobody has voted on T. */
typedef void state_dir_visitor(
    void *context, uint64_t node, const struct topology *t, uint64_t history);
void state_dir_visit(const char *path, state_dir_visitor *visit, void *context);

#endif
