/* server/resp/keys/databases.h: the database that SELECT, MOVE or COPY names. */
#ifndef SERVER_RESP_KEYS_DATABASES_H
#define SERVER_RESP_KEYS_DATABASES_H

#include "server/resp/call.h"

/* Sets *DB to argument I of CALL and returns NULL, or returns the error. */
const char *resp_parse_database(const struct resp_call *call, uint32_t i, unsigned *db);

/* Whether the other servers know the database of CALL, which has RESP_NAMES_DB. If not, refuses CALL.
 * This precedes any planning, so that a transaction does not go on in the wrong database. */
bool resp_admit_database(const struct resp_call *call);

#endif
