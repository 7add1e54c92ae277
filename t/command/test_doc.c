/* t/command/test_doc.c: doc/protocol.md and doc/dev/memcached.md have every row of the tables:
 * commands with their arguments and what they need, opcodes, statuses and constant answers.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "auth/users.h"
#include "base/assert.h"
#include "proto/command.h"
#include "server/command/authorize.h"
#include "server/command/command.h"
#include "t/lib/unit.h"

static char text[1 << 17], flat[1 << 17];

/* Makes one blank of line ends and runs of blanks, and a bar of an escaped bar in a table. */
static void
flatten(char *out, const char *in)
{
	for (; *in != '\0'; in++) {
		bool blank = *in == ' ' || *in == '\n';

		if (blank && in > text && (in[-1] == ' ' || in[-1] == '\n'))
			continue;
		if (in[0] == '\\' && in[1] == '|')
			continue;
		*out++ = blank ? ' ' : *in;
	}
	*out = '\0';
}

static void
append_page(const char *name)
{
	const char *srcdir = getenv("srcdir");
	char path[4096];
	size_t n = strlen(text);
	FILE *file;

	(void)snprintf(path, sizeof(path), "%s/%s", srcdir != NULL ? srcdir : ".", name);
	file = fopen(path, "r");
	if (file == NULL)
		panic("cannot open %s", path);
	n += fread(text + n, 1, sizeof(text) - 1 - n, file);
	ASSERT(n < sizeof(text) - 1);
	text[n] = '\0';
	(void)fclose(file);
}

static void
expect(const char *wanted)
{
	if (strstr(flat, wanted) == NULL) {
		print_message("doc/dev/memcached.md does not say: %s\n", wanted);
		fail();
	}
}

/* The document has "`name arguments`", or "`name`" for a command without arguments. */
static void
every_text_command(void **state)
{
	char wanted[300];

	(void)state;
	for (unsigned op = 0; op < OP_COUNT; op++) {
		const struct command_info *info = &command_infos[op];

		if (command_rows[op].protocol != PROTOCOL_TEXT)
			continue;
		(void)snprintf(wanted, sizeof(wanted), "`%s%s%s`", info->name,
		    info->arguments[0] != '\0' ? " " : "", info->arguments);
		expect(wanted);
	}
}

/* Expects a row of a table with the names of all commands that need GROUPS and no others. */
static void
row_of_groups(const char *what, unsigned groups)
{
	char row[3000];
	int n = snprintf(row, sizeof(row), "| %s |", what);

	for (unsigned op = 0; op < OP_COUNT; op++) {
		const struct command_info *info = &command_infos[op];
		const struct command cmd = {.op = (uint16_t)op};
		const char *quote = info->surface == SURFACE_BINARY ? "" : "`";

		if (info->surface != SURFACE_REST && command_groups(&cmd) == groups)
			n += snprintf(
			    row + n, sizeof(row) - (size_t)n, " %s%s%s", quote, info->name, quote);
		ASSERT(n < (int)sizeof(row));
	}
	expect(row);
}

static void
every_need(void **state)
{
	(void)state;
	row_of_groups("none", 0);
	row_of_groups("`read`", USER_READ);
	row_of_groups("`write`", USER_WRITE);
	row_of_groups("`read` and `write`", USER_READ | USER_WRITE);
	row_of_groups("`flush`", USER_FLUSH);
	row_of_groups("`dump`", USER_DUMP);
	row_of_groups("`dump` and `read`", USER_DUMP | USER_READ);
	row_of_groups("`watch`", USER_WATCH);
	row_of_groups("`follow`", USER_FOLLOW);
	row_of_groups("`administer`", USER_ADMINISTER);
}

static void
every_opcode(void **state)
{
	static const char *const wanted[] = {
#define OPCODE(code, symbol, ...) "| " #code " | " #symbol " |",
#include "proto/tbl/opcodes.h"
#undef OPCODE
	};

	(void)state;
	for (size_t i = 0; i < sizeof(wanted) / sizeof(wanted[0]); i++)
		expect(wanted[i]);
}

static void
every_status(void **state)
{
	static const char *const wanted[] = {
#define STATUS(symbol, code, words) "| " #code " | " words,
#include "proto/tbl/statuses.h"
#undef STATUS
	};

	(void)state;
	for (size_t i = 0; i < sizeof(wanted) / sizeof(wanted[0]); i++)
		expect(wanted[i]);
}

static void
every_constant_answer(void **state)
{
	static const char *const wanted[] = {
#define REPLY(symbol, words) "`" words "`",
#include "proto/tbl/replies.h"
#undef REPLY
	};

	(void)state;
	for (size_t i = 0; i < sizeof(wanted) / sizeof(wanted[0]); i++)
		expect(wanted[i]);
}

static void
every_watch_stream(void **state)
{
	static const char *const wanted[] = {
#define WATCH(symbol, name) "`" name "`",
#include "proto/tbl/watches.h"
#undef WATCH
	};

	(void)state;
	for (size_t i = 0; i < sizeof(wanted) / sizeof(wanted[0]); i++)
		expect(wanted[i]);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(every_text_command),
	    cmocka_unit_test(every_need),
	    cmocka_unit_test(every_opcode),
	    cmocka_unit_test(every_status),
	    cmocka_unit_test(every_constant_answer),
	    cmocka_unit_test(every_watch_stream),
	};

	append_page("doc/protocol.md");
	append_page("doc/dev/memcached.md");
	flatten(flat, text);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
