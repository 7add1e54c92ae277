/* server/replicate/round_wants.c: the keys that the peer asks for. See round.h. */
#include "server/replicate/mutation.h"
#include "server/replicate/placement.h"
#include "server/replicate/round.h"
#include "server/replicate/session.h"

/* The peer wants the item of KEY. WANT_ALONE asks the primary outside of a round: the item goes to
 * all replicas as a change, since a round under way may have sent the end of all that it sends. */
static void
answer_want(struct replica_session *session, struct slice key, uint8_t flags)
{
	struct replicate_worker *w = session->worker;
	struct anti_entropy *ae = session->anti_entropy;

	if (ae == NULL || (flags & WANT_ALONE)) {
		partial_note_name(w->replicate, key);
		if (placement_is_primary(w, key, w->placement.self))
			mutation_propagate(w, BACKLOG_SET, key, 0);
		return;
	}
	if (ae->queue.head - ae->stream.sent < QUEUE_BYTES / 2)
		(void)backlog_append(&ae->queue, BACKLOG_SET, key, 0, 0);
	else
		ae->repeat = true;
}

bool
round_take_key(struct slice *rest, struct slice *key)
{
	*key = slice_of(rest->ptr + 1, (unsigned char)rest->ptr[0]);
	if (key->len == 0 || key->len > STORE_KEY_MAX || key->len >= rest->len)
		return false;
	slice_advance(rest, 1 + key->len);
	return true;
}

bool
round_receive_want(struct replica_session *session, const struct frame *frame)
{
	struct anti_entropy *ae = session->anti_entropy;
	struct slice rest = frame->body, key;

	while (rest.len > 0) {
		if (!round_take_key(&rest, &key))
			return false;
		answer_want(session, key, frame->flags);
	}
	if ((frame->flags & WANT_LISTED) && ae != NULL && ae->unanswered > 0)
		ae->unanswered--;
	return true;
}
