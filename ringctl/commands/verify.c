/* ringctl/commands/verify.c: `verify`. The work is done in ringctl/verify. */
#include "ringctl/verify/verify.h"

#include <dirent.h>
#include <errno.h>
#include <openssl/ssl.h>
#include <unistd.h>

#include "ringctl/aof/aof.h"
#include "ringctl/backup/rotation.h"
#include "ringctl/progress.h"
#include "ringctl/restore/filter.h"

static bool
has_journal(const char *directory)
{
	DIR *entries = opendir(directory);
	const struct dirent *entry;
	bool found = false;

	if (entries == NULL)
		die(STATUS_USAGE, "cannot open %s: %s", directory, strerror(errno));
	while (!found && (entry = readdir(entries)) != NULL)
		found = slice_has_prefix(slice_of_string(entry->d_name), "journal-");
	(void)closedir(entries);
	return found;
}

static json_t *
verify_directories(const struct options *o, const struct arguments *a, enum status *status)
{
	struct input in;

	if (a->count == 1 && !has_journal(a->words[0])) {
		if (rotation_hint_at_files(a->words[0]))
			die(STATUS_USAGE, "the source is a directory of backups");
		die(STATUS_USAGE,
		    "the source is a directory without a journal. For a backup, name its file. " VERIFY_NO_AOF);
	}
	input_init(&in, o, a);
	return verify_backup(o, &in, status);
}

static json_t *
verify_path(const struct options *o, const char *path, enum status *status)
{
	struct file_input in;
	struct input backup;
	json_t *result;

	file_input_init(&in, path, true);
	if (in.is_backup) {
		input_init_fd(&backup, o, dup(in.fd), json_string_value(in.name), file_head(&in));
		result = verify_backup(o, &backup, status);
	} else if (!in.is_rdb && aof_is_file(path, &in)) {
		die(STATUS_USAGE, "the source is an AOF. " VERIFY_NO_AOF);
	} else if (o->has_redis_db && !in.is_rdb) {
		die(STATUS_USAGE,
		    "--redis-db applies only to redis:// and RDB files, and to backups");
	} else {
		result = verify_file(o, &in, status);
	}
	file_input_fini(&in);
	return result;
}

json_t *
run_verify(const struct options *o, const struct arguments *a, enum status *status)
{
	struct upstream_settings settings;
	json_t *result;

	filter_check(o);
	if (aof_is_directory(a->words[0]))
		return verify_directories(o, a, status);
	if (option_text(o, OPTION_UNTIL) != NULL)
		die(STATUS_USAGE, "--until needs the data directories of servers as the source");
	if (a->count > 1)
		die(STATUS_USAGE,
		    "usage: ringctl verify SOURCE; only data directories can be several");
	if (!url_has_scheme(slice_of_string(a->words[0])))
		return verify_path(o, a->words[0], status);
	upstream_settings_init(&settings, UPSTREAM_SOURCE, o, &o->import, a->words[0]);
	result = verify_servers(o, &settings, status);
	SSL_CTX_free(settings.tls);
	return result;
}

static void
print_kind(json_t *result, const char *name, const char *text)
{
	const uint64_t count = (uint64_t)number_in(json_object_get(result, "counts"), name);
	char number[HUMAN_MAX];
	uint64_t shown = 0;
	json_t *key;
	size_t i;

	if (count > 0)
		(void)printf("%s %s\n", human_count(number, count), text);
	json_array_foreach(json_object_get(result, "keys"), i, key)
	{
		if (strcmp(string_in(key, "difference"), name) != 0)
			continue;
		(void)printf("  %s", string_in(key, "key"));
		if (number_in(key, "db") != 0)
			(void)printf(" (db %lld)", number_in(key, "db"));
		(void)printf("  [source: %s; cluster: %s]\n", string_in(key, "source"),
		    string_in(key, "cluster"));
		shown++;
	}
	if (count > shown)
		(void)printf("  and %s more; --differences=FILE lists all\n",
		    human_count(number, count - shown));
}

static void
print_deliveries(json_t *result)
{
	const uint64_t count = (uint64_t)number_in(result, "delivery_counts");
	json_t *keys = json_object_get(result, "delivery_count_keys");
	char number[HUMAN_MAX];

	if (count > 0)
		(void)printf(
		    "note: %s stream%s with other delivery counts, which Redis does not always replicate\n",
		    human_count(number, count), count == 1 ? "" : "s");
	for (size_t i = 0; i < json_array_size(keys); i++)
		(void)printf("  %s\n", json_string_value(json_array_get(keys, i)));
}

void
print_verify(json_t *result)
{
	const long long differences = number_in(result, "differences");
	const bool is_complete = json_is_true(json_object_get(result, "complete"));
	char source[HUMAN_MAX], cluster[HUMAN_MAX], count[HUMAN_MAX];

#define DIFFERENCE(symbol, name, text) print_kind(result, name, text);
#include "ringctl/tbl/differences.h"
#undef DIFFERENCE
	print_deliveries(result);
	if (!is_complete && differences == 0 && number_in(result, "source_keys") == 0)
		return;
	(void)printf(
	    "%s%s difference%s (keys: %s in the source, %s in the cluster; TTLs may differ by %g s)\n",
	    is_complete ? "" : "INCOMPLETE: the source was not read to its end; so far ",
	    differences == 0 ? "no" : human_count(count, (uint64_t)differences),
	    differences == 1 ? "" : "s",
	    human_count(source, (uint64_t)number_in(result, "source_keys")),
	    human_count(cluster, (uint64_t)number_in(result, "cluster_keys")),
	    (double)number_in(result, "ttl_tolerance_ms") / 1000);
}
