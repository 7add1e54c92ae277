/* server/main/redis_conf/read.c: reads the lines of a redis.conf and of its ACL file, and checks each
 * one by itself. A directive has an effect (tbl/directives.h), is refused, or is ignored. */
#include <assert.h>
#include <ctype.h>
#include <errno.h>
#include <limits.h>
#include <strings.h>
#include <unistd.h>

#include "auth/login_file.h"
#include "base/closest.h"
#include "base/glob.h"
#include "base/number.h"
#include "base/redis_words.h"
#include "server/main/redis_conf/impl.h"
#include "server/resp/acl/renames.h"
#include "server/settings/settings_error.h"

static_assert(ACL_PROBLEM_MAX <= CONFIG_PROBLEM_MAX && SETTINGS_ERROR_MAX <= CONFIG_PROBLEM_MAX,
    "a visitor passes its buffer on");

/* Directives that cannot be honoured, unless they have their HARMLESS value. */
static const struct {
	const char *name, *harmless, *advice;
} refusals[] = {
    {"replicaof", "no", "remove the line, and give every node --peers or --join"},
    {"slaveof", "no", "remove the line, and give every node --peers or --join"},
    {"sentinel", NULL,
	"give the redis.conf of a server instead, and make every node a sentinel with --sentinel-port=26379 and --sentinel-names=MASTER"},
    {"loadmodule", NULL, "remove the line if no application uses the module"},
    {"socket-mark-id", "0", "remove the line, and let the firewall match the user or the ports"},
    {"tls-ca-cert-dir", "",
	"put the certificates into one file, and specify it with tls-ca-cert-file"},
    {"tls-key-file-pass", "", "decrypt the key with \"openssl pkey\", and remove the line"},
    {"tls-auth-clients-user", "off", "remove the line, and let clients log in with passwords"},
    {"gopher-enabled", "no", "remove the line"},
    {"rdma-port", "0", "remove the line, and let clients use TCP"},
};

/* Patterns of the directives that tune what Ringcache lacks, or allow what it never does. */
static const char ignorable[] =
    "acllog-max-len active-* activedefrag activerehashing always-show-logo aof-* auto-aof-* "
    "availability-zone bind-source-addr busy-reply-threshold client-default-resp "
    "client-query-buffer-limit cluster-announce-bus-port cluster-config-file cluster-node-timeout "
    "cluster-require-full-coverage cluster-* commandlog-* crash-* debug-context disable-thp "
    "dual-channel-* dynamic-hz enable-* events-per-io-thread extended-redis-compatibility "
    "hash-seed hide-user-data-from-log hll-sparse-max-bytes hz ignore-warnings import-mode "
    "io-threads* jemalloc-bg-thread key-load-delay latency-* lazyexpire-* lazyfree-* lfu-* "
    "list-compress-depth loading-* locale-collate log-timestamp-format lua-* masterauth masteruser "
    "max-new-* maxmemory-clients maxmemory-eviction-tenacity maxmemory-samples min-*-max-lag "
    "min-io-threads-* min-string-size-* mptcp no-appendfsync-on-rewrite oom-score-adj* prefetch-* "
    "primaryauth primaryuser proc-title-template propagation-error-behavior rdb* rdma-* repl-* "
    "replica-* req-res-logfile sanitize-dump-payload set-proc-title shutdown-* slave-* "
    "slot-migration-* stop-writes-on-bgsave-error stream-node-* supervised syslog-* tcp-keepalive "
    "tls-auto-reload-interval tls-client-* tls-dh-params-file "
    "tls-prefer-server-ciphers tls-session-* use-exit-on-panic watchdog-period *-max-intset-* "
    "*-max-listpack-* *-max-ziplist-* *cpulist";

static const struct {
	const char *name;
	enum directive directive;
} aliases[] = {
    {"commandlog-execution-slower-than", DIRECTIVE_SLOWLOG_THRESHOLD},
    {"commandlog-slow-execution-max-len", DIRECTIVE_SLOWLOG_LENGTH},
    {"min-slaves-to-write", DIRECTIVE_MIN_REPLICAS},
    {"slave-announce-ip", DIRECTIVE_REPLICA_IP},
    {"slave-announce-port", DIRECTIVE_REPLICA_PORT},
};

struct line {
	struct reading *reading;
	const char *name, *choices;
	char **words; /* after the name */
	size_t count;
	int64_t number; /* the result */
	char *problem;
	bool is_argument;
};

/* ---------------------------------------------------------------- values */

static bool
parse_text(struct line *l)
{
	return l->count == 1 ||
	    fail(l->problem, "%s requires one value; %s", l->name,
		l->count > 1 && l->words[1][0] == '#'
		    ? "put a comment on its own line"
		    : "put quotes around a value that has spaces");
}

static bool
parse_words(struct line *l)
{
	return l->count > 0 || fail(l->problem, "%s requires a value", l->name);
}

static bool
parse_range(struct line *l, int64_t least, int64_t most, const char *what)
{
	return parse_text(l) &&
	    ((number_parse_i64(slice_of_string(l->words[0]), &l->number) && l->number >= least &&
		 l->number <= most) ||
		fail(l->problem, "%s requires %s, not \"%.40s\"", l->name, what, l->words[0]));
}

static bool
parse_integer(struct line *l)
{
	return parse_range(l, INT64_MIN, INT64_MAX, "an integer");
}

static bool
parse_count(struct line *l)
{
	return parse_range(l, 0, INT64_MAX, "a number of 0 or more");
}

static bool
parse_port(struct line *l)
{
	return parse_range(l, 0, UINT16_MAX, "a port from 0 to 65535");
}

static bool
take_size(struct line *l, const char *word)
{
	uint64_t bytes;

	if (!redis_size_parse(slice_of_string(word), &bytes) || bytes > INT64_MAX)
		return fail(l->problem, "%s requires a size such as 100mb or 2gb, not \"%.40s\"",
		    l->name, word);
	l->number = (int64_t)bytes;
	return true;
}

static bool
parse_size(struct line *l)
{
	return parse_text(l) && take_size(l, l->words[0]);
}

static void
make_lower(char *word)
{
	for (; *word != '\0'; word++)
		*word = (char)tolower((unsigned char)*word);
}

static bool
parse_choice(struct line *l)
{
	struct slice choices = slice_of_string(l->choices);

	if (!parse_text(l))
		return false;
	make_lower(l->words[0]);
	for (l->number = 0; choices.len > 0; l->number++)
		if (slice_is(slice_take_until(&choices, ' '), l->words[0]))
			return true;
	return fail(l->problem, "%s requires one of \"%s\", not \"%.40s\"", l->name, l->choices,
	    l->words[0]);
}

/* The result is whether there are save points. Quotes may hold several numbers. */
static bool
parse_save(struct line *l)
{
	size_t numbers = 0;
	uint64_t number;

	for (size_t i = 0; i < l->count; i++)
		for (struct slice rest = slice_of_string(l->words[i]); rest.len > 0; numbers++)
			if (!number_parse_u64(slice_take_until(&rest, ' '), &number))
				return fail(l->problem, "save requires pairs of numbers, or \"\"");
	l->number = numbers > 0;
	return numbers % 2 == 0 || fail(l->problem, "save requires pairs of numbers, or \"\"");
}

static void
note_ignored(struct reading *r, struct slice name)
{
	struct slice list = buffer_bytes(&r->ignored);

	while (list.len > 0) {
		struct slice entry = slice_take_until(&list, ',');

		if (slice_take_prefix(&entry, " ") && slice_equal(entry, name))
			return;
	}
	buffer_printf(&r->ignored, ", %.*s", (int)name.len, name.ptr);
}

/* The result is the hard limit of subscribers. */
static bool
parse_limits(struct line *l)
{
	if (l->count == 0 || l->count % 4 != 0)
		return fail(l->problem, "%s requires a class, two sizes and a time", l->name);
	for (size_t i = 0; i < l->count; i += 4) {
		if (strcasecmp(l->words[i], "pubsub") != 0)
			note_ignored(
			    l->reading, SLICE_LITERAL("client-output-buffer-limit except pubsub"));
		else if (!take_size(l, l->words[i + 1]))
			return false;
	}
	return true;
}

static bool
parse_dir(struct line *l)
{
	struct reading *r = l->reading;
	char path[PATH_MAX], *directory;
	const char *word;
	size_t len;

	if (!parse_text(l))
		return false;
	word = strcmp(l->words[0], "./") == 0 || strcmp(l->words[0], ".") == 0 ? "" : l->words[0];
	len = strlen(word);
	if (l->words[0][0] == '\0' || len + 1 >= sizeof(path))
		return fail(l->problem, "dir requires a directory");
	(void)snprintf(
	    path, sizeof(path), "%s%s", word, len > 0 && word[len - 1] != '/' ? "/" : "");
	if ((directory = config_file_resolve(r->directory, path)) == NULL)
		return fail(l->problem, "out of memory");
	free(r->directory);
	r->directory = directory;
	return true;
}

static bool
parse_user(struct line *l)
{
	return parse_words(l) && acl_add(&l->reading->acl, l->words, l->count, l->problem);
}

/* The new name is a secret. */
static bool
parse_rename(struct line *l)
{
	if (l->count != 2)
		return fail(
		    l->problem, "rename-command requires a command and a new name, or \"\"");
	make_lower(l->words[0]);
	make_lower(l->words[1]);
	return resp_renames_add(&l->reading->acl, l->words[0], l->words[1], l->problem);
}

static const struct {
	const char *name, *choices;
	bool (*parse)(struct line *l);
	int64_t default_number;
} directives[DIRECTIVE_COUNT] = {
#define DIRECTIVE(symbol, name, kind, number, choices) {name, choices, parse_##kind, number},
#include "server/main/redis_conf/tbl/directives.h"
};

const char *
directive_name(enum directive d)
{
	return directives[d].name;
}

/* ---------------------------------------------------------------- lines */

void
reading_value_fini(struct value *v)
{
	if (v->text != NULL)
		explicit_bzero(v->text, strlen(v->text));
	free(v->text);
	free(v->origin);
	v->text = v->origin = NULL;
}

/* Keeps the value of a tuning directive for CONFIG GET. Lines with save points add up. A file may
 * have an invalid value, but an invalid argument may be an option that was taken for a value. */
static bool
take_tuning(struct line *l)
{
	const unsigned id = redis_tuning_find(slice_of_string(l->name));
	char why[SETTINGS_ERROR_MAX] = "out of memory";
	const struct redis_tuning_row *row;
	struct redis_tuning_value value;
	struct buffer text = {0};
	bool good;

	if (id == TUNING_COUNT)
		return true;
	row = redis_tuning_row(id);
	if (l->is_argument && row->kind < TUNING_CHOICES && !parse_text(l))
		return false;
	value = l->reading->tuning->values[id];
	if (row->kind == TUNING_SAVE && l->number != 0)
		buffer_append(&text, slice_of_string(value.text));
	for (size_t i = 0; i < l->count; i++)
		buffer_printf(&text, "%s%s", text.len > 0 ? " " : "", l->words[i]);
	good = !text.failed && redis_tuning_parse(id, buffer_bytes(&text), &value, why);
	buffer_fini(&text);
	if (!row->acts)
		l->reading->tuning->values[id] = value;
	return good || !l->is_argument || row->kind == TUNING_TEXT ||
	    fail(l->problem, "%s: %.400s", l->name, why);
}

void
reading_check_password(const struct reading *r, const char *origin, const char *password)
{
	if (login_ends_in_space(slice_of_string(password)))
		(void)fprintf(r->notes, NOTE_WARNING "%s: " LOGIN_ENDS_IN_SPACE "\n", origin);
}

static void
check_passwords(const struct line *l, enum directive d, const char *origin)
{
	for (size_t i = 0; i < l->count; i++)
		if (d == DIRECTIVE_REQUIREPASS || (d == DIRECTIVE_USER && l->words[i][0] == '>'))
			reading_check_password(l->reading, origin, l->words[i]);
}

/* Only the addresses of bind are needed as a list. */
static bool
take_directive(struct line *l, enum directive d, struct config_place place)
{
	struct value *v = &l->reading->values[d];
	struct buffer text = {0};

	l->choices = directives[d].choices;
	l->number = v->number;
	if (!directives[d].parse(l) || !take_tuning(l))
		return false;
	reading_value_fini(v);
	for (size_t i = 0; i < l->count && (i == 0 || d == DIRECTIVE_BIND); i++)
		buffer_printf(&text, "%s%s", i > 0 ? " " : "", l->words[i]);
	buffer_append(&text, slice_of("", 1));
	v->number = l->number;
	v->is_argument = l->is_argument;
	if (d == DIRECTIVE_USER && strcmp(place.path, l->reading->path) != 0)
		l->reading->sources->has_outer_users = true;
	if (text.failed || asprintf(&v->origin, "%.400s:%u", place.path, place.line) < 0) {
		v->origin = NULL;
		buffer_fini(&text);
		return fail(l->problem, "out of memory");
	}
	v->text = text.data;
	check_passwords(l, d, v->origin);
	return true;
}

/* A name with other characters may be a password on a line that was wrapped, so it is not shown. */
static bool
refuse_unknown(const struct line *l)
{
	struct closest c;

	if (l->is_argument && strchr(l->name, '=') != NULL)
		return fail(
		    l->problem, "write a space between a directive and its value, not \"=\"");
	closest_init(&c, l->name);
	for (unsigned d = 0; d < DIRECTIVE_COUNT; d++)
		closest_offer(&c, directives[d].name);
	for (unsigned id = 0; id < TUNING_COUNT; id++)
		closest_offer(&c, redis_tuning_row(id)->name);
	if (closest_is_near(&c))
		return fail(l->problem, "unknown directive \"%.40s\"; did you mean \"%s\"?",
		    l->name, c.name);
	if (l->is_argument)
		return fail(l->problem,
		    "this argument is not a directive of Redis; for an option of Ringcache, set a variable such as RINGCACHE_OPT_THREADS=2");
	if (l->count == 0 || l->name[strspn(l->name, "abcdefghijklmnopqrstuvwxyz-_.")] != '\0')
		return fail(l->problem, "the line does not start with a directive");
	return fail(l->problem,
	    "unknown directive \"%.40s\"; remove the line, or move it to the file of --config if it is an option of Ringcache",
	    l->name);
}

static bool
take_other(struct line *l)
{
	const struct slice name = slice_of_string(l->name);
	const bool is_tuning = redis_tuning_find(name) != TUNING_COUNT;

	for (size_t i = 0; i < sizeof(refusals) / sizeof(refusals[0]); i++) {
		if (strcmp(l->name, refusals[i].name) != 0)
			continue;
		return (refusals[i].harmless != NULL && l->count > 0 &&
			   strcasecmp(l->words[0], refusals[i].harmless) == 0) ||
		    fail(l->problem, "%s is not supported; %s", l->name, refusals[i].advice);
	}
	if (l->is_argument && !is_tuning)
		return refuse_unknown(l);
	for (struct slice rest = SLICE_LITERAL(ignorable); rest.len > 0;) {
		const struct slice pattern = slice_take_until(&rest, ' ');

		if (glob_match(pattern, name)) {
			note_ignored(l->reading, pattern);
			return parse_words(l) && take_tuning(l);
		}
	}
	if (!is_tuning)
		return refuse_unknown(l);
	note_ignored(l->reading, name);
	return parse_words(l) && take_tuning(l);
}

static enum directive
find_directive(const char *name)
{
	unsigned d = 0;

	for (size_t i = 0; i < sizeof(aliases) / sizeof(aliases[0]); i++)
		if (strcmp(name, aliases[i].name) == 0)
			return aliases[i].directive;
	while (d < DIRECTIVE_COUNT && strcmp(name, directives[d].name) != 0)
		d++;
	return d;
}

bool
directive_is_known(const char *name)
{
	for (size_t i = 0; i < sizeof(refusals) / sizeof(refusals[0]); i++)
		if (strcmp(name, refusals[i].name) == 0)
			return true;
	return strcmp(name, "include") == 0 || find_directive(name) != DIRECTIVE_COUNT ||
	    redis_tuning_find(slice_of_string(name)) != TUNING_COUNT;
}

bool
directive_is_secret(const char *name)
{
	const enum directive d = find_directive(name);
	const unsigned id = redis_tuning_find(slice_of_string(name));

	return d == DIRECTIVE_REQUIREPASS || d == DIRECTIVE_USER || d == DIRECTIVE_RENAME_COMMAND ||
	    (id != TUNING_COUNT && redis_tuning_row(id)->kind == TUNING_SECRET);
}

/* As in Redis, one pair of quotes may hold all words of a list. */
static bool
take_quoted_list(const struct line *l, enum directive d, struct config_place place)
{
	struct redis_words words;
	const char *wrong = redis_words_split(&words, l->words[0], true);
	struct line inner = *l;
	bool good;

	inner.words = words.list;
	inner.count = words.count;
	good = wrong == NULL ? take_directive(&inner, d, place) : fail(l->problem, "%s", wrong);
	free(words.list);
	return good;
}

static bool
take_line(struct line *l, struct config_place place, char **include)
{
	const enum directive d = find_directive(l->name);
	const bool is_list =
	    d == DIRECTIVE_BIND || d == DIRECTIVE_SAVE || d == DIRECTIVE_OUTPUT_LIMIT;

	if (strcmp(l->name, "include") == 0)
		return parse_text(l) &&
		    ((*include = config_file_resolve(l->reading->directory, l->words[0])) != NULL ||
			fail(l->problem, "out of memory"));
	if (is_list && l->count == 1 && l->words[0][0] != '\0')
		return take_quoted_list(l, d, place);
	return d != DIRECTIVE_COUNT ? take_directive(l, d, place) : take_other(l);
}

static bool
visit_line(void *reading, char *text, struct config_place place, char **include, char *problem)
{
	struct redis_words words;
	const char *wrong = redis_words_split(&words, text, true);
	bool good = wrong == NULL || fail(problem, "%s", wrong);

	if (good && words.count > 0) {
		struct line l = {.reading = reading,
		    .name = words.list[0],
		    .words = words.list + 1,
		    .count = words.count - 1,
		    .problem = problem,
		    .is_argument = strcmp(place.path, REDIS_ARGUMENTS_PLACE) == 0};

		make_lower(words.list[0]);
		good = take_line(&l, place, include);
	}
	free(words.list);
	return good;
}

bool
reading_collect(struct reading *r, char *error)
{
	for (unsigned d = 0; d < DIRECTIVE_COUNT; d++)
		r->values[d].number = directives[d].default_number;
	return (!r->has_file || config_file_read_text(r->path, visit_line, r, error)) &&
	    config_file_read_memory(
		"standard input", buffer_bytes(&r->arguments->input), visit_line, r, error) &&
	    config_file_read_memory(
		REDIS_ARGUMENTS_PLACE, buffer_bytes(&r->arguments->lines), visit_line, r, error);
}

static bool
read_acl_file(struct reading *r, const char *path, const char *origin, char *error)
{
	const unsigned count = r->acl.count;
	char problem[CONFIG_PROBLEM_MAX];

	if (access(path, R_OK) != 0 && !config_file_unreadable(path, errno, problem)) {
		(void)snprintf(error, CONFIG_ERROR_MAX, "%.420s: aclfile: %s", origin, problem);
		return false;
	}
	if (!acl_file_read(&r->acl, path, error))
		return false;
	if (r->acl.count == count)
		(void)fprintf(r->notes,
		    NOTE_WARNING
		    "%s: the aclfile %s is empty: it has no users, so it requires no password; add a line such as \"user default on >PASSWORD ~* &* +@all\"\n",
		    origin, path);
	return true;
}

bool
reading_collect_acl_file(struct reading *r, char *error)
{
	const struct value *v = &r->values[DIRECTIVE_ACLFILE];
	char *path;
	bool good;

	if (v->text == NULL || v->text[0] == '\0')
		return true;
	if ((path = config_file_resolve(r->directory, v->text)) == NULL)
		return fail(error, "out of memory");
	good = read_acl_file(r, path, v->origin, error);
	free(r->sources->acl_file);
	r->sources->acl_file = path;
	return good;
}

void
reading_fini(struct reading *r)
{
	for (unsigned d = 0; d < DIRECTIVE_COUNT; d++)
		reading_value_fini(&r->values[d]);
	acl_fini(&r->acl);
	buffer_fini(&r->ignored);
	free(r->directory);
}
