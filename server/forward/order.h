/* server/forward/order.h: a connection's commands on one key take effect in the order sent.
 *
 * A link keeps the order of requests, but a request may be refused and sent again. So two requests
 * for one key are under way together only if that can be repaired:
 *
 *	earlier  later
 *	read     read    they do not affect each other
 *	write    read    if the write is refused, the read is taken back
 *	write    write   if only the first is refused, it fails
 *	read     write   never: a repeated read would see the write
 *
 * Otherwise the later request is DEFERRED, and so are those for its key behind it. A deferred
 * write also defers the later writes for its node. Other commands go on.
 *
 * Local commands are not checked: while a key may have become local, requests
 * block their connection (order_pause, forward_retry_later).
 *
 * A *push* (RESP_ORDERED) may announce a job, whose data is any earlier write of its connection,
 * even another push. So it is DEFERRED until those writes are answered, or are ahead of it on its
 * link. Then its frame names the first of them (order_token), and the primary refuses the push if
 * it has refused a request since that one. A push that is not forwarded as one frame stays in its
 * connection's input instead (order_blocks_push).
 *
 * The worker that owns the connection calls all functions.
 */
#ifndef SERVER_FORWARD_ORDER_H
#define SERVER_FORWARD_ORDER_H

#include "server/core/worker.h"
#include "server/forward/request.h"

/* Bits of forward.pipeline. */
enum {
	ORDER_HAS_READ = 1, /* or a write of several keys */
	ORDER_HAS_DEFERRED = 2,
	ORDER_HAS_PUSH = 4,
};

/* The newest request of C, or NULL. Each walk from a connection begins here, because the same list
 * head has the replies that wait for the disk on a standalone server (server/command/hold.h). */
static inline struct forward *
order_newest(const struct conn *c)
{
	return c->worker->cluster != NULL ? LIST_FIRST(&c->forwards) : NULL;
}

/* Defers F, which is IDLE, if it must wait for an earlier request. Returns whether it must. */
bool order_defers(struct forward *f);

/* forward_ask for F, the newest request of its connection, as soon as the order allows. */
static inline void
order_ask(struct forward *f)
{
	const unsigned hazards =
	    f->pipeline & (ORDER_HAS_DEFERRED | (f->reads ? 0 : ORDER_HAS_READ));

	if (f->reads || f->several_keys)
		f->pipeline |= ORDER_HAS_READ;
	if (likely(hazards == 0 && !f->is_push) || !order_defers(f))
		forward_ask(f);
}

/* For F, which has_token and is about to be sent: the low bits of the id of the first request on
 * its link that it must not pass, or 0. The writes behind a push name that push, because it would
 * fail if it were refused alone and they had its key. */
uint32_t order_token(const struct forward *f);

/* Whether a write of C is under way that a push on this node would overtake. If so, C executes
 * nothing more until that write is answered. */
bool order_blocks_push(struct conn *c);

/* forward_ops.again for F, which is IDLE, as soon as the order allows. */
void order_again(struct forward *f);

/* Whether F, a large value that is not in its connection's list yet, may be sent. */
bool order_admits(struct forward *f);

/* F ends or is sent: the requests that it blocks are checked again by order_resume. */
void order_wake(struct forward *f);

/* At the end of a turn: sends deferred requests that need not wait any longer. */
void order_resume(struct worker *w);

/* Whether F, which AWAITS_RETRY, may be sent again with this tick. */
bool order_allows_retry(struct forward *f);

/* WRITE was refused. A node that is handing keys over still answers reads, so later reads of the
 * key would not see WRITE: takes them back, to be sent again after WRITE. */
void order_recall_reads(struct forward *write);

/* Sends READ, which is ASKED, again at the end of this turn, and behind it each later read that
 * shares a key with a repeated one, and could otherwise return the older value. */
void order_repeat_read(struct forward *read);

/* The same for READ, which has got FORWARD_SHED. Each of them waits for all earlier requests. */
void order_shed_read(struct forward *read);

/* WRITE may have been executed. Fails earlier writes of its key, whose retry would undo it. */
void order_fail_overtaken(struct forward *write);

/* The routes have changed, so new commands could overtake the requests that are under way. Their
 * connections execute nothing more until those are answered or sent again. */
void order_pause(struct worker *w);

/* Whether a request of C for KEY is under way. */
bool order_has_key(struct conn *c, const struct store_key *key);

/* C executes nothing more until its requests are answered. */
void order_drain(struct conn *c);

#endif
