/* server/replicate/edits/job.h: the items that a peer is to get whole, in the order of an edit log.
 *
 *	WAITING ---> ACTIVE ---> PARKED, under a hold (hold.h) ---> SENT ---> acknowledged, and freed
 *
 * Any worker adds jobs and changes waiting ones. Only the log's worker moves them on, and frees
 * those that no longer wait. Only that worker begins and ends holds, so it finds them without the
 * lock. Otherwise the caller holds the log's lock, except for job_request.
 */
#ifndef SERVER_REPLICATE_EDITS_JOB_H
#define SERVER_REPLICATE_EDITS_JOB_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/queue.h>

#include "slab/store.h"

struct replica_session;
struct replicate_peer;

/* Jobs of a resync obey --refill-rate, and must not keep clients waiting. Nor must
 * large trees: their urgent jobs move to JOB_BULK. */
enum job_class { JOB_URGENT, JOB_BULK, JOB_PACED, JOB_CLASSES };

enum job_state { JOB_WAITING, JOB_ACTIVE, JOB_PARKED, JOB_SENT };

#define JOB_OWES_NOTHING UINT64_MAX
#define HOLD_BUCKETS     64u

struct job_terms {
	uint64_t since; /* the peer may lack the key's changes from this sequence number on */
	uint64_t epoch; /* of the request */
	struct {
		uint64_t seqno, epoch;
	} held; /* the key's last change under the hold, which waits for this job; 0 = none */
	uint32_t point; /* of the hold, with HELD or JOB_PARKED */
	bool is_urgent, is_bulk;
	bool for_round; /* resyncs with the peer do not end before it */
	bool mends;     /* no hold ends before it is sent; see mend.h */
	bool probes;    /* a tree is copied only if the peer reports that it has another version */
};

struct job {
	struct job_terms terms;
	enum job_state state;
	uint64_t ticket;  /* the number of its last message; 0 = it has sent none */
	uint64_t release; /* JOB_SENT: the number of the message with which the peer applies it */
	size_t copied;    /* bytes of its slices */
	struct store_key key; /* only its name and hash: not for calls of the store */
	TAILQ_ENTRY(job) queue;
	LIST_ENTRY(job) bucket;
	char name[];
};

TAILQ_HEAD(job_queue, job);
LIST_HEAD(job_bucket, job);

struct hold {
	uint32_t point;
	uint32_t unsent; /* jobs that it waits for */
	struct job_queue parked;
	LIST_ENTRY(hold) all, bucket;

	/* The log's worker only. */
	uint64_t began;
	size_t bytes; /* that the peer keeps for it, besides the last copy of each tree */
	bool is_endless;
	bool is_void; /* the peer must apply none of its messages */
};

struct jobs {
	struct replicate_peer *peer;
	struct job_queue waiting[JOB_CLASSES], active, sent;
	struct job_bucket *buckets; /* NULL until the first job */
	size_t count, bucket_count;
	uint32_t unsent[JOB_CLASSES]; /* atomic */
	uint32_t unsent_mends;        /* atomic */
	bool has_failed; /* atomic: a job or hold got no memory, so the link must close */
	LIST_HEAD(, hold) holds, hold_buckets[HOLD_BUCKETS];
};

/* The low bits of a point choose the log, and the high bits the node. */
static inline unsigned
hold_bucket(uint32_t point)
{
	return (point >> 8) % HOLD_BUCKETS;
}

static inline bool
job_holds(const struct job *job)
{
	return job->terms.held.seqno != 0;
}

void jobs_init(struct jobs *jobs, struct replicate_peer *peer);
void jobs_clear(struct jobs *jobs);
void jobs_clear_waiting(struct jobs *jobs);

/* Adds a waiting job, or adds TERMS to the one that KEY has. If memory is out, the peer has a gap. */
void job_add(struct jobs *jobs, const struct store_key *key, struct job_terms terms);

/* job_add for any worker's SESSION. It takes the lock, and the stripe may be locked. */
void job_request(
    struct replica_session *session, const struct store_key *key, struct job_terms terms);

void jobs_visit(const struct jobs *jobs, void (*visit)(void *context, const struct store_key *key),
    void *context);

void job_move(struct jobs *jobs, struct job *job, enum job_state state);
void job_make_bulk(struct jobs *jobs, struct job *job);
void job_free(struct jobs *jobs, struct job *job);

/* Frees JOB, which does not wait, and adds it again at the end of its queue. */
void job_repeat(struct jobs *jobs, struct job *job);

/* The peer could not apply the message TICKET to KEY. Makes sure that a job follows it. */
void jobs_note_missing(
    struct jobs *jobs, const struct store_key *key, uint64_t ticket, struct job_terms terms);

/* Whether the change SEQNO of KEY reaches the peer only with a job. */
bool jobs_owe(const struct jobs *jobs, const struct store_key *key, uint64_t seqno);

/* Whether a copy of KEY is still to be sent. */
bool jobs_will_copy(const struct jobs *jobs, const struct store_key *key);

/* ---------------------------------------------------------------- holds */

/* Both return the hold on POINT, or NULL. If memory is out, the peer has a gap. */
struct hold *jobs_find_hold(const struct jobs *jobs, uint32_t point);
struct hold *jobs_begin_hold(struct jobs *jobs, uint32_t point);

/* Frees HOLD, which waits for no job. The message RELEASE makes the peer apply its parked jobs. */
void jobs_end_hold(struct jobs *jobs, struct hold *hold, uint64_t release);

/* The hold no longer waits for JOB. A parked job takes its place, because the peer keeps its older
 * item if the link breaks before the hold ends. */
void job_leave_hold(struct jobs *jobs, struct job *job);

/* KEY has changed under a hold. Adds TERMS to the job that is yet to copy KEY, and returns false.
 * Without such a job, KEY gets a parked one. */
bool jobs_note_held(struct jobs *jobs, const struct store_key *key, struct job_terms terms);

/* Returns the bytes of KEY's parked copies, once for each copy. */
size_t jobs_take_copied(struct jobs *jobs, const struct store_key *key);

/* Whether KEY has changed under a hold whose end the peer has not acknowledged. */
bool jobs_hold(const struct jobs *jobs, const struct store_key *key);

#endif
