/* server/membership/peers/keeper_certs.h: closes the keeper's links to peers whose certificate is revoked.
 *
 * The keeper gets a link without its TLS session. So the cluster thread keeps the peer's certificate
 * chain for each node and direction, as the keeper keeps one link for each. Cluster thread only.
 */
#ifndef SERVER_MEMBERSHIP_PEERS_KEEPER_CERTS_H
#define SERVER_MEMBERSHIP_PEERS_KEEPER_CERTS_H

#include <stdbool.h>
#include <sys/queue.h>

struct membership_thread;
struct session;

/* A zeroed struct is valid and empty. */
struct keeper_certs {
	LIST_HEAD(, keeper_cert) all;
	unsigned count;
};

/* Hands the link of S to the keeper, and remembers its certificates. False if that fails. */
bool keeper_certs_hand_over(struct membership_thread *t, const struct session *s);

/* Checks the links against the CRLs. Cheap unless the CRLs have changed. */
void keeper_certs_tick(struct membership_thread *t);

void keeper_certs_fini(struct keeper_certs *certs);

#endif
