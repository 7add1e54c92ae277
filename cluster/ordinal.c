/* cluster/ordinal.c: see ordinal.h. */
#include "cluster/ordinal.h"

#include <ctype.h>
#include <stdio.h>

#include "base/number.h"
#include "cluster/node_list.h"

struct slice
ordinal_prefix(struct slice name)
{
	while (name.len > 0 && isdigit((unsigned char)name.ptr[name.len - 1]))
		name.len--;
	return name;
}

bool
ordinal_of(struct slice name, struct slice prefix, uint32_t *number)
{
	if (name.len == prefix.len || !slice_equal(ordinal_prefix(name), prefix))
		return false;
	slice_advance(&name, prefix.len);
	if (name.len > 1 && name.ptr[0] == '0')
		return false;
	return number_parse_u32(name, number);
}

bool
ordinal_entry(const struct topology_node *node, uint32_t number, char entry[ORDINAL_ENTRY_MAX])
{
	const struct slice prefix = ordinal_prefix(node->name);
	struct slice domain = node->host;

	if (prefix.len == node->name.len || !slice_begins_with(domain, node->name))
		return false;
	slice_advance(&domain, node->name.len);
	if (!slice_has_prefix(domain, "."))
		return false;
	(void)snprintf(entry, ORDINAL_ENTRY_MAX, "%.*s%u=%.*s%u%.*s:%u/%u", (int)prefix.len,
	    prefix.ptr, number, (int)prefix.len, prefix.ptr, number, (int)domain.len, domain.ptr,
	    node->port, node->peer_port);
	return true;
}

bool
ordinal_unlisted(const char *list, const char *name, char entry[ORDINAL_ENTRY_MAX])
{
	const struct topology_options options = {
	    .cluster = SLICE_LITERAL("any"), .epoch = 1, .kind = RING_NATIVE, .points = 1};
	char problem[NODE_LIST_PROBLEM_MAX];
	const struct topology_node *first;
	struct topology *t;
	uint32_t number;
	unsigned index;
	bool is_unlisted;

	if (node_list_parse(&t, &options, slice_of_string(list), problem) != TOPOLOGY_OK)
		return false;
	first = topology_node(t, 0);
	is_unlisted = !topology_find(t, slice_of_string(name), &index) &&
	    ordinal_of(slice_of_string(name), ordinal_prefix(first->name), &number) &&
	    ordinal_entry(first, number, entry);
	topology_free(&t);
	return is_unlisted;
}

static bool
is_numbered(const struct topology *t, struct slice prefix)
{
	uint32_t number;

	for (unsigned i = 0; i < topology_count(t); i++)
		if (!ordinal_of(topology_node(t, i)->name, prefix, &number))
			return false;
	return true;
}

bool
ordinal_is_scaled(const struct topology *saved, const struct topology *given)
{
	const struct topology_options *before = topology_options(saved);
	const struct topology_options *now = topology_options(given);
	const struct slice prefix = ordinal_prefix(topology_node(given, 0)->name);

	if (!topology_may_follow(given, saved) || before->points != now->points ||
	    before->replicas != now->replicas)
		return false;
	return is_numbered(saved, prefix) && is_numbered(given, prefix);
}
