/* server/replicate/record.h: one change of one key, as bytes of a DATA frame.
 *
 *	 0        4    5    6    7    8        16       24       32       40      44      48      52   56
 *	 +--------+----+----+----+----+--------+--------+--------+--------+-------+-------+-------+----+-----+-------+
 *	 | length |kind| nk |mark|warm| seqno  | stamp  |version | expiry | flags | size  |offset |sent| key | value |
 *	 +--------+----+----+----+----+--------+--------+--------+--------+-------+-------+-------+----+-----+-------+
 *
 * Little endian. LENGTH is of the whole record, NK of the key, SIZE of the whole value. A
 * value that is longer than a frame comes in pieces: records in a row that differ in
 * OFFSET and VALUE alone. Bit 4 of MARK is IN_MS; release 0.2.0 refuses such a record.
 * Without IN_MS, SENT of an item with STORE_WON is the winner's token (wins.h), which 0.2.0 ignores.
 *
 * The VALUE of a structure's record is the tail of its key, followed by encoded entries or edits
 * (slab/structure.h). Its FLAGS have the type. The VALUE of a RECORD_PATCH is a patch
 * (slab/strings/string_edit.h).
 *
 * The VALUE of a RECORD_MOVE is the tail of its key, followed by the item's previous name. Its
 * OFFSET is the type, because a string needs its FLAGS.
 */
#ifndef SERVER_REPLICATE_RECORD_H
#define SERVER_REPLICATE_RECORD_H

#include <endian.h>
#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#include "items/record.h"

#define RECORD_HEAD 56u

/* In the FLAGS of a RECORD_EVICT. Release 0.2.0 sends 0 and ignores them. */
#define EVICTED_BY_REPLICA 1u
#define EVICTED_ORDERED    2u /* the item's changes go through an edit log */

/* In the FLAGS of a structure's record. */
#define RECORD_TYPE 0xffu
#define RECORD_TREE 0x100u
#define RECORD_LAST 0x200u /* the slice completes the tree */

enum record_kind {
	RECORD_SET = 1,
	RECORD_DELETE,
	RECORD_TOUCH,
	RECORD_EVICT,
	RECORD_PACKED, /* all entries of a packed structure */

	/* Only in edit logs. */
	RECORD_EDIT, /* edits that lead from the sequence number VERSION, or from nothing, to SEQNO */
	RECORD_SLICE,  /* entries of a tree, from the rank OFFSET on */
	RECORD_NOTICE, /* the item was replaced, and a job will send it */
	RECORD_PATCH,  /* as RECORD_EDIT, for a string of SIZE bytes; from FRAME_VERSION_0_4 on */
	RECORD_MOVE, /* renames the item with the sequence number VERSION; from FRAME_VERSION_0_5 on */
};

struct record {
	enum record_kind kind;
	uint8_t marks; /* STORE_STALE, STORE_WON, STORE_TAGGED */
	uint8_t
	    warmth; /* in a resync: see store_entry_warmth. Release 0.2.0 sends 0 and ignores it */
	uint8_t reserve; /* enum reserve_access; the top two bits of WARM */
	struct slice key;
	uint64_t seqno;   /* of the item; RECORD_DELETE: of the last item that is deleted */
	uint64_t stamp;   /* of two records with one SEQNO, the later one has the higher stamp */
	uint64_t version; /* what clients see, where a client chose it; 0 = SEQNO */
	int64_t expiry;   /* seconds of the sender's wall clock; 0 = never */
	bool in_ms;       /* EXPIRY is in milliseconds, and SENT is set; see wall_clock.h */
	uint32_t sent;    /* the low bits of that clock when the record was written */
	uint32_t flags;
	uint32_t size;   /* bytes of the whole value */
	uint32_t offset; /* where in the whole value VALUE begins */
	struct slice value;
};

/* Writes RECORD at TO but for the bytes of its value, which the caller writes at the address
 * returned: of VALUE only the length counts. TO has space for RECORD_HEAD bytes and the key. */
char *record_write(char *to, const struct record *record);

/* Takes the first record off FROM; its key and value point into FROM. False where there is none
 * that record_write would have written. */
bool record_read(struct slice *from, struct record *record);

/* The checks of record_read, for a record that has come in another form. */
bool record_is_valid(const struct record *record);

/* The record that record_write has written at BYTES, if it can be sent later as it is. Otherwise an
 * empty slice: its SENT has to be renewed. */
struct slice record_timeless_at(const char *bytes);

/* The kind of the record that record_write has written at BYTES. */
static inline enum record_kind
record_kind_at(const char *bytes)
{
	return (enum record_kind)bytes[4];
}

/* Its length and its key. */
static inline size_t
record_length_at(const char *bytes)
{
	uint32_t length;

	memcpy(&length, bytes, sizeof(length));
	return le32toh(length);
}

static inline struct slice
record_key_at(const char *bytes)
{
	return slice_of(bytes + RECORD_HEAD, (uint8_t)bytes[5]);
}

/* The previous name in a RECORD_MOVE. */
static inline struct slice
record_source(const struct record *move)
{
	const size_t tail = key_name_tail_len(move->key);

	return slice_of(move->value.ptr + tail, move->value.len - tail);
}

/* Sets the kind, type, base, rank, tail and value of ITEM from a structure's RECORD. */
static inline void
record_decode_structure(const struct record *record, struct item_record *item)
{
	item->kind = record->kind == RECORD_PACKED ? ITEM_PACKED
	    : record->kind == RECORD_EDIT          ? ITEM_EDITS
						   : ITEM_SLICE;
	item->type = record->flags & RECORD_TYPE;
	item->base = item->kind == ITEM_EDITS ? record->version : 0;
	item->rank = record->offset;
	item_record_split(item, record->key, record->value);
}

#endif
