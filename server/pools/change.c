/* server/pools/change.c: see change.h. */
#include "server/pools/change.h"

/* Whether both tables lack the pool NAME, or have it with the same settings. */
static bool
agree_on(const struct quota_table *a, const struct quota_table *b, const char *name)
{
	const struct quota_pool *x = quota_table_find(a, slice_of_string(name));
	const struct quota_pool *y = quota_table_find(b, slice_of_string(name));
	char x_text[QUOTA_POOL_TEXT_SIZE], y_text[QUOTA_POOL_TEXT_SIZE];

	if (x == NULL || y == NULL)
		return x == y;
	(void)quota_pool_print(x, x_text);
	(void)quota_pool_print(y, y_text);
	return strcmp(x_text, y_text) == 0;
}

bool
pools_tables_equal(const struct quota_table *a, const struct quota_table *b)
{
	for (unsigned i = 0; i < a->count; i++) {
		if (!agree_on(a, b, a->pools[i].name))
			return false;
	}
	return a->count == b->count;
}

/* All removals come first, so that two pools can swap their prefixes or minimums. */
bool
pools_declare(
    struct pools_record *r, const struct quota_table *options, char error[QUOTA_ERROR_SIZE])
{
	struct quota_table next = r->table;
	char text[QUOTA_POOL_TEXT_SIZE];

	for (unsigned i = 0; i < r->table.count; i++) {
		const char *name = r->table.pools[i].name;

		if (!agree_on(&r->declared, options, name))
			(void)quota_table_remove(&next, slice_of_string(name), error);
	}
	for (unsigned i = 0; i < options->count; i++) {
		const size_t len = quota_pool_print(&options->pools[i], text);

		if (!agree_on(&r->declared, options, options->pools[i].name) &&
		    !quota_table_set(&next, slice_of(text, len), error))
			return false;
	}
	r->table = next;
	r->declared = *options;
	return true;
}

bool
pools_change_fits(const struct quota_table *before, const struct quota_table *after,
    const struct pools_vote *node, char error[QUOTA_ERROR_SIZE])
{
	if (node->memory == 0)
		return true;
	for (const struct quota_pool *p = after->pools; p < after->pools + after->count; p++) {
		if (!agree_on(before, after, p->name) &&
		    !quota_pool_fits(p, node->memory, node->smallest_max, error))
			return false;
	}
	return quota_minimums(after, node->memory) <= quota_minimums(before, node->memory) ||
	    quota_minimums_fit(after, node->memory, error);
}
