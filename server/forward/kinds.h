/* server/forward/kinds.h: how commands are sent to other nodes: one command (command.c), keys of gets
 * (keys.c), a long value (relay.c). The answers go to the output of the client's connection C, in the order of the
 * calls.
 */
#ifndef SERVER_FORWARD_KINDS_H
#define SERVER_FORWARD_KINDS_H

#include <stdbool.h>
#include <stdint.h>

#include "base/slice.h"
#include "proto/command.h"
#include "server/command/keys.h"
#include "server/core/conn.h"
#include "slab/store.h"

/* ---------------------------------------------------------------- command.c */

/* command_routes.forward. KEY is the key as the ring knows it. */
void forward_request(struct conn *c, struct slice key, unsigned node, struct slice bytes,
    const struct forward_how *how);

/* ---------------------------------------------------------------- keys.c */

/* Asks NODE for those of KEYS whose bits are set in MASK. SLOTS[i] takes the answer of KEYS[i]; NULL: the slot of
 * the key before. */
void keys_ask(struct conn *c, const struct store_key *keys, uint32_t mask, unsigned node,
    const struct key_plan *how, struct segment *const *slots);

/* Has NODE remove KEY, because a new value for it was refused here. */
void keys_unlink(
    struct conn *c, const struct command *cmd, const struct store_key *key, unsigned node);

/* ---------------------------------------------------------------- relay.c */

/* command_routes.forward_value. COMMAND is CMD without its value. */
void relay_begin(struct conn *c, const struct command *cmd, unsigned node, struct slice command);

/* Gives a turn to the connections whose relays were blocked and can go on. */
void relay_unblock_ready(struct worker *w);

#endif
