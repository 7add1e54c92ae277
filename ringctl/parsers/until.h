/* ringctl/parsers/until.h: the argument of `restore --until`.
 *
 *	2026-03-01T14:05:09Z   2026-03-01 15:05 +01:00   Mar 1 14:05:09   yesterday 2:05 pm
 *	1772373909   10m ago   latest   flush   flush:2   flush@2026-03-01T14:05:09Z
 *
 * A time without a zone is local. "#2" after a time chooses the second flush in it, or its second
 * occurrence on a clock that was set back. */
#ifndef RINGCTL_PARSERS_UNTIL_H
#define RINGCTL_PARSERS_UNTIL_H

#include <stdint.h>

#include "base/slice.h"

#define UNTIL_LAST UINT32_MAX

enum until_kind { UNTIL_LATEST, UNTIL_TIME, UNTIL_FLUSH, UNTIL_FLUSH_AT };

struct until {
	enum until_kind kind;
	uint32_t time;   /* Unix time */
	uint32_t number; /* of the flush or the occurrence, from 1; or UNTIL_LAST */
};

/* Accepts any bytes. NOW is the Unix time. Returns NULL, or what is wrong. */
const char *until_parse(struct slice text, uint32_t now, struct until *out);

#endif
