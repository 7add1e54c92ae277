/* server/core/region_hooks.h: what the layers below server/region ask of it. Call these only if
 * server->region is set. Unless a comment says otherwise, the worker that is named or owns C does. */
#ifndef SERVER_CORE_REGION_HOOKS_H
#define SERVER_CORE_REGION_HOOKS_H

#include "server/core/worker.h"

struct stats_sink;

struct store_flush_mark;

/* Why this thread makes its changes, if the store's events do not show that. Set it around the call of the store. */
enum region_intent {
	INTENT_AS_SEEN,
	INTENT_DELETE, /* a delete that leaves an empty item */
	INTENT_WRITE, /* the removal is only the result of a write: a refused one, or an edit of nothing */
	INTENT_EXPIRE, /* no client has asked for it, and other regions do the same */
};

extern _Thread_local enum region_intent region_intent;

enum flush_step {
	FLUSH_STEP_BEGINS, /* a client's flush is about to take effect on this node */
	FLUSH_STEP_DONE,   /* its mark has; the store's observer sees a flush of all items anyway */
	FLUSH_STEP_HEARD,  /* a peer has passed a new mark on, which may be a follower's */
	FLUSH_STEP_MISSED, /* this node may have been away when that mark was set */
};

struct region_hooks {
	void (*command)(struct conn *c, const struct command *cmd); /* `changes`, `regions copy` */

	/* `stats regions`, which is empty unless a pool is shared. Any thread may reset it. */
	void (*stats)(struct conn *c, struct stats_sink *sink);
	void (*stats_reset)(struct region *r);

	void (*print_remotes)(struct region *r, char *text, size_t size); /* see remotes_print */

	/* As in struct front_hooks. */
	void (*woken)(struct worker *w);
	void (*runs)(struct worker *w, bool runs);

	/* W is stopping, and only followers are still connected: sends them the last changes of all workers. */
	void (*send_last)(struct worker *w);

	void (*freshen)(struct worker *w); /* see worker_freshen */

	/* Whether other regions hear of a client's delete of KEY. */
	bool (*shares)(const struct worker *w, const struct store_key *key);

	/* A client's delete has not found KEY. False if an item has arrived meanwhile. */
	bool (*missing)(struct worker *w, const struct store_key *key);

	/* The keys of MARK are flushed, or all keys if that is NULL. */
	void (*flush)(struct region *r, const struct store_flush_mark *mark, enum flush_step step);

	/* The store has another table of pools. Any thread. */
	void (*pools_installed)(struct region *r);
};

/* command_remove_missing, if KEY is in a shared pool. It is for the commands that need not delete an absent key in this
 * region: one with a CAS token, and a touch into the past. server/command/command.c has it. */
void command_remove_in_regions(struct worker *w, const struct store_key *key);

/* The hook `flush`, for any server. */
static inline void
server_tell_regions(
    const struct server *server, const struct store_flush_mark *mark, enum flush_step step)
{
	if (server->region != NULL)
		server->region_hooks->flush(server->region, mark, step);
}

#endif
