/* server/keeper/etcd.h: asks an etcd (https://etcd.io, from 3.4 on) what registry.h describes, over its JSON gateway.
 *
 * Of several endpoints it goes on with the one that answered last, and takes another where that fails or is silent. Troubles go to the log
 * once, until something changes. Whatever an endpoint sends, nothing worse follows than an answer that is missing.
 *
 * All functions are for the thread of the event loop, and none blocks.
 */
#ifndef SERVER_KEEPER_ETCD_H
#define SERVER_KEEPER_ETCD_H

#include <stdbool.h>
#include <stdint.h>

#include "cluster/agreement/registry.h"
#include "server/keeper/etcd_url.h"

struct event_base;
struct etcd;

struct etcd_options {
	struct etcd_urls urls; /* where it is, and what all keys begin with there */
	/* Files; NULL = none. They outlive the struct etcd. */
	const char *ca; /* certificates of authorities; none: those that the system trusts */
	const char *cert, *key; /* what this side shows */
	const char *login;      /* a line "user:password" */
};

/* ANSWER is valid during the call. NULL: none came in time, or none that can be used; what was asked may still be done later. */
typedef void etcd_answered(void *context, const struct registry_answer *answer);

/* Whether the files of OPTIONS can be used. False with a message in ERROR; also where the server was built without what this needs. For the start
 * of the server: later, a file that is wrong is a trouble for the log. Any thread. */
bool etcd_check(const struct etcd_options *options, char error[ETCD_ERROR_MAX]);

/* OPTIONS are copied. NULL where memory is out. */
struct etcd *etcd_new(struct event_base *base, const struct etcd_options *options,
    etcd_answered *answered, void *context);

/* Asks R, which may go after the call, and has the answer for ANSWERED within TIMEOUT nanoseconds, never within the call. One request at a
 * time: the next one from that answer on. */
void etcd_ask(struct etcd *e, const struct registry_request *r, uint64_t timeout);

/* Ends all connections, without a call of ANSWERED, and leaves NULL. Not from within ANSWERED. Harmless for NULL. */
void etcd_free(struct etcd **e);

#endif
