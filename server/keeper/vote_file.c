/* server/keeper/vote_file.c: see vote_file.h. */
#include "server/keeper/vote_file.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <xxhash.h>

#include "base/assert.h"
#include "base/log.h"
#include "cluster/agreement/agreement.h"
#include "cluster/ordinal.h"
#include "server/core/lease.h"
#include "server/keeper/disk.h"
#include "server/keeper/state_dir.h"

#define SECOND UINT64_C(1000000000)

/* A disk job that takes longer counts as a failure. */
#define HUNG (3 * SECOND)

/* Between two checks of a directory that works, and of one that does not. */
#define CHECK_INTERVAL (5 * SECOND)
#define RETRY_INTERVAL SECOND

struct vote_file {
	struct disk disk;
	struct state_dir dir; /* belongs to the disk thread while that is busy */
	const char *path;
	uint64_t timeout;
	uint64_t tried;           /* when the disk was last asked for something */
	bool in_memory;           /* no file has this voter's id */
	bool storing;             /* the last job was to store dir.bytes */
	bool outdated;            /* the file may lack the newest map */
	bool failed;              /* as last logged */
	char next[VOTE_FILE_MAX]; /* the state that is to be saved */
};

/* ---------------------------------------------------------------- loading */

void
vote_file_new_voter(struct vote *vote)
{
	*vote = (struct vote){0};
	while (vote->id == 0)
		ASSERT(getrandom(&vote->id, sizeof(vote->id), 0) == (ssize_t)sizeof(vote->id));
}

/* A digest of what an operator configures, except for the nodes' addresses and order. Never 0. */
static uint64_t
membership_digest(const struct topology *t, enum ring_kind kind)
{
	const struct topology_options *o = topology_options(t);
	uint64_t sum = (uint64_t)kind << 48 | (uint64_t)o->points << 16 | o->replicas << 1;

	for (unsigned i = 0; i < topology_count(t); i++) {
		const struct topology_node *node = topology_node(t, i);

		sum +=
		    XXH3_64bits_withSeed(node->zone.ptr, node->zone.len, node->id + node->weight);
	}
	return sum | 1;
}

/* Whether PEERS, which has the digest in D, describes T, or did so before a switch. */
static bool
describes(const struct state_dir *d, const struct topology *peers, const struct topology *t)
{
	return t != NULL && topology_may_follow(peers, t) &&
	    d->peers == membership_digest(t, topology_options(peers)->kind);
}

/* Whether the operator has edited --peers to a membership that the cluster of VOTE does not have.
 * An unchanged --peers may just predate `ringctl nodes`, so the saved topology wins over that.
 * A durable topology always wins. */
static bool
is_reconfigured(const struct state_dir *d, const struct topology *peers, const struct vote *vote)
{
	const struct map *map = vote->map;

	return map != NULL && !topology_is_durable(map->topology) && d->peers != 0 &&
	    d->saved_peers != 0 && d->peers != d->saved_peers &&
	    !describes(d, peers, map->topology) && !describes(d, peers, map->job.goal);
}

static void
free_maps(struct vote *vote)
{
	struct map *map = (struct map *)(uintptr_t)vote->map;
	struct map *proposal = (struct map *)(uintptr_t)vote->proposal;

	map_free(&map);
	map_free(&proposal);
}

/* Returns whether the file that was read has a voter to continue with. PEERS is the topology of
 * --peers, or NULL. With SCALES, its number of nodes does not count. */
static bool
take_voter(const struct state_dir *d, const struct topology *peers, bool scales, struct vote *vote)
{
	if (d->read_error == ENOENT)
		return false;
	if (d->read_error != 0 || !vote_file_decode(vote, slice_of(d->bytes, d->size))) {
		log_warn("cannot read the voting state in %s: %s; this node starts as a new voter "
			 "and the other nodes replace its old one",
		    d->path, d->read_error != 0 ? strerror(d->read_error) : "the file is damaged");
		return false;
	}
	if (!is_reconfigured(d, peers, vote))
		return true;
	if (scales && agreement_suits(vote->map->topology, false) &&
	    ordinal_is_scaled(vote->map->topology, peers))
		return true;
	log_warn("--peers or the ring options have changed since the last start; discarding the "
		 "topology saved in %s",
	    d->path);
	free_maps(vote);
	return false;
}

struct vote_file *
vote_file_open(const char *dir, uint64_t node, const struct topology *peers, bool scales,
    uint64_t timeout, struct vote *vote)
{
	struct vote_file *f = calloc(1, sizeof(*f));
	bool answered;

	if (f == NULL || !disk_init(&f->disk)) {
		free(f);
		return NULL;
	}
	f->path = f->dir.path = dir;
	f->dir.node = node;
	f->dir.peers = peers != NULL ? membership_digest(peers, topology_options(peers)->kind) : 0;
	f->timeout = timeout;
	disk_start(&f->disk, state_dir_read, &f->dir);
	answered = disk_wait(&f->disk, HUNG);
	f->tried = answer_clock();
	if (answered && take_voter(&f->dir, peers, scales, vote)) {
		f->outdated = f->dir.peers != f->dir.saved_peers;
		return f;
	}
	vote_file_new_voter(vote);
	f->in_memory = !answered || f->disk.error != 0;
	return f;
}

/* ---------------------------------------------------------------- saving */

/* Stores the first SIZE bytes of f->next. */
static void
start_store(struct vote_file *f, size_t size)
{
	memcpy(f->dir.bytes, f->next, size);
	f->dir.size = size;
	f->storing = true;
	disk_start(&f->disk, state_dir_store, &f->dir);
}

static bool
is_stored(const struct vote_file *f, size_t size)
{
	return f->storing && f->disk.error == 0 && f->dir.size == size &&
	    memcmp(f->dir.bytes, f->next, size) == 0;
}

bool
vote_file_save(struct vote_file *f, const struct vote *vote)
{
	size_t size;

	if (f->in_memory)
		return true;
	f->tried = answer_clock();
	f->outdated = true;
	if (!disk_wait(&f->disk, f->timeout))
		return false;
	size = vote_file_encode(vote, f->next);
	if (!is_stored(f, size))
		start_store(f, size);
	f->outdated = !disk_wait(&f->disk, f->timeout) || f->disk.error != 0;
	return !f->outdated;
}

/* ---------------------------------------------------------------- failure and recovery */

static void
report(struct vote_file *f, uint64_t now)
{
	const bool hung = f->disk.busy && now > f->disk.begun + HUNG;
	const bool failed = hung || f->disk.error != 0;

	if (failed && !f->failed)
		log_error("cannot save the voting state in %s: %s; until the directory works, %s",
		    f->path, hung ? "the disk is not responding" : strerror(f->disk.error),
		    f->in_memory ? "this node keeps its votes in memory"
				 : "this node does not vote");
	else if (!failed && f->failed)
		log_warn("the state directory %s is writable again", f->path);
	f->failed = failed;
}

static void
start_check(struct vote_file *f, const struct vote *vote)
{
	struct vote state = *vote;

	if (f->in_memory || (!f->outdated && f->disk.error == 0)) {
		f->storing = false;
		disk_start(&f->disk, state_dir_probe, &f->dir);
		return;
	}
	/* Until someone votes on it, the topology of --peers is no state. */
	if (map_epoch(vote->map) == 1 && vote->promised.number == 0)
		state.map = NULL;
	f->outdated = false;
	start_store(f, vote_file_encode(&state, f->next));
}

void
vote_file_tick(struct vote_file *f, const struct vote *vote, uint64_t now)
{
	const bool idle = disk_wait(&f->disk, 0);

	report(f, now);
	if (!idle)
		return;
	if (f->in_memory && !f->failed) {
		f->in_memory = false;
		f->outdated = true;
	}
	if (now < f->tried + (f->failed || f->outdated ? RETRY_INTERVAL : CHECK_INTERVAL))
		return;
	f->tried = now;
	start_check(f, vote);
}

bool
vote_file_has_failed(const struct vote_file *f)
{
	return f->failed;
}

bool
vote_file_abstains(const struct vote_file *f)
{
	return vote_file_has_failed(f) && !f->in_memory;
}
