/* ringctl/restore/summary.c: see summary.h. */
#include "ringctl/restore/summary.h"

#include "ringctl/backup/kind.h"
#include "ringctl/backup/libraries.h"
#include "ringctl/progress.h"
#include "ringctl/restore/input.h"
#include "ringctl/skips.h"

static const char *
count_in(char text[HUMAN_MAX], json_t *object, const char *name)
{
	return human_count(text, (uint64_t)number_in(object, name));
}

static const char *
plural(json_t *object, const char *name)
{
	return number_in(object, name) == 1 ? "" : "s";
}

static const char *
filter_gap(json_t *result)
{
	return text_in(result, "filter") != NULL ? " " : "";
}

static const char *
filter_of(json_t *result)
{
	const char *filter = text_in(result, "filter");

	return filter != NULL ? filter : "";
}

static const char *
kind_of(json_t *result)
{
	return text_in(result, "journal") != NULL ? "journal" : "backup";
}

/* A filter leaves the libraries alone. */
static const char *
restored_libraries(char text[LIBRARIES_TEXT_MAX], json_t *result)
{
	if (text_in(result, "filter") != NULL)
		return "";
	return libraries_describe(
	    text, number_in(result, "libraries") - number_in(result, "refused_libraries"));
}

static void
print_doomed_keys(FILE *to, json_t *plan)
{
	json_t *databases = json_object_get(plan, "databases");
	json_t *names = json_object_get(plan, "first_keys");
	char count[HUMAN_MAX];

	for (size_t i = 0; i < json_array_size(databases); i++) {
		json_t *row = json_array_get(databases, i);

		(void)fprintf(to, "  %s in database %lld\n", count_in(count, row, "keys"),
		    number_in(row, "db"));
	}
	for (size_t i = 0; i < json_array_size(names); i++)
		(void)fprintf(to, "%s%s", i == 0 ? "  such as " : ", ",
		    json_string_value(json_array_get(names, i)));
	if (json_array_size(names) > 0)
		(void)fputc('\n', to);
}

void
summary_print_plan(FILE *to, json_t *result)
{
	const char *verb = json_is_true(json_object_get(result, "dry_run")) ? "would" : "will";
	char count[HUMAN_MAX], libraries[LIBRARIES_TEXT_MAX], age[INPUT_AGE_MAX];
	json_t *plan = json_object_get(result, "replace");

	(void)fprintf(to, "%s delete all keys%s%s on all nodes of %s, %s: %s%s key%s%s\n", verb,
	    filter_gap(result), filter_of(result), string_in(plan, "server"),
	    strcmp(string_in(plan, "method"), "flush") == 0 ? "with a flush" : "key by key",
	    json_is_true(json_object_get(plan, "exact")) ? "" : "about ",
	    count_in(count, plan, "delete_keys"), plural(plan, "delete_keys"),
	    libraries_describe(libraries, number_in(plan, "delete_libraries")));
	print_doomed_keys(to, plan);
	if (text_in(plan, "shared_pool") != NULL)
		(void)fprintf(to,
		    "  deletes in shared pools, such as %s, also reach other regions\n",
		    text_in(plan, "shared_pool"));
	(void)fprintf(to, "%s then restore %s key%s%s of the %s %s\n", verb,
	    count_in(count, plan, "restore_keys"), plural(plan, "restore_keys"),
	    restored_libraries(libraries, result), kind_of(result),
	    input_describe_age(age, (uint64_t)number_in(result, "created")));
	if (number_in(plan, "expired_keys") > 0)
		(void)fprintf(to, "  and leave out %s expired key%s\n",
		    count_in(count, plan, "expired_keys"), plural(plan, "expired_keys"));
	if (number_in(plan, "restore_keys") == 0 && number_in(plan, "delete_keys") > 0)
		(void)fprintf(to, "warning: this deletes keys and restores none\n");
	if (text_in(plan, "warning") != NULL)
		(void)fprintf(
		    to, "warning: the %s %s\n", kind_of(result), text_in(plan, "warning"));
}

static void
print_exceptions(json_t *result)
{
	static const struct row {
		const char *name;
		enum skip keys;
		const char *text;
	} rows[] = {
	    {"existing", SKIP_EXISTS, "skipped, because the target already has the key"},
	    {"overwritten", SKIP_OVERWRITTEN,
		"overwritten, because a client wrote the key meanwhile, or it was sent again after a failure"},
	    {"expired", SKIP_EXPIRED, "expired since the backup"},
	    {"too_large", SKIP_TOO_LARGE, "refused as too large; raise the target's -I"},
	    {"no_memory", SKIP_NO_MEMORY,
		"refused, because the target is full; raise its -m or the pool's max"},
	    {"invalid", SKIP_TYPE, "refused as malformed structures"},
	    {"refused_libraries", SKIP_NONE,
		"libraries of functions refused; start the target with --scripts, and give the user the permission script"},
	    {"unsupported", SKIP_TYPE, "of a type that only a newer ringctl can restore"},
	    {"on_flash", SKIP_NONE, "left out, because the values were on flash"},
	    {"unconfirmed", SKIP_NONE, "stored, but not replicated in time; check ringctl status"},
	    {"unconfirmed_deletes", SKIP_NONE,
		"deleted, but not replicated in time; check ringctl status"},
	    {"evicted", SKIP_NONE,
		"evicted by the target meanwhile, because it is full; raise its -m or the pool's max"},
	};
	json_t *forced = json_object_get(result, "forced");
	char count[HUMAN_MAX];

	for (const struct row *r = rows; r < rows + sizeof(rows) / sizeof(rows[0]); r++) {
		if (number_in(result, r->name) == 0)
			continue;
		(void)printf("%s %s\n", count_in(count, result, r->name), r->text);
		if (r->keys != SKIP_NONE)
			skips_print_names(result, r->keys);
	}
	for (size_t i = 0; i < json_array_size(forced); i++)
		(void)printf("warning: %s\n", json_string_value(json_array_get(forced, i)));
}

static const char *
describe_target(json_t *result)
{
	json_t *has_items = json_object_get(result, "target_has_items");

	if (json_is_null(has_items))
		return "could not be checked";
	if (json_is_true(has_items) && text_in(result, "until") == NULL &&
	    json_array_size(json_object_get(result, "flushes")) > 0)
		return "has items. To undo a flush, add its --until. Then go back with --replace, "
		       "or add only the missing keys with --add-missing";
	/* A flush would change what `--until flush` means, and its snapshot can delete the history. */
	if (json_is_true(has_items) && text_in(result, "journal") != NULL)
		return "has items. Go back to the saved values with --replace, or add only the "
		       "missing keys with --add-missing";
	if (json_is_true(has_items))
		return "has items. Go back to the saved values with --replace. Or empty it with "
		       "ringctl flush-all, or add only the missing keys with --add-missing";
	return text_in(result, "filter") != NULL ? "has no such keys" : "is empty";
}

static void
print_dry_run(json_t *result)
{
	char count[HUMAN_MAX], bytes[HUMAN_MAX], libraries[LIBRARIES_TEXT_MAX], age[INPUT_AGE_MAX];
	const bool replaces = json_object_get(result, "replace") != NULL;
	const char *journal = text_in(result, "journal");

	(void)printf("the %s %s is %s: %s item%s%s, %s\n", kind_of(result),
	    input_describe_age(age, (uint64_t)number_in(result, "created")),
	    journal != NULL ? journal : "intact", count_in(count, result, "keys"),
	    plural(result, "keys"), libraries_describe(libraries, number_in(result, "libraries")),
	    human_bytes(bytes, (uint64_t)number_in(result, "bytes")));
	backup_kind_print(result);
	if (text_in(result, "filter") != NULL)
		(void)printf("it has %s key%s%s%s\n", count_in(count, result, "selected"),
		    plural(result, "selected"), filter_gap(result), filter_of(result));
	print_exceptions(result);
	if (text_in(result, "refusal") != NULL)
		(void)puts(text_in(result, "refusal"));
	else if (replaces)
		summary_print_plan(stdout, result);
	if (replaces)
		(void)puts("dry run: nothing was deleted, and nothing was restored");
	else
		(void)printf(
		    "dry run: nothing was restored; the target %s\n", describe_target(result));
}

void
print_restore(json_t *result)
{
	char count[HUMAN_MAX], total[HUMAN_MAX], libraries[LIBRARIES_TEXT_MAX];

	if (json_is_true(json_object_get(result, "dry_run"))) {
		journal_source_print(result);
		print_dry_run(result);
		return;
	}
	if (json_object_get(result, "deleted") != NULL)
		(void)printf("deleted %s key%s%s%s\n", count_in(count, result, "deleted"),
		    plural(result, "deleted"), filter_gap(result), filter_of(result));
	(void)printf("restored %s of %s item%s%s%s%s in %.1f s\n",
	    count_in(count, result, "stored_keys"), count_in(total, result, "selected"),
	    plural(result, "selected"), filter_gap(result), filter_of(result),
	    restored_libraries(libraries, result),
	    json_real_value(json_object_get(result, "seconds")));
	print_exceptions(result);
}
