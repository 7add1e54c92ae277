/* auth/auth_sasl.h: logins that libsasl2 checks, as configured for the application "memcached".
 *
 * libsasl2 has one state for the whole process. Checks and steps may wait for a file, a database or
 * saslauthd, and only one thread at a time may make them.
 */
#ifndef AUTH_AUTH_SASL_H
#define AUTH_AUTH_SASL_H

#include <stdbool.h>

#include "base/slice.h"

enum auth_sasl_result { AUTH_SASL_WRONG, AUTH_SASL_RIGHT, AUTH_SASL_CONTINUES };

/* A login with a mechanism of several steps, such as CRAM-MD5 or SCRAM-SHA-256. */
struct auth_sasl_exchange;

/* Call it before dropping root. DATABASE replaces the configuration's sasldb_path, unless it is
 * NULL. On failure, logs why and returns false. */
bool auth_sasl_init(const char *database);

/* Starts libsasl2 beside a password file, if the configuration specifies further users. Returns
 * whether it has. */
bool auth_sasl_init_beside_file(void);

void auth_sasl_fini(void);

/* The mechanisms to offer to clients, separated by spaces, and whether PLAIN is one. Any thread. */
struct slice auth_sasl_mechanisms(void);
bool auth_sasl_offers_plain(void);

/* Whether PASSWORD is right for USER. */
bool auth_sasl_check(struct slice user, struct slice password);

/* Takes the client's MESSAGE. If *EXCHANGE is NULL, begins one with MECHANISM. If it continues,
 * *CHALLENGE is the reply, and is valid until the next call for that exchange. */
enum auth_sasl_result auth_sasl_step(struct auth_sasl_exchange **exchange, const char *mechanism,
    struct slice message, struct slice *challenge);

/* The user that the last check or step has found in the database, as NAME@REALM; empty if none. */
struct slice auth_sasl_known_user(void);

/* Any thread. *EXCHANGE may be NULL. */
void auth_sasl_exchange_free(struct auth_sasl_exchange **exchange);

#endif
