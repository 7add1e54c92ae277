/* t/journal/rig.h: a store with a journal on a simulated disk, in one thread. */
#ifndef T_JOURNAL_RIG_H
#define T_JOURNAL_RIG_H

#include "server/journal/impl.h"
#include "t/journal/sim_disk.h"

#define RIG_VALUE_MAX ((size_t)256 << 10)

struct rig {
	/* The test may change these between two processes. */
	struct sim_disk disk;
	struct journal_options options;
	struct store_options store_options;
	const char *pools; /* as for quota_table_parse, or NULL */

	struct store *store; /* NULL while no process runs */
	struct journal *journal;
};

/* Segments have 16 KiB, the buffer 128 KiB and the store 4 MiB, in which 8 KiB is a large value. */
void rig_init(struct rig *r, uint64_t seed);
void rig_fini(struct rig *r);

/* Sets the options of --durable, except for --sync. */
void rig_make_durable(struct rig *r);

/* Starts a process, which loads the log. The second returns false if the start is refused. */
void rig_start(struct rig *r);
bool rig_try_start(struct rig *r);

/* Changes the pools of the running process. */
void rig_set_pools(struct rig *r, const char *text);

enum rig_end { RIG_STOP, RIG_KILL, RIG_POWER_LOSS };
void rig_end(struct rig *r, enum rig_end how);
void rig_restart(struct rig *r, enum rig_end how);

/* Runs the journal's threads until they would sleep. The second also asks for a sync. */
void rig_run(struct rig *r);
void rig_sync(struct rig *r);

/* Moves all clocks. */
void rig_pass(struct rig *r, uint64_t microseconds);

/* Keys are numbers. A value and its flags follow from its ID, which is above 0. */
struct rig_item {
	uint32_t id; /* 0 = the key has no item */
	uint32_t size;
	uint32_t ttl; /* 0 = none */
	uint64_t version;
	uint8_t marks;
	bool is_deferred; /* a crash may leave a miss, because the saver logs the value */
};

struct rig_key {
	struct store_key key;
	char name[16];
};
const struct store_key *rig_key(const struct rig *r, struct rig_key *k, unsigned number);

/* Like the set command, it deletes the old item if it fails. */
void rig_set(struct rig *r, unsigned key, struct rig_item item);
void rig_delete(struct rig *r, unsigned key);
void rig_touch(struct rig *r, unsigned key, uint32_t ttl);

/* Makes a string longer by the next BYTES of its value. */
void rig_append(struct rig *r, unsigned key, uint32_t bytes);

/* Gives a string a TTL as EXPIRE does, which ends 1 ms after a whole second. */
void rig_expire(struct rig *r, unsigned key, uint32_t ttl);

/* Changes the list under KEY at random, or replaces the item with one. Returns whether the saver has
 * to log the result. */
bool rig_edit(struct rig *r, unsigned key, struct random_state *chance);

/* Stores a random list whole. */
void rig_link_list(struct rig *r, unsigned key, bool is_tree, struct random_state *chance);

/* Renames a tree or a string. False if FROM has neither. */
bool rig_move(struct rig *r, unsigned from, unsigned to);

/* Checks every byte of a string. The ID of a structure is a digest, and its SIZE is 0. */
struct rig_item rig_get(struct rig *r, unsigned key);

struct journal_stats rig_stats(struct rig *r);

#endif
