/* server/warm/trust.h: whether values may be fetched from an old server. README.md has the rules.
 *
 * For each old server, a node has a state: TRUST_PHASES * round + phase. Nodes exchange their
 * states and keep the highest. So a stop overrides the warming of its round, and only an
 * operator's resume, which begins the next round, overrides a stop.
 *
 * There is no I/O, clock or lock here: the caller holds one lock for all calls.
 */
#ifndef SERVER_WARM_TRUST_H
#define SERVER_WARM_TRUST_H

#include <stdbool.h>
#include <stdint.h>

enum trust_phase { TRUST_WAITING, TRUST_WARMING, TRUST_STOPPED, TRUST_PHASES };

enum trust_reason {
	TRUST_BY_PEER,
	TRUST_INVALIDATION,
	TRUST_FLUSH,
	TRUST_RESTART,
	TRUST_FOREIGN_PEER,
};

/* One old server. */
struct trust_source {
	uint64_t state;
	uint64_t settled;         /* the last state that all serving nodes had at once */
	enum trust_reason reason; /* TRUST_STOPPED */
	bool agreed;              /* all serving nodes have STATE in trust.epoch */
	bool may_claim;           /* this node is to find out whether the marker exists */
	bool warmed;              /* this process has seen some node warm */
	bool dirty;               /* an invalidation has failed, and no probe has succeeded since */
};

/* What a peer has reported last. */
struct trust_report {
	uint64_t epoch;
	bool restarted;
	bool foreign; /* it does not warm from the same pool; nothing else is set */
	uint64_t *states;
};

struct trust {
	struct trust_source *sources;
	unsigned count;
	uint64_t epoch;   /* of the last review */
	uint64_t version; /* grows whenever this node's report changes */
	bool restarted;   /* the state directory shows that an earlier process was warming */
	bool serving;     /* this node had keys at the last review */

	/* Called after the state of a source has changed. */
	void (*changed)(struct trust *trust, unsigned source, uint64_t before);
};

/* The cluster as a review sees it. A standalone server serves and leads, and has no peers. */
struct trust_cluster {
	uint64_t epoch;
	bool serving; /* this node has keys */
	bool leads;   /* it is the first node that has */

	/* The reports of all other nodes that have keys; NULL if a node has sent none. */
	const struct trust_report *const *reports;
	unsigned count;
};

static inline enum trust_phase
trust_phase(uint64_t state)
{
	return (enum trust_phase)(state % TRUST_PHASES);
}

/* Stops warming from SOURCE, unless it is stopped already. */
void trust_stop(struct trust *trust, unsigned source, enum trust_reason reason);

/* Begins the next round, if SOURCE is stopped. */
void trust_resume(struct trust *trust, unsigned source);

/* The claim of SOURCE was answered. CREATED: there was no marker. */
void trust_claimed(struct trust *trust, unsigned source, bool created);

/* Merges the reports, and updates AGREED, SETTLED and MAY_CLAIM. */
void trust_review(struct trust *trust, const struct trust_cluster *cluster);

/* Whether a value may be stored that was requested from SOURCE in STATE and EPOCH. */
bool trust_may_fill(const struct trust *trust, unsigned source, uint64_t state, uint64_t epoch);

/* Whether no node will fetch from SOURCE, so that a write may go on without its invalidation. */
bool trust_is_settled(const struct trust *trust, unsigned source);

#endif
