/* server/main/redis_conf/image_login.c: applies auth/image_variables.h. See impl.h.
 *
 * Several services often share one file of variables, so a server that replaces Redis does not use
 * those of memcached, and one that replaces memcached does not use those of Redis. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "auth/image_variables.h"
#include "auth/password.h"
#include "server/main/login_request.h"
#include "server/main/redis_conf/impl.h"
#include "server/settings/settings_error.h"

/* Other ways to give these images, and that of Redis Stack, a password. The server reads none. */
static const char *const argument_variables[] = {
    "REDIS_EXTRA_FLAGS", "VALKEY_EXTRA_FLAGS", "MEMCACHED_EXTRA_FLAGS", "REDIS_ARGS"};
static const char *const mounted_files[] = {"/opt/bitnami/redis/mounted-etc/redis.conf",
    "/opt/bitnami/redis/mounted-etc/overrides.conf", "/opt/bitnami/valkey/mounted-etc/valkey.conf",
    "/opt/bitnami/valkey/mounted-etc/overrides.conf"};

/* Returns ALLOW_EMPTY_PASSWORD, or UNSET. As in Bitnami's images, an unknown word means no. */
static bool
allows_empty_password(bool unset)
{
	const char *text = getenv("ALLOW_EMPTY_PASSWORD");
	bool allows = false;

	if (text == NULL || text[0] == '\0')
		return unset;
	return config_parse_bool(text, &allows) && allows;
}

/* ---------------------------------------------------------------- applying them */

/* Makes the variable V the value of the directive D. */
static bool
set_directive(struct reading *r, enum directive d, const struct image_variable *v, char *error)
{
	char *text = image_variable_read(v, error);

	if (text == NULL)
		return false;
	reading_value_fini(&r->values[d]);
	r->values[d].text = text;
	r->values[d].origin = strdup(v->name);
	if (r->values[d].origin == NULL)
		return fail(error, "out of memory");
	if (text[0] == '\0' && v->is_file && !allows_empty_password(false))
		return fail(error, "%s: the file %.300s is empty", v->name, v->value);
	return true;
}

/* memcached's clients send a name, which is root by default. */
static bool
add_named_user(struct reading *r, const struct image_variable *v, const char *password, char *error)
{
	char on[] = "on", keys[] = "allkeys", channels[] = "allchannels", commands[] = "+@all";
	char root[] = "root", hash[1 + PASSWORD_SHA256_LEN + 1] = "#", problem[ACL_PROBLEM_MAX];
	char *name = image_variable_read(v, error);
	char *words[] = {root, on, hash, keys, channels, commands};
	bool good = true;

	if (name == NULL)
		return false;
	if (name[0] != '\0')
		words[0] = name;
	password_sha256(slice_of_string(password), hash + 1);
	if (strcmp(name, USER_DEFAULT) != 0 &&
	    !acl_add(&r->acl, words, sizeof(words) / sizeof(words[0]), problem))
		good = fail(error, "%s: %s", v->name, problem);
	free(name);
	return good;
}

static bool
apply_password(
    struct reading *r, const struct image *image, const struct image_variable *v, char *error)
{
	const struct image_variable user = image_variable_find(image->user);
	const char *password;

	if (!set_directive(r, DIRECTIVE_REQUIREPASS, v, error))
		return false;
	password = r->values[DIRECTIVE_REQUIREPASS].text;
	if (password[0] == '\0')
		return true;
	(void)fprintf(r->notes, "clients must log in with the password of %s\n", v->name);
	reading_check_password(r, v->name, password);
	acl_replace_nopass(&r->acl, password);
	r->sources->replaces_nopass = true;
	return image->user == NULL || add_named_user(r, &user, password, error);
}

static bool
apply_image(struct reading *r, const struct image *image, char *error)
{
	const struct image_variable password = image_variable_find(image->password);
	const struct image_variable acl_file = image_variable_find(image->acl_file);

	if (acl_file.value[0] != '\0' &&
	    !(set_directive(r, DIRECTIVE_ACLFILE, &acl_file, error) &&
		reading_collect_acl_file(r, error)))
		return false;
	return password.value[0] == '\0' || apply_password(r, image, &password, error);
}

/* ---------------------------------------------------------------- choosing among them */

static bool
has_password(const struct reading *r, const struct settings *above)
{
	const char *password = r->values[DIRECTIVE_REQUIREPASS].text;

	return settings_asks_password(above) || (password != NULL && password[0] != '\0');
}

static bool
has_login(const struct reading *r, const struct settings *above)
{
	return has_password(r, above) || acl_has_login(&r->acl);
}

static bool
is_replaced(const struct reading *r, const struct settings *above, bool is_redis)
{
	const char *program = getenv(IMAGE_PROGRAM_VARIABLE);

	if (reading_replaces_redis(r) || settings_replace_redis(above))
		return is_redis;
	return !is_redis || program == NULL || strcmp(program, "memcached") != 0;
}

static void
note_unused(const struct reading *r, const struct settings *above, const char *name)
{
	const struct image_variable v = image_variable_find(name);
	const bool is_open = !has_password(r, above) && acl_admits_anybody(&r->acl);

	if (v.value[0] == '\0')
		return;
	(void)fprintf(r->notes, "%s%s is not used, because %s%s\n", is_open ? NOTE_WARNING : "",
	    v.name,
	    has_login(r, above) ? "another login is configured"
				: "it is for another kind of server",
	    is_open ? "; clients need no password" : "");
}

/* For a server without a login: refuses the requests for one that it cannot honour. */
static bool
check_other_requests(const struct reading *r, const struct settings *above, char *error)
{
	struct login_request request;

	for (size_t i = 0; i < sizeof(argument_variables) / sizeof(argument_variables[0]); i++) {
		const char *name = argument_variables[i], *text = getenv(name);
		const bool is_redis = strstr(name, "MEMCACHED") == NULL;

		if (text != NULL && is_replaced(r, above, is_redis) && login_request_in_line(text))
			return fail(error,
			    "%s asks for a login, but is not read; move its arguments to the container's command",
			    name);
	}
	for (size_t i = 0; i < sizeof(mounted_files) / sizeof(mounted_files[0]); i++)
		if (access(mounted_files[i], F_OK) == 0 &&
		    !login_request_rule_out(&request, mounted_files[i]))
			return fail(error, "%.300s; to use the file, run redis-server %s",
			    request.reason, mounted_files[i]);
	if (is_replaced(r, above, true) && !allows_empty_password(true))
		return fail(error,
		    "ALLOW_EMPTY_PASSWORD forbids a start without a password; set REDIS_PASSWORD, or ALLOW_EMPTY_PASSWORD=yes");
	return true;
}

bool
reading_add_image_login(struct reading *r, const struct settings *above, char *error)
{
	const bool is_valkey = strstr(program_invocation_short_name, "valkey") != NULL;
	const struct image *const images[] = {&image_of_memcached,
	    is_valkey ? &image_of_valkey : &image_of_redis,
	    is_valkey ? &image_of_redis : &image_of_valkey};
	bool is_applied[sizeof(images) / sizeof(images[0])];

	if (!image_is_running())
		return true;
	for (size_t i = 0; i < sizeof(images) / sizeof(images[0]); i++) {
		is_applied[i] = !has_login(r, above) && is_replaced(r, above, images[i]->is_redis);
		if (is_applied[i] && !apply_image(r, images[i], error))
			return false;
	}
	for (size_t i = 0; i < sizeof(images) / sizeof(images[0]); i++) {
		if (is_applied[i])
			continue;
		note_unused(r, above, images[i]->password);
		note_unused(r, above, images[i]->acl_file);
	}
	return has_login(r, above) || check_other_requests(r, above, error);
}
