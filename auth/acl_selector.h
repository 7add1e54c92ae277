/* auth/acl_selector.h: for acl.c and user_rules.c. Reads the key, channel and command rules of one
 * selector, and writes them in the forms of selector.h. */
#ifndef AUTH_ACL_SELECTOR_H
#define AUTH_ACL_SELECTOR_H

#include "auth/acl.h"

/* Zero it. It points into the rules that it has been given. */
struct acl_selector {
	bool has_all_keys, has_all_channels;
	bool chose_channels; /* acl-pubsub-default does not apply */
	bool chose_databases;
	struct slice databases;           /* then: their numbers, with commas */
	struct buffer patterns;           /* of keys */
	struct buffer channels, commands; /* each rule follows a space */
};

enum acl_result { ACL_APPLIED, ACL_REFUSED, ACL_OTHER_RULE };

/* With ACL_REFUSED, PROBLEM has the reason. */
enum acl_result acl_selector_apply(
    struct acl_selector *s, const struct acl *acl, struct slice rule, char *problem);

/* Appends S to RECORDS. */
void acl_selector_save(struct acl_selector *s, struct buffer *records);

/* Leaves S zeroed. */
void acl_selector_fini(struct acl_selector *s);

/* Appends two counted strings for the user with the saved SELECTORS: its key prefixes, each followed
 * by a space, and its user.rules. HIDDEN is users.hidden. */
void acl_selectors_write(struct buffer *text, const struct acl *acl, struct slice selectors,
    struct slice hidden, bool is_on);

/* Takes those two strings off TEXT for USER. Its prefixes go to *PREFIXES, which advances. */
void acl_selectors_take(struct slice *text, struct user *user, struct slice **prefixes);

/* Appends the saved SELECTORS as Redis' rules, each after a space. */
void acl_selectors_print(struct buffer *text, struct slice selectors);

/* Whether RULE is WORD, if case is ignored. */
bool acl_rule_is(struct slice rule, const char *word);

#endif
