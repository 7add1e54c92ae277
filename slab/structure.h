/* slab/structure.h: structures: the face of the store for hashes, sets, lists and their like.
 *
 * A structure is an item whose value is a sequence of *entries*, numbered by *rank* from 0. An entry
 * has a key and a value, both byte strings. The store gives the type no meaning, and does not keep
 * the entries in any order: a caller that inserts them in key order can use structure_find.
 *
 * A *packed* structure lies in its item's value. A *tree* lies in nodes of up to 2 KiB. The caller decides
 * when a packed structure becomes a tree, so it may lay out the two forms differently.
 *
 *	structure_init(&s, st, &key, tail, STORE_HASH);
 *	do {
 *		if ((result = structure_open(&s, STRUCTURE_WRITE)) != STRUCTURE_OK)
 *			break;
 *		... read and edit ...
 *	} while ((result = structure_close(&s)) == STRUCTURE_AGAIN);
 *	structure_fini(&s);
 *
 * The stripe is locked while a structure is open, so the thread calls nothing else on the store.
 * Reads see earlier edits. Edits return no error. An edit that cannot be made marks the structure
 * as *failed*: further edits are ignored, and structure_close undoes all of them. A rank beyond the
 * end of a failed structure reads as zeros. A loop that depends on its edits must test for failure.
 *
 * To store.h, a packed structure or a small tree (slab/tree/dense.h) is an ordinary item with a type.
 * Any other tree is a large item whose value is only the tail of its key. All have room for an expiry
 * in milliseconds, and each change of the expiry gives them a new sequence number.
 */
#ifndef SLAB_STRUCTURE_H
#define SLAB_STRUCTURE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buffer.h"
#include "base/progress.h"
#include "base/slice.h"
#include "slab/store.h"

#define STRUCTURE_PACKED_BYTES   4096u
#define STRUCTURE_PACKED_ENTRIES 512u
#define STRUCTURE_ENTRIES_MAX    0x7fffffffu

enum structure_result {
	STRUCTURE_OK,
	STRUCTURE_AGAIN,      /* nothing was changed, and memory was set aside: open it again */
	STRUCTURE_WRONG_TYPE, /* the key has a string, or a structure of another type */
	STRUCTURE_NO_MEMORY,
	STRUCTURE_TOO_LARGE,       /* it would exceed memory_ceiling_key_max */
	STRUCTURE_ENTRY_TOO_LARGE, /* an entry is larger than item_size_max */
	STRUCTURE_INVALID,         /* encoded edits or entries are malformed or do not fit */
	STRUCTURE_REFUSED,         /* the guard of structure_draft_link has refused */
	STRUCTURE_NOT_SHARED,      /* its pool cannot share it: see slab/sharing.h */
};

/* What the item gets with the next change. structure_open fills it in for a client's change. */
struct structure_stamp {
	uint32_t exptime; /* as in struct store_head */
	uint16_t ms;
	uint8_t marks;  /* 0 or STORE_COPY */
	uint64_t seqno; /* 0 = the next. The caller checks that any other number is newer. */
	enum store_origin origin;
};

/* How a structure lies in memory (slab/tree/README.md). A packed structure is plain or dense, and a
 * tree is dense or has nodes. For the last form, see struct outside_tree. */
enum structure_form { FORM_PLAIN, FORM_NODES, FORM_DENSE, FORM_OUTSIDE };

struct structure_state;

#define STRUCTURE_WORK_PER_EFFORT 4u

struct structure {
	/* The caller reads these while the structure is open. */
	bool found; /* the key had an item; if not, this is an empty packed structure */
	bool is_tree;
	uint8_t
	    type; /* enum store_type; with an edit, the caller may change it within its family */
	uint32_t count;  /* entries */
	uint64_t seqno;  /* of the item; 0 without one. After a change, the new one. */
	uint64_t effort; /* since it was opened: about one unit per nanosecond of work */
	enum structure_result failure;
	struct store_entry entry; /* with STRUCTURE_WRITE or STRUCTURE_LOCK; read only */

	/* The caller may change this before structure_close. */
	struct structure_stamp stamp;

	/* The caller's own, and 0 at first: fields with an earlier deadline are hidden. */
	uint64_t expired_before;

	/* The store's own. */
	struct store *store;
	const struct store_key *key;
	struct slice tail;
	struct structure_state *state;
	uint32_t spare_item, spare_nodes, spare_count, spare_small;
	uint8_t wanted_type, how, tries, form;
};

/* KEY and TAIL (see key_tail) must stay until structure_fini. TYPE accepts its whole family.
 * STORE_STRING accepts a structure of any type, but cannot create one. */
void structure_init(struct structure *s, struct store *st, const struct store_key *key,
    struct slice tail, enum store_type type);
void structure_fini(struct structure *s);

/* Fetches the header that structure_prefetch reads. */
void structure_prefetch_header(const struct store_key *key);

/* Fetches into the cache what a command on KEY will touch. KEY is zeroed, or was given to
 * store_prepare at any time; its bytes are not read. */
void structure_prefetch(const struct store *st, const struct store_key *key, bool writes);

enum {
	STRUCTURE_WRITE = 1u,
	STRUCTURE_COUNT = 2u,   /* this is an access: count a hit */
	STRUCTURE_LOCK = 4u,    /* lock the stripe even to read a packed structure */
	STRUCTURE_REPLACE = 8u, /* with WRITE: begin empty, whatever item the key has */
};

/* STRUCTURE_OK, also if there is no item. After any other result S is not open. A thread has one open
 * structure at a time. With STRUCTURE_WRITE, this may first compress or evict items. */
enum structure_result structure_open(struct structure *s, unsigned how);

/* Makes the edits one change of the item, or none. A structure without entries is deleted. Without
 * edits and without stamp.seqno, nothing is changed. This may evict other items. */
enum structure_result structure_close(struct structure *s);

/* Closes S and undoes its edits. */
void structure_cancel(struct structure *s);

static inline bool
structure_has_failed(const struct structure *s)
{
	return s->failure != STRUCTURE_OK;
}

/* ---------------------------------------------------------------- reading
 *
 * The next rank, and in a tree any nearby rank, is reached in constant time. Reading a packed
 * structure in any order takes linear time in all. */

/* The result is valid until the structure is edited or closed, or the thread calls the same function
 * again. It may be passed to an edit. */
struct slice structure_key(struct structure *s, uint32_t rank);
struct slice structure_value(struct structure *s, uint32_t rank);
size_t structure_value_len(struct structure *s, uint32_t rank);

/* For entries in the order of memcmp, shorter keys first. Sets *RANK to the number of keys below
 * PREFIX followed by KEY, and returns whether that rank has this key. Trees are fastest if their keys
 * differ in the first 8 bytes. */
bool structure_find(struct structure *s, struct slice prefix, struct slice key, uint32_t *rank);

/* The key of a *member* in a tree is the byte 0, its structure_hash in big endian, and the member. The
 * hash has no seed. Files and peers rely on it. */
#define STRUCTURE_HASH_PREFIX 5u
uint32_t structure_hash(struct slice member);

/* structure_find for that key. */
bool structure_find_member(struct structure *s, struct slice member, uint32_t *rank);

static inline bool
structure_has_nodes(const struct structure *s)
{
	return s->form == FORM_NODES;
}

/* Speeds up later calls of structure_find on a tree S with nodes, which otherwise each wait for memory.
 * WORDS has the structure_word of N keys, at most STRUCTURE_AHEAD_MAX. */
#define STRUCTURE_AHEAD_MAX 16u
void structure_look_ahead(const struct structure *s, const uint64_t *words, unsigned n);
uint64_t structure_word(struct slice prefix, struct slice key);

/* The rank of a later entry that was found to repeat a part of the entry at RANK, or 0. It is a place
 * to begin a search. */
uint32_t structure_follower(const struct structure *s, uint32_t rank);

/* For packed structures in any order. Finds the first entry with KEY, or sets *RANK to s->count. */
bool structure_search(struct structure *s, struct slice key, uint32_t *rank);

/* ---------------------------------------------------------------- editing */

/* The new entry's key is PREFIX followed by KEY. A packed structure that outgrows its limits becomes
 * a tree with the same entries. */
void structure_insert(
    struct structure *s, uint32_t rank, struct slice prefix, struct slice key, struct slice value);
void structure_set_value(struct structure *s, uint32_t rank, struct slice value);

/* Takes time in proportion to N. It needs no memory of the store. */
void structure_remove(struct structure *s, uint32_t rank, uint32_t n);

/* Whether S is packed, and stays so with one more entry whose key and value have BYTES together. */
bool structure_stays_packed(const struct structure *s, size_t bytes);

/* Makes the packed S an empty tree, and returns its former entries for structure_take_entry. They
 * are valid until S is closed. */
struct slice structure_unpack(struct structure *s);

/* ---------------------------------------------------------------- encoded entries and edits
 *
 * Both encodings are the same on all machines, and are stored in files (doc/dev/formats.md). */

/* Takes the first entry off ENTRIES. False at their end, or if they are malformed. */
bool structure_take_entry(struct slice *entries, struct slice *key, struct slice *value);

/* Appends one entry to TO. Its key is PREFIX followed by KEY. */
void structure_encode_entry(
    struct buffer *to, struct slice prefix, struct slice key, struct slice value);

/* Appends the entries from RANK on to TO, until that has grown by BYTES or more. Returns how many. */
uint32_t structure_export(struct structure *s, uint32_t rank, size_t bytes, struct buffer *to);

/* Where a copied entry lies. Its value follows its key. */
struct structure_place {
	uint32_t offset, key_len, value_len;
};

/* Like structure_export for at most N entries, but faster: TO gets them in no order and among other
 * bytes, and PLACES says where. TO is empty at first. */
uint32_t structure_copy(struct structure *s, uint32_t rank, uint32_t n, size_t bytes,
    struct buffer *to, struct structure_place *places);

/* Inserts ENTRIES, which may be malformed, at the end. A draft takes many of them at a time. */
void structure_import(struct structure *s, struct slice entries);

/* Observers get this in store_mutation.change, with STORE_EVENT_SET. A structure that is stored
 * without it was linked whole, and has to be copied. */
struct structure_change {
	uint64_t before; /* the item's previous sequence number; 0 = the edits begin at nothing */
	struct slice edits; /* empty if only the expiry has changed */
};

/* Repeats EDITS, which may be malformed. If S was equal to their source, form included, it is so
 * afterwards. For edits that begin at nothing, open S with STRUCTURE_REPLACE. */
void structure_apply(struct structure *s, struct slice edits);

/* The same for a draft that has only the first entries of a tree: later ranks are left out. The
 * sender of the copy follows with structure_edits_shift, which returns the draft's new COUNT. */
void structure_apply_part(struct structure *s, struct slice edits);
uint32_t structure_edits_shift(struct slice edits, uint32_t count);

/* ---------------------------------------------------------------- drafts
 *
 * A draft is a structure that no other thread sees. It holds no lock, and may live across turns. All
 * functions that read and edit accept it. Its edits evict other items, so the thread must have no
 * open structure or entry. A failed draft can only be freed. */

/* Copies KEY and TAIL. NULL if memory is out. structure_draft_free takes NULL too. */
struct structure *structure_draft_new(struct store *st, const struct store_key *key,
    struct slice tail, enum store_type type, bool is_tree);
void structure_draft_free(struct structure **draft);

/* The memory that DRAFT has taken from the store. */
uint64_t structure_draft_bytes(const struct structure *draft);

/* Until DRAFT is freed, its present size does not count against the limit. See memory_ceiling.h. */
void structure_draft_exempt(struct structure *draft);

/* Gives the empty DRAFT the entries of the item under KEY, in the form that they have there. DRAFT has
 * the item's type, and no longer tail if it is packed. False unless the item has SEQNO, DRAFT's is_tree
 * and no nodes, or if DRAFT has failed for lack of memory. */
bool structure_draft_copy(struct structure *draft, const struct store_key *key, uint64_t seqno);

/* Deletes the item under KEY, and gives its entries to DRAFT, an empty tree, in constant time. False,
 * and the item stays, unless it is a tree with SEQNO, or if DRAFT has failed for lack of memory. */
bool structure_draft_take(struct structure *draft, const struct store_key *key, uint64_t seqno);

/* Links DRAFT with its stamp in place of the key's item, unless GUARD, which may be NULL, refuses. An
 * empty draft deletes the item. Free the draft afterwards in any case. */
enum structure_result structure_draft_link(
    struct structure *draft, store_guard *guard, void *context);

/* ---------------------------------------------------------------- trees outside the store */

/* The entries of a tree that its owner keeps elsewhere, such as in a file. STRUCTURE has IS_TREE, a
 * TYPE, a COUNT and FORM_OUTSIDE, and is otherwise zeroed. Only structure_key, structure_value,
 * structure_value_len and structure_find accept it, and call the functions here. */
struct outside_tree {
	struct structure structure; /* the first member */
	struct slice (*key)(struct outside_tree *t, uint32_t rank);
	struct slice (*value)(struct outside_tree *t, uint32_t rank);
	bool (*find)(struct outside_tree *t, struct slice prefix, struct slice key, uint32_t *rank);
};

/* ---------------------------------------------------------------- views
 *
 * For the view of a structure under its stripe's lock. Observers and visitors may call these. */

bool structure_view_is_tree(const struct store_view *view);
bool structure_view_has_nodes(const struct store_view *view);
uint32_t structure_view_count(const struct store_view *view);
uint64_t structure_view_bytes(const struct store_view *view); /* of memory */

/* The bytes of the longest entry that it has ever had; 0 if all entries fit into a node. */
uint32_t structure_view_longest(const struct store_view *view);

/* The encoded entries of a packed structure, until the thread calls this for another item. */
struct slice structure_view_entries(const struct store_view *view);

/* Appends the edits that build a tree from nothing. */
void structure_view_edits(struct store *st, const struct store_view *view, struct buffer *to);

/* Whether the open S can most likely grow by BYTES of memory. */
bool structure_has_room(const struct structure *s, uint64_t bytes);

/* ---------------------------------------------------------------- expiring hashes
 *
 * The value of the last entry of a STORE_EXPIRING_HASH has these Unix times in milliseconds, big
 * endian. The store only helps to find the hashes that are *due*; it never removes a field. */

struct structure_times {
	uint64_t first; /* the hash is due after this time */
	uint64_t last;  /* all fields have expired after this time; UINT64_MAX = never */
};

/* For any VIEW under its stripe's lock; other types are never due. Visitors may call this. */
struct structure_times structure_view_times(struct store *st, const struct store_view *view);

/* Whether the store has ever had an expiring hash. */
bool structure_due_is_possible(const struct store *st);

/* A walk begins zeroed. Walks of several threads share the work. */
struct structure_walk {
	struct store_key key; /* after STRUCTURE_STEP_FOUND */
	uint64_t effort;      /* grows like that of a structure; the caller may reset it */

	/* The store's own. */
	uint32_t page, chunk;
	bool has_page;
	char name[STORE_KEY_MAX];
};

enum structure_step { STRUCTURE_STEP_MORE, STRUCTURE_STEP_FOUND, STRUCTURE_STEP_END };

/* Searches for a few microseconds for a hash that is due at NOW. Later walks may miss a hash that was
 * found, unless it changes, or structure_due_again is called before the next step. */
enum structure_step structure_due_step(struct store *st, struct structure_walk *w, uint64_t now);
void structure_due_again(struct store *st, const struct structure_walk *w, uint64_t at);

/* ---------------------------------------------------------------- effort */

/* Adds to the effort of S, and to the thread's progress. */
static inline void
structure_spend(struct structure *s, uint64_t effort)
{
	s->effort += effort;
	progress_add(effort * STRUCTURE_WORK_PER_EFFORT);
}

#endif
