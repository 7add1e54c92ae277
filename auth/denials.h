/* auth/denials.h: the latest refused commands and failed logins of this process, for ACL LOG. Any
 * thread; the lock has the rank AUTH. */
#ifndef AUTH_DENIALS_H
#define AUTH_DENIALS_H

#include <stdint.h>

#include "base/buffer.h"

#define DENIALS_MAX     1024u
#define DENIAL_TEXT_MAX ((size_t)1024) /* a longer string is cut */

enum denial_reason {
	DENIED_LOGIN,
	DENIED_COMMAND,
	DENIED_KEY,
	DENIED_CHANNEL,
	DENIED_DATABASE,
	DENIAL_REASONS,
};

enum denial_context { DENIED_AT_TOP, DENIED_IN_MULTI, DENIED_IN_SCRIPT };

struct denial {
	enum denial_reason reason;
	enum denial_context context;
	struct slice object; /* the command, key, channel or database */
	struct slice user;
	struct slice client; /* as in CLIENT INFO */

	/* Set by denials_add. The times are Unix times. */
	uint64_t id, count, created_ms, updated_ms;
};

/* Copies DENIAL. As in Redis, it only counts a recent entry again if that differs in the client alone. */
void denials_add(struct denial denial, uint64_t now_ms);

/* Appends at most MOST entries to COPY, newest first, and returns their number. */
size_t denials_copy(struct buffer *copy, size_t most);
bool denials_take(struct slice *copy, struct denial *denial);

/* Removes the entries. The totals stay. */
void denials_clear(void);
uint64_t denials_total(enum denial_reason reason);

#endif
