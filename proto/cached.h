/* proto/cached.h: which commands a cached copy of an item answers exactly as the item would. */
#ifndef PROTO_CACHED_H
#define PROTO_CACHED_H

#include "proto/command.h"

enum copy_use {
	COPY_USE_NONE,
	COPY_USE_STRING, /* it sees only strings, and expiries in seconds */
	COPY_USE_ANY,    /* it also sees structures, and milliseconds */
};

/* CMD has one key, and not the flag CMD_KEYS. */
enum copy_use command_copy_use(const struct command *cmd);

#endif
