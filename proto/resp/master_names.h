/* proto/resp/master_names.h: parses --sentinel-names, for the server and for `ringctl init`. */
#ifndef PROTO_RESP_MASTER_NAMES_H
#define PROTO_RESP_MASTER_NAMES_H

#include <stdbool.h>

#include "base/slice.h"

#define SENTINEL_NAMES_MAX       64u
#define SENTINEL_NAME_MAX        128u /* bytes */
#define SENTINEL_NAMES_ERROR_MAX 256u

struct sentinel_names {
	unsigned count;
	struct slice list[SENTINEL_NAMES_MAX]; /* each different, and one word of visible ASCII */
};

/* Fills in *NAMES, which point into the comma-separated TEXT. NULL stands for the default name.
 * If TEXT is invalid, returns false with a message in ERROR. */
bool sentinel_names_parse(
    struct sentinel_names *names, const char *text, char error[SENTINEL_NAMES_ERROR_MAX]);

#endif
