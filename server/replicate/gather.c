/* server/replicate/gather.c: see gather.h. */
#include "server/replicate/gather.h"

#include <sys/param.h>

#include "server/core/durable.h"
#include "server/replicate/edits/log.h"
#include "server/replicate/state.h"

/* A batch goes out early if a peer's share of the backlog, or of the log, has so many bytes. */
#define BACKLOG_BYTES UINT64_C(4096)
#define LOG_BYTES     (UINT64_C(16) << 10)

/* A longer packet costs more for its bytes than for being a packet. */
#define SHORT_PACKET 8192u

/* A worker whose batches are further apart gets an ACK for each. */
#define UNHURRIED_US 10000u

/* After a wait, a worker stays prompt for so long, because more waits will follow. */
#define HURRIED_US 100000u

static bool
is_large(const struct replicate_worker *w, uint64_t bytes, uint64_t log_bytes)
{
	const unsigned peers = w->placement.count - 1;

	return bytes * w->placement.copies >= BACKLOG_BYTES * peers ||
	    (log_bytes >= LOG_BYTES &&
		log_bytes >= MIN(LOG_BYTES * peers, edit_log_room(w->replicate) / 4));
}

static bool
has_waited_lately(const struct gather *g, uint64_t now)
{
	return g->hurried_at != 0 && now - g->hurried_at < HURRIED_US;
}

void
gather_decide(struct replicate_worker *w)
{
	struct edit_log *log = &w->replicate->logs[w->id];
	struct gather *g = &w->gather;
	const bool is_hurried = edit_log_lowers(&log->hurries) || w->hurries;
	const uint64_t bytes = w->backlog.head - g->position,
		       log_bytes = load_relaxed(&log->entries.head) - g->log_position;
	uint64_t now;

	g->is_hurried = is_hurried;
	g->is_due = g->is_waiting = g->is_unhurried = false;
	if (!is_hurried && bytes == 0 && log_bytes == 0 && !log->is_busy)
		return;
	now = w->replicate->transport->clock();
	if (is_hurried)
		g->hurried_at = now;
	g->is_due = is_hurried || now >= g->next_at || is_large(w, bytes, log_bytes);
	g->is_waiting = !g->is_due;
	g->is_unhurried = now - g->sent_at < UNHURRIED_US && !has_waited_lately(g, now);
	if (!g->is_due)
		return;
	g->is_busy = !is_hurried && bytes + log_bytes > 0 && now < g->next_at + GATHER_US;
	if (bytes + log_bytes > 0)
		g->sent_at = now;
}

/* A longer interval would delay confirmations or copies, or widen the bounds of a durable cluster. */
static bool
must_be_prompt(const struct replicate_worker *w)
{
	const struct replicate *r = w->replicate;

	return has_waited_lately(&w->gather, w->gather.sent_at) || DURABLE(SHORT_BATCHES, w) ||
	    r->options.holds_writes || r->logs[w->id].has_work;
}

/* Brings the next batch forward to a multiple of GATHER_MAX_US in Unix time. Busy nodes then send
 * together, and a replica wakes once for all its primaries. */
static void
align(struct gather *g, const struct replicate_transport *transport)
{
	const uint64_t rest = GATHER_MAX_US - transport->unix_us() % GATHER_MAX_US;

	g->next_at = MIN(g->next_at, transport->clock() + MAX(rest, GATHER_US));
}

/* Adds the short packets of W's batch to those of the node. Returns how many all workers have sent
 * since W's previous batch, because each worker has its own streams. */
static unsigned
count_short_packets(struct replicate_worker *w)
{
	struct gather *g = &w->gather;
	struct replica_session *session;
	unsigned own = 0, before = g->short_packets;

	LIST_FOREACH(session, &w->sessions, entry) {
		own += session->batch_bytes > 0 && session->batch_bytes < SHORT_PACKET;
		session->batch_bytes = 0;
	}
	if (own == 0)
		return 0;
	g->short_packets = add_relaxed(&w->replicate->short_packets, own) + own;
	return g->is_unhurried ? g->short_packets - before : own;
}

void
gather_end(struct replicate_worker *w)
{
	const struct replicate_transport *transport = w->replicate->transport;
	struct gather *g = &w->gather;
	const bool was_early = g->sent_at < g->next_at;
	const unsigned short_packets = count_short_packets(w);

	g->ends[g->batches++ % GATHER_ENDS] = g->position;
	g->next_at = g->sent_at + GATHER_US;
	if (short_packets > 2 && !must_be_prompt(w))
		g->next_at =
		    g->sent_at + MIN((uint64_t)(short_packets - 1) * GATHER_US, GATHER_MAX_US);
	/* Batches that are sent for their size would only become more. */
	if (g->next_at - g->sent_at == GATHER_MAX_US && !was_early && transport->unix_us != NULL)
		align(g, transport);
	g->is_waiting = w->replicate->logs[w->id].is_busy;
}

uint64_t
gather_end_before(const struct gather *g, uint64_t position)
{
	uint64_t end = 0;

	for (unsigned i = 0; i < GATHER_ENDS; i++)
		if (g->ends[i] <= position)
			end = MAX(end, g->ends[i]);
	return end;
}
