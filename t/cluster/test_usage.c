/* t/cluster/test_usage.c: the names of groups of keys, and the merge of the nodes' answers. */
#include <criterion/criterion.h>
#include <jansson.h>
#include <stdlib.h>

#include "cluster/usage/usage.h"

Test(usage, a_key_is_named_after_its_next_segment)
{
	static const struct {
		const char *key, *prefix, *name; /* NULL: the key lacks the prefix */
	} rows[] = {
	    {"user:42:cart", "", "user:"},
	    {"user:42:cart", "us", "user:"},
	    {"user:42:cart", "user:", "42:"},
	    {"user:42:cart", "user:*", "42:"},
	    {"user:42:cart", "user:*:", "cart"},
	    {"user:42:cart", "u*:42:c", "cart"},
	    {"user:42:cart", "user:4:", NULL},
	    {"users:42", "user:", NULL},
	    {"user", "user:", NULL},
	    {"user:42", "user:*:", NULL},
	    {"user:", "user:", ""},
	    {"key123", "", "key*"},
	    {"session_fa83", "", "session_*"},
	    {"img/12/a.png", "", "img/*"},
	    {"550e8400-e29b-41d4-a716-446655440000", "", "*"},
	    {"xK7qPw", "", "*"},
	    {"settings", "", "settings"},
	};

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		const struct key_parts key = {.head = slice_of_string(rows[i].key)};
		struct usage_name name;
		const bool matches =
		    usage_name_of(key, slice_of_string(rows[i].prefix), ':', &name);

		cr_assert_eq(matches, rows[i].name != NULL, "row %zu", i);
		cr_assert(!matches || slice_is(slice_of(name.text, name.len), rows[i].name),
		    "row %zu: %.*s", i, name.len, name.text);
	}
}

Test(usage, a_full_table_loses_nothing)
{
	const struct usage_amount one = {.items = 1};
	struct usage_groups g;

	cr_assert(usage_groups_init(&g, 2, 1));
	for (const char *name = "abcdab"; *name != '\0'; name++)
		usage_groups_add(&g, slice_of(name, 1), &one);
	cr_assert_eq(g.count, 3);
	cr_assert(slice_is(usage_group_name(&g, &g.rows[2]), "*"));
	for (unsigned i = 0; i < g.count; i++)
		cr_assert_eq((int)g.rows[i].amount.items, 2);
	usage_groups_fini(&g);
}

/* Frees ANSWERS. */
static json_t *
merged(struct buffer *answers)
{
	char *text = NULL;
	size_t len = 0;
	FILE *out = open_memstream(&text, &len);
	json_t *result;

	cr_assert(usage_write_memory(out, buffer_bytes(answers), SLICE_LITERAL(""), true));
	cr_assert_eq(fclose(out), 0);
	cr_assert_not_null(result = json_loadb(text, len, 0, NULL));
	free(text);
	buffer_fini(answers);
	return result;
}

static void
expect_row(json_t *result, size_t i, const char *prefix, json_int_t items, json_int_t error)
{
	json_t *row = json_array_get(json_object_get(result, "prefixes"), i);

	cr_assert_not_null(row, "%s", prefix);
	cr_assert_str_eq(json_string_value(json_object_get(row, "prefix_text")), prefix);
	cr_assert_eq(json_integer_value(json_object_get(row, "items")), items, "%s", prefix);
	cr_assert_eq(json_integer_value(json_object_get(row, "items_error")), error, "%s", prefix);
}

Test(usage, estimates_and_variances_add_up)
{
	struct buffer answers = {0};
	json_t *result;

	buffer_printf(&answers,
	    "node a\ntotal 101 1010 0 0\nprefix:v1%%3A 100 1000 30 0\nprefix:v2%%3A 1 10 0 0\n"
	    "node b\ntotal 50 500 0 0\nprefix:v1%%3A 50 500 40 0\n");
	result = merged(&answers);
	expect_row(result, 0, "v1:", 150, 50);
	expect_row(result, 1, "v2:", 1, 0);
	json_decref(result);
}

Test(usage, only_small_groups_among_many_are_folded)
{
	struct buffer answers = {0};
	json_t *result;

	buffer_printf(&answers, "total 10000 100000 0 0\nprefix:app7%%3A 9000 90000 0 0\n");
	for (unsigned n = 0; n < 600; n++)
		buffer_printf(&answers, "prefix:app%u%%3A 1 10 0 0\n", 100 + n);
	for (unsigned n = 0; n < 400; n++)
		buffer_printf(
		    &answers, "prefix:of_%c%c%%3A 1 10 0 0\n", 'a' + n / 20, 'a' + n % 20);
	result = merged(&answers);
	cr_assert_eq(json_array_size(json_object_get(result, "prefixes")), 3);
	expect_row(result, 0, "app7:", 9000, 0);
	expect_row(result, 1, "app*:", 600, 0);
	expect_row(result, 2, "of_*:", 400, 0);
	json_decref(result);
}
