/* server/exec/export.h: reads a structure for a backup, on the worker of its connection.
 *
 * An export writes one state of a structure, in slices. It takes no lock at first, and proceeds as
 * fast as its bytes are taken. If the structure changes meanwhile, the export starts again with the
 * key locked. It then collects all bytes in memory, so that no lock waits for a client. */
#ifndef SERVER_EXEC_EXPORT_H
#define SERVER_EXEC_EXPORT_H

#include "items/record.h"
#include "server/command/await.h"
#include "server/core/objects.h"

enum export_state {
	EXPORT_UNLOCKED, /* take the bytes, and go on */
	EXPORT_LOCKED,   /* earlier bytes are void; wait for conn_wake */
	EXPORT_COMPLETE,
	EXPORT_GONE, /* earlier bytes are void; the key has another item by now, or none */
	EXPORT_NO_MEMORY,
};

struct object_export {
	struct key_wait wait; /* the first member */
	enum export_state state;
	struct buffer bytes; /* the tail of the key, then the object. The caller takes them out. */
	struct item_record item; /* key, type and expiry */

	/* export.c's own. */
	struct conn *conn;
	struct store_key key;
	struct store_lock lock;
	struct object_cursor cursor;
	uint64_t seqno, slices;
};

/* E is zeroed, or its last export has ended. The bytes of KEY must stay. */
void export_begin(struct object_export *e, struct conn *c, struct store_key key);

/* Adds a slice to E, which is EXPORT_UNLOCKED. Returns its effort, which is about BUDGET at most. */
uint64_t export_step(struct object_export *e, uint64_t budget);

void export_fini(struct object_export *e);

#endif
