/* auth/sasl_database.h: keeps the database of saslpasswd2 readable after root has been dropped.
 *
 * libsasl2 opens the file by its name for each lookup, and usually only root and the group sasl may
 * do so. The file therefore stays open from the start. If its name cannot be opened, libsasl2 gets a
 * copy in memory. saslpasswd2 writes in place, so each copy has the current users.
 *
 * The caller serializes calls.
 */
#ifndef AUTH_SASL_DATABASE_H
#define AUTH_SASL_DATABASE_H

#include <limits.h>
#include <stdbool.h>

struct sasl_database {
	char path[PATH_MAX];
	char copy_path[32]; /* empty: libsasl2 opens PATH */
	int file, copy;     /* -1: none */
};

/* Whether the file at PATH can be read, and is binary like a database. */
bool sasl_database_is_at(const char *path);

/* A missing file gets only a warning, because saslpasswd2 may create it later. On failure, logs why
 * and returns false. DB needs sasl_database_fini in either case. */
bool sasl_database_init(struct sasl_database *db, const char *path);
void sasl_database_fini(struct sasl_database *db);

/* Call it before each login. Until the next call, libsasl2 can open sasl_database_path. */
void sasl_database_refresh(struct sasl_database *db);
const char *sasl_database_path(const struct sasl_database *db);

#endif
