/* server/push/impl.h: what the files of this directory share. */
#ifndef SERVER_PUSH_IMPL_H
#define SERVER_PUSH_IMPL_H

#include "base/buffer.h"
#include "base/lock.h"
#include "server/core/worker.h"
#include "server/push/notify.h"
#include "server/push/push.h"
#include "server/push/shared.h"
#include "server/push/subscriber.h"

#define PUSH_WORKERS_MAX 256u

/* A worker frees about so many subscriptions or holders at a time. */
#define PUSH_FREED_AT_ONCE 2048u

/* After so much push_worker.work, a worker serves its sockets before it goes on. */
#define PUSH_PASS_WORK ((size_t)4 << 20)

/* A message in a queue. */
struct mail {
	STAILQ_ENTRY(mail) entry;
	struct push_message *message;
	bool relays; /* in a mailbox: the worker also takes it to the peers */

	/* In a subscriber's queue: the subscription that it is for. */
	enum push_kind kind;
	size_t pattern_len;
	char pattern[];
};
STAILQ_HEAD(mail_queue, mail);

/* When the last lost messages were published; 0 = none was lost. */
struct losses {
	uint64_t message, event;
	uint64_t foreign_event; /* see push_message.is_foreign */
	uint64_t relay;         /* an event that the peers have not got either */
};

struct mailbox {
	struct lock lock;
	struct mail_queue mail GUARDED_BY(lock);
	struct losses lost GUARDED_BY(lock);
	size_t weight GUARDED_BY(lock); /* of MAIL, and of what the worker has not delivered yet */
	bool congested GUARDED_BY(lock);
	struct worker *worker GUARDED_BY(lock); /* NULL while it does not run */
	bool woken GUARDED_BY(lock);            /* the worker is going to call push_woken */
	bool has_news;                          /* atomic: MAIL or LOST is not empty */
};

struct push_worker {
	_Alignas(64) struct mailbox box;

	/* For the worker's thread alone. */
	_Alignas(64) struct registry_owner owner;
	struct mail_queue taken; /* out of the mailbox, and not delivered yet */
	size_t work;     /* bytes delivered and steps of matching since the worker was last woken */
	size_t backlog;  /* the sum over SUBSCRIBERS */
	uint64_t warned; /* when a closed subscriber was last logged */
	LIST_HEAD(, subscriber) subscribers;
	LIST_HEAD(, subscriber) due; /* those that the last turn had no time for */
	LIST_HEAD(, push_waiter) waiters;

	/* What has ended with too many subscriptions to free them in one turn. */
	LIST_HEAD(, subscriber) orphans;
	LIST_HEAD(, registry_owner) retired;

	/* A copy of the registry's patterns, so that matching needs no lock. */
	struct buffer patterns;
	uint64_t patterns_version;
	uint32_t pattern_subscriptions;

	/* Atomic: the worker writes these, and others read them. */
	uint32_t listeners; /* subscriptions that a keyspace notification may match */
	uint32_t clients;
	uint64_t published, delivered, closed_slow, closed_missed;
};

struct push {
	struct server *server;
	struct registry *registry;
	const struct push_relay *relay; /* atomic; NULL on a standalone server */

	uint32_t congested;     /* atomic: mailboxes that are */
	uint64_t notifications; /* atomic */

	struct lock setting_lock;
	struct shared_setting settings[SHARED_NAMES] GUARDED_BY(setting_lock);
	uint64_t superseded[SHARED_NAMES] GUARDED_BY(setting_lock); /* stamps up to this are void */
	uint64_t setting_changes; /* atomic; written under the lock */

	struct push_worker workers[PUSH_WORKERS_MAX];
};

static inline struct push_worker *
push_worker_of(const struct worker *w)
{
	ASSERT(worker_is_own(w) && w->id < PUSH_WORKERS_MAX);
	return &w->server->push->workers[w->id];
}

/* ---------------------------------------------------------------- push.c */

/* Frees some of W's orphans and retired owners, and has W woken for the rest. */
void push_reap(struct worker *w);

/* ---------------------------------------------------------------- mailbox.c */

void mailbox_init(struct mailbox *box);
void mailbox_fini(struct mailbox *box);
void mail_free_all(struct mail_queue *queue);

enum mailbox_how {
	MAILBOX_WAKE = 1,  /* the caller is not the worker, or will not deliver */
	MAILBOX_RELAY = 2, /* see mail.relays */
};

/* Posts M to the worker ID, or notes that it is lost. HOW has bits of enum mailbox_how. Any thread,
 * also under the lock of a stripe. */
void mailbox_post(struct push *push, uint32_t id, struct push_message *m, unsigned how);

/* Adds LOST to the losses of the worker ID, and wakes it. Any thread. */
void mailbox_report(struct push *push, uint32_t id, const struct losses *lost);

/* ---------------------------------------------------------------- match.c */

/* Calls VISIT for the channel of M, and for each pattern in the cluster that matches it. False if
 * memory or PUSH_MATCH_STEPS_MAX is out, so that patterns may have been missed. */
typedef void match_visitor(void *context, enum push_kind kind, struct slice name);
bool match_topics(
    struct worker *w, const struct push_message *m, match_visitor *visit, void *context);

/* ---------------------------------------------------------------- subscriber.c */

/* Writes M to W's subscribers that have a subscription for it. Beyond PUSH_PASS_WORK it only makes
 * them due, and subscribers_serve_due goes on with them. */
void subscribers_deliver(struct worker *w, struct push_message *m);
void subscribers_serve_due(struct push_worker *pw);

/* Ends some subscriptions of PW's orphans. With ALL it ends them all and tells no protocol, because
 * the worker has gone. */
void subscribers_reap(struct push_worker *pw, bool all);

/* Closes the subscribers of W that may have missed one of these messages. */
void subscribers_lose(struct worker *w, const struct losses *lost);

/* ---------------------------------------------------------------- notify.c */

void notify_init(struct push *push);
void notify_fini(struct push *push);

/* Needs push->setting_lock while workers run. */
void notify_apply(struct push *push, uint32_t flags);

#endif
