/* server/membership/epochs/blocker.h: a planned change waits for a transaction that has written.
 *
 * A worker refuses to release its keys while such a transaction holds some (txn_drain). The voters ask
 * again, possibly in a later epoch. After BLOCKER_WAIT_MS this node gives the change up: it cancels a job,
 * withdraws an operator's topology, or stops without a handover. A failback just keeps waiting.
 *
 * All functions but blocker_write_figures are for the cluster thread.
 */
#ifndef SERVER_MEMBERSHIP_EPOCHS_BLOCKER_H
#define SERVER_MEMBERSHIP_EPOCHS_BLOCKER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "server/txn/txn.h"

struct cluster;
struct membership_thread;
struct topology;

#define BLOCKER_WAIT_MS 10000u

/* Zeroed at first. Times are monotonic_ms. */
struct blocker {
	uint64_t since, refused_at; /* SINCE: 0 = no change waits */

	/* A lock in blocker.c guards these. */
	char text[TXN_NAME_MAX + 64];
	uint64_t shown_until;
};

/* The release for NEXT was refused because of the transaction NAME. */
void blocker_note(struct membership_thread *t, const struct topology *next, const char *name);

/* Whether that was just now, or the change has just been given up. A refusal takes TXN_DRAIN_MS, and the voters repeat their request faster. */
bool blocker_is_fresh(const struct membership_thread *t);

/* The workers have released their keys. */
void blocker_end(struct membership_thread *t);

/* Forgets a change that nobody asks for any more. Every 100 ms. */
void blocker_tick(struct membership_thread *t);

/* Whether a change is still waiting. */
bool blocker_delays(const struct membership_thread *t);

/* Writes the line for `stats cluster`, if a change waits or has just been given up, and returns its
 * length. Any thread. */
size_t blocker_write_figures(const struct cluster *cl, char *text, size_t size);

#endif
