/* slab/store.h: the store, whole: memory, items, index, expiry, eviction. Other folders include
 * this header and no other of slab/. The exceptions are the two loops that look at many prepared
 * keys in line: they also include slab/look.h, a second face of the store for the fast path.
 * t/house/layers.py names them. slab/flush.h adds flushes by prefix.
 *
 * A store keeps items (key, value, 32-bit client flags, expiry, version) within a memory limit. It
 * knows no socket, no protocol and no other node, starts no thread and reads no clock: its owner
 * sets the clock and lets a thread call store_maintenance. Any thread that has joined may call any
 * function at any time, unless the function says otherwise.
 *
 * Times are seconds on the store's own clock, which begins at 1; 0 as an expiry means never.
 * An expiry may also have milliseconds: see "milliseconds".
 * Versions are 63-bit numbers that only grow for a key; they are the CAS tokens.
 */
#ifndef SLAB_STORE_H
#define SLAB_STORE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/assert.h"
#include "base/key_name.h"
#include "base/slice.h"
#include "slab/store_options.h"
#include "slab/store_stats.h"

#define STORE_KEY_MAX     250u
#define STORE_VALUE_MAX   (1u << 30) /* bytes; the highest item_size_max that store_new takes */
#define STORE_EXPTIME_MAX ((1u << 29) - 1) /* later expiries become this: 17 years of uptime */
#define STORE_VERSION_MAX (UINT64_MAX >> 1)
#define STORE_SEQNO_MAX   ((UINT64_C(1) << 61) - 1) /* the highest sequence number */

struct store;

/* ---------------------------------------------------------------- making one */

/* Makes a store for the caller, who frees it. Returns 0, or a negative errno with a sentence for
 * the operator in *ERROR (static storage). store_free takes NULL as well; no other thread may call
 * the store by then. */
int store_new(struct store **out, const struct store_options *options, const char **error);
void store_free(struct store **st);

/* What the owner of a store saves with the items. The store does not look into it. A reader skips a
 * section of an unknown type, unless the type has the bit STORE_SECTION_REQUIRED: then the items
 * are not loaded. */
enum store_section_type {
	STORE_SECTION_CLUSTER = 1,
	STORE_SECTION_FLUSH_MARKS /* the store's own */
};
#define STORE_SECTION_REQUIRED (1u << 31)
#define STORE_SECTION_EPOCH    (STORE_SECTION_REQUIRED | 1u) /* the store's own */
#define STORE_SECTION_TYPES    (STORE_SECTION_REQUIRED | 2u) /* the store's own */
#define STORE_SECTIONS_ROOM    ((size_t)68 << 10) /* bytes that store_can_save vouches for */

struct store_section {
	uint32_t type;
	struct slice bytes; /* an empty section is not saved */
};

/* Saves the items of a store with a memory file, and COUNT SECTIONS; the next store on the same
 * file loads them. No other thread may call the store, and after this it can only be freed.
 * WALL is the wall clock in seconds: the time until the next start counts for expiry. Returns 0 or
 * a negative errno. */
int store_save(
    struct store *st, uint64_t wall, const struct store_section *sections, unsigned count);

/* Returns the section of TYPE that was loaded with the items, valid as long as the store. It is
 * empty if there was none. */
struct slice store_section(const struct store *st, uint32_t type);

/* Returns the format in which the memory file PATH was saved, without loading it; 0 if it was not
 * saved. A file without sections has format 4, which releases before 0.3.0 read and write. */
#define STORE_FORMAT_PLAIN 4u
#define STORE_FORMAT       5u
unsigned store_saved_format(const char *path);

/* Whether the file system had room, when the store was made, for what store_save writes beside the
 * memory file. */
bool store_can_save(const struct store *st);

/* Whether this store has loaded its items from the memory file. If not, *WHY says why it is empty
 * (NULL where it has no memory file). A loaded store goes on from the clock of the saved one: see
 * store_clock. */
bool store_restarted(const struct store *st, const char **why);

/* Whether the items lie in explicit huge pages. */
bool store_has_huge_pages(const struct store *st);

/* The limit of item_size_max. */
size_t store_item_max(const struct store *st);

/* Moves the clock forward; an earlier time changes nothing. Cheap enough for every turn of a
 * loop. */
void store_clock_set(struct store *st, uint32_t now);
uint32_t store_clock(const struct store *st);

/* ---------------------------------------------------------------- threads */

/* Readers take no lock. So before memory changes its shape, a thread waits until all others have
 * let go of what they saw. A thread that calls stores of this process joins first and leaves before
 * it ends. In between it either passes a quiescent point often (each turn of its loop, holding no
 * view) or pauses (around whatever blocks). Pins survive both. This is userspace RCU in its
 * quiescent-state flavour. */
void store_thread_join(void);
void store_thread_leave(void);
void store_thread_quiescent(void);
void store_thread_pause(void);
void store_thread_resume(void);

/* ---------------------------------------------------------------- keys */

/* A key with its hash. DATA belongs to the caller and must stay while the key is used. */
struct store_key {
	const char *data;
	uint16_t len;

	/* The store's own: the item that store_prepare saw under the key, and thread_lapses at that
	 * time. */
	uint16_t lapses;
	uint64_t hash;
	void *hint;
};

/* Makes reads of KEY, which is prepared, miss. With every bit inverted, the hash leads to other
 * buckets and has another tag. Do not write with KEY afterwards. */
void store_key_hide(struct store_key *key);

/* Hashes a key of 1 to STORE_KEY_MAX bytes. */
struct store_key store_key(const struct store *st, const char *data, size_t len);

/* Hashes N keys, of which DATA and LEN are set, and fetches what their look-ups will touch into the
 * cache, for all of them at the same time. */
void store_prepare(const struct store *st, struct store_key *keys, unsigned n);

/* The same for one key that the caller looks up at once. */
void store_prepare_one(const struct store *st, struct store_key *key);

/* After store_prepare: also fetches the value of KEY, which SIZE bytes are about to overwrite. That
 * pays from STORE_PREPARED_VALUE_MIN bytes on, and best for one key ahead. */
#define STORE_PREPARED_VALUE_MIN 160u
void store_prepare_value(const struct store_key *key, size_t size);

/* ---------------------------------------------------------------- reading */

enum {
	STORE_STALE = 1u,  /* invalidated; may be served while a client recomputes it */
	STORE_WON = 2u,    /* a client has been told to recompute it */
	STORE_TAGGED = 4u, /* a mark of the caller's, fixed when the item is made */
	STORE_COPY =
	    8u, /* a copy of another node's item; each change but of marks and expiry clears it */
};

/* What an item's value is. All but strings are structures (slab/structure.h). Files have these
 * numbers. */
enum store_type {
	STORE_STRING,
	STORE_HASH,
	STORE_SET_TYPE,
	STORE_LIST,
	STORE_ZSET,
	STORE_STREAM,
	STORE_EXPIRING_HASH, /* a hash with a field that expires */
};
#define STORE_TYPES 7u

/* The type that clients see. An edit may change an item's type to another of its family. */
static inline unsigned
store_type_family(unsigned type)
{
	return type == STORE_EXPIRING_HASH ? STORE_HASH : type;
}

struct store_pin;

/* What a reader sees of an item. */
struct store_view {
	uint64_t version;
	const char *value;     /* SIZE bytes; NULL where PIN holds them or nobody asked for them */
	struct store_pin *pin; /* holds a large value; the caller must store_unpin it */
	uint32_t size;         /* bytes of the value */
	uint32_t flags;        /* the client's */
	uint32_t exptime;      /* 0 = never */
	uint32_t age;          /* seconds since the last access; exact below STORE_AGE_EXACT */
	uint8_t marks;         /* STORE_STALE and the others */
	bool fetched;          /* an earlier read has counted */
	uint16_t ms;           /* as in struct store_head */
	uint8_t type;          /* enum store_type */

	/* The store's own. */
	uint8_t how;
	bool locked;
	uint32_t sequence;
	uint32_t ref; /* of entries only */
	void *stripe;
	void *item;
};

#define STORE_AGE_EXACT 36000u

enum {
	STORE_READ_VALUE = 1u, /* the caller wants the value */
	STORE_READ_COUNT = 2u, /* this is an access: count a hit and note the time */
	STORE_READ_META = 4u,  /* the caller wants EXPTIME, MS, AGE, MARKS and FETCHED */
	STORE_READ_ANY = 8u,   /* a structure is found too; otherwise it is a miss */
};

/* Reads without a lock, in this pattern:
 *
 *	do {
 *		if (!store_read_begin(st, &key, STORE_READ_VALUE | STORE_READ_COUNT, &view))
 *			return miss;
 *		... copy what is needed out of VIEW and VALUE, to where it can be thrown away ...
 *	} while (!store_read_end(st, &view));
 *
 * Between the two calls VALUE may change under the reader, but it is always readable memory, and
 * SIZE is always within bounds. store_read_end says whether all that was copied is sound. After a
 * begin that returned true, the thread must call the end before it calls anything else on the
 * store. A view with a PIN needs no copy: it is sound at once, and the bytes stay until
 * store_unpin. */
bool store_read_begin(
    struct store *st, const struct store_key *key, unsigned how, struct store_view *view);
bool store_read_end(struct store *st, struct store_view *view);

/* The class of the item in VIEW, as store_class_stats numbers them. A reader without a lock asks
 * before store_read_end. */
unsigned store_view_class(const struct store *st, const struct store_view *view);

/* Copies out of VIEW.value. This is memcpy, but it tells the thread sanitizer that the bytes may
 * change meanwhile. */
#if defined(__SANITIZE_THREAD__)
void store_copy(void *to, const void *from, size_t n);
#else
static inline void
store_copy(void *to, const void *from, size_t n)
{
	bytes_copy(to, from, n);
}
#endif

/* A compressed string is never pinned. Its plain value lies in a buffer of the calling thread, until
 * that thread reads another item. store_copied_max: readers get a pin for all longer values. */
#define STORE_COMPRESSED_MAX 65536u
size_t store_copied_max(const struct store *st);
bool store_view_is_copied(const struct store_view *view); /* a guess after store_read_end */
const char *store_view_decompress(const struct store *st, const struct store_view *view);

/* Returns the value of a VIEW under the stripe's lock, or NULL if that needs a pin. VIEW->value is
 * also NULL for a compressed item. Observers and visitors may call this. */
static inline const char *
store_view_value(const struct store *st, const struct store_view *view)
{
	return likely(view->value != NULL) ? view->value : store_view_decompress(st, view);
}

/* Walks over the pieces of a pinned value: *CURSOR is 0 at first; false after the last piece. */
bool store_pin_next(
    struct store *st, struct store_pin *pin, uint32_t *cursor, const char **data, size_t *len);
void store_unpin(struct store *st, struct store_pin *pin);

/* ---------------------------------------------------------------- writing */

/* What can happen to an item; see "observers". */
enum store_event {
	STORE_EVENT_SET,
	STORE_EVENT_DELETE,
	STORE_EVENT_TOUCH,
	STORE_EVENT_MARK,
	STORE_EVENT_EVICT,
	STORE_EVENT_EXPIRE,
	STORE_EVENT_FLUSH,      /* all items up to a sequence number are dead */
	STORE_EVENT_FLUSH_AT,   /* a delayed flush was scheduled or cancelled */
	STORE_EVENT_FLUSH_MARK, /* see slab/flush.h for these two */
	STORE_EVENT_FLUSH_MARK_DROP,
};

/* Who caused a change. The store only passes it on to observers. */
enum store_origin {
	STORE_FROM_CLIENT, /* a command; the default for functions that take no origin */
	STORE_FROM_PEER,   /* another node reported the change */
	STORE_FROM_DISK,   /* the change was read from a file */
	STORE_FROM_SELF,   /* this node: eviction, expiry, a due flush, removal of stale items */
};

enum store_result {
	STORE_OK,
	STORE_NOT_STORED, /* the condition of the mode does not hold */
	STORE_NOT_FOUND,
	STORE_EXISTS, /* the item has another version, or a newer sequence number */
	STORE_TOO_LARGE,
	STORE_NO_MEMORY,
	STORE_BUSY, /* the key is locked, and the caller was not admitted: see locks/keylock.h */
};

/* What an item is to be. */
struct store_head {
	uint32_t flags;   /* the client's */
	uint32_t exptime; /* 0 = never; up to now = expired at once */
	size_t size;      /* bytes of the value */
	bool versioned;   /* the caller will choose a version in the put */
	bool tagged;      /* its views bear STORE_TAGGED */
	uint16_t ms;      /* it lives so many milliseconds beyond EXPTIME, up to 1000 */
};

/* An item in the making: room for a value, which no other thread sees until it is put. The struct
 * belongs to the caller, what it refers to belongs to the store. A large value takes memory only as
 * it arrives. Nothing evicts it before it is put, so callers that wait for bytes in the middle of a
 * value ask store_may_hold. */
struct store_pending {
	uint32_t ref;      /* 0 = none */
	uint32_t size;     /* bytes announced */
	uint32_t written;  /* bytes written so far */
	uint32_t tail;     /* the piece that takes the next bytes */
	uint32_t held;     /* bytes of memory in pieces */
	uint32_t worked;   /* what its thread has done for page moves meanwhile */
	const char *offer; /* the whole value, which is the caller's; NULL = the store holds it */
	struct store_head head; /* of an offered value */
};

/* Takes memory for an item: STORE_OK; or STORE_TOO_LARGE or STORE_NO_MEMORY, and PENDING is empty.
 * The caller holds no entry: this may evict, and free what other threads have left. */
enum store_result store_alloc(struct store *st, struct store_pending *pending,
    const struct store_key *key, const struct store_head *head);

/* For a value that is all there, in place of store_alloc and store_pending_write: STORE_OK or
 * STORE_TOO_LARGE. VALUE stays the caller's and must stay until the put. The put takes memory only
 * where it must: not where its condition fails, nor where the old item has the same size. For
 * store_put only. */
enum store_result store_offer(struct store *st, struct store_pending *pending,
    const struct store_key *key, const struct store_head *head, const char *value);

/* Appends N bytes of the value: STORE_OK, or STORE_NO_MEMORY, after which PENDING is empty. */
enum store_result store_pending_write(
    struct store *st, struct store_pending *pending, const char *data, size_t n);

/* Tells whether all large values in the making take at most MOST bytes with N more of PENDING, or
 * PENDING is alone. One that needs no more memory may always go on. */
bool store_may_hold(
    const struct store *st, const struct store_pending *pending, size_t n, uint64_t most);

/* Frees what PENDING refers to; it may be empty. */
void store_abort(struct store *st, struct store_pending *pending);

/* The condition of a put. */
enum store_mode {
	STORE_SET,
	STORE_ADD,     /* only where there is no item */
	STORE_REPLACE, /* only where there is an item */
	STORE_APPEND,  /* behind the present value; flags and expiry stay */
	STORE_PREPEND,
};

struct store_entry;

/* The last condition of a put; false = do not store (STORE_EXISTS). Called with the stripe locked:
 * it must not call the store. */
typedef bool store_guard(void *context, const struct store_entry *entry);

/* The condition for a change that another node has decided. It is stored only if SEQNO, its
 * sequence number (1 to STORE_SEQNO_MAX), is above that of the present item and of the last flush;
 * else the result is STORE_EXISTS. All later numbers of this store will be above it. */
struct store_newer {
	uint64_t seqno;
	bool or_equal; /* also where both numbers are the same */
	store_guard *guard;
	void *guard_context;
	enum store_origin origin;
};

struct store_put {
	enum store_mode mode;
	bool compare; /* only where the version is COMPARE_TO; STORE_NOT_FOUND without an item */
	uint64_t compare_to;
	bool any_type;    /* STORE_REPLACE also replaces a structure */
	bool create;      /* append and prepend: without an item, PENDING becomes one */
	uint64_t version; /* the version for the item; 0 = the next */
	uint8_t marks;    /* marks of the new item */

	/* NULL, or with STORE_SET another condition in place of COMPARE. VERSION is then what a
	 * client chose on the other node, for a versioned head; 0 = the version is the sequence
	 * number. */
	const struct store_newer *newer;
};

/* Puts the complete PENDING under KEY, for which it was allocated, and empties it whatever comes
 * out. On STORE_OK *VERSION is the new version. An offered value can also end in STORE_NO_MEMORY;
 * STORE_APPEND and STORE_PREPEND also in that or STORE_TOO_LARGE, with the old value untouched. */
enum store_result store_put(struct store *st, const struct store_key *key,
    struct store_pending *pending, const struct store_put *put, uint64_t *version);

/* store_offer and store_put without a condition, in one call: STORE_OK, STORE_TOO_LARGE or
 * STORE_NO_MEMORY. */
enum store_result store_set(struct store *st, const struct store_key *key,
    const struct store_head *head, const char *value);

/* What an item was in an earlier process. */
struct store_former {
	uint64_t seqno;   /* 1 to STORE_SEQNO_MAX */
	uint64_t version; /* for a versioned head; 0 = SEQNO */
	uint8_t marks;
	uint8_t hits; /* see store_view_hits */
};

/* Like store_put without a condition, but the item is as FORMER says, even if the present item is
 * newer. After STORE_NO_MEMORY the present item is unchanged. */
enum store_result store_restore(struct store *st, const struct store_key *key,
    struct store_pending *pending, const struct store_former *former);

/* Deletes the item under KEY: STORE_OK or STORE_NOT_FOUND. */
enum store_result store_delete(struct store *st, const struct store_key *key);

/* Unlinks the item under KEY if its sequence number is at most SEQNO: STORE_OK, STORE_NOT_FOUND, or
 * STORE_EXISTS where the item is newer. EVENT says how: STORE_EVENT_DELETE, of which observers are
 * told SEQNO as the version, or STORE_EVENT_EVICT. */
enum store_result store_unlink_older(struct store *st, const struct store_key *key, uint64_t seqno,
    enum store_event event, enum store_origin origin);

/* The sequence number of the item in VIEW, by which nodes compare their copies of a key. Each
 * change but marks and expiry gives the item a higher one. It is the version, unless a client chose
 * that. For views under the stripe's lock: of an entry, an observer or a walk. */
uint64_t store_view_seqno(const struct store_view *view);

/* The standing in eviction of the item in VIEW: 0 if nobody has read it, else its recent hits. For
 * the same views. Like store_view_seqno, observers and visitors may call it. */
unsigned store_view_hits(const struct store *st, const struct store_view *view);
/* The same, with an LFU counter's fading. False for other policies, which count up to 3. */
bool store_view_frequency(const struct store *st, const struct store_view *view, unsigned *hits);

/* ---------------------------------------------------------------- reading and writing under the lock */

/* An entry is a key whose stripe this thread has locked. Between store_enter and store_leave, which
 * are at most microseconds apart, the thread calls nothing but store_entry_* on the store. These
 * keep FOUND and VIEW up to date. The thread may read a value in VIEW in place; a large one it must
 * pin (store_entry_pin). */
struct store_entry {
	bool found;
	enum store_origin origin; /* of the changes made through this entry */
	struct store_view view;

	/* The store's own. */
	struct store *store;
	const struct store_key *key;
	void *slot;
	unsigned slot_number;
};

/* To memcached's commands, a structure is a miss. */
static inline bool
store_entry_has_string(const struct store_entry *entry)
{
	return entry->found && entry->view.type == STORE_STRING;
}

/* Locks the stripe of KEY and looks the item up. A dead item is unlinked first, and is not found.
 * KEY must stay until store_leave. */
void store_enter(struct store *st, const struct store_key *key, struct store_entry *entry);
void store_leave(struct store_entry *entry);

/* Like store_enter, for changes that do not come from a client. */
static inline void
store_enter_from(struct store *st, const struct store_key *key, struct store_entry *entry,
    enum store_origin origin)
{
	store_enter(st, key, entry);
	entry->origin = origin;
}

/* These five need FOUND. store_entry_mark sets and clears marks and gives the item VERSION; 0 = the
 * version stays, STORE_VERSION_NEXT = the next. */
#define STORE_VERSION_NEXT UINT64_MAX

void store_entry_count(struct store_entry *entry);                   /* counts an access */
void store_entry_touch(struct store_entry *entry, uint32_t exptime); /* the version stays */
void store_entry_mark(struct store_entry *entry, uint8_t set, uint8_t clear, uint64_t version);
void store_entry_delete(struct store_entry *entry);
void store_entry_drop(struct store_entry *entry); /* the same for an item that is elsewhere now */

/* Writes VALUE over the present one, and gives the item VERSION, or the next where that is 0.
 * False, and nothing is changed, where SIZE is not the present size, the value is large or
 * compressed, or the item has no room for a chosen VERSION: put a new item then. */
bool store_entry_overwrite(
    struct store_entry *entry, const char *value, size_t size, uint64_t version);

/* These change parts of a string of any size in place, which is possible unless it is pinned or
 * compressed. OFFSET counts the tail of a long key. store_entry_patched makes them one change. */
bool store_entry_may_patch(const struct store_entry *entry);
void store_entry_patch(struct store_entry *entry, size_t offset, const char *bytes, size_t n);
void store_entry_patched(struct store_entry *entry);

/* Links the complete PENDING in place of the present item, and empties it. VERSION as above; for
 * one above 0 PENDING must have been allocated as versioned. False where the index had no memory:
 * the old state stays. */
bool store_entry_put(
    struct store_entry *entry, struct store_pending *pending, uint64_t version, uint8_t marks);

/* Holds the value beyond store_leave, until store_unpin; only if SIZE > 0 and store_view_value is NULL. */
struct store_pin *store_entry_pin(struct store_entry *entry);

/* ---------------------------------------------------------------- milliseconds */

/* AT is the last millisecond of an item's life on the store's clock, as in Redis; 0 = never. An item
 * needs 3 more bytes for it. store_entry_touch sets whole seconds again. */
#define STORE_EXPIRY_MS_MAX (STORE_EXPTIME_MAX * UINT64_C(1000) - 1)

static inline void
store_head_expire(struct store_head *head, uint64_t at)
{
	if (at > STORE_EXPIRY_MS_MAX)
		at = STORE_EXPIRY_MS_MAX;
	/* The clock begins at second 1, so an earlier time is over. */
	head->exptime = at < 1000 ? at != 0 : (uint32_t)(at / 1000);
	head->ms = at < 1000 ? 0 : (uint16_t)(at % 1000 + 1);
}

/* Returns AT for any item. VIEW needs STORE_READ_META. */
static inline uint64_t
store_view_expiry(const struct store_view *view)
{
	return view->exptime == 0 ? 0 : view->exptime * UINT64_C(1000) + view->ms - 1;
}

/* Gives the item of ENTRY the expiry AT and a new sequence number, so observers see a SET. AT 0 is a
 * plain touch. False, and nothing is changed, if the item has no room: call store_expire. */
bool store_entry_expire(struct store_entry *entry, uint64_t at);

/* Does the same by copying the item, if it still has SEQNO: STORE_OK, STORE_EXISTS or
 * STORE_NOT_FOUND. Without memory for the copy, AT is rounded up to a whole second. The caller holds
 * no entry. */
enum store_result store_expire(
    struct store *st, const struct store_key *key, uint64_t seqno, uint64_t at);

/* store_entry_touch with MS as in struct store_head, for a change that was decided elsewhere. An item
 * without room lives until the next whole second. */
void store_entry_touch_ms(struct store_entry *entry, uint32_t exptime, uint16_t ms);

/* Tells the store how to read its clock in milliseconds. It asks only about items whose last second
 * has come, from any thread and with locks held. Call this before other threads use the store.
 * Without a source the clock moves in whole seconds. */
typedef uint64_t store_clock_source(void *context);
void store_clock_source_set(struct store *st, store_clock_source *read, void *context);
uint64_t store_clock_ms(const struct store *st);

/* The Unix time in milliseconds at which the store's clock was 0, or 0 if that is not known. The
 * store only keeps it: files have it, so that expiries in milliseconds stay exact over a restart. Any
 * thread. */
void store_epoch_set(struct store *st, int64_t epoch_ms);
int64_t store_epoch(const struct store *st);

/* Takes EPOCH_MS from a file that was written when the clock showed SAVED, and moves the clock to the
 * Unix second WALL. False, and nothing is changed, if the wall clock was set back or too far ahead. */
bool store_epoch_resume(struct store *st, int64_t epoch_ms, uint32_t saved, uint64_t wall);

/* Makes store_clock_ms return MS to this thread, until a call with 0. Returns the previous MS. */
uint64_t store_clock_hold(uint64_t ms);

/* Whether release 0.2.0 cannot hold the item: it has room for milliseconds, or an encoded name. For
 * views under the stripe's lock. */
bool store_view_is_extended(const struct store_key *key, const struct store_view *view);

/* ---------------------------------------------------------------- long keys */

/* The tail of a long key is stored in front of the value (base/key_name.h). The other functions, and
 * so replication and all files, treat both as one value. These hide the tail. */

struct store_view store_view_skip(const struct store_view *view, size_t tail_len);

/* Returns VIEW without the tail of KEY. The copy's PIN, or one that store_view_pin makes of the copy,
 * yields the value only. Unpin one of the two views, and give the original to store_read_end. VALUE
 * may be NULL even if SIZE is small. */
static inline struct store_view
store_value_view(const struct store_key *key, const struct store_view *view)
{
	if (likely(key->len != KEY_NAME_MAX))
		return *view;
	return store_view_skip(view, key_name_parse(slice_of(key->data, key->len)).tail_len);
}

/* Copies N bytes of the value from OFFSET on. If VALUE is NULL, VIEW must be under the stripe's lock
 * or have a PIN. Observers and visitors may call this function and the next. */
void store_view_read(
    const struct store *st, const struct store_view *view, size_t offset, char *to, size_t n);

/* Writes the client's whole key to TO and returns its length, which is that of
 * key_name_parse. VIEW is an original, as for store_view_read. */
size_t store_view_key(
    const struct store *st, const struct store_key *key, const struct store_view *view, char *to);

/* store_alloc and store_offer for a key with TAIL, which may be empty. HEAD->size does not count the
 * tail. Both may allocate. */
enum store_result store_alloc_value(struct store *st, struct store_pending *pending,
    const struct store_key *key, const struct store_head *head, struct slice tail);
enum store_result store_offer_value(struct store *st, struct store_pending *pending,
    const struct store_key *key, const struct store_head *head, struct slice tail,
    const char *value);

/* ---------------------------------------------------------------- whole-store operations */

/* Tells whether a client that names VERSION means the item in VIEW as it is. It is its version; where stores share their
 * numbers also the lower 32 bits of that, which is all that some clients keep. For views under the stripe's lock. */
bool store_is_version(const struct store *st, const struct store_view *view, uint64_t version);

/* Sequence numbers. store_seqno: the highest that this store has given or heard of.
 * store_seqno_take: a new one above all of these, for the caller. store_seqno_raise: all later ones
 * will be above SEQNO (at most STORE_SEQNO_MAX). */
uint64_t store_seqno(const struct store *st);
uint64_t store_seqno_take(struct store *st);
void store_seqno_raise(struct store *st, uint64_t seqno);

/* Lets stores that hear of each other's sequence numbers never give the same one. Of each STRIDE
 * numbers (a power of two) this store gives the one at OFFSET, which lies in the first half of
 * them. From UNTIL on, the numbers belong to a later agreement between the stores. A store that has
 * heard of such a number, but not of the agreement, goes on at the same offset in the second half,
 * where no store of that agreement gives any. A new store gives all numbers. */
void store_version_stride(struct store *st, uint32_t stride, uint32_t offset, uint64_t until);

/* Lets what this store changes in that case be older than all that is made under the later agreement: its numbers follow on AFTER
 * then, which is below UNTIL and above all that were given before. 0 = they do not. */
void store_version_late(struct store *st, uint64_t after);

/* store_flush_seqno makes all items dead whose sequence number is at most SEQNO (at most
 * STORE_SEQNO_MAX), and lets store_put.newer refuse such ones from then on. store_flushed is the
 * highest such number so far. */
void store_flush_seqno(struct store *st, uint64_t seqno, enum store_origin origin);
uint64_t store_flushed(const struct store *st);

/* Makes all items dead at the time AT that were stored before it; 0 or a past time = now. A later
 * call replaces a flush that is not due yet. */
void store_flush(struct store *st, uint32_t at);

/* When the next flush is due, or 0. One that is being carried out is due at 1. A flush is always
 * in this result or in that of a later call of store_flushed. */
uint32_t store_flush_due(const struct store *st);

/* Sizes the index of an empty store for so many ITEMS, which saves growing it. No other thread may
 * call the store. */
void store_expect(struct store *st, uint64_t items);

/* Has the system provide the memory that the next items will use. Any thread may call it, to take
 * that work from a thread that fills the store and also calls store_maintenance. */
void store_prefault(struct store *st);

/* Changes the memory limit while the store serves; store_maintenance gives pages back. False where
 * BYTES is below 1 MiB or above store_limit_max, or where others have taken the room of a memory
 * file that a lower limit had given back. */
bool store_limit_set(struct store *st, size_t bytes);

/* The highest limit that there are addresses for: see "memory_max" and README.md. */
uint64_t store_limit_max(const struct store *st);

/* The memory limit as it is at present, in bytes. */
uint64_t store_limit(const struct store *st);

/* Does a slice of maintenance, below 1 ms: frees expired items, balances the classes, prefaults
 * memory. Returns the milliseconds until the next slice is due (0 = at once). One thread at a time
 * calls it. The call is a quiescent point, and may wait for readers, so that no request has to:
 * then it lasts as long as the longest turn of any thread. */
unsigned store_maintenance(struct store *st);

/* Tells the store that a thread calls store_maintenance, and how to wake it. Any thread calls WAKE,
 * with locks held: it must not block or call the store. WAKE and CONTEXT must stay valid until all
 * threads that call the store have ended, or have passed a quiescent point after
 * store_waker_set(st, NULL, NULL). */
typedef void store_waker(void *context);
void store_waker_set(struct store *st, store_waker *wake, void *context);

/* Begins to move a page from class FROM to class TO, numbered as in store_class_stats. FROM -1 =
 * any class (STORE_REASSIGN_BADCLASS where none has a page to spare); STORE_POOL = the pool of free
 * pages. A class keeps its last page. */
#define STORE_POOL 0
enum store_reassign {
	STORE_REASSIGN_OK,
	STORE_REASSIGN_BUSY,
	STORE_REASSIGN_BADCLASS,
	STORE_REASSIGN_NOSPARE,
	STORE_REASSIGN_SAME
};
enum store_reassign store_reassign(struct store *st, int from, int to);

/* Changes the policy of all pools that have none of their own. */
void store_eviction_set(struct store *st, enum store_eviction eviction);

/* Level 0: the store moves no page by itself; 1: it does (the default). */
void store_automove_set(struct store *st, unsigned level);

/* ---------------------------------------------------------------- observers */

struct structure_change;

struct store_mutation {
	enum store_event event;
	enum store_origin origin;
	const struct store_key *key;   /* NULL for the flush events */
	const struct store_view *view; /* likewise; the new state, or the last of a removed item */

	/* Of the change; a deletion has one of its own. For FLUSH, the highest dead sequence number.
	 * For FLUSH_AT, the due time on the store's clock, or 0 if the flush was cancelled. */
	uint64_t version;
	int slab_class;
	bool created;  /* STORE_EVENT_SET: the key had no item */
	bool replaces; /* STORE_EVENT_SET: the value owes nothing to the previous one */
	const struct structure_change *change; /* see structure.h and strings/string_edit.h */
};

/* Called for each mutation with the stripe locked: it must not block, and of the store it may call
 * store_view_seqno, store_view_hits, store_clock, store_seqno and store_seqno_take only. A change of
 * STORE_COPY alone is no mutation. Flush events arrive with no stripe locked, so concurrent ones
 * may be out of order. A flush that does not raise store_flushed is not reported. */
typedef void store_observer(void *context, const struct store_mutation *mutation);

/* Adds and removes observers, from any thread. A store takes at most STORE_OBSERVERS_MAX
 * different ones in its life; one that was removed can come back. Without observers mutations cost
 * less. Other threads may call a removed observer a last few times, so CONTEXT must outlive the
 * store. */
#define STORE_OBSERVERS_MAX 9
void store_observe(struct store *st, store_observer *observer, void *context);
void store_unobserve(struct store *st, store_observer *observer, void *context);

/* store_replicated tells the store whether other nodes keep copies of its items. If so, the
 * sequence numbers of a key always grow: a version that a client chose for an item without room for
 * a number of its own may give way to the next one. And each thread remembers the last items whose
 * hit counter it has raised. store_heat_take visits those of the calling thread that are no copies,
 * and forgets them; it returns how many more there were than the thread could remember. The visitor
 * must not call the store. */
void store_replicated(struct store *st, bool replicated);
typedef void store_heat_visitor(void *context, const struct store_key *key);
unsigned store_heat_take(struct store *st, store_heat_visitor *visit, void *context);

/* Raises the hit counter of the copy under KEY, which was read on another node. False where there
 * is no copy. */
bool store_heat(struct store *st, const struct store_key *key);

/* Warmth carries an item's standing in eviction to another store: STORE_COLD for an item that nobody
 * has read, and one more for each hit. An unread item that was just written has STORE_WARMTH_UNKNOWN.
 * store_entry_warmth needs FOUND. store_warm raises the hit counter of the item under KEY. */
enum { STORE_WARMTH_UNKNOWN, STORE_COLD };
uint8_t store_entry_warmth(const struct store_entry *entry);
void store_warm(struct store *st, const struct store_key *key, uint8_t warmth);

/* Whether a new item with KEY and HEAD would evict another. An estimate that takes no lock. */
bool store_would_evict(
    const struct store *st, const struct store_key *key, const struct store_head *head);

/* ---------------------------------------------------------------- walking */

/* Visits all live items, in no order: *CURSOR is 0 at first; false after the last. Each call visits
 * the items of a few buckets with their stripe locked. An item that exists throughout is never
 * missed, because the index moves items only to later buckets; it may be seen twice. The visitor must not call the store. */
typedef void store_visitor(
    void *context, const struct store_key *key, const struct store_view *view, int slab_class);
bool store_walk(struct store *st, uint64_t *cursor, store_visitor *visit, void *context);

/* A walk that visits each key at most once, also while the index grows. It visits every key that
 * has an item during the whole scan. Zero it before the first call. */
struct store_scan {
	uint32_t next, steps;
};

/* Visits the items of one step, usually one bucket, with their stripe locked. Returns false after
 * the last step. Of the store, the visitor may call store_view_seqno and store_view_pin only. */
bool store_scan(struct store *st, struct store_scan *scan, store_visitor *visit, void *context);

/* The STEPS that a scan would have if it began now. */
uint32_t store_scan_steps(const struct store *st);

/* Whether a scan can go on with STEPS, which came from outside. False also if the index has grown so
 * much since the scan began that a step would hold its stripe for long. */
bool store_scan_is_valid(const struct store *st, uint32_t steps);

/* store_entry_pin for any view under the lock. NULL if the item is compressed: copy its value. */
struct store_pin *store_view_pin(const struct store_view *view);

/* ---------------------------------------------------------------- why reads miss */

/* One key of 64 is in a sample, or of a higher power of two: its hash has none of these bits. */
#define STORE_SAMPLED_BITS 0xfc0u

static inline bool
store_samples(uint64_t hash)
{
	return unlikely((hash & STORE_SAMPLED_BITS) == 0);
}

/* A client has asked for KEY, and there was no item. */
void store_missed(struct store *st, const struct store_key *key);

/* The same for a touch: it guides eviction, but is left out of store_misses. */
void store_wanted(struct store *st, const struct store_key *key);

/* Sets all counters to zero; levels stay. */
void store_stats_reset(struct store *st);

/* For tests: compresses all items that it can without evicting, and returns how many. */
uint64_t store_compress_all(struct store *st);

/* Panics if an invariant does not hold. No other thread may call the store meanwhile. */
void store_check(struct store *st);

const char *store_eviction_name(enum store_eviction eviction);

#endif
