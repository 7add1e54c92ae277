/* ringctl/backup/parts.h: joins the large structures and strings that a node sends in parts.
 *
 * Parts come in any order, and those of many structures are mixed. So all but a few MiB wait in a file
 * in $TMPDIR, or in memory if that cannot be written. One thread uses them. Zeroed, there are none.
 */
#ifndef RINGCTL_BACKUP_PARTS_H
#define RINGCTL_BACKUP_PARTS_H

#include "ringctl/buffer.h"

struct parts {
	uint64_t incomplete; /* structures; the caller may read it */

	void *trees;                  /* the incomplete ones, for tsearch(3) */
	struct parted_tree *complete; /* until it is taken */
	size_t in_memory;             /* bytes */
	uint64_t filed;               /* bytes */
	bool has_tried_file;
	int fd; /* with HAS_TRIED_FILE; -1 = none */
};

/* The numbers of a PART line. */
struct part_place {
	uint64_t tree, index, count;
};

enum parts_result { PARTS_MORE, PARTS_COMPLETE, PARTS_MALFORMED };

enum parts_result parts_add(struct parts *p, struct part_place place, struct slice bytes);

/* After PARTS_COMPLETE. The first call appends the first part to TO. The second appends the
 * object of TYPE that the others make, and forgets them; it is false if they are malformed. */
void parts_take_first(struct parts *p, struct buffer *to);
bool parts_take_object(struct parts *p, unsigned type, struct buffer *to);

/* Replaces the second call if the parts are those of a string. */
void parts_take_string(struct parts *p, struct buffer *to);

void parts_fini(struct parts *p);

#endif
