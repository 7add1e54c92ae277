/* cluster/node_list.c: see node_list.h. */
#include "cluster/node_list.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/host_port.h"

/* The longest part of a wrong node that a sentence repeats. */
#define SHOWN_MAX 200

/* Whether C holds two parts of one node together. */
static bool
joins(char c)
{
	return c == '=' || c == ':' || c == '/' || c == '@' || c == '*';
}

/* Writes the strict form of LIST to TEXT, which has room for LIST's length, and returns its length. */
static size_t
node_list_write_strict(struct slice list, char *text)
{
	bool comma = false, blank = false;
	size_t n = 0;

	for (size_t i = 0; i < list.len; i++) {
		char c = list.ptr[i];

		comma |= c == ',';
		blank |= byte_is_space(c);
		if (c == ',' || byte_is_space(c))
			continue;
		if (n > 0 && (comma || (blank && !joins(text[n - 1]) && !joins(c))))
			text[n++] = ',';
		comma = blank = false;
		text[n++] = c;
		ASSERT(n <= i + 1);
	}
	return n;
}

/* Returns the first COUNT nodes of LIST, which is strict. */
static struct slice
first_nodes(struct slice list, size_t count)
{
	size_t n = 0;

	while (n < list.len && (list.ptr[n] != ',' || --count > 0))
		n++;
	return slice_of(list.ptr, n);
}

/* Returns the first node of LIST, which is strict and refused, without which the nodes before it are a good list. */
static struct slice
wrong_node(const struct topology_options *options, struct slice list)
{
	size_t good = 0, bad = 1;
	struct slice before, with;

	for (size_t i = 0; i < list.len; i++)
		bad += list.ptr[i] == ',';
	while (bad - good > 1) {
		size_t middle = good + (bad - good) / 2;
		struct topology *t;

		if (topology_parse(&t, options, first_nodes(list, middle)) == TOPOLOGY_OK)
			good = middle;
		else
			bad = middle;
		topology_free(&t);
	}
	ASSERT(bad == good + 1);
	with = first_nodes(list, bad);
	before = good == 0 ? slice_of(list.ptr, 0) : first_nodes(list, good);
	slice_advance(&with, before.len + (good > 0));
	return with;
}

/* Whether a node of the list causes STATUS, and not the options or the length of the list. */
static bool
is_of_a_node(enum topology_status status)
{
	return status == TOPOLOGY_BAD_NODE || status == TOPOLOGY_BAD_NAME ||
	    status == TOPOLOGY_BAD_PORT || status == TOPOLOGY_BAD_WEIGHT ||
	    status == TOPOLOGY_BAD_ZONE || status == TOPOLOGY_DUPLICATE;
}

enum topology_status
node_list_parse(
    struct topology **t, const struct topology_options *options, struct slice list, char *problem)
{
	char *text = malloc(list.len + 1);
	enum topology_status status = TOPOLOGY_NO_MEMORY;
	struct slice strict = {text, 0}, wrong = {NULL, 0};

	*t = NULL;
	if (text != NULL) {
		strict.len = node_list_write_strict(list, text);
		status = topology_parse(t, options, strict);
	}
	if (is_of_a_node(status))
		wrong = wrong_node(options, strict);
	if (wrong.len > 0)
		(void)snprintf(problem, NODE_LIST_PROBLEM_MAX, "in \"%.*s\": %s",
		    (int)(wrong.len < SHOWN_MAX ? wrong.len : SHOWN_MAX), wrong.ptr,
		    topology_status_text(status));
	else if (status != TOPOLOGY_OK)
		(void)snprintf(problem, NODE_LIST_PROBLEM_MAX, "%s", topology_status_text(status));
	free(text);
	return status;
}

/* Returns the offset in NODE, a strict entry, at which its port is missing, or 0. */
static size_t
missing_port_at(const char *node, size_t len)
{
	const char *equals = memchr(node, '=', len), *address = equals != NULL ? equals + 1 : node;
	const size_t address_len = strcspn(address, "/@*#!+~,");

	if (address_len == 0 || host_port_split(slice_of(address, address_len)).has_port)
		return 0;
	return (size_t)(address - node) + address_len;
}

/* Writes the strict list TEXT to OUT with the missing ports. Returns whether any was missing. */
static bool
write_with_ports(FILE *out, const char *text, uint16_t port)
{
	bool added = false;

	while (*text != '\0') {
		const size_t len = strcspn(text, ","), at = missing_port_at(text, len);
		const size_t next = len + (text[len] == ',');

		if (at > 0)
			(void)fprintf(out, "%.*s:%u", (int)at, text, port);
		(void)fwrite(text + at, 1, next - at, out);
		added |= at > 0;
		text += next;
	}
	return added;
}

char *
node_list_add_ports(struct slice list, uint16_t port)
{
	char *strict = calloc(1, list.len + 1), *result = NULL;
	size_t size;
	FILE *out = strict != NULL ? open_memstream(&result, &size) : NULL;
	bool added;

	if (out == NULL) {
		free(strict);
		return NULL;
	}
	(void)node_list_write_strict(list, strict);
	added = write_with_ports(out, strict, port);
	free(strict);
	if (fclose(out) == 0 && added)
		return result;
	free(result);
	return added ? NULL : strndup(list.ptr, list.len);
}

/* The real default port is not known yet, so an added port proves no duplicate. */
bool
node_list_check(struct slice list, char *problem)
{
	const struct topology_options options = {
	    .cluster = SLICE_LITERAL("any"), .epoch = 1, .kind = RING_NATIVE, .points = 1};
	char *complete = node_list_add_ports(list, 11211);
	enum topology_status status = TOPOLOGY_NO_MEMORY;
	struct topology *t = NULL;

	if (complete != NULL)
		status = node_list_parse(&t, &options, slice_of_string(complete), problem);
	if (status == TOPOLOGY_DUPLICATE && !slice_is(list, complete))
		status = TOPOLOGY_OK;
	topology_free(&t);
	free(complete);
	return !is_of_a_node(status);
}
