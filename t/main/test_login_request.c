/* t/main/test_login_request.c: which lines ask for a login. t/cli/test_asked_logins.py has files. */
#include <criterion/criterion.h>

#include "server/main/login_request.h"

#define HASH "#5e884898da28047151d0e56f8dc6292773603d0d6aabbdd62a11ef721d1542d8"

static void
expect_all(const char *const *lines, size_t count, bool asks)
{
	for (size_t i = 0; i < count; i++)
		cr_expect_eq(login_request_in_line(lines[i]), asks, "%s", lines[i]);
}

Test(login_request, directives_of_redis)
{
	static const char *const lines[] = {"requirepass secret", "\t RequirePass\t'a b'",
	    "\"requirepass\" secret", "requirepass #secret", "requirepass \"open",
	    "requirepass \" \"", "requirepass=secret", "requirepass\u00a0secret",
	    "\ufeffrequirepass secret", "\u2013requirepass secret", "aclfile users.acl",
	    "user app on >secret ~* +@all", "user default off", "user default reset",
	    "user default on >secret", "user app >secret", "user default on nopass >secret",
	    "USER app ON nopass", "tls-auth-clients yes", "--save 60 1 --requirepass secret",
	    "--aclfile=users.acl", "--user app on >secret"};

	expect_all(lines, sizeof(lines) / sizeof(lines[0]), true);
	cr_expect(login_request_in_line("user app " HASH " on"));
}

Test(login_request, options_of_the_server)
{
	static const char *const lines[] = {"-S", "-vS", "-m 64 -S # comment", "-Q -S",
	    "-Y /etc/pw", "-Y/etc/pw", "--enable-sasl", "--auth-f=pw", "-Z -o ssl_verify_mode=2",
	    "users = /etc/u", "Password_File: pw", "enable-sasl yes", "cluster-users",
	    "http-token tokens", "OPTIONS=\"-l 127.0.0.1 -S\""};

	expect_all(lines, sizeof(lines) / sizeof(lines[0]), true);
}

Test(login_request, other_lines)
{
	static const char *const lines[] = {"", "# requirepass secret", "; users u", "#-S",
	    "requirepass \"\"", "requirepass ''", "aclfile \"\"", "masterauth secret",
	    "tls-auth-clients no", "user default on nopass sanitize-payload ~* &* +@all -SET",
	    "user nobody", "user nobody # not on root", "-u memcache", "-m 64 # -S",
	    "-P /run/S -s /run/Y", "--user memcache >> /var/log/memcached", "enable-sasl no",
	    "ssl_verify_mode 1", "users", "bind 127.0.0.1 -::1", "logfile /var/log/memcached.log"};

	expect_all(lines, sizeof(lines) / sizeof(lines[0]), false);
}
