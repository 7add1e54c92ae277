/* server/membership/status/strict.h: strict readiness (profile_is_strict), for an orchestrator that
 * starts all nodes at once, and replaces the next node as soon as this one is ready.
 *
 * A new process is *held back*: it is not ready until all of this is true at one time.
 *
 *	it is a member, and reaches all primaries; after a while, a majority of the nodes is enough
 *	it has all of its items, and has its keys back, or only waits for --failback-delay
 *	it has no unsafe setting (unsafe.h)
 *
 * From then on only diagnosis.h decides, so a peer that fails later makes no node unready.
 *
 * A load balancer without a ready node fails all requests. So if a majority can serve and none of
 * its nodes is healthy, they are ready as a *last resort*, and still report their faults.
 *
 * Without strict readiness, the functions do nothing.
 */
#ifndef SERVER_MEMBERSHIP_STATUS_STRICT_H
#define SERVER_MEMBERSHIP_STATUS_STRICT_H

#include <stdbool.h>
#include <stddef.h>

struct health_report;
struct membership_thread;
struct worker;

/* Before the workers start, and after they have ended. False if memory is out. */
bool strict_init(struct membership_thread *t);
void strict_fini(struct membership_thread *t);

/* ---------------------------------------------------------------- the cluster thread */

/* Replaces the diagnosis R while the node is held back, and decides on the last resort. */
void strict_review(struct membership_thread *t, struct health_report *r);

bool strict_holds_back(const struct membership_thread *t);

/* Whether the node would refuse writes as a primary, because it has less memory than its peers. */
bool strict_refuses_keys(const struct membership_thread *t);

/* ---------------------------------------------------------------- workers */

void strict_worker_tick(struct worker *w);
void strict_worker_fini(struct worker *w);

/* Writes lines of `stats cluster`, and returns their length. */
size_t strict_write_figures(const struct worker *w, char *text, size_t size);

#endif
