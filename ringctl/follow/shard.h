/* ringctl/follow/shard.h: the copy of one primary, and what the threads of --follow share.
 *
 * A shard has fixed slots, and two threads: the link (link.c) fills its backlog, and the applier
 * (apply.c) empties it into the target. The main thread (follow.c) tells it where its primary is.
 *
 *	Invariant: within the shard's slots, every key of the target that is not doubtful is as the
 *	primary had it at applied.offset. A shard touches no other key.
 */
#ifndef RINGCTL_FOLLOW_SHARD_H
#define RINGCTL_FOLLOW_SHARD_H

#include <pthread.h>

#include "ringctl/follow/backlog.h"
#include "ringctl/follow/replies.h"
#include "ringctl/upstream/upstream.h"

#define NAMED_KEYS_MAX 100u /* in the summary */

#define TARGET_IS_FULL                                                                             \
	"The target is full: raise its limit with ringctl config set memory-limit, or the max of the keys' pool"

#define WITHOUT_PSYNC                                                                               \
	"Managed services and proxies often forbid replication. Instead, stop the writers and run " \
	"ringctl import without --follow, or import an RDB file that the provider has exported"

struct totals {
	uint64_t snapshots, resumes;
	uint64_t keys, stripped; /* of snapshots */
	uint64_t commands, repairs;
	uint64_t shortened; /* TTLs */
};

/* What all shards share. */
struct crew {
	const struct options *o;
	const struct upstream_settings *source;
	bool is_cluster;
	bool acknowledges; /* --acknowledge */
	bool has_old_keys; /* the first snapshot of a new shard must delete keys */

	pthread_mutex_t lock;   /* guards the rest, and the marked fields of all shards */
	pthread_cond_t changed; /* a shard has confirmed an offset, or the target was checked */
	struct totals totals;
	enum status status; /* the first failure, which ends the run */
	json_t *errors, *doubtful_keys;

	/* A *write* is any command of the stream but a deletion that an expiry may have caused.
	 * While no applier sends writes, those that the target counts come from another client. */
	unsigned writing;    /* appliers with writes in flight */
	uint64_t bursts;     /* how often WRITING has risen */
	uint64_t rested_ms;  /* when it last fell */
	uint64_t written_ms; /* when the newest write arrived that an applier has seen */
	uint64_t checked_ms; /* when the last check of the target began */
	uint64_t settled_ms; /* writes that were left out until then are no longer missing */
	bool is_switched;    /* another client writes to the target, so nothing is applied */
};

/* What a primary has reported. */
struct primary_state {
	struct url_server server;
	struct replid replid;
	uint64_t offset;
	bool is_shutting_down;
	bool has_expiretime; /* the command PEXPIRETIME */
};

struct applied {
	uint64_t generation; /* of the last snapshot that is completely loaded; 0: none */
	uint64_t offset;     /* confirmed by the target */
	uint64_t as_of_ms;   /* when the bytes before OFFSET arrived */
	uint64_t doubtful;   /* keys */
	uint64_t refused;    /* those of them whose repair has failed */
	bool lacks_functions;
	bool is_whole;        /* the target has every write before OFFSET that was not left out */
	uint64_t left_out_ms; /* as in struct applier */
};

struct shard {
	struct crew *crew;
	struct slots slots; /* all, unless the source is a cluster */
	bool has_keys;      /* in the target, possibly; for the applier */
	struct backlog *backlog;
	pthread_t link, applier;
	int confirmed_fd; /* an eventfd, with which the applier wakes the link for --acknowledge */

	/* Under the crew's lock. The main thread writes these. */
	struct primary_state primary;
	bool is_stopping;
	uint64_t current_ms; /* when the shard last had the primary's offset */

	/* Any thread writes these. */
	uint64_t
	    getack_ms; /* when the primary asked for an acknowledgement; 0 once that is handled */
	bool wants_snapshot;
	unsigned attempts; /* snapshots since the shard last had the primary's offset */

	/* The link writes these. */
	uint64_t generation;  /* counts the snapshots that have begun */
	struct replid replid; /* the history that all bytes of this generation belong to */
	bool is_attached;

	/* The applier writes this. */
	struct applied applied;
};

void crew_init(struct crew *c, const struct options *o, const struct upstream_settings *source);
void crew_fini(struct crew *c);

static inline void
crew_lock(struct crew *c)
{
	(void)pthread_mutex_lock(&c->lock);
}

static inline void
crew_unlock(struct crew *c)
{
	(void)pthread_mutex_unlock(&c->lock);
}

/* Waits for CHANGED, with the lock held. Returns false at DUE_MS on the monotonic clock. */
bool crew_wait(struct crew *c, uint64_t due_ms);

/* The following functions take the lock. */

/* Ends the run. Only the first failure is reported. */
void crew_fail(struct crew *c, enum status status, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

bool crew_has_failed(struct crew *c);

/* Starts the threads. */
struct shard *shard_new(struct crew *c, const struct primary_state *primary,
    const struct slots *slots, uint64_t backlog_limit);

/* Tells the threads to stop. shard_free does that too, and waits for them. */
void shard_stop(struct shard *s);
void shard_free(struct shard **s);

bool shard_is_stopping(struct shard *s);
struct primary_state shard_primary(struct shard *s);

/* Has the link request a new snapshot, and tells the user WHY. */
void shard_start_over(struct shard *s, const char *why);

/* The threads. */
void *link_run(void *shard);
void *applier_run(void *shard);

#endif
