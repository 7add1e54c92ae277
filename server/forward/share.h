/* server/forward/share.h: the keys that a backup reads from this node. */
#ifndef SERVER_FORWARD_SHARE_H
#define SERVER_FORWARD_SHARE_H

#include "server/command/routes.h"

extern const struct share_ops forward_share_ops;

#endif
