/* cluster/agreement/note.c: see note.h. */
#include "cluster/agreement/note.h"

#include <endian.h>

#include "base/buffer.h"

uint64_t
node_note_identity(struct slice bytes)
{
	uint32_t high, low;

	if (bytes.len < NOTE_HEAD + POSITIONS_HEAD)
		return 0;
	memcpy(&high, bytes.ptr + NOTE_IDENTITY_HIGH_AT, sizeof(high));
	memcpy(&low, bytes.ptr + NOTE_IDENTITY_LOW_AT, sizeof(low));
	return low != 0 ? (uint64_t)le32toh(high) << 32 | le32toh(low) : 0;
}

bool
node_note_decode(struct node_note *note, struct slice bytes)
{
	uint64_t head, process, saved[SAVED_HEAD / sizeof(uint64_t)];

	note->identity = node_note_identity(bytes);
	if (!slice_take_u64(&bytes, &head) || (uint32_t)head != NOTE_FORMAT)
		return false;
	if (!slice_take_u64(&bytes, &process) || !positions_decode(&note->positions, &bytes) ||
	    bytes.len < SAVED_HEAD)
		return false;
	memcpy(saved, bytes.ptr, SAVED_HEAD);
	note->flags = (uint32_t)(head >> 32);
	note->node = le64toh(saved[0]);
	note->is_unverified = le64toh(saved[3]) & SAVED_UNVERIFIED;
	note->topology = slice_of(bytes.ptr + SAVED_HEAD, bytes.len - SAVED_HEAD);
	return true;
}
