/* slab/flash/stubs.h: strings whose values are in a file: the face of the store for --flash.
 *
 * With a file attached, a string that would be evicted gives its value to the file's owner, and
 * becomes a *stub*. A stub is an item like any other, but its views have a SIZE and no VALUE, and it
 * cannot be pinned. Of its bytes, only the tail of a long key can be read. Neither moving a value out
 * nor loading it changes the item for clients or observers.
 *
 * A key that is locked, or to which a command is admitted, keeps its value in memory. So a command
 * first has its values loaded, and then runs as without a file. README.md has the rules.
 */
#ifndef SLAB_FLASH_STUBS_H
#define SLAB_FLASH_STUBS_H

#include "slab/store.h"

#define FLASH_FILES_MAX 32u
#define STUB_VALUE_MAX  ((1u << 30) - 1)
#define STUB_TAIL_MAX   256u /* a string whose key has a longer tail stays in memory */
#define STUB_RECORD_MAX (28u + STUB_TAIL_MAX)

/* Where a value is. Only the owner interprets these fields. */
struct flash_place {
	uint64_t position; /* below 2^56 */
	uint64_t checksum; /* unless FILE is 0, its lowest byte is FILE */
	uint32_t size;
	uint8_t file;    /* below FLASH_FILES_MAX */
	bool was_loaded; /* since it was written */
};

/* A stub, apart from the store. */
struct stub {
	struct flash_place place;
	uint64_t hash, seqno;
	bool is_copy;
	uint8_t name_len;
	char name[STORE_KEY_MAX];
};

static inline struct store_key
stub_key(const struct store *st, const struct stub *stub)
{
	return store_key(st, stub->name, stub->name_len);
}

enum flash_eviction {
	FLASH_EVICTED_MEMORY,     /* there was no memory for a stub, or for a loaded value */
	FLASH_EVICTED_BEHIND,     /* the file did not take the value */
	FLASH_EVICTED_FULL,       /* the file needed the space */
	FLASH_EVICTED_ERROR,      /* the value could not be read, or was corrupt */
	FLASH_EVICTED_TIMEOUT,    /* a command needed a value that came too late */
	FLASH_EVICTED_UNEXPECTED, /* a command needed a value that it had not asked for: a bug */

	/* Why an item could not move. */
	FLASH_EVICTED_SMALL,
	FLASH_EVICTED_LARGE,
	FLASH_EVICTED_KEY,    /* the tail of its key is too long */
	FLASH_EVICTED_TYPE,   /* it is no string */
	FLASH_EVICTED_POOL,   /* its pool stays in memory */
	FLASH_EVICTED_IN_USE, /* it was locked or pinned */
	FLASH_EVICTIONS
};

/* ---------------------------------------------------------------- the file's owner */

struct store_flash {
	/* Takes the value of VIEW and sets PLACE, or returns false. Any thread calls it, under the rules
	 * of an observer. */
	bool (*put)(void *context, const struct store_key *key, const struct store_view *view,
	    struct flash_place *place);

	/* Whether moves that can wait should, because PUT would soon refuse. */
	bool (*is_busy)(void *context);

	/* For a journal's load, so they may block. Whether the value can still be there; and that
	 * value, from malloc, or NULL. */
	bool (*has)(void *context, const struct flash_place *place);
	char *(*read)(void *context, const struct flash_place *place);

	void *context;
	uint32_t value_min, value_max; /* bytes */
	uint32_t item_min;             /* bytes of the key and the value together */
};

/* Attaches FLASH, or no file if it is NULL, before other threads use the store. IDS has the id of each
 * flash_place.file, or 0 if there is no such file. Evicts the stubs of a memory file that belong to
 * other files, and returns their number. */
uint64_t store_flash_attach(
    struct store *st, const struct store_flash *flash, const uint64_t ids[FLASH_FILES_MAX]);

/* Whether the pool in SLOT moves values out. The thread has joined. */
bool store_flash_serves(const struct store *st, unsigned slot);

/* Whether that pool can get memory for other items by moving values out. It requires a file. */
bool flash_has_surplus(const struct store *st, unsigned slot);

struct store_flash_stats {
	uint64_t items, bytes; /* stubs, and their values */
	uint64_t moves;
	uint64_t evictions[FLASH_EVICTIONS];
};

struct store_flash_stats store_flash_stats(const struct store *st);
uint64_t store_stubs_in(const struct store *st, unsigned slot);
uint64_t store_bytes_in_file(const struct store *st, unsigned file);

/* ---------------------------------------------------------------- under the stripe's lock */

bool store_item_is_stub(const void *item);

static inline bool
store_view_is_stub(const struct store_view *view)
{
	return unlikely(view->value == NULL) && store_item_is_stub(view->item);
}

/* Observers and visitors may call these two. VIEW is that of a stub. */
struct flash_place store_view_place(const struct store_view *view);
void stub_of(struct stub *stub, const struct store_key *key, const struct store_view *view);

void store_entry_evict_stub(struct store_entry *entry);
void store_entry_miss_stub(struct store_entry *entry);
void store_entry_pass_stub(struct store_entry *entry, const uint32_t *exptime);

/* Precedes any use of the value of ENTRY. A stub is evicted, so that ENTRY finds no item. */
static inline void
store_entry_need_value(struct store_entry *entry)
{
	if (entry->found && store_view_is_stub(&entry->view))
		store_entry_evict_stub(entry);
}

/* The same if the caller changes nothing through ENTRY. The stub stays if the command only reads. */
static inline void
store_entry_read_value(struct store_entry *entry)
{
	if (entry->found && store_view_is_stub(&entry->view))
		store_entry_miss_stub(entry);
}

/* The same for a command outside a transaction that changes at most the expiry. A stub stays, and
 * gets *EXPTIME unless that is NULL. */
static inline void
store_entry_want_value(struct store_entry *entry, const uint32_t *exptime)
{
	if (entry->found && store_view_is_stub(&entry->view))
		store_entry_pass_stub(entry, exptime);
}

/* ---------------------------------------------------------------- loading
 *
 * The caller holds no entry. */

/* Whether KEY has a live stub. It takes no lock unless there may be one. If the calling thread is
 * admitted to KEY, or has locked it, no stub can appear afterwards. */
bool store_has_stub(struct store *st, const struct store_key *key);

/* Finds the stub whose key has HASH. */
bool store_find_stub(struct store *st, uint64_t hash, struct stub *stub);

/* The next three do nothing unless the key still has a stub with the same place. */

enum stub_load {
	LOAD_DONE,
	LOAD_OUTDATED,
	LOAD_CROWDED, /* values that are in use have the memory */
	LOAD_NO_MEMORY,
};

/* Replaces STUB with an item that has VALUE. It evicts no value that is in use to make room. */
enum stub_load store_stub_load(struct store *st, const struct stub *stub, const char *value);

/* Gives VALUE to the file again, and lets STUB refer to the new place. False if the file refuses. */
bool store_stub_rewrite(struct store *st, const struct stub *stub, const char *value);

void store_stub_evict(struct store *st, const struct stub *stub, enum flash_eviction reason);

/* Moves the value of KEY out, if it can ever move. False if it cannot move just now. */
bool store_move_out(struct store *st, const struct store_key *key);

/* ---------------------------------------------------------------- for a journal */

/* Is called like an observer whenever an item has become a stub, or a stub has got a new place. It is
 * set while no other thread uses the store. */
typedef void stub_observer(
    void *context, const struct store_key *key, const struct store_view *view);
void store_observe_stubs(struct store *st, stub_observer *observer, void *context);

/* Writes what a journal needs of the stub in VIEW, beside its head, and returns the length. */
size_t stub_encode(const struct store *st, const struct store_view *view, char to[STUB_RECORD_MAX]);

/* store_restore for the stub in RECORD. HEAD->size is ignored. STORE_NOT_FOUND, and nothing is
 * changed, if RECORD is malformed or the attached file does not have the value. */
enum store_result stub_restore(struct store *st, const struct store_key *key,
    const struct store_head *head, const struct store_former *former, struct slice record);

/* If KEY has a stub, waits for the disk, and loads or evicts it. */
void store_load_now(struct store *st, const struct store_key *key);

#endif
