/* ringctl/commands/import.c: `import`. The work is done in ringctl/import. */
#include <openssl/ssl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>

#include "ringctl/aof/aof.h"
#include "ringctl/backup/libraries.h"
#include "ringctl/follow/follow.h"
#include "ringctl/import/at_start.h"
#include "ringctl/import/copy.h"
#include "ringctl/import/file.h"
#include "ringctl/import/rdb_load.h"
#include "ringctl/progress.h"
#include "ringctl/ringctl.h"

/* Each thread has a connection to every node of the target. */
static void
raise_file_limit(void)
{
	struct rlimit limit;

	if (getrlimit(RLIMIT_NOFILE, &limit) == 0) {
		limit.rlim_cur = limit.rlim_max;
		(void)setrlimit(RLIMIT_NOFILE, &limit);
	}
}

static struct sink *
import_servers(const struct options *o, char *url)
{
	struct upstream_settings settings;
	struct sink *sink;

	upstream_settings_init(&settings, UPSTREAM_SOURCE, o, &o->import, url);
	raise_file_limit();
	sink = sink_new(o);
	copy_servers(o, &settings, sink);
	SSL_CTX_free(settings.tls);
	return sink;
}

static json_t *
result_of(struct sink *sink, enum status *status)
{
	json_t *result = sink_result(sink, status);

	sink_free(&sink);
	return result;
}

static struct sink *
import_items(const struct options *o, struct file_input *in)
{
	struct sink *sink;

	if (o->has_redis_db && !in->is_rdb)
		die(STATUS_USAGE, "--redis-db applies only to redis:// and the files of Redis");
	sink = sink_new(o);
	if (in->is_rdb)
		rdb_import(o, in, sink);
	else
		file_import(in, sink);
	return sink;
}

static json_t *
import_file(const struct options *o, const char *path, enum status *status)
{
	const char *kind = option_text(o, OPTION_AT_START);
	struct file_input in;
	json_t *result;
	bool is_aof;

	if (o->import.has_parallel || o->import.hash != NULL || o->import.user != NULL ||
	    o->import.tls || o->import.key != NULL)
		die(STATUS_USAGE,
		    "--parallel and the --source options apply only to memcached:// and redis://");
	if (kind != NULL)
		at_start_begin(strcmp(kind, "aof") == 0);
	if (kind == NULL && aof_is_directory(path))
		return aof_import(o, path, NULL, status);
	file_input_init(&in, path, false);
	is_aof = kind != NULL ? strcmp(kind, "aof") == 0 : aof_is_file(path, &in);
	in.is_rdb |= kind != NULL && !is_aof;
	result =
	    is_aof ? aof_import(o, path, &in, status) : result_of(import_items(o, &in), status);
	file_input_fini(&in);
	return result;
}

static json_t *
follow_server(const struct options *o, char *url, enum status *status)
{
	struct upstream_settings settings;
	json_t *result;

	upstream_settings_init(&settings, UPSTREAM_SOURCE, o, &o->import, url);
	raise_file_limit();
	result = follow_run(o, &settings, status);
	SSL_CTX_free(settings.tls);
	return result;
}

static json_t *
import_once(const struct options *o, char *source, enum status *status)
{
	if (url_has_scheme(slice_of_string(source)))
		return result_of(import_servers(o, source), status);
	return import_file(o, source, status);
}

json_t *
run_import(const struct options *o, const struct arguments *a, enum status *status)
{
	follow_check_options(o, a->words[0]);
	return option_text(o, OPTION_FOLLOW) != NULL ? follow_server(o, a->words[0], status)
						     : import_once(o, a->words[0], status);
}

static void
print_count(const char *what, long long count, const char *why)
{
	char text[HUMAN_MAX];

	if (count > 0)
		(void)printf("%s %s: %s\n", what, human_count(text, (uint64_t)count), why);
}

void
print_import(json_t *result)
{
	const long long imported = number_in(result, "imported");
	const long long commands = number_in(result, "commands");
	char count[HUMAN_MAX], libraries[LIBRARIES_TEXT_MAX], bytes[HUMAN_MAX], duration[HUMAN_MAX];

	if (json_object_get(result, "snapshots") != NULL) {
		follow_print(result);
		return;
	}
	(void)printf("%s %s item%s%s (%s read in %s)\n",
	    json_is_true(json_object_get(result, "dry_run")) ? "would import" : "imported",
	    human_count(count, (uint64_t)imported), imported == 1 ? "" : "s",
	    libraries_describe(libraries, number_in(result, "libraries")),
	    human_bytes(bytes, (uint64_t)number_in(result, "bytes_read")),
	    human_duration(duration, (uint64_t)(number_in(result, "milliseconds") + 999) / 1000));
	if (commands > 0)
		(void)printf("the AOF has %s command%s\n", human_count(count, (uint64_t)commands),
		    commands == 1 ? "" : "s");
	skips_print(result);
	if (number_in(result, "evicted") > 0)
		(void)printf("the target now has %s items; it had %s before\n",
		    human_count(count, (uint64_t)number_in(result, "target_items")),
		    human_count(bytes, (uint64_t)number_in(result, "target_items_before")));
	print_count("kept", number_in(result, "rewritten"),
	    "not deleted again, because a client of the target has written to the key");
	print_count(
	    "unreplicated", number_in(result, "unconfirmed"), "stored, but not replicated in time");
}
