/* server/journal/peek.c: see peek.h. */
#include "server/journal/peek.h"

#include <dirent.h>
#include <errno.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

#include "base/buffer.h"
#include "server/journal/impl.h"
#include "server/journal/reader.h"

/* Every segment of a node gets a note, but the newest may end before it. */
#define SEGMENTS_WITH_KEYS 3u

/* Returns whether S has a key. */
static bool
peek_segment(struct reader *reader, const struct segment *s, struct buffer *note)
{
	struct logfile_block block;
	struct logfile_record record;
	uint32_t offset = 0;
	bool has_keys = false;

	reader_open(reader, s->number, s->limit);
	while (reader_next(reader, &offset, &block) ||
	    (reader_seek(reader, &offset) && reader_next(reader, &offset, &block)))
		while (logfile_record_decode(&record, &block.payload) == LOGFILE_OK) {
			has_keys |= record.key.len > 0;
			if (record.kind != LOGFILE_NOTE)
				continue;
			note->len = 0;
			buffer_append(note, record.value);
		}
	reader_close(reader);
	return has_keys;
}

bool
journal_peek(const struct journal *j, struct buffer *note, bool *has_keys)
{
	struct reader reader;
	const bool good = reader_init(&reader, j->disk, j->id);
	unsigned with_keys = 0;
	size_t i = j->syncer.count;

	ASSERT(j->store == NULL && note->len == 0);
	while (good && i-- > 0 && note->len == 0 && with_keys < SEGMENTS_WITH_KEYS)
		if (!j->syncer.segments[i].unused)
			with_keys += peek_segment(&reader, &j->syncer.segments[i], note);
	reader_fini(&reader);
	*has_keys = with_keys > 0;
	return good && !note->failed;
}

enum journal_presence
journal_look_for(const char *directory)
{
	DIR *list = opendir(directory);
	const struct dirent *entry;
	bool found = false;

	if (list == NULL)
		return errno == ENOENT ? JOURNAL_ABSENT : JOURNAL_UNREADABLE;
	while (!found && (entry = readdir(list)) != NULL)
		found = slice_has_prefix(slice_of_string(entry->d_name), "journal-");
	(void)closedir(list);
	return found ? JOURNAL_FOUND : JOURNAL_ABSENT;
}

bool
journal_owns_file(const char *name)
{
	return fnmatch("journal-[0-9]*[0-9].log", name, 0) == 0 || strcmp(name, MARKER_NAME) == 0 ||
	    strcmp(name, MANIFEST_NAME) == 0;
}

bool
journal_is_marked_durable(const char *directory)
{
	char path[PATH_MAX];

	(void)snprintf(path, sizeof(path), "%s/" MARKER_NAME, directory);
	return access(path, F_OK) == 0;
}
