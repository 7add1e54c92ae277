/* server/warm/peers.c: nodes report their states (trust.h) to each other.
 *
 * The first worker sends a FRAME_WARM to every peer whenever the states or the epoch change, and on
 * each new connection. The frame's id is trust.version. Its body is little-endian 64-bit words:
 *
 *	[digest of the pool][epoch][restarted][state] x old servers
 *
 * A node without --warm-from answers with an empty FRAME_WARM.
 */
#include <endian.h>

#include "base/assert.h"
#include "server/core/worker.h"
#include "server/link/cluster.h"
#include "server/link/link.h"
#include "server/warm/impl.h"

enum { WORD_DIGEST, WORD_EPOCH, WORD_RESTARTED, WORD_STATES };

/* A report can arrive before the topology that lists its node. */
#define PEERS_MAX (2 * TOPOLOGY_NODES_MAX)

struct peer {
	uint64_t node_id, incarnation, version;
	uint64_t heard; /* warm_peers.reports at its last report; 0 = the place is free */
	struct trust_report report;
};

struct warm_peers {
	/* Under warm->lock. */
	struct peer peers[PEERS_MAX];
	uint64_t reports;

	/* For the first worker alone. */
	uint64_t reviewed; /* REPORTS at the last review */
	uint64_t words[WORD_STATES + SHARDING_SERVERS_MAX], version; /* this node's report */
	uint32_t sent[TOPOLOGY_NODES_MAX]; /* the link_generation that has carried it; 0 = none */
};

struct warm_peers *
warm_peers_new(void)
{
	return calloc(1, sizeof(struct warm_peers));
}

void
warm_peers_free(struct warm_peers **peers)
{
	for (unsigned i = 0; *peers != NULL && i < PEERS_MAX; i++)
		free((*peers)->peers[i].report.states);
	free(*peers);
	*peers = NULL;
}

/* ---------------------------------------------------------------- receiving */

/* The place of NODE_ID, or else the place that was used least recently. */
static struct peer *
place_of(struct warm_peers *all, uint64_t node_id)
{
	struct peer *oldest = &all->peers[0];

	for (struct peer *p = all->peers; p < all->peers + PEERS_MAX; p++) {
		if (p->heard != 0 && p->node_id == node_id)
			return p;
		if (p->heard < oldest->heard)
			oldest = p;
	}
	return oldest;
}

static uint64_t
word_at(struct slice body, size_t index)
{
	uint64_t word;

	memcpy(&word, body.ptr + index * sizeof(word), sizeof(word));
	return le64toh(word);
}

static void
read_report(struct trust_report *report, struct slice body, unsigned count)
{
	report->epoch = word_at(body, WORD_EPOCH);
	report->restarted = word_at(body, WORD_RESTARTED) != 0;
	for (unsigned i = 0; i < count; i++)
		report->states[i] = word_at(body, WORD_STATES + i);
}

/* Keeps what the peer at L has reported. False if memory is out. */
static bool
record(struct warm *warm, const struct link *l, uint64_t version, struct slice body)
{
	const bool foreign = body.len != (WORD_STATES + warm->count) * sizeof(uint64_t) ||
	    word_at(body, WORD_DIGEST) != sharding_digest(warm->pool);
	struct peer *p;
	bool overtaken, good;

	lock_take(&warm->lock);
	p = place_of(warm->peers, link_node_id(l));
	if (p->report.states == NULL)
		p->report.states = calloc(warm->count, sizeof(uint64_t));
	good = p->report.states != NULL;
	overtaken = p->node_id == link_node_id(l) && p->incarnation == link_incarnation(l) &&
	    p->version > version;
	if (good && !overtaken) {
		*p = (struct peer){link_node_id(l), link_incarnation(l), version,
		    ++warm->peers->reports, {.foreign = foreign, .states = p->report.states}};
		if (!foreign)
			read_report(&p->report, body, warm->count);
	}
	lock_release(&warm->lock);
	warm_wake(warm, 0);
	return good;
}

bool
warm_on_frame(struct link *l, const struct frame *frame)
{
	struct warm *warm = link_worker(l)->server->warm;

	if (link_role(l) != HANDSHAKE_PEER)
		return false;
	if (warm != NULL)
		return record(warm, l, frame->id, frame->body);
	return frame->body.len == 0 || link_write(l, FRAME_WARM, 0, 0, SLICE_LITERAL(""));
}

/* ---------------------------------------------------------------- the first worker */

static void
review(struct warm *warm, const struct cluster_worker *cw) REQUIRES(warm->lock)
{
	const struct trust_report *reports[TOPOLOGY_NODES_MAX];
	struct trust_cluster cl = {.epoch = topology_epoch(cw->topology), .reports = reports};

	for (unsigned i = 0; i < topology_count(cw->topology); i++) {
		const struct topology_node *node = topology_node(cw->topology, i);
		const struct peer *p = place_of(warm->peers, node->id);

		if (!node->eligible || node->witness)
			continue;
		if (i == cw->self) {
			cl.serving = true;
			cl.leads = cl.count == 0;
		} else {
			reports[cl.count++] =
			    p->heard != 0 && p->node_id == node->id ? &p->report : NULL;
		}
	}
	warm_review(warm, &cl);
	warm->peers->reviewed = warm->peers->reports;
}

static void
write_report(struct warm *warm) REQUIRES(warm->lock)
{
	struct warm_peers *all = warm->peers;

	all->version = warm->trust.version;
	all->words[WORD_DIGEST] = htole64(sharding_digest(warm->pool));
	all->words[WORD_EPOCH] = htole64(warm->trust.epoch);
	all->words[WORD_RESTARTED] = htole64(warm->trust.restarted);
	for (unsigned i = 0; i < warm->count; i++)
		all->words[WORD_STATES + i] = htole64(warm->trust.sources[i].state);
	memset(all->sent, 0, sizeof(all->sent));
}

/* An older release cannot warm, and would close the link on the frame. */
static bool
send_report(struct warm *warm, struct link *l)
{
	const struct warm_peers *all = warm->peers;

	if (link_version(l) < FRAME_VERSION_WARM)
		return record(warm, l, 0, SLICE_LITERAL(""));
	return link_write(l, FRAME_WARM, 0, all->version,
	    slice_of((const char *)all->words, (WORD_STATES + warm->count) * sizeof(uint64_t)));
}

void
warm_peers_turn(struct worker *w)
{
	struct warm *warm = w->server->warm;
	struct warm_peers *all = warm->peers;
	bool due;

	if (all == NULL || w->id != 0)
		return;
	lock_take(&warm->lock);
	due = all->reviewed != all->reports || all->version != warm->trust.version ||
	    warm->trust.epoch != topology_epoch(w->cluster->topology);
	if (due)
		review(warm, w->cluster);
	if (all->version != warm->trust.version)
		write_report(warm);
	lock_release(&warm->lock);
	for (unsigned i = 0; due && i < warm->worker_count; i++)
		warm_wake(warm, i);
	for (unsigned i = 0; i < topology_count(w->cluster->topology); i++) {
		struct link *l = link_to(w, i);

		if (l != NULL && link_up(l) && all->sent[i] != link_generation(l) &&
		    send_report(warm, l))
			all->sent[i] = link_generation(l);
	}
}
