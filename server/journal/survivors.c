/* server/journal/survivors.c: see survivors.h. */
#include "server/journal/survivors.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/assert.h"

#define RING_BYTES ((uint64_t)16 << 20)
#define BUCKETS    16384u

/* An entry is the position of the previous entry of its bucket, and an encoded record. It does not
 * wrap. Positions only grow, and begin so high that 0 counts as overwritten. */
struct survivors_ring {
	uint64_t end;
	uint64_t latest[BUCKETS];
	char bytes[RING_BYTES];
};

void
survivors_watch(struct survivors *s, uint64_t backlog)
{
	if (s->ring == NULL) {
		if ((s->ring = calloc(1, sizeof(*s->ring))) == NULL)
			return;
		s->ring->end = 2 * RING_BYTES;
	}
	s->to_watch = backlog + RING_BYTES;
}

void
survivors_fini(struct survivors *s)
{
	free(s->ring);
	*s = (struct survivors){0};
}

/* Strings in parts and trees in slices would disturb those that the load is joining. */
static bool
can_be_repeated(const struct logfile_record *record)
{
	if (record->kind == LOGFILE_PUT)
		return !record->in_parts;
	return record->kind == LOGFILE_EDITS || survivors_is_edit(record);
}

void
survivors_add(struct survivors *s, uint64_t hash, const struct logfile_record *record)
{
	struct survivors_ring *ring = s->ring;
	uint64_t *latest = &ring->latest[hash % BUCKETS];
	const size_t size = logfile_record_size(record);
	const uint64_t room = RING_BYTES - ring->end % RING_BYTES;
	char *to;

	ASSERT(s->to_watch > 0 && size <= LOGFILE_PAYLOAD_MAX);
	s->to_watch -= MIN(s->to_watch, size);
	if (!can_be_repeated(record))
		return;
	if (sizeof(*latest) + size > room)
		ring->end += room;
	to = mempcpy(ring->bytes + ring->end % RING_BYTES, latest, sizeof(*latest));
	(void)logfile_record_encode(to, record);
	*latest = ring->end;
	ring->end += sizeof(*latest) + size;
}

bool
survivors_find_base(const struct survivors *s, uint64_t hash, const struct logfile_record *edit,
    struct buffer *chain)
{
	const struct survivors_ring *ring = s->ring;
	uint64_t at = ring->latest[hash % BUCKETS], wanted = edit->version;

	while (ring->end - at <= RING_BYTES) {
		struct slice bytes = slice_of(ring->bytes, RING_BYTES);
		struct logfile_record record;

		slice_advance(&bytes, at % RING_BYTES);
		memcpy(&at, bytes.ptr, sizeof(at));
		slice_advance(&bytes, sizeof(at));
		if (logfile_record_decode(&record, &bytes) != LOGFILE_OK)
			return false;
		if (record.seqno != wanted || !slice_equal(record.key, edit->key))
			continue;
		buffer_append(chain, slice_of((const char *)&record, sizeof(record)));
		if (record.offset != 0)
			continue;
		if (!survivors_is_edit(&record))
			return !chain->failed;
		wanted = record.version;
	}
	return false;
}
