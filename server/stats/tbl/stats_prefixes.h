/* server/stats/tbl/stats_prefixes.h: what `stats detail` counts by prefix of key.
 *
 * PREFIX_COUNT(name, unit, text): name is a member of struct prefix_counts, too.
 */
PREFIX_COUNT(get, "keys",     "keys requested by read commands")
PREFIX_COUNT(hit, "keys",     "keys found by read commands")
PREFIX_COUNT(set, "commands", "storage commands")
PREFIX_COUNT(del, "commands", "deletes")
