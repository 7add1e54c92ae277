/* server/replicate/edits/job.h: the items that a peer is to get whole, in the order of an edit log.
 *
 *	WAITING ---> ACTIVE ---> SENT ---> acknowledged, and freed
 *
 * Any worker adds jobs and changes waiting ones. Only the log's worker moves them on, and frees
 * those that no longer wait. The caller holds the log's lock, except for job_request.
 */
#ifndef SERVER_REPLICATE_EDITS_JOB_H
#define SERVER_REPLICATE_EDITS_JOB_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/queue.h>

#include "slab/store.h"

struct replica_session;
struct replicate_peer;

/* Jobs of a resync obey --refill-rate, and must not keep clients waiting behind them. */
enum job_class { JOB_URGENT, JOB_PACED, JOB_CLASSES };

enum job_state { JOB_WAITING, JOB_ACTIVE, JOB_SENT };

#define JOB_OWES_NOTHING UINT64_MAX

struct job_terms {
	uint64_t since; /* the peer may lack the key's changes from this sequence number on */
	uint64_t epoch; /* of the request */
	uint64_t hold;  /* the peer applies nothing until it is sent, if this is jobs.hold */
	bool is_urgent;
	bool for_round; /* resyncs with the peer do not end before it */
	bool probes;    /* a tree is copied only if the peer reports that it has another version */
};

struct job {
	struct job_terms terms;
	enum job_state state;
	uint64_t ticket;      /* JOB_SENT: the number of its last message */
	struct store_key key; /* only its name and hash: not for calls of the store */
	TAILQ_ENTRY(job) queue;
	LIST_ENTRY(job) bucket;
	char name[];
};

TAILQ_HEAD(job_queue, job);
LIST_HEAD(job_bucket, job);

struct jobs {
	struct replicate_peer *peer;
	struct job_queue waiting[JOB_CLASSES], active, sent;
	struct job_bucket *buckets;   /* NULL until the first job */
	uint32_t unsent[JOB_CLASSES]; /* atomic */
	uint64_t hold;                /* the number of the present hold, from 1 */
	uint32_t holding;             /* its unsent jobs */
};

void jobs_init(struct jobs *jobs, struct replicate_peer *peer);
void jobs_clear(struct jobs *jobs);
void jobs_clear_waiting(struct jobs *jobs);

/* Adds a waiting job, or adds TERMS to the one that KEY has. If memory is out, the peer has a gap. */
void job_add(struct jobs *jobs, const struct store_key *key, struct job_terms terms);

/* job_add for any worker's SESSION. It takes the lock, and the stripe may be locked. */
void job_request(
    struct replica_session *session, const struct store_key *key, struct job_terms terms);

void job_move(struct jobs *jobs, struct job *job, enum job_state state);
void job_free(struct jobs *jobs, struct job *job);

/* Frees JOB, which does not wait, and adds it again at the end of its queue. */
void job_repeat(struct jobs *jobs, struct job *job);

/* The peer could not apply the message TICKET to KEY. Makes sure that a job follows it. */
void jobs_note_missing(
    struct jobs *jobs, const struct store_key *key, uint64_t ticket, struct job_terms terms);

/* Whether the change SEQNO of KEY reaches the peer only with a job. */
bool jobs_owe(const struct jobs *jobs, const struct store_key *key, uint64_t seqno);

/* The present hold ends, even if it has jobs left. */
void jobs_end_hold(struct jobs *jobs);

#endif
