/* server/resp/keys/gathered.h: commands whose keys depend on each other, such as RENAME.
 *
 * Their rows have TRAIT_GATHERED. The caller locks the keys, and reads them at their primaries into
 * resp_call.items. The row's function decides on these snapshots, without touching the store: it
 * replies, and marks the changes. A value to put may point into another item or into the arguments.
 * The caller applies the changes. So one function serves on one node, across nodes and inside MULTI.
 *
 * A single key is not locked, so it gets no snapshot: resp_call.items is NULL, and the function is an
 * ordinary executor. Only a command with two keys can read values. If that command writes, it is a
 * *transfer*, which gives the second key the value of the first.
 *
 * A structure is read and put in pieces. The caller repeats all of this for each piece, and the target
 * changes with the last one. If the source is evicted meanwhile, the command finds no source.
 */
#ifndef SERVER_RESP_KEYS_GATHERED_H
#define SERVER_RESP_KEYS_GATHERED_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/slice.h"
#include "server/resp/keys/expiry.h"
#include "slab/store.h"

struct conn;
struct target;

enum item_change { ITEM_KEEP, ITEM_PUT, ITEM_DELETE };

/* Which part of a structure the value of an item is. All zero for a string. */
struct item_piece {
	uint8_t type; /* enum store_type */
	bool is_tree;
	uint32_t rank; /* of its first entry. The caller of resp_item_read sets it. */
	uint32_t next; /* the rank of the next piece; 0 = this is the last */
};

struct resp_item {
	/* The caller sets these. For MOVE and COPY, items[1] is in resp_gathered_target_db. */
	struct slice name; /* the client's key */
	unsigned db;
	const struct target *target; /* of NAME, or NULL */

	/* And these, if both keys are on this node. Such a value stays in the store, and the pointer
	 * of VALUE is NULL. */
	bool copies_chunk; /* a structure without nodes */
	bool moves_tree;
	bool moves_string; /* a large one; VALUE has its length */

	/* resp_item_read sets these, and ITEM_PUT stores them. */
	bool found;
	uint32_t flags;
	uint64_t ttl_ms;    /* remaining; 0 = no expiry */
	struct slice value; /* read only for a key with the flag ACCESS */
	uint64_t seqno;     /* of that value; 0 if there is none, or it comes from the client */
	struct item_piece piece;
	bool is_members; /* see struct transfer_put */

	uint64_t flushed; /* store_flushed_key when it was read */

	/* The command's function sets these. */
	enum item_change change;
	uint8_t event;       /* enum notify_change */
	struct slice source; /* with a SEQNO: the key that had the value */
	unsigned source_db;
	const struct target *source_target; /* or NULL */

	/* With a form, the put is a SET with this option. The primary then applies its own clock. */
	struct expiry_option expiry;
	uint64_t deadline; /* the result of expiry_option_deadline */
};

/* Reads ITEM at its primary. With WITH_VALUE, item->value points to *COPY, which the caller frees.
 * False if memory is out. */
bool resp_item_read(struct conn *c, struct resp_item *item, bool with_value, char **copy);

/* Makes ITEM's change at its primary, counts it and notifies subscribers. It writes no reply. If a
 * string is refused, the previous value is removed. A flush that overlaps the command removes the new
 * value too. */
enum store_result resp_item_apply(struct conn *c, const struct resp_item *item);

/* strings/set.c: stores ITEM, which has an expiry option. */
enum store_result resp_item_set(const struct target *t, const struct resp_item *item);

/* Whether RESULT of resp_item_apply is a refusal. The second function then replies with its error. */
bool resp_item_is_refused(enum store_result result);
bool resp_item_reply_refusal(struct conn *c, enum store_result result);

/* Whether ITEM is in the same pool as its source. */
bool resp_item_stays_in_pool(struct conn *c, const struct resp_item *item);

/* The deadline for ITEM under T. A copied or renamed value keeps its expiry. Without one it gets
 * the default TTL of T's pool, unless it was in that pool already. */
uint64_t resp_item_deadline(const struct target *t, const struct resp_item *item);

/* The last part of resp_item_apply: ITEM has just been stored under T. */
void resp_item_follow_flush(const struct target *t, const struct resp_item *item);

#endif
