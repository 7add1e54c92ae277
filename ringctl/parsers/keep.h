/* ringctl/parsers/keep.h: the argument of backup --keep, such as "7", "30d" or "7,30d". */
#ifndef RINGCTL_PARSERS_KEEP_H
#define RINGCTL_PARSERS_KEEP_H

#include <stdint.h>

#include "base/slice.h"

/* A backup stays if either rule covers it. 0 means that the rule was not given. */
struct keep {
	uint64_t count, seconds;
};

/* Returns NULL, or what is wrong with TEXT. Of two counts or two ages, the larger one applies. */
const char *keep_parse(struct keep *keep, struct slice text);

#endif
