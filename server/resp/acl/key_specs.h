/* server/resp/acl/key_specs.h: what a command does with each of its keys, as the flags of Redis' key
 * specifications. COMMAND shows them, and %R~ and %W~ are checked against them. Any thread. */
#ifndef SERVER_RESP_ACL_KEY_SPECS_H
#define SERVER_RESP_ACL_KEY_SPECS_H

#include <stdint.h>

#include "base/slice.h"

#define RESP_KEY_FLAGS 9u

/* Returns "RO", "access" and so on, in Redis' order. */
const char *resp_key_flag_name(unsigned flag);

/* Returns a bit for each flag of key number KEY of OP. All keys after the first have the same. */
unsigned resp_key_flags(unsigned op, uint32_t key);

/* Returns the KEY_ACCESS_ bits (auth/selector.h) that OP with these words needs for that key. */
unsigned resp_key_access(unsigned op, const struct slice *argv, uint32_t argc, uint32_t key);

#endif
