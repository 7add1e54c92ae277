/* server/replicate/heat.c: see heat.h. The body of a HEAT frame is keys, each behind
 * its length in one byte. */
#include "server/replicate/heat.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/atomics.h"
#include "cluster/md5_lanes.h"
#include "server/replicate/placement.h"
#include "server/replicate/session.h"
#include "server/replicate/state.h"

#define HEAT_BODY   ((size_t)16 << 10) /* bytes of hints for one peer and turn; the rest is dropped */
#define HEAT_UNSENT ((size_t)128 << 10) /* hints do not wait in line behind more than this */
#define HEAT_BATCH  32u                 /* hints whose items are prefetched together */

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
}

/* Keys whose replicas are looked up together. */
struct heated {
	struct replicate_worker *worker;
	unsigned count;
	struct slice keys[MD5_LANES];
	char *end, bytes[MD5_LANES * STORE_KEY_MAX];
};

static void
add_heated(struct heated *h)
{
	const struct replicate_worker *w = h->worker;
	uint32_t points[MD5_LANES];
	uint16_t holders[HOLDERS_MAX];

	ring_hash_keys(w->placement.kind, h->keys, h->count, points);
	for (unsigned k = 0; k < h->count; k++) {
		const unsigned n = placement_holders(w, points[k], holders);

		for (unsigned i = 1; i < n && holders[0] == w->placement.self; i++)
			heat_add(w->outgoing[holders[i]], h->keys[k]);
	}
	h->count = 0;
	h->end = h->bytes;
}

static void
heat_visit(void *context, const struct store_key *key)
{
	struct heated *h = context;
	const struct slice name = slice_of(key->data, key->len);
	struct replica_session *session;

	if (placement_all_hold(h->worker)) {
		LIST_FOREACH(session, &h->worker->sessions, entry)
			if (session->outgoing)
				heat_add(session, name);
		return;
	}
	h->keys[h->count++] = slice_of(h->end, name.len);
	h->end = slice_copy_short(h->end, name);
	if (h->count == MD5_LANES)
		add_heated(h);
}

void
heat_collect(struct replicate_worker *w)
{
	struct heated h;

	ASSERT(replicate_worker_is_own(w));
	h.worker = w;
	h.count = 0;
	h.end = h.bytes;
	(void)store_heat_take(w->replicate->store, heat_visit, &h);
	if (h.count > 0)
		add_heated(&h);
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
