/* items/loader.h: stores the records that another node or a file has delivered.
 *
 * A key never has a part of an item. A large string is collected in *parts*, and a tree in a *draft*
 * (slab/structure.h); no reader sees either before it is complete.
 *
 * After any result but ITEM_STORED the key still has its previous item. If the record has overwritten
 * that item, the caller must remove it or keep it from being read. The caller holds no entry.
 */
#ifndef ITEMS_LOADER_H
#define ITEMS_LOADER_H

#include "items/record.h"

enum item_result {
	ITEM_STORED,       /* in the key, or in the parts or the draft */
	ITEM_OUTDATED,     /* the condition or a flush has refused the record */
	ITEM_MISSING_BASE, /* it builds on an item, part or slice that is not here */
	ITEM_NO_MEMORY,    /* or the store does not accept it: see FAILURE */
};

struct item_loader {
	struct store *store;
	enum store_origin origin;

	/* Decides under the stripe's lock whether the record replaces the key's item. A string with a
	 * lower sequence number never does. NULL: every record does, and ORIGIN is STORE_FROM_DISK. */
	store_guard *condition;
	void *context;
	bool counts_edits; /* as an access to their item */

	/* Results. */
	enum structure_result failure; /* with ITEM_NO_MEMORY */
	uint64_t effort;               /* grows as in struct structure */
};

/* Stores a record that is complete in itself: all but a part of a string or a slice. */
enum item_result item_load(struct item_loader *l, const struct item_record *r);

/* ---------------------------------------------------------------- strings in parts */

/* A zeroed one is empty. */
struct item_parts {
	struct store_pending pending; /* REF is 0 unless a value is arriving */
	uint64_t seqno, token;        /* of the last value that began */
	size_t key_len;
	char key[STORE_KEY_MAX];
};

static inline bool
item_parts_have(const struct item_parts *p, const struct store_key *key)
{
	return p->pending.ref != 0 &&
	    slice_equal(slice_of(p->key, p->key_len), slice_of(key->data, key->len));
}

/* Adds the bytes of R. At OFFSET 0 they begin a new value. ITEM_MISSING_BASE changes nothing, and
 * ITEM_NO_MEMORY empties P. */
enum item_result item_parts_add(
    struct item_loader *l, struct item_parts *p, const struct item_record *r);

/* Stores the complete value, and empties P. R is its last part; the first has set the expiry. */
enum item_result item_parts_store(
    struct item_loader *l, struct item_parts *p, const struct item_record *r);

/* ---------------------------------------------------------------- trees in slices
 *
 * A draft has the first entries of one state of a tree, as the sender's tree_cursor says. NULL is no
 * draft. The caller frees a draft with structure_draft_free. */

/* Whether DRAFT is of the state SEQNO of the tree under KEY. */
bool item_draft_is(const struct structure *draft, struct slice key, uint64_t seqno);

/* Adds SLICE. At RANK 0 it begins a new draft. After any result but ITEM_STORED there is no draft. */
enum item_result item_draft_add(
    struct item_loader *l, struct structure **draft, const struct item_record *slice);

/* Applies EDITS, which build on the state of DRAFT. Unless DRAFT IS_COMPLETE, those of later ranks are
 * left out. A failure shows in structure_has_failed, and at the next slice. */
void item_draft_edit(struct structure *draft, const struct item_record *edits, bool is_complete);

/* Stores the complete DRAFT with the expiry, marks and sequence number of R. */
enum item_result item_draft_store(
    struct item_loader *l, struct structure *draft, const struct item_record *r);

/* ---------------------------------------------------------------- renames */

/* The VALUE of R is the name of a tree or string with the sequence number BASE. Stores that item
 * under the key of R instead. After ITEM_OUTDATED the previous name has no item either. */
enum item_result item_load_moved(struct item_loader *l, const struct item_record *r);

/* ---------------------------------------------------------------- the inline path for strings */

static inline enum item_result
item_fail(struct item_loader *l, enum structure_result failure)
{
	l->failure = failure;
	return ITEM_NO_MEMORY;
}

static inline enum item_result
item_result_of(struct item_loader *l, enum store_result result)
{
	if (likely(result == STORE_OK))
		return ITEM_STORED;
	if (result == STORE_NO_MEMORY || result == STORE_TOO_LARGE)
		return item_fail(
		    l, result == STORE_TOO_LARGE ? STRUCTURE_ENTRY_TOO_LARGE : STRUCTURE_NO_MEMORY);
	return result == STORE_NOT_FOUND ? ITEM_MISSING_BASE : ITEM_OUTDATED;
}

static inline struct store_former
item_former(const struct item_record *r)
{
	return (struct store_former){
	    r->seqno, r->token, r->marks & (uint8_t)~STORE_TAGGED, r->hits};
}

static ALWAYS_INLINE enum store_result
item_put(struct item_loader *l, const struct item_record *r, struct store_pending *pending)
{
	const struct store_former former = item_former(r);
	const struct store_newer newer = {r->seqno, true, l->condition, l->context, l->origin};
	uint64_t version;

	if (l->condition == NULL)
		return store_restore(l->store, r->key, pending, &former);
	return store_put(l->store, r->key, pending,
	    &(struct store_put){
		.mode = STORE_SET, .newer = &newer, .version = r->token, .marks = former.marks},
	    &version);
}

/* item_load for a whole string. */
static ALWAYS_INLINE enum item_result
item_load_string(struct item_loader *l, const struct item_record *r)
{
	const struct store_head head = item_record_head(r);
	struct store_pending pending;
	const enum store_result result =
	    store_offer(l->store, &pending, r->key, &head, r->value.ptr);

	ASSERT(r->offset == 0 && r->value.len == r->size);
	return item_result_of(l, likely(result == STORE_OK) ? item_put(l, r, &pending) : result);
}

#endif
