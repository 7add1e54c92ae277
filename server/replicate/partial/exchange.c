/* server/replicate/partial/exchange.c: see exchange.h. */
#include "server/replicate/partial/exchange.h"

#include <endian.h>
#include <string.h>

#include "base/assert.h"
#include "server/replicate/state.h"

void
partial_exchange_begin(struct anti_entropy *ae)
{
	ASSERT(!ae->uses_recording && !ae->round.background);
	ae->uses_recording = partial_acquire(ae->session);
	ae->needs_full = !ae->uses_recording;
	ae->round.is_partial = ae->uses_recording || !ae->round.initiator;
	ae->listed = 0;
}

void
partial_exchange_end(struct anti_entropy *ae)
{
	if (ae->uses_recording)
		partial_release(ae->session);
	ae->uses_recording = false;
}

/* Sends the keys in the round's LIST. False if the link takes nothing more. */
static bool
send_keys(struct anti_entropy *ae, uint8_t flags)
{
	const struct replicate *r = ae->session->worker->replicate;
	const uint64_t flushed = htole64(store_flushed(r->store));
	char *to = r->transport->frame(ae->session->link, sizeof(flushed) + ae->listed);

	if (to == NULL)
		return false;
	if (ae->round.initiator || !ae->needs_full)
		to = mempcpy(mempcpy(to, &flushed, sizeof(flushed)), ae->list, ae->listed);
	r->transport->frame_end(ae->session->link,
	    ae->round.initiator ? FRAME_DIGESTS : FRAME_DIFFER,
	    ROUND_PARTIAL | ROUND_ANSWERS | flags, ae->mine.seed, to);
	ae->listed = 0;
	return true;
}

static bool
link_is_full(const struct anti_entropy *ae)
{
	return ae->session->worker->replicate->transport->unsent(ae->session->link) > LIST_UNSENT;
}

/* Returns true when the rest of the keys is in the round's LIST. */
static bool
send_most_keys(struct anti_entropy *ae, uint64_t until)
{
	const struct replicate_transport *transport = ae->session->worker->replicate->transport;

	if (!round_walk_has_begun(&ae->walk)) {
		if (!partial_is_ready(ae->session->worker, true))
			return false;
		round_begin_pass(ae, PASS_CHANGED_KEYS);
	}
	while (!link_is_full(ae)) {
		if (ae->listed < LIST_SENT)
			ae->listed += round_walk_read_list(
			    &ae->walk, ae->list + ae->listed, LIST_SENT - ae->listed);
		if (ae->listed < LIST_SENT)
			return round_walk_is_done(&ae->walk);
		if (!send_keys(ae, ROUND_MORE) || transport->clock() >= until)
			break;
	}
	return false;
}

bool
partial_exchange_send(struct anti_entropy *ae, uint64_t until)
{
	if (!ae->needs_full && !send_most_keys(ae, until))
		return false;
	ae->needs_full |= ae->walk.has_omitted || !partial_is_possible(ae->session);
	return send_keys(ae, 0);
}

bool
partial_exchange_can_send(const struct anti_entropy *ae)
{
	if (link_is_full(ae))
		return false;
	if (ae->needs_full || round_walk_has_begun(&ae->walk))
		return round_walk_has_news(&ae->walk);
	return partial_is_ready(ae->session->worker, true);
}

/* A flush that only one node has had removes items without a record of their keys. */
bool
partial_exchange_receive(struct anti_entropy *ae, const struct frame *frame)
{
	struct replicate *r = ae->session->worker->replicate;
	struct slice rest = frame->body, key;
	uint64_t flushed;

	if (!slice_take_u64(&rest, &flushed) || flushed != store_flushed(r->store))
		ae->needs_full = true;
	while (rest.len > 0) {
		if (!round_take_key(&rest, &key))
			return false;
		if (!ae->needs_full)
			partial_note_name(r, key);
	}
	if (!(frame->flags & ROUND_MORE) && !ae->needs_full)
		ae->needs_full = !partial_is_possible(ae->session);
	return true;
}
