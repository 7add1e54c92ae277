/* server/http/old_peers.h: REST requests for a key whose primary runs a release before 0.3.0. Such
 * a node knows only the memcached protocols, so the request is repeated as a meta command. */
#ifndef SERVER_HTTP_OLD_PEERS_H
#define SERVER_HTTP_OLD_PEERS_H

#include <event2/buffer.h>

#include "proto/rest.h"

/* Appends the meta command for REQUEST to QUESTION. VALUE is that of a PUT. */
void old_peer_ask(
    struct evbuffer *question, const struct rest_request *request, struct evbuffer *value);

/* Takes the first line off ANSWER, a whole reply to that command. The value or the error message
 * is then at the front of ANSWER. */
struct rest_reply old_peer_reply(struct evbuffer *answer);

#endif
