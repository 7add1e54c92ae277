/* server/flash/flash.h: the files of --flash, which take the values that the store moves out.
 *
 * Each file is a ring of bare values. A *position* counts all bytes that were ever written to it. Only a
 * linked stub (slab/flash/stubs.h) makes bytes reachable, and its checksum decides whether they count.
 * So a fault of the disk causes misses, and never a wrong value. Only this module's threads wait for
 * the disk. loads.h is the interface for workers.
 *
 * One thread calls flash_open, flash_attach, flash_start, flash_stop and flash_close, in this order.
 */
#ifndef SERVER_FLASH_FLASH_H
#define SERVER_FLASH_FLASH_H

#include "slab/flash/stubs.h"

#define FLASH_ERROR_MAX 512

struct flash;
struct server;

struct flash_path {
	struct slice path;
	uint64_t size; /* bytes */
};

struct flash_options {
	struct flash_path files[FLASH_FILES_MAX];
	unsigned file_count;
	uint32_t value_min, item_min; /* as in struct store_flash */
	uint64_t item_max;            /* -I */
	uint64_t write_rate;          /* bytes per second and file; 0 = no limit */
	uint64_t memory_limit;        /* of the store */
	uint32_t workers;
	uint32_t timeout_ms; /* a disk that ends no read for so long is hung */
	bool is_ext_path;    /* any regular file is overwritten, and refused files are left out */
	bool syncs;          /* once a second, for a journal */
	bool is_eager;       /* for tests: every string moves out after each command */
};

/* Opens or creates the files, locks them, and allocates their space. Returns NULL with the reason in ERROR.
 * A file that is refused is left as it was. */
struct flash *flash_open(const struct flash_options *options, char error[FLASH_ERROR_MAX]);

/* Gives ST the files, or none if F is NULL, and reports the stubs that ST loses by that. Until
 * flash_start, the thread that moves a value out writes it too. That thread has joined ST. */
void flash_attach(struct flash *f, struct store *st);

/* Returns the value at PLACE, from malloc, or NULL if it is gone. It waits for the disk. Any thread. */
struct flash_place;
char *flash_read_now(struct flash *f, const struct flash_place *place);

/* Starts the threads of server->flash, before the workers. 0 or a negative errno. */
int flash_start(struct flash *f, struct server *server);

/* Stops the threads, after the workers. It gives up on a hung disk after a few seconds. */
void flash_stop(struct flash *f);

/* Writes and syncs what is left, and frees *F, which may be NULL. The store moves nothing any more.
 * After a hung disk, *F stays for its threads. */
void flash_close(struct flash **f);

/* ---------------------------------------------------------------- any thread */

enum flash_state { FLASH_OK, FLASH_BEHIND, FLASH_FAILED };

const char *flash_state_name(enum flash_state state);

struct flash_counters {
	uint64_t hits, reads, read_bytes, read_us;
	uint64_t written_bytes, rewritten_bytes;
	uint64_t read_errors, checksum_errors, write_errors, timeouts, unsent;
};

/* Reads are counted by their duration, up to 100 µs, 1 ms, 10 ms, 100 ms and beyond. */
#define FLASH_READ_BUCKETS 5u

struct flash_file_stats {
	const char *path;
	enum flash_state state;
	uint64_t size, live_bytes;
};

/* server/stats/tbl/stats_flash.h explains the fields. */
struct flash_stats {
	enum flash_state state; /* the worst of all files */
	unsigned files;
	int last_error; /* an errno, or 0 */
	uint64_t size, buffer_used, buffer_size;
	struct flash_counters n;
	uint64_t reads_by_time[FLASH_READ_BUCKETS];
	struct store_flash_stats store;
};

enum flash_state flash_state(const struct flash *f);
void flash_stats(const struct flash *f, struct flash_stats *stats);

/* INDEX is below flash_stats.files. */
struct flash_file_stats flash_file_stats(const struct flash *f, unsigned index);

/* The bytes of values that the healthy files can still take. */
uint64_t flash_free_bytes(const struct flash *f);

/* The bytes of values that the pool in SLOT can move out before it evicts, if its memory is full. F may
 * be NULL. */
uint64_t flash_room(const struct flash *f, unsigned slot);

/* Whether a bulk load should pause, because all disks are working off their buffers. If other writers
 * keep the buffers full, the bulk load still gets its turns. F may be NULL. */
bool flash_is_busy(const struct flash *f);

/* Whether a value of SIZE bytes should wait before it enters the memory. A buffer absorbs a burst of
 * small values, but not of large ones. No value waits for a hung disk, or for --flash-write-rate. */
bool flash_delays_value(const struct flash *f, size_t size);

/* A value of SIZE bytes is about to enter the memory at once. If it is large, the buffers make room for
 * all that it displaces. */
void flash_expect_value(struct flash *f, size_t size);

#endif
