/* server/journal/marker.c: the file that marks a directory as durable.
 *
 * It also records how far the log is synced, because the log cannot show that its own end is missing.
 * That place is written after each sync, so any version of the file is a lower bound, and the file
 * needs a sync only now and then. An empty or torn file promises nothing.
 *
 * Overwriting the file needs no space, so on a full disk it can record that the store is empty. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>
#include <xxhash.h>

#include "server/journal/impl.h"
#include "server/journal/peek.h"

/* Little endian. */
struct marker_bytes {
	uint64_t id, place, empty_before, check;
};
_Static_assert(sizeof(struct marker_bytes) == 32, "files have this layout");

static uint64_t
check_of(const struct marker_bytes *m)
{
	return htole64(XXH3_64bits(m, offsetof(struct marker_bytes, check)));
}

static void
marker_decode(struct marker *marker, struct slice bytes)
{
	struct marker_bytes m;

	if (bytes.len < sizeof(m))
		return;
	memcpy(&m, bytes.ptr, sizeof(m));
	if (m.check == check_of(&m)) {
		marker->id = le64toh(m.id);
		marker->place = le64toh(m.place);
		marker->empty_before = le64toh(m.empty_before);
	}
}

void
marker_peek(struct marker *marker, int at, const char *path)
{
	const int fd = openat(at, path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
	char bytes[sizeof(struct marker_bytes)];
	ssize_t n;

	if (fd < 0)
		return;
	if ((n = journal_disk_read(NULL, fd, bytes, sizeof(bytes), 0)) > 0)
		marker_decode(marker, slice_of(bytes, (size_t)n));
	(void)close(fd);
}

bool
marker_read(struct journal *j, char error[JOURNAL_ERROR_MAX])
{
	struct marker_bytes m = {0};
	const ssize_t n = j->disk->read_marker != NULL
	    ? j->disk->read_marker(j->disk, (char *)&m, sizeof(m))
	    : -ENOENT;

	if (n == -ENOENT)
		return true;
	if (n < 0) {
		(void)snprintf(error, JOURNAL_ERROR_MAX, "cannot use %.300s/" MARKER_NAME ": %s",
		    j->options.directory, strerror((int)-n));
		return false;
	}
	if (!j->options.durable && !j->options.ends_durable) {
		(void)snprintf(error, JOURNAL_ERROR_MAX, JOURNAL_WAS_DURABLE, j->options.directory);
		return false;
	}
	j->marker.exists = true;
	marker_decode(&j->marker, slice_of((const char *)&m, sizeof(m)));
	return true;
}

bool
marker_is_ahead(const struct journal *j, uint64_t end)
{
	return j->marker.place > (j->marker.id == j->id ? end : 0);
}

int
marker_follow_options(struct journal *j)
{
	if (j->disk->read_marker == NULL || j->marker.exists == j->options.durable)
		return 0;
	j->marker.exists = j->options.durable;
	return j->disk->set_marker(j->disk, j->options.durable);
}

static bool
write_place(struct journal *j, uint64_t place, bool syncs)
{
	struct marker_bytes m = {
	    htole64(j->id), htole64(place), htole64(j->marker.empty_before), 0};

	m.check = check_of(&m);
	j->marker.place = place;
	return j->disk->write_marker(j->disk, slice_of((const char *)&m, sizeof(m)), syncs) == 0;
}

void
marker_advance(struct journal *j, uint64_t place)
{
	if (j->marker.exists)
		(void)write_place(j, place,
		    j->settling || place_segment(place) != place_segment(j->marker.place));
}

/* The failure keeps journal_synced where it is, until a snapshot in a later segment. */
bool
marker_declare_empty(struct journal *j, uint64_t position)
{
	uint32_t synced;

	if (!j->marker.exists)
		return true;
	if (journal_synced(j) > position)
		return false;
	journal_fail(j, "write", ENOSPC);
	lock_take(&j->lock);
	synced = place_segment(j->synced.place);
	lock_release(&j->lock);
	j->marker.empty_before = synced + 1;
	return write_place(j, j->marker.place, true);
}
