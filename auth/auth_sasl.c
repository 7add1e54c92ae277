/* auth/auth_sasl.c: see auth_sasl.h. */
#include "auth/auth_sasl.h"

#include "auth/users.h"
#include "base/log.h"

#include "config.h"

#ifdef HAVE_SASL

#include <limits.h>
#include <sasl/sasl.h>
#include <string.h>
#include <unistd.h>

/* As memcached calls itself, so that its configuration (SASL_CONF_PATH, memcached.conf) is found. */
#define APPLICATION "memcached"

bool
auth_sasl_init(void)
{
	int result = sasl_server_init(NULL, APPLICATION);

	if (result == SASL_OK)
		return true;
	log_error("cannot start SASL: %s", sasl_errstring(result, NULL, NULL));
	return false;
}

void
auth_sasl_fini(void)
{
	sasl_server_done();
}

/* Whether libsasl2 knows them, on a server that is called HOST; NULL: as libsasl2 finds out by itself. */
static bool
check_as(const char *host, const char *user, const char *password)
{
	sasl_conn_t *conn = NULL;
	bool right;

	if (sasl_server_new(APPLICATION, host, NULL, NULL, NULL, NULL, 0, &conn) != SASL_OK)
		return false;
	right = sasl_checkpass(conn, user, (unsigned)strlen(user), password,
		    (unsigned)strlen(password)) == SASL_OK;
	sasl_dispose(&conn);
	return right;
}

/* Users without a realm belong to that of the server's name. saslpasswd2 and memcached take gethostname() for it, libsasl2 by
 * itself adds the domain. */
bool
auth_sasl_check(struct slice user, struct slice password)
{
	char host[HOST_NAME_MAX + 1] = "", name[USER_TEXT_MAX + 1] = "",
				  secret[USER_TEXT_MAX + 1] = "";
	bool right;

	if (user.len > USER_TEXT_MAX || password.len > USER_TEXT_MAX)
		return false;
	memcpy(name, user.ptr, user.len);
	memcpy(secret, password.ptr, password.len);
	right = (gethostname(host, sizeof(host) - 1) == 0 && host[0] != '\0' &&
		    check_as(host, name, secret)) ||
	    check_as(NULL, name, secret);
	explicit_bzero(secret, sizeof(secret));
	return right;
}

#else

bool
auth_sasl_init(void)
{
	log_error(
	    "SASL requires a password file; set MEMCACHED_SASL_PWDB to its path (libsasl2 is not built in)");
	return false;
}

void
auth_sasl_fini(void)
{
}

bool
auth_sasl_check(struct slice user, struct slice password)
{
	(void)user;
	(void)password;
	return false;
}

#endif
