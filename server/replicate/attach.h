/* server/replicate/attach.h: replication (replicate.h) as a part of the server: what the server
 * tells it of topologies, turns and links.
 *
 * Functions that take a worker or a link are called by the worker's thread, but for the start and
 * the stop of a worker, while its thread does not run.
 */
#ifndef SERVER_REPLICATE_ATTACH_H
#define SERVER_REPLICATE_ATTACH_H

#include <stdbool.h>

#include "cluster/frame.h"

struct cluster;
struct conn;
struct link;
struct stats_sink;
struct worker;

/* ---------------------------------------------------------------- the process */

/* Makes CLUSTER->replicate, when the server has its store and before it has workers. False
 * where memory is out. */
bool replicate_start(struct cluster *cluster);

/* Frees it, when all workers are stopped and nobody calls the store any more. */
void replicate_stop(struct cluster *cluster);

/* ---------------------------------------------------------------- workers */

/* Makes and frees W's part. At the start W has a topology; at the stop it still has its links.
 * False where memory is out. */
bool replicate_worker_start(struct worker *w);
void replicate_worker_stop(struct worker *w);

/* W has taken another topology. */
void replicate_on_topology(struct worker *w);

/* A turn of W begins, and ends: call the second before the links are flushed. It returns what replicate_turn_end
 * does. */
void replicate_on_turn_begin(struct worker *w);
bool replicate_on_turn_end(struct worker *w);

/* W is about to report that it has released keys. Deferred commands write after replicate_on_turn_end,
 * and the handover must wait for those writes too. */
void replicate_on_release(struct worker *w);

/* 20 ms have passed. */
void replicate_on_tick(struct worker *w);

/* Tells the figures of `stats replication`. W, whose thread calls, has a cluster. */
void replicate_tell_figures(const struct worker *w, struct stats_sink *sink);

/* The same for C's worker: see struct stats_group. */
void replicate_tell_stats(struct conn *c, struct stats_sink *sink);

/* ---------------------------------------------------------------- links */

/* L, of either direction, is up; and down. */
void replicate_on_link_up(struct link *l);
void replicate_on_link_down(struct link *l);

/* A frame of a type from FRAME_REPLICATE to FRAME_COMPARED has come. False where it
 * breaks the protocol. */
bool replicate_on_frame(struct link *l, const struct frame *frame);

/* ---------------------------------------------------------------- freshness.c */

/* The handlers of PING and PONG, which carry requests for a status and their answers. */
bool replicate_on_ping(struct link *l, const struct frame *frame);
bool replicate_on_pong(struct link *l, const struct frame *frame);

/* Asks peers for their status if that is due. Call it at each tick and when a link comes up. */
void replicate_ask_status(struct worker *w);

/* L is down, and still has its session. */
void replicate_status_link_down(struct link *l);

/* An attempt to connect to the node has ended. REFUSED: its host reported that nothing listens on
 * the peer port. The cluster thread. */
void replicate_note_dial(struct cluster *cl, uint64_t node_id, bool refused);

/* The node's host has accepted a connection on which the node does not answer. The cluster thread. */
void replicate_note_hung(struct cluster *cl, uint64_t node_id);

/* Two leases after this node last had all writes of NODE_ID, by answer_clock. The cluster thread. */
uint64_t replicate_covered_until(const struct cluster *cl, uint64_t node_id);

/* Whether NODE_ID still had its lease more than two leases after this node last had all of its
 * writes. The voters tell that even if this node cannot reach it. The cluster thread. */
bool replicate_was_cut_off(const struct cluster *cl, uint64_t node_id);

/* Whether this node provably has every write that NODE made until two leases ago. */
bool replicate_is_fresh(const struct worker *w, unsigned node);

/* Whether any keys of NODE, or those at POINT, may be older because they wait for a copy. */
bool replicate_has_holds(const struct worker *w, unsigned node);
bool replicate_is_held(const struct worker *w, unsigned node, uint32_t point);

/* The same, but only by NODE's own reports: a primary that seems to be stopped does not count. */
bool replicate_is_reported_fresh(const struct worker *w, unsigned node);

/* Whether NODE is not running, and this node was fresh when it exited. */
bool replicate_has_exited(const struct worker *w, unsigned node);

/* Whether the peer of L knows enum frame_ping_flag. */
bool replicate_sends_status(struct link *l);

/* Whether a connected peer reports that it is still loading its keys. Any thread. */
bool replicate_peer_catches_up(const struct cluster *cl);

#endif
