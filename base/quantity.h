/* base/quantity.h: numbers with a unit, as people write them: 64, 64m, 64MB, 1.5 GiB, 30s, 1h30m, 20%. */
#ifndef BASE_QUANTITY_H
#define BASE_QUANTITY_H

#include <stdbool.h>
#include <stdint.h>

#include "base/slice.h"

/* Reads the whole of TEXT. A plain number counts in UNIT, and *OUT in RESULT, which measures the same: "bytes",
 * "kilobytes", "megabytes", "microseconds", "milliseconds", "seconds" or "percent". Where UNIT is none of these ("threads"),
 * only a plain number is one. Case does not matter. False, and *OUT as it was, where TEXT is no such number, or not a
 * whole number of RESULT. Any thread. */
bool quantity_parse(struct slice text, const char *unit, const char *result, uint64_t *out);

/* Returns how many bytes a UNIT of bytes has; 1 for any other. Any thread. */
uint64_t quantity_unit_bytes(const char *unit);

#endif
