/* server/membership/requests.c: what other threads ask of the cluster's thread: a queue under a lock, and an eventfd
 * that wakes it. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>

#include "base/atomics.h"
#include "base/log.h"
#include "cluster/secrets.h"
#include "server/membership/impl.h"
#include "server/membership/peers/secret.h"

enum request_kind { REQUEST_DIAL, REQUEST_OFFER, REQUEST_JOB, REQUEST_SECRET, REQUEST_NOTE };

struct request {
	enum request_kind kind;
	STAILQ_ENTRY(request) entry;

	/* DIAL, and OFFER, where it is the sender. */
	uint64_t node_id;

	/* DIAL. */
	uint32_t worker, links;

	/* SECRET: what has been read again, which the request holds. */
	struct secrets *secrets;

	/* NOTE. */
	char client[EVENT_CLIENT_MAX];

	/* OFFER, NOTE: a topology as bytes. JOB: the body of its frame. */
	size_t len;
	char bytes[];
};

void
requests_init(struct membership_thread *t)
{
	lock_init(&t->lock, LOCK_CLUSTER);
	STAILQ_INIT(&t->requests);
}

void
requests_fini(struct membership_thread *t)
{
	struct request *r;

	ASSERT(!t->started && !lock_is_held(&t->lock));
	while ((r = STAILQ_FIRST(&t->requests)) != NULL) {
		STAILQ_REMOVE_HEAD(&t->requests, entry);
		secrets_release(&r->secrets);
		free(r);
	}
	lock_fini(&t->lock);
}

/* ---------------------------------------------------------------- any thread */

/* Gives R to the cluster's thread, which frees it. */
static void
request_send(struct membership_thread *t, struct request *r)
{
	lock_take(&t->lock);
	STAILQ_INSERT_TAIL(&t->requests, r, entry);
	lock_release(&t->lock);
	(void)eventfd_write(t->wake_fd, 1);
}

void
membership_thread_dial(
    struct membership_thread *t, uint32_t worker, uint64_t node_id, uint32_t links)
{
	struct request *r = calloc(1, sizeof(*r));

	if (r == NULL)
		return;
	r->kind = REQUEST_DIAL;
	r->worker = worker;
	r->links = links;
	r->node_id = node_id;
	request_send(t, r);
}

static void
send_bytes(struct membership_thread *t, enum request_kind kind, uint64_t from, const char *client,
    struct slice bytes)
{
	struct request *r = calloc(1, sizeof(*r) + bytes.len);

	if (r == NULL)
		return;
	r->kind = kind;
	r->node_id = from;
	(void)snprintf(r->client, sizeof(r->client), "%s", client);
	r->len = bytes.len;
	memcpy(r->bytes, bytes.ptr, bytes.len);
	request_send(t, r);
}

void
membership_thread_offer(struct membership_thread *t, uint64_t from, struct slice bytes)
{
	send_bytes(t, REQUEST_OFFER, from, "", bytes);
}

void
membership_thread_ask_for_job(struct membership_thread *t, struct slice body)
{
	send_bytes(t, REQUEST_JOB, 0, "", body);
}

void
membership_thread_note_request(struct membership_thread *t, const char *client, struct slice bytes)
{
	send_bytes(t, REQUEST_NOTE, 0, client, bytes);
}

void
membership_thread_renew_secret(struct membership_thread *t, struct secrets *fresh)
{
	struct request *r = calloc(1, sizeof(*r));

	if (r == NULL) {
		log_error(
		    "cannot reload the cluster secret, keeping the current one: out of memory");
		secrets_release(&fresh);
		return;
	}
	r->kind = REQUEST_SECRET;
	r->secrets = fresh;
	request_send(t, r);
}

/* ---------------------------------------------------------------- the cluster's thread */

/* Returns the oldest request, which is the caller's then, or NULL. */
static struct request *
request_take(struct membership_thread *t)
{
	struct request *r;

	lock_take(&t->lock);
	if ((r = STAILQ_FIRST(&t->requests)) != NULL)
		STAILQ_REMOVE_HEAD(&t->requests, entry);
	lock_release(&t->lock);
	return r;
}

void
requests_on_wake(evutil_socket_t fd, short what, void *thread)
{
	struct membership_thread *t = thread;
	struct request *r;
	eventfd_t count;

	(void)what;
	ASSERT(membership_thread_is_own(t));
	(void)eventfd_read(fd, &count);
	while ((r = request_take(t)) != NULL) {
		if (r->kind == REQUEST_DIAL)
			dial_request(t, r->worker, r->node_id, r->links);
		else if (r->kind == REQUEST_OFFER)
			thread_take_offer(t, r->node_id, slice_of(r->bytes, r->len));
		else if (r->kind == REQUEST_JOB)
			votes_ask_for_job(t, slice_of(r->bytes, r->len));
		else if (r->kind == REQUEST_NOTE)
			events_on_request(t, r->client, slice_of(r->bytes, r->len));
		else
			secret_take(t, r->secrets);
		free(r);
	}
	if (load_acquire(&t->stopping))
		(void)event_base_loopbreak(t->base);
}
