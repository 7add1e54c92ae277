/* server/replicate/apply_context.h: what apply.c and apply_structure.c share. */
#ifndef SERVER_REPLICATE_APPLY_CONTEXT_H
#define SERVER_REPLICATE_APPLY_CONTEXT_H

#include "server/core/durable.h"
#include "server/replicate/custody.h"
#include "server/replicate/state.h"
#include "server/replicate/wall_clock.h"

/* One record on its way into the store. */
struct apply_context {
	struct replica_session *session;
	const struct record *record;
	struct store_key key;
	bool anti_entropy;      /* the record belongs to a round of anti-entropy */
	bool self_is_primary;   /* this node is the primary of the key */
	bool sender_is_primary; /* the peer is; only then its stamps count */
	bool late;              /* the peer was the primary in the previous epoch, and is not now */
	bool ahead;             /* the peer has a later topology than this node */
	bool found;             /* the key had an item, where the guard has looked */
	uint64_t deleted;       /* the tombstone of the key, where the guard has looked */
	bool is_missing;        /* an edit did not fit, so the item has to be copied */
	bool is_behind;         /* with IS_MISSING: see APPLY_BEHIND */
	struct replica_ack *ack; /* where refusals are noted */
	struct structure *draft; /* of a RECORD_SLICE; NULL if the copy has failed */
};

/* Whether the key's item stays if the record cannot be stored. An ineligible node is not promoted, and
 * may need the memory for the replacement. By a later topology it may have failed back. */
static inline bool
apply_keeps_previous(const struct apply_context *ctx)
{
	return DURABLE(KEEP_PREVIOUS, ctx->session->worker) &&
	    (ctx->session->worker->eligible || ctx->ahead);
}

/* The opposite. A durable node first sets its journal aside, which may become the best copy left. */
static inline bool
apply_makes_room(const struct apply_context *ctx)
{
	if (DURABLE(SET_ASIDE, ctx->session->worker) && !apply_keeps_previous(ctx))
		custody_expect_loss(ctx->session->worker->replicate);
	return !apply_keeps_previous(ctx);
}

/* The guard of a record; CONTEXT is its struct apply_context. */
bool apply_is_newer(void *context, const struct store_entry *entry);

/* The record of CTX as a string's, for the loader. */
static ALWAYS_INLINE struct item_record
apply_item(const struct apply_context *ctx)
{
	const struct replicate *r = ctx->session->worker->replicate;
	const struct record *record = ctx->record;
	struct store_head head = {0};

	if (record->in_ms)
		expiry_ms_from_record(r, ctx->session, record, &head);
	else
		head.exptime = expiry_from_wall(r, ctx->session, record->expiry);
	return (struct item_record){
	    .marks = record->marks | (ctx->self_is_primary ? 0 : STORE_COPY),
	    .ms = head.ms,
	    .exptime = head.exptime,
	    .flags = record->flags,
	    .size = record->size,
	    .offset = record->offset,
	    .seqno = record->seqno,
	    .token = record->version,
	    .key = &ctx->key,
	    .value = record->value};
}

static inline struct item_loader
apply_loader(struct apply_context *ctx, store_guard *condition)
{
	return (struct item_loader){.store = ctx->session->worker->replicate->store,
	    .origin = STORE_FROM_PEER,
	    .condition = condition,
	    .context = ctx,
	    .counts_edits = true};
}

/* Count what has become of the record, and tell the nodes that must know. For WHY see shortfall_note. */
void apply_note_put(const struct apply_context *ctx, bool is_stored);
void apply_note_refused(const struct apply_context *ctx, enum structure_result why);

/* The key does not have the string that the RECORD_PATCH of CTX builds on. */
void apply_miss_patch(struct apply_context *ctx);

/* Applies a record of a kind from RECORD_PACKED to RECORD_NOTICE, or a RECORD_MOVE. */
void apply_structure(struct apply_context *ctx);

#endif
