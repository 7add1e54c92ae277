/* server/flash/impl.h: what the files of this directory share.
 *
 * Each file has its own positions, which only grow. The value at a position lies at
 * FLASH_BLOCK + position % capacity in the file.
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

/* Larger values are read one at a time, and wait for the write buffer. */
#define FLASH_LARGE ((uint32_t)4 << 20)

/* ---------------------------------------------------------------- reads */

enum read_result {
	READ_OK,
	READ_GONE,   /* the ring has overwritten the value */
	READ_FAILED, /* an I/O error, or a wrong checksum */
};

struct flash_read {
	struct stub stub;
	struct flash_file *file;
	struct read_mailbox *mailbox;
	TAILQ_ENTRY(flash_read) entry;

	/* Results. */
	enum read_result result;
	char *value; /* in BLOCKS */

	/* The reader's own. */
	char *blocks;     /* aligned for O_DIRECT */
	struct iocb iocb; /* the present piece */
	size_t left;      /* bytes behind that piece */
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
	struct flash_file *file;
	struct flash_thread thread;
	int wake_fd; /* an eventfd: for new reads, and for those that have ended */

	struct lock lock;
	struct read_list queue GUARDED_BY(lock);
	bool is_asleep GUARDED_BY(lock);

	/* The thread's own. */
	aio_context_t context; /* 0 = it uses pread */
	unsigned in_flight;
	struct read_list ended;
	struct read_list waiting; /* large ones, behind LARGE */
	struct flash_read *large;
};

/* ---------------------------------------------------------------- workers */

#define VALUE_BUCKETS 256u

TAILQ_HEAD(flash_waits, flash_wait);

/* A load or a peek. The blocks follow. */
struct flash_value {
	struct flash_read read; /* the first member */
	struct flash_queue *queue;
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

/* A worker's reads of one file: either the large values or the others. So neither a hung disk nor a
 * large value takes the budget of other reads. */
struct flash_queue {
	struct flash_file *file;
	struct flash_reader *reader;
	struct read_list outbox;     /* goes to the reader at the end of the turn */
	struct flash_values reading; /* oldest first */
	struct value_budget loads, peeks;
	struct flash_waits queued; /* the waits whose load is beyond the budget */

	bool is_hung;
	uint64_t progress;    /* of FILE */
	uint64_t progress_ms; /* when that last changed */
	uint64_t hung_ms;     /* when IS_HUNG was set */
};

/* Only its worker uses it, apart from MAILBOX. */
struct flash_worker {
	struct flash *flash;
	struct worker *worker;
	struct flash_queue *queues; /* two for each file */
	unsigned queue_count;

	LIST_HEAD(, flash_value) buckets[VALUE_BUCKETS];
	struct flash_values peeked; /* oldest first */
	unsigned value_count;       /* in BUCKETS */
	size_t bytes_max;           /* of each budget */

	struct flash_waits waits;   /* all, oldest first */
	struct flash_waits crowded; /* their values have found no memory */
	LIST_HEAD(, flash_listener) listeners;

	/* It advances by one tick for each alarm, so a pause of the process is not blamed on the disk. */
	uint64_t clock_ms;
	struct alarm alarm;
	bool has_alarm;

	_Alignas(64) struct read_mailbox mailbox;
};

#define FOR_EACH_QUEUE(q, fw)                                                                      \
	for (struct flash_queue *q = (fw)->queues; q < (fw)->queues + (fw)->queue_count; q++)

/* ---------------------------------------------------------------- the files */

/* The byte at a position lies at position % SIZE. */
struct write_ring {
	char *bytes;
	size_t size;
};

struct flash_file {
	/* Constant after flash_attach. */
	struct flash *flash;
	char *path;
	int fd;
	bool is_created;
	uint64_t modified_ms; /* before this process */
	uint8_t number;       /* flash_place.file; the file keeps it, whatever its INDEX */
	unsigned index;       /* in flash.files */
	uint64_t id, capacity;
	uint32_t value_max;
	uint32_t alignment;     /* of reads */
	uint64_t first;         /* this process has written from here on */
	uint64_t first_unsure;  /* the last process may have failed to write from here to FIRST */
	const char *why_is_new; /* NULL if the file has kept its values */
	struct write_ring buffer;

	/* Constant after flash_start. */
	struct flash_thread writer, syncer, cleaner;
	struct flash_reader *readers;
	struct read_mailbox cleaned; /* the cleaner's */
	bool is_abandoned;           /* by flash_stop */

	/* LOCK guards the bytes of RING that are not being written, and the changes of these fields. */
	_Alignas(64) struct lock lock;
	uint64_t head;          /* atomic */
	struct write_ring ring; /* BUFFER, or a larger one while STRETCH is not 0 */
	size_t stretch; /* atomic: unwritten bytes that are allowed beyond the size of BUFFER */
	uint64_t buffered_from; /* BUFFER has nothing before this position */
	uint32_t largest;       /* atomic: the largest value of about the last round of the ring */
	uint64_t largest_at, stretched_ms;

	/* All atomic. */
	_Alignas(64) uint64_t written;
	uint64_t synced, floor;
	uint64_t calm; /* WRITTEN when the buffer was last at most half full */
	uint64_t write_began_ms, sync_began_ms; /* 0 = none is under way */
	uint64_t failed_ms;                  /* of the last write or sync; 0 = it has not failed */
	uint64_t refused_ms, read_failed_ms; /* the last time */
	uint32_t hung_queues;
	int last_error;
	struct bell writer_bell, syncer_bell;

	/* The writer's own. */
	uint64_t saved_synced, saved_limit; /* as in the header */
	uint64_t flushed_ms, paced_us;

	_Alignas(64) uint64_t progress; /* atomic: the reads that the disk has ended */
};

struct known_place {
	uint64_t position, check; /* the top byte of POSITION is the file's number */
};

struct flash {
	/* Constant after flash_attach. */
	struct flash_options options; /* its FILES are valid only in flash_open */
	struct flash_file *files[FLASH_FILES_MAX];
	unsigned file_count;
	uint64_t capacity; /* of all files */
	struct store *store;
	struct known_place *known; /* atomic fields; see places.c */
	size_t known_buckets;

	/* An expired stub can refer to a file that is gone. It gets any other, and fails its checksum. */
	struct flash_file *by_number[FLASH_FILES_MAX];

	/* Constant after flash_start. */
	bool has_threads;
	unsigned reader_count; /* of each file */
	struct flash_worker *workers;

	/* All atomic. */
	bool is_stopping, readers_stop;
	uint64_t slow_load_ms; /* when a worker last had a wait for a load at its alarm */

	_Alignas(64) struct flash_counters n; /* atomic */
	uint64_t reads_by_time[FLASH_READ_BUCKETS];

	struct lock eager_lock;
	struct key_list eager_keys GUARDED_BY(eager_lock);
};

static inline bool
file_has_overwritten(const struct flash_file *f, const struct flash_place *place)
{
	return place->position + f->capacity < load_relaxed(&f->head);
}

static inline size_t
file_buffer_used(const struct flash_file *f)
{
	const uint64_t written = load_acquire(&f->written);

	return (size_t)(load_relaxed(&f->head) - written);
}

static inline uint64_t
file_live_bytes(const struct flash_file *f)
{
	return store_bytes_in_file(f->flash->store, f->number);
}

static inline struct flash_queue *
queue_of(const struct flash_worker *fw, const struct flash_place *place)
{
	return &fw->queues[2 * fw->flash->by_number[place->file]->index +
	    (place->size > FLASH_LARGE)];
}

/* ---------------------------------------------------------------- file.c */

/* Opens and locks the file, and reads its header. False with the reason in ERROR. */
bool file_open(struct flash_file *f, char error[FLASH_ERROR_MAX]);

/* Follows when all files are open. Sets the other fields of F up to WHY_IS_NEW. */
bool file_allocate(struct flash_file *f, char error[FLASH_ERROR_MAX]);

/* With IS_REFUSED, a file that file_open has created is deleted. */
void file_close(struct flash_file *f, bool is_refused);

/* Notes that all below SYNCED is on the disk, and nothing from LIMIT on. 0 or an errno. */
int file_write_header(struct flash_file *f, uint64_t synced, uint64_t limit);

/* Writes N bytes, which are aligned, at OFFSET. 0 or an errno. */
int file_write(const struct flash_file *f, const char *bytes, size_t n, uint64_t offset);

/* ---------------------------------------------------------------- writer.c */

/* False if memory is out. */
bool writer_init(struct flash_file *f, size_t buffer_size);
void writer_fini(struct flash_file *f);

/* Copies the value of VIEW into the buffer, unless that is full. */
bool writer_append(struct flash_file *f, const struct store_view *view, uint64_t *position);

/* Copies the bytes of PLACE that are not on the disk, or all if the buffer still has them, to the same
 * offsets of VALUE. Returns the position up to which the disk must be read. */
uint64_t writer_copy(struct flash_file *f, const struct flash_place *place, char *value);

void *flash_writer_main(void *file);
void *flash_syncer_main(void *file);

/* Writes and syncs all that was appended. The writer's thread does not run. */
void flash_writer_finish(struct flash_file *f);

/* ---------------------------------------------------------------- places.c */

bool known_places_init(struct flash *flash);
uint64_t place_checksum(const struct flash_file *f, const char *value, size_t size);

/* store_flash.put. */
bool places_put(void *context, const struct store_key *key, const struct store_view *view,
    struct flash_place *place);

void places_prefetch(const struct flash *flash, uint64_t hash);

/* The value of STUB is about to be loaded. If it stays the same, it need not be written again. */
void places_remember(struct flash *flash, const struct stub *stub);

/* Whether the key with HASH was probably loaded from a position of F in this range. */
bool places_know(const struct flash_file *f, uint64_t hash, uint64_t begin, uint64_t end);

/* ---------------------------------------------------------------- reader.c */

void read_mailbox_init(struct read_mailbox *mailbox);
void read_mailbox_take(struct read_mailbox *mailbox, struct read_list *reads);

/* Returns HEAD_SIZE zeroed bytes from malloc that begin with a read of STUB, or NULL. */
struct flash_read *read_new(const struct flash *flash, const struct stub *stub, size_t head_size);

/* Carries READ out in the calling thread. */
void read_now(struct flash_read *read);

/* Evicts the stub of READ, which has failed. */
void read_evict(const struct flash_read *read);

/* 0 or a negative errno. */
int reader_start(struct flash_reader *r, struct flash_file *f);
void reader_submit(struct flash_reader *r, struct read_list *reads);
void reader_wake(struct flash_reader *r);

/* ---------------------------------------------------------------- values.c */

/* FW, which is zeroed, uses the readers with the index READER. False if memory is out. */
bool flash_worker_init(struct flash_worker *fw, struct flash *flash, unsigned reader);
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

/* Lets the queued waits begin their loads, as far as the budgets allow. */
void loads_resume(struct flash_worker *fw);

/* End the waits, and drop the peeked values, that are too old at NOW. */
void loads_expire(struct flash_worker *fw, uint64_t now);
void peeks_expire(struct flash_worker *fw, uint64_t now);

void peeks_tell(struct flash_worker *fw);

/* ---------------------------------------------------------------- cleaner.c, eager.c */

void *cleaner_main(void *file);

/* The bytes of values that F holds before its cleaner evicts. */
uint64_t file_usable_bytes(const struct flash_file *f);

void eager_observe(void *flash, const struct store_mutation *m);
void eager_note(struct flash *f, struct slice name);

/* ---------------------------------------------------------------- state.c */

/* Whether the disk is hung or refuses writes. A failed read alone costs only its own value. */
bool file_is_unusable(const struct flash_file *f);

/* flash_state and flash_is_busy for one file. */
enum flash_state file_state(const struct flash_file *f);
bool file_is_busy(const struct flash_file *f);

/* What the log has said about a file. */
struct logged_state {
	enum flash_state state;
	bool has_small_values;
};

/* Logs a change of the state since *LOGGED. */
void file_log_state(const struct flash_file *f, struct logged_state *logged);

#endif
