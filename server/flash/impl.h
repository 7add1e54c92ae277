/* server/flash/impl.h: what the files of this directory share.
 *
 * Positions only grow. The value at a position lies at FLASH_BLOCK + position % capacity in the file.
 *
 *	 HEAD - capacity      FLOOR                       SYNCED    WRITTEN       HEAD
 *	 ------+----------------+----------------------------+---------+------------+------>
 *	 gone  |    cleaned     |          on the disk                 | in the buffer
 */
#ifndef SERVER_FLASH_IMPL_H
#define SERVER_FLASH_IMPL_H

#include <linux/aio_abi.h>
#include <pthread.h>

#include "base/atomics.h"
#include "base/lock.h"
#include "items/key_list.h"
#include "server/flash/flash.h"
#include "server/flash/loads.h"
#include "server/journal/bell.h"

#define FLASH_BLOCK 4096u /* the size of the header, and the unit of writes */
#define FLASH_ZONES 32u   /* the cleaner frees one of these parts of the file at a time */

/* ---------------------------------------------------------------- reads */

enum read_result {
	READ_OK,
	READ_GONE,   /* the ring has overwritten the value */
	READ_FAILED, /* an I/O error, or a wrong checksum */
};

struct flash_read {
	struct stub stub;
	struct read_mailbox *mailbox;
	TAILQ_ENTRY(flash_read) entry;

	/* Results. */
	enum read_result result;
	char *value; /* in BLOCKS */

	/* The reader's own. */
	char *blocks; /* aligned for O_DIRECT */
	struct iocb iocb;
	uint64_t began_us;
};

TAILQ_HEAD(read_list, flash_read);

/* Where ended reads go. */
struct read_mailbox {
	struct lock lock;
	struct read_list reads GUARDED_BY(lock);
	struct worker *worker GUARDED_BY(lock); /* is woken; may be NULL */
	struct bell bell;                       /* rings without a worker */
};

struct flash_thread {
	pthread_t id;
	bool is_started;
};

struct flash_reader {
	struct flash *flash;
	struct flash_thread thread;
	int wake_fd; /* an eventfd: for new reads, and for those that have ended */

	struct lock lock;
	struct read_list queue GUARDED_BY(lock);
	bool is_asleep GUARDED_BY(lock);

	/* The thread's own. */
	aio_context_t context; /* 0 = it uses pread */
	unsigned in_flight;
};

/* ---------------------------------------------------------------- workers */

#define VALUE_BUCKETS 256u

TAILQ_HEAD(flash_waits, flash_wait);

/* A load or a peek. The blocks follow. */
struct flash_value {
	struct flash_read read; /* the first member */
	bool is_peek, has_ended;
	uint64_t since; /* as flash_worker.clock_ms: when the read began, or ended */
	LIST_ENTRY(flash_value) in_bucket;
	TAILQ_ENTRY(flash_value) by_age;
	struct flash_waits waits;
};

TAILQ_HEAD(flash_values, flash_value);

struct value_budget {
	unsigned count;
	size_t bytes;
};

/* Only its worker uses it, apart from MAILBOX. */
struct flash_worker {
	struct flash *flash;
	struct worker *worker;
	struct flash_reader *reader;
	struct read_list outbox; /* goes to the reader at the end of the turn */

	LIST_HEAD(, flash_value) buckets[VALUE_BUCKETS];
	struct flash_values reading, peeked; /* oldest first */
	struct value_budget loads, peeks;
	size_t bytes_max; /* of each budget */

	struct flash_waits waits;  /* all, oldest first */
	struct flash_waits queued; /* those whose load is beyond the budget */
	LIST_HEAD(, flash_listener) listeners;

	/* It advances by one tick for each alarm, so a pause of the process is not blamed on the disk. */
	uint64_t clock_ms;
	struct alarm alarm;
	bool has_alarm, is_hung;
	uint64_t progress_ms; /* when a read last ended */
	uint64_t hung_ms;     /* when IS_HUNG was set */

	_Alignas(64) struct read_mailbox mailbox;
};

/* ---------------------------------------------------------------- the file */

struct known_place {
	uint64_t position, check;
};

struct flash {
	/* Constant after flash_attach. */
	struct flash_options options;
	char *path; /* that of OPTIONS */
	int fd;
	uint64_t id, capacity;
	uint32_t alignment;     /* of reads */
	uint64_t first;         /* this process has written from here on */
	uint64_t first_unsure;  /* the last process may have failed to write from here to FIRST */
	const char *why_is_new; /* NULL if the file has kept its values */
	struct store *store;
	char *buffer;
	size_t buffer_size;
	struct known_place *known; /* atomic fields; see places.c */
	size_t known_buckets;

	/* Constant after flash_start. */
	bool has_threads, is_abandoned;
	struct flash_thread writer, syncer, cleaner;
	struct flash_reader *readers;
	unsigned reader_count;
	struct flash_worker *workers;
	struct read_mailbox cleaned; /* the cleaner's */

	/* LOCK guards the bytes of the buffer that are not being written, and the changes of HEAD. */
	_Alignas(64) struct lock lock;
	uint64_t head; /* atomic */

	/* All atomic. */
	_Alignas(64) uint64_t written;
	uint64_t synced, floor;
	uint64_t calm; /* WRITTEN when the buffer was last at most half full */
	uint64_t write_began_ms, sync_began_ms; /* 0 = none is under way */
	uint64_t failed_ms;                  /* of the last write or sync; 0 = it has not failed */
	uint64_t refused_ms, read_failed_ms; /* the last time */
	uint32_t hung_workers;
	int last_error;
	bool is_stopping, readers_stop;
	struct bell writer_bell, syncer_bell;

	/* The writer's own. */
	uint64_t saved_synced, saved_limit; /* as in the header */
	uint64_t flushed_ms, paced_us;

	_Alignas(64) struct flash_counters n; /* atomic */
	uint64_t reads_by_time[FLASH_READ_BUCKETS];

	struct lock eager_lock;
	struct key_list eager_keys GUARDED_BY(eager_lock);
};

static inline bool
flash_has_overwritten(const struct flash *f, const struct flash_place *place)
{
	return place->position + f->capacity < load_relaxed(&f->head);
}

static inline size_t
flash_buffer_used(const struct flash *f)
{
	const uint64_t written = load_acquire(&f->written);

	return (size_t)(load_relaxed(&f->head) - written);
}

/* ---------------------------------------------------------------- file.c */

/* Sets the fields of F from FD to WHY_IS_NEW. False with the reason in ERROR. */
bool file_open(struct flash *f, char error[FLASH_ERROR_MAX]);

/* Notes that all below SYNCED is on the disk, and nothing from LIMIT on. 0 or an errno. */
int file_write_header(struct flash *f, uint64_t synced, uint64_t limit);

/* Writes N bytes, which are aligned, at OFFSET. 0 or an errno. */
int file_write(const struct flash *f, const char *bytes, size_t n, uint64_t offset);

/* ---------------------------------------------------------------- writer.c */

/* Copies the value of VIEW into the buffer, unless that is full. */
bool writer_append(struct flash *f, const struct store_view *view, uint64_t *position);

/* Copies the bytes of PLACE that are not on the disk, or all if the buffer still has them, to the same
 * offsets of VALUE. Returns the position up to which the disk must be read. */
uint64_t writer_copy(struct flash *f, const struct flash_place *place, char *value);

void *flash_writer_main(void *flash);
void *flash_syncer_main(void *flash);

/* Writes and syncs all that was appended. The writer's thread does not run. */
void flash_writer_finish(struct flash *f);

/* ---------------------------------------------------------------- places.c */

bool known_places_init(struct flash *f);
uint64_t place_checksum(const struct flash *f, const char *value, size_t size);

/* store_flash.put. */
bool places_put(void *flash, const struct store_key *key, const struct store_view *view,
    struct flash_place *place);

void places_prefetch(const struct flash *f, uint64_t hash);

/* The value of STUB is about to be loaded. If it stays the same, it need not be written again. */
void places_remember(struct flash *f, const struct stub *stub);

/* Whether the key with HASH was probably loaded from a position in this range. */
bool places_know(const struct flash *f, uint64_t hash, uint64_t begin, uint64_t end);

/* ---------------------------------------------------------------- reader.c */

void read_mailbox_init(struct read_mailbox *mailbox);
void read_mailbox_take(struct read_mailbox *mailbox, struct read_list *reads);

/* Returns HEAD_SIZE zeroed bytes from malloc that begin with a read of STUB, or NULL. */
struct flash_read *read_new(const struct flash *f, const struct stub *stub, size_t head_size);

/* Carries READ out in the calling thread. */
void read_now(struct flash *f, struct flash_read *read);

/* Evicts the stub of READ, which has failed. */
void read_evict(const struct flash *f, const struct flash_read *read);

/* 0 or a negative errno. */
int reader_start(struct flash_reader *r, struct flash *f);
void reader_submit(struct flash_reader *r, struct read_list *reads);
void reader_wake(struct flash_reader *r);

/* ---------------------------------------------------------------- values.c */

void flash_worker_init(struct flash_worker *fw, struct flash *f, struct flash_reader *reader);
void flash_worker_fini(struct flash_worker *fw);

/* The load or the peek of STUB, or NULL. */
struct flash_value *value_find(struct flash_worker *fw, const struct stub *stub, bool is_peek);

/* Whether one of PARTS of the budget has room for STUB. With nothing under way it always has. */
bool value_fits(
    const struct flash_worker *fw, const struct stub *stub, bool is_peek, unsigned parts);

/* Begins to read STUB. NULL if memory is out. */
struct flash_value *value_begin(struct flash_worker *fw, const struct stub *stub, bool is_peek);

/* Takes V, which has ended, out of the table and the budget. */
void value_remove(struct flash_worker *fw, struct flash_value *v);

/* flash_hooks.turn_end. */
void values_turn_end(struct worker *w);

/* ---------------------------------------------------------------- loads.c, peeks.c */

/* V has ended. The first frees it. */
void load_end(struct flash_worker *fw, struct flash_value *v);
void peek_end(struct flash_worker *fw, struct flash_value *v);

/* Lets the queued waits begin their loads, as far as the budget allows. */
void loads_resume(struct flash_worker *fw);

/* End the waits, and drop the peeked values, that are too old at NOW. */
void loads_expire(struct flash_worker *fw, uint64_t now);
void peeks_expire(struct flash_worker *fw, uint64_t now);

void peeks_tell(struct flash_worker *fw);

/* ---------------------------------------------------------------- cleaner.c, eager.c, flash.c */

void *cleaner_main(void *flash);

void eager_observe(void *flash, const struct store_mutation *m);
void eager_note(struct flash *f, struct slice name);

/* Whether the disk is hung or refuses writes. A failed read alone costs only its own value. */
bool flash_is_unusable(const struct flash *f);

/* Logs a change of the state since *LOGGED. */
void flash_log_state(const struct flash *f, enum flash_state *logged);

#endif
