/* ringctl/verify/ledger.h: pairs the keys of the source with those of the cluster.
 *
 * Both sides come in any order. Their keys and fingerprints are spread over 1,024 piles by a hash,
 * and each pile is then sorted in memory.
 */
#ifndef RINGCTL_VERIFY_LEDGER_H
#define RINGCTL_VERIFY_LEDGER_H

#include "ringctl/upstream/fingerprint.h"

#define LEDGER_LIBRARIES KEY_DATABASES /* the database of the libraries of functions */

enum side { SIDE_SOURCE, SIDE_CLUSTER, SIDES };

struct pair {
	unsigned database;
	struct slice key;
	struct fingerprint sides[SIDES];
};

struct ledger;

struct ledger *ledger_new(void);
void ledger_free(struct ledger **l);

/* Any thread. A key may come more than once. */
void ledger_add(struct ledger *l, enum side side, unsigned database, struct slice key,
    const struct fingerprint *f);

/* Empties L, and visits each key once. Of several copies on one side, it takes one for which
 * DIFFERS holds, if there is any. */
struct ledger_visitor {
	bool (*differs)(void *context, const struct pair *pair);
	void (*visit)(void *context, const struct pair *pair);
	void *context;
};

void ledger_join(struct ledger *l, const struct ledger_visitor *visitor);

#endif
