/* ringctl/upstream/spool.h: holds the keys of one server between listing and copying.
 *
 * Adding a key never waits for the threads that copy. Up to 1.6.18, memcached holds an item lock
 * while it writes a dump to the socket, so a slow reader would stall the server's clients, and our
 * own reads too. Keys beyond the first 4 MiB therefore go to an unlinked file in $TMPDIR.
 *
 * One thread adds keys, and any number of threads take them, in no particular order.
 */
#ifndef RINGCTL_UPSTREAM_SPOOL_H
#define RINGCTL_UPSTREAM_SPOOL_H

#include "ringctl/parsers/item.h"

/* A batch's requests fit into the socket buffers, so they can be sent before any reply is read. */
#define BATCH_KEYS  1024u
#define BATCH_BYTES 32768u
#define PACKED_MAX  (KEY_BYTES_MAX + 24u) /* for a batch of one long key */

struct key_batch {
	size_t count;
	struct listed_key keys[BATCH_KEYS]; /* their bytes are in PACKED */
	char packed[PACKED_MAX];
};

struct spool;

/* Keys have at most KEY_MAX bytes, which is at most KEY_BYTES_MAX. */
struct spool *spool_new(size_t key_max);
void spool_free(struct spool **s);

/* Adds KEY. Returns false if the spool has been aborted. */
bool spool_add(struct spool *s, const struct listed_key *key);

/* For a source that tolerates a pause: waits until few keys are left. False if aborted. */
bool spool_await_demand(struct spool *s);

/* Marks the end of the keys. */
void spool_finish(struct spool *s);

/* Waits for a batch. Returns false after the last one, or if the spool has been aborted. */
bool spool_take(struct spool *s, struct key_batch *batch);

/* Makes all calls return false from now on. Any thread. */
void spool_abort(struct spool *s);
bool spool_is_aborted(struct spool *s);

/* Returns the errno with which the file has failed and aborted the spool, or 0. */
int spool_error(struct spool *s);

/* Returns the directory of the file. */
const char *spool_directory(void);

/* Returns a new unlinked file there or in DIRECTORY, or -1 with errno. */
int spool_open_file(void);
int spool_open_file_in(const char *directory);

#endif
