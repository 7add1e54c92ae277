/* server/main/redis_data/replaced.h: decides whether a later start loads dump.rdb. README.md has the
 * rules. The main thread only. */
#ifndef SERVER_MAIN_REDIS_DATA_REPLACED_H
#define SERVER_MAIN_REDIS_DATA_REPLACED_H

#include "server/journal/dump_record.h"

/* The operator creates this file beside the journal to have the dump loaded in any case. */
#define REPLACED_USE_RDB "use-rdb"

struct replaced_case {
	struct dump_finding found;
	const char *path;      /* of the dump */
	const char *directory; /* the server's own */
	bool has_journal;
	bool has_flash;
	bool has_aof;         /* Redis would load that in place of the dump */
	const char *obstacle; /* NULL, or why the file is never loaded, as a clause */
};

enum replaced_verdict {
	REPLACED_NOTHING, /* the file is as the last run has left it */
	REPLACED_WARNED,  /* it is not loaded, and the log says why */
	REPLACED_REFUSED, /* the server must not start without it */
	REPLACED_AGAIN,   /* a server without a journal loads the dump that it has saved */
	REPLACED_CHOSEN,  /* the operator has put it there to be loaded */
};

/* Logs the verdict. */
enum replaced_verdict replaced_judge(const struct replaced_case *c);

/* Deletes REPLACED_USE_RDB, which counts until a start succeeds. False after logging an error. */
bool replaced_forget_choice(const char *directory);

#endif
