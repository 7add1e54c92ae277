/* server/journal/mixture.h: notices a data directory that mixes two times, and separates them.
 *
 * An archive that is unpacked over a directory replaces the files of the same name, and leaves the
 * others. The directory then has the *restored* state, and the rest of the *current* one. mixture.c
 * finds both, and separate.c moves one of them to a subdirectory that only an operator deletes.
 * README.md lists the evidence. One thread calls these, and the directories are real. */
#ifndef SERVER_JOURNAL_MIXTURE_H
#define SERVER_JOURNAL_MIXTURE_H

#include "server/journal/aside.h"
#include "server/journal/inventory.h"
#include "server/journal/journal.h"
#include "server/journal/manifest.h"

/* The operator creates one of these files to say which state is meant. */
#define MIXTURE_USE_RESTORED "use-restored"
#define MIXTURE_USE_CURRENT  "use-current"
#define MIXTURE_USE_EMPTY    "use-empty"

enum mixture_verdict {
	MIXTURE_NONE,
	MIXTURE_RESTORED,
	MIXTURE_UNCLEAR,    /* a restore, a copy that took long, or damage */
	MIXTURE_SEPARATING, /* a crash has interrupted the separation, which RESTORED describes */
};

struct mixture_state {
	struct manifest keeps; /* its files, from FIRST to LAST */
	uint32_t wall;         /* Unix time of its end */
};

struct mixture {
	struct inventory inventory;
	enum mixture_verdict verdict;
	uint32_t first_needed; /* with MIXTURE_NONE: earlier segments are stale copies */

	/* With the other verdicts. */
	char reason[160];
	bool may_be_damage;
	struct mixture_state restored, current;
};

/* Judges the directory of DISK, and changes no file. A cluster agrees on its side files, so they are
 * no evidence if CLUSTERED. Returns 0, ENOMEM, or the errno of the manifest. With an unusable
 * segment, the verdict is MIXTURE_NONE, and plan_make refuses. Call mixture_fini in any case. */
int mixture_init(struct mixture *m, struct journal_disk *disk, bool clustered);
void mixture_fini(struct mixture *m);

/* For journal_open: leaves one state in the locked directory, or fails with a message in ERROR. */
bool mixture_separate(struct journal *j, uint32_t *first_needed, char error[JOURNAL_ERROR_MAX]);

/* A load of Redis' data marks its directory with this file, which readers take for a segment of an
 * unknown format. journal_open ignores it, so its caller has to look. */
#define MIXTURE_FENCE_NUMBER 999999999u
#define MIXTURE_FENCE_NAME   "journal-0999999999.log"

/* These serve a file that replaces the log. DIRECTORY is a descriptor, whose lock the caller holds.
 * An int result is 0 or an errno. */

/* Chooses the NAME of a new subdirectory. */
void mixture_name_aside(int directory, char name[JOURNAL_RESTORE_SIZE]);

/* Moves the log, its history and the functions there. The next log begins above *HIGHEST. */
int mixture_set_aside(int directory, const char *name, uint32_t *highest);

/* Moves back the files that have arrived there. */
int mixture_put_back(int directory, const char *name);

/* Deletes the files that mixture_set_aside would move. EEXIST, and nothing is deleted, if there is a
 * segment up to HIGHEST, which an operator has put back. */
int mixture_delete_log(int directory, uint32_t highest);

/* The next two take the lock for a moment, and find nothing in a directory that a server is using. */

/* Whether the next start sets the files of this KIND aside, so that they must not be read before. */
bool mixture_drops(const char *directory, bool clustered, enum side_file kind);

/* False, with a message in ERROR, if DIRECTORY mixes two times. It is for programs that only read. */
bool mixture_is_absent(const char *directory, char error[JOURNAL_ERROR_MAX]);

#endif
