/* server/main/redis_conf/arguments.c: see arguments.h. */
#include "server/main/redis_conf/arguments.h"

#include <ctype.h>
#include <strings.h>
#include <unistd.h>

#include "auth/image_variables.h"
#include "base/text_file.h"
#include "server/main/options.h"
#include "server/main/redis_conf/impl.h"
#include "server/main/sources.h"
#include "server/settings/profile.h"

#define BLANKS " \t\r\n"

/* An argument that starts with "--". */
struct dashed {
	char name[64];  /* empty for any other argument */
	char *rest;     /* behind the name */
	bool has_value; /* in the same argument */
};

static bool
has_dashes(const char *word)
{
	return word[0] == '-' && word[1] == '-';
}

static struct dashed
split_dashed(char *word)
{
	struct dashed d = {.rest = word};

	if (has_dashes(word)) {
		const size_t len = strcspn(word + 2, BLANKS "=");

		for (size_t i = 0; i < len && i + 1 < sizeof(d.name); i++)
			d.name[i] = (char)tolower((unsigned char)word[2 + i]);
		d.rest = word + 2 + len;
		d.has_value = d.rest[strspn(d.rest, BLANKS)] != '\0';
	}
	return d;
}

static bool
is_among(const char *word, const char *list)
{
	for (struct slice rest = slice_of_string(list); rest.len > 0;) {
		const struct slice one = slice_take_until(&rest, ' ');

		if (strlen(word) == one.len && strncasecmp(word, one.ptr, one.len) == 0)
			return true;
	}
	return false;
}

/* ---------------------------------------------------------------- one directive */

static void
append_quoted(struct buffer *lines, const char *value)
{
	buffer_append(lines, SLICE_LITERAL(" \""));
	for (; *value != '\0'; value++) {
		if (strchr("\"\\\r\n", *value) != NULL)
			buffer_printf(lines, "\\x%02x", (unsigned)*value);
		else
			buffer_append(lines, slice_of(value, 1));
	}
	buffer_append(lines, SLICE_LITERAL("\""));
}

/* Whether WORD, which follows a value of the directive NAME, is the next option. "-::1" is an
 * address, and "-keys" an ACL rule. */
static bool
ends_values(const struct redis_arguments *a, const char *name, const char *word)
{
	if (has_dashes(word))
		return true;
	if (a->is_redis_server || word[0] != '-' || !isalpha((unsigned char)word[1]))
		return false;
	return strcmp(name, "user") != 0 || !isalpha((unsigned char)word[2]) || word[1] == word[2];
}

/* Takes the directive in ARGV[AT] and its values. Returns the index of the next argument. As in
 * Redis, the first value may look like an option, except after --save. */
static int
take_directive(struct redis_arguments *a, int argc, char **argv, int at)
{
	const struct dashed d = split_dashed(argv[at]);
	const bool is_secret = directive_is_secret(d.name);
	bool needs_value = has_dashes(argv[at]) && !d.has_value && strcmp(d.name, "save") != 0;

	for (; a->line_ends + 1 < (unsigned)at; a->line_ends++)
		buffer_append(&a->lines, SLICE_LITERAL("\n"));
	if (!has_dashes(argv[at])) {
		append_quoted(&a->lines, argv[at]);
	} else if (d.rest[0] == '=' && !a->is_redis_server) {
		buffer_append(&a->lines, slice_of_string(d.name));
		append_quoted(&a->lines, d.rest + 1);
	} else {
		buffer_append(&a->lines, slice_of_string(argv[at] + 2));
	}
	if (is_secret && d.has_value)
		a->secrets[a->secret_count++] = d.rest + 1;
	for (at++; at < argc && (needs_value || !ends_values(a, d.name, argv[at])); at++) {
		append_quoted(&a->lines, argv[at]);
		if (is_secret)
			a->secrets[a->secret_count++] = argv[at];
		needs_value = false;
	}
	return at;
}

/* ---------------------------------------------------------------- redis-server */

static bool
is_called(const char *path, const char *name)
{
	const char *slash = strrchr(path, '/');

	return slice_has_prefix(slice_of_string(slash != NULL ? slash + 1 : path), name);
}

/* Redis' image puts redis-server before a command that starts with an option. This image does so
 * only if ringcached could not have been meant. */
static bool
is_for_redis_image(int argc, char **argv)
{
	bool has_directive = false;

	if (getenv(SOURCES_PREFIX "PROFILE") != NULL || getenv(SOURCES_PREFIX "CONFIG") != NULL ||
	    getenv(SOURCES_PREFIX "REDIS_CONF") != NULL)
		return false;
	for (int i = 1; i < argc; i++) {
		const bool is_own = options_word_count(argv[i]) > 0;
		const struct dashed d = split_dashed(argv[i]);

		if (directive_is_known(d.name))
			has_directive |=
			    !is_own || (i + 1 < argc && is_among(argv[i + 1], "yes no"));
		else if (is_own && (i == 1 || has_dashes(argv[i])))
			return false;
	}
	return has_directive;
}

static void
sort_for_redis(struct redis_arguments *a, int argc, char **argv)
{
	int at = 1;

	if (argc > 1 && strcmp(argv[argc - 1], "-") == 0) {
		a->wants_input = true;
		argc--;
	}
	if (argc > 1 && strcmp(argv[1], "-") == 0) {
		a->wants_input = true;
		at++;
	} else if (argc > 1 && argv[1][0] != '-') {
		a->file = argv[at++];
	}
	while (at < argc) {
		if (strcmp(argv[at], "--check-config") == 0)
			a->own[a->own_count++] = argv[at++];
		else
			at = take_directive(a, argc, argv, at);
	}
}

static bool
read_input(struct redis_arguments *a)
{
	struct text_file file;
	const int errnum = text_file_init_fd(&file, STDIN_FILENO, CONFIG_BYTES_MAX);

	if (errnum == 0)
		buffer_append(&a->input, file.text);
	text_file_fini(&file);
	if (errnum == 0 && !a->input.failed)
		return true;
	(void)fprintf(stderr, "cannot read the configuration from standard input: %s\n",
	    errnum != 0 ? strerror(errnum) : "out of memory");
	return false;
}

static void
print_usage(const char *program)
{
	(void)fprintf(stderr,
	    "Usage: %s [/path/to/redis.conf] [--DIRECTIVE VALUE ...] [-]\n"
	    "       %s -v | --version | -h | --help\n\n"
	    "This is Ringcache " PACKAGE_VERSION
	    ". Each directive of redis.conf works as an argument, as in\n"
	    "--port 7777 --save 60 1, and overrides the file. \"-\" reads directives from standard input.\n"
	    "For the options of ringcached --help, set variables such as " SOURCES_PREFIX
	    "THREADS=2.\n"
	    "--check-config checks the settings and the memory, and exits.\n"
	    "There is no --test-memory or --check-system.\n",
	    program, program);
}

bool
redis_arguments_prepare(struct redis_arguments *a, char **argv, int *status)
{
	*status = EXIT_FAILURE;
	if (!a->is_redis_server || argv[1] == NULL)
		return true;
	if (is_among(argv[1], "-v --version")) {
		(void)printf(
		    "%s server v=" PROFILE_REDIS_VERSION
		    " sha=00000000:0 malloc=libc bits=%zu build=0 ringcache=" PACKAGE_VERSION "\n",
		    is_called(argv[0], "valkey") ? "Valkey" : "Redis", 8 * sizeof(void *));
		*status = EXIT_SUCCESS;
		return false;
	}
	if (is_among(argv[1], "-h --help --test-memory --check-system")) {
		print_usage(argv[0]);
		return false;
	}
	return !a->wants_input || read_input(a);
}

/* ---------------------------------------------------------------- ringcached */

static bool
is_acl_rule(const char *word)
{
	return strspn(word, "><#!~%&+(") > 0 || strncmp(word, "-@", 2) == 0 ||
	    is_among(word,
		"on off nopass reset resetpass resetkeys resetchannels allkeys allchannels allcommands nocommands");
}

/* For a name that is both an option and a directive: whether only the directive can have the COUNT
 * arguments NEXT. */
static bool
has_values_of_redis(const char *name, char **next, int count)
{
	if (count == 0)
		return false;
	if (strcmp(name, "user") == 0)
		return count > 1 && is_acl_rule(next[1]);
	if (strcmp(name, "protected-mode") == 0)
		return is_among(next[0], "yes no");
	if (strcmp(name, "log-format") == 0)
		return is_among(next[0], "legacy logfmt");
	return strcmp(name, "tracking-table-max-keys") == 0 && strcmp(next[0], "0") == 0;
}

/* Compose files have "--user app on >secret" as one argument. No account's name has a blank. */
static bool
is_whole_user_line(const struct dashed *d)
{
	const char *name = d->rest + strspn(d->rest, BLANKS);
	const char *end = name + strcspn(name, BLANKS);

	return strcmp(d->name, "user") == 0 && name[0] != '=' && end[strspn(end, BLANKS)] != '\0';
}

/* Beside these directives, "port" is not the client port that -p sets. */
static bool
redefines_port(int argc, char **argv)
{
	for (int i = 1; i < argc; i++) {
		const struct dashed d = split_dashed(argv[i]);

		if (is_among(d.name, "tls-port cluster-enabled"))
			return true;
	}
	return false;
}

static bool
is_file_name(const char *word)
{
	return word[0] != '-' && (strstr(word, ".conf") != NULL || access(word, F_OK) == 0);
}

static void
sort_for_ringcached(struct redis_arguments *a, int argc, char **argv)
{
	const bool has_redis_port = redefines_port(argc, argv);

	for (int at = 1; at < argc;) {
		const struct dashed d = split_dashed(argv[at]);
		int count = strcmp(argv[at], "--") == 0 ? argc : options_word_count(argv[at]);
		const bool is_directive = count == 0 && directive_is_known(d.name);

		if (is_directive && a->directive[0] == '\0')
			memcpy(a->directive, d.name, sizeof(a->directive));
		if (is_directive || is_whole_user_line(&d) ||
		    (has_redis_port && strcmp(d.name, "port") == 0) ||
		    (!d.has_value && has_values_of_redis(d.name, argv + at + 1, argc - at - 1))) {
			at = take_directive(a, argc, argv, at);
		} else if (a->file == NULL && is_file_name(argv[at])) {
			a->file = argv[at++];
		} else {
			do
				a->own[a->own_count++] = argv[at++];
			while (--count > 0 && at < argc);
		}
	}
}

/* ---------------------------------------------------------------- both */

bool
redis_arguments_init(struct redis_arguments *a, int argc, char **argv)
{
	*a = (struct redis_arguments){.own = calloc((size_t)argc + 1, sizeof(*a->own)),
	    .secrets = calloc((size_t)argc + 1, sizeof(*a->secrets)),
	    .is_in_image = image_is_running()};
	if (a->own == NULL || a->secrets == NULL || argc == 0)
		return false;
	a->own[a->own_count++] = argv[0];
	a->is_called_valkey = is_called(argv[0], "valkey-server");
	a->is_redis_server = is_called(argv[0], "redis-server") || a->is_called_valkey ||
	    (a->is_in_image && is_for_redis_image(argc, argv));
	if (a->is_redis_server)
		sort_for_redis(a, argc, argv);
	else
		sort_for_ringcached(a, argc, argv);
	ASSERT(a->own_count + a->secret_count <= argc);
	return !a->lines.failed;
}

void
redis_arguments_hide_secrets(const struct redis_arguments *a)
{
	for (int i = 0; i < a->secret_count; i++)
		memset(a->secrets[i], '*', strlen(a->secrets[i]));
}

void
redis_arguments_fini(struct redis_arguments *a)
{
	buffer_fini(&a->lines);
	buffer_fini(&a->input);
	free(a->own);
	free(a->secrets);
	*a = (struct redis_arguments){0};
}
