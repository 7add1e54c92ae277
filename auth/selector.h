/* auth/selector.h: reads user.rules, and matches keys and channels against them. Any thread.
 *
 * A selector is a set of key patterns, channel patterns and command rules. One selector must permit
 * all of a command. The rules outside of parentheses are the first selector, the root.
 *
 * user.rules travels to the node that runs a script, and has one of two forms:
 *
 *	short   [resetkeys] CHANNELS COMMANDS HIDDEN
 *	long    resetkeys selectors HIDDEN, and for each selector \n KEYS \t CHANNELS \t COMMANDS
 *
 * In the long form, the word "resetdbs" or "db=1,2" can follow KEYS.
 *
 * The short form is for a user with only a root, whose key patterns are user.prefixes. The selectors
 * of the long form have tabs between their words. Release 0.4.0 splits at spaces, so it finds a user
 * without keys, channels and commands there. So does user_has_key. HIDDEN is users.hidden. */
#ifndef AUTH_SELECTOR_H
#define AUTH_SELECTOR_H

#include "auth/users.h"

#define SELECTORS_MARK USER_NO_KEYS " selectors"

#define SELECTOR_NO_DATABASES "resetdbs"
#define SELECTOR_DATABASES    "db="

/* Redis' rules cannot express permissions exactly. So if ACL SETUSER gives rules to a user with
 * permissions, those stay as the root's first command rule: "+permissions=read,write". The second
 * form is for a user with key prefixes, who may list and flush only its own keys. */
#define SELECTOR_PERMISSIONS "+permissions="
#define SELECTOR_PREFIXED    "+prefixed="
#define SELECTOR_IS_PREFIXED (USER_PAUSE << 1)

/* Bits. One pattern must grant all that a command needs of a key. */
enum {
	KEY_ACCESS_ANY = 0, /* as for EXISTS: any pattern that matches will do */
	KEY_ACCESS_READ = 1,
	KEY_ACCESS_WRITE = 2,
	KEY_ACCESS_BOTH = 3,
};

struct selector {
	const struct user *user;
	unsigned number; /* 0: the root */
	struct slice rules;
	char separator;      /* between the words of RULES */
	struct slice common; /* further command rules, with spaces between them */
	struct slice later;  /* the selectors that follow */
};

/* Whether user.rules has the long form. */
static inline bool
user_has_selectors(const struct user *user)
{
	return slice_has_prefix(user->rules, SELECTORS_MARK);
}

/* A user without rules has a root without rules. */
struct selector selector_root(const struct user *user);

/* Moves S to the next selector. False if there is none. */
bool selector_next(struct selector *s);

/* Return the permissions of RULE, or of such a rule in S, with SELECTOR_IS_PREFIXED; or 0. */
unsigned selector_rule_permissions(struct slice rule);
unsigned selector_permissions(const struct selector *s);

/* Takes "~", "%R~" or the like off RULE, and returns what it grants. 0 if RULE is no key rule. */
unsigned selector_take_access(struct slice *rule);

/* Whether S grants ACCESS to KEY or, with IS_PREFIX, to all keys that begin with it. */
bool selector_has_key(const struct selector *s, struct slice key, bool is_prefix, unsigned access);

/* Whether S, which has rules, permits the channel or, with IS_PATTERN, the pattern NAME. */
bool selector_has_channel(const struct selector *s, struct slice name, bool is_pattern);

/* Returns the rule that restricts the databases of S; empty if S has all. */
struct slice selector_databases(const struct selector *s);
bool selector_has_database(const struct selector *s, unsigned db);

/* Whether USER has only Redis' rules, and no rule with permissions. */
bool user_has_only_rules(const struct user *user);

/* Whether any selector of USER, which may be NULL, has a database rule. */
bool user_has_database_rules(const struct user *user);

/* Whether S grants ACCESS to the item with the stored NAME (base/key_name.h). */
bool selector_has_item(const struct selector *s, struct slice name, unsigned access);

/* The questions about a key and a channel for any selector of USER, whatever its commands. */
bool user_reaches_key(const struct user *user, struct slice key, bool is_prefix, unsigned access);
bool user_has_channel(const struct user *user, struct slice name, bool is_pattern);

/* Whether USER may use KEY for PERMISSIONS outside of the Redis protocol, where only the root
 * applies. For USER_FLUSH and USER_FOLLOW, KEY is a prefix. */
bool user_shares_key(const struct user *user, unsigned permissions, struct slice key);

/* For the requests of a sidecar, which have the NAME of a stored item (base/key_name.h) and no Redis
 * command. With USER_READ in PERMISSIONS the sidecar gets the value, and with USER_WRITE it changes
 * the item. With neither, it only locks the item or waits for it. */
bool user_has_item(const struct user *user, unsigned permissions, struct slice name);

/* Removes the keys that USER does not reach from the counted KEYS, from the offset FROM on. Returns
 * how many it has removed. */
size_t user_filter_keys(const struct user *user, struct buffer *keys, size_t from);

#endif
