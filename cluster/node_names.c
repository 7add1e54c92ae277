/* cluster/node_names.c: see node_names.h. */
#include "cluster/node_names.h"

#include <stdio.h>

#define MORE ",..."

const char *
node_names(char text[NODE_NAMES_MAX], const struct topology *t, const bool *chosen)
{
	size_t len = 0;

	text[0] = '\0';
	for (unsigned i = 0; i < topology_count(t); i++) {
		const struct slice name = topology_node_name(t, i);

		if (!chosen[i])
			continue;
		if (len + 1 + name.len + sizeof(MORE) > NODE_NAMES_MAX) {
			(void)snprintf(text + len, NODE_NAMES_MAX - len, MORE);
			break;
		}
		len += (size_t)snprintf(text + len, NODE_NAMES_MAX - len, "%s%.*s",
		    len > 0 ? "," : "", (int)name.len, name.ptr);
	}
	return text;
}
