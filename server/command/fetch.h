/* server/command/fetch.h: waiting for an item source, which has items that the store lacks.
 *
 * A command waits for the source at its key's primary BEFORE it locks the key, and then runs as on a
 * node without a source. So no executor knows about sources. A module that delays commands embeds a wait:
 *
 *	fetch_begin, fetch_ask for each key, fetch_submit
 *	while fetch_waits: wait for the next call of DONE
 *	unless fetch_is_current: begin again
 *	if REFUSED: refuse the writes; otherwise execute
 *
 * The worker makes all calls, and only if server->source is set. fetch_cancel may always be called.
 */
#ifndef SERVER_COMMAND_FETCH_H
#define SERVER_COMMAND_FETCH_H

#include "server/command/routes.h"

/* What a command needs of the source, as bits. */
enum fetch_need {
	FETCH_ITEM = 1, /* the item, unless this node has one */
	FETCH_DROP = 2, /* the key's deletion */
};

/* It is zero at first, apart from DONE. */
struct fetch_wait {
	void (*done)(struct fetch_wait *wait); /* may free WAIT; never called from fetch_ask */

	/* The source writes these. */
	void *ticket; /* NULL: nothing is pending */
	bool held;    /* it waits for other nodes; DONE is also called when that begins */
	bool refused; /* the source may still have a key that was to be deleted */

	/* As they were at fetch_begin. */
	struct route_view routes;
	const struct user_list *users;
};

struct item_source {
	/* Queues what NEEDS asks for KEY, which is copied, and sets the ticket of WAIT if it has to
	 * wait. When all is done, the source clears the ticket and calls DONE. */
	void (*ask)(
	    struct worker *w, struct fetch_wait *wait, const struct store_key *key, unsigned needs);
	void (*submit)(struct worker *w); /* sends what W has queued */

	/* DONE must not be called for TICKET. Its requests are still carried out. */
	void (*cancel)(void *ticket);

	void (*woken)(struct worker *w); /* after worker_wake */
};

/* The needs of each key of CMD, for which the parser has returned RESULT and ERROR. */
unsigned fetch_needs(
    enum parse_result result, const struct command *cmd, const struct parse_error *error);

/* Cancels WAIT and prepares it for fetch_ask. */
void fetch_begin(struct worker *w, struct fetch_wait *wait);

/* Does nothing unless this node is the primary of KEY. */
void fetch_ask(struct worker *w, struct fetch_wait *wait, struct slice key, unsigned needs);

static inline void
fetch_submit(struct worker *w)
{
	w->server->source->submit(w);
}

static inline bool
fetch_waits(const struct fetch_wait *wait)
{
	return wait->ticket != NULL;
}

/* False if keys or permissions may have moved since fetch_begin. */
bool fetch_is_current(const struct worker *w, const struct fetch_wait *wait);

static inline void
fetch_cancel(const struct worker *w, struct fetch_wait *wait)
{
	if (wait->ticket != NULL)
		w->server->source->cancel(wait->ticket);
	wait->ticket = NULL;
}

#endif
