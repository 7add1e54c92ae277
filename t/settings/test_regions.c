/* t/settings/test_regions.c: the syntax of --remote, and the rules for shared pools. */
#include <criterion/criterion.h>
#include <stdlib.h>

#include "server/settings/settings.h"
#include "server/settings/sharing.h"

#define COUNT_OF(a) (sizeof(a) / sizeof((a)[0]))
#define FOLLOWER    "p prefix=p: share=deletes follow=east max-stale=5s"

static char error[SETTINGS_ERROR_MAX];

static void
expect_refusal(bool is_accepted, const char *words)
{
	cr_expect(!is_accepted && strstr(error, words) != NULL, "no \"%s\" in: %s", words,
	    is_accepted ? "(accepted)" : error);
}

Test(remote, has_one_canonical_text)
{
	static const char *const rows[][2] = {
	    {"east servers=e1,e2,e3 user=east.login ca=east.pem",
		"east,servers=e1:11211,e2:11211,e3:11211,user=/etc/east.login,ca=/etc/east.pem"},
	    {"e,SERVERS=[::1]:7, 10.0.0.1 ,tls=off;;s servers=\"a, b:1\" tls-name=s;",
		"e,servers=[::1]:7,10.0.0.1:11211,tls=no;s,servers=a:11211,b:1,tls-name=s"},
	    {"e cert='/my files/a,b' key=100%/k%3b servers=e",
		"e,servers=e:11211,cert=/my%20files/a%2Cb,key=/etc/100%25/k%3B"},
	};

	for (size_t i = 0; i < COUNT_OF(rows); i++) {
		char *text = remote_list_join(NULL, rows[i][0], "/etc/ringcached.conf", error);

		cr_assert_not_null(text, "%s", error);
		cr_expect_str_eq(text, rows[i][1]);
		free(text);
	}
}

Test(remote, errors_name_the_cause_but_no_password)
{
	static const char *const rows[][2] = {
	    {"", "requires a value"},
	    {"servers=e1", "name of a region"},
	    {"none servers=e", "cannot be called"},
	    {"e", "servers= is required"},
	    {"e servers = e1", "without spaces"},
	    {"e servers=e1 tls no", "expected tls=VALUE"},
	    {"e servers=e:0", "\"e:0\" is not a server"},
	    {"e servers=::1", "[IPv6]:PORT"},
	    {"e servers=redis://bob:hunter2@e", "not a URL"},
	    {"e servers=e user=bob:hunter2", "specifies a file"},
	    {"e servers=e password=hunter2", "unknown setting \"password\""},
	    {"e servers=e user=bob hunter2", "expected NAME=VALUE"},
	    {"e servers=e ca='x", "closing quote"},
	    {"e servers=e ca=a ca=b", "ca is given twice"},
	    {"e servers=e tls=maybe", "yes or no"},
	    {"e servers=e tls=no ca=a", "ca= cannot be used with tls=no"},
	    {"e servers=e key=k", "requires cert="},
	    {"e servers=a;e servers=b", "remote e: it is given twice"},
	};

	for (size_t i = 0; i < COUNT_OF(rows); i++) {
		char *text = remote_list_join(NULL, rows[i][0], NULL, error);

		expect_refusal(text != NULL, rows[i][1]);
		cr_expect_null(strstr(error, "hunter2"), "%s", error);
		free(text);
	}
}

static struct quota_table
table_of(const char *text)
{
	struct quota_table t;

	cr_assert(quota_table_parse(&t, slice_of_string(text), error), "%s", error);
	return t;
}

Test(shared_pool, settings_depend_on_each_other)
{
	static const char *const rows[][2] = {
	    {"p prefix=p: follow=east max-stale=5s", "follow requires share"},
	    {"p prefix=p: share=deletes follow=east,south max-stale=5s", "follow=east+south"},
	    {"p prefix=p: max-stale=5s", "max-stale requires share"},
	    {"p prefix=p: share=deletes follow=east", "requires max-stale"},
	    {"p prefix=p: share=values redelete=1s", "redelete requires share=deletes"},
	    {FOLLOWER ";q prefix=p:q", "the keys of pool q"},
	    {"default share=values follow=east max-stale=off;q prefix=q", "the keys of pool q"},
	};
	struct quota_table t;

	for (size_t i = 0; i < COUNT_OF(rows); i++)
		expect_refusal(
		    quota_table_parse(&t, slice_of_string(rows[i][0]), error), rows[i][1]);
	(void)table_of("default share=values follow=east max-stale=off");
	(void)table_of(FOLLOWER ";outer prefix=p");
}

Test(shared_pool, can_be_cleared_in_one_word)
{
	struct quota_table t = table_of(FOLLOWER " redelete=3s");
	char text[QUOTA_TABLE_TEXT_SIZE];

	cr_assert(quota_table_set(&t, SLICE_LITERAL("p follow=none"), error));
	(void)quota_table_print(&t, text);
	cr_expect_str_eq(text, "p,prefix=p:,share=deletes,max-stale=5s,redelete=3s");
	t = table_of(FOLLOWER " redelete=3s");
	cr_assert(quota_table_set(&t, SLICE_LITERAL("p share=no"), error));
	(void)quota_table_print(&t, text);
	cr_expect_str_eq(text, "p,prefix=p:");
}

Test(sharing, checks_only_what_is_new)
{
	const struct quota_table source = table_of("p prefix=p: share=deletes"),
				 follower = table_of(FOLLOWER), plain = table_of("p prefix=p:");
	const struct sharing_node fit = {.matters = true, .region = "west", .remotes = "e;east;"};
	struct sharing_node node = fit;

	cr_expect(sharing_permits(&node, NULL, &follower, error));
	node.obstacles = 1u << SHARING_DURABLE;
	cr_expect(sharing_permits(&node, NULL, &source, error));
	expect_refusal(sharing_permits(&node, &source, &follower, error), "follow and --durable");
	expect_refusal(sharing_may_become(&fit, &node, &follower, error), "follow and --durable");

	node = (struct sharing_node){.matters = true, .obstacles = 1u << SHARING_SASL};
	expect_refusal(sharing_permits(&node, &plain, &source, error), "share and -S");
	cr_expect(sharing_permits(&node, &follower, &source, error));
	cr_expect(sharing_permits(&node, &follower, &plain, error));
	cr_expect(sharing_may_become(&node, &node, &follower, error));

	node = (struct sharing_node){.matters = true, .region = "west", .remotes = "eastern;"};
	expect_refusal(sharing_permits(&node, &source, &follower, error), "\"remote east ");
	expect_refusal(sharing_may_become(&fit, &node, &follower, error), "\"remote east ");
	cr_expect(sharing_is_safe(&node, &follower, error));
}
