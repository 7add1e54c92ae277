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
#define HEAT_BATCH  32u                 /* hints whose items are prefetched together */

/* Hints get their own packet at this size or age. */
#define HEAT_ENOUGH ((size_t)4 << 10)
#define HEAT_TICKS  25u

/* Adds KEY to the hints for the peer, where SESSION is there and up. */
static void
heat_add(struct replica_session *session, struct slice key)
{
	if (session == NULL || !session_is_up(session))
		return;
	if (session->heat == NULL)
		session->heat = session->heat_end = malloc(HEAT_BODY);
	if (session->heat == NULL ||
	    (size_t)(session->heat_end - session->heat) + 1 + key.len > HEAT_BODY)
		return;
	*session->heat_end++ = (char)key.len;
	session->heat_end = slice_copy_short(session->heat_end, key);
	bump_relaxed(&session->counts.heat_sent, 1);
	if ((size_t)(session->heat_end - session->heat) >= HEAT_ENOUGH)
		session->worker->is_quiet = false;
}

static void
add_heated(struct replicate_worker *w)
{
	struct heated *h = &w->heated;
	uint32_t points[MD5_LANES];
	uint16_t holders[HOLDERS_MAX];

	topology_points(w->placement.topology, h->keys, h->count, points);
	for (unsigned k = 0; k < h->count; k++) {
		const unsigned n = placement_holders(w, points[k], holders);

		for (unsigned i = 1; i < n && holders[0] == w->placement.self; i++)
			heat_add(w->outgoing[holders[i]], h->keys[k]);
	}
	h->count = 0;
	h->used = 0;
}

static void
heat_visit(void *context, const struct store_key *key)
{
	struct replicate_worker *w = context;
	struct heated *h = &w->heated;
	const struct slice name = slice_of(key->data, key->len);
	struct replica_session *session;

	if (placement_all_hold(w)) {
		LIST_FOREACH(session, &w->sessions, entry)
			if (session->outgoing)
				heat_add(session, name);
		return;
	}
	h->keys[h->count++] = slice_of(h->bytes + h->used, name.len);
	(void)slice_copy_short(h->bytes + h->used, name);
	h->used += name.len;
	if (h->count == MD5_LANES)
		add_heated(w);
}

void
heat_collect(struct replicate_worker *w)
{
	ASSERT(replicate_worker_is_own(w));
	(void)store_heat_take(w->replicate->store, heat_visit, w);
}

void
heat_tick(struct replicate_worker *w)
{
	struct replica_session *session;

	if (w->heated.count > 0)
		add_heated(w);
	LIST_FOREACH(session, &w->sessions, entry)
		session->heat_ticks += session->heat_end != session->heat;
}

static bool
is_due(const struct replica_session *session, size_t bytes)
{
	const struct replicate_transport *transport = session->worker->replicate->transport;

	return bytes >= HEAT_ENOUGH || session->heat_ticks >= HEAT_TICKS ||
	    (session->heat_ticks > 0 && transport->unsent(session->link) > 0);
}

void
heat_send(struct replica_session *session, bool with_writes)
{
	const struct replicate_transport *transport = session->worker->replicate->transport;
	size_t n = (size_t)(session->heat_end - session->heat);

	ASSERT(session_is_up(session) && n <= HEAT_BODY);
	if (n == 0 || !(with_writes || is_due(session, n)))
		return;
	session->heat_end = session->heat;
	session->heat_ticks = 0;
	if (transport->unsent(session->link) <= HEAT_UNSENT)
		(void)replica_session_send(session, FRAME_HEAT, 0, 0, session->heat, n);
}

bool
heat_receive(struct replica_session *session, const struct frame *frame)
{
	struct store *st = session->worker->replicate->store;
	struct store_key keys[HEAT_BATCH];
	struct slice rest = frame->body;

	while (rest.len > 0) {
		unsigned n = 0, applied = 0;

		while (n < HEAT_BATCH && rest.len > 0) {
			const uint8_t len = (uint8_t)rest.ptr[0];

			if (len == 0 || len > STORE_KEY_MAX || len >= rest.len)
				return false;
			keys[n++] = (struct store_key){.data = rest.ptr + 1, .len = len};
			slice_advance(&rest, 1u + len);
		}
		store_prepare(st, keys, n);
		for (unsigned i = 0; i < n; i++)
			applied += store_heat(st, &keys[i]);
		bump_relaxed(&session->counts.heat_applied, applied);
	}
	return true;
}
