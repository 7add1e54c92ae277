/* base/losses.h: counts and logs the items that this process has lost.
 *
 * A loss is any removal other than an eviction, an expiry, a client's command, or that of a copy
 * which another node replaces. Any thread may call these functions, with any lock held. */
#ifndef BASE_LOSSES_H
#define BASE_LOSSES_H

#include <stdint.h>

enum loss_reason {
#define LOSS(symbol, name, text) LOSS_##symbol,
#include "base/tbl/losses.h"
#undef LOSS
	LOSS_REASONS
};

#define LOSS_UNKNOWN 0u /* in place of a number of items */

struct loss {
	uint64_t items;
	uint64_t uncounted; /* losses of an unknown number of items */
	uint64_t last;      /* Unix time; 0 = never */
};

void losses_add(enum loss_reason reason, uint64_t items);
struct loss losses_read(enum loss_reason reason);
struct loss losses_total(void); /* of all reasons */
void losses_reset(void);

/* Logs one line for each reason with new losses, unless it has had one in the last PAUSE seconds. */
#define LOSSES_LOG_PAUSE 10u
void losses_log(unsigned pause);

const char *loss_name(enum loss_reason reason);
const char *loss_text(enum loss_reason reason);

/* Returns "5 items" or the like, which may be in TEXT. */
#define LOSS_AMOUNT_MAX 48
const char *loss_amount(const struct loss *loss, char text[LOSS_AMOUNT_MAX]);

#endif
