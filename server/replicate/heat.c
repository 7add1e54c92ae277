/* server/replicate/heat.c: see heat.h. The body of a HEAT frame is keys, each behind
 * its length in one byte. */
#include "server/replicate/heat.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/atomics.h"
#include "server/replicate/placement.h"
#include "server/replicate/session.h"
#include "server/replicate/state.h"

#define HEAT_BODY   ((size_t)16 << 10) /* bytes of hints for one peer and turn; the rest is dropped */
#define HEAT_UNSENT ((size_t)128 << 10) /* hints do not wait in line behind more than this */

/* Adds KEY to the hints for the peer, where SESSION is there and up. */
static void
heat_add(struct replica_session *session, const struct store_key *key)
{
	if (session == NULL || !session_is_up(session))
		return;
	if (session->heat == NULL)
		session->heat = session->heat_end = malloc(HEAT_BODY);
	if (session->heat == NULL ||
	    (size_t)(session->heat_end - session->heat) + 1 + key->len > HEAT_BODY)
		return;
	*session->heat_end++ = (char)key->len;
	memcpy(session->heat_end, key->data, key->len);
	session->heat_end += key->len;
	bump_relaxed(&session->counts.heat_sent, 1);
}

static void
heat_visit(void *context, const struct store_key *key)
{
	struct replicate_worker *w = context;
	uint16_t holders[HOLDERS_MAX];
	struct replica_session *session;
	unsigned n;

	if (placement_all_hold(w)) {
		LIST_FOREACH(session, &w->sessions, entry)
			if (session->outgoing)
				heat_add(session, key);
		return;
	}
	n = placement_holders(w, placement_point_cached(w, key), holders);
	for (unsigned i = 1; i < n && holders[0] == w->placement.self; i++)
		heat_add(w->outgoing[holders[i]], key);
}

void
heat_collect(struct replicate_worker *w)
{
	ASSERT(replicate_worker_is_own(w));
	(void)store_heat_take(w->replicate->store, heat_visit, w);
}

void
heat_send(struct replica_session *session)
{
	const struct replicate_transport *transport = session->worker->replicate->transport;
	size_t n = (size_t)(session->heat_end - session->heat);

	ASSERT(session_is_up(session) && n <= HEAT_BODY);
	if (n == 0)
		return;
	session->heat_end = session->heat;
	if (transport->unsent(session->link) <= HEAT_UNSENT)
		(void)replica_session_send(session, FRAME_HEAT, 0, 0, session->heat, n);
}

bool
heat_receive(struct replica_session *session, const struct frame *frame)
{
	struct store *st = session->worker->replicate->store;
	struct slice rest = frame->body;

	while (rest.len > 0) {
		size_t len = (unsigned char)rest.ptr[0];
		struct store_key key;

		if (len == 0 || len > STORE_KEY_MAX || len >= rest.len)
			return false;
		key = store_key(st, rest.ptr + 1, len);
		if (store_heat(st, &key))
			bump_relaxed(&session->counts.heat_applied, 1);
		rest = slice_of(rest.ptr + 1 + len, rest.len - 1 - len);
	}
	return true;
}
