/* server/exec/impl.h: what the files of this room share. All functions are called by the worker that owns the
 * connection. */
#ifndef SERVER_EXEC_IMPL_H
#define SERVER_EXEC_IMPL_H

#include "proto/command.h"
#include "proto/reply.h"
#include "server/command/command.h"
#include "server/core/conn.h"
#include "server/core/protocol.h"
#include "server/core/worker.h"
#include "server/exec/count.h"
#include "server/exec/exec.h"
#include "server/settings/settings.h"
#include "server/stats/stats.h"
#include "slab/store.h"

/* ---------------------------------------------------------------- exec.c */

/* The executors, by the names that the table of commands has for them. */
#define COMMAND(symbol, surface, name, arguments, grammar, executor, ...)                          \
	exec_function exec_##executor;
#include "proto/tbl/commands.h"

/* See text.c, binary.c and rest.c. A connection has the first table until its first byte arrives. */
extern const struct protocol_ops unknown_protocol, text_protocol, binary_protocol, rest_protocol;

/* What follows from an error of the parser: the answer, the counters, the item removed. The caller swallows and
 * closes. */
void exec_error(struct conn *c, const struct command *cmd, const struct parse_error *error);

/* Whether answers to earlier commands of a pipeline are still to be sent. memcached refuses a few long answers then;
 * behind the answer to an mn it does not. */
bool behind_others(const struct conn *c);

/* The CAS token that clients are shown for VERSION: 0 with -C, which switches tokens off. */
static inline uint64_t
cas_shown(const struct worker *w, uint64_t version)
{
	return likely(w->server->settings->cas) ? version : 0;
}

/* The version that a client names by the token CAS. With -C that is 0, which no item has. */
static inline uint64_t
cas_asked(const struct worker *w, uint64_t cas)
{
	return likely(w->server->settings->cas) ? cas : 0;
}

/* Whether CAS is the token of the item in VIEW, which is one under the stripe's lock. */
static inline bool
cas_is(const struct worker *w, const struct store_view *view, uint64_t cas)
{
	return likely(w->server->settings->cas) ? store_is_version(w->store, view, cas) : cas == 0;
}

/* ---------------------------------------------------------------- arithmetic.c */

/* A change to a number that is the value of an item. */
struct delta {
	/* The caller sets: */
	bool decrement;
	uint64_t amount;
	uint64_t version; /* the new version; 0 = the next */

	bool compare; /* change the item only if its version is COMPARE_TO */
	uint64_t compare_to;

	bool touch; /* set the expiry to EXPTIME */
	uint32_t exptime;

	/* If there is no item, make one that holds INITIAL and expires at CREATE_EXPTIME. */
	bool create;
	uint64_t initial;
	uint32_t create_exptime;
	bool tagged; /* it has the mark STORE_TAGGED */

	/* delta_apply sets: */
	bool created;
	uint64_t number, cas;
	uint32_t old_exptime; /* 0 if the item was created */
};

/* Adds to the number that the item KEY holds, or subtracts from it, as memcached does: a sum wraps at 2^64, a
 * difference ends at 0, and a result shorter than the old value is padded with spaces to its length. Counts the
 * command and tells watchers; does not answer. */
enum delta_result delta_apply(struct conn *c, const struct store_key *key, struct delta *delta);

/* ---------------------------------------------------------------- storage.c */

/* How the storage commands of a surface differ from those of the others. */
struct storage {
	/* The item that CMD asks for. */
	struct store_head (*item)(
	    const struct worker *w, const struct command *cmd, const struct store_key *key);

	/* Puts PENDING, which may be an offer, under KEY, and answers with what came out, unless it is
	 * STORE_NO_MEMORY. */
	enum store_result (*put)(struct conn *c, const struct command *cmd,
	    const struct store_key *key, struct store_pending *pending);

	/* Answers that the value is TOO_LARGE, or that memory is out. */
	void (*refuse)(struct conn *c, const struct command *cmd, bool too_large);
};
extern const struct storage classic_storage, meta_storage, binary_storage, rest_storage,
    restore_storage;

/* Executes a storage command whose value is whole. With OFFER the storage puts the item by store_put alone, and
 * memory is taken only where it must be: see store_offer. */
void storage_store(
    struct conn *c, const struct command *cmd, const struct store_key *key, bool offer);

/* Begins a storage command whose value arrives piece by piece: makes PENDING. False where it is refused and
 * answered: the caller swallows the value. */
bool storage_begin(struct conn *c, const struct command *cmd, const struct store_key *key,
    struct store_pending *pending);

/* Stores PENDING, which has the whole value of such a command, and answers. */
void storage_end(struct conn *c, const struct command *cmd, const struct store_key *key,
    struct store_pending *pending);

/* Answers such a command when the store's memory has run out in the middle of the value. */
void storage_fail(struct conn *c, const struct command *cmd, const struct store_key *key);

/* Makes PENDING for KEY, whole, with head->size bytes of VALUE. False where there is no room; PENDING is empty then. */
bool storage_make(struct worker *w, struct store_pending *pending, const struct store_key *key,
    const struct store_head *head, const char *value);

/* ---------------------------------------------------------------- meta.c */

/* Fills in FACTS, which the flags of an answer tell, by VIEW. */
void meta_facts_of(const struct worker *w, const struct store_view *view, struct meta_facts *facts);

/* ---------------------------------------------------------------- binary.c */

/* Answers CMD with STATUS, and the text that belongs to it. */
void binary_status(struct conn *c, const struct command *cmd, uint16_t status, uint64_t cas);

/* The -vv lines of a protocol that is not text. */
void binary_log_request(const struct conn *c, const struct command *cmd, struct slice bytes);
void binary_log_invalid(const struct conn *c, struct slice bytes, const struct parse_error *error);
void binary_log_reply(const struct conn *c, struct slice bytes);

/* Answers CMD with success and TEXT. */
void binary_text(struct conn *c, const struct command *cmd, struct slice text);

/* ---------------------------------------------------------------- rest.c */

/* What reply_meta and storage.refuse do for a meta command. */
char *rest_reply_meta(char *p, enum meta_code code, const struct meta_facts *facts);
void rest_refuse(struct conn *c, const struct command *cmd, bool too_large);

/* ---------------------------------------------------------------- login.c */

/* text.c: whether CMD is a login, if C's client may log in but need not. */
bool text_is_login(const struct conn *c, const struct command *cmd);

/* Lets C's client in as NAME if PASSWORD is right, and answers CMD, now or later. Until then it is nobody. */
void begin_login(
    struct conn *c, const struct command *cmd, struct slice name, struct slice password);

/* fetch_ahead.c: C is about to be freed. */
void fetch_ahead_closed(struct conn *c);

#endif
