/* server/resp/script/cache.h: the scripts that a node knows, by their SHA-1. Any worker.
 *
 * If the cache is full, the least recently used script goes, and those of SCRIPT LOAD go last.
 */
#ifndef SERVER_RESP_SCRIPT_CACHE_H
#define SERVER_RESP_SCRIPT_CACHE_H

#include <stdint.h>
#include <sys/queue.h>

#include "base/buffer.h"
#include "base/lock.h"
#include "server/resp/script/source.h"

#define SCRIPTS_MAX       10000u
#define SCRIPTS_BYTES_MAX ((size_t)32 << 20)
#define SCRIPT_CHAINS     1024u
#define SCRIPT_MEMO_MAX   16u

/* Also a library, or a function of one (../function/libset.h). Those are not in the cache. */
struct script {
	uint32_t references; /* atomic */
	uint8_t reach;       /* atomic: enum txn_reach, by its text and its runs so far */
	bool compiles; /* atomic: some node has compiled it. Until then it counts as unknown */

	/* Under the cache's lock. */
	bool is_loaded;
	LIST_ENTRY(script) chain;
	TAILQ_ENTRY(script) age;

	/* Constant. */
	struct script *library; /* a reference; if set, this is a function, and TEXT is its name */
	bool allows_oom;
	struct shebang shebang;
	enum script_order order;
	char sha[SHA_LEN + 1];
	size_t len;
	char text[];
};

/* server->resp->scripts. */
struct scripts {
	struct lock lock;
	LIST_HEAD(script_chain, script) chains[SCRIPT_CHAINS];
	TAILQ_HEAD(script_list, script) ages[2]; /* by is_loaded; the oldest first */
	size_t count, bytes;                     /* atomic */
	size_t changes;                          /* atomic: scripts that were added or dropped */

	/* Atomic. */
	size_t memory;      /* of all interpreters */
	uint32_t busy[2];   /* scripts that run for long, by whether they have written */
	uint32_t busy_ms;   /* lua-time-limit: what "long" means. SCRIPT KILL spares the others */
	uint32_t kills[2];  /* calls of SCRIPT KILL, by whether they had FORCE */
	bool has_logged[2]; /* a refusal, by whether scripts were enabled */
};

/* The scripts and functions that a worker has looked up in one second, while the cache has not changed.
 * Only a look-up refreshes a script's age. All zero is an empty memo. */
struct script_memo {
	size_t changes;       /* scripts.changes before the first look-up */
	uint32_t second;      /* worker.now then */
	unsigned count, last; /* LAST is the index of the one that was used last */
	struct script *scripts[SCRIPT_MEMO_MAX]; /* references */
	uint32_t runs[SCRIPT_MEMO_MAX]; /* further references, which the scripts do not count yet */
};

void script_memo_clear(struct script_memo *memo);

/* script_release, also for a reference that was counted in RUNS. */
void script_memo_release(struct script_memo *memo, struct script **script);

/* NULL if memory is out. */
struct scripts *scripts_new(void);
void scripts_free(struct scripts **scripts);

/* Appends the counted texts of the scripts from SCRIPT LOAD that are shorter than LONGEST to TO, the most
 * recently used first, until they have BYTES. */
void scripts_list_loaded(struct scripts *all, size_t longest, size_t bytes, struct buffer *to);

/* Returns a reference to the script that compiles and has SHA, in either case, or NULL. */
struct script *scripts_find(struct scripts *all, struct slice sha);

/* Returns a reference to the script with TEXT, which is added if necessary. NULL, with ERROR, if it is
 * too long, its shebang is invalid, or memory is out. */
struct script *scripts_add(
    struct scripts *all, struct slice text, bool is_loaded, char error[SOURCE_ERROR_MAX]);

void scripts_flush(struct scripts *all);

/* Raises all->changes, because the functions have changed. */
void scripts_note_change(struct scripts *all);

/* Takes NULL too. */
void script_release(struct script **script);

/* What errors call S. */
static inline const char *
script_name(const struct script *s)
{
	return s->library != NULL ? s->text : s->sha;
}

/* The text without its shebang. */
static inline struct slice
script_body(const struct script *s)
{
	return slice_of(s->text + s->shebang.len, s->len - s->shebang.len);
}

#endif
