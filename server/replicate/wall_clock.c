/* server/replicate/wall_clock.c: see wall_clock.h. */
#include "server/replicate/wall_clock.h"

#include <string.h>

#include "base/assert.h"
#include "base/atomics.h"
#include "server/replicate/lacks.h"
#include "server/replicate/record.h"
#include "server/replicate/session.h"
#include "server/replicate/state.h"

#define SKEW_GRAIN 4 /* seconds: a smaller difference of two wall clocks counts as none */

/* The most that two wall clocks differ after the skew is taken off. A record that looks older has
 * waited for a paused node, and that wait does not prolong its item's life. */
#define LAG_MAX_MS ((2 * SKEW_GRAIN + 2) * 1000)

/* The clocks of two nodes may differ by so many seconds when an item expires. */
#define EXPIRY_SKEW 2u

bool
expiry_is_near(struct store *st, const struct store_key *key)
{
	struct store_entry entry;
	bool expires;

	store_enter(st, key, &entry);
	expires = entry.found && entry.view.exptime != 0 &&
	    entry.view.exptime <= store_clock(st) + EXPIRY_SKEW;
	store_leave(&entry);
	return expires;
}

int64_t
expiry_to_wall(const struct replicate *r, uint32_t expiry)
{
	return expiry == 0 ? 0 : r->options.wall_clock + (int64_t)expiry;
}

uint32_t
expiry_from_wall(const struct replicate *r, const struct replica_session *session, int64_t wall)
{
	int64_t expiry;

	if (wall == 0)
		return 0;
	if (wall > INT64_MAX / 2)
		return STORE_EXPTIME_MAX;
	expiry = wall + load_relaxed(&session->peer->skew) - r->options.wall_clock;
	if (expiry < 1)
		return 1;
	return expiry > STORE_EXPTIME_MAX ? STORE_EXPTIME_MAX : (uint32_t)expiry;
}

void
expiry_ms_to_record(const struct replicate *r, const struct store_view *view, struct record *record)
{
	const int64_t zero = r->options.wall_clock * 1000;

	record->in_ms = true;
	record->expiry = zero + (int64_t)store_view_expiry(view);
	record->sent = wall_clock_sent(r);
}

uint32_t
wall_clock_sent(const struct replicate *r)
{
	return (uint32_t)((uint64_t)(r->options.wall_clock * 1000) + store_clock_ms(r->store));
}

void
expiry_ms_from_record(const struct replicate *r, const struct replica_session *session,
    const struct record *record, struct store_head *head)
{
	int64_t zero, lag, at;

	/* The peer's wall clock when this store's clock was 0. A faulty peer may send any skew. */
	if (__builtin_mul_overflow(
		r->options.wall_clock - load_relaxed(&session->peer->skew), 1000, &zero) ||
	    __builtin_sub_overflow(record->expiry, zero, &at) || at > INT64_MAX / 2) {
		store_head_expire(head, STORE_EXPIRY_MS_MAX);
		return;
	}
	/* Both clocks are truncated, hence one more. */
	lag = (int32_t)(uint32_t)((uint64_t)zero + store_clock_ms(r->store) + 1 - record->sent);
	if (lag > LAG_MAX_MS)
		lag = LAG_MAX_MS;
	store_head_expire(head, at > -lag ? (uint64_t)(at + lag) : 1);
}

static int64_t
wall_clock_now(const struct replicate *r)
{
	return r->options.wall_clock + (int64_t)store_clock(r->store);
}

void
wall_clock_send(struct replica_session *session)
{
	int64_t now = wall_clock_now(session->worker->replicate);
	struct frame greeting;

	ASSERT(session_is_up(session));
	lacks_greet(session, &greeting);
	session->greeting_due = !replica_session_send(
	    session, FRAME_WALL_CLOCK, greeting.flags, greeting.id, &now, sizeof(now));
}

bool
wall_clock_receive(struct replica_session *session, const struct frame *frame)
{
	struct slice body = frame->body;
	int64_t theirs, skew, before = load_relaxed(&session->peer->skew);

	if (body.len != sizeof(theirs))
		return false;
	memcpy(&theirs, body.ptr, sizeof(theirs));
	if (theirs < 0 || theirs > INT64_MAX / 2)
		return false;
	lacks_take_greeting(session, frame);
	skew = wall_clock_now(session->worker->replicate) - theirs;
	if (skew > -SKEW_GRAIN && skew < SKEW_GRAIN)
		skew = 0;
	/* The first link of the pair decides: the others may see a second more or less. */
	if (before - skew >= SKEW_GRAIN || skew - before >= SKEW_GRAIN)
		store_relaxed(&session->peer->skew, skew);
	return true;
}
