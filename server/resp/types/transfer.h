/* server/resp/types/transfer.h: lets a program (program.h) store a whole structure under a key.
 *
 * The program sends the entries in pieces. The key's primary collects them in a draft, and links it
 * with the last piece. So the key has its previous value until then, and keeps it after an error.
 */
#ifndef SERVER_RESP_TYPES_TRANSFER_H
#define SERVER_RESP_TYPES_TRANSFER_H

#include "base/buffer.h"
#include "server/push/notify.h"
#include "server/resp/gathered.h"
#include "server/resp/program.h"
#include "slab/structure.h"

/* Bytes of entries that make a good piece. */
#define TRANSFER_PIECE ((size_t)32 << 10)

struct transfer_put {
	enum store_type type;
	bool is_tree; /* otherwise it is packed while it fits */
	bool is_first, is_last;
	bool is_members; /* the entries are those of a packed set or sorted set, in any order */
	enum notify_change event;
	struct slice entries; /* in their final order. A structure without any deletes the key. */

	/* For a copy of another key: its expiry, and what a flush is compared with. Otherwise NULL. */
	const struct resp_item *copy;
};

/* Appends an entry whose key is PREFIX followed by KEY. */
static inline void
transfer_add_entry(
    struct buffer *entries, struct slice prefix, struct slice key, struct slice value)
{
	structure_encode_entry(entries, prefix, key, value);
}

/* Issues the command for one piece. Its result is OK or an error. */
void transfer_put(struct program *p, struct slice key, const struct transfer_put *put);

#endif
