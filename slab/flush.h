/* slab/flush.h: a third face of the store: flushes by prefix, and the sweep that frees their items.
 *
 * A flush mark makes all items dead that are in its database, whose key begins with its prefix, and
 * whose sequence number is at most its own. Setting a mark takes constant time. Its life:
 *
 *	ACTIVE --the sweep has visited every stripe--> SWEPT --released--> dropped
 *
 * Reads look at active marks. A swept mark only keeps out old values from other nodes and from the
 * journal. Any thread that has joined the store may call these functions while it holds no entry.
 */
#ifndef SLAB_FLUSH_H
#define SLAB_FLUSH_H

#include "base/key_name.h"
#include "slab/store.h"

#define STORE_PREFIX_MAX      KEY_HEAD_MAX
#define STORE_FLUSH_MARKS_MAX 65536u /* from here on, clients' flushes should be refused */
#define STORE_ALL_DATABASES   ((1u << KEY_LOW_DATABASES) - 1) /* as a bit mask of classes */
#define STORE_HIGH_DATABASES  KEY_DATABASES /* as the database of a mark: all the high ones */

struct store_flush_mark {
	uint64_t seqno;      /* at most STORE_SEQNO_MAX */
	unsigned database;   /* at most STORE_HIGH_DATABASES */
	struct slice prefix; /* of the client's key; empty = the whole database */
};

/* store_flush_seqno for all items so far, and for what writes in flight make of them. Returns the
 * sequence number. It locks each stripe in turn. Once the store's sequence number is above LIMIT,
 * the flush goes no further; the result is 0 if it had not begun. */
uint64_t store_flush_now(struct store *st, enum store_origin origin, uint64_t limit);

/* Sets MARK, or raises the mark with the same database and prefix. All later sequence numbers are
 * higher. Returns false if MARK is no news. If memory is out, or the store has four times
 * STORE_FLUSH_MARKS_MAX marks, it flushes ALL items up to the mark's sequence number instead. */
bool store_flush_prefix(
    struct store *st, const struct store_flush_mark *mark, enum store_origin origin);

/* The same for all items of DATABASE and PREFIX so far, and for what writes in flight make of them.
 * The result and LIMIT are as for store_flush_now. It locks each stripe in turn. */
uint64_t store_flush_prefix_now(struct store *st, unsigned database, struct slice prefix,
    enum store_origin origin, uint64_t limit);

/* Whether store_flush_prefix would change anything. */
bool store_flush_mark_is_news(struct store *st, const struct store_flush_mark *mark);

/* Whether a mark for DATABASE and PREFIX would stay within STORE_FLUSH_MARKS_MAX. There is always
 * room for a whole database. */
bool store_has_room_for_mark(const struct store *st, unsigned database, struct slice prefix);

/* Returns the highest sequence number that any flush or mark has made dead for KEY, or 0. It takes
 * no lock, so the caller may hold an entry. */
uint64_t store_flushed_key(const struct store *st, const struct store_key *key);

/* Returns the highest sequence number of all flushes and marks that database 0 has ever had. */
uint64_t store_flushed_ever(const struct store *st);

/* What observers get with STORE_EVENT_FLUSH_MARK, just before the mark takes effect, and with
 * STORE_EVENT_FLUSH_MARK_DROP. These events arrive one at a time, with no stripe locked. */
struct store_mark_mutation {
	struct store_mutation mutation;
	struct store_flush_mark mark;
};

static inline const struct store_flush_mark *
store_mutation_mark(const struct store_mutation *m)
{
	return &((const struct store_mark_mutation *)(const void *)m)->mark;
}

/* ---------------------------------------------------------------- the sweep */

/* The index tells 16 classes of databases apart. Database 0 has one to itself. */
static inline unsigned
store_database_class(unsigned db)
{
	return key_db_is_high(db) ? 1 + db % (KEY_LOW_DATABASES - 1) : db;
}

/* Asks for a sweep of the classes in the bit mask DATABASES, and returns its ticket. */
uint64_t store_sweep_begin(struct store *st, uint32_t databases);

/* Does a slice of the sweep, below 1 ms, unless TICKET is done. Returns whether it is done: no item
 * of its databases that was flushed before store_sweep_begin is linked or counted any more.
 * store_maintenance sweeps too, at a slower pace. */
bool store_sweep(struct store *st, uint64_t ticket);

/* Finishes the sweep, and drops the marks that may go. Takes time in proportion to the items. */
void store_sweep_all(struct store *st);

/* ---------------------------------------------------------------- keeping marks
 *
 * Each mark gets the next serial number of the store when it is set or raised. */

/* Whether swept marks stay until they are released. A new store drops them at once. A mark that
 * store_flush_seqno has overtaken goes in any case. */
void store_keep_flush_marks(struct store *st, bool keep);

/* Release the marks up to SERIAL, or MARK if it has not been raised. */
void store_release_flush_marks(struct store *st, uint64_t serial);
void store_release_flush_mark(struct store *st, const struct store_flush_mark *mark);

/* Visits the marks behind the serial number AFTER in order, until VISIT refuses one by returning
 * false. Returns the serial number up to which all were taken. VISIT must not call the store. */
typedef bool store_flush_mark_visitor(void *context, const struct store_flush_mark *mark);
uint64_t store_visit_flush_marks(
    struct store *st, uint64_t after, store_flush_mark_visitor *visit, void *context);

struct store_flush_stats {
	uint64_t marks, active; /* ACTIVE: of the marks, those that are not swept yet */
	uint64_t serial;        /* the number given last */
};
struct store_flush_stats store_flush_stats(const struct store *st);

/* ---------------------------------------------------------------- marks in frames and files
 *
 *	 0       8          9        10
 *	 +-------+----------+--------+--------+
 *	 | seqno | database | length | prefix |     little endian
 *	 +-------+----------+--------+--------+
 *
 * A high database is written as 255, and its number follows the prefix in two bytes.
 */
#define STORE_FLUSH_MARK_HEAD 10u
#define STORE_FLUSH_MARK_MAX  (STORE_FLUSH_MARK_HEAD + STORE_PREFIX_MAX + 2)

/* Writes MARK at TO, and returns the end. */
char *store_flush_mark_encode(char *to, const struct store_flush_mark *mark);

/* Takes a mark off the front of *BYTES; its prefix points into them. False if they hold none. */
bool store_flush_mark_decode(struct store_flush_mark *mark, struct slice *bytes);

/* Frees all flushed items, and then forgets every flush and mark, so that the store accepts items
 * with any sequence number again. Returns whether there was one. No other thread may use the store. */
bool store_forget_flushes(struct store *st);

/* Drops the flush that store_flush has scheduled, if it is not due yet. */
void store_flush_cancel(struct store *st);

#endif
