/* server/resp/tracking.h: CLIENT TRACKING. tracking/README.md has the design.
 *
 * The worker that is named, or that owns the connection or the link, calls all functions.
 */
#ifndef SERVER_RESP_TRACKING_H
#define SERVER_RESP_TRACKING_H

#include <stdbool.h>
#include <stdint.h>

#include "server/link/link.h"

struct command_call;
struct resp_call;
struct server;

/* resp_session.tracking. */
enum {
	TRACKING_ON = 1,
	TRACKING_BCAST = 2,
	TRACKING_OPTIN = 4,
	TRACKING_OPTOUT = 8,
	TRACKING_NOLOOP = 16,
	TRACKING_BROKEN = 32, /* the client of REDIRECT was not found */
};

/* What a transaction keeps of its client: the token, or 0. */
struct tracking_tokens {
	uint64_t reader; /* its reads are tracked */
	uint64_t writer; /* it has NOLOOP */
};

/* The token of the NOLOOP client whose command this thread is executing, or 0. */
extern _Thread_local uint64_t tracking_writer;

/* False if memory is out. Call tracking_fini when no thread calls the store any more. */
bool tracking_init(struct server *server);
void tracking_fini(struct server *server);
void tracking_worker_fini(struct worker *w);

/* For resp_change_store. */
void tracking_change_store(struct server *server);

/* Sends some of the invalidations that are due, and has W woken for the rest. */
void tracking_serve(struct worker *w);

/* Has all workers send the null invalidation. Any thread. */
void tracking_note_flush(const struct server *server);

/* Changes --tracking-table-max-keys. */
void tracking_set_limit(struct worker *w, uint32_t keys);

/* ---------------------------------------------------------------- if resp_session.tracker is set */

/* Calls RUN. No invalidation is written meanwhile. */
bool tracking_run(struct conn *c, const struct command_call *call,
    bool (*run)(struct conn *c, const struct command_call *call));

/* CALL is authorized, and is about to be routed with the database DB. */
void tracking_note(const struct resp_call *call, unsigned db);

/* C has ended a reply: writes the invalidations that were held back. */
void tracking_catch_up(struct conn *c);

struct tracking_tokens tracking_tokens_of(const struct conn *c);

/* Whether CALL must run as a transaction, whose steps tell the primary who writes. */
bool tracking_needs_plan(const struct resp_call *call);

/* Tells the other nodes the options and the user of C, which has tracking on. */
void tracking_announce(struct conn *c);

void tracking_turn_off(struct conn *c);

/* Frees the tracker, which is off. */
void tracking_release(struct conn *c);

/* ---------------------------------------------------------------- for scripts */

/* A script of the client READER, which may be on another node, has issued CALL. */
void tracking_note_scripted(const struct resp_call *call, uint64_t reader);

/* ---------------------------------------------------------------- for server/membership */

/* Every 20 ms, after links_tick. */
void tracking_tick(struct worker *w);

void tracking_link_closed(struct link *l);

link_handler tracking_on_frame;

#endif
