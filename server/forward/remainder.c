/* server/forward/remainder.c: answers to other nodes, sent as far as they may be; what is left of them stays here.
 *
 * A remainder waits in one of two places: in the worker's list REMAINDERS while its link has too much to send, or in a
 * table of its link while the asker gives no credit (window.c). It leaves the table when a CREDIT frame gives more
 * credit or gives up the remainder, or until the link ends. Large values are pinned meanwhile; others are copies, whose
 * memory is bounded: beyond WAITING_MAX only the next answer of each client may wait (FORWARD_SHED), or that of a pop.
 */
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "server/forward/answer.h"
#include "server/forward/impl.h"
#include "server/forward/request.h"

/* A link that has more unsent bytes than this takes no more of long answers. */
#define UNSENT_MAX ((size_t)2 << 20)

/* Bytes of memory of answers that wait for credit, of all workers together; the same with the next answer of each client. */
#define WAITING_MAX      ((size_t)64 << 20)
#define WAITING_NEXT_MAX ((size_t)256 << 20)

/* What is still to be sent of a long answer. */
struct remainder {
	TAILQ_ENTRY(remainder) entry; /* with credit: in the worker's list */
	LIST_ENTRY(remainder) chain;  /* without: in the link's table */
	struct link *link;
	uint64_t id;    /* of the question */
	size_t credit;  /* bytes that the asker takes at the moment */
	size_t memory;  /* while it waits for credit: what it adds to the worker's WAITING */
	bool is_prompt; /* OUT forgets it when it is empty */
	struct outq out;
};

static struct forward_worker *
part_of(const struct remainder *r)
{
	return link_worker(r->link)->cluster->forward;
}

/* R is in no list. */
static void
remainder_free(struct remainder *r)
{
	part_of(r)->prompt -= r->is_prompt;
	outq_clear(&r->out, &link_worker(r->link)->source);
	free(r);
}

/* Puts R, some of which was sent, where it waits for its link or for credit. */
static void
remainder_wait(struct remainder *r)
{
	struct answerer *a = answerer_of(r->link);

	ASSERT(worker_is_own(link_worker(r->link)));
	if (r->credit > 0) {
		TAILQ_INSERT_TAIL(&part_of(r)->remainders, r, entry);
		return;
	}
	r->memory = r->is_prompt ? 0 : outq_memory(&r->out);
	part_of(r)->waiting += r->memory;
	LIST_INSERT_HEAD(&a->waiting[r->id % ANSWERER_CHAINS], r, chain);
}

/* Takes R, which waits for credit, out of its link's table. */
static void
remainder_take(struct remainder *r)
{
	ASSERT(r->credit == 0 && part_of(r)->waiting >= r->memory);
	LIST_REMOVE(r, chain);
	part_of(r)->waiting -= r->memory;
}

void
remainders_free(struct link *l)
{
	struct remainder_list *list = &link_worker(l)->cluster->forward->remainders;
	struct answerer *a = answerer_of(l);
	struct remainder *r, *next;

	for (r = TAILQ_FIRST(list); r != NULL; r = next) {
		next = TAILQ_NEXT(r, entry);
		if (r->link != l)
			continue;
		TAILQ_REMOVE(list, r, entry);
		remainder_free(r);
	}
	for (unsigned i = 0; a != NULL && i < ANSWERER_CHAINS; i++)
		while ((r = LIST_FIRST(&a->waiting[i])) != NULL) {
			remainder_take(r);
			remainder_free(r);
		}
}

/* ---------------------------------------------------------------- sending */

void
reply_flags(struct link *l, uint64_t id, uint8_t flags)
{
	struct answerer *a = flags & FRAME_NOT_MINE ? answerer_of(l) : NULL;

	if (a != NULL && id > a->refused)
		a->refused = id;
	(void)link_write(l, FRAME_REPLY, (uint8_t)(flags | FRAME_LAST), id, SLICE_LITERAL(""));
}

static size_t
least(size_t a, size_t b)
{
	return a < b ? a : b;
}

/* BYTES in the unit of a frame's credit. */
static uint16_t
units(size_t bytes)
{
	return (uint16_t)least((bytes + FRAME_CREDIT_UNIT - 1) / FRAME_CREDIT_UNIT, UINT16_MAX);
}

/* Sends HEAD and what is in Q as the reply to ID, as long as the link has not too much to send and *CREDIT lasts, in
 * which HEAD does not count. False where something is left. */
static bool
reply_some(struct link *l, uint64_t id, struct slice head, struct outq *q, size_t *credit)
{
	struct outq_source *src = &link_worker(l)->source;
	size_t left = outq_bytes(q);
	char *p;

	ASSERT(*credit > 0);
	do {
		size_t n = least(least(left, FRAME_BODY_MAX - head.len), *credit);
		bool waits;

		if ((p = link_frame(l, head.len + n)) == NULL)
			break;
		memcpy(p, head.ptr, head.len);
		left -= n;
		*credit -= n;
		waits = left > 0 && *credit == 0;
		link_frame_end_credit(l, FRAME_REPLY,
		    (uint8_t)((left == 0 ? FRAME_LAST : 0) | (waits ? FRAME_WAITS : 0)), id,
		    waits ? units(left) : 0, outq_take(q, src, p + head.len, n));
		head.len = 0;
	} while (left > 0 && *credit > 0 && link_unsent(l) <= UNSENT_MAX);
	if (p != NULL && left > 0)
		return false;
	outq_clear(q, src);
	q->broken = false;
	return true;
}

/* Sends Q if it is one piece that any credit covers, as the reply to a write is. */
static ALWAYS_INLINE bool
reply_short(struct link *l, uint64_t id, uint8_t flags, struct outq *q, struct outq_source *src)
{
	const struct slice bytes = outq_plain(q);

	if (!outq_is_plain(q) || bytes.len == 0 || bytes.len > FRAME_CREDIT_UNIT)
		return false;
	(void)link_write(l, FRAME_REPLY, flags, id, bytes);
	outq_sent(q, src, bytes.len);
	q->is_kept = q->is_prompt = false;
	return true;
}

bool
reply_missed(struct link *l, uint64_t id, struct conn *v)
{
	return reply_short(l, id, FRAME_LAST | FORWARD_MISSED, &v->out, &v->worker->source);
}

/* A reply that only refers to large values takes one block. */
static bool
may_wait(const struct conn *v, uint16_t credit)
{
	const struct worker *w = v->worker;
	const bool is_cheap =
	    credit == FORWARD_CREDIT_NEXT || outq_memory(&v->out) <= (size_t)2 * OUTQ_BLOCK;

	return v->out.is_kept || v->out.is_prompt ||
	    w->cluster->forward->waiting <=
	    (is_cheap ? WAITING_NEXT_MAX : WAITING_MAX) / w->server->worker_count;
}

void
reply_from(struct link *l, uint64_t id, struct slice head, struct conn *v, uint16_t credit)
{
	struct worker *w = v->worker;
	size_t bytes = credit > 0 ? (size_t)credit * FRAME_CREDIT_UNIT : SIZE_MAX;
	struct remainder *r;

	ASSERT(v->inner && !v->out.broken);
	if (head.len == 0 && reply_short(l, id, FRAME_LAST, &v->out, &w->source))
		return;
	if (unlikely(outq_bytes(&v->out) > bytes) && !may_wait(v, credit)) {
		outq_clear(&v->out, &w->source);
		reply_flags(l, id, credit == FORWARD_CREDIT_NEXT ? FORWARD_REFUSES : FORWARD_SHED);
		return;
	}
	if (likely(reply_some(l, id, head, &v->out, &bytes)))
		return;
	if ((r = calloc(1, sizeof(*r))) == NULL) {
		link_break(l, "out of memory for a reply");
		outq_clear(&v->out, &w->source);
		return;
	}
	r->link = l;
	r->id = id;
	r->credit = bytes;
	r->is_prompt = v->out.is_prompt;
	part_of(r)->prompt += r->is_prompt;
	r->out = v->out;
	outq_init(&v->out);
	remainder_wait(r);
}

bool
remainders_are_fetched(const struct worker *w)
{
	return w->cluster->forward->prompt > 0;
}

void
remainders_send(struct worker *w)
{
	struct remainder_list *list = &w->cluster->forward->remainders;
	struct remainder *r, *next;

	for (r = TAILQ_FIRST(list); r != NULL; r = next) {
		next = TAILQ_NEXT(r, entry);
		if (link_unsent(r->link) > UNSENT_MAX / 4)
			continue;
		TAILQ_REMOVE(list, r, entry);
		if (reply_some(r->link, r->id, SLICE_LITERAL(""), &r->out, &r->credit))
			remainder_free(r);
		else
			remainder_wait(r);
	}
}

/* ---------------------------------------------------------------- credit */

static struct remainder *
remainder_find(const struct answerer *a, uint64_t id)
{
	struct remainder *r;

	LIST_FOREACH(r, &a->waiting[id % ANSWERER_CHAINS], chain)
		if (r->id == id)
			return r;
	return NULL;
}

bool
forward_on_credit(struct link *l, const struct frame *frame)
{
	struct answerer *a = answerer_of(l);
	struct remainder *r = a != NULL ? remainder_find(a, frame->id) : NULL;

	if (frame->body.len > 0)
		return false;
	if (r == NULL)
		return true;
	remainder_take(r);
	r->credit = (size_t)frame->credit * FRAME_CREDIT_UNIT;
	if (r->credit > 0)
		remainder_wait(r);
	else
		remainder_free(r);
	return true;
}
