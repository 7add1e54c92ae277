/* bench/values.h: a file of real values, such as bench/corpus.py makes.
 *
 * Each record is a 4-byte little-endian length, followed by that many bytes.
 */
#ifndef BENCH_VALUES_H
#define BENCH_VALUES_H

#include <stdbool.h>
#include <stddef.h>

#include "base/slice.h"

struct values {
	struct slice *all;
	size_t count;
	void *map;
	size_t map_size;
};

/* Loads at least one value, or returns false and sets *WHY. Call values_fini in both cases. */
bool values_init(struct values *v, const char *path, const char **why);
void values_fini(struct values *v);

#endif
