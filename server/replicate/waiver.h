/* server/replicate/waiver.h: lets a durable primary confirm writes without a holder that is incomplete.
 *
 * A confirmation needs every holder that the voters could promote. They promote only a holder that
 * has reported, in the present epoch, that it is complete (cluster/agreement/complete.h). So a holder
 * that has been incomplete since the epoch began can give its primary a *waiver*: the promise to
 * make no such report until the primary has returned the waiver.
 *
 *	holder                                      primary
 *	waiver_give       --- PING, FRAME_WAIVER --->  confirms without the holder
 *	copies its items
 *	waiver_withdraw   --- the same, CLOSING ---->  each worker waits for the holder again, as
 *	                                               soon as that would delay no write for long
 *	is complete       <-- PONG, FRAME_WAIVER ----  the holder has synced all writes up to then
 *
 * A waiver applies to one epoch and to one process of the holder. The holder repeats its PING at
 * every tick, so a broken link or a restart of the primary needs no special care.
 */
#ifndef SERVER_REPLICATE_WAIVER_H
#define SERVER_REPLICATE_WAIVER_H

#include <stdbool.h>
#include <stdint.h>

struct frame;
struct replica_session;
struct replicate;
struct replicate_worker;
struct topology;

/* The ranges that a waiver covers. */
struct waiver_terms {
	uint64_t epoch;
	uint8_t rank;        /* those in which the holder has this rank or a higher one, */
	bool covers_regular; /* and without this flag only if it is a stand-in there */
};

/* Waivers with one peer, encoded as in waiver.c; 0 = none. All fields are atomic. */
struct peer_waivers {
	uint64_t given;    /* the cluster thread writes it */
	uint64_t returned; /* the last one that the peer has returned */
	uint64_t taken;    /* the peer's last one */
};

/* How far one worker is with a waiver that the peer has withdrawn. */
struct session_waiver {
	uint64_t ended;    /* the worker waits for the peer again, */
	uint64_t position; /* since its backlog had this head */
	uint64_t settled;  /* atomic: ENDED, once the peer has all writes before POSITION */
};

/* ---------------------------------------------------------------- the holder's cluster thread */

/* Calls with the same TERMS change nothing. */
void waiver_give(struct replicate *r, uint64_t primary_id, struct waiver_terms terms);

/* Returns whether the primary has returned the waiver, or has none. Call it until it has. */
bool waiver_withdraw(struct replicate *r, uint64_t primary_id);

/* This node has nothing to copy from that node in the new topology. */
void waiver_forget(struct replicate *r, uint64_t primary_id);

/* ---------------------------------------------------------------- workers */

/* Every 20 ms, for a SESSION that is outgoing and up. */
void waiver_tick(struct replica_session *session);

/* Takes a PING or a PONG with FRAME_WAIVER. False if it breaks the protocol. */
bool waiver_receive(struct replica_session *session, const struct frame *frame);

/* Whether this node is a stand-in at POINT, and the peer of SESSION has not returned its waiver. */
bool waiver_excuses_stand_in(const struct replica_session *session, uint32_t point);

/* Puts the replicas that must have a write at POINT into NODES, which has HOLDERS_MAX places, and
 * returns their number. These are the eligible replicas in failover order. Those with a waiver are
 * left out, unless --min-replicas or --sync-replicas needs them. */
unsigned waiver_confirmers(const struct replicate_worker *w, uint32_t point, uint16_t *nodes);

/* Whether NODE may be among them for some point. */
bool waiver_is_follower(const struct replicate_worker *w, unsigned node);

/* Whether NODE may be left out for some point. */
bool waiver_is_in_effect(const struct replicate_worker *w, unsigned node);

/* ---------------------------------------------------------------- any thread of the primary */

/* Whether the node ID has a waiver for POINT in T, the present topology, and has not withdrawn it. */
bool waiver_covers(struct replicate *r, const struct topology *t, uint32_t point, uint64_t id);

#endif
