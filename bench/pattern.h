/* bench/pattern.h: the Redis commands that --command sends in place of a set. Pure functions.
 *
 * Semicolons separate the commands, and spaces their words. In a word, %k stands for the key, %v for
 * the value and %d for a random digit:
 *
 *	MULTI; HSET %k field%d %v; EXPIRE %k 60; EXEC
 */
#ifndef BENCH_PATTERN_H
#define BENCH_PATTERN_H

#include <stdbool.h>
#include <stddef.h>

#include "base/slice.h"
#include "bench/content.h"
#include "bench/wire.h"

struct pattern {
	struct slice text;     /* borrowed */
	unsigned commands;     /* 0 without --command */
	unsigned keys, values; /* how often %k and %v occur */
};

/* Returns false if a command is empty, or if TEXT has an unknown mark or no %k. */
bool pattern_parse(struct pattern *t, const char *text);

/* Returns the most bytes that pattern_encode writes. */
size_t pattern_bound(const struct pattern *t, const struct op *op);

/* Writes the commands for the set OP at P, and returns the end. The digits follow from the key and
 * the version. */
char *pattern_encode(
    const struct pattern *t, const struct content *c, char *p, const struct op *op);

#endif
