/* t/agreement/search_copies.c: a model of one cached key, with a holder, a primary and its keeper,
 * and a next primary. It runs the functions of cluster/agreement/read_lease.h.
 *
 * Any number of ticks may pass between two events, so every thread can pause or crash at any point,
 * and every message can be late. Time is unbounded: the clocks stay at NOW, and a tick moves all
 * stored times back. The holder's clock is as slow, and the primary's as fast, as the rules allow.
 */
#include <string.h>

#include "base/assert.h"
#include "cluster/agreement/lease.h"
#include "cluster/agreement/read_lease.h"
#include "cluster/agreement/rules.h"
#include "t/agreement/search.h"

#define NOW          (10 * READ_LEASE_MAX)
#define HOLDER_TICK  lease_use(READ_LEASE_MAX / 2)
#define PRIMARY_TICK lease_silence(READ_LEASE_MAX / 2)
#define LONG_AGO     (NOW - 4 * HOLDER_TICK) /* the holder's earlier times are all alike */
#define OWN_LEASE    (3 * PRIMARY_TICK)
#define SESSIONS     2u
#define QUEUE        8u

enum type { NOTHING, FETCH, RENEW, ACK, COPY, LEASE, INVALIDATE, INVALIDATE_OTHER };

struct message {
	uint8_t type, number; /* a COPY has the value as its number; 0 = refused */
};

struct session {
	struct read_grant grant;
	struct read_wait wait;
	uint32_t length; /* of the LEASE that is on its way */
	bool held, waits, broken;
	bool granting; /* LENGTH is chosen, but not published yet */
	struct message up[QUEUE], down[QUEUE];
};

enum change { STEADY, WRITES, FLUSHES, RELEASES };
enum reader { NO_READER, ARRIVED, HALFWAY };

struct world {
	struct session sessions[SESSIONS];

	/* The holder, and a reader in another of its threads. */
	struct read_lease lease;
	uint64_t reader_clock;
	uint8_t reader, reader_least, reader_copy;
	bool reader_covered;
	uint8_t link, copy;
	bool fetches;

	/* The primary. VALUE is the newest one in the cluster. */
	uint8_t value;
	uint64_t own_until, published;
	uint8_t epoch, change;
	bool revoked, released, reported, replaced;

	/* What may still happen, and how often. */
	struct budget {
		uint8_t writes, others, flushes, breaks, failovers, releases;
		bool threads;
		uint8_t unused[3];
	} may;
};

static void
next(const struct world *w, const char *event)
{
	search_next(w, event, 0, 0, 0);
}

/* ---------------------------------------------------------------- links and time */

static void
push(struct message *queue, enum type type, uint64_t number)
{
	unsigned n = 0;

	while (queue[n].type != NOTHING)
		n++;
	ASSERT(n + 1 < QUEUE);
	queue[n] = (struct message){(uint8_t)type, (uint8_t)number};
}

static struct message
pop(struct message *queue, unsigned at)
{
	const struct message m = queue[at];

	memmove(queue + at, queue + at + 1, (QUEUE - at - 1) * sizeof(m));
	return m;
}

static void
send_up(struct world *w, enum type type, uint64_t number)
{
	if (!w->sessions[w->link].broken)
		push(w->sessions[w->link].up, type, number);
}

static void
send_down(const struct world *w, struct session *s, enum type type, uint64_t number)
{
	if (!s->broken && s == &w->sessions[w->link])
		push(s->down, type, number);
}

static void
age_at_primary(uint64_t *time)
{
	*time = *time > NOW + PRIMARY_TICK ? *time - PRIMARY_TICK : 0;
}

static void
age_at_holder(uint64_t *time)
{
	if (*time != 0)
		*time = *time > LONG_AGO + HOLDER_TICK ? *time - HOLDER_TICK : LONG_AGO;
}

static void
tick(struct world w)
{
	/* A lease from LONG_AGO would seem to cover a reader that has paused for longer. */
	if (w.reader_clock == LONG_AGO + lease_use(READ_LEASE_MAX))
		return;
	for (struct session *s = w.sessions; s < w.sessions + SESSIONS; s++) {
		age_at_primary(&s->grant.until);
		age_at_primary(&s->wait.deadline);
	}
	if (w.own_until != UINT64_MAX)
		age_at_primary(&w.own_until);
	age_at_primary(&w.published);
	age_at_holder(&w.lease.until);
	age_at_holder(&w.lease.asked);
	age_at_holder(&w.reader_clock);
	if (w.reader != ARRIVED && w.lease.until <= NOW)
		w.lease.until = 0;
	if (!w.lease.awaited)
		w.lease.asked = 0;
	next(&w, "half a read lease passes");
}

/* ---------------------------------------------------------------- the holder */

static void
renew(struct world w)
{
	if (!read_lease_ask(&w.lease, NOW))
		return;
	send_up(&w, RENEW, 0);
	next(&w, "the holder asks for a lease");
}

static void
fetch(struct world w)
{
	if (w.fetches || w.copy != 0)
		return;
	w.fetches = true;
	send_up(&w, FETCH, 0);
	next(&w, "the holder asks for a copy");
}

static void
holder_takes(struct world w, unsigned at)
{
	struct session *s = &w.sessions[w.link];
	const struct message m = pop(s->down, at);

	if (m.type == COPY) {
		w.copy = m.number;
		w.fetches = false;
		next(&w, m.number != 0 ? "the holder takes a copy" : "the holder takes a refusal");
	} else if (m.type == LEASE) {
		ASSERT(read_lease_take(&w.lease, w.lease.asked, s->length, NOW));
		s->length = 0;
		next(&w, "the holder takes a lease");
	} else if (m.type != NOTHING) {
		w.copy = m.type == INVALIDATE ? 0 : w.copy;
		send_up(&w, ACK, m.number);
		next(&w, "the holder takes an invalidation");
	}
}

static void
reconnect(struct world w)
{
	if (w.link == w.may.breaks)
		return;
	w.sessions[w.link].length = 0;
	memset(w.sessions[w.link++].down, 0, sizeof(w.sessions[0].down));
	read_lease_close(&w.lease);
	w.fetches = false;
	if (RULE(COPY_DROP))
		w.copy = 0;
	next(&w, "the holder opens a new link");
}

/* A read in three steps. Returns whether it is stale: older than the value at its arrival. */
static bool
read_slowly(struct world w)
{
	if (w.reader == NO_READER) {
		w.reader_clock = NOW;
		w.reader_least = w.value;
	} else if ((w.reader == ARRIVED) == RULE(COPY_LOOK)) {
		w.reader_covered = read_lease_covers(read_lease_until(&w.lease), w.reader_clock);
		w.reader_clock = 0;
		if (!w.reader_covered)
			return false;
	} else if ((w.reader_copy = w.copy) == 0) {
		return false;
	}
	if (w.reader++ == HALFWAY)
		return w.reader_copy < w.reader_least;
	next(&w,
	    w.reader == ARRIVED ? "a read arrives" : "the reader looks at the lease or the copy");
	return false;
}

/* ---------------------------------------------------------------- the primary's sessions */

/* The node's lease as its workers see it. */
static uint64_t
page_until(const struct world *w)
{
	return w->revoked ? 0 : w->own_until;
}

static bool
may_grant(const struct world *w)
{
	return (w->change <= WRITES || !RULE(COPY_BARRED)) &&
	    (!w->released || !RULE(COPY_RELEASED));
}

static void
invalidate(const struct world *w, struct session *s)
{
	if (!s->held || s->waits)
		return;
	s->waits = true;
	s->wait = read_grant_invalidate(&s->grant);
	if (RULE(COPY_IDLE) || !read_grant_is_over(&s->grant, NOW))
		send_down(w, s, INVALIDATE, s->wait.number);
}

/* The second half of read_limit_reserve. */
static void
grant(struct world *w, struct session *s)
{
	if (s->length > 0 && read_lease_end(s->length, NOW) > w->published)
		w->published = read_lease_end(s->length, NOW);
	if (!may_grant(w) ||
	    (RULE(COPY_PUBLISH) && read_lease_length(page_until(w), NOW) < s->length))
		s->length = 0;
	read_grant_extend(&s->grant, s->length, NOW);
	s->granting = false;
	send_down(w, s, LEASE, 0);
}

static void
give_copy(const struct world *w, struct session *s)
{
	const bool gives = may_grant(w) && !w->replaced &&
	    ((w->change != WRITES && !s->waits) || !RULE(COPY_REFUSE));

	s->held |= gives;
	send_down(w, s, COPY, gives ? w->value : 0);
}

static void
primary_takes(struct world w, unsigned session)
{
	struct session *s = &w.sessions[session];
	struct message m;

	if (s->granting) {
		grant(&w, s);
		next(&w, "the primary publishes the lease and sends it");
		return;
	}
	m = pop(s->up, 0);
	if ((m.type == FETCH || m.type == RENEW) && read_grant_enter(&s->grant, w.epoch))
		invalidate(&w, s);
	if (m.type == FETCH) {
		give_copy(&w, s);
		next(&w, "the primary answers the request for a copy");
	} else if (m.type == RENEW) {
		s->length = may_grant(&w) ? (uint32_t)read_lease_length(page_until(&w), NOW) : 0;
		s->granting = true;
		if (w.may.failovers == 0)
			grant(&w, s);
		next(&w, "the primary takes the request for a lease");
	} else if (m.type == ACK) {
		ASSERT(read_grant_acknowledge(&s->grant, m.number));
		next(&w, "the primary takes an acknowledgement");
	}
}

static void
drop_hold(struct world w, unsigned session)
{
	struct session *s = &w.sessions[session];

	if (s->broken && read_grant_is_over(&s->grant, NOW))
		s->grant = (struct read_grant){0};
	else if (!s->waits || !read_grant_is_settled(&s->grant, s->wait, NOW))
		return;
	s->held = s->waits = false;
	s->wait = (struct read_wait){0};
	next(&w, "the primary drops a hold");
}

/* What the primary has sent may still arrive. */
static void
lose_link(struct world w, unsigned session)
{
	struct session *s = &w.sessions[session];

	if (session >= w.may.breaks)
		return;
	s->broken = true;
	memset(s->up, 0, sizeof(s->up));
	next(&w, "the primary loses the link");
}

static void
write_other_key(struct world w)
{
	struct session *s = &w.sessions[w.link];

	if (w.may.others-- == 0)
		return;
	send_down(&w, s, INVALIDATE_OTHER, read_grant_invalidate(&s->grant).number);
	next(&w, "the primary invalidates another key");
}

/* ---------------------------------------------------------------- writes, flushes and releases */

static void
begin_change(struct world w, enum change change, const char *event)
{
	uint8_t *const left[] = {NULL, &w.may.writes, &w.may.flushes, &w.may.releases};

	if (w.change != STEADY || w.released || w.replaced || (*left[change])-- == 0)
		return;
	w.change = (uint8_t)change;
	w.released = change == RELEASES;
	for (unsigned i = 0; i < SESSIONS; i++)
		invalidate(&w, &w.sessions[i]);
	next(&w, event);
}

static void
end_change(struct world w)
{
	bool waits = w.sessions[0].waits || w.sessions[1].waits;

	if (w.change > WRITES && (read_lease_lets_go(w.published, NOW) || !RULE(COPY_BARRIER)))
		waits = false;
	if (w.change == STEADY || waits)
		return;
	if (w.change == RELEASES)
		w.reported = true;
	else
		w.value++;
	w.change = STEADY;
	next(&w, w.released ? "the voters hear of the release" : "the primary applies the change");
}

/* ---------------------------------------------------------------- the keeper and the voters */

static void
renew_own_lease(struct world w)
{
	if (w.own_until == UINT64_MAX || w.revoked || w.replaced)
		return;
	w.own_until = NOW + OWN_LEASE;
	next(&w, "the keeper renews the node's lease");
}

/* After a crash no worker runs. After a hang some still do. */
static void
stop_server(struct world w)
{
	if (w.may.failovers == 0 || w.replaced)
		return;
	w.reported |= w.revoked && read_lease_lets_go(w.published, NOW);
	w.revoked = true;
	next(
	    &w, w.reported ? "the keeper reports the stop" : "the keeper revokes the node's lease");
}

static void
fail_over(struct world w)
{
	if (w.replaced || (!w.reported && NOW < w.own_until))
		return;
	w.replaced = true;
	w.change = STEADY;
	w.value++;
	next(&w, "the next primary takes over and writes");
}

static void
fail_back(struct world w)
{
	if (!w.replaced || w.sessions[0].granting || w.sessions[1].granting)
		return;
	w.replaced = w.reported = w.revoked = w.released = false;
	w.may.failovers = w.may.releases = 0;
	w.own_until = UINT64_MAX;
	w.epoch++;
	next(&w, "the first primary gets the key back");
}

/* ---------------------------------------------------------------- the model */

static const char *
model(const void *state)
{
	static void (*const events[])(struct world) = {tick, renew, fetch, reconnect,
	    write_other_key, end_change, renew_own_lease, stop_server, fail_over, fail_back};
	const struct message *down;
	struct world w;

	memcpy(&w, state, sizeof(w));
	if ((w.copy != 0 && w.copy < w.value &&
		read_lease_covers(read_lease_until(&w.lease), NOW)) ||
	    (w.may.threads && read_slowly(w)))
		return "a stale read";
	for (size_t i = 0; i < sizeof(events) / sizeof(events[0]); i++)
		events[i](w);
	for (unsigned i = 0; i <= w.link; i++) {
		primary_takes(w, i);
		drop_hold(w, i);
		lose_link(w, i);
	}
	begin_change(w, WRITES, "a write arrives");
	begin_change(w, FLUSHES, "a flush arrives");
	begin_change(w, RELEASES, "the primary releases the key");
	holder_takes(w, 0);
	down = w.sessions[w.link].down;
	if ((down[1].type == LEASE && !RULE(COPY_ORDER)) ||
	    (down[0].type == COPY && !RULE(COPY_LATE)))
		holder_takes(w, 1);
	return NULL;
}

static void
try(const char *name, struct budget may, uint64_t states, const int *needed)
{
	const struct world first = {.value = 1,
	    .epoch = 1,
	    .own_until = may.failovers > 0 ? NOW + OWN_LEASE : UINT64_MAX,
	    .may = may};

	search_try(&(struct search_case){name, model, &first, sizeof(first), states, 0, needed});
}

/* Together these events have too many orders. */
static void
walk_through_everything(void)
{
	const struct world first = {.value = 1,
	    .epoch = 1,
	    .own_until = NOW + OWN_LEASE,
	    .may = {.writes = 2, .flushes = 1, .breaks = 1, .failovers = 1, .releases = 1}};

	search_try(&(struct search_case){"cached copies: everything at once", model, &first,
	    sizeof(first), 6000, 100, (const int[]){-1}});
}

void
search_copies(void)
{
	try("cached copies: two writes, and one of another key",
	    (struct budget){.writes = 2, .others = 1}, 100000,
	    (const int[]){RULE_READ_WAIT, RULE_READ_NUMBER, RULE_READ_ASKED, RULE_READ_DRIFT,
		RULE_COPY_REFUSE, RULE_COPY_ORDER, RULE_COPY_LATE, RULE_COPY_IDLE, -1});
	try("cached copies: a reader in another thread",
	    (struct budget){.writes = 2, .threads = true}, 200000,
	    (const int[]){RULE_COPY_LOOK, -1});
	try("cached copies: a broken link",
	    (struct budget){.writes = 1, .breaks = 1, .threads = true}, 2400000,
	    (const int[]){RULE_READ_CLOSE, RULE_READ_BROKEN, RULE_COPY_DROP, -1});
	try("cached copies: a write and a flush", (struct budget){.writes = 1, .flushes = 1}, 50000,
	    (const int[]){RULE_COPY_BARRIER, RULE_COPY_BARRED, -1});
	try("cached copies: a planned change and a broken link",
	    (struct budget){.releases = 1, .breaks = 1}, 600000,
	    (const int[]){RULE_COPY_BARRIER, RULE_COPY_RELEASED, -1});
	try("cached copies: a write, a failover and a failback",
	    (struct budget){.writes = 1, .failovers = 1}, 500000,
	    (const int[]){
		RULE_READ_WITHIN, RULE_READ_GONE, RULE_READ_EPOCH, RULE_COPY_PUBLISH, -1});
	walk_through_everything();
}
