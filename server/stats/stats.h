/* server/stats/stats.h: statistics. A group tells its figures to a sink, which writes them in one format:
 *
 *	group   figure                                 label       value   memcached's line
 *	items   evicted: a counter of items, help      class = 3   17      STAT items:3:evicted 17
 *
 * Groups know no protocol and no format: each figure is told once, and another format is another sink. Figures stand in
 * rows, most of them in tables (tbl/); STAT below tells a row.
 *
 * The worker that owns the connection which asks calls all functions.
 */
#ifndef SERVER_STATS_STATS_H
#define SERVER_STATS_STATS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/number.h"
#include "base/slice.h"
#include "server/core/report.h"

struct conn;
struct server;
struct worker;

/* ---------------------------------------------------------------- figures */

enum stats_kind {
	STATS_COUNTER, /* grows; `stats reset` and a restart set it to 0 */
	STATS_GAUGE,   /* goes up and down */
	STATS_TEXT,    /* no number */
};

/* What a figure is, whatever its value. Where it is about this node, its texts live as long as the process. */
struct stats_figure {
	/* memcached's where it has the same; "" where the group and the label say all, as for items by size. */
	const char *name;

	enum stats_kind kind;

	/* What a number counts or measures: "bytes". "flag": it is 0 or 1; "number": it names something. "" of a
	 * text. */
	const char *unit;

	const char *help;

	/* It is always 0: monitoring asks for memcached's name, but nothing of the kind happens in this server. */
	bool absent;
};

/* Which size class, thread, connection, node, prefix of keys or size a figure is about. */
struct stats_label {
	const char *name; /* "class", "thread", "fd", "node", "prefix", "size" */
	struct slice value;
};

/* Makes the label NAME = NUMBER, whose value is written into TEXT and lives as long. */
static inline struct stats_label
stats_label_number(const char *name, uint64_t number, char text[NUMBER_U64_MAX_LEN])
{
	return (struct stats_label){name, {text, (size_t)(number_format_u64(text, number) - text)}};
}

/* ---------------------------------------------------------------- sinks */

struct stats_group;

/* What takes the figures of one answer: the first member of a larger structure. FIGURE, LABEL and the value live
 * during the call. LABEL is NULL where the server has one such figure only. */
struct stats_sink {
	void (*number)(struct stats_sink *sink, const struct stats_figure *figure,
	    const struct stats_label *label, uint64_t value);

	/* VALUE is a text or, where the figure's kind is not STATS_TEXT, a decimal number. */
	void (*text)(struct stats_sink *sink, const struct stats_figure *figure,
	    const struct stats_label *label, struct slice value);

	/* The answer is complete. Groups do not call it: who asked them does, once. */
	void (*end)(struct stats_sink *sink);

	const struct stats_group *group; /* that tells figures; set by who asks it */
};

/* The `number` function of a sink that treats numbers like text. */
void stats_number_as_text(struct stats_sink *sink, const struct stats_figure *figure,
    const struct stats_label *label, uint64_t value);

static inline void
stats_number(struct stats_sink *sink, const struct stats_figure *figure,
    const struct stats_label *label, uint64_t value)
{
	sink->number(sink, figure, label, value);
}

static inline void
stats_text(struct stats_sink *sink, const struct stats_figure *figure,
    const struct stats_label *label, struct slice value)
{
	sink->text(sink, figure, label, value);
}

/* The rows of tables, as statements: each tells the figure NAME to the variable `sink`, with the variable `label`. KIND
 * is COUNTER, GAUGE or TEXT. VALUE is an expression over variables that the head of the table names.
 *
 *	STAT         VALUE is a whole number
 *	STAT_TEXT    VALUE is a struct slice: a text or a decimal number. Where its ptr is NULL, the figure is not told
 *	STAT_ABSENT  the value is 0, since nothing of the kind happens in this server
 */
#define STAT(name, kind, unit, value, help)                                                        \
	{                                                                                          \
		static const struct stats_figure row_ = {#name, STATS_##kind, unit, help, false};  \
		stats_number(sink, &row_, label, value);                                           \
	}
#define STAT_TEXT(name, kind, unit, value, help)                                                   \
	{                                                                                          \
		static const struct stats_figure row_ = {#name, STATS_##kind, unit, help, false};  \
		struct slice value_ = value;                                                       \
		if (value_.ptr != NULL)                                                            \
			stats_text(sink, &row_, label, value_);                                    \
	}
#define STAT_ABSENT(name, kind, unit, help)                                                        \
	{                                                                                          \
		static const struct stats_figure row_ = {#name, STATS_##kind, unit, help, true};   \
		stats_number(sink, &row_, label, 0);                                               \
	}

/* ---------------------------------------------------------------- groups */

/* A group in the middle of its figures, for those that may have many: the first member of a larger structure. */
struct stats_cursor {
	/* Tells the next figures, in well below a millisecond. REPORT_DONE: these were the last. REPORT_PAUSE: there
	 * are none now, and the cursor calls conn_wake for the connection that asks when there are. */
	enum report_result (*more)(struct stats_cursor *cursor, struct stats_sink *sink);

	/* Frees the whole structure, behind the last figure or before. */
	void (*free)(struct stats_cursor *cursor);
};

/* The `free` function of a cursor that is a single allocation. */
void stats_cursor_free(struct stats_cursor *cursor);

/* Figures that are asked for together. One of the two functions is NULL. C is the connection that asks. */
struct stats_group {
	const char *name;   /* as a client writes it behind `stats` */
	const char *prefix; /* of labels in memcached's lines; NULL: none */

	/* Tells all figures at once. */
	void (*tell)(struct conn *c, struct stats_sink *sink);

	/* Makes a cursor, which the caller frees; NULL where memory is out. BRIEF: it never pauses, and has told all in a
	 * millisecond or two. */
	struct stats_cursor *(*begin)(struct conn *c);
	bool brief;
};

/* The group that follows GROUP in the list of all that W's server has; the first one for NULL. NULL where GROUP is
 * the last. */
const struct stats_group *stats_group_next(const struct worker *w, const struct stats_group *group);

/* The group of this name; NULL: there is none. */
const struct stats_group *stats_group_find(const struct worker *w, struct slice name);

/* Tells SINK all figures of GROUP, which has no cursor or is brief, for W itself. False where memory is out. */
bool stats_group_tell(struct worker *w, const struct stats_group *group, struct stats_sink *sink);

/* Whether the client of C may see key names and prefixes: it needs `dump`, and -X forbids it. */
bool stats_shows_names(const struct conn *c);

/* Takes some lines "<name> <value>\n" off LINES, and tells them as texts. False after the last. */
bool stats_tell_lines(struct stats_sink *sink, struct slice *lines);

/* Sets the counters of SERVER to 0, and empties the slow log. Any thread. */
void stats_reset(struct server *server);

/* The largest items. Not in the list, so that reading all groups does not scan the store. */
extern const struct stats_group stats_bigkeys;

/* Reports whether the group "sizes" counts items. */
void stats_sizes_status(struct stats_sink *sink, bool on);

/* Returns the value of the setting ID in `stats config`. BUFFER has QUOTA_TABLE_TEXT_SIZE bytes. */
const char *stats_spell_option(const struct server *server, unsigned id, char *buffer);

#endif
