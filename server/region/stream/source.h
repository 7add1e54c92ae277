/* server/region/stream/source.h: the source's end of a stream. The worker of the connection calls all functions. */
#ifndef SERVER_REGION_STREAM_SOURCE_H
#define SERVER_REGION_STREAM_SOURCE_H

#include "server/region/stream/stream.h"
#include "server/region/stream/wire.h"

struct follower;
struct sender;

/* A follower's connection. */
struct region_reader {
	struct conn *conn;
	LIST_ENTRY(region_reader) entry;
	unsigned slot;
	unsigned silence; /* ticks since its last message */
	bool is_counted;  /* among the pool's followers */
	bool is_old;      /* it knows no high database */
	uint64_t need;    /* see stream_followers_need */

	/* What the last greeting was made of. */
	uint64_t serial; /* changes if the greeting ends the subscription */
	uint64_t installed, generation, starts_version;
	struct quota_pool pool;
	struct ring_times ranges;
	uint32_t kind;

	struct sender *sender; /* NULL: it has no subscription */
};

struct stream_worker {
	LIST_HEAD(, region_reader) readers;
	struct region_reader *next; /* of the round of serving them; NULL = that has ended */
	uint64_t took_over;         /* when the worker took its topology; 0 = it is the first */
	bool has_more;              /* a sender has work left, and the worker has woken itself */
	ZSTD_CCtx *packer;          /* NULL until it is needed */
	uint64_t need;              /* atomic: the lowest of its readers */

	/* The lowest need of the readers that have ended lately, whose followers may be on their way back. */
	uint64_t left_need;
	unsigned left_ticks; /* for which that still counts */
};

struct region_streams {
	uint64_t standalone_id;
	uint32_t ended_workers; /* atomic: those that make no more changes */

	/* Written under the pools_lock of struct region. */
	struct follower *follower; /* atomic; NULL until a pool follows */
	bool is_wanted;            /* atomic: a pool has followed a region */
	bool has_stopped, has_failed;

	struct stream_worker workers[];
};

static inline struct stream_worker *
stream_worker_of(const struct worker *w)
{
	return &w->server->region->streams->workers[w->id];
}

/* ---------------------------------------------------------------- reader.c */

extern const struct conn_handler region_reader_handler;

void readers_tick(struct worker *w);
void readers_woken(struct worker *w);
void readers_on_topology(struct worker *w, const struct topology *before);

void region_reader_send(struct region_reader *reader, const struct region_message *m);

/* Whether the pools and the log's starts are those of the last greeting. */
bool region_reader_is_current(const struct region_reader *reader);

/* Whether the last greeting is still true, and no other node can have changed a key of its ranges
 * before this call. */
bool region_reader_is_primary(const struct region_reader *reader);

/* ---------------------------------------------------------------- sender.c */

/* Serves the subscription NUMBER, whose ranges are within those of READER, and takes over its SINCE.
 * NULL if memory is out. */
struct sender *sender_new(
    struct region_reader *reader, uint64_t number, struct region_subscription *request);
void sender_free(struct sender **s);

/* Sends a batch of records, and a gap or the progress if one is due. Returns whether it has more to
 * send at once. If memory is out, the connection's output is broken. */
bool sender_run(struct sender *s);

/* The time before which all that was logged has been sent, and all that was due has been repeated. */
uint64_t sender_sent_until(const struct sender *s);

void sender_copy(struct sender *s, uint64_t number, uint64_t horizon);

/* From when on the follower needs changes, if it has CHECKPOINT. */
uint64_t sender_need(const struct sender *s, uint64_t checkpoint);

#endif
