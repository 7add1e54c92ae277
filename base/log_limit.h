/* base/log_limit.h: debug lines about events that are rare, but can come in storms. */
#ifndef BASE_LOG_LIMIT_H
#define BASE_LOG_LIMIT_H

#include <stdbool.h>
#include <stdint.h>

#define LOG_LIMIT_LINES 10u

/* Whether to write a debug line now: the level is on, and this second has had fewer than
 * LOG_LIMIT_LINES lines of KIND. The first line beyond that is reported as omitted.
 * KIND is any number, such as the address of a literal. Two kinds may share a limit. Any thread. */
bool log_limit_admits(uintptr_t kind);

/* The same for a line of any level. */
bool log_limit_admits_any(uintptr_t kind);

#endif
