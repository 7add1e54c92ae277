/* server/txn/wake/peers.c: the tickets of other nodes' sleepers, by link and number. They end with
 * their link. */
#include <search.h>
#include <stdlib.h>

#include "auth/selector.h"
#include "base/buffer.h"
#include "server/link/sidecar.h"
#include "server/txn/wake/impl.h"

struct peer_ticket {
	struct ticket ticket; /* the first member */
	LIST_ENTRY(peer_ticket) entry;
	struct link *link;
	uint64_t number;
};

static int
compare_tickets(const void *left, const void *right)
{
	const struct peer_ticket *a = left, *b = right;

	if (a->link != b->link)
		return (uintptr_t)a->link < (uintptr_t)b->link ? -1 : 1;
	return (a->number > b->number) - (a->number < b->number);
}

static void
send_body(struct link *l, enum wake_message message, uint64_t number, struct slice body)
{
	if (!link_write(l, FRAME_WAKE, (uint8_t)message, number, body) && link_up(l))
		link_break(l, "the output is too full for a message about a blocked client");
}

void
wake_send(struct link *l, enum wake_message message, uint64_t number)
{
	send_body(l, message, number, SLICE_LITERAL(""));
}

static void
on_call(struct ticket *ticket)
{
	const struct peer_ticket *pt = (struct peer_ticket *)ticket;

	send_body(pt->link, WAKE_CALL, pt->number, slice_of("\1", ticket->is_plain));
}

static void
peer_ticket_free(struct peer_ticket *pt)
{
	if (pt->ticket.queue != NULL)
		ticket_leave(&pt->ticket);
	(void)tdelete(pt, &wake_worker_of(pt->ticket.worker)->peer_tree, compare_tickets);
	LIST_REMOVE(pt, entry);
	free(pt);
}

static bool
take_target(struct slice body, struct wake_target *target, uint64_t *waited_ms)
{
	size_t len;

	if (body.len < WAKE_JOIN_HEAD || !slice_take_u64(&body, waited_ms) ||
	    (uint8_t)body.ptr[0] > WAKE_POPS)
		return false;
	target->use = (enum wake_use)body.ptr[0];
	len = (uint8_t)body.ptr[1];
	slice_advance(&body, 2);
	if (len == 0 || len > STORE_KEY_MAX || len > body.len)
		return false;
	target->name = slice_of(body.ptr, len);
	target->condition = slice_of(body.ptr + len, body.len - len);
	return target->condition.len <= WAKE_CONDITION_MAX;
}

static bool
may_wait(const struct link *l, const struct wake_target *target)
{
	const struct user *user = link_user(l, link_actor(l));

	if (user == NULL)
		return true;
	return user_has(user, target->use == WAKE_READS ? USER_READ : USER_WRITE) &&
	    user_has_item(user, 0, target->name);
}

/* If memory is out, the link ends, and its sleepers join again. */
static bool
join(struct link *l, const struct frame *frame)
{
	struct wake_worker *ww = wake_worker_of(link_worker(l));
	struct wake_target target;
	struct peer_ticket *pt;
	uint64_t waited_ms;

	if (!take_target(frame->body, &target, &waited_ms) || !may_wait(l, &target) ||
	    (pt = malloc(sizeof(*pt))) == NULL)
		return false;
	*pt = (struct peer_ticket){
	    .ticket = {.worker = link_worker(l), .call = on_call}, .link = l, .number = frame->id};
	pt->ticket.of_sidecar = link_role(l) == HANDSHAKE_SIDECAR;
	LIST_INSERT_HEAD(&ww->peer_list, pt, entry);
	if (tsearch(pt, &ww->peer_tree, compare_tickets) != NULL &&
	    ticket_join(&pt->ticket, &target, waited_ms))
		return true;
	peer_ticket_free(pt);
	return false;
}

bool
wake_on_frame(struct link *l, const struct frame *frame)
{
	const struct peer_ticket wanted = {.link = l, .number = frame->id};
	struct worker *w = link_worker(l);
	void **found;

	if (link_role(l) == HANDSHAKE_OPERATOR || w->server->wake == NULL ||
	    frame->flags > WAKE_CALL || link_outgoing(l) != (frame->flags == WAKE_CALL))
		return false;
	if (frame->flags == WAKE_CALL) {
		sleepers_on_call(w, frame->id, frame->body.len > 0);
		return true;
	}
	found = tfind(&wanted, &wake_worker_of(w)->peer_tree, compare_tickets);
	if (frame->flags == WAKE_JOIN)
		return found == NULL && join(l, frame);
	if (found == NULL)
		return false;
	if (frame->flags == WAKE_LEAVE)
		peer_ticket_free(*found);
	else
		ticket_rest(*found, frame->flags == WAKE_RETEST);
	return true;
}

void
wake_link_closed(struct link *l)
{
	const struct worker *w = link_worker(l);
	struct peer_ticket *pt, *next;

	if (w->server->wake == NULL)
		return;
	for (pt = LIST_FIRST(&wake_worker_of(w)->peer_list); pt != NULL; pt = next) {
		next = LIST_NEXT(pt, entry);
		if (pt->link == l)
			peer_ticket_free(pt);
	}
}
