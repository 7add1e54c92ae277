/* server/resp/function/function.h: what the rest of the server needs of libraries of functions. Unless
 * stated otherwise, any worker calls the functions. */
#ifndef SERVER_RESP_FUNCTION_FUNCTION_H
#define SERVER_RESP_FUNCTION_FUNCTION_H

#include <sys/queue.h>

#include "server/forward/survey.h"
#include "server/resp/call.h"

struct functions;
struct script;
struct server;
struct txn;

/* ---------------------------------------------------------------- the main thread */

/* server->resp->functions, without libraries. NULL if memory is out. */
struct functions *functions_new(void);

/* Waits until the libraries are saved. Takes NULL too. */
void functions_free(struct functions **functions);

/* Loads the saved libraries, before the workers start. False, after a log line, if the file cannot be
 * read or is damaged. */
bool functions_load(struct server *server);

/* ---------------------------------------------------------------- commands */

static inline bool
function_is_call(const struct resp_call *call)
{
	return call->cmd->op == OP_RESP_FCALL || call->cmd->op == OP_RESP_FCALL_RO;
}

/* Whether CALL is FUNCTION with a subcommand other than HELP. */
static inline bool
function_is_subcommand(const struct resp_call *call)
{
	return call->cmd->op >= OP_RESP_FUNCTION_DELETE &&
	    call->cmd->op <= OP_RESP_FUNCTION_STATS && call->cmd->op != OP_RESP_FUNCTION_HELP;
}

/* Whether CALL is FUNCTION LIST or FLUSH where there can be no libraries. Test fixtures send those to
 * any server, so they then need no permission, and are no programs. */
bool function_is_inert(const struct resp_call *call);

/* script_declare for a subcommand of FUNCTION, or a function that this node lacks. */
void function_declare(const struct resp_call *call, struct txn *t, unsigned db);

/* Whether all members know CALL. If not, refuses it. */
bool function_suits_members(const struct resp_call *call);

/* Whether this node has every change that was confirmed so far. If not, a program issues
 * FETCH_FUNCTIONS before it uses the libraries. */
bool functions_are_current(const struct worker *w);

/* Returns a reference to the function NAME, or NULL. A change of the result raises scripts.changes. */
struct script *functions_find(const struct worker *w, struct slice name);

/* Makes the empty PAYLOAD that of FUNCTION DUMP, unless there are no libraries. */
void functions_dump(const struct worker *w, struct buffer *payload);

/* A call that has run for long, for FUNCTION STATS and KILL. */
struct busy_function {
	LIST_ENTRY(busy_function) entry;
	const struct resp_call *call;
	const char *name;
	uint64_t begun; /* as monotonic_us */
	bool has_written;
	bool is_killed; /* atomic */
};

/* Lists B, which stays unchanged meanwhile, or takes it off the list. */
void functions_set_busy(const struct worker *w, struct busy_function *b, bool is_busy);

/* ---------------------------------------------------------------- for server/membership */

extern const struct survey_topic function_topic;

/* L, a link to or from a peer, has come up. */
void functions_link_up(struct link *l);

/* Every 20 ms. */
void functions_tick(struct worker *w);

/* The permissions that a sidecar's user needs for a QUESTION of function_topic. 0: it may not ask. */
unsigned function_question_needs(struct slice question);

#endif
