/* server/membership/membership.h: this process as a member of a cluster: which node it is, which nodes there are, and
 * the thread that keeps it connected to them. README.md beside this file is the map.
 *
 * Without --peers there is no struct cluster: server->cluster and worker->cluster are NULL, and nothing of this room
 * runs.
 */
#ifndef SERVER_MEMBERSHIP_MEMBERSHIP_H
#define SERVER_MEMBERSHIP_MEMBERSHIP_H

#include <stdbool.h>
#include <stdint.h>

#include "base/slice.h"

#include "server/link/cluster.h"

struct listen;
struct server;
struct settings;
struct store;
struct worker;

/* ---------------------------------------------------------------- the owner of the process, in this order */

/* Makes the cluster that SETTINGS describe: its secret, its first topology, and which node this is (by the
 * ports of LISTEN, NULL without sockets, where --node does not say). TLS, which outlives it, is for --peer-tls. NULL with a sentence in ERROR
 * (SETTINGS_ERROR_MAX bytes); errno is ETIMEDOUT then where no node of --join has answered, and may do so later. */
struct cluster *membership_new(
    const struct settings *settings, const struct listen *listen, struct tls *tls, char *error);

/* For --check-config: checks the cluster options and reads their files, without using the network.
 * False with a sentence in ERROR. */
bool membership_check(const struct settings *settings, char *error);

/* Starts the keeper of this node, where SETTINGS want one, before the process has other threads or
 * much memory. HAS_LOG: --data-dir holds a log. TO_SYSLOG: the server logs there. False with a
 * sentence in ERROR; errno is EINVAL then where SETTINGS are wrong. */
bool membership_keep(struct cluster *cluster, const struct settings *settings, bool has_log,
    bool to_syslog, char *error);

/* Whether the server has asked for its own shutdown because the keeper exited or hung. */
bool membership_keeper_failed(const struct cluster *cluster);

/* Makes CLUSTER a part of SERVER, which has a store and no workers yet, and opens the peer port. False with a
 * sentence in ERROR. */
bool membership_attach(struct cluster *cluster, struct server *server, char *error);

/* Starts the cluster's thread, when SERVER has its workers. False where the system has no thread. */
bool membership_start(struct cluster *cluster);

/* Waits until this node has shaken hands with all others: it knows then which versions the cluster has given. False where
 * it has not after MILLISECONDS, in which counts what membership_attach has waited. */
bool membership_wait(struct cluster *cluster, unsigned milliseconds);

/* For a node that has not met all others, before it serves clients: raises its versions by the wall clock, which says
 * SECONDS, so that they are above all that it has given itself in this epoch before it was restarted. */
void membership_begin_alone(struct cluster *cluster, uint64_t seconds);

/* Reads the file of --secret again, as the user that the process has become. Where it is not good, the log says why and the
 * secret stays. Only while the cluster's thread runs. */
void membership_reload(struct cluster *cluster);

/* Waits until this node has the items that others have of its keys, or those answer for them; MILLISECONDS at most. */
void membership_settle(struct cluster *cluster, unsigned milliseconds);

/* From now on the cluster's thread calls WHOLE: with true once, when this node has all that others which answer have of its keys; with
 * false every few seconds until then. */
typedef void membership_whole(struct server *server, bool whole);
void membership_tell(struct cluster *cluster, membership_whole *whole);

/* Has others own the keys of this node, which is about to end, while its workers run. Returns a descriptor that is readable when
 * that is so, or after MILLISECONDS; -1 where nobody can own them. HAS_TIME: the service manager extends its timeout
 * on request, so a long wait cannot cost the memory file. */
int membership_leave(struct cluster *cluster, unsigned milliseconds, bool has_time);

/* Whether the replicas get the last writes only if the workers stop gracefully. */
bool membership_needs_drain(const struct cluster *cluster);

/* Ends the cluster's thread, while the workers still run. Harmless where it was not started. */
void membership_stop(struct cluster *cluster);

/* Frees CLUSTER and leaves NULL, when SERVER has no workers any more and its store is not called. Harmless for NULL. */
void membership_free(struct cluster **cluster);

/* ---------------------------------------------------------------- for hooks.c, and for tests that play a cluster */

/* Gives SERVER, which has no workers in a cluster yet, the hooks and the connection handlers of a cluster. */
void membership_join(struct cluster *cl, struct server *server);

/* Makes and frees w->cluster, with the parts of all rooms. False where memory is out; membership_worker_fini frees
 * what was made. W has no connections when it is freed. */
bool membership_worker_init(struct worker *w);
void membership_worker_fini(struct worker *w);

/* Begins a turn of W, or goes on with it behind a quiescent point of the store: W takes a new topology here and
 * nowhere else. */
void membership_turn_begin(struct worker *w);

/* Shows the keeper, if there is one, that W is not hung. */
void membership_show_life(struct worker *w);

/* Ends a turn of W: sends what the turn has left for other nodes. Returns after how many microseconds the cluster needs
 * another turn, see struct cluster_hooks. */
uint32_t membership_turn_end(struct worker *w);

/* Returns the cluster's section for store_save of ST, valid until membership_free. Call it after
 * the workers have stopped. With a journal, it writes the last note there instead. */
struct slice membership_save(struct cluster *cl, const struct store *st);

#endif
