/* server/resp/acl/key_specs.h: the access to a key that %R~ and %W~ must grant to a command. That is
 * the column key_flags of its row, unless its options decide. Any thread. */
#ifndef SERVER_RESP_ACL_KEY_SPECS_H
#define SERVER_RESP_ACL_KEY_SPECS_H

#include <stdint.h>

#include "base/slice.h"

/* Returns the KEY_ACCESS_ bits (auth/selector.h) that OP with these words needs for key number KEY. */
unsigned resp_key_access(unsigned op, const struct slice *argv, uint32_t argc, uint32_t key);

#endif
