/* ringctl/export/export.c: ringctl export: chooses the target, and hands it the items of a walk. */
#include "ringctl/export/export.h"

#include <openssl/ssl.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdio.h>
#include <strings.h>

#include "proto/resp/library.h"
#include "ringctl/backup/consistent.h"
#include "ringctl/backup/kind.h"
#include "ringctl/backup/libraries.h"
#include "ringctl/key_text.h"
#include "ringctl/progress.h"

#define STEP_MAX         1000u /* items between two updates of the progress */
#define STEPS_PER_SECOND 10u   /* with --rate */

struct run {
	struct exporter x;
	const struct target_type *type;
	void *target;

	pthread_mutex_t lock; /* guards X, the target and the rest */
	uint64_t bytes;
	uint64_t step, step_items, step_bytes;
	uint64_t due_ns; /* when the last step was allowed to end */
};

void
export_fail(struct exporter *x, const char *format, ...)
{
	va_list arguments;
	char *text;

	va_start(arguments, format);
	text = allocated(vasprintf(&text, format, arguments) < 0 ? NULL : text);
	va_end(arguments);
	progress_note("%s", text);
	(void)json_array_append_new(
	    json_object_get(x->result, "errors"), json_of(slice_of_string(text)));
	x->status = STATUS_REFUSED;
	free(text);
}

/* ---------------------------------------------------------------- the walk */

static void
begin(void *run, uint64_t estimate)
{
	struct run *r = run;

	progress_expect(PROGRESS_ITEMS, estimate);
	if (r->type->begin != NULL && !r->x.o->dry_run)
		r->type->begin(r->target);
	r->due_ns = monotonic_ns();
}

/* Time that was not used earns no credit, so a pause is not followed by a burst. */
static void
end_step(struct run *r)
{
	const uint32_t rate = r->x.o->import.rate;

	progress_add(r->step_items, r->step_bytes);
	r->bytes += r->step_bytes;
	if (rate > 0) {
		uint64_t now;

		r->type->flush(r->target);
		now = monotonic_ns();
		r->due_ns += r->step_items * UINT64_C(1000000000) / rate;
		if (r->due_ns > now)
			rest((unsigned)((r->due_ns - now) / 1000000));
		else
			r->due_ns = now;
	}
	r->step_items = r->step_bytes = 0;
}

static void
put_libraries(struct run *r, struct slice payload)
{
	char error[LIBRARY_ERROR_MAX];
	struct library_head head;
	struct buffer code = {0};
	bool ok = library_restore_begin(&payload);

	while (ok && payload.len > 0) {
		ok = library_restore(&payload, &code) == NULL &&
		    library_parse_head(buffer_bytes(&code), &head, error);
		if (ok)
			r->type->put_library(
			    r->target, slice_of_string(head.name), buffer_bytes(&code));
	}
	if (!ok)
		export_fail(&r->x, "cannot read the cluster's libraries of functions");
	buffer_fini(&code);
}

static void
put_key(struct run *r, const struct walk_item *item)
{
	if (item->expires_ms != 0 && item->expires_ms <= realtime_ms())
		export_skip(&r->x, SKIP_EXPIRED, item);
	else
		r->type->put(r->target, item);
	r->step_bytes += item->key.len + item->value.len;
	if (++r->step_items == r->step)
		end_step(r);
}

static void
visit(void *run, unsigned lane UNUSED, const struct walk_item *item)
{
	struct run *r = run;

	(void)pthread_mutex_lock(&r->lock);
	if (item->kind == WALK_FUNCTIONS)
		put_libraries(r, item->value);
	else if (item->kind != WALK_HIDDEN &&
	    (!r->x.has_database || item->database == r->x.database))
		put_key(r, item);
	else
		progress_add(1, 0);
	(void)pthread_mutex_unlock(&r->lock);
}

/* A dry run makes no writer wait. A target cannot start again, so only --consistent insists on a
 * moment. */
static unsigned
run_walk(struct exporter *x, struct fleet *fleet, struct walk walk)
{
	struct walk_moments moments = {0};
	unsigned interruptions;
	uint64_t paused_ms = 0;

	if (x->o->dry_run)
		return walk_cluster(fleet, &walk);
	if (option_text(x->o, OPTION_CONSISTENT) != NULL) {
		interruptions = walk_consistently(fleet, &walk, x->regular_path, &paused_ms);
		backup_kind_report(x->result, BACKUP_ONE_MOMENT);
	} else {
		walk.moments = &moments;
		walk.are_moments_optional = true;
		interruptions = walk_cluster(fleet, &walk);
		backup_kind_report(x->result, backup_kind_of(moments));
	}
	put_count(x->result, "paused_ms", paused_ms);
	return interruptions;
}

static unsigned
copy_cluster(struct run *r)
{
	const uint32_t rate = r->x.o->import.rate, step = rate / STEPS_PER_SECOND;
	const struct walk walk = {.begin = begin,
	    .visit = visit,
	    .context = r,
	    .command = "export",
	    .fails_on_loss = true,
	    .outcome = "the export is incomplete"};
	unsigned interruptions;
	struct fleet fleet;

	r->step = rate == 0 || step > STEP_MAX ? STEP_MAX : step + (step == 0);
	fleet_init(&fleet, r->x.o);
	r->target = r->type->open(&r->x);
	progress_begin("export");
	interruptions = run_walk(&r->x, &fleet, walk);
	r->bytes += r->step_bytes;
	r->type->flush(r->target);
	r->type->close(r->target);
	progress_end();
	fleet_fini(&fleet);
	return interruptions;
}

/* ---------------------------------------------------------------- the command */

static const struct target_type *
format_named(const char *name)
{
	if (strcasecmp(name, "rdb") == 0)
		return &rdb_target;
	if (strcasecmp(name, "jsonl") == 0 || strcasecmp(name, "json") == 0 ||
	    strcasecmp(name, "ndjson") == 0)
		return &json_target;
	return NULL;
}

/* The path is never quoted: it may be a URL without its scheme, with a password. */
static const struct target_type *
choose_file(struct exporter *x, const char *path)
{
	static const enum option_id live[] = {OPTION_EXISTING, OPTION_TARGET_HASH,
	    OPTION_TARGET_USER, OPTION_TARGET_TLS, OPTION_TARGET_CA, OPTION_TARGET_CERT,
	    OPTION_TARGET_KEY};
	const char *format = option_text(x->o, OPTION_FORMAT), *dot = strrchr(path, '.');
	const struct target_type *type;

	for (size_t i = 0; i < sizeof(live) / sizeof(live[0]); i++)
		if (option_text(x->o, live[i]) != NULL)
			die(STATUS_USAGE,
			    "--existing and the --target options apply only to redis:// and memcached://");
	x->path = path;
	x->has_database = x->o->has_redis_db;
	x->database = x->o->redis_db;
	if (format == NULL && (strcmp(path, "-") == 0 || strcmp(path, "/dev/stdout") == 0))
		return x->release.number != 0 ? &rdb_target : &json_target;
	if ((type = format_named(format != NULL ? format : dot != NULL ? dot + 1 : "")) != NULL)
		return type;
	if (format != NULL)
		die(STATUS_USAGE, "invalid --format %s: expected rdb or jsonl", format);
	die(STATUS_USAGE,
	    "cannot tell the format from the name: end it with .rdb or .jsonl, or use --format; for a "
	    "server, write redis://HOST:PORT or memcached://HOST:PORT");
}

static const struct target_type *
choose_target(struct exporter *x, char *where)
{
	const char *release = option_text(x->o, OPTION_RELEASE);
	const struct target_type *type;

	if (release != NULL && !release_parse(slice_of_string(release), &x->release))
		die(STATUS_USAGE,
		    "invalid --release %s: expected a release from redis-5 on, such as redis-7.0, redis-8 "
		    "or valkey-9",
		    release);
	if (url_has_scheme(slice_of_string(where))) {
		live_read_options(x, where);
		type = x->settings.url.protocol == URL_REDIS ? &redis_target : &memcached_target;
	} else {
		type = choose_file(x, where);
	}
	if (release != NULL && type != &rdb_target && type != &redis_target)
		die(STATUS_USAGE, "--release applies only to RDB files and redis://");
	return type;
}

json_t *
run_export(const struct options *o, const struct arguments *a, enum status *status)
{
	struct run r = {.x.o = o, .lock = PTHREAD_MUTEX_INITIALIZER};
	const uint64_t began = monotonic_ms();
	struct exporter *x = &r.x;
	char count[HUMAN_MAX];

	r.type = choose_target(x, a->words[0]);
	x->skips = skips_new(o);
	x->result = allocated(json_pack("{s:b, s:o, s:i, s:[]}", "dry_run", o->dry_run, "target",
	    printable_text(slice_of_string(a->words[0])), "exported", 0, "errors"));
	put_count(x->result, "interruptions", copy_cluster(&r));
	put_count(x->result, "exported", x->exported);
	put_count(x->result, "libraries", x->libraries);
	put_count(x->result, "evicted", x->evicted);
	put_count(x->result, "bytes_read", r.bytes);
	put_count(x->result, "milliseconds", monotonic_ms() - began);
	if (x->evicted > 0 && option_text(o, OPTION_STRICT) != NULL)
		export_fail(
		    x, "--strict: the target has evicted %s keys", human_count(count, x->evicted));
	*status = x->status;
	skips_report(x->skips, x->result, status);
	skips_free(&x->skips);
	SSL_CTX_free(x->settings.tls);
	return x->result;
}

void
print_export(json_t *result)
{
	const long long exported = number_in(result, "exported");
	const long long version = number_in(result, "rdb_version");
	const char *target = string_in(result, "target");
	char count[HUMAN_MAX], libraries[LIBRARIES_TEXT_MAX], bytes[HUMAN_MAX], duration[HUMAN_MAX];

	(void)printf("%s %s item%s%s",
	    json_is_true(json_object_get(result, "dry_run")) ? "would export" : "exported",
	    human_count(count, (uint64_t)exported), exported == 1 ? "" : "s",
	    libraries_describe(libraries, number_in(result, "libraries")));
	(void)printf(" to %s (%s read in %s)\n",
	    strcmp(target, "-") == 0 ? "standard output" : target,
	    human_bytes(bytes, (uint64_t)number_in(result, "bytes_read")),
	    human_duration(duration, (uint64_t)(number_in(result, "milliseconds") + 999) / 1000));
	if (version > 0)
		(void)printf("RDB version %lld, for %s\n", version,
		    release_loaders((enum rdb_version)version));
	backup_kind_print(result);
	skips_print(result);
	if (number_in(result, "evicted") > 0)
		(void)printf(
		    "evicted %s: the target ran out of memory during the export; give it more, "
		    "and export again\n",
		    human_count(count, (uint64_t)number_in(result, "evicted")));
}
