/* ringctl/export/convert.h: reads the structures of a walk, and encodes them for a release of Redis. */
#ifndef RINGCTL_EXPORT_CONVERT_H
#define RINGCTL_EXPORT_CONVERT_H

#include "base/number.h"
#include "proto/resp/rdb_writer.h"
#include "ringctl/export/export.h"

/* The events of a structure, without the fields that had expired at its beginning. */
struct events {
	const struct walk_item *item;
	struct slice rest;
	int64_t now_ms;
	struct rdb_reader reader; /* has the family */
};

/* Begins at the first event of ITEM, which must outlive E. */
void events_init(struct events *e, const struct walk_item *item, uint64_t now_ms);

/* Takes the next event. After the last one, it frees what E holds and returns false. Dies if the
 * structure cannot be read. */
bool events_next(struct events *e, struct rdb_event *event);

/* Begins zeroed, except for X. */
struct converter {
	struct exporter *x;
	struct rdb_writer writer;
	bool has_noted[2]; /* that streams lose their counts, or their active times */
};

/* Makes ITEM, a string or a structure, fit the release of the export, and reports what that costs.
 * Its value lasts until the next call. *NEEDS becomes the oldest version that holds the result.
 * Returns false, and counts a skip, if nothing is left of the item. */
bool convert(struct converter *c, struct walk_item *item, enum rdb_version *needs);

void converter_fini(struct converter *c);

#endif
