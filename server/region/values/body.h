/* server/region/values/body.h: the body of a record with an item or an expiry. doc/dev/formats.md has the format.
 *
 *	 +--------+--------+---------+----------+-----------------+-----------+-------+
 *	 | type 1 | bits 1 | flags 4 | expiry 8 | size 4 offset 4 | changed 8 | bytes |
 *	 +--------+--------+---------+----------+-----------------+-----------+-------+
 *	                                          with BODY_PART    in a copy
 */
#ifndef SERVER_REGION_VALUES_BODY_H
#define SERVER_REGION_VALUES_BODY_H

#include "server/core/clock.h"
#include "server/region/record.h"
#include "slab/store.h"

#define BODY_BYTES_MAX     ((size_t)64 << 10) /* that a source puts into one record */
#define BODY_STRUCTURE_MAX ((size_t)2 << 20)  /* the SIZE of a structure */

enum {
	BODY_TAGGED = 1u,  /* STORE_TAGGED */
	BODY_SECONDS = 2u, /* a memcached client has set the expiry */
	BODY_PART = 4u,
	BODY_LIMIT = 8u, /* of a touch: EXPIRY is the longest TTL that the item may have */
	BODY_BITS = 16u
};

struct body {
	uint8_t type, bits;
	uint32_t flags;        /* the client's */
	uint32_t size, offset; /* BYTES begin at OFFSET of an item that has SIZE bytes */
	uint64_t expiry;       /* Unix time in milliseconds; 0 = never */
	uint64_t changed;      /* of a copy: the source's item has not changed after this time */
	struct slice bytes;    /* the tail of a long key, and then the string or the members */
};

/* Appends RECORD with BODY to TO, but for the bytes, which the caller writes at the result. NULL if TO has failed. */
char *body_begin(struct buffer *to, struct region_record record, const struct body *body);

/* BODY points into RECORD. False if no source writes that. */
bool body_read(const struct region_record *record, struct body *body);

/* These two convert between the store's clock and the expiry of BODY. */
void body_set_expiry(struct body *body, const struct clock *clock, const struct store_view *view);
struct store_head body_head(const struct body *body, const struct clock *clock);

#endif
