/* server/push/rights.h: which channels a client may use.
 *
 * A channel's name must begin with one of the user's key prefixes. The channels of keyspace
 * notifications show the keys of all users, so they need the permission `watch`, and nobody may use
 * them under -W. The rights are checked again for each message, because a reload can change them.
 */
#ifndef SERVER_PUSH_RIGHTS_H
#define SERVER_PUSH_RIGHTS_H

#include <stdbool.h>

#include "base/slice.h"
#include "server/push/message.h"

#define PUSH_KEYSPACE "__keyspace@"
#define PUSH_KEYEVENT "__keyevent@"

struct conn;

/* Whether C's client may receive keyspace notifications, and turn them on or off. */
bool push_may_watch(const struct conn *c);

/* Whether C's client may subscribe to NAME, publish to it, or learn of its subscribers. A pattern
 * such as "*" is allowed without `watch`, and then matches no keyspace notification. */
bool push_may_use(const struct conn *c, enum push_kind kind, struct slice name);

/* Whether a subscription to NAME can match a keyspace notification. */
bool push_covers_events(enum push_kind kind, struct slice name);

#endif
