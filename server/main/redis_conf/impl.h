/* server/main/redis_conf/impl.h: what read.c has collected, for translate.c. */
#ifndef SERVER_MAIN_REDIS_CONF_IMPL_H
#define SERVER_MAIN_REDIS_CONF_IMPL_H

#include "auth/acl.h"
#include "base/config_file.h"
#include "server/main/redis_conf/redis_conf.h"

#define REDIS_ARGUMENTS_PLACE "command line"

/* As the number of protected-mode: the profile decides. */
#define VALUE_OF_PROFILE (-1)

enum directive {
#define DIRECTIVE(symbol, ...) DIRECTIVE_##symbol,
#include "server/main/redis_conf/tbl/directives.h"
	DIRECTIVE_COUNT
};

/* The last line with a directive. Its value has been checked. */
struct value {
	char *text;     /* NULL: the file has no such line */
	char *origin;   /* "FILE:LINE" */
	int64_t number; /* of a number or size; the index of a choice. Otherwise Redis' default */
	bool is_argument;
};

struct reading {
	const char *path; /* of the file, or REDIS_ARGUMENTS_PLACE */
	const struct redis_arguments *arguments;
	struct redis_tuning *tuning;
	FILE *notes;
	bool has_file;
	char *directory; /* where relative paths start, with a final slash */
	struct value values[DIRECTIVE_COUNT];
	struct acl acl;
	struct acl_sources *sources;
	struct buffer ignored; /* ", name" for each directive or family without effect */
};

/* Reads the file, standard input and the arguments.
 * These return false with "FILE:LINE: reason" in ERROR. */
bool reading_collect(struct reading *r, char *error);
bool reading_collect_acl_file(struct reading *r, char *error); /* that of "aclfile", if any */

/* image_login.c: in the container image, unless R or ABOVE has a login, adds that of Bitnami's
 * variables. Call it after reading_collect_acl_file(). */
bool reading_add_image_login(struct reading *r, const struct settings *above, char *error);

/* Warns if PASSWORD, which comes from ORIGIN, ends in a space. */
void reading_check_password(const struct reading *r, const char *origin, const char *password);

void reading_value_fini(struct value *v);
void reading_fini(struct reading *r);

/* Whether Redis' defaults apply. Directives among the options of ringcached change only what they
 * specify. */
static inline bool
reading_replaces_redis(const struct reading *r)
{
	return r->has_file || r->arguments->is_redis_server;
}

/* defaults.c: call these before and after the translation. False if memory is out. */
void reading_choose_defaults(struct reading *r, FILE *notes);
bool reading_imply_options(
    const struct reading *r, const struct settings *above, struct redis_conf *conf);

/* Returns the name of D in the file. */
const char *directive_name(enum directive d);

/* Whether NAME, in lower case, is a directive of Redis; and whether its value can have a password. */
bool directive_is_known(const char *name);
bool directive_is_secret(const char *name);

#endif
