/* server/replicate/gone.c: see gone.h. */
#include "server/replicate/gone.h"

#include "server/replicate/anti_entropy.h"
#include "server/replicate/custody.h"
#include "server/replicate/edits/takeover.h"
#include "server/replicate/mutation.h"
#include "server/replicate/notes.h"
#include "server/replicate/placement.h"
#include "server/replicate/session.h"
#include "server/replicate/wall_clock.h"

/* The body is a key that was deleted, the id the sequence number up to which its items are gone. A
 * peer with an older topology by which the two shared something else does not count: the round that comes with the new
 * one will tell. */
bool
gone_receive(struct replica_session *session, const struct frame *frame)
{
	struct replicate_worker *w = session->worker;
	struct slice name = frame->body;
	struct store_key key;
	bool deleted, silent, lost;

	if (name.len == 0 || name.len > STORE_KEY_MAX || frame->id == 0 ||
	    frame->id > STORE_SEQNO_MAX)
		return false;
	key = store_key(w->replicate->store, name.ptr, name.len);
	partial_note(&w->replicate->partial, &key);
	if (frame->epoch < placement_since(w, session->node))
		return true;
	if (takeover_overrules(session, &key, frame->id))
		return true;
	silent = anti_entropy_runs(session, true) && !expiry_is_near(w->replicate->store, &key);
	lost = (frame->flags & GONE_LOST) && !expiry_is_near(w->replicate->store, &key);
	if (lost)
		custody_expect_loss(w->replicate);
	if (frame->flags & GONE_UNTRUSTED)
		deleted = apply_drop(w->replicate, &key, frame->id, frame->id - 1);
	else
		deleted = apply_delete(w->replicate, &key, frame->id);
	if (deleted)
		notes_take_removal(w->replicate, &key);
	if (deleted && lost)
		custody_count_loss(w->replicate);
	if (deleted && silent)
		anti_entropy_repaired(session, frame->id);
	/* Two nodes may each take itself for the primary. The other's distrust is no deletion. */
	if (deleted && !(frame->flags & GONE_UNTRUSTED) &&
	    placement_is_primary(w, name, w->placement.self))
		mutation_propagate(w, BACKLOG_DELETE, name, frame->id);
	return true;
}
