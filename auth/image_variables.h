/* auth/image_variables.h: the variables by which Bitnami's images get a password. Clients use the
 * same names, so they count only in the container image. Any thread, while none changes the
 * environment. */
#ifndef AUTH_IMAGE_VARIABLES_H
#define AUTH_IMAGE_VARIABLES_H

#include <stdbool.h>

/* The container image sets this variable to its directory for data. */
#define IMAGE_DATA_VARIABLE "RINGCACHE_IMAGE_DATA"

/* Its entry point sets this variable to "memcached" for the commands of memcached. */
#define IMAGE_PROGRAM_VARIABLE "RINGCACHE_IMAGE_PROGRAM"

#define IMAGE_ERROR_MAX 512

/* The names of the variables of one image. NULL: it has no such variable. */
struct image {
	const char *password, *acl_file, *user;
	bool is_redis;
};

extern const struct image image_of_memcached, image_of_redis, image_of_valkey;

struct image_variable {
	char name[32];     /* with "_FILE" if that form is set, which overrides the other */
	const char *value; /* "" if neither form is set */
	bool is_file;
};

bool image_is_running(void);

/* NAME may be NULL. */
struct image_variable image_variable_find(const char *name);

/* Returns the value, or the content of the file, without final line ends and from malloc. On
 * failure, returns NULL with the reason in ERROR. */
char *image_variable_read(const struct image_variable *v, char error[IMAGE_ERROR_MAX]);

#endif
