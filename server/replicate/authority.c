/* server/replicate/authority.c: see authority.h. */
#include "server/replicate/authority.h"

#include "server/replicate/anti_entropy.h"
#include "server/replicate/edits/capture.h"
#include "server/replicate/edits/mend.h"
#include "server/replicate/edits/takeover.h"
#include "server/replicate/placement.h"
#include "slab/flush.h"

/* This node may have failed over without knowing it, so it does not judge later versions. */
static uint64_t
last_version(const struct replicate_worker *w)
{
	return ((w->placement.epoch + 1) << TOPOLOGY_EPOCH_SHIFT) - 1;
}

/* A touch or an empty edit keeps the item's version, so a leftover would pass for a later write. */
static bool
is_hidden_by_leftover(const struct apply_context *ctx, const struct frame *frame)
{
	const struct replicate_worker *w = ctx->session->worker;
	const struct record *record = ctx->record;
	const uint64_t first = frame->epoch << TOPOLOGY_EPOCH_SHIFT;
	struct store_entry entry;
	uint64_t present;
	bool hides;

	if (record->seqno >= first ||
	    (record->kind > RECORD_TOUCH && record->kind != RECORD_EDIT &&
		record->kind != RECORD_PATCH) ||
	    (!ctx->ahead && replicate_has_resynced(w, ctx->session->node)))
		return false;
	store_enter(w->replicate->store, &ctx->key, &entry);
	present = entry.found ? store_view_seqno(&entry.view)
			      : tombstone_find(w->replicate->deleted, ctx->key.hash);
	hides = entry.found ? present > record->seqno
			    : present >= record->seqno && record->kind != RECORD_DELETE;
	store_leave(&entry);
	return hides && present < first;
}

static bool
is_from_primary(const struct apply_context *ctx)
{
	struct replicate_worker *w = ctx->session->worker;

	return placement_both_hold(w, ctx->record->key, ctx->session->node) &&
	    placement_is_primary(w, ctx->record->key, ctx->session->node);
}

bool
authority_has_dismissed(const struct apply_context *ctx)
{
	struct replicate_worker *w = ctx->session->worker;

	return !ctx->ahead && ctx->session->node != NODE_NONE &&
	    placement_is_primary(w, ctx->record->key, ctx->session->node) && !is_from_primary(ctx);
}

bool
authority_admits(struct apply_context *ctx, const struct frame *frame)
{
	const struct replica_session *session = ctx->session;
	const struct replicate_worker *w = session->worker;
	const bool alike = frame->epoch >= placement_since(w, session->node);
	/* Released messages of an edit log have passed the fence together. */
	const bool is_fenced = ctx->ack == &session->ack && frame->epoch < session->receiver.fence;

	if (ctx->anti_entropy)
		return alike && !is_fenced && !ctx->ahead && is_from_primary(ctx);
	if (ctx->record->kind == RECORD_EVICT)
		return alike || is_from_primary(ctx);
	/* In between, this node may not have held the key, and have missed its deletion. */
	ctx->late = !alike && frame->epoch + 1 < w->placement.epoch;
	if (((alike && session->node != NODE_NONE) || ctx->ahead || is_from_primary(ctx)) &&
	    !is_fenced && !is_hidden_by_leftover(ctx, frame))
		return true;
	if (is_fenced || !authority_has_dismissed(ctx))
		ctx->ack->refuses = ctx->ack->ignores = true;
	return false;
}

static enum verdict
judge_at_replica(const struct replicate_worker *w, const struct store_key *key, uint64_t ours,
    uint64_t theirs, uint64_t *deleted)
{
	/* The primary may edit the key before it sees the leftover, and a mend must not miss it. */
	if (ours > theirs)
		return capture_is_ordered(w, key, NULL) ? VERDICT_WANT : VERDICT_NOTHING;
	/* The flush will reach the primary too. A higher version would escape it. */
	if (theirs <= store_flushed_key(w->replicate->store, key))
		return VERDICT_NOTHING;
	*deleted = tombstone_find(w->replicate->deleted, key->hash);
	return *deleted >= theirs ? VERDICT_DELETED : VERDICT_WANT;
}

enum verdict
authority_judge(struct replica_session *session, const struct store_key *key, uint64_t ours,
    uint64_t theirs, uint64_t *deleted)
{
	struct replicate_worker *w = session->worker;
	const unsigned primary = placement_primary(w, slice_of(key->data, key->len));

	if (primary == session->node)
		return judge_at_replica(w, key, ours, theirs, deleted);
	if (primary != w->placement.self)
		return VERDICT_NOTHING;
	if (ours > theirs) {
		mend_note_newer(session, key);
		return VERDICT_NOTHING;
	}
	if (theirs > last_version(w)) {
		anti_entropy_repeat(session);
		return VERDICT_NOTHING;
	}
	if (ours != 0 && takeover_overrules(session, key, theirs))
		return VERDICT_NOTHING;
	*deleted = theirs;
	return VERDICT_UNTRUSTED;
}

uint64_t
authority_deleted(const struct replicate_worker *w, const struct store_key *key)
{
	const uint64_t known = tombstone_find(w->replicate->deleted, key->hash);
	const uint64_t now = store_seqno_take(w->replicate->store);
	const uint64_t all = now < last_version(w) ? now : last_version(w);

	return known > all ? known : all;
}
