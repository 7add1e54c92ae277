/* cluster/compat_state.h: whether a cluster may hold data that release 0.2.0 cannot, and how to tell
 * the processes of that release from later ones.
 *
 * The state is one number that only grows. Nodes send it to each other and keep the highest. Its
 * two lowest bits are the phase:
 *
 *	             first Redis write              ringctl downgrade
 *	UNMARKED (3) -----------------> MARKED (4) ----> DROPPING (5) ----> CLOSED (6)
 *	             or flush_prefix       ^                  |                 |
 *	                                   +------------------+-----------------+
 *	                                          ringctl upgrade: 8, 12, ...
 */
#ifndef CLUSTER_COMPAT_STATE_H
#define CLUSTER_COMPAT_STATE_H

#include <stdbool.h>
#include <stdint.h>

enum compat_phase {
	COMPAT_MARKED,   /* such data may exist, and old nodes are kept out */
	COMPAT_DROPPING, /* no more is accepted, and each node deletes what it has */
	COMPAT_CLOSED,   /* none is left or accepted, and old nodes may return */
	COMPAT_UNMARKED, /* there has been none; only the first state has this phase */
};

#define COMPAT_STATE_FIRST 3u
#define COMPAT_STATE_MAX   (UINT32_C(1) << 24)

/* Added to the state once all members were found to run release 0.4.0. Release 0.3.0 just passes it on. */
#define COMPAT_ALL_0_4 (UINT32_C(1) << 20)

/* Added for good at the first use of a database above 15. It keeps releases before 0.5.0 out. */
#define COMPAT_HIGH_DATABASES (UINT32_C(1) << 21)

static inline enum compat_phase
compat_phase(uint32_t state)
{
	return (enum compat_phase)(state & 3);
}

/* Whether a peer, a tool or a file may name STATE. */
static inline bool
compat_state_is_valid(uint64_t state)
{
	return state > COMPAT_STATE_FIRST && state <= COMPAT_STATE_MAX &&
	    compat_phase((uint32_t)state) != COMPAT_UNMARKED;
}

/* Returns the lowest state from STATE on that has PHASE, which is not COMPAT_UNMARKED. */
static inline uint32_t
compat_state_next(uint32_t state, enum compat_phase phase)
{
	return state + (((uint32_t)phase - state) & 3);
}

/* The error for Redis data in the phases DROPPING and CLOSED. ringctl does not retry after it. */
#define COMPAT_ROLLBACK_ERROR                                                                      \
	"the cluster is being rolled back to release 0.2.0: run `ringctl upgrade` to cancel"

/* The name of a phase in `stats cluster`. */
static inline const char *
compat_phase_name(enum compat_phase phase)
{
	static const char *const names[] = {"marked", "dropping", "closed", "unmarked"};

	return names[phase];
}

/* From release 0.3.0 on, the top 24 bits of a process's incarnation are a signature. Older releases
 * draw all bits at random, and treat the number as opaque. So both ends of a handshake learn what
 * the other runs, and the agreed map remembers it for nodes that are down, in unchanged formats. */
#define COMPAT_SIGNATURE       UINT64_C(0x524333) /* "RC3" */
#define COMPAT_SIGNATURE_SHIFT 40u

static inline uint64_t
compat_sign(uint64_t random)
{
	return COMPAT_SIGNATURE << COMPAT_SIGNATURE_SHIFT |
	    (random & ((UINT64_C(1) << COMPAT_SIGNATURE_SHIFT) - 1));
}

static inline bool
compat_is_signed(uint64_t incarnation)
{
	return incarnation >> COMPAT_SIGNATURE_SHIFT == COMPAT_SIGNATURE;
}

#endif
