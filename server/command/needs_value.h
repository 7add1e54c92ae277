/* server/command/needs_value.h: which commands run without loading a value from flash. */
#ifndef SERVER_COMMAND_NEEDS_VALUE_H
#define SERVER_COMMAND_NEEDS_VALUE_H

#include "proto/command.h"

/* False only if CMD never reads the present value of any of its keys. */
bool command_needs_value(const struct command *cmd);

#endif
