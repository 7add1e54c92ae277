/* ringctl/options.c: see options.h. */
#include "ringctl/options.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/buffer.h"
#include "base/key_name.h"
#include "base/long_options.h"
#include "base/number.h"
#include "base/quantity.h"
#include "base/text_file.h"
#include "ringctl/help.h"
#include "ringctl/mistakes.h"
#include "ringctl/parsers/url.h"
#include "ringctl/remembered.h"

#include "config.h"

#define WAIT_MAX    86400u /* seconds */
#define MAX_TTL_MAX (3650u * 86400)
#define RATE_MAX    100000000u
#define COUNT_OF(a) (sizeof(a) / sizeof((a)[0]))

/* Reads a length of time, in UNITs of MS milliseconds unless a unit stands behind it; returns it in these. */
static int
time_of(const char *option, const char *text, uint32_t most, const char *unit, uint32_t ms)
{
	static const struct {
		const char *name;
		uint32_t ms;
	} units[] = {{"ms", 1}, {"s", 1000}, {"m", 60000}, {"h", 3600000}, {"", 0}};
	size_t digits = strspn(text, "0123456789");
	uint64_t number = 0;

	for (size_t i = 0; i < COUNT_OF(units); i++) {
		uint32_t read;

		if (strcmp(text + digits, units[i].name) == 0 &&
		    number_parse_u32(slice_of(text, digits), &read))
			number =
			    units[i].ms == 0 ? read : ((uint64_t)read * units[i].ms + ms - 1) / ms;
	}
	if (number == 0 || number > most)
		die(STATUS_USAGE,
		    "invalid --%s %s: expected a number of %s from 1 to %u, or a duration such as 30s",
		    option, text, unit, most);
	return (int)number;
}

/* Reads a number of UNIT from 1 to MOST. */
static uint32_t
amount_of(const char *option, const char *text, const char *unit, uint32_t most)
{
	uint64_t number;

	if (!quantity_parse(text_trimmed(slice_of_string(text)), unit, unit, &number) ||
	    number == 0 || number > most)
		die(STATUS_USAGE, "invalid --%s %s: expected a number of %s from 1 to %u%s", option,
		    text, unit, most,
		    strcmp(unit, "seconds") == 0 ? ", or a duration such as 12h" : "");
	return (uint32_t)number;
}

static uint32_t
database_of(const char *text)
{
	uint32_t number;

	if (!number_parse_u32(slice_of_string(text), &number) || number >= KEY_DATABASES)
		die(STATUS_USAGE, "invalid --redis-db %s: expected a number from 0 to %u", text,
		    KEY_DATABASES - 1);
	return number;
}

void
options_set_database(struct options *o, unsigned db)
{
	if (o->has_redis_db && o->redis_db != db)
		(void)fprintf(stderr,
		    "ringctl: warning: --redis-db %u is ignored, because a later value replaces it; run the command once for each database\n",
		    o->redis_db);
	o->has_redis_db = true;
	o->redis_db = db;
}

/* Returns false if LETTER is not an option of import. */
static bool
apply_to_import(struct import_options *o, int letter, const char *value)
{
	switch (letter) {
	case 'T':
		o->max_ttl = amount_of("max-ttl", value, "seconds", MAX_TTL_MAX);
		return true;
	case 'r':
		o->rate = amount_of("rate", value, "keys per second", RATE_MAX);
		return true;
	case 'p':
		o->has_parallel = true;
		o->parallel = amount_of("parallel", value, "connections", PARALLEL_MAX);
		return true;
	case 'H':
		o->hash = value;
		return true;
	case 'i':
		o->user = value;
		return true;
	case 'k':
		o->key = value;
		return true;
	case 'a':
		o->ca = value;
		break;
	case 'e':
		o->cert = value;
		break;
	case 'z':
		break;
	default:
		return false;
	}
	o->tls = true;
	return true;
}

static void
apply(struct options *o, int letter, char *value)
{
	switch (letter) {
	case 's':
		server_url_take(o, value);
		return;
	case 'S':
		o->secret = value;
		return;
	case 'u':
		if (url_has_scheme(slice_of_string(value)))
			die(STATUS_USAGE, "--user takes a file; pass a URL with -s or --server");
		o->user = value;
		return;
	case 'W':
		o->password_file = value;
		return;
	case 'L':
		o->clear = true;
		return;
	case 'Z':
		o->tls = true;
		return;
	case 'A':
		o->ca = value;
		o->tls = true;
		return;
	case 'C':
		o->cert = value;
		o->tls = true;
		return;
	case 'K':
		o->key = value;
		return;
	case 'F':
		o->config = value;
		return;
	case 'U':
		o->users = value;
		return;
	case 'P':
		o->no_password = true;
		return;
	case 'j':
		o->json = true;
		return;
	case 'D':
		options_set_database(o, database_of(value));
		return;
	case 't':
		o->timeout_text = value;
		return;
	case 'w':
		o->wait = time_of("wait", value, WAIT_MAX, "seconds", 1000);
		return;
	case 'n':
		o->dry_run = true;
		return;
	case 'c':
		o->check = true;
		return;
	case 'f':
		o->force = true;
		return;
	case 'y':
		o->yes = true;
		return;
	case 'b':
		o->back = true;
		return;
	case 'N':
		o->no_wait = true;
		return;
	case 'V':
		(void)puts("ringctl " PACKAGE_VERSION);
		exit(STATUS_OK);
	default: /* an ambiguous name, whose meanings getopt has listed */
		die(STATUS_USAGE, "write more of the option's name");
	}
}

/* The long options that each release introduced. Their abbreviations stay valid. */
static const char *const RELEASED[] = {
    /* 0.1.0 */
    "server secret json timeout wait force help version",
    /* 0.2.0 */
    "user tls ca cert no-tls key users no-password no-wait check dry-run back",
    /* 0.3.0 */
    ("config redis-db max-ttl rate parallel source-hash source-user source-tls source-ca "
     "source-cert source-key prefix min max eviction ttl jitter compress journal"),
    /* 0.4.0 */
    ("yes strict skipped follow flush spool differences ttl-tolerance format release existing "
     "target-hash target-user target-tls target-ca target-cert target-key share max-stale redelete"),
    /* 0.5.0 */
    ("password-file writes delay deadline together watch-dns dir memory alias http-port consistent "
     "replace add-missing salvage overfill until acknowledge at-start keep zstd flash"),
};

/* Prints the help for the command on the command line, if there is one. The remaining options are
 * skipped, so that even an invalid one does not stand in the way. */
_Noreturn static void
exit_with_help(int argc, char **argv, const char *shorts, const struct option *longs)
{
	opterr = 0;
	while (getopt_long(argc, argv, shorts, longs, NULL) != -1)
		;
	help_print(optind < argc ? command_find(argv[optind]) : NULL);
	exit(STATUS_OK);
}

static void
set_pool_option(const char **value, int letter, const char *text)
{
	if (*value != NULL && strcmp(*value, text) != 0)
		(void)fprintf(stderr,
		    "ringctl: warning: %s is ignored, because a later value replaces it%s\n",
		    *value, letter == 'x' ? "; create one pool for each prefix" : "");
	*value = text;
}

/* If a second --keep replaced the first, backups would be deleted that the user wants. */
static void
add_keep_rule(struct options *o, const char *text)
{
	static char rules[256];
	const size_t len = strlen(rules), space = sizeof(rules) - len;

	if ((size_t)snprintf(rules + len, space, "%s%s", len > 0 ? "," : "", text) >= space)
		die(STATUS_USAGE, "invalid --keep: the value is too long");
	o->texts[OPTION_KEEP] = rules;
}

/* For an option that may be repeated: appends TEXT to LIST, and returns all of it. */
static const char *
add_to_list(struct buffer *list, const char *text)
{
	buffer_printf(list, "%s,%c", text, '\0');
	(void)allocated(list->failed ? NULL : list->data);
	list->len--;
	return list->data;
}

static void
add_prefix(struct options *o, const char *prefix)
{
	if (o->prefix_count == PREFIXES_MAX)
		die(STATUS_USAGE, "--prefix can be given at most %u times", PREFIXES_MAX);
	o->prefixes[o->prefix_count++] = slice_of_string(prefix);
}

/* --follow is a flag of import, but takes a value with pools. */
static int
unwanted_follow(int argc, char **argv)
{
	for (int i = 1; i < argc && strcmp(argv[i], "import") != 0; i++)
		if (strcmp(argv[i], "pools") == 0)
			return OPTION_FOLLOW;
	return OPTION_FOLLOW_REGIONS;
}

void
options_describe(struct option_syntax *syntax, int argc, char **argv)
{
	size_t n = 0;

	for (const struct option_row *row = option_rows; row->name != NULL; row++) {
		if (row->letter == unwanted_follow(argc, argv))
			continue;
		long_options_add(&syntax->longs, row->name,
		    row->argument != NULL ? required_argument : no_argument, row->letter);
		if (row->letter > OPTION_LAST_LETTER)
			continue;
		syntax->shorts[n++] = (char)row->letter;
		if (row->argument != NULL)
			syntax->shorts[n++] = ':';
	}
	long_options_keep_abbreviations(&syntax->longs, RELEASED, COUNT_OF(RELEASED));
}

void
options_parse(struct options *o, bool given[OPTION_LETTERS], int argc, char **argv)
{
	static const char POOL_LETTERS[] = POOL_OPTIONS;
	static struct buffer aliases, groups, masters;
	struct option_syntax syntax = {0};
	int letter;

	options_describe(&syntax, argc, argv);
	mistakes_check_options(&syntax, argc, argv);
	while ((letter = getopt_long(argc, argv, syntax.shorts, syntax.longs.rows, NULL)) != -1) {
		const char *of_pool = strchr(POOL_LETTERS, letter);

		if (letter == 'h')
			exit_with_help(argc, argv, syntax.shorts, syntax.longs.rows);
		if (letter == OPTION_KEEP)
			add_keep_rule(o, optarg);
		else if (letter == OPTION_ALIAS)
			o->texts[letter] = add_to_list(&aliases, optarg);
		else if (letter == OPTION_SENTINEL_NAMES)
			o->texts[letter] = add_to_list(&masters, optarg);
		else if (letter == OPTION_GROUP)
			o->texts[letter] = add_to_list(&groups, optarg);
		else if (letter > OPTION_LAST_LETTER)
			o->texts[letter] = optarg != NULL ? optarg : "";
		else if (letter == 'x')
			add_prefix(o, optarg);
		else if (of_pool != NULL)
			set_pool_option(&o->pool[of_pool - POOL_LETTERS], letter, optarg);
		else if (!apply_to_import(&o->import, letter, optarg))
			apply(o, letter, optarg);
		given[letter] = true;
	}
}

/* A remembered timeout is always the timeout per node, also for wait. */
void
options_apply_remembered(struct options *o, const bool given[OPTION_LETTERS])
{
	const struct remembered_option *options = remembered_read(o->config, given);
	enum option_origin origins[OPTION_LETTERS] = {ORIGIN_NONE};

	for (const struct option_row *row = option_rows; row->name != NULL; row++) {
		char *value = options[row->letter].value;

		origins[row->letter] =
		    given[row->letter] ? ORIGIN_COMMAND_LINE : options[row->letter].origin;
		if (value == NULL)
			continue;
		error_style.place = options[row->letter].place;
		if (row->letter == 't')
			o->timeout = time_of("timeout", value, 600000, "milliseconds", 1);
		else if (row->letter == 'Z' && strcmp(value, "no") == 0)
			o->clear = true;
		else
			apply(o, row->letter, value);
	}
	error_style.place = NULL;
	o->has_timeout = options['t'].value != NULL;
	if (given['W'] && given['u'])
		die(STATUS_USAGE,
		    "--user and --password-file cannot be used together; each takes a file. For a named user, pass only --user=FILE with a NAME:PASSWORD line");
	if (origins['W'] > origins['u']) {
		o->user = o->password_file;
		origins['u'] = origins['W'];
	}
	server_url_apply(o, origins);
	if (o->has_server)
		o->server = address_add_ports(o->server, remembered_servers());
	o->is_server_remembered = options['s'].value != NULL;
	o->is_user_remembered = o->user != NULL && o->user == options['u'].value;
}

void
options_apply_connection(struct options *o, char *const values[OPTION_LETTERS])
{
	bool given[OPTION_LETTERS] = {false};

	for (int letter = 0; letter < OPTION_LETTERS; letter++) {
		given[letter] = values[letter] != NULL;
		if (given[letter])
			apply(o, letter, values[letter]);
	}
	options_apply_remembered(o, given);
}

bool
option_may_be_ignored(const struct option_row *row)
{
	return has_word(RELEASED[0], row->name) || has_word(RELEASED[1], row->name);
}

/* What depends on the command: wait is all about one time, so --timeout is that. */
void
options_fit(struct options *o, const struct command *command)
{
	bool waits = command->run == run_wait;

	for (unsigned i = 0; i < o->prefix_count && command->run == run_pools; i++)
		set_pool_option(&o->pool[strcspn(POOL_OPTIONS, "x")], 'x', o->prefixes[i].ptr);
	if (o->check && command->run != run_status)
		die(STATUS_USAGE, "--check applies only to ringctl status");
	if (o->back && command->run != run_failover)
		die(STATUS_USAGE, "--back applies only to ringctl failover");
	if (o->timeout_text != NULL && waits)
		o->wait = time_of("timeout", o->timeout_text, WAIT_MAX, "seconds", 1000);
	else if (o->timeout_text != NULL)
		o->timeout = time_of("timeout", o->timeout_text, 600000, "milliseconds", 1);
	o->keeps_connections = has_word("status top clients hotkeys", command->name);
	o->has_timeout |= o->timeout_text != NULL;
	o->has_wait = o->wait != 0;
	o->job_wait = o->wait == 0 ? 600 : o->wait;
	if (o->wait == 0)
		o->wait = waits ? 600 : 60;
}
