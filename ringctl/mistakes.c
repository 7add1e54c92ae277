/* ringctl/mistakes.c: see mistakes.h. */
#include "ringctl/mistakes.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "base/closest.h"
#include "ringctl/buffer.h"
#include "ringctl/parsers/client_url.h"

#define SEE_HELP "run ringctl --help for usage"

/* Returns the advice of tbl/redis_cli.h for WORDS, or NULL. */
static const char *
advice_for(const char *words)
{
	static const struct {
		const char *words, *advice;
	} habits[] = {
#define HABIT(words, advice) {words, advice},
#include "ringctl/tbl/redis_cli.h"
#undef HABIT
	};

	for (size_t i = 0; i < sizeof(habits) / sizeof(habits[0]); i++) {
		for (struct slice rest = slice_of_string(habits[i].words); rest.len > 0;) {
			const struct slice one = slice_take_until(&rest, ',');

			if (one.len == strlen(words) && strncasecmp(one.ptr, words, one.len) == 0)
				return habits[i].advice;
		}
	}
	return NULL;
}

/* ---------------------------------------------------------------- commands */

static void
refuse_redis_subcommand(const char *name, const char *argument)
{
	char words[CLOSEST_NAME_MAX];

	(void)snprintf(words, sizeof(words), "%s %s", name, argument);
	if (advice_for(words) != NULL)
		die(STATUS_USAGE, "unknown command %s; %s", words, advice_for(words));
}

void
mistakes_refuse_command(const struct arguments *words)
{
	const char *name = words->words[0];
	struct closest closest;

	if (client_url_is_meant(slice_of_string(name)))
		die(STATUS_USAGE, "expected a command; pass a URL with -s or --server");
	if (words->count > 1)
		refuse_redis_subcommand(name, words->words[1]);
	if (advice_for(name) != NULL)
		die(STATUS_USAGE, "unknown command %s; %s", name, advice_for(name));
	closest_init(&closest, name);
	for (const struct command *row = command_rows; row->name != NULL; row++)
		closest_offer(&closest, row->name);
	if (closest_is_near(&closest))
		die(STATUS_USAGE, "unknown command %s; did you mean ringctl %s?", name,
		    closest.name);
	if (strpbrk(name, ".:") != NULL)
		die(STATUS_USAGE, "unknown command %s; to choose a server, use -s %s", name, name);
	die(STATUS_USAGE, "unknown command %s; " SEE_HELP, name);
}

/* Returns the row of COMMAND whose subcommand is closest to C's word, or NULL if it has none. */
static const struct command *
closest_subcommand(const struct command *command, struct closest *c)
{
	const struct command *best = NULL;
	char name[SUBCOMMAND_MAX];

	for (const struct command *row = command; row->run == command->run; row++) {
		const unsigned before = c->distance;

		if (command_subcommand(row, name))
			closest_offer(c, name);
		if (c->distance < before)
			best = row;
	}
	return best;
}

void
mistakes_check_subcommand(const struct command *command, const struct arguments *a)
{
	const struct command *row;
	struct closest closest;

	if (a->count == 0)
		return;
	/* Any word is a valid prefix for memory. */
	if (command->run != run_memory || a->count > 1)
		refuse_redis_subcommand(command->name, a->words[0]);
	closest_init(&closest, a->words[0]);
	row = closest_subcommand(command, &closest);
	/* For stats, the word is also an unknown group, whose exit status is released. */
	if (row != NULL && closest.distance > 0 && closest_is_near(&closest))
		die(command->run == run_stats ? STATUS_REFUSED : STATUS_USAGE,
		    "unknown subcommand %s; did you mean %s?\nusage: ringctl %s %s", a->words[0],
		    closest.name, row->name, row->arguments);
}

/* ---------------------------------------------------------------- options */

/* What a command line has, if one reads it as redis-cli would. */
struct reading {
	const char *command;                           /* its first word, or NULL */
	const char *host, *port, *password, *database; /* of -h, -p, -a and -n, or NULL */
	bool has_cluster_flag;                         /* -c */
	bool has_long_address;                         /* --host or --port */
	bool only_prints;                              /* the help or the version */
	char invalid[CLOSEST_NAME_MAX];                /* the first option that getopt refuses */
	const struct option_row *invalid_row;          /* NULL unless only its argument is wrong */
};

static bool
is_number(const char *text)
{
	return text != NULL && text[0] != '\0' && text[strspn(text, "0123456789")] == '\0';
}

/* Whether "-h" and TEXT are a group of flags, such as -hj. */
static bool
has_only_flags(const char *text)
{
	for (; *text != '\0'; text++) {
		const struct option_row *row = option_find((unsigned char)*text);

		if (row == NULL || row->argument != NULL)
			return false;
	}
	return true;
}

/* Whether WORD, which follows -h, asks for the help of a command. */
static bool
is_topic(const struct reading *r, const char *word)
{
	const struct command *command = r->command != NULL ? command_find(r->command) : NULL;
	struct closest closest;

	closest_init(&closest, word);
	return command_find(word) != NULL ||
	    (command != NULL && closest_subcommand(command, &closest) != NULL &&
		closest.distance == 0);
}

/* NEXT is the word after the option, or NULL. */
static void
read_h(struct reading *r, const char *next)
{
	if (optarg != NULL && !has_only_flags(optarg)) {
		r->host = optarg;
	} else if (next != NULL && next[0] != '-' && !is_topic(r, next)) {
		r->host = next;
		optind++;
	} else {
		r->only_prints = true;
	}
}

static void
read_invalid(struct reading *r, const char *word, const char *next)
{
	const size_t len = strcspn(word, "=");
	const struct slice name = slice_of(word, len);
	const bool is_host = slice_is(name, "--host") || slice_is(name, "--hostname");

	if (is_host || slice_is(name, "--port")) {
		const char *value = word[len] == '=' ? word + len + 1 : next;

		*(is_host ? &r->host : &r->port) = value != NULL ? value : "";
		r->has_long_address = true;
		optind += word[len] == '\0' && next != NULL;
	} else if (r->invalid[0] == '\0') {
		r->invalid_row = option_find(optopt);
		if (word[1] == '-')
			(void)snprintf(r->invalid, sizeof(r->invalid), "%.*s", (int)len, word);
		else
			(void)snprintf(r->invalid, sizeof(r->invalid), "-%c", optopt);
	}
}

/* LETTER is what getopt has made of WORD. */
static void
read_word(struct reading *r, int letter, const char *word, const char *next)
{
	const bool is_short = word[0] == '-' && word[1] != '-';

	if (letter == OPTION_WORD && r->command == NULL)
		r->command = word;
	else if (letter == '?' || letter == ':')
		read_invalid(r, word, next);
	else if (letter == 'h' && is_short)
		read_h(r, next);
	else if (letter == 'h' || letter == 'V')
		r->only_prints = true;
	else if (letter == 'p' && is_short)
		r->port = optarg;
	else if (letter == 'a' && is_short)
		r->password = optarg;
	else if (letter == 'c' && is_short)
		r->has_cluster_flag = true;
	else if (letter == 'n' && r->command == NULL && is_number(next))
		r->database = next;
	else if (letter == 'j')
		error_style.is_json = true;
}

static void
read_command_line(struct reading *r, const struct option_syntax *syntax, int argc, char **argv)
{
	const char *h = strchr(syntax->shorts, 'h');
	char shorts[sizeof(syntax->shorts) + 4];

	/* The words keep their order, and -h may have a host attached. */
	(void)snprintf(shorts, sizeof(shorts), "-:%.*sh::%s", (int)(h - syntax->shorts),
	    syntax->shorts, h + 1);
	optind = 0;
	while (!r->only_prints) {
		const char *word = argv[optind > 0 ? optind : 1];
		const int letter = getopt_long(argc, argv, shorts, syntax->longs.rows, NULL);

		if (letter == -1)
			break;
		read_word(r, letter, word, argv[optind]);
		/* With that variable, getopt takes all words after the command for arguments. */
		if (letter == OPTION_WORD && getenv("POSIXLY_CORRECT") != NULL)
			break;
	}
	if (r->command == NULL)
		r->command = argv[optind];
	optind = 0;
}

/* Forgets the letters that the command takes in ringctl's own sense. */
static void
drop_valid_letters(struct reading *r)
{
	const bool has_source = r->command != NULL && has_word("import verify", r->command);
	const bool has_address = r->host != NULL || r->has_long_address;

	if (has_source && !has_address &&
	    (!is_number(r->port) || figure_number(r->port) <= PARALLEL_MAX))
		r->port = NULL;
	if (has_source && r->password != NULL && access(r->password, F_OK) == 0)
		r->password = NULL;
	if (r->command != NULL && strcasecmp(r->command, "status") == 0)
		r->has_cluster_flag = false;
	if (r->only_prints && !has_address)
		r->port = r->password = r->database = NULL;
	r->has_cluster_flag &= !r->only_prints;
}

static void
advise_on_address(struct buffer *text, const struct reading *r)
{
	const char *host = r->host != NULL ? r->host : "127.0.0.1";
	const char *port = is_number(r->port) ? r->port : "PORT";

	if (r->has_long_address)
		buffer_printf(text, "\nthere is no --host or --port");
	else if (r->host != NULL)
		buffer_printf(text, "\n-h is short for --help");
	else
		buffer_printf(text, "\n-p is short for --parallel, an option of import and verify");
	if (host[0] == '\0' || client_url_is_meant(slice_of_string(host)))
		host = "HOST";
	buffer_printf(text, "; to choose the server, use -s ");
	if (r->port == NULL)
		buffer_printf(text, "%s", host);
	else if (strchr(host, ':') != NULL && host[0] != '[')
		buffer_printf(text, "[%s]:%s", host, port);
	else
		buffer_printf(text, "%s:%s", host, port);
}

static void
advise_on_invalid(struct buffer *text, const struct reading *r)
{
	const char *advice = advice_for(r->invalid), *name = r->invalid + 2;
	struct closest closest;

	if (r->invalid_row != NULL) {
		buffer_printf(text, "\n--%s %s", r->invalid_row->name,
		    r->invalid_row->argument != NULL ? "requires a value" : "takes no value");
		return;
	}
	buffer_printf(text, "\nunknown option %s; ", r->invalid);
	closest_init(&closest, name);
	for (const struct option_row *row = option_rows; row->name != NULL; row++)
		closest_offer(&closest, row->name);
	if (advice == NULL && name[0] != '\0' && closest_is_near(&closest))
		buffer_printf(text, "did you mean --%s?", closest.name);
	else
		buffer_printf(text, "%s", advice != NULL ? advice : SEE_HELP);
}

/* getopt lists the meanings of such an abbreviation itself. */
static bool
is_ambiguous(const struct reading *r)
{
	const char *name = r->invalid + 2;

	if (r->invalid_row != NULL || r->invalid[1] != '-' || advice_for(r->invalid) != NULL)
		return false;
	for (const struct option_row *row = option_rows; row->name != NULL; row++)
		if (strncmp(row->name, name, strlen(name)) == 0)
			return true;
	return false;
}

/* One message has all the advice, so that the second attempt works. */
void
mistakes_check_options(const struct option_syntax *syntax, int argc, char **argv)
{
	struct reading r = {0};
	struct buffer text = {0};

	read_command_line(&r, syntax, argc, argv);
	drop_valid_letters(&r);
	if (r.host != NULL || r.port != NULL)
		advise_on_address(&text, &r);
	if (r.password != NULL)
		buffer_printf(&text, "\n-a is short for --source-ca=FILE; " PASSWORD_ADVICE);
	if (r.database != NULL)
		buffer_printf(&text,
		    "\n-n is short for --dry-run; to choose the database, use --redis-db=%s or -s redis://HOST:PORT/%s",
		    r.database, r.database);
	if (r.has_cluster_flag)
		buffer_printf(&text,
		    "\n-c is short for --check, which applies only to ringctl status; a cluster needs no option");
	if (r.invalid[0] != '\0' && !is_ambiguous(&r))
		advise_on_invalid(&text, &r);
	if (text.len > 0)
		die(STATUS_USAGE, "%.*s", (int)text.len - 1, text.data + 1);
}
