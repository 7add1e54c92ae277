/* server/txn/budget.h: limits the memory that the large transactions of a node take together.
 *
 * A client makes the node keep queued commands, watched keys and unread replies. Each holder of
 * such memory has a share. Small shares are not counted, so a client that hoards memory cannot make
 * ordinary transactions fail. One worker owns a share. peak_memory_budget has the size.
 */
#ifndef SERVER_TXN_BUDGET_H
#define SERVER_TXN_BUDGET_H

#include <stdbool.h>
#include <stddef.h>

#include "server/settings/peak_memory.h"

struct server;

/* The bytes of each share that are not counted. */
#define TXN_SHARE_FREE ((size_t)256 << 10)

/* Zeroed, it is empty. */
struct txn_share {
	struct server *server;
	size_t bytes;
};

/* Adds N bytes to SHARE. False if the budget is used up already. But a share of up to 16 MiB may use twice
 * the budget, so that clients which hoard it do not make other clients fail before they are closed. */
bool txn_share_grow(struct txn_share *share, struct server *server, size_t n);

/* The same for the reply of a command that has begun, which may always use twice the budget. */
bool txn_share_grow_reply(struct txn_share *share, struct server *server, size_t n);

/* The same for the reply of a pop, which cannot be refused any more. */
void txn_share_overdraw(struct txn_share *share, struct server *server, size_t n);

/* Whether the budget is not used up; and whether twice the budget is. */
bool txn_budget_has_room(const struct server *server);
bool txn_budget_is_overdrawn(const struct server *server);

/* A client needs more than is left, so stalled hoarders are to be closed (server/resp/stall.c). */
void txn_budget_note_shortage(struct server *server);

/* Takes up to N bytes, or all, off SHARE. */
void txn_share_shrink(struct txn_share *share, size_t n);
void txn_share_clear(struct txn_share *share);

#endif
