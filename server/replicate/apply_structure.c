/* server/replicate/apply_structure.c: applies the records of structures; see apply_context.h. */
#include "base/losses.h"
#include "server/replicate/apply_context.h"
#include "server/replicate/edits/backoff.h"
#include "server/replicate/mutation.h"
#include "server/replicate/session.h"
#include "slab/flush.h"
#include "slab/structure.h"

static struct replicate *
replicate_of(const struct apply_context *ctx)
{
	return ctx->session->worker->replicate;
}

static struct structure_stamp
stamp_of(const struct apply_context *ctx)
{
	const struct store_head head = apply_head(ctx->session, ctx->record);

	return (struct structure_stamp){.exptime = head.exptime,
	    .ms = head.ms,
	    .marks = ctx->self_is_primary ? 0 : STORE_COPY,
	    .seqno = ctx->record->seqno,
	    .origin = STORE_FROM_PEER};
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
	if (is_missing && ctx->sender_is_primary)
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
	if (ctx->record->flags & RECORD_TREE)
		backoff_begin(replicate_of(ctx), &ctx->key);
	if (ctx->session->worker->eligible && !apply_keeps_previous(ctx))
		losses_add(LOSS_COPY_REFUSED, 1);
	apply_note_refused(ctx, why);
}

static void
conclude(struct apply_context *ctx, enum structure_result result)
{
	if (result == STRUCTURE_OK || result == STRUCTURE_REFUSED)
		apply_note_put(ctx, result == STRUCTURE_OK ? STORE_OK : STORE_EXISTS);
	else
		refuse(ctx, result);
}

/* Applies a RECORD_EDIT or RECORD_PACKED. STRUCTURE_REFUSED if it is not for the present item. */
static enum structure_result
write_record(struct apply_context *ctx)
{
	const struct record *record = ctx->record;
	const uint64_t before = record->kind == RECORD_EDIT ? record->version : 0;
	const struct structure_stamp stamp = stamp_of(ctx);
	struct store *st = replicate_of(ctx)->store;
	enum structure_result result;
	struct structure s;

	if (before == 0 && record->seqno <= store_flushed_key(st, &ctx->key))
		return STRUCTURE_REFUSED;
	structure_init(&s, st, &ctx->key, record_tail(record), record->flags & RECORD_TYPE);
	do {
		result = structure_open(
		    &s, STRUCTURE_WRITE | (before == 0 ? STRUCTURE_REPLACE : STRUCTURE_COUNT));
		if (result != STRUCTURE_OK)
			break;
		if ((before != 0 && s.seqno != before) || !may_replace(ctx, &s.entry)) {
			structure_cancel(&s);
			result = STRUCTURE_REFUSED;
			break;
		}
		(record->kind == RECORD_EDIT ? structure_apply : structure_import)(
		    &s, record_data(record));
		s.stamp = stamp;
	} while ((result = structure_close(&s)) == STRUCTURE_AGAIN);
	ctx->session->receiver.applier.effort += s.effort;
	structure_fini(&s);
	return result == STRUCTURE_WRONG_TYPE ? STRUCTURE_REFUSED : result;
}

static void
apply_edit(struct apply_context *ctx)
{
	const enum structure_result result = write_record(ctx);

	if (result != STRUCTURE_REFUSED ||
	    !drop_older(ctx, ctx->session->worker->placement.durable)) {
		conclude(ctx, result);
	} else if ((ctx->record->flags & RECORD_TREE) &&
	    backoff_lasts(replicate_of(ctx), &ctx->key)) {
		apply_note_refused(ctx, STRUCTURE_AGAIN);
	} else {
		ctx->is_missing = true;
		bump_relaxed(&ctx->session->counts.edits_missed, 1);
	}
}

void
apply_structure(struct apply_context *ctx)
{
	if (ctx->record->kind == RECORD_EDIT) {
		apply_edit(ctx);
	} else if (ctx->record->kind == RECORD_PACKED) {
		conclude(ctx, write_record(ctx));
	} else if (ctx->record->kind == RECORD_NOTICE) {
		(void)drop_older(ctx, !apply_makes_room(ctx));
	} else if (ctx->draft == NULL) {
		refuse(ctx, STRUCTURE_AGAIN);
	} else {
		ctx->draft->stamp = stamp_of(ctx);
		conclude(ctx, structure_draft_link(ctx->draft, may_replace, ctx));
	}
}
