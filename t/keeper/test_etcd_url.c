/* t/keeper/test_etcd_url.c: where an etcd is, as people write it; and what they are told that is wrong. */
#include <criterion/criterion.h>
#include <string.h>

#include "server/keeper/etcd_url.h"

static struct etcd_urls urls;
static char error[ETCD_ERROR_MAX];

/* Whether TEXT is taken. It stands in memory of its own length, so that tools find a look behind its end. */
static bool
parse(const char *text)
{
	size_t n = strlen(text);
	char *exact = malloc(n > 0 ? n : 1);
	bool good;

	memcpy(exact, text, n);
	error[0] = '\0';
	good = etcd_urls_parse(slice_of(exact, n), &urls, error);
	free(exact);
	return good;
}

/* The URLs that TEXT has, with blanks between them, and the prefix. */
static const char *
taken(const char *text)
{
	static char all[ETCD_URLS_MAX * ETCD_URL_TEXT_MAX];
	char one[ETCD_URL_TEXT_MAX];
	size_t n = 0;

	if (!parse(text))
		return error;
	for (unsigned i = 0; i < urls.count; i++)
		n += (size_t)snprintf(
		    all + n, sizeof(all) - n, "%s ", etcd_url_text(&urls.at[i], one));
	(void)snprintf(all + n, sizeof(all) - n, "%s", urls.prefix);
	return all;
}

Test(etcd_url, is_taken_as_people_write_it)
{
	static const char *const same[][2] = {
	    {"etcd:https://a:2379,https://b:2379/prefix", "https://a:2379 https://b:2379 /prefix"},
	    {"etcd:http://a", "http://a:2379 /ringcache"},
	    {"http://a", "http://a:2379 /ringcache"},
	    {"etcd:a:2380,10.0.0.1,[::1]:1/x",
		"http://a:2380 http://10.0.0.1:2379 http://[::1]:1 /x"},
	    {" ETCD: HTTPS://A.example.com:1/ ", "https://A.example.com:1 /ringcache"},
	    {"etcd:http://a , http://b ,, http://c/x/y/,",
		"http://a:2379 http://b:2379 http://c:2379 /x/y"},
	    {"etcd:http://a/,http://b/,http://c/",
		"http://a:2379 http://b:2379 http://c:2379 /ringcache"},
	    {"etcd:http://a/x,http://b/x/", "http://a:2379 http://b:2379 /x"},
	    {"etcd:http://[::1],https://[fe80::1%eth0]:80/x",
		"http://[::1]:2379 https://[fe80::1%eth0]:80 /x"},
	    {"etcd:http://a:", "http://a:2379 /ringcache"},
	    {"etcd:http://a//x", "http://a:2379 /x"},
	    {"\"etcd:http://a\"", "http://a:2379 /ringcache"},
	};

	for (size_t i = 0; i < sizeof(same) / sizeof(same[0]); i++)
		cr_expect_str_eq(
		    taken(same[i][0]), same[i][1], "%s: %s", same[i][0], taken(same[i][0]));
}

Test(etcd_url, tells_what_is_wrong_and_where)
{
	static const char *const wrong[][2] = {
	    {"", "missing URL"},
	    {"etcd:", "missing URL"},
	    {"etcd: , ", "missing URL"},
	    {"etcd:2379", "\"2379\" is not a valid host name"},
	    {"etcd:ftp://a", "\"ftp://a\" must start with"},
	    {"consul:http://a", "\"consul:http://a\" must start with"},
	    {"a:x", "\"x\" is not a valid port"},
	    {"/x", "\"\": missing host"},
	    {"etcd:http://", "\"http://\": missing host"},
	    {"etcd:http://:80", "\"http://:80\": missing host"},
	    {"etcd:http:///x", "\"http://\": missing host"},
	    {"etcd:http://a:x", "\"x\" is not a valid port"},
	    {"etcd:http://a:0", "\"0\" is not a valid port"},
	    {"etcd:http://a:65536", "\"65536\" is not a valid port"},
	    {"etcd:http://::1", "address in brackets"},
	    {"etcd:http://[::1", "missing ]"},
	    {"etcd:http://[a]", "\"a\" is not a valid IPv6 address"},
	    {"etcd:http://[::1]x", "unexpected \"x\" after the host"},
	    {"etcd:http://a b", "\"a b\" is not a valid host name"},
	    {"etcd:http://user:password@a", "--authority-login"},
	    {"etcd:http://a/x,http://b", "\"/x\" and \"\""},
	    {"etcd:http://a/x,http://b/y", "\"/x\" and \"/y\""},
	    {"etcd:http://a/x?y=1", "\"/x?y=1\" may contain only"},
	};

	for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++) {
		cr_expect(!parse(wrong[i][0]), "%s", wrong[i][0]);
		cr_expect(strstr(error, wrong[i][1]) != NULL, "%s: %s", wrong[i][0], error);
		cr_expect(strstr(error, "password@") == NULL);
	}
}

Test(etcd_url, has_limits)
{
	char text[5000] = "etcd:";

	for (unsigned i = 0; i <= ETCD_URLS_MAX; i++)
		(void)snprintf(text + strlen(text), sizeof(text) - strlen(text), "http://a%u,", i);
	cr_expect(!parse(text));
	cr_expect(strstr(error, "too many URLs (at most 16)") != NULL, "%s", error);
	memset(text, 'a', sizeof(text) - 1);
	memcpy(text, "http://", 7);
	cr_expect(!parse(text));
	memcpy(text, "http://a/", 9);
	cr_expect(!parse(text));
	cr_expect(strstr(error, "longer than 128 bytes") != NULL, "%s", error);
}
