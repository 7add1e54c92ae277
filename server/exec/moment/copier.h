/* server/exec/moment/copier.h: turns the copies of a store's moment into the reply to `backup`.
 *
 * What the scan copies goes to the connection, and what writers copy goes to the spill. */
#ifndef SERVER_EXEC_MOMENT_COPIER_H
#define SERVER_EXEC_MOMENT_COPIER_H

#include "server/command/routes.h"
#include "server/core/objects.h"
#include "server/exec/backup_stubs.h"
#include "server/exec/moment/spill.h"
#include "slab/moment/moment.h"

struct copier {
	/* The owner sets these before the moment, and zeroes the rest. Any thread reads them. */
	const struct server *server;
	const struct share_ops *ops; /* NULL on a standalone server */
	struct key_share *share;
	struct backup_clock clock;
	struct spill *spill;
	struct backup_stubs stubs;

	/* For the connection's worker. */
	struct conn *conn;
	uint32_t tree; /* whose LEADs are being sent, so that no other item may be; 0 = none */
	bool has_read; /* the present step has continued TREE */
	struct object_cursor cursor;
	struct buffer object; /* the owner frees it */
};

/* Their context is a copier. */
extern const struct moment_ops copier_ops;

/* store_moment_step for a MOMENT with those functions. */
enum moment_step copier_step(struct copier *c, struct store_moment *moment);

#endif
