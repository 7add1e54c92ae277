/* ringctl/parsers/json_value.h: makes the value of a key of its lines in a JSON Lines file.
 *
 * A structure becomes an object (proto/resp/rdb.h). A large value has several lines, its *parts*,
 * which must follow each other. No I/O; each struct json_value belongs to one thread.
 */
#ifndef RINGCTL_PARSERS_JSON_VALUE_H
#define RINGCTL_PARSERS_JSON_VALUE_H

#include "proto/resp/rdb_writer.h"
#include "ringctl/parsers/json_item.h"

/* Begins zeroed. */
struct json_value {
	uint32_t parts; /* that have come of a value that is still open; 0 = none is open */

	/* Of that value, or of the last one. */
	uint32_t database;
	struct buffer key;
	enum json_kind kind;

	/* The assembler's own. */
	struct json_item *line;
	struct rdb_writer writer;
	struct buffer string, decoded[2];
	uint64_t count; /* of members or messages */
	struct rdb_id last_id;
};

/* Whether the valid line J is the next part of the open value. */
bool json_value_continues(const struct json_value *v, const struct json_item *j);

/* Adds the valid line J. A first part drops the open value. Returns false, with the cause in J->error,
 * and drops the value if the line does not fit. Unless V->parts says that more must come, J->item is
 * complete afterwards, and lasts until the next call or json_item_fini. */
bool json_value_add(struct json_value *v, struct json_item *j);

void json_value_fini(struct json_value *v);

#endif
