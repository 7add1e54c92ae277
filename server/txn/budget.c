/* server/txn/budget.c: see budget.h. */
#include "server/txn/budget.h"

#include "base/atomics.h"
#include "server/core/container.h"
#include "server/core/server.h"
#include "slab/store.h"

#define MODEST_BYTES ((size_t)16 << 20)

static size_t
counted(size_t bytes)
{
	return bytes > TXN_SHARE_FREE ? bytes - TXN_SHARE_FREE : 0;
}

static bool
fits(const struct server *server, size_t held)
{
	return container_has_budget(server->store, held);
}

bool
txn_budget_has_room(const struct server *server)
{
	return fits(server, load_relaxed(&server->txn_held));
}

void
txn_budget_note_shortage(struct server *server)
{
	store_relaxed(&server->shed_at, store_clock(server->store));
}

bool
txn_budget_is_overdrawn(const struct server *server)
{
	return !fits(server, load_relaxed(&server->txn_held) / 2);
}

void
txn_share_overdraw(struct txn_share *share, struct server *server, size_t n)
{
	const size_t more = counted(share->bytes + n) - counted(share->bytes);

	if (more > 0)
		(void)add_relaxed(&server->txn_held, more);
	share->server = server;
	share->bytes += n;
}

bool
txn_share_grow_reply(struct txn_share *share, struct server *server, size_t n)
{
	if (n > 0 && counted(share->bytes + n) > 0 && !txn_budget_has_room(server)) {
		txn_budget_note_shortage(server);
		if (txn_budget_is_overdrawn(server))
			return false;
	}
	if (unlikely(n > TXN_SHARE_FREE) && !container_holds_reply(server->store, n))
		return false;
	txn_share_overdraw(share, server, n);
	return true;
}

bool
txn_share_grow(struct txn_share *share, struct server *server, size_t n)
{
	if (n == 0 || share->bytes + n <= MODEST_BYTES || txn_budget_has_room(server))
		return txn_share_grow_reply(share, server, n);
	txn_budget_note_shortage(server);
	return false;
}

void
txn_share_shrink(struct txn_share *share, size_t n)
{
	const size_t left = n < share->bytes ? share->bytes - n : 0;
	const size_t less = counted(share->bytes) - counted(left);

	if (less > 0)
		(void)__atomic_fetch_sub(&share->server->txn_held, less, __ATOMIC_RELAXED);
	share->bytes = left;
}

void
txn_share_clear(struct txn_share *share)
{
	txn_share_shrink(share, share->bytes);
}
