/* slab/crew.h: the threads that load a store at startup, from a memory file or from a journal.
 *
 * The *leader* is the thread that has made the crew. It works too, and between two calls of
 * crew_run it has the store to itself. The helpers have joined the store. */
#ifndef SLAB_CREW_H
#define SLAB_CREW_H

#include <stdbool.h>
#include <stddef.h>

#define CREW_MAX 16u

struct crew;
struct store;

/* Starts up to store_options.load_threads - 1 helpers. NULL is a valid crew, in which the leader
 * works alone. That is also the result if the system has no memory or threads. */
struct crew *crew_new(struct store *st);
void crew_free(struct crew **c);

/* With the leader. */
unsigned crew_size(const struct crew *c);

/* MEMBER identifies the calling thread, and is below crew_size. */
typedef void crew_task(void *context, size_t number, unsigned member);

/* Calls TASK once with each number below COUNT, and returns when all calls have returned. */
void crew_run(struct crew *c, size_t count, crew_task *task, void *context);

/* Whether the calling thread is in a task, and other tasks may be running. */
bool crew_is_sharing(void);

/* Waits until each other task has returned or waits here too. Those tasks then stand still until
 * the caller's task returns or calls crew_share. The caller holds no lock, and this is a quiescent
 * point. It does nothing unless crew_is_sharing. */
void crew_exclude(void);
void crew_share(void);

/* Prepares the store for the next writes: it prefaults pages, and splits busy classes. Several tasks
 * divide that work. */
void crew_prepare(struct store *st);

/* Returns what the members have stashed, so that the classes count their free chunks exactly. */
void crew_settle(struct crew *c);

#endif
