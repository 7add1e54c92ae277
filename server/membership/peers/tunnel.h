/* server/membership/peers/tunnel.h: this node relays a connection between two peers that cannot reach
 * each other (detour.h).
 *
 * The caller completes a normal handshake, with TUNNEL_WORKER plus the target's index in place of
 * its worker number. This node then connects to the target's peer port and copies bytes both ways.
 * The two ends do their own handshake and TLS through the tunnel, so a wrong index is noticed and
 * the relay needs no trust. Only an authenticated peer gets a tunnel, and only to another peer.
 *
 * All functions are for the cluster thread.
 */
#ifndef SERVER_MEMBERSHIP_PEERS_TUNNEL_H
#define SERVER_MEMBERSHIP_PEERS_TUNNEL_H

#include <stdbool.h>
#include <sys/queue.h>

#define TUNNEL_WORKER 0x8000u

struct membership_thread;
struct session;

struct tunnels {
	LIST_HEAD(, tunnel) all;
	unsigned count;
};

/* Whether the other end of S, which has completed its handshake, asks for a tunnel. */
bool tunnel_is_requested(const struct session *s);

/* Takes over the socket of S. Returns false, and leaves the socket to the caller, if this node has
 * no direct link to the target either or is out of resources. */
bool tunnel_open(struct membership_thread *t, struct session *s);

/* Closes all tunnels. */
void tunnels_fini(struct membership_thread *t);

#endif
