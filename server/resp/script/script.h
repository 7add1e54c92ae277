/* server/resp/script/script.h: what the rest of the server needs of Lua scripts. The worker that owns
 * the connection calls the functions. */
#ifndef SERVER_RESP_SCRIPT_SCRIPT_H
#define SERVER_RESP_SCRIPT_SCRIPT_H

#include <stdbool.h>

#include "server/forward/survey.h"

struct resp_call;
struct txn;

/* resp_authorize for the commands of RESP_GROUP_SCRIPTING, which also need --scripts. */
bool script_authorize(const struct resp_call *call);

/* Tells T, which will run such a CALL in the database DB, whether it may need undeclared keys. */
void script_declare(const struct resp_call *call, struct txn *t, unsigned db);

extern const struct survey_topic script_topic;

#endif
