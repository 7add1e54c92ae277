/* ringctl/restore/filter.h: the keys that --prefix and --redis-db select. Any thread.
 *
 * A key must be in that database, and begin with one of the prefixes. Without --redis-db, the
 * prefixes apply in all databases.
 */
#ifndef RINGCTL_RESTORE_FILTER_H
#define RINGCTL_RESTORE_FILTER_H

#include "cluster/logfile.h"
#include "ringctl/ringctl.h"

/* Dies if a prefix is empty, which is more often an unset variable than a request for all keys. */
void filter_check(const struct options *o);

bool filter_is_set(const struct options *o);

/* Whether ITEM is a selected key. Libraries and the server's hidden items are no keys. */
bool filter_selects(const struct options *o, const struct logfile_record *item);

/* Applies only the prefixes, to a whole KEY. */
bool filter_selects_key(const struct options *o, struct slice key);

/* Returns a new string such as "with the prefix job: in database 2". */
json_t *filter_describe(const struct options *o);

/* Warns that the filter has selected no key of the input NAME. Dies if a prefix looks like a
 * pattern. */
void filter_report_no_match(const struct options *o, const char *name);

#endif
