/* server/http/stat_lines.c: see stat_lines.h. */
#include "server/http/stat_lines.h"

#include <event2/buffer.h>
#include <string.h>

#include "cluster/topology.h"

bool
stat_lines_next(struct slice *text, struct stat_line *line)
{
	const char *end = text->len > 0 ? memchr(text->ptr, '\r', text->len) : NULL, *blank;

	if (end == NULL || !slice_take_prefix(text, "STAT "))
		return false;
	blank = memchr(text->ptr, ' ', (size_t)(end - text->ptr));
	if (blank == NULL)
		return false;
	line->name = slice_of(text->ptr, (size_t)(blank - text->ptr));
	line->value = slice_of(blank + 1, (size_t)(end - blank - 1));
	slice_advance(text, (size_t)(end + 2 - text->ptr));
	return true;
}

struct slice
stat_lines_value(struct slice text, const char *name)
{
	struct stat_line line;

	while (stat_lines_next(&text, &line))
		if (slice_is(line.name, name))
			return line.value;
	return slice_of("", 0);
}

bool
stat_line_is_of_node(struct stat_line *line, struct slice node)
{
	struct slice figure = line->name;

	if (figure.len <= node.len + 1 || memcmp(figure.ptr, node.ptr, node.len) != 0 ||
	    figure.ptr[node.len] != ':')
		return false;
	slice_advance(&figure, node.len + 1);
	if (memchr(figure.ptr, ':', figure.len) != NULL)
		return false;
	line->name = figure;
	return true;
}

struct slice
stat_lines_text(struct evbuffer *answer)
{
	const unsigned char *bytes = answer != NULL ? evbuffer_pullup(answer, -1) : NULL;

	return bytes != NULL ? slice_of((const char *)bytes, evbuffer_get_length(answer))
			     : slice_of("", 0);
}

void
stat_lines_skip_to_node(struct slice *text, struct slice node)
{
	struct stat_line line;

	for (struct slice rest = *text;
	     stat_lines_next(&rest, &line) && !stat_line_is_of_node(&line, node);)
		*text = rest;
}

struct topology *
stat_lines_topology(struct slice text)
{
	struct slice list = stat_lines_value(text, "full_topology");
	struct topology *t = NULL;

	if (list.len == 0)
		list = stat_lines_value(text, "topology");
	return list.len > 0 && topology_decode(&t, list) == TOPOLOGY_OK ? t : NULL;
}
