/* items/record.h: one item, or one change of it, between the store and a format.
 *
 * A record copies nothing. One that item_record_of has made is valid while the key's stripe stays
 * locked. One that a decoder has made, for loader.h, is valid as long as the decoder's input.
 *
 * Every format carries the same bytes of a record: its TAIL, and then its VALUE.
 */
#ifndef ITEMS_RECORD_H
#define ITEMS_RECORD_H

#include "slab/structure.h"

/* What the VALUE of a record is. slab/structure.h has the encodings of entries and edits. */
enum item_kind {
	ITEM_STRING, /* the bytes from OFFSET on, of a string that has SIZE bytes */
	ITEM_PATCH, /* a patch (slab/strings/string_edit.h) of the string with the sequence number BASE */
	ITEM_PACKED, /* all entries of a packed structure */
	ITEM_SLICE,  /* entries of a tree, from RANK on */
	ITEM_EDITS,  /* edits that lead from the structure with the sequence number BASE to SEQNO */
};

struct item_record {
	enum item_kind kind;
	uint8_t type;     /* enum store_type */
	uint8_t marks;    /* as in struct store_view */
	uint8_t hits;     /* for the loader: see store_view_hits */
	uint16_t ms;      /* as in struct store_head */
	uint32_t exptime; /* on the store's clock; 0 = never */
	uint32_t flags;   /* the client's */
	uint32_t size, offset, rank;
	uint64_t seqno;
	uint64_t token; /* the CAS token, if a client chose it; 0 = SEQNO */
	uint64_t base;  /* 0 = the edits begin at nothing */
	const struct store_key *key;

	/* TAIL is that of a structure's long key; a string has its tail in its value. If the bytes
	 * are large or compressed, PTR is NULL, and only the functions below can read them. */
	struct slice tail, value;

	const struct store *store;     /* NULL in a decoder's record */
	const struct store_view *view; /* likewise */
};

/* The item in VIEW, whose stripe is locked. A tree yields a slice without entries: see tree_cursor.
 * With CHANGE, which may be NULL, the record has the edits that have led to the item instead. */
static ALWAYS_INLINE struct item_record
item_record_of_change(const struct store *st, const struct store_key *key,
    const struct store_view *view, const struct structure_change *change)
{
	const uint8_t type =
	    view->type; /* before a call, so that a caller's test of it still counts */
	const uint64_t seqno = store_view_seqno(view);
	struct item_record r = {.type = type,
	    .marks = view->marks,
	    .ms = view->ms,
	    .exptime = view->exptime,
	    .flags = view->flags,
	    .size = view->size,
	    .seqno = seqno,
	    .token = view->version != seqno ? view->version : 0,
	    .key = key,
	    .value = {view->value, view->size},
	    .store = st,
	    .view = view};

	ASSERT(view->locked);
	if (likely(r.type == STORE_STRING && change == NULL))
		return r;
	if (r.type != STORE_STRING)
		r.tail = slice_of(view->value, key_name_tail_len(slice_of(key->data, key->len)));
	if (change != NULL) {
		r.kind = r.type == STORE_STRING ? ITEM_PATCH : ITEM_EDITS;
		r.base = change->before;
		r.value = change->edits;
	} else {
		r.kind = structure_view_is_tree(view) ? ITEM_SLICE : ITEM_PACKED;
		r.value = r.kind == ITEM_PACKED ? structure_view_entries(view) : SLICE_LITERAL("");
	}
	return r;
}

static ALWAYS_INLINE struct item_record
item_record_of(const struct store *st, const struct store_key *key, const struct store_view *view)
{
	return item_record_of_change(st, key, view, NULL);
}

/* What the store must know of a string before it gets the value. */
static inline struct store_head
item_record_head(const struct item_record *r)
{
	return (struct store_head){.flags = r->flags,
	    .exptime = r->exptime,
	    .ms = r->ms,
	    .size = r->size,
	    .versioned = r->token != 0,
	    .tagged = r->marks & STORE_TAGGED};
}

/* Whether the item was invalidated, or only reserves its key for a client that computes the value.
 * Without its marks, as in a backup, either would pass for a valid value. */
static inline bool
item_record_is_provisional(const struct item_record *r)
{
	return (r->marks & STORE_STALE) || ((r->marks & STORE_WON) && r->size == 0);
}

/* The last millisecond of the item's life, as store_view_expiry. */
static inline uint64_t
item_record_expiry(const struct item_record *r)
{
	return store_view_expiry(&(struct store_view){.exptime = r->exptime, .ms = r->ms});
}

/* For a decoder: sets the TAIL and the VALUE of a structure's record from BYTES. If those are too
 * short, the tail is empty, and the store refuses the record. */
static inline void
item_record_split(struct item_record *r, struct slice key, struct slice bytes)
{
	r->tail =
	    slice_of(bytes.ptr, key_name_tail_len(key) <= bytes.len ? key_name_tail_len(key) : 0);
	r->value = slice_of(bytes.ptr + r->tail.len, bytes.len - r->tail.len);
}

/* ---------------------------------------------------------------- the bytes */

static inline size_t
item_record_len(const struct item_record *r)
{
	return r->tail.len + r->value.len;
}

/* The VALUE in one piece, until the thread reads another item. NULL if it is large: pin it then. */
static ALWAYS_INLINE const char *
item_record_value(const struct item_record *r)
{
	return likely(r->value.ptr != NULL) ? r->value.ptr
					    : store_view_decompress(r->store, r->view);
}

/* Copies N bytes of the VALUE from OFFSET on. */
void item_record_read(const struct item_record *r, size_t offset, char *to, size_t n);

/* Copies the TAIL and the VALUE, which have item_record_len bytes. */
void item_record_copy(const struct item_record *r, char *to);

void item_record_append_tail(const struct item_record *r, struct buffer *to);

/* ---------------------------------------------------------------- trees */

/* How far a tree has been copied while writers keep changing it. The receiver has the first RANK
 * entries of the state SEQNO. The key's stripe lock, or a log of the edits, orders all calls. */
struct tree_cursor {
	uint64_t seqno;
	uint32_t rank;
};

/* Appends the next entries of TREE to TO, about BYTES of them. TREE is open, and has the cursor's
 * SEQNO unless this is the first slice. False, and C is unchanged, if TO has failed. */
bool tree_cursor_next(
    struct tree_cursor *c, struct structure *tree, size_t bytes, struct buffer *to);

/* The tree has changed to SEQNO. Returns whether the receiver needs the edits: that is so if they
 * build on the cursor's state. */
bool tree_cursor_follow(
    struct tree_cursor *c, const struct structure_change *change, uint64_t seqno);

#endif
