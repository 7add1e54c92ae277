/* server/core/client_share.h: how many requests this node's own clients send, and how many of those
 * need another node.
 *
 * A request is a command with a key, a key of a multi-get, or a command of a transaction. Plain gets
 * and sets pay for no further counter, so the number is derived once a second:
 *
 *	local     = executed - surplus - forwarded_in - shared_reads + planned_here
 *	forwarded = forwarded_out + shared_reads + planned_away
 *
 * EXECUTED is what the latency histograms count as run on this node; counters.h has the other terms.
 * LOCAL never goes back, so a term that is subtracted must be raised before the histograms.
 */
#ifndef SERVER_CORE_CLIENT_SHARE_H
#define SERVER_CORE_CLIENT_SHARE_H

#include <stdint.h>

#define CLIENT_SHARE_SECONDS 10u

struct counters;
struct latency_history;

struct client_count {
	uint64_t local, forwarded;
};

/* Zeros are an empty one. */
struct client_share {
	/* Atomic. */
	struct client_count total;  /* since the start */
	struct client_count recent; /* in the last CLIENT_SHARE_SECONDS */
	struct client_count reset;  /* TOTAL at the last `stats reset` */

	/* The maintenance thread alone: TOTAL at the end of each recent second. */
	struct client_count history[CLIENT_SHARE_SECONDS];
	unsigned oldest;
};

/* A second has passed, and LATENCY knows that. SUM has all workers' counters since the start. */
void client_share_second(
    struct client_share *s, struct latency_history *latency, const struct counters *sum);

/* Any thread may call these. The counts end with the last second that is over. */
void client_share_reset(struct client_share *s);
struct client_count client_share_total(const struct client_share *s);
struct client_count client_share_recent(const struct client_share *s);

#endif
