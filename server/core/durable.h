/* server/core/durable.h: asks whether a rule of tbl/durable_rules.h applies.
 *
 * Two flags mean "durable": the node's option, and the topology's flag. The voters set the flag after
 * all nodes have the option, and clear it after one has restarted with --durable=no. So a rule reads
 * the option if it must hold before this node learns of the flag, or on a standalone server. It reads
 * the topology if the nodes must agree on it, or if it applies to sidecars, which lack the option.
 *
 * Each macro only reads its flag, and t/house/durable.py checks that the table names the same flag.
 * In a build with --enable-debug-commands, RINGCACHED_WITHOUT_RULE=NAME turns one rule off.
 */
#ifndef SERVER_CORE_DURABLE_H
#define SERVER_CORE_DURABLE_H

#ifdef DEBUG_COMMANDS
enum durable_rule {
#define DURABLE_RULE(name, ...) DURABLE_RULE_##name,
#include "server/core/tbl/durable_rules.h"
#undef DURABLE_RULE
	DURABLE_RULES
};
extern enum durable_rule durable_rule_left_out; /* set before main; DURABLE_RULES = none */
#define DURABLE_IF(rule, flag) ((flag) && durable_rule_left_out != (rule))
#else
#define DURABLE_IF(rule, flag) (flag)
#endif

/* The option, in a struct settings or a struct replicate_options. */
#define DURABLE_OPTION(name, options) DURABLE_IF(DURABLE_RULE_##name, (options)->durable)

/* The topology's flag: in the topology T, in the placement of the replicate_worker W, or in a copy. */
#define DURABLE_TOPOLOGY(name, t) DURABLE_IF(DURABLE_RULE_##name, topology_is_durable(t))
#define DURABLE(name, w)          DURABLE_IF(DURABLE_RULE_##name, (w)->placement.durable)
#define DURABLE_COPY(name, flag)  DURABLE_IF(DURABLE_RULE_##name, flag)

#endif
