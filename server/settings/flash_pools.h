/* server/settings/flash_pools.h: a pool with values on flash must not stop using flash.
 *
 * Its values need not fit into memory. So reads would miss an item that the new policy promises to
 * keep, or the file would keep a value that flash=no excludes. Such changes are refused. If one takes
 * effect all the same, as by a restart, the node reports the problem flash_stranded. */
#ifndef SERVER_SETTINGS_FLASH_POOLS_H
#define SERVER_SETTINGS_FLASH_POOLS_H

#include "slab/quota/quota_table.h"

struct store;

/* The pools of one node that use flash, and have values there. */
struct flash_pools {
	char names[QUOTA_POOLS_MAX * (QUOTA_NAME_MAX + 1) + 1]; /* each is followed by a comma */
	enum store_eviction eviction;                           /* of a pool without its own */
};

/* Whether P may move values to flash on a node with the policy EVICTION. */
bool flash_pool_is_eligible(const struct quota_pool *p, enum store_eviction eviction);

/* Whether a pool of T has the setting flash, which releases before 0.5.0 cannot parse. */
bool flash_setting_is_used(const struct quota_table *t);

/* Any thread that holds no entry. EVICTION is the node's policy after the change in question. */
void flash_pools_init(struct flash_pools *f, struct store *st, enum store_eviction eviction);

/* Whether the node of F may get the table NEXT. If not, ERROR says what to do. */
bool flash_pools_permit(
    const struct flash_pools *f, const struct quota_table *next, char error[QUOTA_ERROR_SIZE]);

/* The same for a new policy of the node with the store ST, whose pools stay as they are. */
bool flash_permits_eviction(
    struct store *st, enum store_eviction eviction, char error[QUOTA_ERROR_SIZE]);

#endif
