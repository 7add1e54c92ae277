/* server/main/options.c: see options.h. getopt_long gets its tables from the rows of the settings; suboptions of -o are
 * cut and looked up here. */
#include "server/main/options.h"

#include <getopt.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>

#include "base/assert.h"
#include "base/buffer.h"
#include "base/closest.h"
#include "base/config_line.h"
#include "base/long_options.h"
#include "server/main/login_request.h"
#include "server/main/named_option.h"
#include "server/main/stray.h"
#include "server/main/value.h"
#include "server/settings/settings_error.h"

/* What getopt_long returns: a letter, or one of these plus the setting's id. */
#define VALUE_OWN 0x1000
#define VALUE_NOT 0x2000

/* The long options that each release introduced. Their abbreviations stay valid. */
static const char *const RELEASED[] = {
    /* 0.1.0 */
    "memory-limit conn-limit port udp-port listen verbose disable-evictions unix-socket "
    "unix-mask enable-shutdown slab-growth-factor slab-min-size threads prefix-delimiter "
    "max-reqs-per-event disable-cas listen-backlog protocol enable-sasl auth-file max-item-size "
    "disable-flush-all disable-dumping disable-watch enable-ssl napi-ids memory-file daemon "
    "enable-coredumps user lock-memory enable-largepages pidfile help license version eviction "
    "eviction-samples balance promote-hits pin no-pin io peers node secret cluster-id ring "
    "ring-points replicas read-replicas no-read-replicas min-replicas replication-backlog "
    "peer-timeout extended",
    /* 0.2.0 */
    "http http-token users join peer-tls refill-rate failover-wait failover witness no-witness "
    "minority state-dir authority authority-ca authority-cert authority-key authority-login "
    "replace-after slow-threshold slow-length log-format",
    /* 0.3.0 */
    "config check-config pool compress no-compress http-hosts warm-from warm-hash warm-timeout "
    "warm-max-ttl audit-keys data-dir sync journal sidecar no-sidecar zone watch-secret "
    "no-watch-secret peer-ca peer-names hash-tags no-hash-tags hot-keys no-hot-keys "
    "hot-keys-rate hot-keys-memory share-reads no-share-reads sync-replicas held-keys-max "
    "failover-grace resync-interval recover-wait notify-keyspace-events subscriber-buffer "
    "tracking-table-max-keys redis-version scripts no-scripts script-timeout script-memory",
    /* 0.4.0 */
    "profile redis-conf ignore-redis-data no-ignore-redis-data keep-tcp "
    "no-keep-tcp protected-mode no-protected-mode share-config no-share-config local-settings "
    "no-local-settings keep-previous no-keep-previous durable no-durable placement region "
    "remote region-backlog sample-slow-log no-sample-slow-log slow-arguments no-slow-arguments "
    "latency-threshold retryable-errors no-retryable-errors ungrouped-transactions "
    "no-ungrouped-transactions bcast no-bcast redis-cluster-port redis-replica-port "
    "sentinel-port sentinel-names announce max-script-time finish-scripts no-finish-scripts "
    "log-file",
    /* 0.5.0 */
    "memory-ceiling flash flash-min flash-write-rate http-browser no-http-browser password-file "
    "default-user cluster-users no-cluster-users sidecar-users journal-retain databases "
    "sentinel-anonymous no-sentinel-anonymous",
};

/* Blanks behind a flag, as in "-d ", are letters to getopt. */
#define BLANKS " \t\r\n"

struct getopt_tables {
	char letters[2 * SETTING_COUNT + 3 + sizeof(BLANKS)];
	char no_names[SETTING_COUNT][40];
	struct long_options longs;
	size_t letter_count;
};

static void
add_letter(struct getopt_tables *t, char letter, bool argument)
{
	ASSERT(t->letter_count + 2 < sizeof(t->letters));
	t->letters[t->letter_count++] = letter;
	if (argument)
		t->letters[t->letter_count++] = ':';
}

static void
add_row(struct getopt_tables *t, enum setting_id id)
{
	const struct setting_row *row = settings_row(id);
	bool flag = settings_is_flag(id);
	int argument = flag ? no_argument : required_argument;

	if (row->place == PLACE_OPTION) {
		add_letter(t, row->letter, !flag);
		long_options_add(&t->longs, row->name,
		    id == SETTING_verbosity ? optional_argument : argument, row->letter);
	} else if (row->place == PLACE_OWN) {
		long_options_add(&t->longs, row->name,
		    id == SETTING_durable ? optional_argument : argument, VALUE_OWN + (int)id);
		if (flag && !settings_is_action(id)) {
			(void)snprintf(
			    t->no_names[id], sizeof(t->no_names[id]), "no-%s", row->name);
			long_options_add(
			    &t->longs, t->no_names[id], no_argument, VALUE_NOT + (int)id);
		}
	}
}

/* The letters start with ':', which keeps getopt_long() from printing errors. */
static void
fill_tables(struct getopt_tables *t)
{
	add_letter(t, ':', false);
	for (unsigned id = 0; id < SETTING_COUNT; id++)
		add_row(t, id);
	add_letter(t, 'o', true);
	for (const char *blank = BLANKS; *blank != '\0'; blank++)
		add_letter(t, *blank, false);
	long_options_add(&t->longs, "extended", required_argument, 'o');
	long_options_keep_abbreviations(
	    &t->longs, RELEASED, sizeof(RELEASED) / sizeof(RELEASED[0]));
}

static const struct getopt_tables *
getopt_tables(void)
{
	static struct getopt_tables tables;

	if (tables.letter_count == 0)
		fill_tables(&tables);
	return &tables;
}

/* Finds NAME as getopt_long() does. */
static const struct option *
find_long(const char *name, size_t len)
{
	const struct option *found = NULL;
	bool is_ambiguous = false;

	for (const struct option *row = getopt_tables()->longs.rows; row->name != NULL; row++) {
		if (strncmp(row->name, name, len) != 0)
			continue;
		if (row->name[len] == '\0')
			return row;
		is_ambiguous |= found != NULL && found->val != row->val;
		found = row;
	}
	return is_ambiguous ? NULL : found;
}

int
options_word_count(const char *word)
{
	if (word[0] != '-' || word[1] == '\0')
		return 0;
	if (word[1] == '-') {
		const size_t len = strcspn(word, BLANKS "=");
		const struct option *row = find_long(word + 2, len - 2);
		const bool has_value = word[len + strspn(word + len, BLANKS)] != '\0';

		return row == NULL ? 0 : 1 + (row->has_arg == required_argument && !has_value);
	}
	for (word++; *word != '\0'; word++) {
		const char *letter = strchr(getopt_tables()->letters, *word);

		if (letter == NULL)
			return 0;
		if (letter[1] == ':')
			return word[1] == '\0' ? 2 : 1;
	}
	return 1;
}

static enum setting_id
find_letter(int letter)
{
	for (unsigned id = 0; id < SETTING_COUNT; id++) {
		if (settings_row(id)->letter == letter)
			return id;
	}
	return SETTING_COUNT;
}

static enum setting_id
find_suboption(const char *name)
{
	for (unsigned id = 0; id < SETTING_COUNT; id++) {
		const struct setting_row *row = settings_row(id);

		if ((row->place == PLACE_SUB || row->place == PLACE_OWNSUB) &&
		    strcmp(row->name, name) == 0)
			return id;
	}
	return SETTING_COUNT;
}

/* The exit status that memcached takes for a bad value. */
static int
refusal_status(enum setting_id id)
{
	switch (id) {
	case SETTING_protocol:
	case SETTING_port:
	case SETTING_udp_port:
		return EX_USAGE;
	default:
		return settings_row(id)->effect == EFFECT_ABSENT ? EX_USAGE : EXIT_FAILURE;
	}
}

/* The functions that set an option return zero, or the exit status with the message in ERROR. */
static int
status_of(bool good, enum setting_id id)
{
	return good ? 0 : refusal_status(id);
}

static void
add_suggestion(const struct closest *c, char *error)
{
	const size_t len = strlen(error);

	if (closest_is_near(c))
		(void)snprintf(
		    error + len, SETTINGS_ERROR_MAX - len, "; did you mean \"%.64s\"?", c->name);
}

static void
suggest_choice(enum setting_id id, const char *text, char *error)
{
	struct closest c;

	closest_init(&c, text);
	for (const struct setting_choice *choice = settings_choices(id);
	     choice != NULL && choice->name != NULL; choice++)
		closest_offer(&c, choice->name);
	add_suggestion(&c, error);
}

int
options_set_value(struct settings *s, enum setting_id id, const char *text, char *error)
{
	char *copy = text != NULL ? strdup(text) : NULL;
	const char *value = copy != NULL ? value_tidy(id, copy) : NULL;
	bool good;

	ASSERT(id < SETTING_COUNT);
	if (text != NULL && copy == NULL)
		return status_of(fail(error, "out of memory"), id);
	good = settings_set(s, id, value, error);
	if (!good && value != NULL)
		suggest_choice(id, value, error);
	free(copy);
	return status_of(good, id);
}

/* A flag with a value. memcached takes any value and turns the flag on, so only those that mean this are taken. */
static int
set_flag(struct settings *s, enum setting_id id, char *value, char *error)
{
	const char *name = settings_row(id)->name;
	bool on;

	ASSERT(settings_is_flag(id));
	value = value_trim(value);
	if (config_parse_bool(value, &on) && on)
		return options_set_value(s, id, NULL, error);
	(void)fail(error,
	    "-o %s does not accept a value (got \"%.100s\"); use -o %s to turn it on or -o no_%s to turn it off",
	    name, value, name, name);
	return EXIT_FAILURE;
}

static int
refuse_suboption(const char *name, const char *value, char *error)
{
	struct closest c;

	(void)fail(error, "Illegal suboption \"%.100s%s%.200s\"", name, value != NULL ? "=" : "",
	    value != NULL ? value : "");
	closest_init(&c, name);
	for (unsigned id = 0; id < SETTING_COUNT; id++)
		if (settings_row(id)->place == PLACE_SUB || settings_row(id)->place == PLACE_OWNSUB)
			closest_offer(&c, settings_row(id)->name);
	add_suggestion(&c, error);
	return EXIT_FAILURE;
}

/* One suboption, "name" or "name=value"; TEXT is changed. */
static int
set_suboption(struct settings *s, char *text, char *error)
{
	char *value = strchr(text, '=');
	enum setting_id id;

	if (value != NULL)
		*value++ = '\0';
	text = value_trim(text);
	if (*text == '\0' && value == NULL)
		return 0;
	id = find_suboption(text);
	if (id != SETTING_COUNT && value != NULL && settings_is_flag(id))
		return set_flag(s, id, value, error);
	if (id != SETTING_COUNT)
		return options_set_value(s, id, value, error);
	if (strncmp(text, "no_", 3) == 0)
		id = find_suboption(text + 3);
	if (id != SETTING_COUNT && value == NULL)
		return status_of(settings_unset(s, id, error), id);
	return refuse_suboption(text, value, error);
}

int
options_set_extended(struct settings *s, const char *list, char *error)
{
	char *copy = strdup(list);
	char *rest;
	int status = 0;

	if (copy == NULL) {
		(void)fail(error, "out of memory");
		return EXIT_FAILURE;
	}
	rest = value_trim(copy);
	if (rest[0] == '=' && rest[1] != '\0')
		rest++;
	while (status == 0 && rest != NULL)
		status = set_suboption(s, strsep(&rest, ","), error);
	free(copy);
	return status;
}

static bool
set_yes_or_no(struct settings *s, enum setting_id id, const char *text, char *error)
{
	bool on;

	if (!config_parse_bool(text, &on))
		return fail(
		    error, "--%s requires yes or no, not \"%.100s\"", settings_row(id)->name, text);
	return on ? settings_set(s, id, NULL, error) : settings_unset(s, id, error);
}

static int
set_option(struct settings *s, int value, const char *text, char *error)
{
	enum setting_id id;

	if (value == 'o')
		return options_set_extended(s, text, error);
	if (value < VALUE_OWN && strchr(BLANKS, value) != NULL)
		return 0;
	if (value >= VALUE_NOT) {
		id = (enum setting_id)(value - VALUE_NOT);
		return status_of(settings_unset(s, id, error), id);
	}
	id = value >= VALUE_OWN ? (enum setting_id)(value - VALUE_OWN) : find_letter(value);
	if (id == SETTING_COUNT) {
		(void)fail(error, "Illegal argument \"%c\"", value);
		return EXIT_FAILURE;
	}
	if (id == SETTING_durable && text != NULL)
		return status_of(set_yes_or_no(s, id, text, error), id);
	return options_set_value(s, id, text, error);
}

/* After getopt_long() has returned '?': the name of the long option that it did not recognize,
 * without its value, or NULL if the error is another. */
static const char *
unknown_long_option(char **argv)
{
	char *word = argv[optind - 1];

	if (optopt != 0 || strncmp(word, "--", 2) != 0)
		return NULL;
	word[strcspn(word, "=")] = '\0';
	return word + 2;
}

static void
suggest_long_option(const char *name, char *error)
{
	struct closest c;

	closest_init(&c, name);
	for (unsigned id = 0; id < SETTING_COUNT; id++)
		if (settings_row(id)->place == PLACE_OPTION || settings_row(id)->place == PLACE_OWN)
			closest_offer(&c, settings_row(id)->name);
	add_suggestion(&c, error);
}

/* Whether a flag that only prints something was given, which is done then. */
static bool
print_and_end(const struct settings *s)
{
	if (s->help)
		options_help(stdout);
	else if (s->license)
		options_license(stdout);
	else if (s->version)
		(void)printf("ringcached %s\n", PACKAGE_VERSION);
	else
		return false;
	return true;
}

/* Returns the file that the option VALUE is about to replace by TEXT, or NULL. */
static const char *
replaced_file(const struct settings *s, int value, const char *text)
{
	const char *path = NULL;

	if (value == VALUE_OWN + SETTING_config)
		path = s->config;
	if (value == VALUE_OWN + SETTING_redis_conf)
		path = s->redis_conf;
	return path != NULL && strcmp(path, text) != 0 ? path : NULL;
}

/* PATHS has counted strings with their final zeros. */
static void
warn_of_replaced_files(struct slice paths)
{
	struct login_request request;
	struct slice path;

	while (slice_take_counted(&paths, &path))
		if (!login_request_rule_out(&request, path.ptr) && request.option != NULL)
			(void)fprintf(stderr,
			    "WARNING: %s, but a later option replaces the file; to use both files, include one in the other\n",
			    request.reason);
}

/* Returns false if the process should exit with *STATUS. */
static bool
take_options(struct settings *s, int argc, char **argv, struct buffer *replaced, int *status)
{
	const struct getopt_tables *t = getopt_tables();
	char error[SETTINGS_ERROR_MAX];
	int value;

	optind = 0;
	*status = EXIT_SUCCESS;
	while ((value = getopt_long(argc, argv, t->letters + 1, t->longs.rows, NULL)) != -1) {
		const char *unknown = value == '?' ? unknown_long_option(argv) : NULL;
		const char *path = replaced_file(s, value, optarg);

		if (path != NULL)
			buffer_append_counted(replaced, slice_of(path, strlen(path) + 1));
		*status = set_option(s, value, optarg, error);
		if (unknown != NULL)
			suggest_long_option(unknown, error);
		if (*status != 0)
			(void)fprintf(stderr, "%s\n", error);
		if (*status != 0 || print_and_end(s))
			return false;
	}
	return true;
}

bool
options_parse(struct settings *s, int argc, char **argv, int *status)
{
	struct buffer replaced = {0};
	bool goes_on;

	for (int i = 1; i < argc; i++)
		value_join(argv[i]);
	goes_on = take_options(s, argc, argv, &replaced, status);
	if (goes_on && !stray_ignore(s, argv + optind, argc - optind)) {
		*status = EX_USAGE;
		goes_on = false;
	}
	if (goes_on)
		warn_of_replaced_files(buffer_bytes(&replaced));
	buffer_fini(&replaced);
	return goes_on;
}

/* Explains why getopt_long() has returned '?'. */
static bool
refuse_word(char **argv, char *error)
{
	const char *unknown = unknown_long_option(argv);

	if (unknown != NULL)
		return named_option_unknown(unknown, error);
	if (optopt < VALUE_OWN && find_letter(optopt) == SETTING_COUNT)
		return fail(error, "unknown option -%c", optopt);
	return fail(error, "%.100s: this option does not accept a value", argv[optind - 1]);
}

bool
options_parse_words(struct settings *s, int argc, char **argv, char *error)
{
	const struct getopt_tables *t = getopt_tables();
	int value;

	optind = 0;
	while ((value = getopt_long(argc, argv, t->letters, t->longs.rows, NULL)) != -1) {
		if (value == ':')
			return fail(error, "%.100s requires a value", argv[optind - 1]);
		if (value == '?')
			return refuse_word(argv, error);
		if (set_option(s, value, optarg, error) != 0)
			return false;
	}
	return optind >= argc ||
	    fail(error, "unexpected word \"%.100s\"; put quotes around a value that has spaces",
		argv[optind]);
}
