/* net/resolve.h: looks up the addresses of a host name without blocking an event loop.
 *
 * Each look-up has a thread of its own, because getaddrinfo waits for name servers. The thread shares nothing with
 * the event loop but a socket pair, on which it sends the addresses. So the event loop can cancel a look-up, or end,
 * while the thread still waits.
 *
 * The functions are for the thread of the event loop, but for resolve_wait and resolve_now.
 */
#ifndef NET_RESOLVE_H
#define NET_RESOLVE_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/socket.h>

struct event_base;
struct resolve;

#define RESOLVE_ADDRESSES 8u /* the most that a look-up returns */

struct resolved_address {
	socklen_t len;
	struct sockaddr_storage address;
};

struct address_list {
	uint32_t count;
	struct resolved_address at[RESOLVE_ADDRESSES];
};

/* LIST has the addresses that were found, maybe none, and is valid during the call. The event loop calls this once,
 * unless the look-up is cancelled; the struct resolve is freed by then. */
typedef void resolve_done(void *context, const struct address_list *list);

/* Begins to look up the TCP addresses of HOST with PORT; DONE gets them with CONTEXT. NULL where memory, threads or
 * descriptors are out. */
struct resolve *resolve_start(
    struct event_base *base, const char *host, uint16_t port, resolve_done *done, void *context);

/* Ends the look-up without a call of its function, and leaves NULL. Harmless for NULL. */
void resolve_cancel(struct resolve **resolve);

/* Fills in LIST at once where HOST is an address itself; leaves it empty where HOST is a name. */
void resolve_numeric(const char *host, uint16_t port, struct address_list *list);

/* Fills in LIST with the addresses of HOST, for which it may wait long. Any thread. */
void resolve_now(const char *host, uint16_t port, struct address_list *list);

/* A host name, and what it was found to mean. */
struct resolve_query {
	const char *host;
	uint16_t port;
	struct address_list found; /* empty where there was no answer */
};

/* Looks up COUNT names at the same time and waits for the answers, MILLISECONDS at most: name servers that cannot be
 * reached yet hold nobody up for longer. For any thread, without an event loop. */
void resolve_wait(struct resolve_query *queries, unsigned count, unsigned milliseconds);

#endif
