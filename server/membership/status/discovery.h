/* server/membership/status/discovery.h: what `config get cluster` tells clients that find the nodes by it, as Amazon ElastiCache's
 * auto discovery has them: the nodes with names and addresses, and a version.
 *
 * Clients read the list again when the version has grown. It is the epoch of the topology, above the time of the last event.
 * The nodes tell each other that time when they shake hands, so their versions differ by little. A new topology is an event,
 * and a node that starts. So the version also grows when all nodes are started again with another list, whose epoch is 1, and
 * when a node comes back at another address.
 *
 * The list names the nodes that live and own keys: not those that the topology marks, nor those that are away for longer than
 * a moment. That one is away, or back, is an event as well, which each node sees for itself. A node that reaches less than
 * half of the others may be cut off itself, and names all.
 */
#ifndef SERVER_MEMBERSHIP_STATUS_DISCOVERY_H
#define SERVER_MEMBERSHIP_STATUS_DISCOVERY_H

#include <stdint.h>

struct command;
struct conn;
struct discovery;
struct membership_thread;
struct session;

/* Of a node that is started now. NULL where memory is out. */
struct discovery *discovery_new(void);
void discovery_free(struct discovery **discovery);

/* The time of the last event, as the nodes tell it to each other. Any thread. */
uint32_t discovery_started(const struct discovery *d);

/* The handshake of S has succeeded: learns the time that the other node has told, and, where this node has connected, the
 * addresses of both. The cluster's thread. */
void discovery_learn(struct membership_thread *t, const struct session *s);

/* Time has passed: sees which nodes are away. The cluster's thread. */
void discovery_tick(struct membership_thread *t);

/* Executes `config get`: answers "cluster", and any other name with ERROR. The worker that owns C, and has a cluster. */
void discovery_config(struct conn *c, const struct command *cmd);

#endif
