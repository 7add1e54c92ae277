/* t/membership/judge_history.h: the writes that clients have sent, and the rule for what a read may
 * return. It knows nothing of nodes: judge.c reports writes, failures and reads.
 *
 * A write supersedes a value if it began after the write of that value had ended, and was
 * acknowledged before the read began. A set, a delete and flush_all are writes. A write without an
 * acknowledgement may take effect at any time until shortly after the cluster has settled, or
 * never.
 *
 * The commands of a pipeline have the same time BEGUN, which nothing else has. They count in the
 * order sent, as if each had waited for the reply to the previous one. Without any exception, a
 * read must not see a write that follows it in its pipeline.
 *
 * A read must not return a superseded value, except for a HISTORY_EXCEPTION, or an expired one.
 * A read may miss only if
 *  - a delete, a flush or an expiry may have come last. Without replicas, a flush reaches a
 *    partitioned node when the fault ends;
 *  - a node has evicted the item, or may have had no memory for a later write, or for the item
 *    when its primary handed it over under -M;
 *  - the write was waited for, and several nodes have failed together (with N_FAILURES: more nodes
 *    than replicas had confirmed it);
 *  - the write was not waited for, and there has been a fault since;
 *  - a node without quorum has answered; or
 *  - there are no replicas, and a fault goes on: a key whose primary is unreachable misses.
 *
 * With --durable, no failure and no lack of memory excuses the loss of a confirmed write.
 */
#ifndef T_MEMBERSHIP_JUDGE_HISTORY_H
#define T_MEMBERSHIP_JUDGE_HISTORY_H

#include "t/membership/whole.h"

#define JUDGE_KEYS 24u

#define TWO_LEASES (1600 * MILLISECOND)

/* A replica keeps its items if it was complete two leases before its primary's last lease began. */
#define THREE_LEASES (2400 * MILLISECOND)

/* The cases in which a stale value may be served: symbol, name.
 *
 * NO_QUORUM  under --minority=readonly, the client's node or one that it reaches had no quorum.
 * LOST_LINK  the client's node, or a replica that it asks for an unreachable primary, had lost a
 *            link at most two leases before the read, and some replica had not confirmed the write.
 *            Unless the write is a flush, the client's node is not the primary.
 * FAILOVER   the key's primary (for a flush: the client's node) failed or lost the key at most three
 *            leases after the write, and no replica that survived had confirmed the write. Writes
 *            that were acknowledged more than a moment before the fault began do not count, nor
 *            do writes after the failed nodes were drained. Such a write may also come back with
 *            its node, and then takes effect after later touches. With --durable --sync=second, a
 *            write that a replica had no room for counts until it is copied. */
#define HISTORY_EXCEPTIONS(EXCEPTION)                                                              \
	EXCEPTION(NO_QUORUM, "no-quorum")                                                          \
	EXCEPTION(LOST_LINK, "lost-link")                                                          \
	EXCEPTION(FAILOVER, "failover")

enum history_exception {
#define EXCEPTION(symbol, name) HISTORY_##symbol,
	HISTORY_EXCEPTIONS(EXCEPTION)
#undef EXCEPTION
	    HISTORY_NO_EXCEPTION
};

enum write_kind { WRITE_SET, WRITE_DELETE, WRITE_FLUSH, WRITE_TOUCH, WRITE_INCR };

struct write {
	enum write_kind kind;
	unsigned key, node; /* NODE is the client's */
	int ttl;            /* as the client has sent it */
	uint32_t before;    /* the key's write before this one; 0 = none */

	unsigned period;                  /* see struct write_history */
	uint64_t begun, ended, confirmed; /* NEVER = not yet */
	bool acknowledged;
	unsigned copies; /* replicas that had it at the time CONFIRMED */

	/* What has happened since it began. */
	bool troubled, in_failover;
	unsigned failures; /* the most that came together */
};

struct read {
	unsigned key;
	uint64_t begun;
	uint32_t behind; /* the last write before it in its pipeline; 0 = none */
	bool no_quorum, lost_link, at_primary; /* see HISTORY_EXCEPTIONS */
};

struct write_history {
	const struct whole_options *options;
	bool n_failures;      /* a write on N replicas must survive N failures, and not only one */
	struct write *writes; /* by id, from 1; the id of a set is its value */
	uint32_t count, room;
	uint32_t last[JUDGE_KEYS];
	uint64_t evicted[JUDGE_KEYS];

	/* The faults since the cluster last settled. */
	uint64_t troubled_since;  /* NEVER = there was none */
	uint64_t undecided_since; /* NEVER = the topology has drained every node that has failed */
	uint64_t unnoticed_until;
	unsigned failures;
	bool votes_lost;
	unsigned period; /* how often the cluster has settled */

	uint64_t excepted[HISTORY_NO_EXCEPTION]; /* stale reads that were allowed */
	char complaint[256];
};

void write_history_init(struct write_history *h, const struct whole_options *options);
void write_history_fini(struct write_history *h);

/* Adds a write that begins NOW, and returns its id. */
uint32_t write_history_add(struct write_history *h, enum write_kind kind, unsigned key,
    unsigned node, int ttl, uint64_t now);

/* A fault begins, which makes FAILURES since the cluster last settled. Unless it is NOTICED at once,
 * it also endangers the writes of the next two leases. */
void write_history_fault(struct write_history *h, unsigned failures, bool noticed, uint64_t now);

/* FAILURES nodes have failed, and one starts without its votes. That endangers all writes until the
 * cluster has settled. */
void write_history_votes_lost(struct write_history *h, unsigned failures);

/* NODE fails or loses KEYS (a bit each), of which it was the primary. */
void write_history_failover(struct write_history *h, unsigned node, uint32_t keys, uint64_t now);

/* A topology has drained every node that has failed. */
void write_history_decided(struct write_history *h);

/* All faults are healed, and no client waits for a write. */
void write_history_settle(struct write_history *h, uint64_t now);

/* Judges a read that ends NOW with the value of the set ID, or with a miss. False with the reason
 * in h->complaint. */
bool write_history_allows(struct write_history *h, const struct read *r, uint32_t id, uint64_t now);
bool write_history_allows_miss(struct write_history *h, const struct read *r, uint64_t now);

/* Prints the writes of KEY. */
void write_history_print(const struct write_history *h, unsigned key);

#endif
