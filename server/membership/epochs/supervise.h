/* server/membership/epochs/supervise.h: what the server does if its keeper hangs or exits.
 *
 * Without a keeper the node gets no lease, and the voters fail it over. The server then takes new
 * topologies from its peers, so that it forwards requests to the new primaries. If the keeper has
 * exited or stays hung, the server stops with an error, and the service manager restarts both.
 *
 * The keeper cannot be restarted alone: fork(2) is unsafe once the server has threads, and the
 * seccomp filter forbids execve(2).
 *
 * Only the cluster thread calls these functions. */
#ifndef SERVER_MEMBERSHIP_EPOCHS_SUPERVISE_H
#define SERVER_MEMBERSHIP_EPOCHS_SUPERVISE_H

#include <stdint.h>

struct membership_thread;
struct topology;

struct supervision {
	uint64_t ticks;           /* of the keeper, as last seen */
	uint64_t checked;         /* when that was, as monotonic_ms */
	uint64_t silent_ms;       /* how long this thread has run without seeing a tick */
	struct topology *offered; /* the newest topology of a peer; NULL = none */
};

/* Checks the keeper. Call it every 20 ms. */
void supervise_tick(struct membership_thread *t);

/* A peer uses TOP, which the voters have decided. Takes ownership of TOP. */
void supervise_offer(struct membership_thread *t, struct topology *top);

/* The keeper has closed its socket. */
void supervise_keeper_exited(struct membership_thread *t);

void supervise_fini(struct membership_thread *t);

#endif
