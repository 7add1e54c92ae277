/* base/closest.h: finds the valid name that is closest to a misspelt one, for error messages.
 *
 * The measure is the optimal string alignment distance: insertions, deletions, substitutions and
 * swaps of neighbours each cost 1. Case does not matter, and '_' equals '-'. Any thread. */
#ifndef BASE_CLOSEST_H
#define BASE_CLOSEST_H

#include <stdbool.h>

#define CLOSEST_NAME_MAX 256

struct closest {
	const char *word;            /* the misspelt name */
	char name[CLOSEST_NAME_MAX]; /* the best offer so far; empty before the first */
	unsigned distance;
};

/* WORD must outlive C. */
void closest_init(struct closest *c, const char *word);

/* Considers the valid NAME. Of equally close names, the first wins. */
void closest_offer(struct closest *c, const char *name);

/* Whether c->name is so close that the word is probably a typing error for it. */
bool closest_is_near(const struct closest *c);

/* Looks for a near name in the directory of PATH, a file that does not exist. If there is one,
 * returns true with the name in c->name. */
bool closest_file(struct closest *c, const char *path);

/* Whether A and B are the same name, apart from case and from '_' for '-'. */
bool closest_same_name(const char *a, const char *b);

#endif
