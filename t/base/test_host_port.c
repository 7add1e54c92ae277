/* t/base/test_host_port.c: the host-and-port splitter. */
#include <criterion/criterion.h>

#include "base/host_port.h"

Test(host_port, splits_at_the_last_colon)
{
	static const struct {
		const char *text, *host, *port; /* NULL: no port */
		enum host_form form;
	} cases[] = {
	    {"", "", NULL, HOST_PLAIN},
	    {"a", "a", NULL, HOST_PLAIN},
	    {"a:1", "a", "1", HOST_PLAIN},
	    {"a:", "a", "", HOST_PLAIN},
	    {":1", "", "1", HOST_PLAIN},
	    {"a:memcache", "a", "memcache", HOST_PLAIN},
	    {"]", "]", NULL, HOST_PLAIN},
	    {"[::1]", "::1", NULL, HOST_BRACKETED},
	    {"[::1]:1", "::1", "1", HOST_BRACKETED},
	    {"[::1]:", "::1", "", HOST_BRACKETED},
	    {"[fe80::1%eth0]:1", "fe80::1%eth0", "1", HOST_BRACKETED},
	    {"[]", "", NULL, HOST_BRACKETED},
	    {"::1:80", "::1", "80", HOST_AMBIGUOUS},
	    {"::1", ":", "1", HOST_AMBIGUOUS},
	    {"a:1]", "a:1]", NULL, HOST_AMBIGUOUS},
	    {"[", "[", NULL, HOST_AMBIGUOUS},
	    {"[a:1", "[a", "1", HOST_AMBIGUOUS},
	    {"[a]x:1", "[a]x", "1", HOST_AMBIGUOUS},
	};

	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		const char *text = cases[i].text, *port = cases[i].port;
		const struct host_port parts = host_port_split(slice_of_string(text));

		cr_expect(slice_is(parts.host, cases[i].host), "host of %s", text);
		cr_expect(slice_is(parts.port, port != NULL ? port : ""), "port of %s", text);
		cr_expect_eq(parts.has_port, port != NULL, "has_port of %s", text);
		cr_expect_eq(parts.form, cases[i].form, "form of %s", text);
	}
}

Test(host_port, accepts_ports_from_1_to_65535)
{
	static const char *const invalid[] = {"", "0", "65536", "-1", "+1", " 1", "1x"};
	uint16_t port = 0;

	cr_expect(host_port_number(SLICE_LITERAL("1"), &port) && port == 1);
	cr_expect(host_port_number(SLICE_LITERAL("65535"), &port) && port == 65535);
	for (size_t i = 0; i < sizeof(invalid) / sizeof(invalid[0]); i++)
		cr_expect(!host_port_number(slice_of_string(invalid[i]), &port), "%s", invalid[i]);
	cr_expect_eq(port, 65535);
}

Test(host_port, copies_a_host_only_if_it_fits)
{
	char text[4];

	cr_expect(host_copy(text, sizeof(text), slice_of("abcd", 3)));
	cr_expect_str_eq(text, "abc");
	cr_expect(!host_copy(text, sizeof(text), SLICE_LITERAL("abcd")));
}

Test(host_port, recognizes_addresses)
{
	const struct slice link_local = SLICE_LITERAL("fe80::1%eth0");

	cr_expect(host_is_address(SLICE_LITERAL("10.0.0.1")));
	cr_expect(host_is_address(SLICE_LITERAL("::1")));
	cr_expect(!host_is_address(SLICE_LITERAL("localhost")));
	cr_expect(!host_is_address(SLICE_LITERAL("::1\0x")));
	cr_expect(!host_is_ipv6(SLICE_LITERAL("10.0.0.1")));
	cr_expect(!host_is_ipv6(link_local));
	cr_expect(host_is_ipv6(host_without_interface(link_local)));
}
