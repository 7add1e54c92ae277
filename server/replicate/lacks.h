/* server/replicate/lacks.h: what this node still lacks from each peer, and what each peer lacks
 * from it. This is the only place that decides when a resync is due and when it has done its job.
 *
 *	a write may be missing ---> resync requested ---> round ---> complete: nothing is lacking
 *
 * Two kinds of event say more than that a resync is due:
 *
 *	a doubt   this node may hold items that the peer, their primary, has overwritten or deleted.
 *	          Until the doubt is cleared, the source rule (cluster/agreement/source.h) distrusts them.
 *	a gap     the peer has missed writes of this node. It is told so, and until the gap is
 *	          closed it does not count for `wait`.
 *
 * Both are counters. Only a complete round that this node began after the event clears them: the
 * digests of a round that the peer began may be older than the missed write.
 *
 * Any thread may call the functions that take a peer. The others are for the session's worker.
 */
#ifndef SERVER_REPLICATE_LACKS_H
#define SERVER_REPLICATE_LACKS_H

#include <stdbool.h>
#include <stdint.h>

#include "cluster/agreement/source.h"
#include "cluster/frame.h"

struct replica_session;
struct replicate;
struct replicate_peer;
struct replicate_worker;
struct store_key;

/* ---------------------------------------------------------------- events */

/* Requests a round with PEER, because writes may be missing there or here. A worker begins it at
 * one of its next ticks; requests until then are merged. WHY is a literal for the log (trace.h). */
void anti_entropy_request(struct replicate_peer *peer, const char *why);

/* The same with each peer that any worker has connected to. The caller holds R's lock. */
void lacks_request_all(struct replicate *r, const char *why);

/* Records a doubt or a gap, and requests a round. */
void lacks_doubt(struct replicate_peer *peer, enum source_trust trust, const char *why);
void lacks_gap(struct replicate_peer *peer, const char *why);

/* A request, and a doubt of the kind SOURCE_BEHIND, for an event that is no lapse (partial/partial.h):
 * a partial round may answer them. That round also compares KEY, unless it is NULL. Hold no lock. */
void lacks_request_changes(struct replicate_peer *peer, const char *why);
void lacks_request_key(struct replicate_peer *peer, const struct store_key *key, const char *why);
void lacks_doubt_changes(struct replicate_peer *peer, const char *why);

/* The link of SESSION has come up, to the process INCARNATION of the peer; or it has gone down. */
void lacks_link_up(struct replica_session *session, uint64_t incarnation);
void lacks_link_down(struct replica_session *session);

/* The worker of SESSION has taken a new placement. */
void lacks_new_placement(struct replica_session *session);

/* Every 20 ms. Another worker may have finished a round before it had the newest placement. If
 * that placement changes nothing between the two nodes, this counts the round for it too. */
void lacks_tick(struct replica_session *session);

/* Fills in the flags and the id of the first frame on a link, which is sent again after a gap; and
 * takes those of the peer's frame. */
void lacks_greet(const struct replica_session *session, struct frame *frame);
void lacks_take_greeting(struct replica_session *session, const struct frame *frame);

/* ---------------------------------------------------------------- questions */

/* How far this node's items can be trusted in the ranges whose primary is PEER. */
enum source_trust lacks_trust(const struct replicate_peer *peer);

/* The same for the ranges whose primary has the index NODE in W's placement. */
enum source_trust lacks_trust_of(struct replicate_worker *w, unsigned node);

bool lacks_has_gap(const struct replicate_peer *peer);

/* Whether this process has ever completed a round with PEER. */
bool lacks_has_ever_resynced(const struct replicate_peer *peer);

/* Whether this node would keep its items of PEER's ranges if PEER failed now. */
bool lacks_is_fit(const struct replicate_peer *peer);

/* See replicate_is_fit. */
bool lacks_both_are_fit(const struct replicate_peer *peer);

/* Returns the peer that refills this node's range of KEY (replicate_set_source), or NULL; and whether
 * that is the peer of SESSION. */
const struct replicate_peer *lacks_source_of(struct replicate_worker *w, struct slice key);
bool lacks_is_source(const struct replica_session *session, struct slice key);

/* Returns the version up to which this node may have forgotten a removal of KEY, which the peer
 * of SESSION offers. */
uint64_t lacks_forgotten(const struct replica_session *session, struct slice key);

/* ---------------------------------------------------------------- rounds */

enum lacks_round_kind {
	LACKS_NO_ROUND,
	LACKS_ROUND,            /* writes may be missing: it runs as fast as clients allow */
	LACKS_BACKGROUND_ROUND, /* nothing is known to be missing: it runs slowly */
};

/* A round, with the state of the peer when it began. */
struct lacks_round {
	bool initiator, background;
	bool is_partial;
	bool is_mixed; /* the peer, or another worker, has had an earlier topology */
	uint64_t epoch;
	uint64_t doubts, gaps, lapses;
};

/* Whether this node begins its rounds with the peer on SESSION. Each peer has one such session, and
 * different peers have it on different workers. The peer answers on whichever worker has the link. */
bool lacks_begins_rounds(const struct replica_session *session);

/* Which kind of round this node should begin on SESSION now. */
enum lacks_round_kind lacks_round_due(const struct replica_session *session);

/* ROUND, whose INITIATOR and BACKGROUND are set, begins on SESSION. */
void lacks_round_begin(struct replica_session *session, struct lacks_round *round);

/* ROUND ran to its end. REPEAT: it left something for another round. LEAVES: it left items to be
 * sent by other nodes (compare.h). */
void lacks_round_finish(
    struct replica_session *session, const struct lacks_round *round, bool repeat, bool leaves);

/* ROUND has not done its job. Requests another of its kind. */
void lacks_round_repeat(
    struct replica_session *session, const struct lacks_round *round, const char *why);

/* ROUND is over, finished or not. */
void lacks_round_end(struct replica_session *session, const struct lacks_round *round);

#endif
