/* slab/flush_marks.c: the table of flush marks; see flush.h.
 *
 * It is a chained hash table by database and prefix. The hash takes one byte at a time, so one pass
 * over a key gives the hash of each of its prefixes; only lengths that some mark has are looked up.
 *
 * Readers take no lock. A writer publishes a mark, then its length, then FLUSH_HORIZON, each with
 * release, and readers load them with acquire in the reverse order. When the sweep has finished a
 * mark, its length and the horizon go back. A reader that has found an item of that mark and then
 * misses the mark has also missed the unlink, which the stripe's sequence reveals. A dropped mark is
 * freed after an RCU grace period.
 */
#include "slab/flush_marks.h"

#include <endian.h>
#include <errno.h>
#include <stdlib.h>

#include "slab/expire.h"
#include "slab/maintenance.h"
#include "slab/observe.h"
#include "slab/seqno.h"
#include "slab/thread.h"

#define SMALL_PART 64 /* a small database has less than this part of the keys */

#define SLOT_BITS   16u
#define MARKS_MOST  (4 * STORE_FLUSH_MARKS_MAX) /* peers' marks can exceed the clients' limit */
#define MARGIN_MAX  (UINT64_C(1) << 22)         /* see flush_with_writers */
#define ROUNDS_MAX  8u
#define DROPS_SLICE 256u /* each becomes a record of the journal */

#define ENCODED_HIGH 255u

static_assert(
    STORE_PREFIX_MAX <= UINT8_MAX && STORE_HIGH_DATABASES <= UINT16_MAX, "fields of marks");

/* ---------------------------------------------------------------- looking up */

static uint64_t
hash_add(uint64_t hash, char byte)
{
	return (hash ^ (unsigned char)byte) * UINT64_C(0x9e3779b97f4a7c15);
}

static uint64_t
hash_of(const struct store *st, unsigned database, struct slice prefix)
{
	uint64_t hash = hash_add(st->options.hash_seed, (char)database);

	for (size_t i = 0; i < prefix.len; i++)
		hash = hash_add(hash, prefix.ptr[i]);
	return hash;
}

static struct flush_mark **
slot_of(const struct flush_marks *all, uint64_t hash)
{
	return &load_acquire(&all->slots)[hash >> (64 - SLOT_BITS)];
}

static struct flush_mark *
find_in(struct flush_mark *const *slot, unsigned database, struct slice prefix)
{
	struct flush_mark *m = load_acquire(slot);

	while (m != NULL &&
	    (m->database != database || !slice_equal(prefix, slice_of(m->prefix, m->len))))
		m = load_acquire(&m->chain);
	return m;
}

static struct flush_mark *
find(const struct store *st, unsigned database, struct slice prefix)
{
	if (load_acquire(&st->marks->slots) == NULL)
		return NULL;
	return find_in(slot_of(st->marks, hash_of(st, database, prefix)), database, prefix);
}

static uint64_t
highest_in_database(
    const struct store *st, const struct prefix_lengths *lengths, struct key_parts key)
{
	const uint32_t end = load_acquire(&lengths->end);
	uint64_t hash = hash_add(st->options.hash_seed, (char)key.db), highest = 0;

	for (size_t len = 0; len < end; hash = hash_add(hash, key.head.ptr[len++])) {
		const struct flush_mark *m = load_acquire(&lengths->counts[len]) == 0
		    ? NULL
		    : find_in(slot_of(st->marks, hash), key.db, slice_of(key.head.ptr, len));

		if (m != NULL && load_relaxed(&m->seqno) > highest)
			highest = load_relaxed(&m->seqno);
		if (len == key.head.len)
			break;
	}
	return highest;
}

/* Returns the highest sequence number of the marks that match NAME and have one of LENGTHS. */
static uint64_t
highest_of(const struct store *st, const struct prefix_lengths *lengths, struct slice name)
{
	struct key_parts key = key_name_parse(name);
	const uint64_t own = highest_in_database(st, lengths, key);
	uint64_t common;

	if (!key_db_is_high(key.db))
		return own;
	key.db = STORE_HIGH_DATABASES;
	common = highest_in_database(st, lengths, key);
	return own > common ? own : common;
}

bool
item_is_marked(const struct store *st, const struct item *it)
{
	const uint64_t seqno = item_seqno(it);
	const size_t len = load_relaxed(&it->nkey);
	char name[UINT8_MAX];

	(void)load_acquire(&st->flush_horizon); /* item_flushed has loaded it without an order */
	if (seqno <= load_relaxed(&st->flush_seqno))
		return true;
	chunk_read(name, it->data, len);
	return seqno <= highest_of(st, &st->marks->active, slice_of(name, len));
}

uint64_t
store_flushed_key(const struct store *st, const struct store_key *key)
{
	const uint64_t all = load_relaxed(&st->flush_seqno);
	uint64_t marked;

	if (likely(load_relaxed(&st->marks->held.total) == 0))
		return all;
	marked = highest_of(st, &st->marks->held, slice_of(key->data, key->len));
	return marked > all ? marked : all;
}

uint64_t
store_flushed_ever(const struct store *st)
{
	const uint64_t all = load_relaxed(&st->flush_seqno), ever = load_relaxed(&st->marks->ever);

	return ever > all ? ever : all;
}

bool
store_has_room_for_mark(const struct store *st, unsigned database, struct slice prefix)
{
	return load_relaxed(&st->marks->held.total) < STORE_FLUSH_MARKS_MAX || prefix.len == 0 ||
	    find(st, database, prefix) != NULL;
}

struct store_flush_stats
store_flush_stats(const struct store *st)
{
	const struct flush_marks *all = st->marks;

	return (struct store_flush_stats){load_relaxed(&all->held.total),
	    load_relaxed(&all->active.total), load_relaxed(&all->serial)};
}

/* ---------------------------------------------------------------- setting */

static void
lengths_add(struct prefix_lengths *lengths, uint32_t len)
{
	store_release(&lengths->counts[len], lengths->counts[len] + 1);
	if (len >= lengths->end)
		store_release(&lengths->end, len + 1);
	store_relaxed(&lengths->total, lengths->total + 1);
}

static void
lengths_remove(struct prefix_lengths *lengths, uint32_t len)
{
	uint32_t end = lengths->end;

	store_release(&lengths->counts[len], lengths->counts[len] - 1);
	while (end > 0 && lengths->counts[end - 1] == 0)
		end--;
	store_release(&lengths->end, end);
	store_relaxed(&lengths->total, lengths->total - 1);
}

static struct store_flush_mark
describe(const struct flush_mark *m)
{
	return (struct store_flush_mark){m->seqno, m->database, slice_of(m->prefix, m->len)};
}

static void
tell(const struct store *st, enum store_event event, const struct store_flush_mark *mark,
    enum store_origin origin)
{
	const struct store_mark_mutation told = {
	    {.event = event, .origin = origin, .version = mark->seqno}, *mark};

	observers_tell(st, &told.mutation);
}

/* Enters a mark for the prefix of MARK that makes nothing dead yet. NULL if there is no room. */
static struct flush_mark *
enter(struct store *st, const struct store_flush_mark *mark) REQUIRES(st->marks->lock)
{
	struct flush_marks *all = st->marks;
	struct flush_mark **slot, *m;

	if (all->slots == NULL)
		store_release(&all->slots, calloc((size_t)1 << SLOT_BITS, sizeof(void *)));
	if (all->slots == NULL || all->held.total >= MARKS_MOST ||
	    (m = malloc(sizeof(*m) + mark->prefix.len)) == NULL)
		return NULL;
	slot = slot_of(all, hash_of(st, mark->database, mark->prefix));
	*m = (struct flush_mark){
	    .chain = *slot, .database = (uint16_t)mark->database, .len = (uint8_t)mark->prefix.len};
	bytes_copy(m->prefix, mark->prefix.ptr, m->len);
	TAILQ_INSERT_HEAD(&all->all, m, link);
	store_release(slot, m);
	lengths_add(&all->held, m->len);
	return m;
}

static void
move_to_end(struct flush_marks *all, struct flush_mark *m)
{
	if (all->first_active == m)
		all->first_active = TAILQ_NEXT(m, link);
	TAILQ_REMOVE(&all->all, m, link);
	TAILQ_INSERT_TAIL(&all->all, m, link);
	if (all->first_active == NULL)
		all->first_active = m;
	m->serial = all->serial + 1;
	store_relaxed(&all->serial, m->serial);
}

/* Lets allocations and the walk over the pages look for the flushed items. */
static void
make_pages_due(struct store *st) REQUIRES(st->marks->lock)
{
	store_relaxed(&st->flushes, st->flushes + 1);
	for (uint32_t id = 1; id <= classes_made(st); id++)
		store_relaxed(&st->classes[id].earliest, 1u);
}

/* The sweep skips most of the index for a small database, and so is done long before that walk. */
static bool
is_small(const struct store *st, unsigned database)
{
	const int64_t keys = (int64_t)thread_keyspace(st, database).keys;

	return keys * SMALL_PART < (int64_t)(items_exactly(st) - thread_copies(st));
}

static void
activate(struct store *st, struct flush_mark *m, uint64_t seqno) REQUIRES(st->marks->lock)
{
	const bool has_many = m->database == STORE_HIGH_DATABASES;
	struct flush_marks *all = st->marks;

	if (m->database == 0)
		raise_relaxed(&all->ever, seqno);
	store_relaxed(&m->seqno, seqno);
	if (!m->active)
		lengths_add(&all->active, m->len);
	if (seqno > st->flush_horizon)
		store_release(&st->flush_horizon, seqno);
	m->active = true;
	m->released = false;
	m->ticket = sweep_begin(
	    st, has_many ? STORE_ALL_DATABASES & ~1u : 1u << store_database_class(m->database));
	if (all->first_active == NULL)
		(void)maintenance_wake(st);
	move_to_end(all, m);
	if (has_many || !is_small(st, m->database))
		make_pages_due(st);
}

/* M is the present mark for the same prefix, or NULL. */
static bool
is_known(const struct store *st, const struct flush_mark *m, const struct store_flush_mark *mark)
    REQUIRES(st->marks->lock)
{
	return mark->seqno <= st->flush_seqno || (m != NULL && mark->seqno <= m->seqno);
}

bool
store_flush_mark_is_news(struct store *st, const struct store_flush_mark *mark)
{
	const struct flush_mark *m;
	bool is_news;

	flush_marks_lock(st);
	m = find(st, mark->database, mark->prefix);
	is_news = !is_known(st, m, mark);
	lock_release(&st->marks->lock);
	return is_news;
}

enum outcome { MARK_SET, MARK_KNOWN, MARK_NO_ROOM };

/* Observers hear of the mark before it takes effect. So whoever finds an item dead, and then waits
 * for the journal, waits for the mark too. */
static enum outcome
set(struct store *st, const struct store_flush_mark *mark, enum store_origin origin)
    REQUIRES(st->marks->lock)
{
	struct flush_mark *m;

	ASSERT(mark->seqno <= STORE_SEQNO_MAX && mark->database <= STORE_HIGH_DATABASES &&
	    mark->prefix.len <= STORE_PREFIX_MAX);
	m = find(st, mark->database, mark->prefix);
	if (is_known(st, m, mark))
		return MARK_KNOWN;
	if (m == NULL && (m = enter(st, mark)) == NULL)
		return MARK_NO_ROOM;
	if (key_db_is_high(mark->database))
		store_use_high_databases(st);
	tell(st, STORE_EVENT_FLUSH_MARK, mark, origin);
	activate(st, m, mark->seqno);
	return MARK_SET;
}

bool
store_flush_prefix(struct store *st, const struct store_flush_mark *mark, enum store_origin origin)
{
	enum outcome outcome;

	flush_marks_lock(st);
	seqno_raise(st, mark->seqno);
	outcome = set(st, mark, origin);
	lock_release(&st->marks->lock);
	if (outcome == MARK_NO_ROOM)
		store_flush_seqno(st, mark->seqno, origin);
	return outcome != MARK_KNOWN;
}

/* Flushes the items of MARK up to now, or all items if MARK is NULL. Returns the sequence number.
 *
 * A writer such as incr or EXPIRE may have read an item before the flush, and take a sequence number
 * afterwards. If that is above the flush, the flushed value lives on. So if numbers were taken until
 * those writers had ended, the flush is repeated, far enough ahead to cover the next round's. */
static uint64_t
flush_with_writers(struct store *st, struct store_flush_mark *mark, enum store_origin origin,
    uint64_t limit, enum outcome *outcome) REQUIRES(st->marks->lock)
{
	uint64_t margin = 0, seqno = 0;
	unsigned rounds = 0;

	do {
		const uint64_t before = store_seqno(st);

		if (before > limit)
			break;
		seqno = before + margin < STORE_SEQNO_MAX ? before + margin : before;
		if (mark != NULL) {
			mark->seqno = seqno;
			*outcome = set(st, mark, origin);
		} else {
			(void)flush_marks_overtake(st, seqno);
		}
		sweep_await_writers(st);
		margin = store_seqno(st) - before;
		margin = margin < MARGIN_MAX / 8 ? 8 * margin : MARGIN_MAX;
	} while (store_seqno(st) > seqno && ++rounds < ROUNDS_MAX);
	seqno_raise(st, seqno);
	return seqno;
}

uint64_t
store_flush_prefix_now(struct store *st, unsigned database, struct slice prefix,
    enum store_origin origin, uint64_t limit)
{
	struct store_flush_mark mark = {.database = database, .prefix = prefix};
	enum outcome outcome = MARK_KNOWN;

	flush_marks_lock(st);
	(void)flush_with_writers(st, &mark, origin, limit, &outcome);
	lock_release(&st->marks->lock);
	if (outcome == MARK_NO_ROOM)
		store_flush_seqno(st, mark.seqno, origin);
	return mark.seqno;
}

uint64_t
flush_marks_overtake_writers(struct store *st, uint64_t limit)
{
	return flush_with_writers(st, NULL, STORE_FROM_SELF, limit, NULL);
}

bool
flush_marks_overtake(struct store *st, uint64_t seqno)
{
	if (seqno <= st->flush_seqno)
		return false;
	if (seqno > st->flush_horizon)
		store_release(&st->flush_horizon, seqno);
	store_release(&st->flush_seqno, seqno);
	st->marks->may_drop = true;
	make_pages_due(st);
	return true;
}

/* ---------------------------------------------------------------- dropping */

static bool
may_go(const struct store *st, const struct flush_mark *m)
{
	const struct flush_marks *all = st->marks;

	return !all->keeps || m->released || m->serial <= all->released ||
	    m->seqno <= st->flush_seqno;
}

void
flush_marks_retire(struct store *st)
{
	struct flush_marks *all = st->marks;
	struct flush_mark *m;

	while ((m = all->first_active) != NULL && m->ticket <= all->sweep.visits) {
		m->active = false;
		lengths_remove(&all->active, m->len);
		all->first_active = TAILQ_NEXT(m, link);
		all->may_drop |= may_go(st, m);
	}
	if (m == NULL && st->flush_horizon != st->flush_seqno)
		store_release(&st->flush_horizon, st->flush_seqno);
}

static void
drop(struct store *st, struct flush_mark *m) REQUIRES(st->marks->lock)
{
	struct flush_marks *all = st->marks;
	const struct store_flush_mark mark = describe(m);
	struct flush_mark **at = slot_of(all, hash_of(st, mark.database, mark.prefix));

	tell(st, STORE_EVENT_FLUSH_MARK_DROP, &mark, STORE_FROM_SELF);
	while (*at != m)
		at = &(*at)->chain;
	store_release(at, m->chain);
	lengths_remove(&all->held, m->len);
	TAILQ_REMOVE(&all->all, m, link);
	TAILQ_INSERT_TAIL(&all->dropped, m, link);
}

bool
flush_marks_drop_some(struct store *st)
{
	struct flush_marks *all = st->marks;
	struct flush_mark *m = all->may_drop ? TAILQ_FIRST(&all->all) : NULL, *next;
	unsigned dropped = 0;

	for (; m != NULL && !m->active && dropped < DROPS_SLICE; m = next) {
		next = TAILQ_NEXT(m, link);
		if (may_go(st, m)) {
			drop(st, m);
			dropped++;
		}
	}
	all->may_drop = dropped == DROPS_SLICE;
	return all->may_drop;
}

static void
free_list(struct flush_mark_list *list)
{
	struct flush_mark *next;

	for (struct flush_mark *m = TAILQ_FIRST(list); m != NULL; m = next) {
		next = TAILQ_NEXT(m, link);
		free(m);
	}
}

void
flush_marks_collect(struct store *st)
{
	struct flush_mark_list dropped = TAILQ_HEAD_INITIALIZER(dropped);

	flush_marks_lock(st);
	TAILQ_CONCAT(&dropped, &st->marks->dropped, link);
	lock_release(&st->marks->lock);
	if (!TAILQ_EMPTY(&dropped))
		thread_await_readers();
	free_list(&dropped);
}

void
store_keep_flush_marks(struct store *st, bool keep)
{
	flush_marks_lock(st);
	st->marks->keeps = keep;
	st->marks->may_drop = true;
	lock_release(&st->marks->lock);
}

bool
store_forget_flushes(struct store *st)
{
	if (store_flushed(st) == 0 && store_flush_stats(st).marks == 0)
		return false;
	(void)store_sweep_begin(st, STORE_ALL_DATABASES);
	store_release_flush_marks(st, store_flush_stats(st).serial);
	store_sweep_all(st);
	flush_marks_lock(st);
	ASSERT(st->marks->held.total == 0);
	store_relaxed(&st->flush_seqno, 0);
	store_relaxed(&st->flush_horizon, 0);
	store_relaxed(&st->marks->ever, 0);
	lock_release(&st->marks->lock);
	return true;
}

void
store_release_flush_marks(struct store *st, uint64_t serial)
{
	flush_marks_lock(st);
	if (serial > st->marks->released) {
		st->marks->released = serial;
		st->marks->may_drop = true;
	}
	lock_release(&st->marks->lock);
}

void
store_release_flush_mark(struct store *st, const struct store_flush_mark *mark)
{
	struct flush_mark *m;

	flush_marks_lock(st);
	m = find(st, mark->database, mark->prefix);
	if (m != NULL && m->seqno == mark->seqno)
		m->released = st->marks->may_drop = true;
	lock_release(&st->marks->lock);
}

/* ---------------------------------------------------------------- listing and encoding */

uint64_t
store_visit_flush_marks(
    struct store *st, uint64_t after, store_flush_mark_visitor *visit, void *context)
{
	struct flush_marks *all = st->marks;
	struct flush_mark *m = NULL, *earlier;

	flush_marks_lock(st);
	TAILQ_FOREACH_REVERSE(earlier, &all->all, flush_mark_list, link)
	{
		if (earlier->serial <= after)
			break;
		m = earlier;
	}
	for (; m != NULL; m = TAILQ_NEXT(m, link)) {
		const struct store_flush_mark mark = describe(m);

		if (!visit(context, &mark))
			break;
	}
	after = m != NULL ? m->serial - 1 : all->serial;
	lock_release(&st->marks->lock);
	return after;
}

char *
store_flush_mark_encode(char *to, const struct store_flush_mark *mark)
{
	const uint64_t seqno = htole64(mark->seqno);
	const uint16_t database = htole16((uint16_t)mark->database);
	const bool is_high = key_db_is_high(mark->database);

	memcpy(to, &seqno, sizeof(seqno));
	to[8] = (char)(is_high ? ENCODED_HIGH : mark->database);
	to[9] = (char)mark->prefix.len;
	bytes_copy(to + STORE_FLUSH_MARK_HEAD, mark->prefix.ptr, mark->prefix.len);
	to += STORE_FLUSH_MARK_HEAD + mark->prefix.len;
	return is_high ? mempcpy(to, &database, sizeof(database)) : to;
}

static bool
take_high_database(struct store_flush_mark *mark, struct slice *bytes)
{
	uint16_t database;

	if (mark->database != ENCODED_HIGH || bytes->len < sizeof(database))
		return false;
	memcpy(&database, bytes->ptr, sizeof(database));
	slice_advance(bytes, sizeof(database));
	mark->database = le16toh(database);
	return key_db_is_high(mark->database) && mark->database <= STORE_HIGH_DATABASES;
}

bool
store_flush_mark_decode(struct store_flush_mark *mark, struct slice *bytes)
{
	struct slice rest = *bytes;
	uint64_t seqno;

	if (bytes->len < STORE_FLUSH_MARK_HEAD)
		return false;
	memcpy(&seqno, bytes->ptr, sizeof(seqno));
	*mark = (struct store_flush_mark){le64toh(seqno), (unsigned char)bytes->ptr[8],
	    slice_of(bytes->ptr + STORE_FLUSH_MARK_HEAD, (unsigned char)bytes->ptr[9])};
	if (mark->seqno > STORE_SEQNO_MAX || mark->prefix.len > STORE_PREFIX_MAX ||
	    mark->prefix.len > bytes->len - STORE_FLUSH_MARK_HEAD)
		return false;
	slice_advance(&rest, STORE_FLUSH_MARK_HEAD + mark->prefix.len);
	if (key_db_is_high(mark->database) && !take_high_database(mark, &rest))
		return false;
	*bytes = rest;
	return true;
}

static bool
encode_next(void *context, const struct store_flush_mark *mark)
{
	char **to = context;

	*to = store_flush_mark_encode(*to, mark);
	return true;
}

bool
flush_marks_save(struct store *st, char **bytes, size_t *size)
{
	char *end = *bytes = malloc((size_t)st->marks->held.total * STORE_FLUSH_MARK_MAX + 1);

	if (end == NULL)
		return false;
	(void)store_visit_flush_marks(st, 0, encode_next, &end);
	*size = (size_t)(end - *bytes);
	return true;
}

void
flush_marks_load(struct store *st, struct slice bytes)
{
	struct store_flush_mark mark;

	while (store_flush_mark_decode(&mark, &bytes))
		(void)store_flush_prefix(st, &mark, STORE_FROM_DISK);
}

/* ---------------------------------------------------------------- life */

int
flush_marks_init(struct store *st)
{
	if ((st->marks = calloc(1, sizeof(*st->marks))) == NULL)
		return -ENOMEM;
	lock_init(&st->marks->turn, LOCK_FLUSH_TURN);
	lock_init(&st->marks->lock, LOCK_FLUSH);
	TAILQ_INIT(&st->marks->all);
	TAILQ_INIT(&st->marks->dropped);
	return 0;
}

void
flush_marks_fini(struct store *st)
{
	if (st->marks == NULL)
		return;
	free_list(&st->marks->all);
	free_list(&st->marks->dropped);
	free((void *)st->marks->slots);
	free(st->marks);
}
