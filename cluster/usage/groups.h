/* cluster/usage/groups.h: sorts keys into groups by prefix, and adds up what each group holds.
 *
 * A key consists of *segments*, each of which ends with the delimiter (-D) or with the key. A
 * group is named after the first segment behind the prefix that was asked for. A star at the end of
 * a name stands for any text up to the delimiter:
 *
 *	key               prefix    name       wider names
 *	user:42:cart                user:      *:
 *	user:42:cart      user:     42:        *:
 *	user:42:cart      user:*:   cart       *
 *	app7:x                      app7:      app*:  *:
 *	session_8f3a                session_*  *
 *
 * If there are too many groups, the small ones are folded into groups with wider names.
 */
#ifndef CLUSTER_USAGE_GROUPS_H
#define CLUSTER_USAGE_GROUPS_H

#include "base/buffer.h"
#include "base/key_name.h"

#define USAGE_PREFIX_MAX KEY_HEAD_MAX
#define USAGE_NAME_MAX   96u

/* Estimates and their variances. Both add up over disjoint sets of keys. */
struct usage_amount {
	double items, bytes, items_variance, bytes_variance;
};

/* The half-width of a 95 % confidence interval, in standard deviations. */
#define USAGE_CONFIDENCE 1.96

static inline void
usage_amount_add(struct usage_amount *sum, const struct usage_amount *a)
{
	sum->items += a->items;
	sum->bytes += a->bytes;
	sum->items_variance += a->items_variance;
	sum->bytes_variance += a->bytes_variance;
}

/* ---------------------------------------------------------------- names */

struct usage_name {
	uint8_t len;
	char text[USAGE_NAME_MAX];
};

/* Whether KEY begins with PREFIX. If so, *NAME is the name of its group. */
bool usage_name_of(
    struct key_parts key, struct slice prefix, char delimiter, struct usage_name *name);

/* Returns the complete segments of PREFIX: the text that the names of its groups follow. */
struct slice usage_prefix_base(struct slice prefix, char delimiter);

/* What a wider name replaces with a star. */
enum usage_width {
	USAGE_IDS,   /* all from the first word with a digit on */
	USAGE_WORDS, /* all behind the first punctuation */
	USAGE_ALL,
};

struct usage_name usage_name_widen(struct slice name, enum usage_width width, char delimiter);

/* ---------------------------------------------------------------- tables */

struct usage_group {
	struct usage_amount amount;
	uint32_t name_at, name_len;
};

/* A zeroed table may be finished. If memory runs out later, NAMES has failed. */
struct usage_groups {
	struct usage_group *rows;
	uint32_t count, capacity;
	struct buffer names;

	/* groups.c's own. */
	uint32_t *slots, mask;
	uint64_t seed;
};

/* False if memory is out. Clients choose the names, so they must not know SEED. */
bool usage_groups_init(struct usage_groups *g, uint32_t capacity, uint64_t seed);
void usage_groups_fini(struct usage_groups *g);

/* Adds AMOUNT to the group NAME. If the table is full, a new name counts as "*". */
void usage_groups_add(struct usage_groups *g, struct slice name, const struct usage_amount *amount);

static inline struct slice
usage_group_name(const struct usage_groups *g, const struct usage_group *row)
{
	return slice_of(buffer_bytes(&g->names).ptr + row->name_at, row->name_len);
}

/* A group keeps its name if it has at least one of PARTS parts of TOTAL's items or bytes. */
struct usage_fold {
	enum usage_width width;
	char delimiter;
	struct usage_amount total;
	unsigned parts;
};

/* Adds ROW of FROM to TO, with a wider name if it is small. After USAGE_ALL, TO has at most
 * 2 * PARTS + 2 groups. */
void usage_groups_fold(const struct usage_groups *from, uint32_t row, const struct usage_fold *how,
    struct usage_groups *to);

#endif
