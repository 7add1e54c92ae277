/* server/replicate/apply_structure.c: applies the records of structures, and handles edits that do not
 * fit; see apply_context.h. */
#include "base/losses.h"
#include "server/core/durable.h"
#include "server/replicate/apply_context.h"
#include "server/replicate/edits/backoff.h"
#include "server/replicate/edits/capture.h"
#include "server/replicate/mutation.h"
#include "server/replicate/session.h"
#include "slab/flush.h"

static struct replicate *
replicate_of(const struct apply_context *ctx)
{
	return ctx->session->worker->replicate;
}

static bool
is_of_tree(const struct record *record)
{
	if (record->kind == RECORD_MOVE)
		return record->offset != STORE_STRING;
	return record->flags & RECORD_TREE;
}

/* Unlike a string, a structure never changes without a new sequence number. */
static bool
may_replace(void *context, const struct store_entry *entry)
{
	struct apply_context *ctx = context;

	return (!entry->found || store_view_seqno(&entry->view) < ctx->record->seqno) &&
	    apply_is_newer(ctx, entry);
}

/* Removes an item that is older than the record, unless KEEPS, and returns whether the record's change is still
 * missing. The stamp keeps the primary's older records out. A tombstone would also delete the item
 * from a replica that is promoted in this node's place. */
static bool
drop_older(struct apply_context *ctx, bool keeps)
{
	struct replicate *r = replicate_of(ctx);
	const uint64_t seqno = ctx->record->seqno;
	struct store_entry entry;
	bool is_missing, drops;

	store_enter_from(r->store, &ctx->key, &entry, STORE_FROM_PEER);
	ctx->deleted = tombstone_find(r->deleted, ctx->key.hash);
	is_missing = (entry.found ? store_view_seqno(&entry.view) : ctx->deleted) < seqno;
	drops = is_missing && entry.found && !keeps;
	if (drops)
		store_entry_drop(&entry);
	if (is_missing && ctx->sender_is_primary && !ctx->is_behind)
		tombstone_put(r->stamps, ctx->key.hash, ctx->record->stamp);
	if (drops && ctx->self_is_primary)
		tombstone_put(r->deleted, ctx->key.hash, seqno - 1);
	store_leave(&entry);
	if (drops && ctx->self_is_primary)
		mutation_propagate(
		    ctx->session->worker, BACKLOG_DELETE, ctx->record->key, seqno - 1);
	return is_missing && seqno > store_flushed_key(r->store, &ctx->key);
}

static void
refuse(struct apply_context *ctx, enum structure_result why)
{
	if (!drop_older(ctx, !apply_makes_room(ctx)))
		return;
	if (is_of_tree(ctx->record))
		backoff_begin(replicate_of(ctx), &ctx->key);
	if (ctx->session->worker->eligible && !apply_keeps_previous(ctx))
		losses_add(LOSS_COPY_REFUSED, 1);
	apply_note_refused(ctx, why);
}

/* An edit that does not fit the key's item leaves the key to be copied. */
static void
miss_edit(struct apply_context *ctx)
{
	if (is_of_tree(ctx->record) && backoff_lasts(replicate_of(ctx), &ctx->key)) {
		apply_note_refused(ctx, STRUCTURE_AGAIN);
	} else {
		ctx->is_missing = true;
		bump_relaxed(&ctx->session->counts.edits_missed, 1);
	}
}

/* Without a hash tag, the patch may only have overtaken its base, which comes by the backlog. That
 * write and earlier ones can be confirmed, so the replica neither drops its item nor keeps them out. */
void
apply_miss_patch(struct apply_context *ctx)
{
	const struct replicate_worker *w = ctx->session->worker;

	ctx->is_behind =
	    !capture_is_ordered(w, &ctx->key, NULL) && !ctx->late && !ctx->self_is_primary;
	ctx->is_missing = drop_older(ctx, ctx->is_behind || DURABLE(KEEP_BASE, w));
	if (ctx->is_missing)
		bump_relaxed(&ctx->session->counts.edits_missed, 1);
	else
		apply_note_put(ctx, false);
}

static void
load(struct apply_context *ctx)
{
	struct item_loader loader = apply_loader(ctx, may_replace);
	struct item_record item = apply_item(ctx);
	enum item_result result;

	record_decode_structure(ctx->record, &item);
	result = item.kind == ITEM_SLICE ? item_draft_store(&loader, ctx->draft, &item)
					 : item_load(&loader, &item);
	ctx->session->receiver.applier.effort += loader.effort;
	if (result == ITEM_NO_MEMORY)
		refuse(ctx, loader.failure);
	else if (result != ITEM_STORED && item.kind == ITEM_EDITS &&
	    drop_older(ctx, DURABLE(KEEP_BASE, ctx->session->worker)))
		miss_edit(ctx);
	else
		apply_note_put(ctx, result == ITEM_STORED);
}

/* The applier has seen the source (edits/move.h), but it may have expired or been evicted since. */
static void
move(struct apply_context *ctx)
{
	struct replicate_worker *w = ctx->session->worker;
	const struct record *record = ctx->record;
	struct item_loader loader = apply_loader(ctx, may_replace);
	struct item_record item = apply_item(ctx);
	enum item_result result;
	struct store_key source;

	item.type = (uint8_t)record->offset;
	item.base = record->version;
	item.token = item.offset = 0;
	item_record_split(&item, record->key, record->value);
	source = store_key(loader.store, item.value.ptr, item.value.len);
	change_group_begin_move(&source, item.base);
	result = item_load_moved(&loader, &item);
	change_group_end_move();
	if (result == ITEM_NO_MEMORY)
		refuse(ctx, loader.failure);
	else if (result != ITEM_STORED && drop_older(ctx, DURABLE(KEEP_BASE, w)))
		miss_edit(ctx);
	else
		apply_note_put(ctx, result == ITEM_STORED);
	/* The deletion that follows finds no item, and so would not be passed on. */
	if (ctx->self_is_primary)
		mutation_propagate(w, BACKLOG_DELETE, item.value, item.base);
}

void
apply_structure(struct apply_context *ctx)
{
	ASSERT(replicate_worker_is_own(ctx->session->worker) && ctx->record->kind >= RECORD_PACKED);
	if (ctx->record->kind == RECORD_NOTICE)
		(void)drop_older(ctx, !apply_makes_room(ctx));
	else if (ctx->record->kind == RECORD_SLICE && ctx->draft == NULL)
		refuse(ctx, STRUCTURE_AGAIN);
	else if (ctx->record->kind == RECORD_MOVE)
		move(ctx);
	else
		load(ctx);
}
