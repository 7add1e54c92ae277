/* server/region/values/parcel.h: the item of a key and its history, as they were at one moment.
 *
 * A parcel pins a large string, and copies any other item. One worker uses it. Zeroed, it is empty.
 */
#ifndef SERVER_REGION_VALUES_PARCEL_H
#define SERVER_REGION_VALUES_PARCEL_H

#include "server/region/values/body.h"
#include "server/region/values/impl.h"

struct key_share;

enum parcel_content {
	PARCEL_EMPTY, /* the key has no item, or one that stays local */
	PARCEL_ITEM,
	PARCEL_UNSHAREABLE, /* a stream, or too large a structure */
	PARCEL_NO_MEMORY,
	PARCEL_AWAITED, /* flash may still deliver the value */
};

struct parcel {
	enum parcel_content content;
	struct key_history history;
	struct body body; /* OFFSET counts the bytes that are written */
	uint64_t effort;  /* of parcel_pack, as in struct structure */

	/* The caller sets these after parcel_pack. */
	enum region_kind kind;
	struct region_stamp stamp;
	uint64_t logged; /* REGION_NEVER for a copy */

	/* parcel.c's own, but for reading HASH and BYTES. */
	uint64_t hash;
	struct buffer bytes;
	struct store_pin *pin;
	struct slice piece;
	uint32_t cursor;
	uint8_t name_len;
	char name[STORE_KEY_MAX];
};

/* Whether the value of KEY is being read from flash. False while the disk stalls. */
bool parcel_awaits_value(struct worker *w, uint64_t hash);

/* Fills the empty P from KEY of the pool in SLOT. With SHARE, an item that share_ops.has refuses is left out. */
void parcel_pack(struct parcel *p, struct worker *w, unsigned slot, const struct store_key *key,
    const struct key_share *share);

/* Appends the next record of P's item to TO. After the last one, P is empty. */
void parcel_write(struct parcel *p, struct worker *w, struct buffer *to);

/* The first function keeps the memory of small items for the next one. */
void parcel_empty(struct parcel *p, struct worker *w);
void parcel_fini(struct parcel *p, struct worker *w);

#endif
