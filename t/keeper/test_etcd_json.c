/* t/keeper/test_etcd_json.c: requests and answers of an etcd as JSON. What it answers may be anything. */
#include <criterion/criterion.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "server/keeper/etcd_json.h"

#define PREFIX "/p"
#define HEAD   "{\"header\":{\"cluster_id\":\"18446744073709551615\",\"revision\":\"7\"},"

/* base64 of /p/a, /p/b, /p/map, x and one. */
#define KEY_A   "L3AvYQ=="
#define KEY_B   "L3AvYg=="
#define KEY_MAP "L3AvbWFw"
#define X       "eA=="
#define ONE     "b25l"

static struct registry_request request;
static struct etcd_shape shape;
static struct etcd_result result;

static const char *
body(void)
{
	static char *text;

	free(text);
	text = etcd_json_request(&request, PREFIX, &shape);
	cr_assert_not_null(text);
	return text;
}

/* Reads TEXT from memory of its own length. */
static bool
answer(const char *text)
{
	size_t n = strlen(text);
	char *exact = malloc(n + (n == 0));
	bool good;

	memcpy(exact, text, n);
	etcd_result_fini(&result);
	good = etcd_json_answer(&result, slice_of(exact, n), PREFIX, &shape);
	free(exact);
	return good;
}

Test(etcd_json, writes_a_request)
{
	request = (struct registry_request){.check_count = 2,
	    .checks = {{"a", 0, ""}, {"map", UINT64_MAX, ""}},
	    .write_count = 3,
	    .writes = {{"map", SLICE_LITERAL("one")}, {"a", {NULL, 0}}, {"b", SLICE_LITERAL("")}},
	    .fetches = "map",
	    .reads = "a"};
	cr_expect_str_eq(body(),
	    "{\"compare\":["
	    "{\"key\":\"" KEY_A
	    "\",\"target\":\"MOD\",\"result\":\"EQUAL\",\"mod_revision\":\"0\"},"
	    "{\"key\":\"" KEY_MAP
	    "\",\"target\":\"MOD\",\"result\":\"EQUAL\",\"mod_revision\":\"18446744073709551615\"}],"
	    "\"success\":["
	    "{\"request_put\":{\"key\":\"" KEY_MAP "\",\"value\":\"" ONE "\"}},"
	    "{\"request_delete_range\":{\"key\":\"" KEY_A "\"}},"
	    "{\"request_put\":{\"key\":\"" KEY_B "\",\"value\":\"\"}},"
	    "{\"request_range\":{\"key\":\"" KEY_A "\",\"range_end\":\"" KEY_B
	    "\",\"limit\":1024}}],"
	    "\"failure\":["
	    "{\"request_range\":{\"key\":\"" KEY_MAP "\"}},"
	    "{\"request_range\":{\"key\":\"" KEY_A "\",\"range_end\":\"" KEY_B
	    "\",\"limit\":1024}}]}");
}

Test(etcd_json, always_reads_something)
{
	request = (struct registry_request){.check_count = 0};
	cr_expect_str_eq(body(),
	    "{\"compare\":[],\"success\":[{\"request_range\":{\"key\":\"L3Av\"}}],"
	    "\"failure\":[{\"request_range\":{\"key\":\"L3Av\"}}]}");
}

Test(etcd_json, reads_an_answer)
{
	const struct registry_answer *a = &result.answer;

	request = (struct registry_request){.write_count = 1,
	    .writes = {{"map", SLICE_LITERAL("one")}},
	    .fetches = "map",
	    .reads = ""};
	(void)body();
	cr_assert(answer(HEAD
	    "\"succeeded\":true,\"responses\":[{\"response_put\":{}},{\"response_range\":{}}]}"));
	cr_expect(a->done && a->store == UINT64_MAX && a->revision == 7 && a->entry_count == 0);

	cr_assert(answer(HEAD "\"responses\":[{\"response_range\":{\"kvs\":[{\"key\":\"" KEY_MAP
			      "\",\"mod_revision\":\"3\",\"value\":\"" ONE
			      "\"}],\"count\":\"1\"}},{\"response_range\":{}}]}"));
	cr_expect(!a->done && a->fetched.revision == 3 && slice_is(a->fetched.value, "one"));
	cr_expect_str_eq(a->fetched.key, "map");

	cr_assert(answer(HEAD "\"responses\":[{\"response_range\":{}},{\"response_range\":{}}]}"));
	cr_expect(!a->done && a->fetched.revision == 0 && a->fetched.value.len == 0);
	etcd_result_fini(&result);
}

Test(etcd_json, leaves_out_what_others_have_written)
{
	const struct registry_answer *a = &result.answer;

	request = (struct registry_request){.reads = "a"};
	(void)body();
	cr_assert(answer(HEAD "\"succeeded\":true,\"responses\":[{\"response_range\":{\"kvs\":["
			      "{\"key\":\"" X "\",\"mod_revision\":\"1\",\"value\":\"" X "\"},"
			      "{\"key\":\"" KEY_A "\",\"mod_revision\":2,\"value\":\"" ONE "\"},"
			      "{\"key\":\"" KEY_B "\",\"mod_revision\":\"3\"}]}}]}"));
	cr_assert_eq(a->entry_count, 2);
	cr_expect_str_eq(a->entries[0].key, "a");
	cr_expect(a->entries[0].revision == 2 && slice_is(a->entries[0].value, "one"));
	cr_expect(a->entries[1].revision == 3 && a->entries[1].value.len == 0);
	etcd_result_fini(&result);
}

Test(etcd_json, refuses_what_is_no_answer)
{
	static const char *const bad[] = {
	    "",
	    "x",
	    "null",
	    "[]",
	    "{}",
	    "7",
	    "\"x\"",
	    "{\"header\":7}",
	    HEAD "\"succeeded\":true}",
	    HEAD "\"succeeded\":true,\"responses\":7}",
	    HEAD "\"succeeded\":true,\"responses\":[]}",
	    HEAD "\"succeeded\":true,\"responses\":[7]}",
	    HEAD "\"succeeded\":true,\"responses\":[{\"response_put\":{}}]}",
	    HEAD
	    "\"succeeded\":true,\"responses\":[{\"response_range\":{}},{\"response_range\":{}}]}",
	    HEAD "\"succeeded\":true,\"responses\":[{\"response_range\":{\"kvs\":7}}]}",
	    HEAD "\"succeeded\":true,\"responses\":[{\"response_range\":{\"kvs\":[7]}}]}",
	    HEAD "\"succeeded\":true,\"responses\":[{\"response_range\":{\"kvs\":[{\"key\":7}]}}]}",
	    HEAD "\"succeeded\":true,\"responses\":[{\"response_range\":{\"kvs\":[{\"key\":\"" KEY_A
		 "\"}]}}]}",
	    HEAD "\"succeeded\":true,\"responses\":[{\"response_range\":{\"kvs\":[{\"key\":\"" KEY_A
		 "\",\"mod_revision\":\"-1\"}]}}]}",
	    HEAD "\"succeeded\":true,\"responses\":[{\"response_range\":{\"kvs\":[{\"key\":\"" KEY_A
		 "\",\"mod_revision\":\"1\",\"value\":\"?\"}]}}]}",
	    "{\"header\":{\"revision\":\"7\"},\"succeeded\":true,\"responses\":[{\"response_range\":{}}]}",
	    "{\"header\":{\"cluster_id\":\"1\"},\"succeeded\":true,\"responses\":[{\"response_range\":{}}]}",
	};

	request = (struct registry_request){.reads = "a"};
	(void)body();
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
		cr_expect(!answer(bad[i]), "%s", bad[i]);
		cr_expect_null(result.values);
	}
}

Test(etcd_json, takes_every_beginning_of_an_answer_for_none)
{
	static const char whole[] =
	    HEAD "\"succeeded\":true,\"responses\":[{\"response_range\":{\"kvs\":[{\"key\":\"" KEY_A
		 "\",\"mod_revision\":\"1\",\"value\":\"" ONE "\"}]}}]}";
	char part[sizeof(whole)];

	request = (struct registry_request){.reads = "a"};
	(void)body();
	for (size_t n = 0; n < sizeof(whole) - 1; n++) {
		memcpy(part, whole, n);
		part[n] = '\0';
		cr_expect(!answer(part), "%s", part);
	}
	cr_expect(answer(whole));
	etcd_result_fini(&result);
}

Test(etcd_json, bears_deep_answers)
{
	static char deep[1 << 20];

	memset(deep, '[', sizeof(deep) - 1);
	cr_expect(!answer(deep));
}

Test(etcd_json, takes_no_more_keys_than_it_asked_for)
{
	char *text = NULL;
	size_t size;
	FILE *out = open_memstream(&text, &size);

	request = (struct registry_request){.reads = "a"};
	(void)body();
	(void)fputs(HEAD "\"succeeded\":true,\"responses\":[{\"response_range\":{\"kvs\":[", out);
	for (size_t i = 0; i <= REGISTRY_ENTRIES_MAX; i++)
		(void)fprintf(
		    out, "%s{\"key\":\"" KEY_A "\",\"mod_revision\":\"1\"}", i > 0 ? "," : "");
	(void)fputs("]}}]}", out);
	(void)fclose(out);
	cr_expect(!answer(text));
	free(text);
}

Test(etcd_json, explains_errors)
{
	static const struct {
		const char *body, *text;
		enum etcd_error error;
	} said[] = {
	    {"{\"error\":\"etcdserver: invalid auth token\",\"code\":16}", "token",
		ETCD_ERROR_TOKEN},
	    {"{\"code\":16,\"message\":\"etcdserver: invalid auth token\",\"details\":[]}", "token",
		ETCD_ERROR_TOKEN},
	    {"{\"error\":\"etcdserver: authentication failed, invalid user ID or password\"}",
		"rejected", ETCD_ERROR_PASSWORD},
	    {"{\"error\":\"etcdserver: authentication is not enabled\"}",
		"does not have authentication enabled", ETCD_ERROR_NO_USERS},
	    {"{\"error\":\"etcdserver: mvcc: database space exceeded\"}", "is full",
		ETCD_ERROR_OTHER},
	    {"CommonName of client sending a request against gateway will be ignored\n",
		"without a common name", ETCD_ERROR_OTHER},
	    {"{\"error\":\"something else\"}", "something else", ETCD_ERROR_OTHER},
	    {"{\"error\":7}", "", ETCD_ERROR_NONE},
	    {"<html>", "", ETCD_ERROR_NONE},
	};
	char text[400];

	for (size_t i = 0; i < sizeof(said) / sizeof(said[0]); i++) {
		text[0] = '\0';
		cr_expect_eq(etcd_json_error(slice_of_string(said[i].body), text, sizeof(text)),
		    said[i].error);
		cr_expect(strstr(text, said[i].text) != NULL, "%s: %s", said[i].body, text);
	}
}
