/* server/core/accept.h: accepts the connections of clients and hands them to the workers.
 *
 * One thread, that of main(), polls all listening sockets. At the limit of connections it answers a new one with
 * an error and closes it; without maxconns_fast it stops accepting instead, as memcached does. Where the process has no
 * descriptors left, it stops for some milliseconds and tries again.
 */
#ifndef SERVER_CORE_ACCEPT_H
#define SERVER_CORE_ACCEPT_H

#include <stdbool.h>
#include <stdint.h>

#include "base/slice.h"

struct acceptor;
struct listen;
struct listener;
struct settings;

/* Where the connections go. The accepting thread calls both functions. */
struct accept_sink {
	/* Takes FD, which is non-blocking and close-on-exec, and owns it from then on. False where it cannot at the
	 * moment. */
	bool (*take)(void *context, int fd, const struct listener *from);

	/* Returns how many connections are open. */
	uint32_t (*count)(void *context);

	void *context;
};

struct accept_stats {
	uint64_t rejected;     /* connections that were turned away */
	uint64_t disabled_num; /* times that accepting has stopped */
	uint64_t disabled_us;  /* microseconds that it was stopped in all */
	bool accepting;
};

/* Returns an acceptor for the sockets of LISTEN that accepts MOST connections at a time; NULL where memory is out. LISTEN and S
 * outlive it. */
struct acceptor *acceptor_new(const struct listen *listen, const struct settings *s, uint32_t most);
void acceptor_free(struct acceptor **acceptor);

/* Changes MOST. Open connections stay. Any thread. */
void acceptor_set_limit(struct acceptor *a, uint32_t most);

/* Sends an error line to the client at FD, which has come to FROM, and closes its connection. The client has not shown its
 * protocol yet, so the options choose between the two lines. Only for the thread that calls acceptor_run(). */
void acceptor_turn_away(struct acceptor *a, int fd, const struct listener *from, struct slice redis,
    struct slice memcached);

/* Accepts connections for SINK until WAKE_FD becomes readable. One thread at a time, which is no worker. */
void acceptor_run(struct acceptor *a, const struct accept_sink *sink, int wake_fd);

/* Fills in STATS. Any thread. */
void acceptor_stats(const struct acceptor *a, struct accept_stats *stats);

#endif
