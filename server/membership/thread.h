/* server/membership/thread.h: the cluster's thread, as other threads see it.
 *
 * One thread of the process, with an event loop of its own, listens on the peer port, connects to the other nodes on
 * behalf of the workers, and shakes hands on both sides. A connection that has passed goes to a worker (link_adopt).
 * The thread also publishes topologies (publish.h), and tells the workers every 20 ms that time has passed. Others
 * ask it for something through a queue under a lock.
 */
#ifndef SERVER_MEMBERSHIP_THREAD_H
#define SERVER_MEMBERSHIP_THREAD_H

#include <stdbool.h>
#include <stdint.h>

#include "base/slice.h"

struct cluster;
struct membership_thread;
struct secrets;

/* ---------------------------------------------------------------- the owner of the process */

/* Opens the peer port of CL, and makes all but the thread itself; requests are kept until that runs. NULL with a
 * sentence in ERROR (SETTINGS_ERROR_MAX bytes). */
struct membership_thread *membership_thread_new(struct cluster *cl, char *error);

/* Starts the thread; there are workers by now. False where the system has no thread. */
bool membership_thread_start(struct membership_thread *t);

/* Waits until this node has shaken hands with all others of its topology, MILLISECONDS at most. False where it has
 * not. */
bool membership_thread_wait(struct membership_thread *t, unsigned milliseconds);

/* Ends the thread and waits for that; nothing comes of later requests. Harmless where it does not run. */
void membership_thread_stop(struct membership_thread *t);

/* Closes the peer port and frees T, which does not run, when no thread can ask it for anything any more. */
void membership_thread_free(struct membership_thread **thread);

/* ---------------------------------------------------------------- any thread */

/* Asks for a connection of WORKER, which has had LINKS ones so far, to the node. It comes by link_adopt. Lost where memory
 * is out. */
void membership_thread_dial(
    struct membership_thread *t, uint32_t worker, uint64_t node_id, uint32_t links);

/* Offers a topology that the node FROM has sent, or an operator, who is 0, as topology_encode wrote it; it is published soon
 * if it is newer. Copies BYTES. Lost where memory is out. */
void membership_thread_offer(struct membership_thread *t, uint64_t from, struct slice bytes);

/* Asks for a job, by the BODY of a frame JOB. The rest is the same. */
void membership_thread_ask_for_job(struct membership_thread *t, struct slice body);

/* For the log: the operator at the address CLIENT is about to offer the topology BYTES, or to ask
 * for a job if BYTES is empty. */
void membership_thread_note_request(
    struct membership_thread *t, const char *client, struct slice bytes);

/* Has T's cluster take FRESH, which is T's from then on, for its secrets: see secret.h. */
void membership_thread_renew_secret(struct membership_thread *t, struct secrets *fresh);

/* For asserts: whether T itself calls, or does not run, so that its owner may do its work. */
bool membership_thread_is_own(const struct membership_thread *t);

#endif
