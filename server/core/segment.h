/* server/core/segment.h: the segments of an output queue. For outq*.c alone. */
#ifndef SERVER_CORE_SEGMENT_H
#define SERVER_CORE_SEGMENT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "server/core/outq.h"

enum segment_kind {
	SEGMENT_BYTES,
	SEGMENT_PIN,
	SEGMENT_SLOT,
};

struct segment {
	struct segment *next;
	enum segment_kind kind : 8;
	bool ends_group : 1; /* the last part of its reply */
	bool counted : 1;    /* BLOCK counts in the source's slot_memory */
	bool discards : 1;   /* slot: ignores what it is filled with */
	bool delays : 1;     /* slot: few bytes before it are not sent */
	bool blocked : 1;    /* slot: see outq.h */
	uint32_t cursor;     /* pin: where the piece behind PTR begins */
	const char *ptr;     /* LEN bytes that are to be sent next */
	size_t len;
	size_t left; /* bytes in all, LEN included; slot: its weight */
	char *block; /* memory that goes with the segment, or NULL */
	size_t block_capacity;
	union {
		struct store_pin *pin;
		struct segment *more; /* slot: pieces behind the first, up to MORE_LAST */
	};
	struct segment *more_last;
	char few[8]; /* slot: a reply as short as that to a set needs no block */
};

/* Returns a segment of KIND that is in no queue and has no memory; NULL where memory is out. */
struct segment *segment_new(struct outq_source *src, enum segment_kind kind);

/* Frees SEG, which is in no queue any more, with its pin, its pieces and its block. */
void segment_free(struct segment *seg, struct outq_source *src);

/* Appends SEG to Q. What the open block has to send is a segment already. */
void segment_append(struct outq *q, struct segment *seg);

/* Makes a segment of what the open block has to send. With WHOLE the block goes with it, even where that segment is
 * empty, because earlier ones may lie in the same block. False where memory is out: Q is broken then. */
bool segment_from_open(struct outq *q, struct outq_source *src, bool whole);

/* Frees the block of PIECE, which a slot was filled with. */
void segment_free_piece(struct segment *piece, struct outq_source *src);

#endif
