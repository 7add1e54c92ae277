/* cluster/agreement/serve.h: what a node may answer for a key, and when a reply may leave. The lease
 * (lease.h) limits how long a node may answer at all; these are the rules for the items. The server
 * and the exhaustive search in t/agreement call the same functions (t/house/rules.py checks that).
 *
 * **Reads.** The primary answers them. So does the first replica once it has the primary's *mark*:
 * proof that it has every write from before it took that role. In the server the mark is a
 * completed resync with the primary.
 *
 * **Sends.** A thread can be paused at any time. It therefore notes the epoch when its turn begins,
 * and checks again after the last request of the turn and before the first byte of a reply leaves
 * (serve_may_send). If the check fails, it drops the connection. A pause between check and send is
 * harmless: the request arrived before the check, so the reply was true while the client waited.
 *
 * **Waited writes** are acknowledged when the first replica has them, then the next ones
 * (serve_copies). A wait fails if its key fails over (serve_waits): an acknowledgement that arrives
 * when the key is back would confirm a write that may be gone.
 *
 * **Planned changes** lose nothing: the primary releases the keys that move, sends its stream to
 * the end, and map_heirs acknowledge that; then the voters are asked to accept. Without a plan a
 * key goes to its first replica, which has every waited write.
 */
#ifndef CLUSTER_AGREEMENT_SERVE_H
#define CLUSTER_AGREEMENT_SERVE_H

#include <stdbool.h>
#include <stdint.h>

struct topology;

enum serve_role { SERVE_NOTHING, SERVE_READS, SERVE_ALL };

/* What a node knows when it decides whether to answer. */
struct serve_view {
	uint64_t node; /* its id */
	const struct topology *topology;
	const struct topology *next; /* the node has released what this one moves; NULL = none */
	bool given;                  /* other nodes may already be using NEXT */
	bool votes;                  /* automatic failover is on, so first replicas matter */
};

/* Returns what the node may answer for the keys at POINT while its lease lasts. MARKED: the node
 * has the mark of their primary. */
enum serve_role serve_role(const struct serve_view *view, uint32_t point, bool marked);

/* Whether the replies of a turn that began in the epoch BEGAN may leave. Read EPOCH and UNTIL
 * (lease_until) after the last request was executed, and then the clock, NOW. */
static inline bool
serve_may_send(uint64_t began, uint64_t epoch, uint64_t until, uint64_t now)
{
	return epoch == began && now < until;
}

/* One eligible replica of a key, as seen for one write. */
struct serve_copy {
	bool has;  /* it has acknowledged the write */
	bool last; /* it is replaced, so it counts after all others */
};

/* Returns how many of the N replicas in COPIES, which are in ring order, count for a write: in the
 * order of promotion, those before the first one that lacks it. */
unsigned serve_copies(const struct serve_copy *copies, unsigned n);

/* Whether a wait for a write at POINT may continue when the topology TO follows FROM. */
bool serve_waits(const struct topology *from, const struct topology *to, uint32_t point);

#endif
