/* ringctl/import/rivals.h: the items that the target has under the keys of an import.
 *
 * A dry run looks for them to predict which keys are skipped. --strict compares them with the
 * source's, because a key that the target has with the same value is no loss. One thread at a time.
 */
#ifndef RINGCTL_IMPORT_RIVALS_H
#define RINGCTL_IMPORT_RIVALS_H

#include "ringctl/fleet.h"
#include "ringctl/skips.h"
#include "ringctl/upstream/fingerprint.h"
#include "ringctl/writer.h"

struct rivals;

/* The arguments must outlive the result. */
struct rivals *rivals_new(const struct fleet *fleet, struct skips *skips);
void rivals_free(struct rivals **r);

/* Whether rivals_settle must come before the next rivals_add. */
bool rivals_are_full(const struct rivals *r);

/* Notes that ITEM, which has the fingerprint F, goes to DATABASE. Returns the receipt to put it
 * with: RECEIPT, or one of its own if that is NULL. */
struct writer_receipt *rivals_add(struct rivals *r, const struct import_item *item,
    unsigned database, const struct fingerprint *f, struct writer_receipt *receipt);

/* Looks up the items since the last call, which have been flushed, unless they were stored. In a dry
 * run it looks up all, corrects their receipts, and returns how many the target has. */
size_t rivals_settle(struct rivals *r);

#endif
