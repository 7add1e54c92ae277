/* server/exec/read_loop.h: the fast path's loop over a run of reads, for all protocols.
 *
 * The keys have been prepared together (store_prepare). The answers are written one behind the other into the free
 * memory behind the output, each while the store's view of its item is open; those whose view was sound to its end are
 * committed. What is not simple (a large value, an item that has expired or is stale, one that is being changed at this
 * moment) is left to the executors.
 *
 * The loop, `answer`, is inlined once for each kind of read with the functions of that kind in it. Its
 * instructions are counted (bench/instructions), so it stands apart from the executors: it looks into the store by
 * slab/look.h, and no assert is in it.
 */
#ifndef SERVER_EXEC_READ_LOOP_H
#define SERVER_EXEC_READ_LOOP_H

#include "server/core/worker.h"
#include "server/exec/count.h"
#include "slab/look.h"
#include "slab/quota.h"

static_assert(WORKER_KEYS <= 64 && WORKER_BATCH <= 64, "a bit for each key that is missed");

#define COUNTED (STORE_READ_VALUE | STORE_READ_COUNT)

/* How a kind of read is answered. The functions write the answer at P and return its end. KEY lies in the request. */
struct read_kind {
	unsigned how; /* STORE_READ_... */
	size_t room;  /* the most bytes that an answer needs beside key and value */

	/* The answer with the item of VIEW. hit_any is the same function, not inlined, for the ways that are seldom
	 * gone. */
	char *(*hit)(
	    char *p, const struct worker *w, struct slice key, const struct store_view *view);
	char *(*hit_any)(
	    char *p, const struct worker *w, struct slice key, const struct store_view *view);
	char *(*miss)(char *p, struct slice key);

	bool timed; /* items that expire by the millisecond are common */
};

static ALWAYS_INLINE char *
put_value(char *p, const struct store_view *view)
{
	store_copy(p, view->value, view->size);
	return p + view->size;
}

static ALWAYS_INLINE bool
look_for(const struct look *look, const struct store_key *key, const struct read_kind *kind,
    unsigned how, struct store_view *view)
{
	return kind->timed ? look_timed(look, key, how, view) : look_plain(look, key, how, view);
}

/* Commits what is written up to P, and returns where NEED bytes more can be written. NULL where the output is full
 * or memory is out. */
static __attribute__((noinline, unused)) char *
more_room(struct conn *c, char *p, size_t need)
{
	outq_commit(&c->out, p);
	if (unlikely(outq_bytes(&c->out) > CONN_OUTPUT_LIMIT))
		return NULL;
	return outq_reserve(&c->out, &c->worker->source, need);
}

/* Values below this size are answered within the loop: their length has at most three digits. */
#define SHORT_VALUE 1000u

/* Returns the place in the output before which the answer with a short value must begin to have room. */
static ALWAYS_INLINE const char *
short_stop(const struct conn *c, const struct read_kind *kind)
{
	size_t need = kind->room + PROTO_KEY_MAX + SHORT_VALUE,
	       room = (size_t)(c->out.end - c->out.at);

	return likely(room >= need) ? c->out.end - need + 1 : c->out.at;
}

/* Copies VIEW field by field. Only the copy's address is taken, so the compiler can keep VIEW itself in registers. */
static ALWAYS_INLINE struct store_view
view_told(const struct store_view *view)
{
	return (struct store_view){
	    .version = view->version,
	    .value = view->value,
	    .size = view->size,
	    .flags = view->flags,
	    .exptime = view->exptime,
	    .age = view->age,
	    .marks = view->marks,
	    .fetched = view->fetched,
	};
}

/* Commits what is written up to P, makes room, and answers with VIEW; returns the end. NULL where there is no room,
 * or where the value cannot be copied. */
static __attribute__((noinline, unused)) char *
answer_long(struct conn *c, char *p, const struct read_kind *kind, struct slice name,
    const struct store_view *view)
{
	if (!look_copies(view->size))
		return NULL;
	p = more_room(c, p, kind->room + name.len + view->size);
	return p == NULL ? NULL : kind->hit_any(p, c->worker, name, view);
}

/* Answers KEY, which has no item or one that look_plain leaves alone: *MISSED says which. *SIZE is set to the bytes of the
 * answer. False where the item is not simple, or the output is full; with OWN also where there is none. */
static __attribute__((noinline, unused)) bool
answer_other(struct conn *c, const struct store_key *key, const struct read_kind *kind, bool own,
    bool *missed, uint32_t *size)
{
	const unsigned how = kind->how | (own ? LOOK_OWN : 0);
	struct worker *w = c->worker;
	const struct look look = look_of(w->store);
	struct slice name = slice_of(key->data, key->len);
	struct store_view view;
	enum look_result found = look_any(&look, key, how | LOOK_SINGLE, &view);
	char *p, *next;

	if (found == LOOK_HARD || (own && found == LOOK_NONE) ||
	    ((how & STORE_READ_META) && view.marks != 0))
		return false;
	p = more_room(c, c->out.at, kind->room + name.len + view.size);
	if (p == NULL)
		return false;
	next = found == LOOK_ITEM ? kind->hit_any(p, w, name, &view) : kind->miss(p, name);
	if (!look_end(&look, &view, how))
		return false;
	*missed = found == LOOK_NONE;
	if (*missed)
		store_missed(w->store, key);
	*size = (uint32_t)(next - p);
	outq_commit(&c->out, next);
	return true;
}

/* Gives an empty output its first block, so that the first answer finds room as all others do. */
static ALWAYS_INLINE void
block_begin(struct conn *c)
{
	if (likely(c->out.block == NULL))
		(void)outq_reserve(&c->out, &c->worker->source, OUTQ_BLOCK);
}

/* Gives the block back if there was no answer. */
static ALWAYS_INLINE void
block_end(struct conn *c)
{
	if (unlikely(c->out.at == c->out.open))
		outq_sent(&c->out, &c->worker->source, 0);
}

/* Counts N reads. MISSED has a bit for each key without an item. */
static ALWAYS_INLINE void
note_reads(struct conn *c, const struct store_key *keys, unsigned n, uint64_t missed)
{
	struct worker *w = c->worker;
	unsigned misses = likely(missed == 0) ? 0 : (unsigned)__builtin_popcountll(missed);

	counter_add(w, get_hits, n - misses);
	counter_add(w, get_misses, misses);
	note_keys(c, keys, n, HOTKEYS_READ, missed);
}

/* Answers as many of N reads as are simple and as there is room for; returns how many. If SIZES is not NULL it is
 * given the bytes of each answer. With OWN it stops at a key without an item that shows that this node owns it. */
static ALWAYS_INLINE unsigned
answer(struct conn *c, const struct store_key *keys, unsigned n, const struct read_kind *kind,
    uint32_t *sizes, bool own)
{
	const unsigned how = kind->how | (own ? LOOK_OWN : 0);
	struct worker *w = c->worker;
	const struct look look = look_of(w->store);
	const struct store_key *key = keys, *end = keys + n, *tail = look_fetch_end(&look, keys, n);
	uint64_t missed = 0; /* a bit for each key */
	const char *stop;
	char *p, *next;
	uint32_t size;

	if (!look_hinted(keys))
		return 0;
	block_begin(c);
	p = c->out.at;
	stop = short_stop(c, kind);
	for (; key != end; key++) {
		struct slice name = slice_of(key->data, key->len);
		struct store_view view;
		bool other, none;

		if (unlikely(!look_for(&look, key, kind, how, &view) ||
			((how & STORE_READ_META) && view.marks != 0))) {
			outq_commit(&c->out, p);
			look_fetch_values(&look, key, end);
			other = answer_other(c, key, kind, own, &none, &size);
			p = c->out.at; /* maybe in another block, even without an answer */
			stop = short_stop(c, kind);
			if (!other)
				break;
			missed |= (uint64_t)none << (key - keys);
			if (sizes != NULL)
				sizes[key - keys] = size;
			continue;
		}
		look_fetch(key, tail, view.size);
		if (likely(p < stop && view.size < SHORT_VALUE)) {
			next = kind->hit(p, w, name, &view);
		} else {
			struct store_view copy = view_told(&view);

			if ((next = answer_long(c, p, kind, name, &copy)) == NULL)
				break;
			p = c->out.at;
			stop = short_stop(c, kind);
		}
		if (unlikely(!look_end(&look, &view, how)))
			break;
		if (sizes != NULL)
			sizes[key - keys] = (uint32_t)(next - p);
		p = next;
	}
	n = (unsigned)(key - keys);
	if (likely(!c->out.broken))
		outq_commit(&c->out, p);
	block_end(c);
	note_reads(c, keys, n, missed);
	return likely(!c->out.broken) ? n : (unsigned)(end - keys);
}

/* Answers one read, without what the loop sets up for many. False where it is not simple. */
static ALWAYS_INLINE bool
answer_one(struct conn *c, const struct store_key *key, const struct read_kind *kind)
{
	struct worker *w = c->worker;
	const struct look look = look_of(w->store);
	struct slice name = slice_of(key->data, key->len);
	struct store_view view;
	struct look end;
	uint32_t size;
	bool missed;
	char *p;

	if (unlikely(!look_hinted(key) || !look_for(&look, key, kind, kind->how, &view) ||
		!look_copies(view.size) || ((kind->how & STORE_READ_META) && view.marks != 0))) {
		if (!answer_other(c, key, kind, false, &missed, &size))
			return c->out.broken;
		counter_add(w, get_hits, 1 - missed);
		counter_add(w, get_misses, missed);
		note_keys(c, key, 1, HOTKEYS_READ, missed);
		return true;
	}
	p = outq_reserve(&c->out, &w->source, kind->room + name.len + view.size);
	if (unlikely(p == NULL))
		return true;
	p = kind->hit(p, w, name, &view);
	end = look_of(
	    w->store); /* made anew, so that nothing of it is kept in registers until here */
	if (unlikely(!look_end(&end, &view, kind->how)))
		return false;
	outq_commit(&c->out, p);
	counter_add(w, get_hits, 1);
	note_keys(c, key, 1, HOTKEYS_READ, 0);
	return true;
}

/* key_runs.read_copy. */
static ALWAYS_INLINE void
answer_copy(struct conn *c, const struct store_key *key, const struct read_kind *kind,
    const struct store_view *view)
{
	struct worker *w = c->worker;
	char *p = outq_reserve(&c->out, &w->source, kind->room + key->len + view->size);

	if (likely(p != NULL))
		outq_commit(&c->out, kind->hit(p, w, slice_of(key->data, key->len), view));
	quota_count_read(w->store, key, true);
	note_reads(c, key, 1, 0);
}

#endif
