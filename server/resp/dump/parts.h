/* server/resp/dump/parts.h: a large tree or string whose parts (slab/moment/moment.h) lie in the
 * scratch. Once all have come, a tree can be read like any structure, with a few parts in memory.
 */
#ifndef SERVER_RESP_DUMP_PARTS_H
#define SERVER_RESP_DUMP_PARTS_H

#include "server/resp/dump/scratch.h"
#include "slab/structure.h"

#define PARTS_LOADED 6u

/* Where a part lies. That of a tree has encoded entries, and all but the last have equally many. */
struct part_place {
	uint64_t offset, len;
};

struct dump_parts {
	struct outside_tree tree; /* the first member */
	int error;                /* of a read; the tree's entries then are empty */

	/* The owner's; dump_parts_free frees KEY. */
	struct buffer key;
	uint64_t expires_ms;
	unsigned database;

	/* parts.c's own. */
	struct scratch *scratch;
	struct loaded_part {
		uint32_t index;
		uint64_t used_at; /* 0 = the slot is empty */
		struct buffer bytes, entries;
	} loaded[PARTS_LOADED];
	const struct loaded_part *has_key, *has_value; /* the last results lie in these */
	uint64_t uses;
	uint32_t per_part, finger, arrived;

	uint32_t count;
	struct part_place places[];
};

/* For a value of TYPE with COUNT parts. NULL if memory is out. dump_parts_free takes NULL too. */
struct dump_parts *dump_parts_new(struct scratch *scratch, unsigned type, uint32_t count);
void dump_parts_free(struct dump_parts **parts);

/* Notes the part INDEX, which has ENTRIES. Returns whether all parts have come. */
bool dump_parts_add(
    struct dump_parts *p, uint32_t index, uint32_t entries, struct part_place place);

#endif
