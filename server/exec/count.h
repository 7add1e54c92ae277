/* server/exec/count.h: what executors of all protocols count, and report to hot keys, watchers and
 * `stats detail`. The worker that owns the connection calls all functions. */
#ifndef SERVER_EXEC_COUNT_H
#define SERVER_EXEC_COUNT_H

#include "base/probes.h"
#include "proto/command.h"
#include "server/core/worker.h"
#include "server/stats/pools.h"
#include "slab/store.h"

/* Fires the probe for each of N keys. */
void probe_keys(const struct conn *c, const struct store_key *keys, unsigned n, bool write);

/* C has read or written N keys: 64 at most. MISSED has a bit for each that was read in vain. */
static ALWAYS_INLINE void
note_keys(struct conn *c, const struct store_key *keys, unsigned n, enum hotkeys_kind kind,
    uint64_t missed)
{
	if (kind != HOTKEYS_READ)
		hotkeys_count(&c->worker->hotkeys, keys, n, kind, missed);
	else if (unlikely(hotkeys_is_due(&c->worker->hotkeys, n)))
		pools_sample_reads(c, keys, n, missed);
	if (PROBE_ON(key))
		probe_keys(c, keys, n, kind == HOTKEYS_WRITE);
}

enum delta_result {
	DELTA_OK,
	DELTA_NOT_FOUND,
	DELTA_NOT_NUMERIC,
	DELTA_EXISTS, /* the item has another version than COMPARE_TO */
	DELTA_NO_MEMORY,
};

/* Count the result of a command. count_cas is for storage commands with a CAS token. */
void count_cas(struct worker *w, enum store_result result);
void count_get(struct worker *w, const struct store_key *key, bool hit);
void count_touch(struct worker *w, const struct store_key *key, bool hit);
void count_delete(struct worker *w, bool hit);
void count_delta(struct worker *w, bool decrement, enum delta_result result);

/* Tell the worker's hot keys, and watchers and `stats detail`, if somebody has asked for either, of */

/* a key that was read */
void note_get(struct conn *c, const struct store_key *key, bool hit);

/* a key that is about to be looked up by a command that does not read it */
void note_lookup(struct conn *c, const struct store_key *key);

/* a storage command */
void note_set(struct conn *c, const struct command *cmd, const struct store_key *key,
    enum store_result result);

/* a storage command whose data block does not end where it should */
void note_refused(struct conn *c, const struct store_key *key);

/* an item that arithmetic has created */
void note_created(struct conn *c, const struct store_key *key);

/* and a deletion: note_item remembers in ITEM what watchers are to be told of the item that will be deleted,
 * note_delete tells them what has come of it. ITEM is NULL where the item stays. */
struct watch_item;
void note_item(const struct conn *c, const struct store_key *key, struct watch_item *item);
void note_delete(struct conn *c, const struct command *cmd, const struct store_key *key, bool hit,
    const struct watch_item *item);

#endif
