/* ringctl/completion.c: `completion`: the scripts for the shells, and the engine that they call.
 *
 * A script runs `ringctl completion SHELL -- WORD...` with the words up to the cursor. The answer has a
 * line "WORD<tab>DESCRIPTION" for each candidate. A line ":files" or ":directories" leaves paths to the shell. */
#include <ctype.h>
#include <openssl/ui.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "ringctl/options.h"

/* For the node names. The user is waiting at the prompt. */
#define NODE_TIMEOUT_MS 700
#define TOTAL_TIMEOUT_S 2u

static const char bash_script[] = {
#embed "../contrib/completions/ringctl" suffix(, )
    0};
static const char zsh_script[] = {
#embed "../contrib/completions/_ringctl" suffix(, )
    0};
static const char fish_script[] = {
#embed "../contrib/completions/ringctl.fish" suffix(, )
    0};

/* The command line that is being typed. */
struct line {
	const char *current;               /* the word at the cursor */
	const struct option_row *awaiting; /* the option whose argument that word is, or NULL */
	bool has_options;                  /* no "--" has ended them */
	const char *command, *first;       /* the command and its first argument, or NULL */
	int count;                         /* the complete arguments of the command */
	char *connection[OPTION_LETTERS];  /* the options that say how to connect; "" for a flag */
};

/* Returns whether WORD fits what has been typed. */
static bool
offer(const struct line *l, const char *word, const char *description)
{
	if (!slice_has_prefix(slice_of_string(word), l->current))
		return false;
	(void)printf("%s\t%s\n", word, description);
	return true;
}

/* ---------------------------------------------------------------- reading the line */

static void
add_word(struct line *l, const char *word)
{
	if (l->command == NULL)
		l->command = word;
	else if (l->count++ == 0)
		l->first = word;
}

/* The first of WORDS stands for the program's name. */
static void
read_line(struct line *l, const struct arguments *words)
{
	static char flag[] = "";
	const int argc = words->count - 1;
	struct option_syntax syntax = {0};
	char shorts[sizeof(syntax.shorts) + 2];

	*l = (struct line){.current = words->words[argc], .has_options = true};
	options_describe(&syntax, argc, words->words);
	(void)snprintf(shorts, sizeof(shorts), "-:%s", syntax.shorts);
	optind = 0;
	for (int at = 1; at < argc && l->has_options; at = optind) {
		const int letter = getopt_long(argc, words->words, shorts, syntax.longs.rows, NULL);
		const struct option_row *row = option_find(letter);

		if (letter == -1)
			l->has_options = false;
		else if (letter == OPTION_WORD)
			add_word(l, optarg);
		else if (letter == ':')
			l->awaiting = option_find(optopt);
		else if (row != NULL && option_is_for_connection(row))
			l->connection[letter] = optarg != NULL ? optarg : flag;
	}
	for (int i = optind; !l->has_options && i < argc; i++)
		add_word(l, words->words[i]);
}

/* ---------------------------------------------------------------- names */

static void
offer_commands(const struct line *l)
{
	for (const struct command *row = command_rows; row->name != NULL; row++)
		if (row == command_find(row->name))
			offer(l, row->name, row->text);
}

/* The symbols of the settings that `config set` accepts. */
static const char shared_symbols[] =
#define ALLOW(symbol, flags) #symbol " "
#define REFUSE(symbol, reason)
#include "server/main/tbl/overrides.h"
    ;

static void
offer_settings(const struct line *l, bool only_shared)
{
	static const struct {
		const char *symbol, *name, *effect, *text;
	} settings[] = {
#define SETTING(symbol, kind, place, effect, letter, name, value, min, max, unit, stat, why, text) \
	{#symbol, name, #effect, text},
#include "server/settings/tbl/settings.h"
#undef SETTING
	};

	for (size_t i = 0; i < sizeof(settings) / sizeof(settings[0]); i++) {
		const char *name = settings[i].name;

		if (name == NULL || !has_word("ACTS LIVE", settings[i].effect) ||
		    has_word("help license version check-config", name))
			continue;
		if (!only_shared || has_word(shared_symbols, settings[i].symbol))
			offer(l, name, settings[i].text);
	}
}

static void
give_up(int signal_number UNUSED)
{
	_exit(STATUS_NO_SERVER);
}

/* From here on, a failure or a slow server ends the program in silence, and nothing can prompt. */
static void
go_silent(void)
{
	(void)fflush(stdout);
	if (freopen("/dev/null", "r", stdin) == NULL || freopen("/dev/null", "w", stderr) == NULL)
		_exit(STATUS_USAGE);
	UI_set_default_method(UI_null()); /* OpenSSL asks for a passphrase on /dev/tty */
	(void)signal(SIGALRM, give_up);
	(void)alarm(TOTAL_TIMEOUT_S);
}

/* Any other byte could end a line of the answer, or control the terminal. */
static bool
is_plain(const char *name)
{
	while (isgraph((unsigned char)*name))
		name++;
	return *name == '\0';
}

static void
offer_nodes(const struct line *l)
{
	struct options o = {.server = DEFAULT_SERVER};
	struct topology *t = NULL;
	const char *why;
	json_t *stats = NULL;

	go_silent();
	options_apply_connection(&o, l->connection);
	o.timeout = NODE_TIMEOUT_MS;
	o.has_timeout = true;
	for (struct slice list = slice_of_string(o.server); stats == NULL;) {
		struct address a;

		if (!address_next(&list, &a))
			return;
		stats = client_cluster_at(&o, &a, &t, &why);
	}
	for (unsigned i = 0; i < topology_count(t); i++) {
		const struct slice name = topology_node_name(t, i);
		char text[TOPOLOGY_NAME_MAX + 1];

		(void)snprintf(text, sizeof(text), "%.*s", (int)name.len, name.ptr);
		if (is_plain(text) && text[0] != ':')
			offer(l, text, "node");
	}
	json_decref(stats);
	topology_free(&t);
}

/* ---------------------------------------------------------------- arguments */

/* Returns the word for argument number POSITION in a row of tbl/commands.h, without its brackets
 * and dots. It is empty if the row has no such argument. */
static struct slice
argument_name(const char *arguments, int position)
{
	struct slice rest = slice_of_string(arguments), word = {0};
	bool repeats = false;

	for (int i = 0; i <= position && (rest.len > 0 || !repeats); i++) {
		word = slice_take_until(&rest, ' ');
		repeats = word.len > 0 && memchr(word.ptr, '.', word.len) != NULL;
	}
	(void)slice_take_prefix(&word, "[");
	while (word.len > 0 && strchr("].", word.ptr[word.len - 1]) != NULL)
		word.len--;
	return word;
}

/* What an argument can be. Several rows of a command may apply to it. */
struct kinds {
	bool files, directories, commands, settings, shared_settings, nodes;
};

static void
add_kind(struct kinds *k, const struct command *row, struct slice word)
{
	const bool is_name = slice_is(word, "NAME") || slice_is(word, "NAME=WEIGHT");

	k->files |= slice_is(word, "FILE") || slice_is(word, "SOURCE");
	k->directories |= slice_is(word, "DIR") || slice_is(word, "DIRECTORY");
	k->commands |= slice_is(word, "COMMAND");
	k->settings |= slice_is(word, "SETTING");
	k->shared_settings |= is_name && row->run == run_config;
	k->nodes |= slice_is(word, "NODE") || (is_name && has_word("nodes joined init", row->name));
}

/* Returns whether the first argument of L is a subcommand. */
static bool
has_subcommand(const struct line *l, const struct command *command)
{
	char name[SUBCOMMAND_MAX];

	for (const struct command *row = command; row->run == command->run; row++)
		if (l->first != NULL && command_subcommand(row, name) &&
		    strcmp(name, l->first) == 0)
			return true;
	return false;
}

static void
offer_arguments(const struct line *l, const struct command *command)
{
	const bool is_chosen = has_subcommand(l, command);
	bool may_be_subcommand = false;
	struct kinds k = {0};
	char name[SUBCOMMAND_MAX];

	for (const struct command *row = command; row->run == command->run; row++) {
		const bool is_subcommand = command_subcommand(row, name);

		if (is_subcommand && l->count == 0)
			may_be_subcommand |= offer(l, name, row->text);
		else if (is_subcommand ? is_chosen && strcmp(name, l->first) == 0 : !is_chosen)
			add_kind(&k, row, argument_name(row->arguments, l->count));
	}
	if (k.files || k.directories)
		(void)puts(k.files ? ":files" : ":directories");
	if (k.commands)
		offer_commands(l);
	/* The settings would bury the subcommands of config. */
	if (k.shared_settings || (k.settings && !may_be_subcommand))
		offer_settings(l, k.shared_settings);
	if (k.nodes)
		offer_nodes(l);
}

/* ---------------------------------------------------------------- options */

/* The first HEAD bytes of the current word are the option's name and "=". */
static void
offer_values(const struct line *l, const struct option_row *row, size_t head)
{
	struct slice choices = slice_of_string(row->argument);

	if (slice_is(choices, "FILE") || slice_is(choices, "DIR"))
		(void)puts(slice_is(choices, "FILE") ? ":files" : ":directories");
	while (choices.len > 0 && islower((unsigned char)choices.ptr[0])) {
		const struct slice choice = slice_take_until(&choices, '|');
		char word[2 * LONG_OPTIONS_NAME_MAX];

		(void)snprintf(word, sizeof(word), "%.*s%.*s", (int)head, l->current,
		    (int)choice.len, choice.ptr);
		offer(l, word, "");
	}
}

static void
offer_options(const struct line *l, const struct command *command)
{
	for (const struct option_row *row = option_rows; row->name != NULL; row++) {
		char word[LONG_OPTIONS_NAME_MAX + sizeof("--=")];

		if (command != NULL && !option_applies(row, command))
			continue;
		(void)snprintf(
		    word, sizeof(word), "--%s%s", row->name, row->argument != NULL ? "=" : "");
		if (row->argument != NULL && slice_has_prefix(slice_of_string(l->current), word))
			offer_values(l, row, strlen(word));
		else
			offer(l, word, row->text);
	}
}

static void
complete(const struct arguments *words)
{
	const struct command *command;
	struct line l;

	read_line(&l, words);
	command = l.command != NULL ? command_find(l.command) : NULL;
	if (l.awaiting != NULL)
		offer_values(&l, l.awaiting, 0);
	else if (l.has_options && l.current[0] == '-')
		offer_options(&l, command);
	else if (l.command == NULL)
		offer_commands(&l);
	else if (command != NULL)
		offer_arguments(&l, command);
}

json_t *
run_completion(
    const struct options *o UNUSED, const struct arguments *a, enum status *status UNUSED)
{
	const char *shell = a->words[0];

	if (!has_word("bash zsh fish", shell))
		die(STATUS_USAGE, "invalid shell %s: expected bash, zsh or fish", shell);
	if (a->count > 1) {
		complete(a);
		return json_object();
	}
	if (strcmp(shell, "bash") == 0)
		return json_pack("{s:s}", "script", bash_script);
	return json_pack("{s:s}", "script", strcmp(shell, "zsh") == 0 ? zsh_script : fish_script);
}

void
print_completion(json_t *result)
{
	if (text_in(result, "script") != NULL)
		(void)fputs(text_in(result, "script"), stdout);
}
