/* auth/auth_sasl.c: see auth_sasl.h. */
#include "auth/auth_sasl.h"

#include "auth/users.h"
#include "base/log.h"

#include "config.h"

#ifdef HAVE_SASL

#include <ctype.h>
#include <sasl/sasl.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "auth/sasl_config.h"
#include "auth/sasl_database.h"
#include "base/assert.h"
#include "base/log_limit.h"

#define APPLICATION      "memcached"
#define DEFAULT_DATABASE "/etc/sasldb2"
#define RED_HAT_DATABASE "/etc/sasl2/sasldb2"
#define REALM_SIZE       256u
#define LIST_SIZE        512u

/* Without a mech_list, a client may use these. NTLM is left out: its LM response proves only the first
 * 14 characters of a password, in any case. */
#define DEFAULT_MECHANISMS                                                                         \
	"PLAIN LOGIN CRAM-MD5 DIGEST-MD5 GSSAPI SCRAM-SHA-1 SCRAM-SHA-224 SCRAM-SHA-256 SCRAM-SHA-384 SCRAM-SHA-512"

#define CALLBACK(id, function)                                                                     \
	{                                                                                          \
		id, (int (*)(void))(void (*)(void))(function), NULL                                \
	}

static struct {
	struct sasl_config config;
	struct sasl_database database;
	bool is_started, has_database, has_bad_config;
	char host[REALM_SIZE];       /* as gethostname returns it, which memcached uses */
	char lower_host[REALM_SIZE]; /* as saslpasswd2 uses it */
	char full_host[REALM_SIZE];  /* with the domain, as libsasl2 uses it by default */
	char known_user[USER_TEXT_MAX + 1 + REALM_SIZE];
	char listed[LIST_SIZE];         /* the usable mechanisms of mech_list */
	const char *accepted, *offered; /* NULL until they are chosen */
} sasl;

static const char *
option(const char *name)
{
	return sasl_config_get(&sasl.config, name);
}

/* Whether LIST, whose words are separated by single spaces, has WORD in any case. */
static bool
has_word(const char *list, const char *word)
{
	for (struct slice rest = slice_of_string(list); rest.len > 0;) {
		const struct slice one = slice_take_until(&rest, ' ');

		if (one.len == strlen(word) && strncasecmp(one.ptr, word, one.len) == 0)
			return true;
	}
	return false;
}

/* ---------------------------------------------------------------- libsasl2's questions */

static int
get_option(void *, const char *, const char *name, const char **value, unsigned *len)
{
	if (strcmp(name, "mech_list") == 0)
		*value = sasl.accepted;
	else if (strcmp(name, "sasldb_path") == 0 && sasl.has_database)
		*value = sasl_database_path(&sasl.database);
	else
		*value = option(name);
	if (*value == NULL)
		return SASL_FAIL;
	if (len != NULL)
		*len = (unsigned)strlen(*value);
	return SASL_OK;
}

/* Only here does libsasl2 reveal the other directories in which it looks for memcached.conf. */
static int
verify_file(void *, const char *path, sasl_verify_type_t type)
{
	if (type != SASL_VRFY_CONF)
		return SASL_OK;
	if (!sasl_config_try(&sasl.config, slice_of_string(path)))
		sasl.has_bad_config = true;
	return SASL_CONTINUE;
}

/* The lower levels quote what a client has sent as its name, which may be a password. */
static int
write_log(void *, int level, const char *message)
{
	if (level == SASL_LOG_ERR && log_limit_admits_any((uintptr_t)&sasl))
		log_warn("libsasl2: %s", message);
	return SASL_OK;
}

/* Returns NULL on failure. No mechanism may admit a client without a password. */
static sasl_conn_t *
open_conn(const char *host, const sasl_callback_t *callbacks)
{
	static const sasl_security_properties_t security = {.security_flags = SASL_SEC_NOANONYMOUS};
	sasl_conn_t *conn = NULL;

	if (sasl_server_new(APPLICATION, host, NULL, NULL, NULL, callbacks, 0, &conn) != SASL_OK)
		return NULL;
	if (sasl_setprop(conn, SASL_SEC_PROPS, &security) != SASL_OK)
		sasl_dispose(&conn);
	return conn;
}

/* saslauthd cannot be asked without a password. */
static int
get_lookup_option(void *, const char *, const char *name, const char **value, unsigned *len)
{
	if (strcmp(name, "pwcheck_method") != 0)
		return SASL_FAIL;
	*value = "auxprop";
	if (len != NULL)
		*len = (unsigned)strlen(*value);
	return SASL_OK;
}

static bool
user_exists(const char *name)
{
	static const sasl_callback_t callbacks[] = {
	    CALLBACK(SASL_CB_GETOPT, get_lookup_option),
	    {SASL_CB_LIST_END, NULL, NULL},
	};
	sasl_conn_t *conn = open_conn(sasl.host, callbacks);
	const bool exists = conn != NULL && sasl_user_exists(conn, NULL, NULL, name) == SASL_OK;

	sasl_dispose(&conn);
	return exists;
}

/* Sets sasl.known_user. A name without a realm may have any spelling of the host's name. */
static bool
find_user(struct slice name)
{
	const char *const realms[] = {sasl.lower_host, sasl.host, sasl.full_host};
	const bool has_realm = memchr(name.ptr, '@', name.len) != NULL;
	const size_t tries = has_realm ? 1 : sizeof(realms) / sizeof(realms[0]);

	for (size_t i = 0; i < tries; i++) {
		(void)snprintf(sasl.known_user, sizeof(sasl.known_user), "%.*s%s%s", (int)name.len,
		    name.ptr, has_realm ? "" : "@", has_realm ? "" : realms[i]);
		if (user_exists(sasl.known_user))
			return true;
	}
	sasl.known_user[0] = '\0';
	return false;
}

/* IN may be OUT. */
static int
add_realm(sasl_conn_t *, void *, const char *in, unsigned len, unsigned, const char *, char *out,
    unsigned out_max, unsigned *out_len)
{
	struct slice name = slice_of(in, len);

	if (sasl.has_database && len <= USER_TEXT_MAX && find_user(name))
		name = slice_of_string(sasl.known_user);
	if (name.len >= out_max)
		return SASL_BUFOVER;
	memmove(out, name.ptr, name.len);
	out[name.len] = '\0';
	*out_len = (unsigned)name.len;
	return SASL_OK;
}

static const sasl_callback_t process_callbacks[] = {
    CALLBACK(SASL_CB_GETOPT, get_option),
    CALLBACK(SASL_CB_VERIFYFILE, verify_file),
    CALLBACK(SASL_CB_LOG, write_log),
    {SASL_CB_LIST_END, NULL, NULL},
};

static const sasl_callback_t login_callbacks[] = {
    CALLBACK(SASL_CB_CANON_USER, add_realm),
    {SASL_CB_LIST_END, NULL, NULL},
};

/* ---------------------------------------------------------------- the start */

static void
learn_host(void)
{
	sasl_conn_t *conn = open_conn(NULL, NULL);
	const void *full = sasl.lower_host;

	(void)gethostname(sasl.host, REALM_SIZE - 1);
	for (size_t i = 0; i < REALM_SIZE; i++)
		sasl.lower_host[i] = (char)tolower((unsigned char)sasl.host[i]);
	if (conn != NULL)
		(void)sasl_getprop(conn, SASL_SERVERFQDN, &full);
	(void)snprintf(sasl.full_host, REALM_SIZE, "%s", (const char *)full);
	sasl_dispose(&conn);
}

/* Adds NAME to the listed mechanisms if it is among the INSTALLED. PLAIN needs no plugin. */
static void
add_mechanism(char *name, const char *installed)
{
	const size_t len = strlen(sasl.listed);

	for (char *p = name; *p != '\0'; p++)
		*p = (char)toupper((unsigned char)*p);
	if (strcmp(name, "PLAIN") != 0 && !has_word(installed, name))
		log_warn("mech_list in %s: ignoring %s, which checks no password or is not "
			 "installed (Debian: libsasl2-modules)",
		    sasl.config.path, name);
	else if (!has_word(sasl.listed, name))
		(void)snprintf(
		    sasl.listed + len, LIST_SIZE - len, "%s%s", len > 0 ? " " : "", name);
}

static bool
read_mechanisms(const char *wanted)
{
	sasl_conn_t *conn = open_conn(sasl.host, NULL);
	const char *installed = "";
	char words[LIST_SIZE], *rest = words, *word;

	(void)snprintf(words, sizeof(words), "%s", wanted);
	if (conn != NULL)
		(void)sasl_listmech(conn, NULL, "", " ", "", &installed, NULL, NULL);
	while ((word = strsep(&rest, " \t,\"'")) != NULL && word[0] != '#') {
		if (word[0] != '\0')
			add_mechanism(word, installed);
	}
	sasl_dispose(&conn);
	if (sasl.listed[0] == '\0')
		log_error("mech_list in %s has no usable mechanism; add plain", sasl.config.path);
	return sasl.listed[0] != '\0';
}

/* Only PLAIN works with every source of passwords, and with a password file. */
static bool
choose_mechanisms(bool beside_file)
{
	const char *wanted = option("mech_list");

	if (wanted != NULL && !read_mechanisms(wanted))
		return false;
	sasl.accepted = wanted != NULL ? sasl.listed : DEFAULT_MECHANISMS;
	sasl.offered = wanted != NULL && !beside_file ? sasl.listed : "PLAIN";
	return true;
}

static bool
uses_database(void)
{
	const char *method = option("pwcheck_method"), *plugin = option("auxprop_plugin");

	if (method != NULL && strcasestr(method, "auxprop") == NULL)
		return false;
	if (plugin != NULL)
		return strcasestr(plugin, "sasldb") != NULL;
	return option("sql_select") == NULL && option("ldapdb_uri") == NULL;
}

/* The default differs between distributions, and libsasl2 does not reveal it. */
static bool
open_database(const char *path)
{
	if (path == NULL)
		path = option("sasldb_path");
	if (path == NULL && access(DEFAULT_DATABASE, F_OK) != 0 &&
	    access(RED_HAT_DATABASE, F_OK) == 0)
		path = RED_HAT_DATABASE;
	sasl.has_database = true;
	return sasl_database_init(&sasl.database, path != NULL ? path : DEFAULT_DATABASE);
}

static bool
start(const char *database, bool beside_file)
{
	const int result = sasl_server_init(process_callbacks, APPLICATION);

	if (result != SASL_OK) {
		log_error("cannot start SASL: %s", sasl_errstring(result, NULL, NULL));
		return false;
	}
	sasl.is_started = true;
	if (sasl.has_bad_config || (uses_database() && !open_database(database)))
		return false;
	learn_host();
	if (!choose_mechanisms(beside_file))
		return false;
	if (sasl.has_database)
		log_notice(
		    "SASL offers %s for the users in %s; a name without a realm means NAME@%s",
		    sasl.offered, sasl.database.path, sasl.lower_host);
	else
		log_notice("SASL offers %s for the users that %s specifies", sasl.offered,
		    sasl.config.path);
	return true;
}

bool
auth_sasl_init(const char *database)
{
	ASSERT(!sasl.is_started);
	if (sasl_config_find(&sasl.config) && start(database, false))
		return true;
	auth_sasl_fini();
	return false;
}

/* Many recipes point sasldb_path at the password file itself, or at nothing. */
static bool
specifies_users(void)
{
	const char *path = option("sasldb_path");

	return !uses_database() || (path != NULL && sasl_database_is_at(path));
}

bool
auth_sasl_init_beside_file(void)
{
	ASSERT(!sasl.is_started);
	if (sasl_config_find(&sasl.config) && specifies_users() && start(NULL, true))
		return true;
	auth_sasl_fini();
	return false;
}

void
auth_sasl_fini(void)
{
	if (sasl.is_started)
		sasl_server_done();
	if (sasl.has_database)
		sasl_database_fini(&sasl.database);
	sasl_config_fini(&sasl.config);
	memset(&sasl, 0, sizeof(sasl));
}

/* ---------------------------------------------------------------- logins */

struct slice
auth_sasl_mechanisms(void)
{
	return slice_of_string(sasl.is_started ? sasl.offered : "PLAIN");
}

bool
auth_sasl_offers_plain(void)
{
	return has_word(auth_sasl_mechanisms().ptr, "PLAIN");
}

struct slice
auth_sasl_known_user(void)
{
	return slice_of_string(sasl.known_user);
}

static void
begin_call(void)
{
	sasl.known_user[0] = '\0';
	if (sasl.has_database)
		sasl_database_refresh(&sasl.database);
}

/* Copies TEXT as a C string. False if libsasl2 would see only a part of it. */
static bool
copy_text(char to[USER_TEXT_MAX + 1], struct slice text)
{
	if (text.len == 0 || text.len > USER_TEXT_MAX || memchr(text.ptr, '\0', text.len) != NULL)
		return false;
	*(char *)mempcpy(to, text.ptr, text.len) = '\0';
	return true;
}

bool
auth_sasl_check(struct slice user, struct slice password)
{
	char name[USER_TEXT_MAX + 1], secret[USER_TEXT_MAX + 1];
	sasl_conn_t *conn;
	bool right;

	begin_call();
	if (!copy_text(name, user) || !copy_text(secret, password))
		return false;
	conn = open_conn(sasl.host, login_callbacks);
	right = conn != NULL &&
	    sasl_checkpass(conn, name, (unsigned)user.len, secret, (unsigned)password.len) ==
		SASL_OK;
	sasl_dispose(&conn);
	explicit_bzero(secret, sizeof(secret));
	return right;
}

enum auth_sasl_result
auth_sasl_step(struct auth_sasl_exchange **exchange, const char *mechanism, struct slice message,
    struct slice *challenge)
{
	sasl_conn_t *conn = (sasl_conn_t *)*exchange;
	const char *in = message.len > 0 ? message.ptr : NULL, *out = NULL;
	unsigned out_len = 0;
	int result = SASL_NOMEM;

	ASSERT(sasl.is_started);
	begin_call();
	if (conn != NULL)
		result = sasl_server_step(conn, in, (unsigned)message.len, &out, &out_len);
	else if ((conn = open_conn(sasl.host, login_callbacks)) != NULL)
		result =
		    sasl_server_start(conn, mechanism, in, (unsigned)message.len, &out, &out_len);
	*exchange = (struct auth_sasl_exchange *)conn;
	if (result != SASL_CONTINUE)
		return result == SASL_OK ? AUTH_SASL_RIGHT : AUTH_SASL_WRONG;
	*challenge = slice_of(out != NULL ? out : "", out_len);
	return AUTH_SASL_CONTINUES;
}

void
auth_sasl_exchange_free(struct auth_sasl_exchange **exchange)
{
	sasl_conn_t *conn = (sasl_conn_t *)*exchange;

	*exchange = NULL;
	if (conn != NULL)
		sasl_dispose(&conn);
}

#else

bool
auth_sasl_init(const char *)
{
	log_error("the users of saslpasswd2 require libsasl2, which is not built in. Build with "
		  "libsasl2-dev, or set MEMCACHED_SASL_PWDB to a file of user:password lines");
	return false;
}

bool
auth_sasl_init_beside_file(void)
{
	return false;
}

void
auth_sasl_fini(void)
{
}

struct slice
auth_sasl_mechanisms(void)
{
	return SLICE_LITERAL("PLAIN");
}

bool
auth_sasl_offers_plain(void)
{
	return true;
}

bool
auth_sasl_check([[maybe_unused]] struct slice user, [[maybe_unused]] struct slice password)
{
	return false;
}

enum auth_sasl_result
auth_sasl_step(struct auth_sasl_exchange **, const char *, struct slice, struct slice *)
{
	return AUTH_SASL_WRONG;
}

struct slice
auth_sasl_known_user(void)
{
	return SLICE_LITERAL("");
}

void
auth_sasl_exchange_free(struct auth_sasl_exchange **)
{
}

#endif
