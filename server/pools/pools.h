/* server/pools/pools.h: owns the table of pools: takes changes from commands and from --pool, agrees
 * on them with the other nodes, saves the table and installs it in the store. It agrees on the
 * cluster-wide settings and saves them too, and leaves their meaning to its owner. */
#ifndef SERVER_POOLS_POOLS_H
#define SERVER_POOLS_POOLS_H

#include "server/link/link.h"
#include "server/pools/record.h"

struct pools;
struct server;
struct settings;
struct store;

/* What the owner does with the cluster-wide settings. Any thread calls these, with CONTEXT. WHY has
 * POOLS_OBJECTION_SIZE bytes. */
struct overrides_hooks {
	/* Turns WORDS, as a client wrote them, into a change (overrides.h) of OVERRIDE_CHANGE_SIZE bytes. */
	bool (*parse)(void *context, struct slice words, char *change, char *why);

	/* Whether this node accepts PROPOSAL, which leads to the table NEXT. */
	bool (*check)(void *context, const struct pools_proposal *proposal,
	    const struct overrides *next, char *why);

	void (*apply)(void *context, const struct pools_settings *settings);

	/* Appends the lines of `settings list` for the settings that WORDS specify. */
	bool (*list)(void *context, struct slice words, struct buffer *reply, char *why);

	/* Adds the settings that commands have changed on this node to CHANGE. */
	void (*append_unsaved)(void *context, struct buffer *change);

	void *context;
};

/* ---------------------------------------------------------------- the main thread */

/* Reads the saved settings before the node knows its id, from the file that was written last. */
void pools_peek_settings(const struct settings *s, struct pools_settings *saved);

#define POOLS_LAST_NODE UINT64_MAX /* means the node whose file was written last */

/* Returns the table that NODE would start with, from its file and the --pool options of S. */
void pools_peek_table(const struct settings *s, uint64_t node, struct quota_table *table);

/* Gives NODE the saved table of a standalone server, unless it has its own. Call it before pools_new. */
void pools_adopt_file(const struct settings *s, uint64_t node);

/* Loads the saved table, merges --pool into it, and installs it in STORE. NODE is 0 on a standalone
 * server. Returns NULL if memory is out. */
struct pools *pools_new(struct store *store, const struct settings *settings, uint64_t node);
void pools_free(struct pools **p);

/* Call these before the workers start, after they have started, and before they stop. */
void pools_attach(struct pools *p, struct server *server, const struct overrides_hooks *hooks);
void pools_start(struct pools *p, const struct pools_settings *peeked);
void pools_stop(struct pools *p);

/* A reload: checks the --pool options of FRESH against the table, and proposes them. EVICTION is
 * the node's policy afterwards. */
bool pools_may_reload(struct pools *p, const struct settings *fresh, enum store_eviction eviction,
    char error[QUOTA_ERROR_SIZE]);
void pools_reload(struct pools *p, const struct settings *fresh);

/* ---------------------------------------------------------------- any thread */

/* Copies the agreed table. Until the workers start, that is the saved one, without new --pool
 * options. P may be NULL. */
void pools_agreed(struct pools *p, struct quota_table *table);

/* Whether this node has a place to save the pools and the settings. P may be NULL. */
bool pools_have_file(const struct pools *p);

/* Whether the agreed table has a pool or a setting. P may be NULL. */
bool pools_exist(struct pools *p);

/* Whether the record has a shared pool, which releases before 0.4.0 cannot read. P may be NULL. */
bool pools_need_0_4(const struct pools *p);

/* The same for the setting flash, and releases before 0.5.0. */
bool pools_need_0_5(const struct pools *p);

/* Whether the server is exiting because its options conflict with a pool that the cluster shares.
 * P may be NULL. */
bool pools_have_refused(const struct pools *p);

/* When the table was last changed by any node, in microseconds since 1970; 0 = never. Only for
 * region_hooks.pools_installed. */
uint64_t pools_changed_at(const struct pools *p);

/* ---------------------------------------------------------------- workers */

/* Replies to the client C. WHY is NULL after a success. */
typedef void pools_replier(struct conn *c, const char *why);

/* Adds the settings that commands have changed on this node to CHANGE (overrides.h), and makes all
 * of them cluster-wide values. Pauses C, whose command this is, until it calls REPLY. */
void pools_save_settings(struct conn *c, struct buffer *change, pools_replier *reply);

void pools_link_up(struct link *l);
void pools_link_down(struct link *l);
link_handler pools_on_frame;

#endif
