/* items/loader.c: see loader.h. */
#include "items/loader.h"

#include "slab/flush.h"
#include "slab/strings/string_edit.h"
#include "slab/strings/string_move.h"

/* ---------------------------------------------------------------- strings */

static enum item_result
load_patch(struct item_loader *l, const struct item_record *r)
{
	const struct structure_change change = {r->base, r->value};
	const struct store_head head = item_record_head(r);
	const struct store_former former = item_former(r);
	const struct store_newer newer = {r->seqno, false, l->condition, l->context, l->origin};

	return item_result_of(l,
	    string_edit_restore(l->store, r->key, &change, &head, &former,
		l->condition != NULL ? &newer : NULL, &l->effort));
}

enum item_result
item_parts_add(struct item_loader *l, struct item_parts *p, const struct item_record *r)
{
	const struct store_head head = item_record_head(r);
	enum store_result result;

	ASSERT(r->kind == ITEM_STRING);
	if (r->offset == 0) {
		store_abort(l->store, &p->pending);
		p->seqno = r->seqno;
		p->token = r->token;
		p->key_len = r->key->len;
		memcpy(p->key, r->key->data, r->key->len);
		if ((result = store_alloc(l->store, &p->pending, r->key, &head)) != STORE_OK)
			return item_result_of(l, result);
	}
	if (!item_parts_have(p, r->key) || r->seqno != p->seqno ||
	    (r->token != 0) != (p->token != 0) || r->size != p->pending.size ||
	    r->offset != p->pending.written)
		return ITEM_MISSING_BASE;
	if (r->value.len == 0)
		return ITEM_STORED;
	return item_result_of(
	    l, store_pending_write(l->store, &p->pending, r->value.ptr, r->value.len));
}

enum item_result
item_parts_store(struct item_loader *l, struct item_parts *p, const struct item_record *r)
{
	enum store_result result;

	ASSERT(item_parts_have(p, r->key) && p->pending.written == p->pending.size);
	result = item_put(l, r, &p->pending);
	store_abort(l->store, &p->pending);
	return item_result_of(l, result);
}

/* ---------------------------------------------------------------- structures */

static enum item_result
result_of_structure(struct item_loader *l, enum structure_result result)
{
	if (result == STRUCTURE_OK || result == STRUCTURE_REFUSED)
		return result == STRUCTURE_OK ? ITEM_STORED : ITEM_OUTDATED;
	return result == STRUCTURE_WRONG_TYPE ? ITEM_MISSING_BASE : item_fail(l, result);
}

static struct structure_stamp
stamp_of(const struct item_loader *l, const struct item_record *r)
{
	return (struct structure_stamp){
	    r->exptime, r->ms, r->marks & STORE_COPY, r->seqno, l->origin};
}

/* A hash changes its type with its first deadline, and with its last. */
static void
follow_type(struct structure *s, const struct item_record *r)
{
	if (unlikely(s->type != r->type) &&
	    store_type_family(s->type) == store_type_family(r->type))
		s->type = r->type;
}

/* Makes the edits of R in S, which is open. A refusal is a failure of S, so closing undoes all. */
static void
edit(const struct item_loader *l, struct structure *s, const struct item_record *r)
{
	if (r->base != 0 && s->seqno != r->base)
		s->failure = STRUCTURE_WRONG_TYPE;
	else if (l->condition != NULL && !l->condition(l->context, &s->entry))
		s->failure = STRUCTURE_REFUSED;
	else if (r->kind == ITEM_EDITS)
		structure_apply(s, r->value);
	else
		structure_import(s, r->value);
	/* The types lay out a tree differently. */
	if (r->kind == ITEM_PACKED && s->is_tree && !structure_has_failed(s))
		s->failure = STRUCTURE_INVALID;
	follow_type(s, r);
	s->stamp = stamp_of(l, r);
}

static enum item_result
load_structure(struct item_loader *l, const struct item_record *r)
{
	const unsigned how = r->base == 0 ? STRUCTURE_REPLACE
	    : l->counts_edits             ? STRUCTURE_COUNT
					  : 0;
	enum structure_result result;
	struct structure s;

	ASSERT(r->kind == ITEM_EDITS || (r->kind == ITEM_PACKED && r->base == 0));
	if (r->base == 0 && r->seqno <= store_flushed_key(l->store, r->key))
		return ITEM_OUTDATED;
	structure_init(&s, l->store, r->key, r->tail, r->type);
	do {
		if ((result = structure_open(&s, STRUCTURE_WRITE | how)) != STRUCTURE_OK)
			break;
		edit(l, &s, r);
	} while ((result = structure_close(&s)) == STRUCTURE_AGAIN);
	l->effort += s.effort;
	structure_fini(&s);
	if (result == STRUCTURE_OK && r->kind == ITEM_PACKED && r->hits > 0)
		store_warm(l->store, r->key, (uint8_t)(STORE_COLD + r->hits));
	return result_of_structure(l, result);
}

enum item_result
item_load(struct item_loader *l, const struct item_record *r)
{
	if (r->kind == ITEM_STRING)
		return item_load_string(l, r);
	return r->kind == ITEM_PATCH ? load_patch(l, r) : load_structure(l, r);
}

/* ---------------------------------------------------------------- drafts */

bool
item_draft_is(const struct structure *draft, struct slice key, uint64_t seqno)
{
	return draft != NULL && draft->stamp.seqno == seqno &&
	    slice_equal(slice_of(draft->key->data, draft->key->len), key);
}

enum item_result
item_draft_add(struct item_loader *l, struct structure **draft, const struct item_record *slice)
{
	enum item_result result = ITEM_MISSING_BASE;

	ASSERT(slice->kind == ITEM_SLICE);
	if (slice->rank == 0) {
		structure_draft_free(draft);
		*draft = structure_draft_new(l->store, slice->key, slice->tail, slice->type, true);
		if (*draft == NULL)
			return item_fail(l, STRUCTURE_AGAIN);
		(*draft)->stamp.seqno = slice->seqno;
	}
	if (item_draft_is(*draft, slice_of(slice->key->data, slice->key->len), slice->seqno) &&
	    (*draft)->count == slice->rank) {
		structure_import(*draft, slice->value);
		result = result_of_structure(l, (*draft)->failure);
	}
	if (result != ITEM_STORED)
		structure_draft_free(draft);
	return result;
}

void
item_draft_edit(struct structure *draft, const struct item_record *edits, bool is_complete)
{
	ASSERT(edits->kind == ITEM_EDITS && edits->base == draft->stamp.seqno);
	(is_complete ? structure_apply : structure_apply_part)(draft, edits->value);
	follow_type(draft, edits);
	draft->stamp.seqno = edits->seqno;
}

enum item_result
item_draft_store(struct item_loader *l, struct structure *draft, const struct item_record *r)
{
	draft->stamp = stamp_of(l, r);
	return result_of_structure(l, structure_draft_link(draft, l->condition, l->context));
}

/* ---------------------------------------------------------------- renames */

static enum item_result
move_string(struct item_loader *l, const struct item_record *r, const struct store_key *source)
{
	const struct store_head head = item_record_head(r);
	struct store_pending pending;
	enum store_result result;

	if (key_name_tail_len(slice_of(source->data, source->len)) > 0 ||
	    key_name_tail_len(slice_of(r->key->data, r->key->len)) > 0)
		return ITEM_MISSING_BASE;
	result = store_alloc(l->store, &pending, r->key, &head);
	if (result == STORE_OK)
		result = string_move(l->store, source, r->base, l->origin, &pending);
	if (result == STORE_OK)
		result = item_put(l, r, &pending);
	store_abort(l->store, &pending);
	return item_result_of(l, result);
}

static enum item_result
move_tree(struct item_loader *l, const struct item_record *r, const struct store_key *source)
{
	struct structure *draft = structure_draft_new(l->store, r->key, r->tail, r->type, true);
	enum item_result result = ITEM_MISSING_BASE;

	if (draft != NULL)
		draft->stamp.origin = l->origin;
	if (draft != NULL && !structure_has_failed(draft) &&
	    structure_draft_take(draft, source, r->base))
		result = item_draft_store(l, draft, r);
	else if (draft == NULL || structure_has_failed(draft))
		result = item_fail(l, draft != NULL ? draft->failure : STRUCTURE_AGAIN);
	structure_draft_free(&draft);
	return result;
}

enum item_result
item_load_moved(struct item_loader *l, const struct item_record *r)
{
	struct store_key source;

	if (r->value.len == 0 || r->value.len > STORE_KEY_MAX)
		return ITEM_MISSING_BASE;
	source = store_key(l->store, r->value.ptr, r->value.len);
	return r->type == STORE_STRING ? move_string(l, r, &source) : move_tree(l, r, &source);
}
