/* server/membership/peers/peer_identity.h: how a peer that connects over TLS proves that it is a node.
 *
 * A valid certificate is not enough, because the same CA may sign users' certificates. The first
 * rule that applies decides:
 *
 *	--peer-names             the certificate must have one of the names
 *	--peer-ca or --secret    the CA, or the handshake that follows, is the proof
 *	none of them             the certificate must be valid for the host of a member, or be a node
 *	                         certificate of `ringctl certs`
 *
 * An operator's ringctl is a peer like any other. The node that dials checks the host it dialed.
 */
#ifndef SERVER_MEMBERSHIP_PEERS_PEER_IDENTITY_H
#define SERVER_MEMBERSHIP_PEERS_PEER_IDENTITY_H

#include <openssl/types.h>

struct cluster;
struct settings;

/* Returns the accepting side of a peer connection over FD, for SSL_free; NULL if out of memory.
 * Its handshake must run on the cluster thread. */
SSL *peer_identity_accept(struct cluster *cl, int fd);

/* At startup: warns if the last rule applies, or if peers would reject this node's certificate. */
void peer_identity_warn(const struct cluster *cl, const struct settings *settings);

#endif
