/* server/region/log/saved.c: the log's entries and starts across a clean restart. */
#include "server/region/restart/saved.h"

#include <sys/param.h>

#include "cluster/ring.h"
#include "server/link/cluster.h"
#include "server/region/log/impl.h"
#include "server/replicate/notes.h"

/* ---------------------------------------------------------------- entries */

static const struct log_entry *
entry_at(const struct log_chunk *chunk, uint32_t offset)
{
	return (const void *)(chunk->bytes + offset);
}

/* An entry's padding is undefined, so the file gets its fields. */
static void
save_chunk(struct saving *s, unsigned index, const struct log_chunk *chunk)
{
	saving_add(s, index);
	saving_add(s, chunk->last);
	saving_add(s, chunk->changes);
	for (uint32_t at = 0; at < chunk->used; at += log_entry_size(entry_at(chunk, at)->nkey))
		buffer_append(&s->file.body,
		    slice_of(chunk->bytes + at,
			offsetof(struct log_entry, key) + entry_at(chunk, at)->nkey));
	saving_end_record(s, SAVED_LOG_CHUNK);
}

/* RULE(SAVED_LOG) */
static void
save_share(struct saving *s, unsigned index, const struct log_share *share)
{
	uint64_t number = share->first, lost = share->lost;

	for (; number < share->end && log_chunk_at(share, number)->last < s->since; number++)
		lost = MAX(lost, log_chunk_at(share, number)->last + 1);
	saving_add(s, index);
	saving_add(s, lost);
	saving_end_record(s, SAVED_LOG_SHARE);
	for (; number < share->end && s->file.error == 0; number++)
		save_chunk(s, index, log_chunk_at(share, number));
}

static struct log_share *
take_share(struct region *r, unsigned slot, struct slice *body)
{
	uint64_t index;

	if (r->log->pools[slot] == NULL || !slice_take_u64(body, &index) || index >= LOG_SHARES)
		return NULL;
	return &r->log->pools[slot]->shares[index];
}

bool
log_load_share(struct region *r, unsigned slot, struct slice body)
{
	struct log_share *share = take_share(r, slot, &body);

	return share != NULL && slice_take_u64(&body, &share->lost);
}

static bool
take_entry(struct slice *body, struct log_chunk *chunk)
{
	const size_t head = offsetof(struct log_entry, key);
	struct log_entry e;

	if (body->len < head)
		return false;
	memcpy(&e, body->ptr, head);
	if (body->len < head + e.nkey || e.kind < REGION_DELETE || e.kind > REGION_TOUCH ||
	    chunk->used + log_entry_size(e.nkey) > sizeof(chunk->bytes))
		return false;
	memcpy(chunk->bytes + chunk->used, body->ptr, head + e.nkey);
	chunk->used += log_entry_size(e.nkey);
	slice_advance(body, head + e.nkey);
	return true;
}

bool
log_load_chunk(struct region *r, unsigned slot, struct slice body)
{
	struct log_share *share = take_share(r, slot, &body);
	struct log_chunk chunk = {0};
	uint64_t changes;

	if (share == NULL || !slice_take_u64(&body, &chunk.last) ||
	    !slice_take_u64(&body, &changes))
		return false;
	chunk.changes = (uint32_t)changes;
	while (body.len > 0)
		if (!take_entry(&body, &chunk))
			return false;
	return log_append_chunk(r, slot, share, &chunk);
}

/* ---------------------------------------------------------------- starts */

/* The ring_time_rule for a range's START and the index of its PRIMARY. */
static uint64_t
raised_to_floor(const void *floors, uint64_t start, uint64_t primary)
{
	if (start >= START_PENDING || primary == RING_TIME_NONE)
		return RING_TIME_NONE;
	return MAX(start, ((const uint64_t *)floors)[primary]);
}

/* Sets TO to the start that each range would have if this node were its primary now. */
static void
find_cluster_starts(struct saving *saving, struct log_starts *s, struct ring_times *to)
{
	struct region *r = saving->region;
	uint64_t floors[TOPOLOGY_NODES_MAX];

	lock_take(&s->lock);
	for (unsigned i = 0; i < s->count; i++) {
		const struct log_primary *p = &s->nodes[i];
		bool is_trusted;

		floors[i] = r->log->pool_starts[saving->slot];
		if (p->node_id != 0)
			floors[i] =
			    MAX(floors[i], handover_pool_start(s, p->node_id, saving->signature));
		if (notes_breaks(r->server->cluster->replicate, p->node_id, &is_trusted) !=
			p->breaks ||
		    !is_trusted)
			floors[i] = RING_TIME_NONE;
	}
	if (s->epoch == saving->epoch)
		(void)ring_times_combine(to, &s->since, &s->primaries, raised_to_floor, floors);
	lock_release(&s->lock);
}

/* If memory is out, ranges get a later start or none. */
static void
save_starts(struct saving *s)
{
	struct region *r = s->region;
	struct ring_times starts = {0}, resumed = {0};

	if (r->server->cluster == NULL)
		(void)ring_times_append(&starts, RING_SPACE, r->log->pool_starts[s->slot]);
	else if (r->log->starts != NULL)
		find_cluster_starts(s, r->log->starts, &starts);
	log_resumed_starts(r, s->slot, &s->resumed, &resumed);
	(void)ring_times_combine(&starts, &starts, &resumed, ring_time_replaced, NULL);
	saving_add(s, r->log->first_use);
	ring_times_write(&s->file.body, &starts);
	saving_end_record(s, SAVED_LOG_STARTS);
	ring_times_fini(&starts);
	ring_times_fini(&resumed);
}

void
log_save_pool(struct saving *s)
{
	const struct log_pool *pool = s->region->log->pools[s->slot];

	if (pool == NULL || s->region->log->pool_starts[s->slot] == REGION_NEVER)
		return;
	for (unsigned i = 0; i < LOG_SHARES; i++)
		save_share(s, i, &pool->shares[i]);
	save_starts(s);
}

bool
log_load_starts(struct region *r, unsigned slot, struct slice body)
{
	struct log_saved *saved = &r->log->saved[slot];

	saved->generation = r->pools[slot].generation;
	return slice_take_u64(&body, &r->log->first_use) && ring_times_read(body, &saved->starts);
}

void
log_resumed_starts(
    struct region *r, unsigned slot, const struct ring_times *resumed, struct ring_times *to)
{
	const struct log_saved *saved = &r->log->saved[slot];

	if (saved->generation == load_relaxed(&r->pools[slot].generation))
		(void)ring_times_combine(to, &saved->starts, resumed, ring_time_within, NULL);
}
