/* server/core/container.c: see container.h. */
#include "server/core/container.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "base/lock.h"
#include "base/log.h"
#include "base/machine.h"
#include "server/settings/peak_memory.h"
#include "server/settings/profile.h"
#include "server/settings/settings.h"
#include "slab/headroom/memory_ceiling.h"

#define MIB (UINT64_C(1) << 20)

/* Input has one budget, and transactions may overdraw theirs to twice its size. A buffer that grows
 * is copied. The least budgets fit the margin of peak_memory_needed. */
#define BUDGET_PART  4u
#define BUDGET_LEAST MIB
#define LIMIT_PART   128u

/* All that decides the limit in effect. */
struct situation {
	uint64_t memory, configured;
	bool has_default, keeps_items;
};

struct container {
	struct settings *settings;
	struct settings first; /* a shallow copy from the start, when the buffers were sized */
	struct store *store;
	bool is_redis;
	bool is_watched; /* whether the cgroup is read again */

	struct lock lock;
	struct situation now GUARDED_BY(lock);
	uint64_t limit GUARDED_BY(lock); /* in effect */
	uint64_t lent GUARDED_BY(lock);
};

/* A pod that is killed for the memory of its machine cannot say so either. */
static uint64_t
read_memory(void)
{
	return profile_is_strict() ? machine_memory() : machine_container_memory();
}

static bool
is_same(const struct situation *a, const struct situation *b)
{
	return a->memory == b->memory && a->configured == b->configured &&
	    a->has_default == b->has_default && a->keeps_items == b->keeps_items;
}

/* The default leaves room for the reserve under any policy, so that a new policy does not move it. */
static uint64_t
limit_for(const struct container *c, const struct situation *now)
{
	const uint64_t sized_for = c->store != NULL ? c->first.memory_limit : 0;
	uint64_t largest;

	if (!c->is_redis || now->memory == 0 || (now->keeps_items && !now->has_default))
		return now->configured;
	largest = peak_memory_largest(&c->first, sized_for, now->memory, now->has_default);
	return now->has_default ? largest : MIN(largest, now->configured);
}

/* The default ceiling always fits. A profile's default limit is judged as it was chosen. */
static uint64_t
needed(const struct container *c) REQUIRES(c->lock)
{
	const bool has_own_ceiling = c->now.keeps_items && c->first.memory_ceiling != 0;
	const uint64_t ceiling = has_own_ceiling ? peak_memory_ceiling(&c->first, 0) : 0;
	const bool has_reserve =
	    c->now.keeps_items || (c->now.has_default && settings_replace_redis(&c->first));

	return peak_memory_needed(
	    &c->first, c->first.memory_limit, MAX(c->limit, ceiling), has_reserve);
}

/* ---------------------------------------------------------------- the log */

static void
warn_of_kill(const struct container *c) REQUIRES(c->lock)
{
	const uint64_t largest = peak_memory_largest(
	    &c->first, c->first.memory_limit, c->now.memory, c->now.keeps_items);
	const bool fits = peak_memory_needed(&c->first, c->first.memory_limit, largest,
			      c->now.keeps_items) <= c->now.memory;
	const char *option = c->is_redis ? "maxmemory" : "-m";
	char remedy[64] = "";

	if (fits)
		(void)snprintf(remedy, sizeof(remedy), ", or lower %s to %" PRIu64 "%s",
		    largest < c->limit ? option : "--memory-ceiling", largest / MIB,
		    c->is_redis ? "mb" : "");
	log_warn("this server needs %" PRIu64 " MiB when it is full, but its container has %" PRIu64
		 " MiB, so the kernel may kill it (OOMKilled). Raise the container's limit%s",
	    howmany(needed(c), MIB), c->now.memory / MIB, remedy);
}

static void
log_situation(const struct container *c, uint64_t old_limit) REQUIRES(c->lock)
{
	const struct situation *now = &c->now;

	if (now->memory == 0)
		return;
	if (c->limit < now->configured && !now->has_default)
		log_warn("lowered maxmemory from %" PRIu64 " to %" PRIu64
			 " MiB to fit the container's %" PRIu64
			 " MiB; the configured size needs a container of %" PRIu64 " MiB",
		    now->configured / MIB, c->limit / MIB, now->memory / MIB,
		    howmany(peak_memory_needed(&c->first, 0, now->configured, false), MIB));
	else if (c->limit != old_limit)
		log_notice("maxmemory is now %" PRIu64 " MiB, in a container of %" PRIu64 " MiB",
		    c->limit / MIB, now->memory / MIB);
	if (needed(c) > now->memory && !c->first.witness)
		warn_of_kill(c);
}

void
container_log(struct container *c)
{
	lock_take(&c->lock);
	log_situation(c, c->limit);
	lock_release(&c->lock);
}

/* ---------------------------------------------------------------- the start */

struct container *
container_new(struct settings *s, bool is_redis, bool keeps_items)
{
	struct container *c = calloc(1, sizeof(*c));
	const struct situation now = {.memory = read_memory(),
	    .configured = s->memory_limit,
	    .has_default = !s->given[SETTING_memory_limit],
	    .keeps_items = keeps_items};

	if (c == NULL)
		return NULL;
	c->settings = s;
	c->first = *s;
	c->is_redis = is_redis;
	c->is_watched = is_redis || now.memory != 0;
	lock_init(&c->lock, LOCK_CONTAINER);
	lock_take(&c->lock);
	c->now = now;
	c->limit = c->first.memory_limit = s->memory_limit = limit_for(c, &now);
	lock_release(&c->lock);
	return c;
}

void
container_free(struct container **c)
{
	if (*c != NULL)
		lock_fini(&(*c)->lock);
	free(*c);
	*c = NULL;
}

/* The formula assumes usual items. The tables of tiny ones may take what the container has to
 * spare, and must take the rest from the items. */
static void
bound_tables(const struct container *c) REQUIRES(c->lock)
{
	const uint64_t all = needed(c), memory = c->now.memory;
	const uint64_t lent = MIN(c->lent, c->limit / 2);

	store_room_set(c->store,
	    all <= memory ? peak_memory_room(&c->first, c->limit, memory - all) - lent : 0);
}

void
container_lend(struct container *c, uint64_t bytes)
{
	lock_take(&c->lock);
	c->lent = bytes;
	bound_tables(c);
	lock_release(&c->lock);
}

void
container_attach(struct container *c, struct store *st)
{
	ASSERT(c->store == NULL);
	c->store = st;
	lock_take(&c->lock);
	bound_tables(c);
	lock_release(&c->lock);
}

/* ---------------------------------------------------------------- changes */

/* If the store refuses the new limit, NEXT is taken over only if it IS_FACT. */
static bool
change(struct container *c, const struct situation *next, bool is_fact) REQUIRES(c->lock)
{
	const uint64_t old_limit = c->limit, limit = limit_for(c, next);
	const bool is_news = !is_same(&c->now, next);

	/* A memory file can hold less than its limit, until that is set again. */
	if ((limit != old_limit || !is_fact) && store_limit_set(c->store, limit))
		c->limit = limit;
	else if (!is_fact)
		return false;
	c->now = *next;
	store_relaxed(&c->settings->memory_limit, c->limit);
	bound_tables(c);
	if (is_news)
		log_situation(c, is_fact ? old_limit : c->limit);
	return true;
}

bool
container_configure(struct container *c, uint64_t bytes)
{
	struct situation next;
	bool is_set;

	lock_take(&c->lock);
	next = (struct situation){c->now.memory, bytes, false, store_keeps_items(c->store)};
	is_set = change(c, &next, false);
	lock_release(&c->lock);
	return is_set;
}

bool
container_lift(struct container *c)
{
	struct situation next;
	bool follows;

	if (c == NULL)
		return false;
	lock_take(&c->lock);
	next = c->now;
	next.has_default = true;
	follows = c->is_redis && next.memory != 0;
	if (follows) {
		next.configured = limit_for(c, &next);
		(void)change(c, &next, true);
	}
	lock_release(&c->lock);
	return follows;
}

/* A limit that seems to have gone may only be unreadable, as when no descriptor is left. */
void
container_review(struct container *c)
{
	struct situation next;
	uint64_t memory;

	if (c == NULL)
		return;
	memory = c->is_watched ? read_memory() : 0;
	lock_take(&c->lock);
	next = c->now;
	next.memory = memory != 0 ? memory : next.memory;
	next.keeps_items = store_keeps_items(c->store);
	if (!is_same(&c->now, &next))
		(void)change(c, &next, true);
	lock_release(&c->lock);
}

struct container_stats
container_stats(struct container *c)
{
	struct container_stats stats = {0};

	if (c == NULL)
		return stats;
	lock_take(&c->lock);
	stats = (struct container_stats){c->now.memory, needed(c), c->now.configured};
	lock_release(&c->lock);
	return stats;
}

/* ---------------------------------------------------------------- the budgets */

static uint64_t
budget_of_container(const struct store *st, unsigned part)
{
	const uint64_t in_margin = MAX(BUDGET_LEAST, store_limit(st) / LIMIT_PART);

	return in_margin + MIN(store_room_left(st), INT64_MAX) / part;
}

/* A server that was full once has memory in pages that no item needs. */
static bool
is_within_budget(struct store *st, uint64_t bytes, unsigned part)
{
	if (bytes < budget_of_container(st, part))
		return true;
	return store_room_release(st) && bytes < budget_of_container(st, part);
}

bool
container_has_budget(struct store *st, uint64_t held)
{
	if (likely(held < BUDGET_LEAST))
		return true;
	return held < peak_memory_budget(store_limit(st)) &&
	    is_within_budget(st, held, BUDGET_PART);
}

bool
container_holds_buffers(struct store *st, uint64_t bytes)
{
	return is_within_budget(st, bytes, 1);
}

bool
container_holds_reply(struct store *st, uint64_t bytes)
{
	return likely(bytes < BUDGET_LEAST) || is_within_budget(st, bytes / 2, BUDGET_PART);
}
