/* ringctl/aof/impl.h: between the files of the AOF import. */
#ifndef RINGCTL_AOF_IMPL_H
#define RINGCTL_AOF_IMPL_H

#include <stdio.h>

#include "ringctl/aof/aof.h"
#include "ringctl/aof/manifest.h"
#include "ringctl/aof/reader.h"
#include "ringctl/import/at_start.h"
#include "ringctl/replay/expiries.h"
#include "ringctl/replay/replay.h"

/* Longer than any import, and short enough not to keep the keys of a killed one for ever. */
#define HOLD_MS (UINT64_C(7) * 24 * 3600 * 1000)

/* A file stays open from the survey on, so a server may append to it, or delete it. */
struct aof_file {
	int fd;
	json_t *name;         /* printable */
	uint64_t commands_at; /* above 0 if it begins with an RDB file */
	uint64_t end;         /* its size; after the survey, behind its last complete command */
};

/* For the read callbacks of the parsers. */
struct aof_cursor {
	int fd;
	uint64_t offset, end;
};

struct aof {
	const struct options *o;
	struct sink *sink;
	struct slice renamed; /* as in struct aof_reader */
	struct aof_file files[MANIFEST_FILES_MAX];
	unsigned count;
	uint64_t bytes; /* of all files */

	/* What the survey has found. */
	uint64_t commands, truncated;
	struct key_filter named;          /* the keys of the commands, in any database */
	bool names_all;                   /* a command may use keys that it does not name */
	bool databases[REPLAY_DATABASES]; /* which are written, each by its number at the start */
	uint32_t first_db, highest_db;
	bool has_db, has_several;
	uint16_t order[REPLAY_DATABASES]; /* as in struct replay_settings */

	struct replay *replay; /* NULL in a dry run, or if there are no commands */
};

/* ---------------------------------------------------------------- files.c */

/* Opens the files, or dies. */
void aof_open(struct aof *a, const char *path, const struct file_input *in);
void aof_close(struct aof *a);

ssize_t aof_read(void *cursor, char *to, size_t most);

/* Returns an unlinked file in $TMPDIR, or dies. */
FILE *aof_temporary_file(void);

/* ---------------------------------------------------------------- survey.c */

/* Reads all files, and writes nothing. Returns false if one is damaged, which the sink was told. */
bool aof_survey(struct aof *a);

/* Whether the deadlines of KEY are held back, because a command may depend on it. */
bool aof_is_held(const struct aof *a, struct slice key);

/* ---------------------------------------------------------------- load.c */

/* Applies all files. Failures are reported to the sink. */
void aof_load(struct aof *a);

/* ---------------------------------------------------------------- release.c */

/* Dies unless the target lets the user list keys. */
void aof_check_release(const struct aof *a);

/* Gives the keys of the import their real deadlines, applies --max-ttl, and calls aof_drop_doubts.
 * Returns how many keys the databases of the import have then. */
uint64_t aof_release(struct aof *a);

/* ---------------------------------------------------------------- aof.c */

/* Queues a command of the import's own in the source's database DB. It changes the selected one. */
void aof_send(struct aof *a, uint32_t db, const struct slice *argv, uint32_t argc);

/* Reports the doubtful keys, and deletes them. */
void aof_drop_doubts(struct aof *a);

#endif
