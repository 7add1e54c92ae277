/* cluster/agreement/rules.h: names for the rules of agreement, where the code keeps them.
 *
 * RULE(SYMBOL) is true. The search of t/agreement compiles the same files with RULES_CAN_BE_LEFT_OUT, leaves out one rule
 * at a time, and shows what goes wrong then: so none of them is superfluous, and the search sees what it is there for.
 * LOOK_LAST, LOOK_WAITS, DRAIN and COPY_* are kept by callers (serve.h, read_lease.h), for whom the search stands in.
 */
#ifndef CLUSTER_AGREEMENT_RULES_H
#define CLUSTER_AGREEMENT_RULES_H

#include <stdbool.h>
#include <stdint.h>

#ifdef RULES_CAN_BE_LEFT_OUT
enum agreement_rule {
#define AGREEMENT_RULE(symbol, text) RULE_##symbol,
#include "cluster/agreement/tbl/rules.h"
#undef AGREEMENT_RULE
	RULES
};
extern uint64_t rules_left_out; /* a bit for each rule */
#define RULE(symbol) ((rules_left_out >> RULE_##symbol & 1) == 0)
#else
#define RULE(symbol) true
#endif

#endif
