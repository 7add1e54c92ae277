/* t/ringctl/test_import_parsers.c: URLs, memcached's replies, base64 and JSON lines. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "ringctl/parsers/client_url.h"
#include "ringctl/parsers/decode.h"
#include "ringctl/parsers/json_item.h"
#include "ringctl/parsers/memcached_reply.h"
#include "ringctl/parsers/url.h"

#define COUNT_OF(a) (sizeof(a) / sizeof((a)[0]))

static void
describe_url(struct url *url, char *text, size_t size)
{
	struct url_server server;
	size_t len = (size_t)snprintf(text, size, "%s|%s|%u|%d", url->login.name,
	    url->login.password, url->database, url->tls);

	while (url_next_server(url, &server))
		len += (size_t)snprintf(text + len, size - len, "|%s", server.name);
}

Test(url, accepts_the_usual_spellings)
{
	static const char *const cases[][2] = {
	    {"memcached://a", "||0|0|a:11211"},
	    {" MemCached://a:1, b:2,memcached://[::1]:3, ", "||0|0|a:1|b:2|[::1]:3"},
	    {"memcacheds://me@a/", "me||0|1|a:11211"},
	    {"redis://:p@ss/w,d%25@a/3", "|p@ss/w,d%|3|0|a:6379"},
	    {"rediss://me:a:b@a:1?db=2", "me|a:b|2|1|a:1"},
	    {"redis://a,redis://b/1", "||1|0|a:6379|b:6379"},
	    {"valkey:///run/r@1.sock?db=4", "||4|0|/run/r@1.sock"},
	    {"memcached://a,/run/m.sock", "||0|0|a:11211|/run/m.sock"},
	};
	struct url url;
	char text[2048];

	for (size_t i = 0; i < COUNT_OF(cases); i++) {
		cr_assert_null(url_parse(slice_of_string(cases[i][0]), &url), "%s", cases[i][0]);
		describe_url(&url, text, sizeof(text));
		cr_expect_str_eq(text, cases[i][1]);
	}
}

Test(url, of_a_client)
{
	static const char *const cases[][2] = {
	    {"rediss://[::1]", "||0|1|[::1]:6379"},
	    {"redis://:a?b=c@[fe80::1]:7/2?x=1", "default|a?b=c|2|0|[fe80::1]:7"},
	    {"redis://me@a,b:1/1?password=p%26&db=4", "me|p&|4|0|a:6379|b:1"},
	    {"redis://me:@a?", "||0|0|a:6379"},
	};
	struct client_url c;
	char text[2048];

	for (size_t i = 0; i < COUNT_OF(cases); i++) {
		cr_assert_null(
		    client_url_parse(slice_of_string(cases[i][0]), &c), "%s", cases[i][0]);
		describe_url(&c.url, text, sizeof(text));
		cr_expect_str_eq(text, cases[i][1]);
	}
}

Test(url, rejects_the_rest)
{
	static const char *const cases[] = {"http://a", "redis:/a", "redis://", "redis://a:0",
	    "redis://a:65536", "redis://a,,b", "redis://::1", "redis://a/x", "redis://a?x=1",
	    "memcached://a/1", "redis://a,rediss://b", "redis://:%zz@a", "redis://:%00@a",
	    "redis://:p@a,redis://:p@b", "redis://a b", "redis://me:password"};
	struct url url;

	for (size_t i = 0; i < COUNT_OF(cases); i++) {
		cr_expect(url_has_scheme(slice_of_string(cases[i])), "%s", cases[i]);
		cr_expect_not_null(url_parse(slice_of_string(cases[i]), &url), "%s", cases[i]);
	}
	cr_expect_not(url_has_scheme(SLICE_LITERAL("dump/12:30.jsonl")));
}

Test(memcached, dump_lines_of_all_releases)
{
	static const struct {
		const char *line;
		enum dump_line kind;
	} cases[] = {
	    {"OK", DUMP_OK},
	    {"END", DUMP_END},
	    {"NOTSTARTED no items to crawl", DUMP_END},
	    {"ERROR locked try again later", DUMP_BUSY},
	    {"ERROR", DUMP_INVALID},
	    {"key= exp=-1", DUMP_INVALID},
	    {"key=a%2 exp=-1", DUMP_INVALID},
	    {"key=a cas=1", DUMP_INVALID},
	    {"key=a%20%ffb exp=1700000000 la=1 cas=9 fetch=no cls=1 size=70 flags=3 ", DUMP_KEY},
	};
	char buffer[IMPORT_KEY_MAX];
	struct listed_key key;

	for (size_t i = 0; i < COUNT_OF(cases); i++)
		cr_expect_eq(dump_line_parse(slice_of_string(cases[i].line), buffer, &key),
		    cases[i].kind, "%s", cases[i].line);
	cr_expect(slice_is(key.key, "a \377b") && key.expires == 1700000000 && key.cas == 9);
}

Test(memcached, value_heads)
{
	struct value_head head;

	cr_assert_eq(meta_head_parse(SLICE_LITERAL("VA 3  f7 t-1 c9 Z X"), &head), VALUE_HIT);
	cr_expect(head.size == 3 && head.flags == 7 && head.ttl == -1 && head.cas == 9);
	cr_expect(head.stale && head.taken && !head.won);
	cr_assert_eq(meta_head_parse(SLICE_LITERAL("OK f0 t4294967295 c1"), &head), VALUE_HIT);
	cr_expect(!head.has_value && head.ttl == 0);
	cr_expect_eq(meta_head_parse(SLICE_LITERAL("VA 3 f7 c9"), &head), VALUE_INVALID);
	cr_expect_eq(
	    meta_head_parse(SLICE_LITERAL("VA 2000000000 f0 t1 c1"), &head), VALUE_INVALID);
	cr_expect_eq(meta_head_parse(SLICE_LITERAL("SERVER_ERROR busy"), &head), VALUE_REFUSED);
	cr_expect_eq(classic_head_parse(SLICE_LITERAL("VALUE k 1 2"), &head), VALUE_INVALID);
	cr_expect(version_lacks_dump(SLICE_LITERAL("1.4.25 Ubuntu")));
	cr_expect(version_lacks_dump(SLICE_LITERAL("1.5.3")));
	cr_expect_not(version_lacks_dump(SLICE_LITERAL("1.5.4")));
}

Test(decode, base64)
{
	static const char *const cases[][2] = {{"", ""}, {"YQ==", "a"}, {"YQ", "a"}, {"YWI=", "ab"},
	    {"YW\nJj\n", "abc"}, {"-_-_", "\xfb\xff\xbf"}, {"Y", NULL}, {"YQ=", NULL},
	    {"YQ==YQ==", NULL}, {"YWJj=", NULL}, {"YW!j", NULL}};
	struct slice bytes;
	char out[16];

	for (size_t i = 0; i < COUNT_OF(cases); i++) {
		const bool ok = decode_base64(slice_of_string(cases[i][0]), out, &bytes);

		cr_expect(cases[i][1] == NULL ? !ok : ok && slice_is(bytes, cases[i][1]), "%s",
		    cases[i][0]);
	}
}

Test(json_item, numbers_as_people_write_them)
{
	static const struct {
		const char *fields;
		uint32_t flags;
		uint64_t expires_ms;
	} cases[] = {
	    {"\"ttl\": null, \"flags\": 4294967295", UINT32_MAX, 0},
	    {"\"TTL\": 60.0, \"Flags\": \" 7\"", 7, 60005},
	    {"\"ttl\": \"2h\"", 0, 7200005},
	    {"\"ttl\": 0", 0, 0},
	    {"\"expires\": 1800000000.75", 0, 1800000000000},
	};
	struct json_item j;
	char line[128];

	for (size_t i = 0; i < COUNT_OF(cases); i++) {
		(void)snprintf(
		    line, sizeof(line), "{\"key\": 1, \"value\": -2, %s}", cases[i].fields);
		cr_assert(json_item_init(&j, slice_of_string(line), 5), "%s: %s", line, j.error);
		cr_expect(slice_is(j.item.key, "1") && slice_is(j.item.value, "-2"));
		cr_expect(
		    j.item.flags == cases[i].flags && j.item.expires_ms == cases[i].expires_ms,
		    "%s", line);
		json_item_fini(&j);
	}
}

#define ITEM(more) "{\"key\": \"k\", \"value\": \"v\", " more "}"

Test(json_item, errors_name_the_cause)
{
	static const char *const cases[][2] = {
	    {"[" ITEM("\"ttl\": 1") "]", "not an array"},
	    {"{", "on one line"},
	    {"key,value", "expected a JSON object"},
	    {ITEM(""), "invalid JSON at column 28"},
	    {"{\"key\": \"\xe9\"}", "save the file as UTF-8"},
	    {"{\"key\": \"k\"}", "\"value\" is missing"},
	    {"{\"key\": \"\", \"value\": 1}", "the key has 0 bytes"},
	    {"{\"key\": \"k\", \"value\": 0.1}", "tojson"},
	    {"{\"key\": \"k\", \"value_base64\": 1234}", "not a valid base64"},
	    {ITEM("\"value_base64\": \"\""), "use either"},
	    {ITEM("\"Key\": \"j\""), "appears twice"},
	    {ITEM("\"expire\": 1"), "did you mean \"expires\""},
	    {ITEM("\"flags\": 4294967296"), "\"flags\" must be"},
	    {ITEM("\"ttl\": -1"), "use 0 for no expiry"},
	    {ITEM("\"ttl\": 0.5"), "whole number"},
	    {ITEM("\"ttl\": 1800000000"), "looks like a Unix time"},
	    {ITEM("\"expires\": 3600"), "use \"ttl\""},
	    {ITEM("\"expires\": 1800000000000"), "in seconds"},
	    {ITEM("\"ttl\": 1, \"expires\": 0"), "use either"},
	};
	struct json_item j;

	for (size_t i = 0; i < COUNT_OF(cases); i++) {
		cr_assert_not(
		    json_item_init(&j, slice_of_string(cases[i][0]), 0), "%s", cases[i][0]);
		cr_expect_not_null(strstr(j.error, cases[i][1]), "%s: %s", cases[i][0], j.error);
		json_item_fini(&j);
	}
}
