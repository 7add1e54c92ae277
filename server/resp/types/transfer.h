/* server/resp/types/transfer.h: stores a whole structure under a key, on any node.
 *
 * A program (program.h), or a command such as RENAME (gathered.h), sends the entries in pieces. The
 * key's primary collects them in a draft, and links it with the last piece.
 * So the key has its previous value until then, and keeps it after an error.
 */
#ifndef SERVER_RESP_TYPES_TRANSFER_H
#define SERVER_RESP_TYPES_TRANSFER_H

#include "base/buffer.h"
#include "server/push/notify.h"
#include "server/resp/keys/gathered.h"
#include "server/resp/program.h"
#include "slab/structure.h"

/* Bytes of entries that make a good piece. */
#define TRANSFER_PIECE ((size_t)16 << 10)

struct transfer_put {
	enum store_type type;
	bool is_tree; /* otherwise it is packed while it fits */
	bool is_first, is_last;
	bool is_members; /* the entries are those of a packed set or sorted set, in any order */
	enum notify_change event;
	struct slice entries; /* in their final order. A structure without any deletes the key. */
};

/* Issues the command for one piece, before P has begun its reply. Its result is OK or an error.
 * IS_TREE counts until the first entries. Before release 0.5.0, a peer reads it only with IS_FIRST. */
void transfer_put(struct program *p, struct slice key, const struct transfer_put *put);

/* ---------------------------------------------------------------- at the key's primary, with its lock */

/* The part of resp_item_read that reads a piece. False if memory is out. */
bool transfer_read(const struct target *t, struct resp_item *item, char **copy);

/* Adds the piece of ITEM to the draft of T's connection, and links that if the piece is the last. */
enum structure_result transfer_store(const struct target *t, const struct resp_item *item);

/* Moves the source of ITEM, a tree or a large string on this node, to ITEM's key without a copy.
 * ITEM has both targets. Results as of resp_item_apply. */
enum store_result transfer_move(const struct resp_item *item);

#endif
