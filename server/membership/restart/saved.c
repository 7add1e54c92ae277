/* server/membership/restart/saved.c: see saved.h. */
#include "server/membership/restart/saved.h"

#include <assert.h>
#include <dirent.h>
#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/log.h"
#include "base/monotonic.h"
#include "cluster/agreement/stale.h"
#include "server/core/server.h"
#include "server/forward/flush_news.h"
#include "server/journal/journal.h"
#include "server/link/cluster.h"
#include "server/settings/settings.h"
#include "slab/store.h"

/* ---------------------------------------------------------------- the section */

size_t
saved_encode(const struct saved *s, char *bytes)
{
	const uint64_t head[] = {htole64(s->node), htole64(s->incarnation), htole64(s->peers),
	    htole64((s->unverified ? SAVED_UNVERIFIED : 0) | (s->forgetful ? SAVED_FORGETFUL : 0) |
		(s->halted ? SAVED_HALTED : 0) | (uint64_t)s->compat << 32),
	    htole64(s->flush.order), htole64(s->flush.due)};
	const struct slice text = topology_encode(s->topology);

	static_assert(sizeof(head) == SAVED_HEAD, "layout");
	memcpy(bytes, head, SAVED_HEAD);
	memcpy(bytes + SAVED_HEAD, text.ptr, text.len);
	return SAVED_HEAD + text.len;
}

bool
saved_decode(struct saved *s, struct slice bytes)
{
	uint64_t head[SAVED_HEAD / sizeof(uint64_t)];
	struct topology *t;

	*s = (struct saved){0};
	if (bytes.len < SAVED_HEAD)
		return false;
	memcpy(head, bytes.ptr, SAVED_HEAD);
	slice_advance(&bytes, SAVED_HEAD);
	if (le64toh(head[4]) > STORE_SEQNO_MAX || topology_decode(&t, bytes) != TOPOLOGY_OK)
		return false;
	*s = (struct saved){le64toh(head[0]), le64toh(head[1]), le64toh(head[2]),
	    le64toh(head[3]) & SAVED_UNVERIFIED, le64toh(head[3]) & SAVED_FORGETFUL,
	    {le64toh(head[4]), le64toh(head[5])}, t, (uint32_t)(le64toh(head[3]) >> 32),
	    le64toh(head[3]) & SAVED_HALTED};
	return true;
}

/* ---------------------------------------------------------------- a delayed flush */

struct saved_flush
saved_pending_flush(struct cluster *cl)
{
	uint64_t left;
	const uint64_t order = flush_plan_last(&cl->flush, monotonic_ms(), &left);

	return left > 0 ? (struct saved_flush){order, realtime_ms() + left}
			: (struct saved_flush){0};
}

/* A flush that is due is not scheduled: the peers may have carried it out, and a second one would
 * remove later writes. The flush mark reaches the peers like any other. It covers a node that
 * stopped before the command, and is no higher than that of a flush that missed this node. */
void
saved_resume_flush(struct cluster *cl, const struct saved *s, bool eligible)
{
	struct store *st = cl->server->store;
	const struct saved_flush *flush = &s->flush;
	const uint64_t now = realtime_ms();

	if (flush->order == 0 || cl->server->settings->durable)
		return;
	/* The note is a tick late. Repeating a complete flush would remove the writes since. */
	if (cl->server->journal != NULL &&
	    journal_loaded(cl->server->journal)->flush_done == flush->order) {
		(void)flush_plan_learn(&cl->flush, flush->order, monotonic_ms(), 0);
		return;
	}
	if (flush->due > now) {
		(void)flush_plan_learn(&cl->flush, flush->order, monotonic_ms(),
		    flush->due - now < FLUSH_DELAY_MAX ? flush->due - now : FLUSH_DELAY_MAX);
		return;
	}
	if (eligible && flush->order < STORE_SEQNO_MAX - FLUSH_UNASKED_VERSIONS)
		store_seqno_raise(st, flush->order + FLUSH_UNASKED_VERSIONS);
	store_flush_seqno(st, store_seqno(st), STORE_FROM_DISK);
}

/* ---------------------------------------------------------------- stale items */

static bool
is_stale(void *cluster, const struct store_key *key, const struct store_view *view)
{
	const struct cluster *cl = cluster;

	return stale_ownership_covers(cl->stale,
	    topology_point(cl->topology, slice_of(key->data, key->len)), store_view_seqno(view));
}

static bool
evict(void *cluster, const struct store_key *key)
{
	(void)store_unlink_older(((struct cluster *)cluster)->server->store, key, STORE_SEQNO_MAX,
	    STORE_EVENT_EVICT, STORE_FROM_SELF);
	return true;
}

void
saved_purge(struct cluster *cl, bool discards)
{
	const struct item_scan_ops ops = {.visit = discards ? NULL : is_stale, .take = evict};

	if (discards || cl->stale != NULL)
		(void)item_scan_all(cl->server->store, &ops, cl);
}

/* ---------------------------------------------------------------- the voter's file */

/* Memory files lie in places like /dev/shm, where anybody may have prepared the name. */
static DIR *
open_directory(const char *path)
{
	int fd = open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	struct stat info;
	DIR *dir = NULL;

	if (fd < 0)
		return NULL;
	errno = EPERM;
	if (fstat(fd, &info) == 0 && info.st_uid == geteuid())
		dir = fdopendir(fd);
	if (dir == NULL)
		(void)close(fd);
	return dir;
}

/* The voting state belongs to the memory file. It is out of date if that file is new, or was last
 * used by a release that keeps no state beside it. */
static void
drop_outdated_state(DIR *dir, const char *memory_file)
{
	const struct dirent *entry;

	if (access(memory_file, F_OK) == 0 && store_saved_format(memory_file) != STORE_FORMAT_PLAIN)
		return;
	while ((entry = readdir(dir)) != NULL)
		if (entry->d_name[0] != '.')
			(void)unlinkat(dirfd(dir), entry->d_name, 0);
}

const char *
saved_state_dir(const struct settings *settings, char *buffer, size_t size)
{
	DIR *dir = NULL;
	int len;

	if (settings->state_dir == NULL && settings->data_dir != NULL)
		return settings->data_dir;
	if (settings->state_dir != NULL || settings->memory_file == NULL ||
	    settings->failover == FAILOVER_OFF)
		return settings->state_dir;
	len = snprintf(buffer, size, "%s.state", settings->memory_file);
	errno = ENAMETOOLONG;
	if (len > 0 && (size_t)len < size && (mkdir(buffer, 0700) == 0 || errno == EEXIST))
		dir = open_directory(buffer);
	if (dir == NULL) {
		log_warn(
		    "cannot use the directory %s.state: %s; set --state-dir to keep the voting state",
		    settings->memory_file, strerror(errno));
		return NULL;
	}
	drop_outdated_state(dir, settings->memory_file);
	(void)closedir(dir);
	return buffer;
}
