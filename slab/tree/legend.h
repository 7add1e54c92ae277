/* slab/tree/legend.h: shorter cells for the leaves of lists and streams.
 *
 * A leaf may end with a *legend*, a struct field_names, which says how its cells are coded. The first
 * entry of an empty leaf chooses it. Cells move only between leaves with the same legend. Excerpts are
 * never coded. A list cannot be searched by key, because its keys are coded.
 *
 *	no names   An entry with only a key that is an integer has a tag in its slot (node.h). Its cell
 *	           has no head, and a small integer has no cell. Any other cell is plain.
 *	names      A value is a message without these field names, or a mark and a plain value.
 */
#ifndef SLAB_TREE_LEGEND_H
#define SLAB_TREE_LEGEND_H

#include "slab/tree/tree.h"

#define ESCAPE_GROWTH 3u /* bytes that a cell gains in a leaf whose legend does not suit it */
#define CODED_MAX     (ENTRY_HEAD_MAX + INLINE_MAX + ESCAPE_GROWTH)

/* The legend that suits an entry, and the entry's cell under it. */
struct coding {
	uint32_t legend_size; /* 0 = none suits it */
	struct field_names names;
	uint32_t slot, size; /* SLOT lacks the offset */
	char cell[CODED_MAX];
};

/* E is an entry of a list or a stream, and is not large. */
void legend_choose(const struct tree *t, struct entry e, struct coding *c);

/* N has a legend. */
static inline const struct field_names *
leaf_legend(const struct store *st, const struct node *n)
{
	return (const void *)((const char *)n + leaf_size(st, n) - legend_size(n));
}

/* Whether N has the legend NAMES of SIZE, which may be 0. */
static inline bool
legend_matches(
    const struct store *st, const struct node *n, const struct field_names *names, uint32_t size)
{
	return legend_size(n) == size &&
	    (size == 0 || memcmp(leaf_legend(st, n), names, size) == 0);
}

/* The cell of the entry ENCODED in the finger's leaf, whose legend does not suit it. May use ROOM. */
const char *legend_escape(const struct tree *t, const char *encoded, char room[CODED_MAX]);

/* False if entry I of the finger's leaf does not have KEY, whose code_key is CODED. It reads no blob. */
bool legend_may_have(struct tree *t, uint32_t i, struct slice key, const struct coded *coded);

#endif
