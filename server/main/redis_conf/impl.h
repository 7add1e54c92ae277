/* server/main/redis_conf/impl.h: what read.c has collected, for translate.c. */
#ifndef SERVER_MAIN_REDIS_CONF_IMPL_H
#define SERVER_MAIN_REDIS_CONF_IMPL_H

#include "auth/acl.h"
#include "base/config_file.h"
#include "server/main/redis_conf/redis_conf.h"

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
};

struct reading {
	const char *path;
	char *directory; /* where relative paths start, with a final slash */
	struct value values[DIRECTIVE_COUNT];
	struct acl acl;
	struct buffer ignored; /* ", name" for each directive or family without effect */
};

/* Reads r->path. These return false with "FILE:LINE: reason" in ERROR. */
bool reading_collect(struct reading *r, char *error);
bool reading_collect_acl_file(struct reading *r, const char *path, char *error);

void reading_fini(struct reading *r);

/* Returns the name of D in the file. */
const char *directive_name(enum directive d);

#endif
