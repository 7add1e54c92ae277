/* cluster/logfile.h: the bytes of journal segments and backups. doc/dev/formats.md is the specification.
 *
 * A file is a head and then blocks. A block holds whole records and has a checksum. Records also
 * work without a block. All numbers are little endian. Nothing here does I/O or allocates, and the
 * decoders accept any bytes.
 */
#ifndef CLUSTER_LOGFILE_H
#define CLUSTER_LOGFILE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/slice.h"

#define LOGFILE_VERSION     4u
#define LOGFILE_VERSION_LOW 3u /* of a file without high databases, which release 0.4.0 reads */

enum logfile_result {
	LOGFILE_OK,
	LOGFILE_MORE,    /* the bytes end too early */
	LOGFILE_BAD,     /* damaged */
	LOGFILE_FOREIGN, /* heads only: not a file of this format */
	LOGFILE_NEWER,   /* heads only: a later release wrote it */
};

/* ---------------------------------------------------------------- the head of a file
 *
 *	 0     8       10       12      13    14 16 24       32       40    48    56      64   68   72    80
 *	 +-----+-------+--------+-------+-----+--+--+--------+--------+-----+-----+-------+----+----+-----+
 *	 |magic|version|~version|purpose|flags|0 |id|position|previous|items|bytes|ceiling|time|wall|check|
 *	 +-----+-------+--------+-------+-----+--+--+--------+--------+-----+-----+-------+----+----+-----+
 *
 * The first 12 bytes keep their meaning in all versions. */

#define LOGFILE_HEAD 80u

enum logfile_purpose { LOGFILE_JOURNAL = 1, LOGFILE_BACKUP };

enum {
	LOGFILE_AFTER_GAP = 1, /* changes are missing between PREVIOUS and this segment */
	LOGFILE_KNOWS_STUBS =
	    2, /* its writer has loaded each LOGFILE_STUB, or logged its removal */
	LOGFILE_IN_MANIFEST = 4, /* the directory's manifest had this segment before its head */
};

struct logfile_head {
	uint16_t version;           /* set by the decoder, also with LOGFILE_NEWER */
	bool allows_high_databases; /* decides the version */
	uint8_t purpose, flags;
	uint64_t id;           /* random; seeds the checksums of the blocks */
	uint64_t items, bytes; /* an estimate of the data */
	uint32_t wall;         /* Unix time of creation */

	/* For journals; 0 in a backup. */
	uint64_t position; /* of this head */
	uint64_t previous; /* the position from which this segment continues; 0 = none */
	uint64_t ceiling;  /* as in a block */
	uint32_t time;
};

void logfile_head_encode(char to[LOGFILE_HEAD], const struct logfile_head *head);
enum logfile_result logfile_head_decode(struct logfile_head *head, struct slice bytes);

/* ---------------------------------------------------------------- blocks
 *
 *	 0     4      8        16     24      32      40   44   48       52   56    57    58    60    64    72
 *	 +-----+------+--------+------+-------+-------+----+----+--------+----+-----+-----+-----+-----+-----+-------+
 *	 |magic|length|position|synced|ceiling|flushed|time|wall|flush_at|base|flags|codec|phase|check|check|records|
 *	 +-----+------+--------+------+-------+-------+----+----+--------+----+-----+-----+-----+-----+-----+-------+
 *
 * The first check covers the head and the second the records too. Both depend on the file's id, and
 * POSITION is in the head, so a block is valid in one place only. CODEC is 0: no compression. */

#define LOGFILE_BLOCK_HEAD  72u
#define LOGFILE_PAYLOAD_MAX (1u << 20)
#define LOGFILE_BLOCK_MAX   (LOGFILE_BLOCK_HEAD + LOGFILE_PAYLOAD_MAX)
#define LOGFILE_MAGIC       "RINGLOG\n"
#define LOGFILE_BLOCK_MAGIC "RCbk"
#define LOGFILE_PHASE_ZERO  4000

enum {
	LOGFILE_SEALED = 1,  /* the last block of a segment, whose successor exists */
	LOGFILE_CLEAN = 2,   /* the last block before an orderly stop */
	LOGFILE_PARTIAL = 4, /* the log lacks items that the store had */
	LOGFILE_GROUPED = 8, /* a record of this block has a group */
	LOGFILE_PROVISIONAL =
	    16, /* its records count only if its run has a later block without this */
};

struct logfile_block {
	uint64_t position; /* in a backup, the offset in the file */
	struct slice payload;
	uint32_t wall; /* Unix time */

	/* For journals; 0 in a backup. */
	uint64_t synced;  /* everything before this position was on the disk */
	uint64_t ceiling; /* no higher sequence number is in use */
	uint64_t flushed; /* items up to this sequence number are dead */
	uint32_t time;    /* the log's clock: like WALL, but it never steps */
	uint16_t
	    phase; /* second TIME began PHASE - LOGFILE_PHASE_ZERO ms after WALL; 0 = unknown */
	uint32_t flush_at; /* when a delayed flush is due, on the log's clock; 0 = none */
	uint32_t base;     /* the first segment that a complete replay needs */
	uint8_t flags;
};

/* Writes the head for BLOCK, whose payload may be anywhere in memory. */
void logfile_block_seal(
    char to[LOGFILE_BLOCK_HEAD], const struct logfile_block *block, uint64_t id);

/* Checks the block at the front of BYTES, which must belong at POSITION of the file with ID. With
 * LOGFILE_OK, *USED is its size and the payload points into BYTES. With LOGFILE_MORE, the caller
 * needs *USED bytes in all, at most LOGFILE_BLOCK_MAX. */
enum logfile_result logfile_block_decode(
    struct logfile_block *block, struct slice bytes, uint64_t id, uint64_t position, size_t *used);

/* ---------------------------------------------------------------- records
 *
 *	 0      4    5    6    7     8     16     20    24
 *	 +------+----+----+----+-----+-----+------+-----+- - - - -+- - - - - - -+- - +- - -+---+-----+-------+
 *	 |length|kind|type|nkey|marks|seqno|expiry|flags| version | size, offset| ms |group|key|value|padding|
 *	 +------+----+----+----+-----+-----+------+-----+- - - - -+- - - - - - -+- - +- - -+---+-----+-------+
 *
 * LENGTH excludes the zeros that pad a record to a multiple of 4 bytes. Bits 4 and 5 of KIND are
 * the cause; bits 6 and 7 say that GROUP and MS are present. The upper two bits of MARKS are the
 * warmth; the two below them say whether the other optional fields are present.
 *
 * A value may come in parts: PIECEs in order and then a PUT, each with the same key, sequence number
 * and SIZE, and with the OFFSET of its bytes. The item exists only after the PUT, which may be empty. */

#define LOGFILE_RECORD_HEAD 24u
#define LOGFILE_KEY_MAX     250u
#define LOGFILE_VALUE_MAX   (1u << 30)
#define LOGFILE_SEQNO_MAX   ((UINT64_C(1) << 61) - 1)
#define LOGFILE_WARMTH_MAX  3u

enum logfile_kind {
	/* With a key. */
	LOGFILE_PUT = 1,
	LOGFILE_PIECE,
	LOGFILE_REMOVE,
	LOGFILE_DEFERRED, /* a REMOVE for a large value, which follows in parts */
	LOGFILE_TOUCH,    /* the item with SEQNO has a new EXPIRY */

	/* Without a key. */
	LOGFILE_FLUSH, /* its place in the order; block heads carry the effect */
	LOGFILE_NOTE,  /* VALUE is the state of the cluster */
	LOGFILE_END,   /* ends a backup; VALUE has its counts */

	/* Up to SEQNO, the items are dead whose key is in the database FLAGS and begins with VALUE. */
	LOGFILE_FLUSH_MARK,
	LOGFILE_FLUSH_MARK_DROP, /* the same, and no such item follows in the log */

	/* With a key, for structures. The first two may be in parts, which all have that kind. */
	LOGFILE_EDITS,   /* of the item whose sequence number is VERSION; 0 = of an empty one */
	LOGFILE_ENTRIES, /* from the rank FLAGS on, of a tree that has VERSION entries */
	LOGFILE_LEAD,    /* in a backup: bytes that precede the value of the next record */

	LOGFILE_COMMIT, /* without a key: the records of GROUP count */
};

enum logfile_cause {
	LOGFILE_BY_CLIENT,
	LOGFILE_BY_PEER,
	LOGFILE_BY_SNAPSHOT,
	LOGFILE_BY_EVICTION, /* or another decision of this node */
};

/* The same bits as the store's marks. */
enum { LOGFILE_STALE = 1, LOGFILE_WON = 2, LOGFILE_TAGGED = 4, LOGFILE_COPY = 8 };

/* The numbers of enum store_type. */
#define LOGFILE_STRING 0u
#define LOGFILE_TYPES  7u

/* The type of an item of a backup that is no key, but the payload of FUNCTION DUMP. */
#define LOGFILE_FUNCTIONS 255u

/* The type of a string in a journal whose value is on flash: see server/journal/stubs.c. */
#define LOGFILE_STUB 7u

struct logfile_record {
	uint8_t kind, cause, type, marks;
	uint8_t warmth; /* hits, up to LOGFILE_WARMTH_MAX */
	bool in_parts;
	uint32_t expiry; /* seconds on the log's clock, which is Unix time in a backup; 0 = never */
	uint16_t ms;     /* milliseconds added to the expiry, up to 1000 */
	uint32_t flags;
	uint32_t size, offset; /* with IN_PARTS; else the decoder sets VALUE.len and 0 */
	uint32_t group;        /* in a journal; 0 = none */
	uint64_t seqno;
	uint64_t version; /* the CAS token, if a client chose it; 0 = SEQNO */
	struct slice key, value;
};

static inline size_t
logfile_padded(size_t length)
{
	return (length + 3) & ~(size_t)3;
}

static inline size_t
logfile_record_length(const struct logfile_record *r)
{
	return LOGFILE_RECORD_HEAD + (r->version != 0 ? 8u : 0u) + (r->in_parts ? 8u : 0u) +
	    (r->ms != 0 ? 2u : 0u) + (r->group != 0 ? 4u : 0u) + r->key.len + r->value.len;
}

/* The bytes that R takes with its padding. That must not exceed LOGFILE_PAYLOAD_MAX. */
static inline size_t
logfile_record_size(const struct logfile_record *r)
{
	return logfile_padded(logfile_record_length(r));
}

/* Writes R at TO, which has room for logfile_record_size, and returns the end. */
char *logfile_record_encode(char *to, const struct logfile_record *r);

/* The same without the length and the padding, for a caller that publishes the length last. */
void logfile_record_fill(char *to, const struct logfile_record *r);

/* The kind of the encoded record at P. */
static inline enum logfile_kind
logfile_record_kind(const char *p)
{
	return (enum logfile_kind)(p[4] & 15);
}

#define LOGFILE_KIND_GROUP 0x40u

static inline bool
logfile_record_has_group(const char *p)
{
	return (uint8_t)p[4] & LOGFILE_KIND_GROUP;
}

/* Turns the encoded record at P into a FLUSH of the same length, which a load ignores. */
static inline void
logfile_record_void(char *p)
{
	p[4] = LOGFILE_FLUSH;
	p[5] = p[6] = p[7] = 0;
}

/* Takes the record at the front off *BYTES; its key and value point into them. Any result but
 * LOGFILE_OK leaves *BYTES unchanged. A record of an unknown type is valid. */
enum logfile_result logfile_record_decode(struct logfile_record *r, struct slice *bytes);

#endif
