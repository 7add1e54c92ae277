/* ringctl/import/fit.h: whether a source fits into the target's free memory.
 *
 * The target is full as soon as one node or one of its pools is, so each has its own account. There
 * are two estimates. The size that the source reports is known at once, and is divided like the ring.
 * The items are known only as they are read, but each is charged to its pool on its holders.
 */
#ifndef RINGCTL_IMPORT_FIT_H
#define RINGCTL_IMPORT_FIT_H

#include "ringctl/fleet.h"

struct fit;

/* Asks the nodes of FLEET, which must outlive the result, unchanged. A node that does not answer has
 * no limit. With WILL_FLUSH, the memory of the present items counts as free. */
struct fit *fit_new(const struct fleet *fleet, bool will_flush);
void fit_free(struct fit **f);

/* Notes that the source has about BYTES[DB] in its database DB. Call it before fit_add. */
void fit_expect(struct fit *f, const uint64_t bytes[KEY_DATABASES]);

/* Charges an item that is stored under NAME, and has BYTES of key and value. Any thread. */
void fit_add(struct fit *f, struct slice name, uint64_t bytes);

/* Warns of the account that lacks the most memory, if any, once in a run of the program. IS_PARTIAL:
 * more items may follow. Any thread. */
void fit_warn(const struct fit *f, bool is_partial);

/* ---------------------------------------------------------------- for restore --replace
 *
 * These need WILL_FLUSH, and one thread at a time. They take the BYTES of memory that an item needs. */

/* Add an item that will be stored, and one that will be deleted before. */
void fit_charge(struct fit *f, struct slice name, uint64_t bytes);
void fit_credit(struct fit *f, struct slice name, uint64_t bytes);

/* Whether all nodes compress the pool of NAME; the largest structure that this pool accepts. */
bool fit_compresses(const struct fit *f, struct slice name);
uint64_t fit_key_max(const struct fit *f, struct slice name);

/* Adds to the BYTES of ITEMS what their index takes of the memory limit (slab/budget.h). */
uint64_t fit_with_index(uint64_t bytes, uint64_t items);

/* Returns NULL if the charged items fit, and otherwise a new string such as "does not fit: ...".
 * DELETES_ALL: no present item stays. Each node needs SLACK more bytes. */
json_t *fit_shortage(const struct fit *f, bool deletes_all, uint64_t slack);

#endif
