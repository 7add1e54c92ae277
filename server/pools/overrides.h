/* server/pools/overrides.h: the cluster-wide values of settings, which override each node's options.
 *
 * The table is text, with one line "NAME STAMP VALUE [operator]" for each setting. Nothing here knows
 * what a name means, so the settings of a later release are kept. All functions are pure. */
#ifndef SERVER_POOLS_OVERRIDES_H
#define SERVER_POOLS_OVERRIDES_H

#include <stdint.h>

#include "base/slice.h"

#define OVERRIDES_SIZE       4096u
#define OVERRIDE_CHANGE_SIZE 1024u /* these three with a NUL */
#define OVERRIDE_NAME_SIZE   48u
#define OVERRIDE_VALUE_SIZE  256u

/* A zeroed table is empty. */
struct overrides {
	size_t len;
	char text[OVERRIDES_SIZE];
};

struct override {
	char name[OVERRIDE_NAME_SIZE]; /* lower-case letters, digits, '-' and '_' */
	/* Printable ASCII without spaces; empty only in a change. */
	char value[OVERRIDE_VALUE_SIZE];
	uint64_t stamp;        /* about the microseconds since 1970; new with each `set` */
	bool is_from_operator; /* who has the cluster secret */
};

static inline struct slice
overrides_text(const struct overrides *t)
{
	return slice_of(t->text, t->len);
}

/* False, and T is unchanged, if TEXT is malformed or too long. */
bool overrides_parse(struct overrides *t, struct slice text);

/* Takes a line off REST, which is a part of overrides_text(). False at the end. */
bool overrides_next(struct slice *rest, struct override *entry);

bool overrides_find(const struct overrides *t, const char *name, struct override *entry);

/* A change has words with one space between them: "NAME=VALUE" sets a value, and "NAME" removes it.
 * Takes a word off REST. False at the end, and if the word is malformed. */
bool overrides_next_change(struct slice *rest, struct override *entry);

/* False, and T is unchanged, if CHANGE is malformed or the result is too long. */
bool overrides_change(
    struct overrides *t, struct slice change, uint64_t stamp, bool is_from_operator);

#endif
