/* server/region/restart/file.h: the file that takes a node's position from a clean stop to the next
 * start. doc/dev/formats.md has the format. Only the main thread calls these functions.
 *
 *	[magic 8][hash seed 8] [kind 8][pool 8][length 4][body]... [items 8][birth 8][checksum 8]
 *
 * The last three fields are the *seal*, which is added after the items are saved. ITEMS identifies
 * that save, and BIRTH the file's inode. So the file is void after any other run, and so is a copy.
 */
#ifndef SERVER_REGION_RESTART_FILE_H
#define SERVER_REGION_RESTART_FILE_H

#include "base/buffer.h"

struct position_writer {
	int fd, error;
	size_t room;        /* bytes that the file may still take */
	struct buffer body; /* of the next record */
};

/* Replaces the file at PATH by one of about ROOM bytes at most. */
void position_writer_init(
    struct position_writer *w, const char *path, uint64_t hash_seed, size_t room);

/* Writes w->body as a record, and empties it. */
void position_write(struct position_writer *w, uint64_t kind, uint64_t pool);

/* Returns 0, or the errno of the first call that has failed. */
int position_writer_fini(struct position_writer *w);

/* Returns 0 or an errno. */
int position_seal(const char *path, uint64_t items);

/* Sets *HASH_SEED if there is a file, even a void one. */
void position_peek_seed(const char *path, uint64_t *hash_seed);

struct position_reader {
	struct slice records;
	int fd;
	void *map;
	size_t size;
};

/* Opens the file at PATH and deletes it. Returns why it is void, or NULL. Without a valid file,
 * R has no records. */
const char *position_reader_init(struct position_reader *r, const char *path, uint64_t items);
void position_reader_fini(struct position_reader *r);

/* Takes the first record off RECORDS. False if there is none. */
bool position_read(struct slice *records, uint64_t *kind, uint64_t *pool, struct slice *body);

#endif
