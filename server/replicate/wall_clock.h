/* server/replicate/wall_clock.h: expiry times between nodes.
 *
 * A store counts seconds from its own start, and wall clocks of two nodes may differ by hours. So
 * records and lists carry expiries in seconds of a wall clock, and each node tells its own as the
 * first frame on each link: the difference is the peer's skew.
 *
 * That is too coarse for an expiry in milliseconds. Its record also says when it was written, and
 * the receiver takes the time that was left then. So a replica's item expires late by the record's
 * time in transit, and never early. Such an expiry changes only with the sequence number, so lists
 * leave it out.
 */
#ifndef SERVER_REPLICATE_WALL_CLOCK_H
#define SERVER_REPLICATE_WALL_CLOCK_H

#include <stdbool.h>
#include <stdint.h>

#include "base/slice.h"
#include "slab/store.h"

struct frame;
struct record;
struct replica_session;
struct replicate;

/* Turns EXPIRY, a time of the store's clock (0 = never), into seconds of this node's wall clock. Any
 * thread. */
int64_t expiry_to_wall(const struct replicate *r, uint32_t expiry);

/* Turns WALL, seconds of the wall clock of SESSION's peer (0 = never), into a time of the
 * store's clock: 1, which is over, where it is before the store's start, and at most
 * STORE_EXPTIME_MAX. Any thread. */
uint32_t expiry_from_wall(
    const struct replicate *r, const struct replica_session *session, int64_t wall);

/* Write the expiry of VIEW, which has milliseconds, to RECORD; and that of RECORD, which is IN_MS, to
 * HEAD. Any thread. */
void expiry_ms_to_record(
    const struct replicate *r, const struct store_view *view, struct record *record);
void expiry_ms_from_record(const struct replicate *r, const struct replica_session *session,
    const struct record *record, struct store_head *head);

/* Tells the peer this node's wall clock, and whether it has any items; the peer's word has come. False
 * where FRAME breaks the protocol. The worker's thread, with the session up. */
void wall_clock_send(struct replica_session *session);
bool wall_clock_receive(struct replica_session *session, const struct frame *frame);

/* The SENT of a record that goes out now. */
uint32_t wall_clock_sent(const struct replicate *r);

/* Whether the item of KEY is about to expire, which the peer may have seen first. */
bool expiry_is_near(struct store *st, const struct store_key *key);

#endif
