/* ringctl/commands/lists.c: the list of nodes that a command asks for, made of its words and of the present list. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/number.h"
#include "cluster/node_list.h"
#include "ringctl/commands/commands.h"

struct topology *
list_parse(const struct topology *now, const char *list)
{
	struct topology_options options = *topology_options(now);
	char problem[NODE_LIST_PROBLEM_MAX];
	struct topology *t;

	options.epoch++;
	if (node_list_parse(&t, &options, slice_of_string(list), problem) != TOPOLOGY_OK)
		die(STATUS_USAGE, "invalid node list: %s", problem);
	return t;
}

struct topology *
list_with_nodes(const struct topology *t, const struct topology_node *nodes, uint64_t epoch)
{
	struct topology *copy;

	if (topology_with_nodes(&copy, t, nodes, epoch) != TOPOLOGY_OK)
		die(STATUS_REFUSED,
		    "cannot create the new topology: a size or epoch limit was reached");
	return copy;
}

struct topology *
marked_list(const struct topology *t, unsigned index, bool marked, uint64_t epoch)
{
	struct topology_node nodes[TOPOLOGY_NODES_MAX];

	ASSERT(index < topology_count(t));
	memcpy(nodes, topology_nodes(t), topology_count(t) * sizeof(nodes[0]));
	nodes[index].eligible = !marked;
	return list_with_nodes(t, nodes, epoch);
}

bool
is_same_place(const struct topology_node *a, const struct topology_node *b)
{
	return slice_equal(a->host, b->host) && a->port == b->port && a->peer_port == b->peer_port;
}

bool
find_place(const struct topology *t, const struct topology_node *node, unsigned *index)
{
	for (*index = 0; *index < topology_count(t); ++*index)
		if (is_same_place(node, topology_node(t, *index)))
			return true;
	return false;
}

/* Appends a node of T to LIST, which has room for it. */
static void
append_node(char *list, const struct topology *t, unsigned index)
{
	const char *text = strrchr(topology_encode(t).ptr, ' ') + 1;
	size_t len = strlen(list);

	for (unsigned i = 0; i < index; i++)
		text = strchr(text, ',') + 1;
	(void)snprintf(list + len, TOPOLOGY_TEXT_MAX - len, "%s%.*s", len > 0 ? "," : "",
	    (int)strcspn(text, ","), text);
}

/* LIST becomes that of NOW with the nodes of MORE. One that is there already stays as it is. */
static void
add_nodes(char *list, const struct topology *now, const struct topology *more)
{
	for (unsigned i = 0; i < topology_count(now); i++)
		append_node(list, now, i);
	for (unsigned i = 0; i < topology_count(more); i++) {
		const struct topology_node *node = topology_node(more, i), *there;
		struct slice name = topology_node_name(more, i);
		unsigned index;

		if (find_place(now, node, &index)) {
			struct slice self = topology_node_name(now, index);

			if (!slice_equal(self, name))
				die(STATUS_USAGE,
				    "the node at %.*s:%u is named %.*s and cannot be renamed to %.*s while it is running",
				    (int)node->host.len, node->host.ptr, node->port, (int)self.len,
				    self.ptr, (int)name.len, name.ptr);
			continue;
		}
		if (!topology_find_id(now, node->id, &index)) {
			append_node(list, more, i);
			continue;
		}
		there = topology_node(now, index);
		die(STATUS_USAGE,
		    "node %.*s already exists at %.*s:%u; remove it first or choose another name",
		    (int)name.len, name.ptr, (int)there->host.len, there->host.ptr, there->port);
	}
}

unsigned
find_node(const struct topology *t, const char *name)
{
	unsigned index;

	if (topology_find(t, slice_of_string(name), &index))
		return index;
	for (unsigned i = 0; i < topology_count(t); i++) {
		const struct topology_node *node = topology_node(t, i);
		char place[TOPOLOGY_NAME_MAX + 16];

		(void)snprintf(place, sizeof(place), "%.*s:%u", (int)node->host.len, node->host.ptr,
		    node->port);
		if (strcmp(place, name) == 0)
			return i;
	}
	die(STATUS_USAGE, "unknown node %s; run ringctl nodes to list the nodes", name);
}

/* LIST becomes that of NOW without the nodes that WORDS name. */
static void
remove_nodes(char *list, const struct topology *now, char *words)
{
	bool gone[TOPOLOGY_NODES_MAX] = {false};
	char *more = NULL;

	for (char *name = strtok_r(words, ", \t\n", &more); name != NULL;
	     name = strtok_r(NULL, ", \t\n", &more))
		gone[find_node(now, name)] = true;
	for (unsigned i = 0; i < topology_count(now); i++)
		if (!gone[i])
			append_node(list, now, i);
	if (list[0] == '\0')
		die(STATUS_USAGE, "cannot remove the last node");
}

/* The words behind the first one as one list, from malloc. */
static char *
join(const struct arguments *a)
{
	size_t size = 1, len = 0;
	char *text;

	for (int i = 1; i < a->count; i++)
		size += strlen(a->words[i]) + 1;
	text = allocated(calloc(1, size));
	for (int i = 1; i < a->count; i++)
		len +=
		    (size_t)snprintf(text + len, size - len, "%s%s", i > 1 ? "," : "", a->words[i]);
	return text;
}

/* The list of NOW in which nodes have the weights that WORDS (NAME=WEIGHT...) give them. */
static struct topology *
with_weights(const struct topology *now, char *words)
{
	struct topology_node nodes[TOPOLOGY_NODES_MAX];
	struct topology *next;
	char *more = NULL;

	memcpy(nodes, topology_nodes(now), topology_count(now) * sizeof(nodes[0]));
	for (char *word = strtok_r(words, ", \t\n", &more); word != NULL;
	     word = strtok_r(NULL, ", \t\n", &more)) {
		char *weight = strrchr(word, '=');
		uint32_t number;

		if (weight == NULL)
			die(STATUS_USAGE, "missing weight in %s: expected NAME=WEIGHT", word);
		*weight++ = '\0';
		if (!number_parse_u32(slice_of_string(weight), &number) || number == 0)
			die(STATUS_USAGE, "invalid weight %s: expected a number of 1 or more",
			    weight);
		nodes[find_node(now, word)].weight = number;
	}
	if (topology_with_nodes(&next, now, nodes, topology_epoch(now) + 1) != TOPOLOGY_OK)
		die(STATUS_USAGE,
		    "these weights are out of range or not supported by this ring type");
	return next;
}

static struct topology *
with_copies(const struct topology *now, const char *copies)
{
	struct topology_options options = *topology_options(now);
	const char *nodes = strrchr(topology_encode(now).ptr, ' ') + 1;
	struct topology *next;
	uint32_t number;

	if (!number_parse_u32(slice_of_string(copies), &number) || number > TOPOLOGY_REPLICAS_MAX)
		die(STATUS_USAGE, "invalid number of replicas %s: expected 0 to %u", copies,
		    TOPOLOGY_REPLICAS_MAX);
	options.replicas = number;
	options.epoch++;
	if (topology_parse(&next, &options, slice_of_string(nodes)) != TOPOLOGY_OK)
		die(STATUS_REFUSED,
		    "cannot create the new topology: a size or epoch limit was reached");
	return next;
}

/* The list of NOW with a new node in place of another one. */
static struct topology *
with_other_node(const struct topology *now, const struct arguments *a)
{
	char remove[] = "remove", add[] = "add";
	char *first[] = {remove, a->words[1]}, *second[] = {add, a->words[2]};
	struct topology *without = next_list(now, &(struct arguments){2, first}), *next;

	next = next_list(without, &(struct arguments){2, second});
	topology_free(&without);
	return next;
}

struct topology *
next_list(const struct topology *now, const struct arguments *a)
{
	char list[TOPOLOGY_TEXT_MAX] = "", *words = join(a);
	struct topology *more, *next;

	if (strcmp(a->words[0], "set") == 0) {
		next = list_parse(now, words);
	} else if (strcmp(a->words[0], "add") == 0) {
		more = list_parse(now, words);
		add_nodes(list, now, more);
		topology_free(&more);
		next = list_parse(now, list);
	} else if (strcmp(a->words[0], "replace") == 0) {
		next = with_other_node(now, a);
	} else if (strcmp(a->words[0], "weight") == 0) {
		next = with_weights(now, words);
	} else if (strcmp(a->words[0], LIST_REPLICAS) == 0) {
		next = with_copies(now, words);
	} else if (strcmp(a->words[0], LIST_MOVE) == 0) {
		next = list_with_pins(now, words);
	} else {
		remove_nodes(list, now, words);
		next = list_parse(now, list);
	}
	free(words);
	return next;
}
