/* server/resp/plan/plan_memory.c: makes and frees plans. A new plan takes a dozen allocations, so a
 * worker keeps finished plans as spares, with their transactions and small buffers. */
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include "server/core/worker.h"
#include "server/resp/plan/plan_impl.h"
#include "server/txn/reuse.h"

/* About 400 plans. A pipeline of scripts has one under way for each primary. */
#define SPARE_BYTES ((size_t)2 << 20)

static void
zero(struct resp_plan *p, struct worker *w)
{
	memset(p, 0, offsetof(struct resp_plan, gathering.parsed));
	p->worker = w;
}

struct resp_plan *
plan_alloc(struct worker *w)
{
	struct resp_plan *p = malloc(sizeof(*p));

	if (p != NULL)
		zero(p, w);
	return p;
}

static void
destroy(struct resp_plan *p)
{
	if (p->parts == NULL)
		txn_free(&p->txn);
	free(p->parts);
	buffer_fini(&p->bytes);
	buffer_fini(&p->commands);
	buffer_fini(&p->replies);
	free(p);
}

static size_t
kept_bytes(const struct resp_plan *p)
{
	return sizeof(*p) + p->bytes.capacity + p->commands.capacity + p->replies.capacity +
	    txn_kept_bytes(p->txn);
}

static struct resp_plan *
take_spare(struct program_worker *pw)
{
	struct resp_plan *p = pw->spare_plans;

	if (p != NULL) {
		pw->spare_plans = p->next;
		pw->spare_plan_bytes -= kept_bytes(p);
	}
	return p;
}

static void
renew(struct resp_plan *p, struct conn *c)
{
	const struct buffer bytes = p->bytes, commands = p->commands, replies = p->replies;
	struct txn *t = p->txn;

	zero(p, c->worker);
	p->bytes = bytes;
	p->commands = commands;
	p->replies = replies;
	p->txn = t;
	txn_renew(t, c);
}

struct resp_plan *
plan_with_txn(struct conn *c, const struct txn_ops *ops)
{
	struct resp_plan *p;

	if (!program_worker_init(c->worker))
		return NULL;
	if ((p = take_spare(c->worker->programs)) != NULL) {
		renew(p, c);
	} else if ((p = plan_alloc(c->worker)) != NULL && (p->txn = txn_new(c, ops, p)) == NULL) {
		destroy(p);
		return NULL;
	}
	return p;
}

/* A plan is not kept if a step has left a draft of a structure on its transaction's inner
 * connection, because the next transaction would inherit that draft. */
static bool
is_reusable(const struct resp_plan *p)
{
	const struct program_worker *pw = p->worker->programs;
	const struct conn *v;

	if (p->parts != NULL || p->txn == NULL || pw == NULL || pw->spare_plan_bytes >= SPARE_BYTES)
		return false;
	v = txn_kept_conn(p->txn);
	return v == NULL || v->session == NULL ||
	    (v->session->draft == NULL && v->session->draft_source == 0);
}

void
plan_free(struct resp_plan *p)
{
	struct program_worker *pw = p->worker->programs;

	gathering_end(&p->gathering);
	receipt_release(p);
	program_context_fini(&p->programs);
	txn_share_clear(&p->share);
	if (p->parser != NULL)
		conn_free(&p->parser);
	if (!is_reusable(p)) {
		destroy(p);
		return;
	}
	txn_retire(p->txn);
	buffer_clear(&p->bytes);
	buffer_clear(&p->commands);
	buffer_clear(&p->replies);
	p->next = pw->spare_plans;
	pw->spare_plans = p;
	pw->spare_plan_bytes += kept_bytes(p);
}

void
plan_free_spares(struct program_worker *pw)
{
	struct resp_plan *p;

	while ((p = take_spare(pw)) != NULL)
		destroy(p);
}
