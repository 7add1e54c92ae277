/* server/exec/moment/reply.c: the reply to `backup moment`, which is a report.
 *
 * An alarm tries to fix the moment, because a barrier must not begin amid a command. The report then
 * sends what writers have copied, and scans whenever there is nothing of that.
 */
#include <stddef.h>
#include <stdlib.h>
#include <sys/param.h>

#include "server/command/outcome.h"
#include "server/core/barrier.h"
#include "server/core/report.h"
#include "server/exec/impl.h"
#include "server/exec/moment/copier.h"
#include "server/exec/moment/fixer.h"
#include "slab/quota.h"

/* Of one piece of the report. */
#define PIECE_STEPS 64u
#define PIECE_WORK  (UINT64_C(384) << 10)
#define PIECE_BYTES ((size_t)64 << 10)

/* On a busy worker, the bytes of a turn decide how long the backup takes. */
#define TURN_BYTES       (2 * CONN_OUTPUT_LIMIT)
#define LAST_PIECE_STEPS 256u

/* What the spill may take if the disk does not keep up: this part of -m, or so many bytes. */
#define SPILL_PART      8u
#define SPILL_BYTES_MIN (UINT64_C(64) << 20)

enum stage {
	FIXING,
	SCANNING,
	SCANNED, /* the rest is in the spill */
	BUSY,    /* these two have no moment */
	MOVED,
};

struct moment_reply {
	struct conn_report report;
	enum stage stage;
	struct worker *worker;
	struct alarm alarm;
	struct moment_fixer fixer;
	struct copier copier;
	struct store_moment *moment;
	uint64_t digest, node_id;

	struct buffer records; /* from the spill */
	size_t sent;           /* of them */
	uint32_t beat_at;      /* as worker.now */
};

/* ---------------------------------------------------------------- fixing the moment */

static enum stage
try_to_fix(struct moment_reply *r)
{
	const struct copier *c = &r->copier;
	struct worker *w = r->worker;
	enum stage stage = SCANNING;
	enum fixer_result result;

	if (c->ops != NULL && (!c->ops->is_intact(w, c->share) || c->ops->has_stale(w)))
		return MOVED;
	if ((result = moment_fixer_meet(&r->fixer)) != FIXER_MET)
		return result == FIXER_LATER ? FIXING : BUSY;
	if (!store_moment_fix(r->moment))
		stage = BUSY;
	else if (c->ops != NULL && worker_lease_has_ended(w))
		stage = MOVED;
	else
		backup_send_start(c->conn, r->digest, r->node_id, true);
	barrier_end(w);
	return stage;
}

static void
ring_soon(struct moment_reply *r)
{
	alarm_set(r->worker, &r->alarm, worker_clock_ms(r->worker) + 1);
}

static void
on_alarm(struct alarm *alarm)
{
	struct moment_reply *r = (void *)((char *)alarm - offsetof(struct moment_reply, alarm));

	if (r->stage == FIXING)
		r->stage = try_to_fix(r);
	if (r->stage == FIXING) {
		ring_soon(r);
	} else {
		moment_fixer_fini(&r->fixer);
		conn_wake(r->copier.conn);
	}
}

/* ---------------------------------------------------------------- sending */

static enum report_result
end_with(struct conn *c, struct slice line)
{
	exec_reply(c, line);
	return REPORT_DONE;
}

/* Returns whether all are sent. */
static bool
send_records(struct conn *c, struct moment_reply *r)
{
	const size_t len = MIN(r->records.len - r->sent, PIECE_BYTES);

	exec_reply(c, slice_of(r->records.data + r->sent, len));
	r->sent += len;
	if (r->sent < r->records.len)
		return false;
	buffer_fini(&r->records);
	r->sent = 0;
	return true;
}

/* The piece that fills the output is the last of its turn, and goes on up to TURN_BYTES. */
static bool
piece_is_over(const struct conn *c, unsigned steps, uint64_t work)
{
	if (work >= PIECE_WORK)
		return true;
	if (!conn_full(c))
		return steps >= PIECE_STEPS;
	return steps >= LAST_PIECE_STEPS || outq_bytes(&c->out) >= TURN_BYTES;
}

static enum report_result
scan(struct conn *c, struct moment_reply *r)
{
	const uint64_t progress = progress_count;
	enum moment_step step;
	unsigned steps = 0;

	ASSERT(r->stage == SCANNING && r->records.len == 0);
	do
		step = copier_step(&r->copier, r->moment);
	while (step == MOMENT_MORE && !piece_is_over(c, ++steps, progress_count - progress));
	if (step == MOMENT_LOST)
		return end_with(c, REPLY_BACKUP_LOST);
	if (step == MOMENT_DONE) {
		store_moment_free(&r->moment);
		r->stage = SCANNED;
	}
	return REPORT_MORE;
}

/* Follows the records of the spill, of which SPILL is the last result. */
static enum report_result
send_rest(struct conn *c, struct moment_reply *r, enum spill_result spill)
{
	const enum backup_stubs_result stubs =
	    backup_stubs_send(&r->copier.stubs, r->stage == SCANNED);

	if (stubs == STUBS_FAILED)
		return REPORT_DONE;
	if (stubs == STUBS_MORE || stubs == STUBS_PAUSE)
		return stubs == STUBS_MORE ? REPORT_MORE : REPORT_PAUSE;
	if (r->stage == SCANNING)
		return scan(c, r);
	if (spill == SPILL_EMPTY) {
		backup_stubs_send_end(&r->copier.stubs);
		return REPORT_DONE;
	}
	ring_soon(r);
	return REPORT_PAUSE;
}

static enum report_result
send_more(struct conn *c, struct moment_reply *r)
{
	enum spill_result spill = SPILL_TAKEN;

	if (r->records.len == 0 && r->beat_at != r->worker->now) {
		exec_reply(c, SLICE_LITERAL("MORE\r\n"));
		r->beat_at = r->worker->now;
	}
	if (r->copier.tree != 0)
		return scan(c, r);
	if (r->records.len == 0)
		spill = spill_take(r->copier.spill, &r->records);
	if (spill == SPILL_FAILED)
		return end_with(c, REPLY_BACKUP_LOST);
	if (spill == SPILL_TAKEN) {
		/* A trickle of writes must not keep the scan from its turn. */
		const bool is_trickle = r->records.len < PIECE_BYTES / 8;

		if (!send_records(c, r) || !is_trickle || r->stage == SCANNED)
			return REPORT_MORE;
	}
	return send_rest(c, r, spill);
}

static enum report_result
reply_more(struct conn *c, struct conn_report *report)
{
	struct moment_reply *r = (struct moment_reply *)report;

	ASSERT(worker_is_own(c->worker) && c == r->copier.conn);
	/* A client that keeps reading is not idle. */
	store_relaxed(&c->last_active, c->worker->now);
	switch (r->stage) {
	case FIXING:
		return REPORT_PAUSE;
	case SCANNING:
	case SCANNED:
		return send_more(c, r);
	case BUSY:
		return end_with(c, REPLY_BACKUP_BUSY);
	case MOVED:
		outcome_reply(c, (struct reply_to){.op = OP_BACKUP},
		    (struct outcome){.kind = OUTCOME_KEY_MOVED});
		return REPORT_DONE;
	}
	panic("no such stage of a backup");
}

/* ---------------------------------------------------------------- life */

static void
reply_free(struct conn_report *report)
{
	struct moment_reply *r = (struct moment_reply *)report;

	alarm_cancel(r->worker, &r->alarm);
	moment_fixer_fini(&r->fixer);
	store_moment_free(&r->moment);
	spill_free(&r->copier.spill);
	backup_stubs_fini(&r->copier.stubs);
	if (r->copier.share != NULL)
		r->copier.ops->free(&r->copier.share);
	buffer_fini(&r->copier.object);
	buffer_fini(&r->records);
	free(r);
}

static bool
has_unjournaled_pool(const struct store *st)
{
	const struct quota_rules *rules = quota_rules(st);

	for (unsigned i = 0; rules != NULL && i < QUOTA_SLOTS; i++)
		if (rules->pools[i] != NULL && rules->pools[i]->journal == QUOTA_OFF)
			return true;
	return false;
}

/* False if memory is out. */
static bool
equip(struct moment_reply *r)
{
	struct worker *w = r->worker;
	const uint64_t spill_max = MAX(store_limit(w->store) / SPILL_PART, SPILL_BYTES_MIN);
	struct copier *c = &r->copier;

	backup_stubs_init(&c->stubs, c->conn, (size_t)spill_max, true);
	if (w->cluster != NULL) {
		c->ops = command_routes(w)->share;
		if ((c->share = c->ops->take(w, &r->digest, &r->node_id)) == NULL)
			return false;
	}
	c->spill =
	    spill_new(w->server->settings->data_dir, spill_max, has_unjournaled_pool(w->store));
	r->moment = store_moment_new(w->store, &copier_ops, c);
	return c->spill != NULL && r->moment != NULL;
}

bool
backup_begin_moment(struct conn *c)
{
	struct moment_reply *r = malloc(sizeof(*r));
	struct worker *w = c->worker;
	struct moment_fixer fixer;

	if (r == NULL)
		return false;
	moment_fixer_init(&fixer, w);
	*r = (struct moment_reply){
	    .report = {.more = reply_more, .free = reply_free},
	    .worker = w,
	    .alarm.ring = on_alarm,
	    .copier = {.server = w->server, .clock = backup_clock_of(w), .conn = c},
	    .fixer = fixer,
	    .beat_at = w->now,
	};
	if (!equip(r)) {
		reply_free(&r->report);
		return false;
	}
	report_begin(c, &r->report);
	ring_soon(r);
	return true;
}
