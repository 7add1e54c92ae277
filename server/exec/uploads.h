/* server/exec/uploads.h: who goes on when long values that are still arriving have taken their share of the memory.
 *
 * The store cannot evict a value before it is complete. So the unfinished values of clients take up to a quarter of the limit
 * as they come. Whoever needs more waits for a grant, and its connection is not read meanwhile. A grant lets one value come to
 * its end whatever the others hold. Those that have waited longest get one, as many at a time as fit into half of the limit, and
 * one at least: so values never wait for each other in a circle, and unfinished ones take three quarters of the memory at most.
 * While others wait a grant has a term. A client that stops in the middle of its value is then refused, as if memory was out.
 *
 * Long Redis commands, which are buffered whole, have a share of their own and take the same turns.
 *
 * A value that another node forwards does not wait, because all clients of that node share one link. It is refused where
 * unfinished values take three quarters of the memory.
 */
#ifndef SERVER_EXEC_UPLOADS_H
#define SERVER_EXEC_UPLOADS_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/queue.h>

#include "server/core/conn.h"
#include "server/core/worker.h"
#include "slab/store.h"

/* A long value that a client sends. Its owner sets CONN and GIVE_UP; uploads.c alone looks at the rest. */
struct upload {
	TAILQ_ENTRY(upload) entry; /* in the list of its state */
	struct conn *conn;
	void (*give_up)(struct conn *c); /* its term is over: it must call uploads_leave */
	enum { UPLOAD_FREE, UPLOAD_WAITS, UPLOAD_GRANTED } state;
	uint32_t since, term; /* GRANTED: from when, and for how many seconds */
	uint32_t size;        /* bytes of the value */
};

enum upload_answer { UPLOAD_GO, UPLOAD_WAIT, UPLOAD_REFUSED };

struct uploads;

/* NULL where memory is out. There are no uploads any more when it is freed. */
struct uploads *uploads_new(void);
void uploads_free(struct uploads **uploads);

/* Tells whether U, the upload of C, may write N bytes more to PENDING. UPLOAD_WAIT: C is not read any more, and gets another
 * turn when it is to ask again. The worker of C calls this, and uploads_leave. */
enum upload_answer uploads_ask(
    struct conn *c, struct upload *u, const struct store_pending *pending, size_t n);

/* The same for SIZE bytes in other memory than the store's, of which LEFT are yet to come. FITS says whether
 * that memory has room. */
enum upload_answer uploads_take_turn(
    struct conn *c, struct upload *u, size_t size, size_t left, bool fits);

/* U has ended, in whichever way, and its memory does not count any more. */
void uploads_leave(struct conn *c, struct upload *u);

/* For front_hooks.woken: gives the first that waits a turn if it is one of W, and refuses those of W whose term is over. */
void uploads_wake(struct worker *w);

/* A second has passed on the clock of the store, which reads NOW. Any thread. */
void uploads_second(struct uploads *all, uint32_t now);

#endif
