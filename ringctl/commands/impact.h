/* ringctl/commands/impact.h: warns before a change that would evict items or refuse writes.
 *
 * An impact is {"items": N, "evicted_items": N, "refusing_nodes": [NAME], "warnings": [TEXT]}. Items
 * are counted without replicas. It is an estimate, and leaves out the nodes that do not answer.
 */
#ifndef RINGCTL_COMMANDS_IMPACT_H
#define RINGCTL_COMMANDS_IMPACT_H

#include "ringctl/record.h"

struct quota_table;

json_t *impact_new(void);
void impact_warn(json_t *impact, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Prints the warnings. If there are any, asks for consent at a terminal, unless --yes or --dry-run
 * is given. Elsewhere the change goes on, because scripts of earlier releases have no --yes. */
void impact_confirm(const struct options *o, json_t *impact);

/* CHANGE is {NAME: VALUE or null}, as the server spells it. */
json_t *impact_of_settings(const struct record_target *t, json_t *change);

/* Reads the table of pools. Returns false, with an empty table, if the server has none to show. */
bool impact_read_pools(const struct record_target *t, struct quota_table *table);

json_t *impact_of_pools(
    const struct options *o, const struct quota_table *now, const struct quota_table *next);

/* Warns if more keys lack their replicas with NEXT and NEED_NEXT than with NOW and NEED_NOW. A need
 * is the higher of --min-replicas and --sync-replicas. STATS are those of `stats cluster`. */
void impact_add_replicas(json_t *impact, json_t *stats, const struct topology *now,
    unsigned need_now, const struct topology *next, unsigned need_next);

#endif
