/* cluster/usage/commands.c: reads the nodes' answers, and merges their `stats commands`. */
#include <stdlib.h>
#include <string.h>

#include "base/number.h"
#include "base/printable.h"
#include "cluster/usage/usage.h"

#define COMMANDS_MAX     1024u
#define COMMAND_NAME_MAX 64u

bool
usage_next_line(struct slice *answers, struct usage_line *line)
{
	if (answers->len == 0)
		return false;
	line->value = slice_take_until(answers, '\n');
	line->value.len -= line->value.len > 0 && line->value.ptr[line->value.len - 1] == '\r';
	(void)slice_take_prefix(&line->value, "STAT ");
	line->name = slice_take_until(&line->value, ' ');
	if (slice_is(line->name, "node"))
		line->node = line->value;
	return true;
}

void
usage_put_missing(struct json *j, struct slice answers)
{
	struct usage_line line = {.node = SLICE_LITERAL("")};

	json_open(j, "not_asked", '[');
	while (usage_next_line(&answers, &line)) {
		if (!slice_is(line.name, "error"))
			continue;
		json_open(j, NULL, '{');
		json_put_string(j, "name", line.node);
		json_put_string(j, "why", line.value);
		json_close(j, '}');
	}
	json_close(j, ']');
}

/* ---------------------------------------------------------------- commands */

struct command_sum {
	struct slice protocol, name;
	uint64_t calls, usec;
};

struct command_sums {
	unsigned count;
	struct command_sum all[COMMANDS_MAX];
};

/* Adds LINE if it is "<protocol>:<command>:calls" or "...:usec". */
static void
add_line(struct command_sums *sums, struct usage_line line)
{
	const struct slice protocol = slice_take_until(&line.name, ':');
	const struct slice name = slice_take_until(&line.name, ':');
	const bool is_calls = slice_is(line.name, "calls");
	struct command_sum *sum = sums->all;
	uint64_t value, *field;

	if ((!is_calls && !slice_is(line.name, "usec")) || !number_parse_u64(line.value, &value) ||
	    protocol.len > COMMAND_NAME_MAX || name.len > COMMAND_NAME_MAX)
		return;
	while (sum < sums->all + sums->count &&
	    !(slice_equal(sum->name, name) && slice_equal(sum->protocol, protocol)))
		sum++;
	if (sum == sums->all + COMMANDS_MAX)
		return;
	if (sum == sums->all + sums->count)
		sums->all[sums->count++] = (struct command_sum){protocol, name, 0, 0};
	field = is_calls ? &sum->calls : &sum->usec;
	*field = value < INT64_MAX - *field ? *field + value : INT64_MAX;
}

static int
by_calls(const void *a, const void *b)
{
	const struct command_sum *x = a, *y = b;

	return (x->calls < y->calls) - (x->calls > y->calls);
}

bool
usage_write_commands(FILE *out, struct slice answers)
{
	struct command_sums *sums = calloc(1, sizeof(*sums));
	struct usage_line line = {.node = SLICE_LITERAL("")};
	char text[PRINTABLE_MAX(COMMAND_NAME_MAX)];
	struct json j = {out, false};

	if (sums == NULL)
		return false;
	for (struct slice rest = answers; usage_next_line(&rest, &line);)
		add_line(sums, line);
	qsort(sums->all, sums->count, sizeof(sums->all[0]), by_calls);
	json_open(&j, NULL, '{');
	json_open(&j, "commands", '[');
	for (const struct command_sum *sum = sums->all; sum < sums->all + sums->count; sum++) {
		json_open(&j, NULL, '{');
		json_put_string(&j, "protocol", printable_write(text, sum->protocol));
		json_put_string(&j, "command", printable_write(text, sum->name));
		json_put_number(&j, "calls", sum->calls);
		json_put_number(&j, "usec", sum->usec);
		json_close(&j, '}');
	}
	json_close(&j, ']');
	usage_put_missing(&j, answers);
	json_close(&j, '}');
	(void)fputc('\n', out);
	free(sums);
	return true;
}
