/* server/replicate/edits/sender.h: sends a worker's edit log and jobs on an outgoing session. Only
 * that worker calls these functions. */
#ifndef SERVER_REPLICATE_EDITS_SENDER_H
#define SERVER_REPLICATE_EDITS_SENDER_H

#include "base/buffer.h"
#include "items/record.h"
#include "server/replicate/edits/job.h"

struct backlog_entry;
struct description;
struct record;
struct replicate_worker;

#define SENDER_CHECKPOINTS 64u
#define SENDER_BATCHES     4u /* of a class of jobs that may be unacknowledged */

/* The active job of a class. The peer is at CURSOR once it has read all messages so far. */
struct tree_copy {
	struct job *job;
	struct tree_cursor cursor; /* zero until the first slice */
};

/* A long string has its room in edit_sender.out at once, but is copied there only as it is sent. */
struct late_value {
	struct store_pin *pin; /* NULL = none */
	uint32_t cursor;       /* of store_pin_next */
	size_t at, end;        /* the room that is still empty */
};

struct edit_sender {
	uint64_t taken;    /* the position in the log up to which entries have become messages */
	struct buffer out; /* messages, of which FRAMED bytes are sent */
	size_t framed;
	struct late_value late;
	uint64_t messages, acked; /* on this link */
	bool more;                /* the last message had MESSAGE_MORE */
	bool in_group;            /* TAKEN is within a group */
	bool is_blocked;          /* a job has met a key in an open group */
	bool mends;               /* see mend_update */
	uint64_t announced;       /* bytes of strings that holds have yet to send */
	uint64_t framed_at, acked_at;
	struct tree_copy copies[JOB_CLASSES];
	size_t credit; /* bytes of the log that were sent since the last batch of JOB_PACED */
	uint64_t batches[SENDER_BATCHES]; /* the last message of each, oldest first */

	/* The same for JOB_BULK. A long group stops ACKED, so these are compared with RECEIVED. */
	uint64_t bulk_batches[SENDER_BATCHES];
	uint64_t received, bulk_at;
	uint64_t round_trip; /* the shortest time to an ACK, in microseconds; 0 = unknown */

	/* Before this position, the moves from this sequence number on are copied: see move.h. */
	struct {
		uint64_t position, seqno;
	} halt;

	/* A queue. Acknowledging MESSAGES confirms the log up to POSITION. */
	struct checkpoint {
		uint64_t messages, position;
	} checkpoints[SENDER_CHECKPOINTS];
	unsigned first, count;
};

/* The link has come up, or is going down. */
void edit_sender_start(struct replica_session *session);
void edit_sender_stop(struct replica_session *session);

/* Sends for a moment. Returns in how many microseconds it can continue, or UINT32_MAX. */
uint32_t edit_sender_send(struct replica_session *session, uint64_t now);

/* Whether the peer has jobs that are not acknowledged. */
bool edit_sender_has_jobs(const struct replica_session *session);

/* The peer has applied MESSAGES messages, or sends REPORTS. False if that breaks the protocol. */
bool edit_sender_take_ack(struct replica_session *session, uint64_t messages, bool fit);
bool edit_sender_take_reports(struct replica_session *session, struct slice reports);

/* ---------------------------------------------------------------- for copy.c and hold.c */

/* Reads the log's entry E, and returns whether the peer is to get it. For a peer that knows no
 * patches or no moves, such a record is a notice. */
bool edit_sender_read(struct replica_session *session, const struct backlog_entry *e,
    struct record *record, uint32_t *point);

/* Makes messages of about BYTES of the log. False if entries are left. A stripe may be locked. */
bool edit_sender_take_log(struct replica_session *session, uint64_t bytes);

/* Adds a message with the record D, which may be NULL. */
void edit_sender_put(
    struct replica_session *session, uint64_t flags, uint64_t epoch, struct description *d);

/* The peer will not get the changes of KEY up to SEQNO, so waits for them fail. */
void edit_sender_refuse(
    struct replica_session *session, const struct store_key *key, uint64_t seqno);

#endif
