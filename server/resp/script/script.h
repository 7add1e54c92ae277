/* server/resp/script/script.h: what the rest of the server needs of Lua scripts. The worker that owns
 * the connection calls the functions. */
#ifndef SERVER_RESP_SCRIPT_SCRIPT_H
#define SERVER_RESP_SCRIPT_SCRIPT_H

#include <stdbool.h>

#include "server/forward/survey.h"
#include "server/resp/script/source.h"

struct program_frame;
struct resp_call;
struct txn;

/* resp_authorize for the commands of RESP_GROUP_SCRIPTING, which also need --scripts. */
bool script_authorize(const struct resp_call *call);

/* Whether the server has --scripts. If not, replies. */
bool scripts_are_enabled(const struct resp_call *call);

/* Tells T, which will run such a CALL in the database DB, whether it may need undeclared keys. */
void script_declare(const struct resp_call *call, struct txn *t, unsigned db);

/* SCRIPT_ALONE also if the script of CALL is unknown here, or may need undeclared keys. */
enum script_order script_order_of(const struct resp_call *call);

/* Whether scripts are enabled, and that of CALL is known here, and has keys or may need some. */
bool script_uses_keys(const struct resp_call *call);

/* Whether the script of CALL is known here, and has the flag no-writes. */
bool script_has_no_writes(const struct resp_call *call);

/* Runs CALL, which is a client's and not in a MULTI, as the report of its connection. */
void script_run(const struct resp_call *call);

/* Before each step of any report of C. If script_run has begun it, scripts at the front of INPUT may
 * join it (convoy.c). */
void script_take_followers(struct conn *c, struct slice *input);

/* The SHA-1 of the script that F runs, or the name of the function; or NULL if it is another program. */
const char *script_sha_of(const struct program_frame *f);

extern const struct survey_topic script_topic;

/* L, a link to or from a peer, has come up. */
void script_link_up(struct link *l);

/* The permissions that a sidecar's user needs for a QUESTION of script_topic. */
unsigned script_question_needs(struct slice question);

/* Whether QUESTION is that of SCRIPT FLUSH or SCRIPT KILL. */
bool script_question_destroys(struct slice question);

#endif
