/* auth/users.h: the file of --users: who may log in, and what each may do.
 *
 *	# name   hash          groups          prefixes of keys; none: all keys
 *	alice    scrypt:14:... read,write      user: session:
 *	ops      scrypt:14:... all
 *	worker7                read,write      queue:
 *	*                      read            public:
 *	report   sha256:2bb... rules %R~* +@read
 *	old      scrypt:14:... off read
 *
 * The hash may be a list (password.h). A user that is `off` can do nothing. After `rules` come Redis'
 * rules for keys, channels, databases and commands. "default nopass" implies a line for *.
 *
 * Blanks and tabs divide the words. A user without a hash logs in by a certificate. The line * is for clients that have not logged in. A file
 * is read as people and their editors save it (base/text_file.h), and as a whole: where one line is wrong, all of it is.
 *
 * Any thread may look users up while nobody frees them.
 */
#ifndef AUTH_USERS_H
#define AUTH_USERS_H

#include <stdbool.h>

#include "base/buffer.h"
#include "base/slice.h"
#include "base/text_file.h"

enum {
#define GROUP(symbol, ...) USER_INDEX_##symbol,
#include "auth/tbl/groups.h"
#undef GROUP
	USER_GROUPS
};

/* Groups of commands: bits. */
enum user_group {
#define GROUP(symbol, ...) USER_##symbol = 1u << USER_INDEX_##symbol,
#include "auth/tbl/groups.h"
#undef GROUP
};
#define USER_ALL ((1u << USER_GROUPS) - 1)

/* The word no-bcast among the groups takes the names of keys away from `read`: CLIENT TRACKING
 * with BCAST, and user_lists_own_keys. */
#define USER_NO_BCAST (1u << USER_GROUPS)

/* Only in user.shared: statistics, which need no permission otherwise. */
#define USER_INFO (USER_NO_BCAST << 1)

/* Only in user.shared: the rules permit SHUTDOWN, which `administer` does not imply. */
#define USER_SHUTDOWN (USER_INFO << 1)

/* The same for CLIENT PAUSE. */
#define USER_PAUSE (USER_SHUTDOWN << 1)

/* A longer name or password, in bytes, is none. */
#define USER_TEXT_MAX 255u

/* The name of clients that have not logged in. */
#define USER_ANYBODY "*"

/* The user of Redis' AUTH without a name. */
#define USER_DEFAULT "default"

/* Words of a line. */
#define USER_OFF   "off"
#define USER_RULES "rules"

/* The first word of user.rules if the user may use no key at all. */
#define USER_NO_KEYS "resetkeys"

/* In user.rules, the rules after this word do not apply to a command under its new name. */
#define USER_RENAMED "renamed"

#define USER_ACL_MAX     4096u /* users with Redis' rules */
#define USER_GETTERS_MAX 32u   /* bits of user.getters */
#define USERS_ERROR_MAX  512u
#define USERS_TEXT_MAX   ((size_t)1 << 20)

struct user {
	struct slice name;
	struct slice hash; /* see password.h; empty: no password fits */
	unsigned groups;   /* bits of enum user_group */
	unsigned line;     /* of the file */
	uint32_t since; /* the server numbers its lists: each one from this on has had the user */
	unsigned prefix_count;
	uint32_t getters; /* with RULES: a bit for each selector that permits GET or MGET */
	const struct slice *prefixes; /* NULL: all keys */

	/* Of a user with Redis' ACL rules (acl.h), unless it may do everything. selector.h describes
	 * RULES. GROUPS then has what any of its commands needs, and only SHARED applies in the other
	 * protocols. */
	struct slice rules;
	unsigned shared;
	bool is_disabled; /* it cannot log in, and has no GROUPS */
	bool is_implied;  /* USER_ANYBODY, as a copy of a default user without a password */

	/* What the user's line says, even if the user is disabled. */
	bool has_rule_line;
	unsigned permissions; /* without rules */
	struct slice rights;  /* from the permissions, or from USER_RULES, to the end */
};

struct users {
	struct user *list; /* in the order of their names */
	unsigned count;
	unsigned odd_line; /* the first line with a prefix that looks like a pattern; 0 = none */
	bool is_acl; /* as in Redis: hashes are quick to check, and certificates name no user */
	struct buffer renames; /* struct acl_rename */
	struct buffer hidden;  /* the same as rules that all users have: " -keys renamed -config" */
	/* for users.c and acl.c alone */
	struct text_file file; /* which the slices point into */
	struct buffer text;    /* the same, for rules and with IS_ACL */
	struct buffer copy;    /* the memory of FILE, after users_init_text */
	struct slice *prefixes;
	struct slice *joined; /* one block with all that the users from users_join point to */
};

/* Reads the file PATH. False, with a sentence in ERROR that names file and line and has nothing that may be a password. Then
 * nothing is left. */
bool users_init(struct users *users, const char *path, char error[USERS_ERROR_MAX]);
void users_fini(struct users *users);

/* The same for a copy of TEXT. It accepts unknown commands, which a later release may have. */
bool users_init_text(struct users *users, struct slice text, char error[USERS_ERROR_MAX]);

/* The same with a copy of RENAMES (struct acl_rename), which may be NULL. */
bool users_init_text_renamed(struct users *users, struct slice text, const struct buffer *renames,
    char error[USERS_ERROR_MAX]);

/* Adds copies of the users of FROM that have no flag in IS_LEFT_OUT; their names are new to USERS.
 * Both lists come from a text, and USERS is joined only once. Returns what is wrong, or NULL. */
const char *users_join(struct users *users, const struct users *from, const bool *is_left_out);

/* Appends the text of USERS, also of those from acl.h: sorted, without comments and renames. False
 * if memory is out, or if no line can express one of the names or selectors. */
bool users_write_text(const struct users *users, struct buffer *out);

/* For edits: users_init_text without a copy, and without users_commands. Returns what is wrong, which may
 * be users_no_memory, or NULL. USERS needs users_fini() in either case. */
const char *users_parse(struct users *users, struct slice text);
extern const char users_no_memory[];

/* What a server knows about Redis commands. Without it, rules give a user no groups. */
struct users_commands {
	const char *(*check_rule)(struct slice rule); /* see struct acl */
	void (*grant)(
	    const struct users *users, struct user *user); /* sets groups, shared, getters */
};

/* Before any thread starts. */
void users_set_commands(struct users_commands commands);

/* Whether a new user can have NAME. */
bool user_name_is_valid(struct slice name);
#define USER_NAME_ADVICE                                                                           \
	"a user name has 1 to 255 bytes, no spaces or control characters, and does not start with # or a quote"

/* Puts the list in the order that users_find needs. */
void users_sort(struct users *users);
int user_name_order(struct slice a, struct slice b); /* as memcmp */

/* Return the user NAME, and the line for those who have not logged in; NULL where there is none. */
const struct user *users_find(const struct users *users, struct slice name);
const struct user *users_anybody(const struct users *users);

/* Returns what is wrong with LINE as a user's line in the file, or NULL. */
const char *user_line_check(struct slice line);

/* Reads a list such as "read,write" into *GROUPS. False where a word of it is no group. */
bool user_groups_parse(struct slice text, unsigned *groups);

/* Whether all of GROUPS are granted to USER, for whatever keys. */
static inline bool
user_has(const struct user *user, unsigned groups)
{
	return (user->groups & groups) == groups;
}

/* The same for clients that do not speak Redis' protocol. GROUPS may include USER_INFO. */
static inline bool
user_shares(const struct user *user, unsigned groups)
{
	return user->rules.len > 0 ? (user->shared & groups) == groups
				   : user_has(user, groups & ~USER_INFO);
}

/* Returns the name of the first of GROUPS, which is one at least. */
const char *user_group_name(unsigned groups);

/* Returns the key prefix that WORD specifies: "user:*" means "user:", and "*" the empty prefix. */
struct slice key_prefix_of(struct slice word);

/* Returns a copy of USER, without the hash, in one block from malloc. NULL if memory is out. */
struct user *user_copy(const struct user *user);

/* Whether KEY is within the prefixes of USER. For other patterns, see selector.h. */
bool user_has_key(const struct user *user, struct slice key);

/* Whether USER has key prefixes, and may list the keys within them without `dump`. CLIENT TRACKING
 * with BCAST shows a reader the same names. Redis' rules have to name the commands instead. */
static inline bool
user_lists_own_keys(const struct user *user)
{
	return user->prefix_count > 0 && user->rules.len == 0 && user_has(user, USER_READ) &&
	    !user_has(user, USER_NO_BCAST);
}

/* Whether USER may read and write all keys. */
static inline bool
user_is_free(const struct user *user)
{
	return user_shares(user, USER_READ | USER_WRITE) && user->prefix_count == 0 &&
	    !slice_has_prefix(user->rules, USER_NO_KEYS);
}

#endif
