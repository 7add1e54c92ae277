/* auth/sasl_config.h: memcached.conf, the file with libsasl2's "option: value" lines.
 *
 * libsasl2 can read it too, but ignores a file that it may not open, and reports no line of an
 * error. A zeroed configuration has no file. Any thread may use one that has been read.
 */
#ifndef AUTH_SASL_CONFIG_H
#define AUTH_SASL_CONFIG_H

#include <limits.h>
#include <stdbool.h>

#include "base/buffer.h"

struct sasl_config {
	char path[PATH_MAX];   /* empty until a file is found */
	struct buffer options; /* names and values in turn, each with a terminator */
};

/* Reads the file that memcached would: by SASL_CONF_PATH, or else in /etc/sasl or /etc/sasl2. A
 * missing file is no error. On failure, logs why and returns false. */
bool sasl_config_find(struct sasl_config *config);

/* The same for PLACE, which is the file or its directory. Does nothing if CONFIG has a file. */
bool sasl_config_try(struct sasl_config *config, struct slice place);

void sasl_config_fini(struct sasl_config *config);

/* Returns the first value of the option NAME, or NULL. */
const char *sasl_config_get(const struct sasl_config *config, const char *name);

#endif
