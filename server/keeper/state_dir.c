/* server/keeper/state_dir.c: see state_dir.h. Helpers return 0 or an errno. */
#include "server/keeper/state_dir.h"

#include <dirent.h>
#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/replace_file.h"

#define OVERWRITE (O_WRONLY | O_CREAT | O_TRUNC)

static int
name_file(const struct state_dir *d, const char *kind, char path[PATH_MAX])
{
	int len = snprintf(path, PATH_MAX, "%s/%s-%016" PRIx64, d->path, kind, d->node);

	return len > 0 && len < PATH_MAX ? 0 : ENAMETOOLONG;
}

/* *SIZE is the room in BYTES, and then the length that was read. */
static int
read_file(const struct state_dir *d, const char *kind, char *bytes, size_t *size)
{
	char path[PATH_MAX];
	int fd, error = name_file(d, kind, path);
	size_t have = 0;
	ssize_t n;

	if (error != 0)
		return error;
	if ((fd = open(path, O_RDONLY | O_CLOEXEC)) < 0)
		return errno;
	while ((n = read(fd, bytes + have, *size - have)) > 0)
		have += (size_t)n;
	error = n < 0 ? errno : 0;
	(void)close(fd);
	*size = have;
	return error;
}

int
state_dir_probe(void *arg)
{
	char path[PATH_MAX];
	int error = name_file(arg, "probe", path);

	if (error != 0)
		return error;
	error = write_small_file(path, OVERWRITE, SLICE_LITERAL("\n"), false);
	(void)unlink(path);
	return error;
}

int
state_dir_read(void *arg)
{
	struct state_dir *d = arg;
	uint64_t peers = 0;
	size_t size = sizeof(peers);

	if (read_file(d, "peers", (char *)&peers, &size) == 0 && size == sizeof(peers))
		d->saved_peers = le64toh(peers);
	d->size = sizeof(d->bytes);
	d->read_error = read_file(d, "voter", d->bytes, &d->size);
	return state_dir_probe(d);
}

/* If a crash truncates this file, the next start keeps the voter's file. */
static int
store_peers(struct state_dir *d)
{
	const uint64_t peers = htole64(d->peers);
	char path[PATH_MAX];
	int error = name_file(d, "peers", path);

	if (error == 0)
		error = write_small_file(
		    path, OVERWRITE, slice_of((const char *)&peers, sizeof(peers)), true);
	if (error == 0)
		d->saved_peers = d->peers;
	return error;
}

static int
store_file(const struct state_dir *d, const char *kind)
{
	char path[PATH_MAX];
	const int error = name_file(d, kind, path);

	if (error != 0)
		return error;
	return replace_file_with(path, O_TRUNC, slice_of(d->bytes, d->size));
}

int
state_dir_store(void *arg)
{
	struct state_dir *d = arg;
	const int error = store_file(d, "voter");

	return error == 0 && d->peers != d->saved_peers ? store_peers(d) : error;
}

int
state_dir_store_members(void *arg)
{
	return store_file(arg, "members");
}

/* Reads the file NAME into D if it is of KIND, and sets d->node. */
static bool
read_named(struct state_dir *d, const char *name, const char *kind)
{
	const size_t len = strlen(kind);
	char *end;

	if (strncmp(name, kind, len) != 0 || name[len] != '-')
		return false;
	d->node = strtoull(name + len + 1, &end, 16);
	d->size = sizeof(d->bytes);
	return *end == '\0' && read_file(d, kind, d->bytes, &d->size) == 0;
}

static void
visit_file(struct state_dir *d, const char *name, state_dir_visitor *visit, void *context)
{
	struct topology *t;
	struct vote vote;

	if (read_named(d, name, "members") &&
	    topology_decode(&t, slice_of(d->bytes, d->size)) == TOPOLOGY_OK) {
		visit(context, d->node, t, 0);
		topology_free(&t);
	} else if (read_named(d, name, "voter") &&
	    vote_file_decode(&vote, slice_of(d->bytes, d->size))) {
		struct map *map = (struct map *)(uintptr_t)vote.map;
		struct map *proposal = (struct map *)(uintptr_t)vote.proposal;

		if (map != NULL)
			visit(context, d->node, map->topology, map->history);
		map_free(&map);
		map_free(&proposal);
	}
}

void
state_dir_visit(const char *path, state_dir_visitor *visit, void *context)
{
	struct state_dir *d = calloc(1, sizeof(*d));
	DIR *dir = d != NULL ? opendir(path) : NULL;

	if (dir != NULL) {
		d->path = path;
		for (const struct dirent *entry; (entry = readdir(dir)) != NULL;)
			visit_file(d, entry->d_name, visit, context);
		(void)closedir(dir);
	}
	free(d);
}
