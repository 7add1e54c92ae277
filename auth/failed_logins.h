/* auth/failed_logins.h: the hosts whose logins have failed lately, for `stats clients`.
 *
 * An application may retry only every few seconds, so these are counted without a request.
 * ACL LOG (denials.h) would not do: it merges all hosts that try one user. Any thread; the lock has
 * the rank AUTH. */
#ifndef AUTH_FAILED_LOGINS_H
#define AUTH_FAILED_LOGINS_H

#include <stdint.h>

#include "base/slice.h"

/* A new entry replaces the one that has been quiet for longest. */
#define FAILED_LOGINS_MAX 32u

/* An entry is forgotten after so long without a failure. */
#define FAILED_LOGINS_MS 600000u

/* The failures of one host with one user name. Longer texts are cut. */
struct failed_logins {
	char host[64]; /* empty for a Unix socket */
	char user[64]; /* empty if there is no such user */
	uint64_t count, last_ms;
	uint16_t port; /* of the last one */
};

/* FROM and NAME are as for audit_failed_login. */
void failed_logins_add(const char *from, struct slice name, uint64_t now_ms);

/* Returns the number of entries that it has copied. */
unsigned failed_logins_copy(struct failed_logins copy[FAILED_LOGINS_MAX], uint64_t now_ms);

#endif
