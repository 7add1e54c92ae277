/* server/region/values/copy.h: a walk over the items of a pool that a follower has asked for. One worker uses it. */
#ifndef SERVER_REGION_VALUES_COPY_H
#define SERVER_REGION_VALUES_COPY_H

#include "items/scan.h"
#include "server/region/values/parcel.h"

struct copy {
	/* The caller sets these once, and zeroes the rest. */
	struct worker *worker;
	const struct ring_times *ranges;
	uint32_t kind;
	unsigned slot;

	enum { COPY_NONE, COPY_WALKS, COPY_WALKED } state;
	bool awaits_value;       /* the last step has only begun to read from flash */
	struct key_share *share; /* after copy_has_share; NULL on a standalone server */

	/* copy.c's own. */
	struct item_scan scan;
	struct parcel *parcel;
	uint64_t horizon;
	uint64_t requests, served_ms; /* of the worker's clients; when they last grew */
};

void copy_begin(struct copy *c, uint64_t horizon);
void copy_fini(struct copy *c);

/* Whether this node may answer for the items of SHARE now. If that does not become so again, the stream ends. */
bool copy_has_share(struct copy *c);

/* Whether copy_step may be called now, if the stream has sent PROGRESS. */
bool copy_is_due(struct copy *c, uint64_t progress);

/* Takes one short step, which may leave an item that is ready for parcel_write in the empty P. Returns its effort. */
uint64_t copy_step(struct copy *c, struct parcel *p, uint64_t progress);

/* Counts the BYTES that steps with EFFORT have packed against --refill-rate. */
void copy_charge(struct copy *c, uint64_t bytes, uint64_t effort);

#endif
