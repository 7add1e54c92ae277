/* t/cli/print_ringbench_manual.c: prints the manual page that belongs to ringbench's table of options. */
#include <stdio.h>
#include <string.h>

#include "t/cli/roff.h"

static const struct row {
	int letter;
	const char *name, *preset, *argument, *text;
} rows[] = {
#define OPTION(field, letter, name, kind, preset, argument, text)                                  \
	{letter, name, preset, argument, text},
#include "bench/tbl/options.h"
#undef OPTION
};

static const char head[] =
    ".\\\" Generated from ringbench's option table by make manual.\n"
    ".TH RINGBENCH 1\n"
    ".SH NAME\n"
    "ringbench \\- load generator for memcached and Redis servers\n"
    ".SH SYNOPSIS\n"
    ".B ringbench\n"
    ".RI [ option ...]\n"
    ".SH DESCRIPTION\n"
    "Sends gets and sets to a server and prints requests per second, latency, hits and errors. Exits with\n"
    "status 1 if a connection or a login fails, if any request gets an error reply, or if\n"
    ".B \\-\\-verify\n"
    "finds a wrong value. A miss is not an error. An invalid option gives status 2.\n"
    ".SH OPTIONS\n";

static const char tail[] =
    ".SH DISTRIBUTIONS\n"
    "A size or a time is a number, uniform:LOW\\-HIGH, loguniform:LOW\\-HIGH, lognormal:MEDIAN,SIGMA[,MAX], or file:PATH.\n"
    "Each line of the file is \"VALUE [WEIGHT]\".\n"
    ".SH EXAMPLES\n"
    ".nf\n"
    "ringbench \\-s 10.0.0.1:11211 \\-\\-prefill \\-k 1m \\-v 100 \\-c 50 \\-T 30\n"
    "ringbench \\-d 32 \\-R 1:0 \\-p zipf:0.99 \\-\\-json\n"
    ".fi\n"
    ".SH SEE ALSO\n"
    ".BR ringcached (1)\n";

int
main(void)
{
	(void)fputs(head, stdout);
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		const struct row *row = &rows[i];

		(void)printf(".TP\n.B ");
		if (row->letter != 0)
			(void)printf("\\-%c, ", row->letter);
		(void)printf("\\-\\-");
		put(row->name);
		if (row->argument != NULL) {
			(void)putchar('=');
			put(row->argument);
		}
		(void)putchar('\n');
		put(row->text);
		if (row->argument != NULL && row->preset != NULL) {
			(void)printf(" [");
			put(row->preset);
			(void)putchar(']');
		}
		(void)puts(".");
	}
	(void)fputs(tail, stdout);
	return 0;
}
