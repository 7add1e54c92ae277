/* server/push/shared.h: the settings that CONFIG SET changes on all nodes, because a key's primary
 * applies them or --share-config asks for it.
 * server/fanout carries them. Any thread may call these functions. */
#ifndef SERVER_PUSH_SHARED_H
#define SERVER_PUSH_SHARED_H

#include <stdint.h>

#include "server/core/tune.h"

struct server;

/* In their order on the wire. Sidecars and nodes of 0.3.0 know only those before SHARED_TUNABLE. */
enum shared_name {
	SHARED_NOTIFY_FLAGS,
	SHARED_STREAM_BLOCK,
	SHARED_TUNABLE, /* plus an enum tunable */
	SHARED_NAMES = SHARED_TUNABLE + TUNABLES
};

/* Of two values the one with the higher stamp holds, and then the one of the higher node. */
struct shared_setting {
	uint64_t value;
	uint64_t stamp; /* about the Unix time of the change, in microseconds; 0 = never changed */
	uint64_t node_id; /* where it was changed */
};

struct shared_setting shared_setting(struct server *server, enum shared_name name);

/* How often a client or a peer has changed any of them. */
uint64_t shared_setting_changes(const struct server *server);

/* A client of this node, which is NODE_ID, changes a setting. False, and nothing is changed, if
 * tune() refuses VALUE. */
bool shared_setting_change(
    struct server *server, enum shared_name name, uint64_t value, uint64_t node_id);

/* Returns the highest stamp of any setting. */
uint64_t shared_setting_latest(struct server *server);

/* `ringctl config` has changed the setting at STAMP, so no earlier CONFIG SET counts any more. Applies
 * *VALUE, unless VALUE is NULL or a later CONFIG SET holds. False if tune() refuses it. */
bool shared_setting_supersede(
    struct server *server, enum shared_name name, const uint64_t *value, uint64_t stamp);

/* Takes a peer's SETTING if it is newer. */
void shared_setting_learn(
    struct server *server, enum shared_name name, const struct shared_setting *setting);

#endif
