/* server/http/exposition.c: see exposition.h. */
#include "server/http/exposition.h"

#include "base/assert.h"
#include "base/utf8.h"
#include "server/http/figures.h"

/* ---------------------------------------------------------------- texts */

/* Writes TEXT so that it ends neither its line nor its quotes. One byte that is no UTF-8 makes Prometheus refuse the whole answer, so the
 * replacement character (U+FFFD) stands for such bytes, and for control characters. */
static void
put_text(FILE *out, struct slice text)
{
	while (text.len > 0) {
		size_t len = utf8_length(text);
		unsigned char first = (unsigned char)*text.ptr;

		if (first == '\n')
			(void)fputs("\\n", out);
		else if (first == '\\' || first == '"')
			(void)fprintf(out, "\\%c", first);
		else if (len == 0 || first < ' ' || first == 0x7f)
			(void)fputs("\xef\xbf\xbd", out);
		else
			(void)fwrite(text.ptr, len, 1, out);
		slice_advance(&text, len > 0 ? len : 1);
	}
}

/* Writes the two lines in front of the samples of a metric. */
static void
put_head(FILE *out, const char *prefix, const char *name, enum stats_kind type, const char *help)
{
	ASSERT(type != STATS_TEXT && strpbrk(help, "\\\n") == NULL);
	(void)fprintf(out, "# HELP %s%s %s\n# TYPE %s%s %s\n", prefix, name, help, prefix, name,
	    type == STATS_COUNTER ? "counter" : "gauge");
}

/* Writes NAMES="VALUES". If NAMES has colons, both are split there. */
static void
put_labels(FILE *out, struct slice names, struct slice values)
{
	while (names.len > 0) {
		const struct slice name = slice_take_until(&names, ':');

		(void)fprintf(out, "%.*s=\"", (int)name.len, name.ptr);
		put_text(out, names.len > 0 ? slice_take_until(&values, ':') : values);
		(void)fputs(names.len > 0 ? "\"," : "\"", out);
	}
}

/* Writes the name of a sample with its labels: LABEL="VALUE", unless LABEL is NULL or empty, and MORE, which is written as it is. */
static void
put_name(FILE *out, const char *prefix, const char *name, const char *label, struct slice value,
    const char *more)
{
	(void)fprintf(out, "%s%s", prefix, name);
	if (label != NULL && label[0] != '\0') {
		(void)fputc('{', out);
		put_labels(out, slice_of_string(label), value);
		(void)fprintf(out, "%s%s} ", more[0] != '\0' ? "," : "", more);
	} else {
		(void)fprintf(out, more[0] != '\0' ? "{%s} " : "%s ", more);
	}
}

/* ---------------------------------------------------------------- names of the exporter */

#define RESULT(command, status) "command=\"" command "\",status=\"" status "\""
#define RESULTS                 "requests by command and result"
#define LRUS                    "keys found, by queue"

/* A row of tbl/memcached.h. */
struct metric {
	const char *name, *group, *figure;
	enum stats_kind type;
	const char *labels; /* beside that of the figure */
	const char *less;   /* figures that begin so are subtracted; NULL: none */
	const char *help;   /* NULL: the figure's */
};

static const struct metric metrics[] = {
#define METRIC(name, type, group, figure) {#name, group, #figure, STATS_##type, "", NULL, NULL},
#define COMMAND(name, group, figure, command, status)                                              \
	{#name, group, #figure, STATS_COUNTER, RESULT(command, status), NULL, RESULTS},
#define SETS(name, group)                                                                          \
	{#name, group, "cmd_set", STATS_COUNTER, RESULT("set", "hit"), "cas_", RESULTS},
#define HITS(name, group, figure, lru)                                                             \
	{#name, group, #figure, STATS_COUNTER, "lru=\"" lru "\"", NULL, LRUS},
#include "server/http/tbl/memcached.h"
#undef METRIC
#undef COMMAND
#undef SETS
#undef HITS
};

/* Returns the sum of the samples with S's label, of all figures of GROUP whose names begin with PREFIX. */
static uint64_t
sum_of(const struct figures *f, const char *group, const char *prefix, const struct sample *s)
{
	const struct family *families = f->families.data;
	uint64_t sum = 0, value;

	for (uint32_t i = 0; i < f->families.count; i++) {
		if (strcmp(families[i].group, group) != 0 ||
		    strncmp(families[i].figure.name, prefix, strlen(prefix)) != 0)
			continue;
		for (uint32_t at = families[i].first; at != FIGURES_NONE;
		     at = figures_sample(f, at)->next) {
			const struct sample *one = figures_sample(f, at);

			if (slice_equal(figures_label(f, one), figures_label(f, s)) &&
			    number_parse_u64(figures_value(f, one), &value))
				sum += value;
		}
	}
	return sum;
}

/* Writes what S, a sample of M's figure, is worth: numbers as they are, yes and no as 1 and 0. */
static void
put_value(const struct figures *f, const struct metric *m, const struct sample *s, FILE *out)
{
	struct slice value = figures_value(f, s);
	uint64_t all, less;

	if (m->less != NULL && number_parse_u64(value, &all)) {
		less = sum_of(f, m->group, m->less, s);
		(void)fprintf(out, "%llu\n", (unsigned long long)(all > less ? all - less : 0));
	} else if (slice_is(value, "yes") || slice_is(value, "no")) {
		(void)fprintf(out, "%d\n", slice_is(value, "yes"));
	} else {
		(void)fprintf(out, "%.*s\n", (int)value.len, value.ptr);
	}
}

/* Writes the samples of FAMILY as M. Those of size classes bear the exporter's label; a text, such as the version, is a label of its own. */
static void
put_metric(const struct figures *f, const struct metric *m, const struct family *family, FILE *out)
{
	bool is_text = family->figure.kind == STATS_TEXT;

	for (uint32_t at = family->first; at != FIGURES_NONE; at = figures_sample(f, at)->next) {
		const struct sample *s = figures_sample(f, at);
		struct slice value = figures_value(f, s);

		if (!is_text || slice_is(value, "yes") || slice_is(value, "no")) {
			put_name(out, "memcached_", m->name, s->label_name != NULL ? "slab" : NULL,
			    figures_label(f, s), m->labels);
			put_value(f, m, s, out);
		} else {
			put_name(out, "memcached_", m->name, m->figure, value, "");
			(void)fputs("1\n", out);
		}
	}
}

static void
put_metrics(const struct figures *f, FILE *out)
{
	const char *last = "";

	for (size_t i = 0; i < sizeof(metrics) / sizeof(metrics[0]); i++) {
		const struct metric *m = &metrics[i];
		struct family *family = figures_find(f, m->group, m->figure);

		if (family == NULL)
			continue;
		if (strcmp(last, m->name) != 0)
			put_head(out, "memcached_", m->name, m->type,
			    m->help != NULL ? m->help : family->figure.help);
		last = m->name;
		family->written = true;
		put_metric(f, m, family, out);
	}
}

/* ---------------------------------------------------------------- names of our own */

#define OWN_NAME_MAX 128u

/* Units that are told as seconds, with their part of one. */
static const struct {
	const char *unit, *ending;
	unsigned digits;
} times[] = {
    {"nanoseconds", "_ns", 9},
    {"microseconds", "_us", 6},
    {"milliseconds", "_ms", 3},
    {"seconds", "_seconds", 0},
};

static bool
ends_with(const char *name, size_t len, const char *ending)
{
	size_t n = strlen(ending);

	return len > n && memcmp(name + len - n, ending, n) == 0;
}

/* Makes the name of FAMILY, behind "ringcache_". Returns how many decimal places the value is moved by. */
static unsigned
own_name(const struct family *family, char name[OWN_NAME_MAX])
{
	const struct stats_figure *figure = &family->figure;
	/* What a node tells others of itself. */
	const char *group = strcmp(family->group, "node") == 0 ? "cluster" : family->group;
	/* "count" as the last word means something else to Prometheus: a part of a histogram. */
	const char *word = strcmp(figure->name, "count") == 0 ? figure->unit : figure->name;
	const char *unit = "";
	size_t len = strlen(word);
	unsigned digits = 0;
	int n;

	for (size_t i = 0; i < sizeof(times) / sizeof(times[0]); i++) {
		if (strcmp(figure->unit, times[i].unit) != 0)
			continue;
		len -= ends_with(word, len, times[i].ending) ? strlen(times[i].ending) : 0;
		digits = times[i].digits;
		unit = "_seconds";
	}
	if (strcmp(figure->unit, "bytes") == 0 && strstr(figure->name, "bytes") == NULL)
		unit = "_bytes";
	if (ends_with(word, len, "_count"))
		len -= strlen("_count");
	n = snprintf(name, OWN_NAME_MAX, "%s%s%.*s%s%s", group, group[0] != '\0' ? "_" : "",
	    (int)len, word, unit, figure->kind == STATS_COUNTER ? "_total" : "");
	ASSERT(n > 0 && n < (int)OWN_NAME_MAX);
	return digits;
}

/* Whether FAMILY has no other name, and tells something. A node tells others of itself what `stats` has, too. */
static bool
is_ours(const struct figures *f, const struct family *family)
{
	const struct stats_figure *figure = &family->figure;
	const char *label = figures_sample(f, family->first)->label_name;

	/* A rank among the hot keys stands for another key at each scrape. */
	if (label != NULL && strcmp(label, "rank") == 0)
		return false;
	return !family->written && !figure->absent && figure->kind != STATS_TEXT &&
	    (strcmp(family->group, "node") != 0 || figures_find(f, "", figure->name) == NULL);
}

/* Writes the samples of FAMILY. All have a label or none has: the cluster's epoch is told for the list, and again for the node. */
static void
put_own(const struct figures *f, const struct family *family, FILE *out)
{
	bool has_label = figures_sample(f, family->first)->label_name != NULL;
	char name[OWN_NAME_MAX];
	unsigned digits = own_name(family, name);
	uint64_t number, one = 1;

	for (unsigned i = 0; i < digits; i++)
		one *= 10;
	put_head(out, "ringcache_", name, family->figure.kind, family->figure.help);
	for (uint32_t at = family->first; at != FIGURES_NONE; at = figures_sample(f, at)->next) {
		const struct sample *s = figures_sample(f, at);
		struct slice value = figures_value(f, s);

		if ((s->label_name != NULL) != has_label)
			continue;
		put_name(out, "ringcache_", name, s->label_name, figures_label(f, s), "");
		if (slice_take_prefix(&value, "-"))
			(void)fputc('-', out);
		if (digits > 0 && number_parse_u64(value, &number))
			(void)fprintf(out, "%llu.%0*llu\n", (unsigned long long)(number / one),
			    (int)digits, (unsigned long long)(number % one));
		else
			(void)fprintf(out, "%.*s\n", (int)value.len, value.ptr);
	}
}

void
exposition_write_states(const struct figures *f, const char *group, const char *figure,
    const char *const *states, FILE *out)
{
	const struct family *family = figures_find(f, group, figure);
	char name[OWN_NAME_MAX], more[OWN_NAME_MAX];

	if (family == NULL)
		return;
	(void)own_name(family, name);
	put_head(out, "ringcache_", name, STATS_GAUGE, "1 for the current state, otherwise 0");
	for (uint32_t at = family->first; at != FIGURES_NONE; at = figures_sample(f, at)->next) {
		const struct sample *s = figures_sample(f, at);

		for (const char *const *state = states; *state != NULL; state++) {
			(void)snprintf(more, sizeof(more), "%s=\"%s\"", figure, *state);
			put_name(out, "ringcache_", name, s->label_name, figures_label(f, s), more);
			(void)fprintf(out, "%d\n", slice_is(figures_value(f, s), *state));
		}
	}
}

void
exposition_omit(struct figures *f, const char *group)
{
	struct family *families = f->families.data;

	for (uint32_t i = 0; i < f->families.count; i++)
		families[i].written |= strcmp(families[i].group, group) == 0;
}

void
exposition_write(struct figures *f, FILE *out)
{
	const struct family *families = f->families.data;

	put_metrics(f, out);
	for (uint32_t i = 0; i < f->families.count; i++)
		if (is_ours(f, &families[i]))
			put_own(f, &families[i], out);
}
