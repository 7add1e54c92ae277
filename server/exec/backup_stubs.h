/* server/exec/backup_stubs.h: the items of a backup whose values are on flash.
 *
 * A visitor cannot wait for the disk, so it queues the stub. The file keeps the value even if the item
 * changes afterwards. The connection's worker reads ahead in the queue, and sends the items.
 *
 * If the file has lost a value by then, the backup fails, but only at its end. All unreadable items are
 * then evicted, so the next backup can succeed.
 */
#ifndef SERVER_EXEC_BACKUP_STUBS_H
#define SERVER_EXEC_BACKUP_STUBS_H

#include "server/exec/backup.h"
#include "server/flash/loads.h"

struct backup_stubs {
	struct flash_listener listener; /* the first member */
	struct conn *conn;
	struct backup_clock clock;
	size_t bytes_max;
	bool has_moment;
	uint64_t disk_errors; /* before the backup */

	struct lock lock;
	struct buffer added GUARDED_BY(lock);

	/* For the connection's worker. */
	struct buffer taken;
	size_t sent, asked; /* bytes of TAKEN */
	uint64_t lost;      /* items */
};

/* The queue may take BYTES_MAX of memory. */
void backup_stubs_init(struct backup_stubs *q, struct conn *c, size_t bytes_max, bool has_moment);
void backup_stubs_fini(struct backup_stubs *q);

/* Queues ITEM, whose view is that of a stub. False if there is no room. Any thread. */
bool backup_stubs_add(struct backup_stubs *q, const struct item_record *item);

enum backup_stubs_result {
	STUBS_NONE,
	STUBS_FEW,    /* the scan may add more while the disk works */
	STUBS_MORE,   /* call again */
	STUBS_PAUSE,  /* the connection is woken when there is more */
	STUBS_FAILED, /* the reply has ended with an error */
};

/* Sends some items. No other item may be half sent. IS_LAST: the scan is over. */
enum backup_stubs_result backup_stubs_send(struct backup_stubs *q, bool is_last);

/* Sends the last line of the reply: END, or an error if items are missing. */
void backup_stubs_send_end(const struct backup_stubs *q);

#endif
