/* ringctl/table.h: tables and sentences that fit a terminal of a given width.
 *
 * Widths are counted in bytes. No UTF-8 character takes more columns than bytes, so a line fits. */
#ifndef RINGCTL_TABLE_H
#define RINGCTL_TABLE_H

#include <jansson.h>
#include <stdio.h>

#define TABLE_COLUMNS_MAX 16u

struct table_column {
	const char *title;
	unsigned width;    /* the minimum, so that changing numbers do not move the columns */
	unsigned optional; /* columns with higher numbers are left out first; 0 is never left out */
};

/* Writes a header and ROWS, an array of arrays of strings, in at most WIDTH columns. A row may have
 * fewer than COUNT cells. The first column is left-aligned, and its cells are shortened if leaving
 * out the optional columns is not enough. The other columns are right-aligned. */
void table_write(
    FILE *out, const struct table_column *columns, size_t count, json_t *rows, size_t width);

/* Writes TEXT as lines of at most WIDTH columns, broken at spaces where possible. */
void paragraph_write(FILE *out, const char *text, size_t width);

/* The same after FIRST spaces, and after REST spaces on the following lines. A command at the end of
 * TEXT is not broken if it fits on a line of its own. */
void paragraph_write_indented(
    FILE *out, const char *text, unsigned first, unsigned rest, size_t width);

/* Returns the columns of the terminal at stdout, or OTHERWISE if there is none. */
size_t terminal_width(size_t otherwise);

#endif
