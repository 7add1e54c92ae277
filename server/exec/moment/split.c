/* server/exec/moment/split.c: see split.h. */
#include "server/exec/moment/split.h"

#include <stdlib.h>

#include "base/monotonic.h"
#include "server/core/barrier.h"
#include "server/exec/backup_pause.h"

#define TICKETS_MAX 1024u

struct ticket {
	uint64_t number;
	uint64_t lapses; /* as monotonic_ms */
};

struct split_writes {
	uint32_t own, holds; /* atomic and relaxed: a stale value only delays a backup */

	struct lock lock;
	uint64_t excess_lapses GUARDED_BY(lock); /* the last ticket for which there was no room */
	uint32_t count GUARDED_BY(lock);
	struct ticket tickets[TICKETS_MAX] GUARDED_BY(lock);
};

struct split_writes *
split_writes_new(void)
{
	struct split_writes *all = calloc(1, sizeof(*all));

	if (all != NULL)
		lock_init(&all->lock, LOCK_PAUSE);
	return all;
}

void
split_writes_free(struct split_writes **all)
{
	if (*all != NULL)
		lock_fini(&(*all)->lock);
	free(*all);
	*all = NULL;
}

void
split_count_own(struct worker *w, bool begins)
{
	ASSERT(worker_is_own(w));
	barrier_count_half_done(w, begins);
	(void)add_relaxed(&backup_split_writes(w->server)->own, begins ? 1 : UINT32_MAX);
}

/* Removes the ticket with this NUMBER, and those that have lapsed. */
static void
remove_ticket(struct split_writes *all, uint64_t number, uint64_t now) REQUIRES(all->lock)
{
	for (uint32_t i = all->count; i-- > 0;)
		if (all->tickets[i].number == number || all->tickets[i].lapses <= now)
			all->tickets[i] = all->tickets[--all->count];
}

void
split_note_remote(struct worker *w, uint64_t ticket)
{
	struct split_writes *all = backup_split_writes(w->server);
	const uint64_t now = monotonic_ms();

	lock_take(&all->lock);
	remove_ticket(all, ticket, now);
	if (all->count < TICKETS_MAX)
		all->tickets[all->count++] = (struct ticket){ticket, now + SPLIT_TICKET_MS};
	else
		all->excess_lapses = now + SPLIT_TICKET_MS;
	lock_release(&all->lock);
}

void
split_end_remote(struct worker *w, uint64_t ticket)
{
	struct split_writes *all = backup_split_writes(w->server);

	lock_take(&all->lock);
	remove_ticket(all, ticket, monotonic_ms());
	lock_release(&all->lock);
}

uint32_t
split_writes_remote(struct server *server)
{
	struct split_writes *all = backup_split_writes(server);
	const uint64_t now = monotonic_ms();
	uint32_t count;

	lock_take(&all->lock);
	count = all->excess_lapses > now;
	for (uint32_t i = 0; i < all->count; i++)
		count += all->tickets[i].lapses > now;
	lock_release(&all->lock);
	return count;
}

bool
split_writes_are_under_way(struct server *server)
{
	return load_relaxed(&backup_split_writes(server)->own) > 0 ||
	    split_writes_remote(server) > 0;
}

void
split_writes_hold(struct server *server, bool begins)
{
	(void)add_relaxed(&backup_split_writes(server)->holds, begins ? 1 : UINT32_MAX);
}

bool
split_writes_are_held(struct server *server)
{
	return load_relaxed(&backup_split_writes(server)->holds) > 0;
}
