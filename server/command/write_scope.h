/* server/command/write_scope.h: sets up a thread for the writes of a transaction.
 *
 * The store and its observers read four thread-local values. A scope sets them, and leaving it takes
 * them back. Scopes nest, and none outlasts the turn of its worker. The worker calls all functions.
 */
#ifndef SERVER_COMMAND_WRITE_SCOPE_H
#define SERVER_COMMAND_WRITE_SCOPE_H

#include "items/group.h"
#include "slab/headroom/write_reserve.h"
#include "slab/locks/keylock.h"
#include "slab/store.h"

/* The caller sets the first five fields. NULL or 0 in the first three keeps what an outer scope has. */
struct write_scope {
	struct store_claim *claim; /* the locks, which are granted */
	struct change_group
	    *group; /* collects the changes, so that they are journaled and replicated together */
	uint64_t now_ms;            /* the store's clock is held at this time */
	enum reserve_access access; /* how much of the reserve the writes may use (room.h) */
	bool ends_group;            /* no later scope adds to GROUP */

	struct store_claim *outer_claim;
	struct change_group *outer_group;
	uint64_t outer_ms;
	uint8_t outer_access;
};

static ALWAYS_INLINE void
write_scope_enter(struct write_scope *s, struct store *st)
{
	s->outer_claim = s->claim != NULL ? store_claim_enter(st, s->claim) : NULL;
	s->outer_group = change_group_enter(s->group);
	s->outer_ms = s->now_ms != 0 ? store_clock_hold(s->now_ms) : 0;
	s->outer_access = write_reserve_access;
	write_reserve_access = (uint8_t)s->access;
}

/* Sets the access for the next command of a transaction, which has been admitted. */
static inline void
write_scope_next_command(bool may_use_all)
{
	write_reserve_access = may_use_all ? RESERVE_ACCESS_ALL : RESERVE_ACCESS_PART;
}

static ALWAYS_INLINE void
write_scope_leave(struct write_scope *s)
{
	write_reserve_access = s->outer_access;
	change_group_leave(s->outer_group);
	if (s->ends_group)
		change_group_end(s->group);
	if (s->now_ms != 0)
		(void)store_clock_hold(s->outer_ms);
	if (s->claim != NULL)
		store_claim_leave(s->outer_claim);
}

#endif
