/* ringctl/table.c: see table.h. */
#include "ringctl/table.h"

#include <stdbool.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "base/assert.h"

#define ELLIPSIS      "..."
#define SHORTENED_MIN 9u /* columns of a shortened cell */

/* The width of each column; 0 if the column is left out. */
struct layout {
	size_t widths[TABLE_COLUMNS_MAX];
	size_t count;
};

static bool
is_continuation(char byte)
{
	return ((unsigned char)byte & 0xc0) == 0x80;
}

static size_t
total_width(const struct layout *l)
{
	size_t total = l->widths[0];

	for (size_t i = 1; i < l->count; i++)
		total += l->widths[i] > 0 ? l->widths[i] + 1 : 0;
	return total;
}

static size_t
natural_width(const struct table_column *column, json_t *rows, size_t index)
{
	size_t width =
	    strlen(column->title) > column->width ? strlen(column->title) : column->width;

	for (size_t i = 0; i < json_array_size(rows); i++) {
		const size_t len =
		    json_string_length(json_array_get(json_array_get(rows, i), index));

		width = len > width ? len : width;
	}
	return width;
}

/* Leaves out the least important column. False if all remaining columns are required. */
static bool
drop_column(struct layout *l, const struct table_column *columns)
{
	size_t least = 0;

	for (size_t i = 1; i < l->count; i++)
		if (l->widths[i] > 0 && columns[i].optional > columns[least].optional)
			least = i;
	if (least > 0)
		l->widths[least] = 0;
	return least > 0;
}

static void
shrink_first_column(struct layout *l, size_t width)
{
	const size_t others = total_width(l) - l->widths[0];
	const size_t room = width > others + SHORTENED_MIN ? width - others : SHORTENED_MIN;

	if (l->widths[0] > room)
		l->widths[0] = room;
}

/* Names and keys often differ only at one end, so a long TEXT loses its middle. */
static void
write_first_cell(FILE *out, const char *text, size_t width)
{
	const size_t len = strlen(text);
	size_t head, tail;

	if (len <= width) {
		(void)fprintf(out, "%-*s", (int)width, text);
		return;
	}
	head = (width - strlen(ELLIPSIS)) / 2;
	tail = len - (width - strlen(ELLIPSIS) - head);
	while (head > 0 && is_continuation(text[head]))
		head--;
	while (is_continuation(text[tail]))
		tail++;
	(void)fprintf(out, "%.*s" ELLIPSIS "%-*s", (int)head, text,
	    (int)(width - strlen(ELLIPSIS) - head), text + tail);
}

static void
write_row(FILE *out, const struct layout *l, json_t *row)
{
	write_first_cell(out, json_string_value(json_array_get(row, 0)), l->widths[0]);
	for (size_t i = 1; i < l->count && i < json_array_size(row); i++)
		if (l->widths[i] > 0)
			(void)fprintf(out, " %*s", (int)l->widths[i],
			    json_string_value(json_array_get(row, i)));
	(void)fputc('\n', out);
}

void
table_write(FILE *out, const struct table_column *columns, size_t count, json_t *rows, size_t width)
{
	struct layout l = {.count = count};
	json_t *header = json_array();

	ASSERT(count > 0 && count <= TABLE_COLUMNS_MAX && columns[0].optional == 0);
	for (size_t i = 0; i < count; i++) {
		l.widths[i] = natural_width(&columns[i], rows, i);
		(void)json_array_append_new(header, json_string(columns[i].title));
	}
	while (total_width(&l) > width && drop_column(&l, columns))
		;
	shrink_first_column(&l, width);
	write_row(out, &l, header);
	for (size_t i = 0; i < json_array_size(rows); i++)
		write_row(out, &l, json_array_get(rows, i));
	json_decref(header);
}

/* Returns the length of the first line of TEXT, which is longer than WIDTH. */
static size_t
first_line(const char *text, size_t width)
{
	const char *command = strstr(text, ": ringctl "), *space = memrchr(text, ' ', width + 1);
	size_t len = space != NULL ? (size_t)(space - text) : width;

	if (command != NULL && (size_t)(command - text) < len)
		return (size_t)(command - text) + 1;
	while (len > 1 && is_continuation(text[len]))
		len--;
	return len;
}

void
paragraph_write_indented(FILE *out, const char *text, unsigned first, unsigned rest, size_t width)
{
	unsigned indent = first < width ? first : 0;

	ASSERT(width > 0);
	while (strlen(text) > width - indent) {
		const size_t len = first_line(text, width - indent);

		(void)fprintf(out, "%*s%.*s\n", (int)indent, "", (int)len, text);
		text += len + (text[len] == ' ');
		indent = rest < width ? rest : 0;
	}
	(void)fprintf(out, "%*s%s\n", (int)indent, "", text);
}

void
paragraph_write(FILE *out, const char *text, size_t width)
{
	paragraph_write_indented(out, text, 0, 0, width);
}

size_t
terminal_width(size_t otherwise)
{
	struct winsize size;

	return ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_col > 0 ? size.ws_col
									       : otherwise;
}
