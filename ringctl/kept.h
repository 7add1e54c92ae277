/* ringctl/kept.h: idle connections to nodes, for commands that ask each node many questions.
 *
 * Without them, `status` pays a TLS handshake and a login for each question. Nothing is kept unless
 * options.keeps_connections is set. Any thread may call these functions.
 */
#ifndef RINGCTL_KEPT_H
#define RINGCTL_KEPT_H

#include "net/channel.h"
#include "ringctl/ringctl.h"

/* Takes over a connection to the client port at A on which no reply is due, and keeps or closes it. */
void kept_put_client(const struct options *o, const struct address *a, struct channel *c);

/* Returns false if there is none, or if the node has closed it. */
bool kept_take_client(const struct options *o, const struct address *a, struct channel *c);

/* The same for the peer port. */
void kept_put_peer(const struct options *o, const struct address *a, struct peer_client **op);
struct peer_client *kept_take_peer(const struct options *o, const struct address *a);

/* Remembers that the client port at A requires a login which O lacks. That holds for as long as the
 * node's peer port has a kept connection. */
void kept_note_locked(const struct options *o, const struct address *a);
bool kept_is_locked(const struct options *o, const struct address *a);

#endif
