/* server/http/history/recorder.h: surveys the nodes for the history, whether or not anyone reads it.
 *
 * A cluster node asks `stats cluster` once per point, and earlier if its topology or its health has
 * changed. A standalone server reads its own statistics. So does a sidecar, because there may be
 * thousands of them. Only the HTTP thread calls these functions while it runs.
 */
#ifndef SERVER_HTTP_HISTORY_RECORDER_H
#define SERVER_HTTP_HISTORY_RECORDER_H

#include <stdio.h>

struct event_base;
struct recorder;
struct server;

/* Records as soon as BASE runs. NULL if memory or descriptors are out. */
struct recorder *recorder_new(struct event_base *base, struct server *server);

/* *RECORDER may be NULL. */
void recorder_free(struct recorder **recorder);

/* Writes the body of /v1/history; a function for shared_text_new. Begins a survey if one is due. */
void recorder_write(void *recorder, FILE *out);

/* The same for a reader who may list keys. */
void recorder_write_with_prefixes(void *recorder, FILE *out);

#endif
