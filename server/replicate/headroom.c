/* server/replicate/headroom.c: see headroom.h. */
#include "server/replicate/headroom.h"

#include "base/atomics.h"
#include "server/replicate/state.h"

#define WARN_AGAIN_US (UINT64_C(3600) * 1000000)

/* Free chunks of one class say little, because each mirrored eviction leaves one. Even a full store
 * has free pages: its reserve, and the pages that it has charged to the index. */
static enum headroom
measure(struct store *st)
{
	struct store_stats s;
	uint64_t used;

	store_stats(st, &s);
	used = s.memory_used + s.index_bytes;
	if (s.bytes < s.memory_limit / 2 || used < s.memory_limit / 4 * 3)
		return HEADROOM_PLENTY;
	if (s.memory_taken < s.memory_limit || used < s.memory_limit / 8 * 7)
		return HEADROOM_SOME;
	return HEADROOM_NONE;
}

enum headroom
headroom_of(struct replicate_worker *w)
{
	if (w->headroom == HEADROOM_UNKNOWN)
		w->headroom = measure(w->replicate->store);
	return w->headroom;
}

/* Equal nodes do not fill up at the same moment either, so a small difference gets no warning. */
void
headroom_note_kept(struct replica_session *session)
{
	struct replicate_worker *w = session->worker;
	uint64_t now, due;

	if (w->small_peer != NULL || headroom_of(w) != HEADROOM_PLENTY)
		return;
	now = w->replicate->transport->clock();
	due = load_relaxed(&session->peer->warning_due);
	if (now >= due &&
	    __atomic_compare_exchange_n(&session->peer->warning_due, &due, now + WARN_AGAIN_US,
		false, __ATOMIC_RELAXED, __ATOMIC_RELAXED))
		w->small_peer = session->peer;
}

bool
replicate_take_small_peer(struct replicate_worker *w, uint64_t *node_id)
{
	if (w->small_peer == NULL)
		return false;
	*node_id = w->small_peer->id;
	w->small_peer = NULL;
	return true;
}

bool
headroom_may_have_evicted(const struct replicate *r, uint64_t seqno)
{
	return seqno <= load_relaxed(&r->evicted_copy);
}
