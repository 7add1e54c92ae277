/* server/region/restart/saved.c: saves a node's position, and decides whether the next process may
 * use it. See region.h. */
#include "server/region/restart/saved.h"

#include <fcntl.h>
#include <sys/param.h>
#include <unistd.h>
#include <xxhash.h>

#include "base/log.h"
#include "base/monotonic.h"
#include "server/link/cluster.h"
#include "server/region/log/log.h"
#include "server/region/restart/resumed.h"
#include "server/region/values/values.h"
#include "server/settings/settings.h"
#include "slab/flush.h"

/* Beside a memory file, the position takes memory. It exceeds that room only for the latest changes,
 * which even a connected follower needs. */
#define MEMORY_ROOM  ((size_t)16 << 20)
#define REACH_NEEDED (2 * REGION_SECOND)

/* If the file does not fit, it gets the changes of so long, and then of half as long each time. */
#define REACH_MAX (512 * REGION_SECOND)
#define REACH_MIN (2 * REGION_SKEW)

/* The numbers of SAVED_NODE. */
enum {
	NODE_IDENTITY,
	NODE_STOPPED,
	NODE_BOOT_ID,
	NODE_BOOT_TIME,
	NODE_HAS_DELAYED_FLUSH,
	NODE_HAS_FOLLOWERS,
	NODE_FIELDS
};

static uint64_t
epoch_of(const struct region *r)
{
	return r->server->cluster != NULL ? topology_epoch(r->server->cluster->topology) : 1;
}

/* Covers the region's name, the store's hash function, the node and its topology. */
static uint64_t
identity_of(const struct region *r)
{
	const struct cluster *cl = r->server->cluster;
	const char *name = r->server->settings->region;
	const uint64_t words[] = {store_key(r->store, name, strlen(name)).hash, epoch_of(r),
	    cl != NULL ? cl->node_id : 0, cl != NULL ? topology_digest(cl->topology) : 0};

	return XXH3_64bits(words, sizeof(words));
}

/* 0 if it is unknown. */
static uint64_t
boot_id(void)
{
	const int fd = open("/proc/sys/kernel/random/boot_id", O_RDONLY | O_CLOEXEC);
	char text[64];
	ssize_t len;

	if (fd < 0)
		return 0;
	len = read(fd, text, sizeof(text));
	(void)close(fd);
	return len > 0 ? XXH3_64bits(text, (size_t)len) : 0;
}

static uint64_t
boot_time(void)
{
	return region_wall() - clock_read_ns(CLOCK_BOOTTIME);
}

/* ---------------------------------------------------------------- saving */

/* With the boot time of the last tick, the next process also notices a jump during the stop. */
static void
save_node(struct saving *s)
{
	struct region *r = s->region;
	const uint64_t fields[NODE_FIELDS] = {
	    [NODE_IDENTITY] = identity_of(r),
	    [NODE_STOPPED] = region_now(&r->clock),
	    [NODE_BOOT_ID] = boot_id(),
	    [NODE_BOOT_TIME] = r->clock.boot != 0 ? r->clock.boot : boot_time(),
	    [NODE_HAS_DELAYED_FLUSH] = store_flush_due(r->store) != 0,
	    [NODE_HAS_FOLLOWERS] = resumed_expects_followers(r),
	};

	for (unsigned i = 0; i < NODE_FIELDS; i++)
		saving_add(s, fields[i]);
	saving_end_record(s, SAVED_NODE);
}

/* Saves the changes that are at most REACH old. Returns 0 or an errno. */
static int
save(struct region *r, const char *path, uint64_t hash_seed, uint64_t reach)
{
	const uint64_t now = region_now(&r->clock);
	const bool is_limited = r->server->journal == NULL && reach > REACH_NEEDED;
	struct saving s = {.region = r, .since = now - MIN(reach, now), .epoch = epoch_of(r)};

	position_writer_init(&s.file, path, hash_seed, is_limited ? MEMORY_ROOM : SIZE_MAX);
	resumed_ranges_at_stop(r, &s.resumed);
	save_node(&s);
	values_save_stamps(&s);
	follow_save_prefix_flushes(&s);
	for (s.slot = 0; s.slot < QUOTA_SLOTS; s.slot++) {
		if (r->pools[s.slot].settings.share == QUOTA_SHARE_NONE)
			continue;
		s.signature = region_log_signature(r, s.slot);
		log_save_pool(&s);
		values_save_pool(&s);
		follow_save_pool(&s);
	}
	ring_times_fini(&s.resumed);
	return position_writer_fini(&s.file);
}

static void
give_up(const char *path, int error)
{
	(void)unlink(path);
	log_warn("cannot save the position between regions to %s: %s; after the restart, "
		 "shared pools may be flushed here and in followers",
	    path, strerror(error));
}

/* A node without keys has handed its position over. */
static bool
has_position(const struct region *r)
{
	const struct cluster *cl = r->server->cluster;

	if (!load_relaxed(&r->is_used) || r->server->settings->region == NULL ||
	    !region_pools_are_current(r))
		return false;
	return cl == NULL ||
	    (resumed_has_keys(cl, cl->topology) && r->workers[0].epoch == epoch_of(r));
}

bool
region_save(struct region *r, const char *path, uint64_t hash_seed)
{
	int error;

	ASSERT(!load_relaxed(&r->is_running));
	if (!has_position(r))
		return false;
	error = save(r, path, hash_seed, REGION_NEVER);
	for (uint64_t reach = REACH_MAX; error != 0 && reach >= REACH_MIN; reach /= 2)
		error = save(r, path, hash_seed, reach);
	if (error != 0)
		give_up(path, error);
	return error == 0;
}

void
region_seal(const char *path, uint64_t items)
{
	const int error = position_seal(path, items);

	if (error != 0)
		give_up(path, error);
}

/* ---------------------------------------------------------------- loading */

static bool
read_node(struct slice *records, uint64_t fields[NODE_FIELDS])
{
	uint64_t kind, pool;
	struct slice body;

	if (!position_read(records, &kind, &pool, &body) || kind != SAVED_NODE)
		return false;
	for (unsigned i = 0; i < NODE_FIELDS; i++)
		if (!slice_take_u64(&body, &fields[i]))
			return false;
	return true;
}

/* A clock that was set back would hide downtime. */
static bool
has_clock_jumped(const uint64_t fields[NODE_FIELDS])
{
	const uint64_t before = fields[NODE_BOOT_TIME], after = boot_time();

	return fields[NODE_BOOT_ID] != 0 && fields[NODE_BOOT_ID] == boot_id() &&
	    MAX(before, after) - MIN(before, after) > REGION_SKEW;
}

/* Skips the records of the pools that have changed. */
static bool
load_parts(struct region *r, struct slice records)
{
	static saved_loader *const loaders[SAVED_KINDS] = {
	    [SAVED_STAMPS] = values_load_stamps,
	    [SAVED_PREFIX_FLUSH] = follow_load_prefix_flush,
	    [SAVED_LOG_SHARE] = log_load_share,
	    [SAVED_LOG_CHUNK] = log_load_chunk,
	    [SAVED_LOG_STARTS] = log_load_starts,
	    [SAVED_HORIZON] = values_load_horizon,
	    [SAVED_POOL_FLUSHES] = follow_load_pool_flushes,
	    [SAVED_CHECKPOINTS] = follow_load_checkpoints,
	};
	uint64_t signatures[QUOTA_SLOTS], kind, pool;
	struct slice body;

	for (unsigned slot = 0; slot < QUOTA_SLOTS; slot++)
		signatures[slot] = region_log_signature(r, slot);
	while (records.len > 0) {
		unsigned slot = 0;

		if (!position_read(&records, &kind, &pool, &body) || kind >= SAVED_KINDS ||
		    loaders[kind] == NULL)
			return false;
		while (kind >= SAVED_LOG_SHARE && slot < QUOTA_SLOTS && signatures[slot] != pool)
			slot++;
		if (slot < QUOTA_SLOTS && !loaders[kind](r, slot, body))
			return false;
	}
	return true;
}

/* Returns why RECORDS cannot be used, or NULL. */
static const char *
load(struct region *r, struct slice records)
{
	uint64_t fields[NODE_FIELDS];

	if (!read_node(&records, fields))
		return "the file is malformed";
	if (r->server->settings->region == NULL || fields[NODE_IDENTITY] != identity_of(r))
		return "--region, --node or --peers has changed";
	if (has_clock_jumped(fields) || !region_clock_raise(&r->clock, fields[NODE_STOPPED]))
		return "the clock has jumped";
	if (!load_parts(r, records) ||
	    !resumed_begin(r, fields[NODE_STOPPED], fields[NODE_HAS_FOLLOWERS] != 0)) {
		values_forget_histories(r);
		return "the file is malformed, or memory is out";
	}
	/* The store has carried it out while nothing observed that. */
	if (fields[NODE_HAS_DELAYED_FLUSH] != 0 && store_flush_due(r->store) == 0)
		region_log_flush(r, NULL, FLUSH_STEP_DONE);
	log_info("loaded the position between regions from %.1f s ago",
	    (double)(region_now(&r->clock) - fields[NODE_STOPPED]) / (double)REGION_SECOND);
	return NULL;
}

void
region_load(struct region *r, const char *path, uint64_t items)
{
	struct position_reader file;
	const char *fault = position_reader_init(&file, path, items);

	if (file.records.len > 0)
		fault = load(r, file.records);
	position_reader_fini(&file);
	if (fault != NULL)
		log_warn("ignoring the position between regions in %s: %s. "
			 "Shared pools may be flushed here and in followers",
		    path, fault);
}
