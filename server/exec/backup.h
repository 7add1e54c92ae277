/* server/exec/backup.h: the lines of the reply to `backup`, with and without a moment. */
#ifndef SERVER_EXEC_BACKUP_H
#define SERVER_EXEC_BACKUP_H

#include "base/number.h"
#include "items/record.h"
#include "server/core/conn.h"

#define BACKUP_LINE_MAX (16 + 6 * (1 + NUMBER_U64_MAX_LEN)) /* a line with six numbers */

/* Turns expiries into Unix times. */
struct backup_clock {
	int64_t wall_zero; /* Unix time at which the store's clock was 0 */
	int64_t epoch_ms;  /* the same in milliseconds */
};

struct backup_clock backup_clock_of(const struct worker *w);

/* Writes the line of ITEM and its key at P, and returns the end. Any thread. */
char *backup_put_head(char *p, const struct backup_clock *clock, const struct item_record *item);

/* The worker of C calls these. The first sends the first line, and the libraries of functions. */
void backup_send_start(struct conn *c, uint64_t digest, uint64_t node_id, bool has_moment);
void backup_send_item(
    struct conn *c, const struct backup_clock *clock, const struct item_record *item);
void backup_send_lead(struct conn *c, struct slice bytes);

/* Begins the reply to `backup moment`, on a node with a data directory. False if memory is out. */
bool backup_begin_moment(struct conn *c);

#endif
