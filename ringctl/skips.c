/* ringctl/skips.c: see skips.h. */
#include "ringctl/skips.h"

#include <errno.h>
#include <fcntl.h>
#include <openssl/evp.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cluster/logfile.h"
#include "ringctl/key_text.h"
#include "ringctl/parsers/unzstd.h"
#include "ringctl/progress.h"

#define NAMES_MAX 10u /* for each reason in the result */
#define NOTE_MAX  256u

static const struct reason {
	const char *name, *verb;
	bool loses;
	const char *text;
} reasons[] = {
#define SKIP(symbol, name, verb, loses, text) {name, verb, loses, text},
#include "ringctl/tbl/skips.h"
#undef SKIP
};

struct skips {
	bool is_strict;
	bool forgives_memory;
	bool is_at_start; /* a key that is missing fails the run, and a key that differs does not */
	pthread_mutex_t lock; /* guards the rest */
	struct key_list list;
	uint64_t counts[SKIP_COUNT];
	json_t *names[SKIP_COUNT];
};

/* In `verify --differences *.rcb`, the first backup is the option's argument. */
static bool
may_be_backup(const char *path)
{
	char head[sizeof(LOGFILE_MAGIC)] = "";
	const struct slice bytes = slice_of(head, sizeof(head));
	struct stat status;
	int fd;

	if (stat(path, &status) != 0 || !S_ISREG(status.st_mode))
		return false;
	if ((fd = open(path, O_RDONLY | O_CLOEXEC)) < 0)
		return false;
	(void)!read(fd, head, sizeof(head));
	(void)close(fd);
	return slice_has_prefix(bytes, LOGFILE_MAGIC) || slice_has_prefix(bytes, ZSTD_MAGIC);
}

void
key_list_init(struct key_list *l, const char *path, const char *option)
{
	int fd;

	*l = (struct key_list){0};
	if (path == NULL)
		return;
	if (may_be_backup(path))
		die(STATUS_USAGE,
		    "%s would overwrite %s, which looks like a backup or a journal; name another file",
		    option, path);
	if ((fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600)) < 0)
		die(STATUS_USAGE, "%s: cannot write %s: %s", option, path, strerror(errno));
	l->file = allocated(fdopen(fd, "w"));
}

void
key_list_add(struct key_list *l, json_t *line)
{
	if (l->file != NULL && l->error == 0 &&
	    (json_dumpf(line, l->file, JSON_PRESERVE_ORDER | JSON_ENSURE_ASCII) != 0 ||
		fputc('\n', l->file) == EOF))
		l->error = errno;
}

int
key_list_fini(struct key_list *l)
{
	if (l->file != NULL && fclose(l->file) != 0 && l->error == 0)
		l->error = errno;
	l->file = NULL;
	return l->error;
}

struct skips *
skips_new(const struct options *o)
{
	struct skips *s = allocated(calloc(1, sizeof(*s)));

	key_list_init(&s->list, option_text(o, OPTION_SKIPPED), "--skipped");
	s->is_at_start = option_text(o, OPTION_AT_START) != NULL;
	s->is_strict = !s->is_at_start && option_text(o, OPTION_STRICT) != NULL;
	for (size_t i = 0; i < SKIP_COUNT; i++)
		s->names[i] = allocated(json_array());
	(void)pthread_mutex_init(&s->lock, NULL);
	return s;
}

void
skips_free(struct skips **s)
{
	(void)key_list_fini(&(*s)->list);
	for (size_t i = 0; i < SKIP_COUNT; i++)
		json_decref((*s)->names[i]);
	(void)pthread_mutex_destroy(&(*s)->lock);
	free(*s);
	*s = NULL;
}

void
skips_describe_key(json_t *object, unsigned db, struct slice key)
{
	json_t *text = json_stringn(key.len > 0 ? key.ptr : "", key.len);
	unsigned char *encoded;

	(void)json_object_set_new(object, "db", json_integer(db));
	if (text != NULL) {
		(void)json_object_set_new(object, "key", text);
		return;
	}
	encoded = allocated(malloc(key.len / 3 * 4 + 5));
	(void)EVP_EncodeBlock(encoded, (const unsigned char *)key.ptr, (int)key.len);
	(void)json_object_set_new(object, "key_base64", json_string((const char *)encoded));
	free(encoded);
}

static json_t *
text_of_head(unsigned db, struct slice head, bool is_cut)
{
	json_t *printable = head.len > 0 ? printable_text(head) : json_string("''"), *text;
	char database[32] = "";

	if (db != 0)
		(void)snprintf(database, sizeof(database), " (db %u)", db);
	text = json_sprintf("%s%s%s", json_string_value(printable), is_cut ? "..." : "", database);
	json_decref(printable);
	return allocated(text);
}

json_t *
skips_key_text(unsigned db, struct slice key)
{
	const bool is_cut = key.len > KEY_NAME_MAX;

	return text_of_head(db, is_cut ? slice_of(key.ptr, KEY_HEAD_MAX) : key, is_cut);
}

json_t *
skips_name_text(struct slice name)
{
	const struct key_parts parts = key_name_parse(name);

	return text_of_head(parts.db, parts.head, parts.tail_len > 0);
}

static void
write_line(struct skips *s, enum skip why, unsigned db, struct slice key, bool is_cut)
{
	json_t *line = allocated(json_pack("{s:s}", "reason", reasons[why].name));

	skips_describe_key(line, db, key);
	if (is_cut)
		(void)json_object_set_new(line, "truncated", json_true());
	key_list_add(&s->list, line);
	json_decref(line);
}

static void
add(struct skips *s, enum skip why, unsigned db, struct slice key, bool is_cut)
{
	ASSERT(why < SKIP_COUNT);
	(void)pthread_mutex_lock(&s->lock);
	if (why == SKIP_NO_MEMORY && s->forgives_memory)
		why = SKIP_DROPPED;
	s->counts[why]++;
	if (json_array_size(s->names[why]) < NAMES_MAX)
		(void)json_array_append_new(
		    s->names[why], is_cut ? text_of_head(db, key, true) : skips_key_text(db, key));
	if (s->list.file != NULL)
		write_line(s, why, db, key, is_cut);
	(void)pthread_mutex_unlock(&s->lock);
}

void
skips_add(struct skips *s, enum skip why, unsigned db, struct slice key)
{
	add(s, why, db, key, false);
}

void
skips_add_name(struct skips *s, enum skip why, struct slice name)
{
	const struct key_parts parts = key_name_parse(name);

	add(s, why, parts.db, parts.head, parts.tail_len > 0);
}

void
skips_add_unnamed(struct skips *s, enum skip why, uint64_t count)
{
	(void)pthread_mutex_lock(&s->lock);
	s->counts[why] += count;
	(void)pthread_mutex_unlock(&s->lock);
}

void
skips_forgive_memory(struct skips *s, bool forgives)
{
	(void)pthread_mutex_lock(&s->lock);
	s->forgives_memory = forgives;
	(void)pthread_mutex_unlock(&s->lock);
}

uint64_t
skips_count(struct skips *s, enum skip why)
{
	uint64_t count;

	(void)pthread_mutex_lock(&s->lock);
	count = s->counts[why];
	(void)pthread_mutex_unlock(&s->lock);
	return count;
}

static bool
is_skipped(const struct reason *reason)
{
	return strcmp(reason->verb, "skipped") == 0;
}

static void
fail(json_t *result, enum status *status, const char *text)
{
	progress_note("%s", text);
	(void)json_array_append_new(json_object_get(result, "errors"), json_string(text));
	*status = *status == STATUS_OK ? STATUS_REFUSED : *status;
}

void
skips_report(struct skips *s, json_t *result, enum status *status)
{
	json_t *skipped = allocated(json_object()), *names = allocated(json_object());
	char note[NOTE_MAX], count[HUMAN_MAX];
	uint64_t lost = 0, missing = 0;

	for (size_t i = 0; i < SKIP_COUNT; i++) {
		if (is_skipped(&reasons[i]) || s->counts[i] > 0)
			(void)json_object_set_new(is_skipped(&reasons[i]) ? skipped : result,
			    reasons[i].name, json_integer((json_int_t)s->counts[i]));
		if (json_array_size(s->names[i]) > 0)
			(void)json_object_set(names, reasons[i].name, s->names[i]);
		lost += reasons[i].loses && i != SKIP_SHORTENED ? s->counts[i] : 0;
		if (reasons[i].loses && is_skipped(&reasons[i]))
			missing += s->counts[i];
	}
	(void)json_object_set_new(result, "skipped", skipped);
	(void)json_object_set_new(result, "skipped_keys", names);
	if (key_list_fini(&s->list) != 0) {
		(void)snprintf(note, sizeof(note), "the file of --skipped is incomplete: %s",
		    strerror(s->list.error));
		fail(result, status, note);
	}
	if (s->is_at_start && missing > 0)
		fail(result, status, "keys were skipped");
	if (s->is_strict && s->counts[SKIP_SHORTENED] > 0)
		fail(result, status, SHORTENED_STRICT);
	if (s->is_strict && lost > 0) {
		(void)snprintf(note, sizeof(note),
		    "--strict: the target lacks the data of %s key%s", human_count(count, lost),
		    lost == 1 ? "" : "s");
		fail(result, status, note);
	}
}

static uint64_t
count_in(json_t *result, const struct reason *r)
{
	return (uint64_t)number_in(
	    is_skipped(r) ? json_object_get(result, "skipped") : result, r->name);
}

void
skips_print_names(json_t *result, enum skip why)
{
	json_t *names = json_object_get(json_object_get(result, "skipped_keys"), reasons[why].name);
	const uint64_t count = count_in(result, &reasons[why]);
	const size_t shown = json_array_size(names);
	char text[HUMAN_MAX];

	for (size_t i = 0; i < shown; i++)
		(void)printf("  %s\n", json_string_value(json_array_get(names, i)));
	if (shown > 0 && count > shown && why != SKIP_DROPPED)
		(void)printf(
		    "  and %s more; --skipped=FILE lists all\n", human_count(text, count - shown));
}

void
skips_print(json_t *result)
{
	const bool is_dry_run = json_is_true(json_object_get(result, "dry_run"));

	for (const struct reason *r = reasons; r < reasons + SKIP_COUNT; r++) {
		const uint64_t count = count_in(result, r);
		char text[HUMAN_MAX];

		if (count > 0 && is_dry_run && r == &reasons[SKIP_TAKEN_BACK])
			(void)printf(
			    "would leave out %s of those: busy keys, which changed in the source "
			    "meanwhile. To copy them, stop the writers first, or use --follow with Redis\n",
			    human_count(text, count));
		else if (count > 0)
			(void)printf("%s%s %s: %s\n",
			    is_dry_run && !is_skipped(r) ? "would have " : "", r->verb,
			    human_count(text, count), r->text);
		if (r->loses)
			skips_print_names(result, (enum skip)(r - reasons));
	}
}
