/* auth/acl_file.h: reads and writes the files in which Redis keeps its users: an aclfile, and the
 * lines "user" and "requirepass" of a redis.conf.
 *
 * All functions block, and return false with the reason in ERROR, which has CONFIG_ERROR_MAX bytes
 * and never a password. Any thread. */
#ifndef AUTH_ACL_FILE_H
#define AUTH_ACL_FILE_H

#include "auth/acl.h"
#include "base/config_file.h"

/* Where the users of a Redis configuration come from. The strings are from malloc, or NULL. */
struct acl_sources {
	char *conf_file, *acl_file;
	char *password;        /* of requirepass; never empty */
	bool has_all_channels; /* as in struct acl */
	bool defines_default;  /* a line defines that user, so PASSWORD does not */
	bool replaces_nopass;  /* PASSWORD is for acl_replace_nopass() too */
	bool has_outer_users;  /* an included file or an argument has a "user" line */
};

/* Wipes the password, and leaves SOURCES zeroed. */
void acl_sources_fini(struct acl_sources *sources);

/* Adds the users of the aclfile PATH to ACL. */
bool acl_file_read(struct acl *acl, const char *path, char *error);

/* Replaces the aclfile PATH by USERS, a text of users_write_text(). A crash leaves the old or the
 * new file. A symbolic link and the file's mode stay. */
bool acl_file_save(const char *path, struct slice users, char *error);

/* The same for the redis.conf PATH, whose other lines stay. Unless USERS is empty, it replaces the
 * "user" lines. Unless PASSWORD is NULL, it replaces "requirepass". */
bool acl_file_rewrite_conf(const char *path, struct slice users, const char *password, char *error);

#endif
