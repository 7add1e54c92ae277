/* server/region/tbl/rules.h: the rules that keep the bound on staleness.
 *
 * REGION_RULE(symbol, text)
 */
