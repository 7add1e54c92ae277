/* ringctl/secrets.c: what ringctl proves who asks with: the secret of the cluster, or a user's name and password.
 * Each file is read when it is first needed, by whichever thread that is. */
#include <limits.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "auth/image_variables.h"
#include "cluster/secrets.h"
#include "ringctl/ringctl.h"

#define MEMCACHED_PORT 11211

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static char user[USER_MAX];

const char user_in_url[] = "the --server URL";

const struct secrets *
secret_of(const struct options *o)
{
	static struct secret_file file;
	char error[SECRET_FILE_ERROR_MAX];

	(void)pthread_mutex_lock(&lock);
	if (o->secret == NULL && file.secrets == NULL)
		file.secrets = allocated(secrets_of_certificates());
	if (file.secrets == NULL && !secret_file_init(&file, o->secret, error))
		die(STATUS_USAGE, "%s", error);
	(void)pthread_mutex_unlock(&lock);
	return file.secrets;
}

void
need_operator(const struct options *o, const char *command)
{
	if (!is_operator(o))
		die(STATUS_USAGE,
		    "%s requires --secret=FILE with the cluster secret. If the cluster uses only certificates, pass a node's certificate with --cert "
		    "and --key",
		    command);
}

void
user_set(const char *name, const char *password)
{
	const int len = snprintf(user, sizeof(user), "%s %s", name, password);

	ASSERT(len > 0 && (size_t)len < sizeof(user));
}

/* Returns false if the server is not only this container's own. */
static bool
find_local_port(const struct options *o, uint16_t *port)
{
	struct slice list = slice_of_string(o->server);
	struct address a, other;

	if (!address_next(&list, &a) || address_next(&list, &other))
		return false;
	*port = a.port;
	return slice_has_prefix(a.host, "/") || slice_is(a.host, "127.0.0.1") ||
	    slice_is(a.host, "localhost") || slice_is(a.host, "::1");
}

static void
try_image(struct options *o, const struct image *image)
{
	const struct image_variable v = image_variable_find(image->password);
	char error[IMAGE_ERROR_MAX], *password;

	if (o->user != NULL || (password = image_variable_read(&v, error)) == NULL)
		return;
	if (password[0] != '\0' && strlen(password) <= USER_TEXT_MAX) {
		o->user = image->password;
		user_set(USER_DEFAULT, password);
	}
	free(password);
}

void
user_from_image(struct options *o)
{
	uint16_t port;

	if (!image_is_running() || is_operator(o) || !find_local_port(o, &port))
		return;
	if (port == MEMCACHED_PORT)
		try_image(o, &image_of_memcached);
	try_image(o, &image_of_redis);
	try_image(o, &image_of_valkey);
	try_image(o, &image_of_memcached);
}

static void
read_user(const struct options *o)
{
	struct login_file login;
	char error[LOGIN_ERROR_MAX];
	bool is_read;

	/* redis-cli's --pass and --user take the text itself, which the usual message would repeat. */
	if (strchr("/.", o->user[0]) == NULL && access(o->user, F_OK) != 0)
		die(STATUS_USAGE,
		    "cannot read the %s: there is no such file. The option takes a file with %s",
		    o->user == o->password_file ? "--password-file" : "--user file",
		    o->user == o->password_file ? "the password, not the password itself"
						: "a NAME:PASSWORD line, not the login itself");
	if (o->user == o->password_file)
		is_read = login_file_read_password(&login, o->user, error);
	else
		is_read = login_file_read(&login, "--user", o->user, error);
	if (!is_read)
		die(STATUS_USAGE, "%s", error);
	user_set(login.name, login.password);
}

const char *
user_of(const struct options *o)
{
	(void)pthread_mutex_lock(&lock);
	if (user[0] == '\0')
		read_user(o);
	(void)pthread_mutex_unlock(&lock);
	return user;
}

const char *
login_hint(const struct options *o, const char *why)
{
	static char text[USER_MAX + PATH_MAX + 128];
	const bool lacks_login =
	    why == client_needs_user || (client_needs_secret(why) && client_is_refusal(why));

	if (lacks_login && o->user == NULL)
		return getenv("REDISCLI_AUTH") != NULL
		    ? ". For a password alone, use --password-file=FILE; ringctl does not read REDISCLI_AUTH"
		    : ". For a password alone, use --password-file=FILE";
	if (why != client_refused || o->user == NULL)
		return NULL;
	(void)snprintf(text, sizeof(text),
	    ". The password in %s is wrong for the user %.*s, or that user is unknown or disabled",
	    o->user, (int)strcspn(user_of(o), " "), user_of(o));
	return text;
}
