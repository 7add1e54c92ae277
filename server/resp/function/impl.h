/* server/resp/function/impl.h: between the files of this directory. */
#ifndef SERVER_RESP_FUNCTION_IMPL_H
#define SERVER_RESP_FUNCTION_IMPL_H

#include <pthread.h>
#include <semaphore.h>

#include "server/core/worker.h"
#include "server/resp/function/function.h"
#include "server/resp/function/libset.h"

/* The first byte of a question of function_topic. These numbers are sent between nodes. */
enum function_question {
	FUNCTIONS_ASK,
	FUNCTIONS_PART,
	FUNCTIONS_WANT,
	FUNCTIONS_STATS,
	FUNCTIONS_KILL
};

/* Whether a node's file has its libset. These are sent too. */
enum function_file_state { FUNCTIONS_SAVED, FUNCTIONS_SAVING, FUNCTIONS_UNSAVED };

/* A change can replace all libraries by others. */
#define FUNCTION_NEWS_MAX (2 * LIBRARIES_MAX)

/* See news.c. */
struct library_news {
	uint64_t name;  /* a hash */
	uint64_t until; /* as monotonic_ms */
};

struct functions {
	struct lock lock;
	struct libset *libset GUARDED_BY(lock); /* never NULL */
	LIST_HEAD(, busy_function) busy GUARDED_BY(lock);

	/* The beginning of a later record, whose other parts are on their way. */
	struct buffer arriving GUARDED_BY(lock);
	struct libset_version arriving_version GUARDED_BY(lock);

	struct library_news news[FUNCTION_NEWS_MAX] GUARDED_BY(lock); /* a ring */
	unsigned next_news GUARDED_BY(lock);

	/* file.c. */
	enum function_file_state file_state GUARDED_BY(lock);
	bool has_thread GUARDED_BY(lock);
	bool is_stopping GUARDED_BY(lock);
	char *path; /* NULL: there is no file */
	bool is_standalone;
	pthread_t thread;
	sem_t wake;

	uint64_t current_epoch; /* atomic: 1 + the last epoch in which all primaries were asked */
	uint64_t wanted_epoch;  /* worker 0: the last epoch in which it has sent FUNCTIONS_WANT */
};

static inline struct functions *
functions_of(const struct worker *w)
{
	return w->server->resp->functions;
}

/* ---------------------------------------------------------------- node.c */

/* Returns a reference to the node's libset. */
struct libset *functions_libset(struct functions *f);

struct libset_version functions_version(struct functions *f);

/* Makes R the node's libset, unless that is as late. The caller keeps its reference. */
void functions_install(const struct worker *w, struct libset *r);

/* Whether this node is a primary with a lease, so that no change is confirmed without it. */
bool functions_node_serves(const struct worker *w);

/* ---------------------------------------------------------------- news.c */

/* Notes which libraries differ between f->libset and NEXT. */
void functions_note_news(struct functions *f, const struct libset *next) REQUIRES(f->lock);

/* Whether the library NAME has lately been changed through another node. */
bool functions_have_news(struct functions *f, struct slice name);

/* A client has made the change of the counted NAMES here, or of all libraries. */
void functions_drop_news(struct functions *f, struct slice names);
void functions_drop_all_news(struct functions *f);

/* ---------------------------------------------------------------- file.c */

/* Has the libset saved soon. */
void functions_save(struct functions *f) REQUIRES(f->lock);

/* Ends the thread, after its last write. */
void functions_stop_saving(struct functions *f);

/* ---------------------------------------------------------------- running.c */

void functions_answer_stats(struct functions *f, struct buffer *answer);
void functions_answer_kill(struct functions *f, bool is_forced, struct buffer *answer);

#endif
