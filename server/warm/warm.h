/* server/warm/warm.h: --warm-from: fetches misses from an old memcached pool, and deletes written
 * keys there.
 *
 * A command waits for the old pool BEFORE it is executed, and then runs as on any other node.
 * README.md explains why that never brings back an overwritten value.
 */
#ifndef SERVER_WARM_WARM_H
#define SERVER_WARM_WARM_H

#include <stdbool.h>
#include <stdint.h>

#include "base/slice.h"
#include "proto/command.h"
#include "server/settings/settings.h"

struct frame;
struct link;
struct server;
struct warm;
struct warm_ticket;
struct worker;

/* ---------------------------------------------------------------- for the main thread */

/* Checks --warm-from and --warm-hash without side effects. */
bool warm_check(const struct settings *settings, char error[SETTINGS_ERROR_MAX]);

/* Sets server->warm, and wraps the handlers of clients. Call it after exec_init and
 * membership_attach, and before there are workers. */
bool warm_new(struct server *server, char error[SETTINGS_ERROR_MAX]);

/* Connects to the old pool, once the workers run. False if the thread cannot start. */
bool warm_start(struct warm *warm);

/* No worker is woken after this, so the workers can be stopped. A graceful stop polls instead. */
void warm_detach(struct warm *warm);

/* Ends the thread and frees server->warm, after the workers have been freed. */
void warm_free(struct server *server);

/* ---------------------------------------------------------------- waiting for the old pool
 *
 * From here on, the thread of the worker makes all calls, and only if server->warm is set. */

/* What a command needs of the old pool, as bits. */
enum warm_need {
	WARM_FETCH = 1, /* the item, unless this node has one */
	WARM_DROP = 2,  /* the key's deletion */
};

/* The needs of each key of CMD, for which the parser has returned RESULT and ERROR. */
unsigned warm_needs(
    enum parse_result result, const struct command *cmd, const struct parse_error *error);

/* All that decides whether this node executes a command. */
struct warm_view {
	uint64_t epoch;
	const void *next, *users;
	uint8_t standing;
	bool given;
};

/* Embedded by whoever delays commands, and zero at first apart from DONE:
 *
 *	warm_begin, warm_ask for each key, warm_submit
 *	while warm_waits: wait for the next call of DONE
 *	unless warm_is_current: begin again
 *	if REFUSED: refuse the writes; otherwise execute
 */
struct warm_wait {
	void (*done)(struct warm_wait *wait); /* may free WAIT; never called from warm_ask */
	struct warm_ticket *ticket;
	struct warm_view view;
	bool held;    /* it waits for the peers' reports; DONE is also called when that begins */
	bool refused; /* a key may still be in the old pool, and another node may still fetch it */
};

/* Cancels WAIT and prepares it for warm_ask. */
void warm_begin(struct worker *w, struct warm_wait *wait);

/* Queues what NEEDS asks for KEY, which is copied. Does nothing unless this node is its primary. */
void warm_ask(struct worker *w, struct warm_wait *wait, struct slice key, unsigned needs);

/* Sends what W has queued. */
void warm_submit(struct worker *w);

static inline bool
warm_waits(const struct warm_wait *wait)
{
	return wait->ticket != NULL;
}

/* False if keys or permissions may have moved since warm_begin. */
bool warm_is_current(const struct worker *w, const struct warm_wait *wait);

/* DONE will not be called. Requests that were queued are still carried out. */
void warm_cancel(struct warm_wait *wait);

/* ---------------------------------------------------------------- in a cluster */

/* Call every 20 ms. */
void warm_tick(struct worker *w);

/* W has taken a new topology. */
void warm_on_topology(struct worker *w);

/* The link_handler of FRAME_WARM. This one is also called without server->warm. */
bool warm_on_frame(struct link *l, const struct frame *frame);

#endif
