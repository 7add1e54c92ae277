/* auth/audited_keys.h: the key prefixes of --audit-keys, and the log line for an access to them:
 *
 *	audit: app at tcp:10.0.0.1:4711: get session:42
 *
 * Unlike the lines of audit.h, these are not rate-limited. They never contain a value. Any thread.
 */
#ifndef AUTH_AUDITED_KEYS_H
#define AUTH_AUDITED_KEYS_H

#include <stdbool.h>
#include <stdint.h>

#include "base/slice.h"

struct audited_keys;

/* LIST has prefixes separated by commas or whitespace. Quotes around a prefix and a trailing '*'
 * are dropped, so "*" selects all keys. Copies LIST. Returns NULL if memory is out. */
struct audited_keys *audited_keys_new(struct slice list);
void audited_keys_free(struct audited_keys **keys);

/* Whether KEY has one of the prefixes. KEYS may be NULL, which matches nothing. */
bool audited_keys_match(const struct audited_keys *keys, struct slice key);

struct key_access {
	struct slice user; /* empty if the client has not authenticated */
	const char *from;  /* the client's address */
	const char *command;
	struct slice key; /* at most 250 bytes */
	bool refused;
};

void audited_keys_log(struct audited_keys *keys, const struct key_access *access);

/* Returns the number of accesses that were logged; 0 if KEYS is NULL. */
uint64_t audited_keys_count(const struct audited_keys *keys);

#endif
